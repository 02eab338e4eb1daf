/* The loops over records and over batches. pure_python.py has the same functions, and says what each one does.
 *
 * The rules of _reader.h hold. Only reserve makes room in a writer, and only after it do bytes go there.
 */

#include "_reader.h"

enum { NO_TIMESTAMP = -1, MOST_OFFENDERS = 100, LONGEST_VARINT = 10, LAST_HEADERS = 16 };
enum { RECORD_OVERHEAD = 21, HEADER_OVERHEAD = 10 };

static int64_t minus(int64_t a, int64_t b) { return (int64_t)((uint64_t)a - (uint64_t)b); }

/* Appends a new reference, or passes on the failure to make it. */
static bool append(PyObject *list, PyObject *item) {
    bool done = item && PyList_Append(list, item) == 0;
    Py_XDECREF(item);
    return done;
}

/* ---- Reading ---- */

static bool need_end(Reader *reader) {
    int more = has_more(reader);
    return more > 0 ? damaged("the batch has bytes after its last record") : more == 0;
}

static PyObject *check(PyObject *Py_UNUSED(module), PyObject *const *arguments, Py_ssize_t given) {
    /* Every produced batch comes here, and PyArg_ParseTuple would take longer than the check of one record. */
    if (given != 7) return PyErr_Format(PyExc_TypeError, "check takes 7 arguments, not %zd", given);
    Reader reader = {0};
    PyObject *more = arguments[1], *result = NULL;
    long long numbers[4], max_timestamp = NO_TIMESTAMP, max_length = 0;
    for (int i = 0; i < 4; i++)
        if ((numbers[i] = PyLong_AsLongLong(arguments[2 + i])) == -1 && PyErr_Occurred()) return NULL;
    long long count = numbers[0], base_timestamp = numbers[1], earliest = numbers[2], latest = numbers[3];
    int needs_keys = PyObject_IsTrue(arguments[6]);
    if (needs_keys < 0 || PyObject_GetBuffer(arguments[0], &reader.piece, PyBUF_SIMPLE) < 0) return NULL;
    bool in_order = true;
    PyObject *keyless = PyList_New(0), *untimely = PyList_New(0);
    if (!keyless || !untimely || !(reader.more = PyObject_GetIter(more))) goto done;
    for (Py_ssize_t i = 0; i < count; i++) {
        Record record;
        if (!read_record(&reader, &record)) goto done;
        long long timestamp = plus(base_timestamp, record.timestamp_delta);
        if (timestamp > max_timestamp) max_timestamp = timestamp;
        if (record.length > max_length) max_length = record.length;
        if (record.offset_delta != i) in_order = false;
        if (needs_keys && record.key.length < 0) {
            if (PyList_Size(keyless) < MOST_OFFENDERS && !append(keyless, PyLong_FromSsize_t(i))) goto done;
        } else if (timestamp != NO_TIMESTAMP && (timestamp < earliest || timestamp > latest)) {
            if (PyList_Size(untimely) < MOST_OFFENDERS && !append(untimely, Py_BuildValue("nL", i, timestamp)))
                goto done;
        }
    }
    if (need_end(&reader))
        result = Py_BuildValue("LLOOO", max_timestamp, max_length, in_order ? Py_True : Py_False, keyless, untimely);
done:
    Py_XDECREF(keyless);
    Py_XDECREF(untimely);
    Py_XDECREF(reader.more);
    PyBuffer_Release(&reader.piece);
    return result;
}

/* From here on a reader has only one piece, so its positions point into that piece. */

static PyObject *bytes_of(const Reader *reader, Field field) {
    if (field.length < 0) return Py_NewRef(Py_None);
    return PyBytes_FromStringAndSize(address(reader, field.start), (Py_ssize_t)field.length);
}

static bool is_same(const Reader *reader, Field a, Field b) {
    return a.length == b.length &&
           (a.length <= 0 || !memcmp(address(reader, a.start), address(reader, b.start), (size_t)a.length));
}

/* The last header at one index. Most records repeat its name and many its value, and then they share the objects. */
typedef struct {
    Field name, value;
    PyObject *pair;
} Header;

static PyObject *pair_of(const Reader *reader, Field name, Field value, Header *last) {
    bool has_name = last->pair && is_same(reader, name, last->name);
    if (has_name && is_same(reader, value, last->value)) return Py_NewRef(last->pair);
    PyObject *text = has_name ? Py_NewRef(PyTuple_GetItem(last->pair, 0))
                              : PyUnicode_DecodeUTF8(address(reader, name.start), (Py_ssize_t)name.length, "replace");
    PyObject *content = text ? bytes_of(reader, value) : NULL;
    PyObject *pair = content ? PyTuple_Pack(2, text, content) : NULL;
    if (pair) PyObject_GC_UnTrack(pair); /* it cannot be part of a cycle */
    Py_XDECREF(text);
    Py_XDECREF(content);
    Py_XDECREF(last->pair);
    *last = (Header){name, value, Py_XNewRef(pair)};
    return pair;
}

/* Takes a copy of the reader, to go back to the headers. read_record has found that all of them are there. */
static PyObject *headers_of(Reader reader, const Record *record, Header *last, bool as_tuple) {
    Py_ssize_t count = (Py_ssize_t)record->header_count;
    PyObject *headers = as_tuple ? PyTuple_New(count) : PyList_New(count);
    reader.at = (Py_ssize_t)record->headers_start;
    for (Py_ssize_t i = 0; headers && i < count; i++) {
        Field name, value;
        bool is_read = read_header(&reader, record->end, &name, &value);
        PyObject *pair = is_read ? pair_of(&reader, name, value, &last[i % LAST_HEADERS]) : NULL;
        if (!pair || (as_tuple ? PyTuple_SetItem(headers, i, pair) : PyList_SetItem(headers, i, pair)))
            Py_CLEAR(headers);
    }
    if (headers && as_tuple && count) PyObject_GC_UnTrack(headers);
    return headers;
}

typedef enum { OUTLINE, HEADER_LISTS, HEADER_TUPLES } Form;

/* decode, decode_frozen and outline. */
static PyObject *columns(PyObject *arguments, Form form) {
    bool with_contents = form != OUTLINE;
    Reader reader = {0};
    Py_ssize_t count;
    long long base_offset, base_timestamp;
    if (!PyArg_ParseTuple(arguments, "y*nnLL", &reader.piece, &reader.at, &count, &base_offset, &base_timestamp))
        return NULL;
    PyObject *offsets = PyList_New(0), *timestamps = PyList_New(0), *keys = PyList_New(0), *values = PyList_New(0),
             *headers = PyList_New(0), *result = NULL;
    Header last[LAST_HEADERS] = {0};
    int64_t last_delta = 0;
    /* No list here can be garbage yet, but the collector would search them after every few hundred records. */
    int was_collecting = PyGC_Disable();
    if (!offsets || !timestamps || !keys || !values || !headers) goto done;
    Py_ssize_t end = reader.at;
    if (end < 0 || end > reader.piece.len) {
        damaged("the position is outside the batch");
        goto done;
    }
    for (Py_ssize_t i = 0; i < count; i++, end = reader.at) {
        Record record;
        if (!read_record(&reader, &record)) {
            if (i == 0) goto done;
            PyErr_Clear(); /* the next call starts at this record, and raises the error */
            break;
        }
        bool is_same_time = i && record.timestamp_delta == last_delta;
        last_delta = record.timestamp_delta;
        if (!append(offsets, PyLong_FromLongLong(plus(base_offset, record.offset_delta))) ||
            !append(timestamps, is_same_time ? Py_XNewRef(PyList_GetItem(timestamps, i - 1))
                                             : PyLong_FromLongLong(plus(base_timestamp, last_delta))) ||
            !append(keys, bytes_of(&reader, record.key)) ||
            !append(values, with_contents ? bytes_of(&reader, record.value) : PyBool_FromLong(record.value.length < 0)) ||
            (with_contents && !append(headers, headers_of(reader, &record, last, form == HEADER_TUPLES))))
            goto done;
    }
    result = with_contents ? Py_BuildValue("n(OOOOO)", end, offsets, timestamps, keys, values, headers)
                           : Py_BuildValue("n(OOOO)", end, offsets, timestamps, keys, values);
done:
    if (was_collecting) PyGC_Enable();
    for (int i = 0; i < LAST_HEADERS; i++) Py_XDECREF(last[i].pair);
    Py_XDECREF(offsets);
    Py_XDECREF(timestamps);
    Py_XDECREF(keys);
    Py_XDECREF(values);
    Py_XDECREF(headers);
    PyBuffer_Release(&reader.piece);
    return result;
}

static PyObject *decode(PyObject *Py_UNUSED(module), PyObject *arguments) { return columns(arguments, HEADER_LISTS); }
static PyObject *decode_frozen(PyObject *Py_UNUSED(module), PyObject *arguments) {
    return columns(arguments, HEADER_TUPLES);
}
static PyObject *outline(PyObject *Py_UNUSED(module), PyObject *arguments) { return columns(arguments, OUTLINE); }

/* ---- Writing ---- */

typedef struct {
    char *bytes;
    size_t size, capacity;
} Writer;

static inline bool reserve(Writer *writer, size_t length) {
    if (writer->bytes && length <= writer->capacity - writer->size) return true;
    size_t capacity = 2 * (writer->size + length) + 1024;
    char *bytes = length < PY_SSIZE_T_MAX / 4 - writer->size ? PyMem_Realloc(writer->bytes, capacity) : NULL;
    if (!bytes) {
        PyErr_NoMemory();
        return false;
    }
    writer->bytes = bytes;
    writer->capacity = capacity;
    return true;
}

static inline bool write_bytes(Writer *writer, const void *bytes, size_t length) {
    if (!reserve(writer, length)) return false;
    if (length) memcpy(writer->bytes + writer->size, bytes, length);
    writer->size += length;
    return true;
}

static inline bool write_varint(Writer *writer, int64_t number) {
    if (!reserve(writer, LONGEST_VARINT)) return false;
    uint64_t zigzag = number < 0 ? ~((uint64_t)number << 1) : (uint64_t)number << 1;
    for (; zigzag > 0x7F; zigzag >>= 7) writer->bytes[writer->size++] = (char)(zigzag | 0x80);
    writer->bytes[writer->size++] = (char)zigzag;
    return true;
}

static bool write_field(Writer *writer, PyObject *field) {
    if (field == Py_None) return write_varint(writer, -1);
    if (PyBytes_CheckExact(field))
        return write_varint(writer, Py_SIZE(field)) &&
               write_bytes(writer, PyBytes_AsString(field), (size_t)Py_SIZE(field));
    Py_buffer view;
    if (PyObject_GetBuffer(field, &view, PyBUF_SIMPLE)) return false;
    bool done = write_varint(writer, view.len) && write_bytes(writer, view.buf, (size_t)view.len);
    PyBuffer_Release(&view);
    return done;
}

static bool is_pair(PyObject *header) {
    return PyTuple_CheckExact(header) && Py_SIZE(header) == 2 && PyUnicode_Check(PyTuple_GetItem(header, 0));
}

static bool write_header(Writer *writer, PyObject *header) {
    PyObject *pair = PySequence_Tuple(header);
    if (pair && !is_pair(pair)) {
        PyErr_SetString(PyExc_TypeError, "a header is a name and a value");
        Py_CLEAR(pair);
    }
    const char *text;
    Py_ssize_t length;
    bool done = pair && (text = PyUnicode_AsUTF8AndSize(PyTuple_GetItem(pair, 0), &length)) &&
                write_varint(writer, length) && write_bytes(writer, text, (size_t)length) &&
                write_field(writer, PyTuple_GetItem(pair, 1));
    Py_XDECREF(pair);
    return done;
}

static bool write_headers(Writer *writer, PyObject *sequence) {
    PyObject *headers = PySequence_Tuple(sequence);
    bool done = headers && write_varint(writer, PyTuple_Size(headers));
    for (Py_ssize_t i = 0; done && i < PyTuple_Size(headers); i++)
        done = write_header(writer, PyTuple_GetItem(headers, i));
    Py_XDECREF(headers);
    return done;
}

/* A record starts with its length, so it is written into a writer of its own first. */
static bool begin_record(Writer *record, int64_t timestamp_delta) {
    record->size = 0;
    return write_bytes(record, "\0", 1) && write_varint(record, timestamp_delta);
}

static bool write_record(Writer *writer, const Writer *record) {
    return write_varint(writer, (int64_t)record->size) && write_bytes(writer, record->bytes, record->size);
}

/* Frees both writers. Returns the bytes of the first one, if all went well. */
static PyObject *finish(Writer *writer, Writer *record, bool well) {
    PyObject *result = well ? PyBytes_FromStringAndSize(writer->bytes, (Py_ssize_t)writer->size) : NULL;
    PyMem_Free(writer->bytes);
    PyMem_Free(record->bytes);
    return result;
}

/* The columns are tuples, which nothing can change while they are read. */
static PyObject *encode(PyObject *Py_UNUSED(module), PyObject *arguments) {
    PyObject *timestamps, *keys, *values, *headers;
    long long base_timestamp;
    if (!PyArg_ParseTuple(arguments, "O!O!O!O!L", &PyTuple_Type, &timestamps, &PyTuple_Type, &keys, &PyTuple_Type,
                          &values, &PyTuple_Type, &headers, &base_timestamp))
        return NULL;
    Py_ssize_t count = PyTuple_Size(timestamps);
    Writer writer = {0}, record = {0};
    bool well = (PyTuple_Size(keys) == count && PyTuple_Size(values) == count && PyTuple_Size(headers) == count) ||
                damaged("the columns differ in length");
    for (Py_ssize_t i = 0; well && i < count; i++) {
        long long timestamp = PyLong_AsLongLong(PyTuple_GetItem(timestamps, i));
        well = !(timestamp == -1 && PyErr_Occurred()) && begin_record(&record, minus(timestamp, base_timestamp)) &&
               write_varint(&record, i) && write_field(&record, PyTuple_GetItem(keys, i)) &&
               write_field(&record, PyTuple_GetItem(values, i)) &&
               write_headers(&record, PyTuple_GetItem(headers, i)) && write_record(&writer, &record);
    }
    return finish(&writer, &record, well);
}

static PyObject *retain(PyObject *Py_UNUSED(module), PyObject *arguments) {
    Reader reader = {0};
    Py_buffer keep;
    long long old_base, new_base;
    if (!PyArg_ParseTuple(arguments, "y*y*LL", &reader.piece, &keep, &old_base, &new_base)) return NULL;
    Writer writer = {0}, record = {0};
    bool well = true;
    for (Py_ssize_t i = 0; well && i < keep.len; i++) {
        Record old;
        well = read_record(&reader, &old);
        if (well && ((const char *)keep.buf)[i])
            well = begin_record(&record, minus(plus(old_base, old.timestamp_delta), new_base)) &&
                   write_bytes(&record, address(&reader, old.after_timestamp), (size_t)(old.end - old.after_timestamp)) &&
                   write_record(&writer, &record);
    }
    well = well && need_end(&reader);
    PyBuffer_Release(&reader.piece);
    PyBuffer_Release(&keep);
    return finish(&writer, &record, well);
}

/* Adds the length of bytes or None. Returns false, without an exception, for anything else. */
static bool add_plain(PyObject *field, int64_t *size) {
    if (PyBytes_CheckExact(field)) *size += Py_SIZE(field);
    return field == Py_None || PyBytes_CheckExact(field);
}

/* No Python code runs in here, so a list of headers cannot change. */
static PyObject *plain_size(PyObject *Py_UNUSED(module), PyObject *const *arguments, Py_ssize_t count) {
    if (count != 3) return PyErr_Format(PyExc_TypeError, "plain_size takes a key, a value and headers");
    PyObject *headers = arguments[2];
    int64_t size = RECORD_OVERHEAD;
    bool is_list = PyList_CheckExact(headers);
    bool plain = add_plain(arguments[0], &size) && add_plain(arguments[1], &size) &&
                 (is_list || PyTuple_CheckExact(headers));
    for (Py_ssize_t i = 0; plain && i < Py_SIZE(headers); i++) {
        PyObject *header = is_list ? PyList_GetItem(headers, i) : PyTuple_GetItem(headers, i);
        Py_ssize_t length = 0;
        plain = is_pair(header) && add_plain(PyTuple_GetItem(header, 1), &size);
        if (plain && !PyUnicode_AsUTF8AndSize(PyTuple_GetItem(header, 0), &length)) return NULL;
        size += HEADER_OVERHEAD + length;
    }
    return PyLong_FromLongLong(plain ? size : -1);
}

/* ---- The hashes of keys ---- */

static uint32_t little_endian(const uint8_t *bytes, Py_ssize_t length) {
    uint32_t word = 0;
    while (length--) word = word << 8 | bytes[length];
    return word;
}

static PyObject *murmur2(PyObject *Py_UNUSED(module), PyObject *data) {
    const uint32_t seed = 0x9747B28C, multiplier = 0x5BD1E995;
    Py_buffer view;
    if (PyObject_GetBuffer(data, &view, PyBUF_SIMPLE)) return NULL;
    const uint8_t *bytes = view.buf;
    Py_ssize_t left = view.len;
    uint32_t hash = seed ^ (uint32_t)left;
    for (; left >= 4; bytes += 4, left -= 4) {
        uint32_t word = little_endian(bytes, 4) * multiplier;
        hash = (hash * multiplier) ^ ((word ^ word >> 24) * multiplier);
    }
    if (left) hash = (hash ^ little_endian(bytes, left)) * multiplier;
    hash = (hash ^ hash >> 13) * multiplier;
    PyBuffer_Release(&view);
    return PyLong_FromUnsignedLong(hash ^ hash >> 15);
}

static PyObject *fnv1a(PyObject *Py_UNUSED(module), PyObject *data) {
    Py_buffer view;
    if (PyObject_GetBuffer(data, &view, PyBUF_SIMPLE)) return NULL;
    uint32_t hash = 0x811C9DC5;
    for (Py_ssize_t i = 0; i < view.len; i++) hash = (hash ^ ((const uint8_t *)view.buf)[i]) * 0x01000193;
    PyBuffer_Release(&view);
    return PyLong_FromUnsignedLong(hash);
}

/* ---- The batches of a log ---- */

enum { LENGTH_AT = 8, EPOCH_AT = 12, MAGIC_AT = 16, CRC_AT = 17, ATTRIBUTES_AT = 21, DELTA_AT = 23, LATEST_AT = 35 };
enum { LOG_OVERHEAD = 12, BATCH_OVERHEAD = 61, MAGIC = 2 };

static uint32_t word_at(const uint8_t *at) { return (uint32_t)at[0] << 24 | at[1] << 16 | at[2] << 8 | at[3]; }
static int64_t long_at(const uint8_t *at) { return (int64_t)((uint64_t)word_at(at) << 32 | word_at(at + 4)); }

/* The size of the batch that begins at `at`, or 0 if no whole one does. `at` is not negative. */
static Py_ssize_t batch_size(const Py_buffer *view, Py_ssize_t at) {
    if (view->len - at < BATCH_OVERHEAD) return 0;
    const uint8_t *batch = (const uint8_t *)view->buf + at;
    int64_t size = (int64_t)word_at(batch + LENGTH_AT) + LOG_OVERHEAD;
    return batch[MAGIC_AT] == MAGIC && BATCH_OVERHEAD <= size && size <= view->len - at ? (Py_ssize_t)size : 0;
}

#if defined(__x86_64__) && defined(__GNUC__)
#include <nmmintrin.h>

/* Up to this size, a call of the crc32c package costs more than its better method saves. */
enum { SMALL_BATCH = 2048 };

__attribute__((target("sse4.2"))) static uint32_t small_crc(const uint8_t *at, Py_ssize_t size) {
    uint64_t crc = UINT32_MAX, eight;
    for (; size >= 8; at += 8, size -= 8) {
        memcpy(&eight, at, 8);
        crc = _mm_crc32_u64(crc, eight);
    }
    while (size--) crc = _mm_crc32_u8((uint32_t)crc, *at++);
    return ~(uint32_t)crc;
}
#endif

/* The CRC of the bytes from `start` to `end`, or -1 after an exception. */
static int64_t crc_of(const Py_buffer *view, Py_ssize_t start, Py_ssize_t end, PyObject *crc32c) {
#if defined(__x86_64__) && defined(__GNUC__)
    if (end - start <= SMALL_BATCH && __builtin_cpu_supports("sse4.2"))
        return small_crc((const uint8_t *)view->buf + start, end - start);
#endif
    PyObject *bytes = PySequence_GetSlice(view->obj, start, end);
    PyObject *number = bytes ? PyObject_CallFunctionObjArgs(crc32c, bytes, NULL) : NULL;
    int64_t crc = number ? PyLong_AsLongLong(number) : -1;
    Py_XDECREF(bytes);
    Py_XDECREF(number);
    return crc;
}

static PyObject *usual_batches(PyObject *Py_UNUSED(module), PyObject *arguments) {
    Py_buffer view;
    PyObject *crc32c;
    long long offset, until, epoch;
    Py_ssize_t at = 0, count = 0, most, size;
    if (!PyArg_ParseTuple(arguments, "y*LLLnO", &view, &offset, &until, &epoch, &most, &crc32c)) return NULL;
    for (; count < most && (size = batch_size(&view, at)); at += size, count++) {
        const uint8_t *batch = (const uint8_t *)view.buf + at;
        int32_t delta = (int32_t)word_at(batch + DELTA_AT);
        if (long_at(batch) != offset || (int32_t)word_at(batch + EPOCH_AT) != epoch) break;
        if (delta < 0 || offset >= until || (uint64_t)delta >= (uint64_t)minus(until, offset)) break;
        if (crc_of(&view, at + ATTRIBUTES_AT, at + size, crc32c) != word_at(batch + CRC_AT)) break;
        offset += (long long)delta + 1;
    }
    PyBuffer_Release(&view);
    return PyErr_Occurred() ? NULL : Py_BuildValue("nnL", count, at, offset);
}

static PyObject *latest_batch(PyObject *Py_UNUSED(module), PyObject *arguments) {
    Py_buffer view;
    Py_ssize_t at = 0, before, size;
    long long latest, offset;
    if (!PyArg_ParseTuple(arguments, "y*nLL", &view, &before, &latest, &offset)) return NULL;
    for (; at < before && (size = batch_size(&view, at)); at += size) {
        const uint8_t *batch = (const uint8_t *)view.buf + at;
        if (long_at(batch + LATEST_AT) > latest) {
            latest = long_at(batch + LATEST_AT);
            offset = plus(long_at(batch), (int32_t)word_at(batch + DELTA_AT));
        }
    }
    PyBuffer_Release(&view);
    return Py_BuildValue("nLL", at, latest, offset);
}

static PyMethodDef functions[] = {
    {"check", (PyCFunction)(void (*)(void))check, METH_FASTCALL, NULL},
    {"decode", decode, METH_VARARGS, NULL},
    {"decode_frozen", decode_frozen, METH_VARARGS, NULL},
    {"outline", outline, METH_VARARGS, NULL},
    {"encode", encode, METH_VARARGS, NULL},
    {"retain", retain, METH_VARARGS, NULL},
    {"plain_size", (PyCFunction)(void (*)(void))plain_size, METH_FASTCALL, NULL},
    {"murmur2", murmur2, METH_O, NULL},
    {"fnv1a", fnv1a, METH_O, NULL},
    {"usual_batches", usual_batches, METH_VARARGS, NULL},
    {"latest_batch", latest_batch, METH_VARARGS, NULL},
    {0},
};

static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "_compiled", .m_methods = functions};

PyMODINIT_FUNC PyInit__compiled(void) { return PyModuleDef_Init(&definition); }
