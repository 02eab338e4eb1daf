/* Reads and writes messages by the tables of tables.py. Its twins are the functions of decoder.py and encoder.py.
 *
 * These rules hold:
 *
 * - What a twin refuses gives None here. The caller then runs the twin, which names the mistake and its place.
 * - The input is not trusted. Only `take` advances a reader, and it stops at the end of its bytes. A declared length
 *   allocates nothing, and the table bounds the depth of calls.
 * - Only `extend` makes room in a writer.
 * - Python code can run in between and change a message, so a reference to each value is held while it is written.
 * - A function that returns false or NULL may have set an exception. `or_none` deals with it.
 */

#define PY_SSIZE_T_CLEAN
#define Py_LIMITED_API 0x030B0000
#include <Python.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { SIGNED, UNSIGNED, BOOLEAN, FLOAT, UUID, STRING, BYTES, RECORDS, ARRAY, STRUCT };
enum { PLAIN, TAGGED, ABSENT, IGNORED };
enum { UUID_BYTES = 16, LENGTH_BYTES = 4, MAX_STRING_BYTES = 0x7FFF };

/* Other exceptions, such as KeyboardInterrupt and MemoryError, say nothing about the message, and go to the caller. */
static PyObject *or_none(PyObject *result) {
    if (result) return result;
    if (PyErr_ExceptionMatches(PyExc_ValueError) || PyErr_ExceptionMatches(PyExc_TypeError) ||
        PyErr_ExceptionMatches(PyExc_AttributeError) || PyErr_ExceptionMatches(PyExc_OverflowError) ||
        PyErr_ExceptionMatches(PyExc_BufferError))
        PyErr_Clear();
    return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}

/* Appends a new reference, or passes on the failure to make it. */
static bool append(PyObject *list, PyObject *item) {
    bool done = item && PyList_Append(list, item) == 0;
    Py_XDECREF(item);
    return done;
}

/* ---- Tables ---- */

/* `Row` in tables.py explains the members. */
typedef struct Row {
    unsigned char kind, width, role, nullable, compact;
    int tag, least_size, count;
    PyObject *name, *slot, *cls, *default_value;
    struct Row *inner;
} Row;

#define EACH(field, row) for (Row *field = (row)->inner; field < (row)->inner + (row)->count; field++)

static const char TABLE[] = "barnabas.protocol.table";

/* These read and write a slot without looking up its name. They check the object's class. */
static descrgetfunc get_slot;
static descrsetfunc set_slot;

static bool fill(Row *row, PyObject *given, bool is_field) {
    PyObject *name, *slot, *cls, *default_value, *inner;
    if (!PyArg_ParseTuple(given, "bbbbbiiUOOOO!", &row->kind, &row->width, &row->role, &row->nullable, &row->compact,
                          &row->tag, &row->least_size, &name, &slot, &cls, &default_value, &PyTuple_Type, &inner))
        return false;
    row->name = Py_NewRef(name);
    row->slot = Py_NewRef(slot);
    row->cls = Py_NewRef(cls);
    row->default_value = Py_NewRef(default_value);
    Py_ssize_t count = PyTuple_Size(inner);
    if (row->kind > STRUCT || row->width < 1 || row->width > (row->kind == UUID ? UUID_BYTES : 8) ||
        (row->kind == ARRAY && count != 1) || (is_field && !Py_IS_TYPE(slot, &PyMemberDescr_Type))) {
        PyErr_Format(PyExc_ValueError, "the row of %R is not valid", name);
        return false;
    }
    if (row->kind < ARRAY) return true;
    if (!(row->inner = PyMem_Calloc((size_t)count, sizeof(Row)))) {
        PyErr_NoMemory();
        return false;
    }
    row->count = (int)count;
    for (int i = 0; i < row->count; i++)
        if (!fill(&row->inner[i], PyTuple_GetItem(inner, i), row->kind == STRUCT)) return false;
    return true;
}

static void clear(Row *row) {
    for (int i = 0; i < row->count; i++) clear(&row->inner[i]);
    PyMem_Free(row->inner);
    Py_XDECREF(row->name);
    Py_XDECREF(row->slot);
    Py_XDECREF(row->cls);
    Py_XDECREF(row->default_value);
}

static void free_table(PyObject *capsule) {
    Row *root = PyCapsule_GetPointer(capsule, TABLE);
    clear(root);
    PyMem_Free(root);
}

static PyObject *table(PyObject *Py_UNUSED(module), PyObject *row) {
    Row *root = PyMem_Calloc(1, sizeof(Row));
    PyObject *capsule = root ? PyCapsule_New(root, TABLE, free_table) : PyErr_NoMemory();
    if (!capsule) PyMem_Free(root);
    else if (!fill(root, row, false)) Py_CLEAR(capsule);
    return capsule;
}

static bool has_arguments(Py_ssize_t count, Py_ssize_t expected) {
    if (count != expected) PyErr_Format(PyExc_TypeError, "expected %zd arguments, got %zd", expected, count);
    return count == expected;
}

/* ---- Reading ---- */

typedef struct {
    Py_buffer buffer;
    Py_ssize_t at;
    PyObject *data; /* the object that has the buffer */
} Reader;

static bool open_reader(Reader *reader, PyObject *data) {
    reader->at = 0;
    reader->data = data;
    return PyObject_GetBuffer(data, &reader->buffer, PyBUF_SIMPLE) == 0;
}

/* Takes over the reference to what was read, and returns it with the offset after it. */
static PyObject *close_reader(Reader *reader, PyObject *value) {
    PyObject *end = value ? PyLong_FromSsize_t(reader->at) : NULL;
    PyObject *pair = end ? PyTuple_Pack(2, value, end) : NULL;
    Py_XDECREF(value);
    Py_XDECREF(end);
    PyBuffer_Release(&reader->buffer);
    return or_none(pair);
}

static inline int64_t left(const Reader *reader) { return reader->buffer.len - reader->at; }

static inline const char *take(Reader *reader, int64_t size) {
    if (size < 0 || size > left(reader)) return NULL;
    const char *start = (const char *)reader->buffer.buf + reader->at;
    reader->at += (Py_ssize_t)size;
    return start;
}

static inline bool read_fixed(Reader *reader, int width, bool is_signed, int64_t *number) {
    const uint8_t *bytes = (const uint8_t *)take(reader, width);
    if (!bytes) return false;
    uint64_t bits = is_signed && bytes[0] & 0x80 ? UINT64_MAX : 0;
    for (int i = 0; i < width; i++) bits = bits << 8 | bytes[i];
    *number = (int64_t)bits;
    return true;
}

/* As in Kafka, it wraps to a signed number of 32 bits. */
static inline bool read_varint(Reader *reader, int64_t *number) {
    uint32_t bits = 0;
    int64_t byte = 0x80;
    for (int shift = 0; byte & 0x80; shift += 7) {
        if (shift > 28 || !read_fixed(reader, 1, false, &byte)) return false;
        bits |= (uint32_t)(byte & 0x7F) << shift;
    }
    *number = (int32_t)bits;
    return true;
}

/* A length, or the mark before a nullable struct. A negative one means null. */
static inline bool read_length(Reader *reader, bool compact, int width, int64_t *length) {
    if (!compact) return read_fixed(reader, width, true, length);
    if (!read_varint(reader, length)) return false;
    *length -= 1;
    return true;
}

static PyObject *read_value(Reader *reader, const Row *row);

static inline bool read_field(Reader *reader, const Row *field, PyObject *object) {
    PyObject *value = read_value(reader, field);
    bool done = value && set_slot(field->slot, object, value) == 0;
    Py_XDECREF(value);
    return done;
}

static const Row *tagged_field(const Row *row, int64_t tag) {
    EACH(field, row)
        if (field->role == TAGGED && field->tag == tag) return field;
    return NULL;
}

/* Without a row, all tagged fields are skipped. */
static bool read_tags(Reader *reader, const Row *row, PyObject *object) {
    int64_t count, tag, size;
    if (!read_varint(reader, &count) || count < 0) return false;
    while (count--) {
        if (!read_varint(reader, &tag) || !read_varint(reader, &size) || size < 0 || size > left(reader)) return false;
        int64_t end = reader->at + size;
        const Row *field = row ? tagged_field(row, tag) : NULL;
        if (!field) take(reader, size);
        else if (!read_field(reader, field, object) || reader->at != end) return false;
    }
    return true;
}

static PyObject *read_struct(Reader *reader, const Row *row) {
    int64_t mark = 0;
    if (row->nullable && !read_length(reader, row->tag >= 0, 1, &mark)) return NULL;
    if (mark < 0) return Py_NewRef(Py_None);
    PyObject *object = PyObject_CallNoArgs(row->cls);
    EACH(field, row)
        if (object && field->role == PLAIN && !read_field(reader, field, object)) Py_CLEAR(object);
    if (object && row->compact && !read_tags(reader, row, object)) Py_CLEAR(object);
    return object;
}

static PyObject *read_array(Reader *reader, const Row *element, int64_t count) {
    if (count > left(reader) || count * element->least_size > left(reader)) return NULL;
    PyObject *list = PyList_New(0);
    while (list && count--)
        if (!append(list, read_value(reader, element))) Py_CLEAR(list);
    return list;
}

static PyObject *read_number(Reader *reader, const Row *row) {
    int64_t number;
    double real;
    if (!read_fixed(reader, row->width, row->kind == SIGNED, &number)) return NULL;
    if (row->kind == BOOLEAN) return PyBool_FromLong(number != 0);
    if (row->kind != FLOAT) return PyLong_FromLongLong(number);
    memcpy(&real, &number, sizeof real);
    return PyFloat_FromDouble(real);
}

static PyObject *view_of(PyObject *data, Py_ssize_t start, Py_ssize_t end) {
    PyObject *whole = PyMemoryView_Check(data) ? Py_NewRef(data) : PyMemoryView_FromObject(data);
    PyObject *view = whole ? PySequence_GetSlice(whole, start, end) : NULL;
    Py_XDECREF(whole);
    return view;
}

static PyObject *read_value(Reader *reader, const Row *row) {
    if (row->kind <= FLOAT) return read_number(reader, row);
    if (row->kind == STRUCT) return read_struct(reader, row);
    int64_t length = UUID_BYTES;
    if (row->kind != UUID && !read_length(reader, row->compact, row->width, &length)) return NULL;
    if (length < 0) return row->nullable ? Py_NewRef(Py_None) : NULL;
    if (row->kind == ARRAY) return read_array(reader, row->inner, length);
    const char *bytes = take(reader, length);
    if (!bytes) return NULL;
    if (row->kind == RECORDS) return view_of(reader->data, reader->at - (Py_ssize_t)length, reader->at);
    if (row->kind != STRING) return PyBytes_FromStringAndSize(bytes, (Py_ssize_t)length);
    return length > MAX_STRING_BYTES ? NULL : PyUnicode_DecodeUTF8(bytes, (Py_ssize_t)length, NULL);
}

static PyObject *decode(PyObject *Py_UNUSED(module), PyObject *const *arguments, Py_ssize_t count) {
    const Row *root = has_arguments(count, 3) ? PyCapsule_GetPointer(arguments[0], TABLE) : NULL;
    Reader reader;
    if (!root) return NULL;
    if (!open_reader(&reader, arguments[1])) return or_none(NULL);
    return close_reader(&reader, take(&reader, PyLong_AsSsize_t(arguments[2])) ? read_value(&reader, root) : NULL);
}

static PyObject *read_request_header(Reader *reader, PyObject *tags_from, PyObject *cls) {
    int64_t key, version, correlation_id, length;
    if (!read_fixed(reader, 2, true, &key) || !read_fixed(reader, 2, true, &version) ||
        !read_fixed(reader, 4, true, &correlation_id) || !read_fixed(reader, 2, true, &length))
        return NULL;
    PyObject *api = PyLong_FromLongLong(key);
    PyObject *known = api ? PyDict_GetItemWithError(tags_from, api) : NULL;
    Py_XDECREF(api);
    Py_ssize_t first_flexible = known ? PyLong_AsSsize_t(known) : -1;
    const char *text = take(reader, length < 0 ? 0 : length);
    if (first_flexible < 0 || !text || (version >= first_flexible && !read_tags(reader, NULL, NULL))) return NULL;
    PyObject *client = length < 0 ? Py_NewRef(Py_None) : PyUnicode_DecodeUTF8(text, (Py_ssize_t)length, "replace");
    return client ? PyObject_CallFunction(cls, "iiiN", (int)key, (int)version, (int)correlation_id, client) : NULL;
}

static PyObject *request_header(PyObject *Py_UNUSED(module), PyObject *const *arguments, Py_ssize_t count) {
    Reader reader;
    if (!has_arguments(count, 3) || !open_reader(&reader, arguments[0])) return NULL;
    return close_reader(&reader, read_request_header(&reader, arguments[1], arguments[2]));
}

static PyObject *response_header(PyObject *Py_UNUSED(module), PyObject *const *arguments, Py_ssize_t count) {
    Reader reader;
    int64_t id = 0;
    if (!has_arguments(count, 2) || !open_reader(&reader, arguments[0])) return NULL;
    bool well = read_fixed(&reader, 4, true, &id) && (arguments[1] != Py_True || read_tags(&reader, NULL, NULL));
    return close_reader(&reader, well ? PyLong_FromLongLong(id) : NULL);
}

/* ---- Writing ---- */

typedef struct {
    char *bytes;
    Py_ssize_t size, capacity;
    PyObject *parts; /* the finished parts of a frame, or NULL if records are copied like other bytes */
    int64_t passed;  /* their size */
} Writer;

/* Returns the place for so many more bytes. It is valid until the next call. */
static inline char *extend(Writer *writer, Py_ssize_t size) {
    if (size >= writer->capacity - writer->size) {
        bool fits = size < PY_SSIZE_T_MAX / 2 - writer->size;
        Py_ssize_t capacity = fits ? writer->size + writer->size / 2 + size + 256 : 0;
        char *bytes = fits ? PyMem_Realloc(writer->bytes, (size_t)capacity) : NULL;
        if (!bytes) {
            PyErr_NoMemory();
            return NULL;
        }
        writer->bytes = bytes;
        writer->capacity = capacity;
    }
    writer->size += size;
    return writer->bytes + writer->size - size;
}

static inline bool write_bytes(Writer *writer, const char *bytes, Py_ssize_t size) {
    char *place = extend(writer, size);
    if (place && size) memcpy(place, bytes, (size_t)size);
    return place != NULL;
}

static inline void store(char *place, int width, uint64_t bits) {
    for (; width--; bits >>= 8) place[width] = (char)bits;
}

static inline bool write_fixed(Writer *writer, int width, int64_t number) {
    char *place = extend(writer, width);
    if (place) store(place, width, (uint64_t)number);
    return place != NULL;
}

/* Puts a varint in front of the bytes from `at` on. The number and sizes of tagged fields are known only afterwards. */
static inline bool insert_varint(Writer *writer, Py_ssize_t at, int64_t number) {
    Py_ssize_t width = 1, moved = writer->size - at;
    for (int64_t rest = number; rest > 0x7F; rest >>= 7) width++;
    if (number > UINT32_MAX || !extend(writer, width)) return false;
    char *place = writer->bytes + at;
    if (moved) memmove(place + width, place, (size_t)moved);
    for (; number > 0x7F; number >>= 7) *place++ = (char)(number | 0x80);
    *place = (char)number;
    return true;
}

static inline bool write_length(Writer *writer, const Row *row, int64_t length) {
    if (length > (row->kind == STRING ? MAX_STRING_BYTES : INT32_MAX)) return false;
    return row->compact ? insert_varint(writer, writer->size, length + 1) : write_fixed(writer, row->width, length);
}

static bool end_part(Writer *writer) {
    PyObject *part = PyByteArray_FromStringAndSize(writer->bytes, writer->size);
    writer->passed += writer->size;
    writer->size = 0;
    return append(writer->parts, part);
}

static inline PyObject *value_of(const Row *row, const Row *field, PyObject *object) {
    if ((PyObject *)Py_TYPE(object) == row->cls) return get_slot(field->slot, object, row->cls);
    return PyObject_GetAttr(object, field->name);
}

/* Returns 1 if a value is not the default, 0 if it is, and -1 after an exception. */
static int differs(const Row *row, PyObject *value) {
    if (!value) return -1;
    if (value == Py_None || row->default_value == Py_None) return value != row->default_value;
    if (row->kind < ARRAY) return PyObject_RichCompareBool(value, row->default_value, Py_NE);
    if (row->kind == ARRAY) {
        Py_ssize_t count = PyObject_Size(value);
        return count < 0 ? -1 : count > 0;
    }
    EACH(field, row) {
        PyObject *inner = value_of(row, field, value);
        int found = differs(field, inner);
        Py_XDECREF(inner);
        if (found) return found;
    }
    return 0;
}

static bool write_value(Writer *writer, const Row *row, PyObject *value);

static bool write_tag(Writer *writer, const Row *field, PyObject *value) {
    if (!insert_varint(writer, writer->size, field->tag)) return false;
    Py_ssize_t start = writer->size;
    PyObject *parts = writer->parts;
    writer->parts = NULL; /* no part may end while a varint is still to be inserted */
    bool done = write_value(writer, field, value) && insert_varint(writer, start, writer->size - start);
    writer->parts = parts;
    return done;
}

static bool write_tags(Writer *writer, const Row *row, PyObject *object) {
    Py_ssize_t start = writer->size, count = 0;
    EACH(field, row) {
        if (field->role != TAGGED) continue;
        PyObject *value = value_of(row, field, object);
        int is_set = differs(field, value);
        bool done = is_set == 0 || (is_set > 0 && write_tag(writer, field, value));
        Py_XDECREF(value);
        if (!done) return false;
        count += is_set;
    }
    return insert_varint(writer, start, count);
}

static bool write_struct(Writer *writer, const Row *row, PyObject *object) {
    if (row->nullable && object == Py_None) return write_fixed(writer, 1, row->tag >= 0 ? 0 : -1);
    if (row->nullable && !write_fixed(writer, 1, 1)) return false;
    EACH(field, row) {
        if (field->role != PLAIN && field->role != ABSENT) continue;
        PyObject *value = value_of(row, field, object);
        bool done = value && (field->role == PLAIN ? write_value(writer, field, value) : differs(field, value) == 0);
        Py_XDECREF(value);
        if (!done) return false;
    }
    return !row->compact || write_tags(writer, row, object);
}

static bool write_elements(Writer *writer, const Row *element, PyObject *array, Py_ssize_t count) {
    PyObject *list = PyList_CheckExact(array) ? Py_NewRef(array) : PySequence_List(array);
    bool done = list != NULL;
    for (Py_ssize_t i = 0; done && i < count; i++) {
        PyObject *item = Py_XNewRef(PyList_GetItem(list, i));
        done = item && write_value(writer, element, item);
        Py_XDECREF(item);
    }
    Py_XDECREF(list);
    return done;
}

static bool write_number(Writer *writer, const Row *row, PyObject *value) {
    int64_t number;
    if (row->kind == FLOAT) {
        double real = PyFloat_AsDouble(value);
        memcpy(&number, &real, sizeof number);
        return !PyErr_Occurred() && write_fixed(writer, row->width, number);
    }
    number = row->kind == BOOLEAN ? PyObject_IsTrue(value) : PyLong_AsLongLong(value);
    if (number == -1 && PyErr_Occurred()) return false;
    if (row->width < 8) {
        int64_t range = (int64_t)1 << 8 * row->width, lowest = row->kind == SIGNED ? -range / 2 : 0;
        if (number < lowest || number >= lowest + range) return false;
    }
    return write_fixed(writer, row->width, number);
}

static bool write_buffer(Writer *writer, PyObject *value, Py_ssize_t size) {
    Py_buffer buffer;
    if (PyObject_GetBuffer(value, &buffer, PyBUF_SIMPLE)) return false;
    bool done = buffer.len == size && write_bytes(writer, buffer.buf, size);
    PyBuffer_Release(&buffer);
    return done;
}

static bool write_value(Writer *writer, const Row *row, PyObject *value) {
    Py_ssize_t size;
    if (row->kind <= FLOAT) return write_number(writer, row, value);
    if (row->kind == STRUCT) return write_struct(writer, row, value);
    if (row->kind == UUID)
        return (PyBytes_Check(value) || PyByteArray_Check(value)) && write_buffer(writer, value, UUID_BYTES);
    if (value == Py_None) return row->nullable && write_length(writer, row, -1);
    if (row->kind == STRING) {
        const char *text = PyUnicode_AsUTF8AndSize(value, &size);
        return text && write_length(writer, row, size) && write_bytes(writer, text, size);
    }
    if ((size = PyObject_Size(value)) < 0 || !write_length(writer, row, size)) return false;
    if (row->kind == ARRAY) return write_elements(writer, row->inner, value, size);
    if (row->kind == RECORDS && !size) return true;
    if (row->kind == BYTES || !writer->parts) return write_buffer(writer, value, size);
    writer->passed += size;
    return end_part(writer) && PyList_Append(writer->parts, value) == 0;
}

static PyObject *encode(PyObject *Py_UNUSED(module), PyObject *const *arguments, Py_ssize_t count) {
    const Row *root = has_arguments(count, 2) ? PyCapsule_GetPointer(arguments[0], TABLE) : NULL;
    if (!root) return NULL;
    Writer writer = {0};
    bool well = write_value(&writer, root, arguments[1]);
    PyObject *result = well ? PyBytes_FromStringAndSize(writer.bytes, writer.size) : NULL;
    PyMem_Free(writer.bytes);
    return or_none(result);
}

static PyObject *frame(PyObject *Py_UNUSED(module), PyObject *const *arguments, Py_ssize_t count) {
    const Row *root = has_arguments(count, 3) ? PyCapsule_GetPointer(arguments[0], TABLE) : NULL;
    char *header;
    Py_ssize_t size;
    if (!root || PyBytes_AsStringAndSize(arguments[2], &header, &size)) return NULL;
    Writer writer = {.parts = PyList_New(0), .passed = -LENGTH_BYTES};
    bool well = writer.parts && write_fixed(&writer, LENGTH_BYTES, 0) && write_bytes(&writer, header, size) &&
                write_value(&writer, root, arguments[1]) && (!writer.size || end_part(&writer)) &&
                writer.passed <= INT32_MAX;
    if (well) store(PyByteArray_AsString(PyList_GetItem(writer.parts, 0)), LENGTH_BYTES, (uint64_t)writer.passed);
    else Py_CLEAR(writer.parts);
    PyMem_Free(writer.bytes);
    return or_none(writer.parts);
}

#define FAST(name) {#name, (PyCFunction)(void (*)(void))name, METH_FASTCALL, NULL}

static PyMethodDef functions[] = {
    {"table", table, METH_O, NULL}, FAST(decode), FAST(request_header), FAST(response_header),
    FAST(encode), FAST(frame), {0},
};

static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "_codec", .m_methods = functions};

PyMODINIT_FUNC PyInit__codec(void) {
    get_slot = (descrgetfunc)PyType_GetSlot(&PyMemberDescr_Type, Py_tp_descr_get);
    set_slot = (descrsetfunc)PyType_GetSlot(&PyMemberDescr_Type, Py_tp_descr_set);
    return PyModuleDef_Init(&definition);
}
