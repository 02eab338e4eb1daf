/* The offset of each key's last record, for compaction. key_table.py has the same class, and says what it does.
 *
 * An entry holds 127 bits of a key's SipHash-1-3 in place of the key. Each table has a secret of its own, so a client
 * cannot choose keys that collide or that crowd one place. By chance, two of a billion keys collide in fewer than one
 * of 10^20 tables. Apart from that, no result depends on the secret: a table is full at a fixed number of keys.
 *
 * The entries are spread over shards, each of which grows on its own. So growing takes little time and memory at once.
 */

#include "_reader.h"

typedef struct {
    uint64_t place, rest; /* `rest` is odd, or 0 in a free entry */
} Hash;

typedef struct {
    Hash hash;
    int64_t offset;
} Entry;

typedef struct {
    Entry *entries;
    uint32_t size, used;
} Shard;

/* A shard is at least half full, so a key takes two entries at most. The rest is for growing and for the allocator. */
enum { SHARDS = 256, KEY_BYTES = 2 * sizeof(Entry) + 8, SECRET_BYTES = 16, LEAST_RECORD_BYTES = 7 };

typedef struct {
    PyObject_HEAD
    uint64_t secret[2];
    int64_t used, capacity;
    Shard shards[SHARDS];
} Table;

/* ---- Hashing ---- */

static inline uint64_t rotated(uint64_t word, int bits) { return word << bits | word >> (64 - bits); }

static inline void mix(uint64_t v[4]) {
    v[0] += v[1];
    v[2] += v[3];
    v[1] = rotated(v[1], 13) ^ v[0];
    v[3] = rotated(v[3], 16) ^ v[2];
    v[0] = rotated(v[0], 32) + v[3];
    v[2] += v[1];
    v[1] = rotated(v[1], 17) ^ v[2];
    v[3] = rotated(v[3], 21) ^ v[0];
    v[2] = rotated(v[2], 32);
}

static inline void absorb(uint64_t v[4], uint64_t word) {
    v[3] ^= word;
    mix(v);
    v[0] ^= word;
}

static inline uint64_t squeeze(uint64_t v[4]) {
    for (int i = 0; i < 3; i++) mix(v);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

/* Words are in the machine's byte order, because hashes never leave the table. */
static Hash hash_of(const uint64_t secret[2], const char *key, int64_t length) {
    uint64_t v[4] = {secret[0] ^ 0x736F6D6570736575, secret[1] ^ 0x646F72616E646F6D ^ 0xEE,
                     secret[0] ^ 0x6C7967656E657261, secret[1] ^ 0x7465646279746573};
    uint64_t word, last = (uint64_t)length << 56;
    for (; length >= 8; key += 8, length -= 8) {
        memcpy(&word, key, 8);
        absorb(v, word);
    }
    while (length--) last |= (uint64_t)(uint8_t)key[length] << 8 * length;
    absorb(v, last);
    v[2] ^= 0xEE;
    uint64_t place = squeeze(v);
    v[1] ^= 0xDD;
    return (Hash){place, squeeze(v) | 1};
}

/* ---- Shards. Each always has a free entry. ---- */

static inline Shard *shard_of(Table *table, Hash hash) { return &table->shards[hash.place % SHARDS]; }

static inline Entry *home_of(const Shard *shard, Hash hash) {
    return &shard->entries[(hash.place >> 32) * shard->size >> 32];
}

/* The entry with this hash, or the free one where it belongs. */
static inline Entry *find(const Shard *shard, Hash hash) {
    Entry *entry = home_of(shard, hash);
    while (entry->hash.rest && (entry->hash.rest != hash.rest || entry->hash.place != hash.place))
        if (++entry == shard->entries + shard->size) entry = shard->entries;
    return entry;
}

static bool resize(Shard *shard, uint32_t size) {
    Shard larger = {PyMem_Calloc(size, sizeof(Entry)), size, shard->used};
    if (!larger.entries) {
        PyErr_NoMemory();
        return false;
    }
    for (uint32_t i = 0; i < shard->size; i++)
        if (shard->entries[i].hash.rest) *find(&larger, shard->entries[i].hash) = shard->entries[i];
    PyMem_Free(shard->entries);
    *shard = larger;
    return true;
}

/* Returns 1 if the offset is stored, 0 if the table is full, and -1 after an exception. */
static inline int store(Table *table, Hash hash, int64_t offset) {
    Shard *shard = shard_of(table, hash);
    Entry *entry = find(shard, hash);
    if (!entry->hash.rest) {
        if (table->used == table->capacity) return 0;
        if (shard->used >= (uint64_t)shard->size * 3 / 4) {
            if (!resize(shard, 2 * (shard->used + 1))) return -1;
            entry = find(shard, hash);
        }
        shard->used++;
        table->used++;
    }
    *entry = (Entry){hash, offset};
    return 1;
}

/* ---- Records ---- */

typedef struct {
    Hash hash;
    int64_t offset_delta, timestamp_delta;
    bool has_key, is_tombstone;
} Outline;

/* Reads up to `count` records like `outline` in _compiled.c, and corrects `count`. The caller frees the result.
 * A lookup mostly waits for memory, so this already asks for each record's entry. */
static Outline *read_outlines(Table *table, Reader *reader, Py_ssize_t *count, Py_ssize_t *end) {
    Py_ssize_t most = Py_MIN(Py_MAX(*count, 0), reader->piece.len / LEAST_RECORD_BYTES + 1);
    Outline *outlines = PyMem_New(Outline, (size_t)most);
    if (!outlines) {
        PyErr_NoMemory();
        return NULL;
    }
    Record record;
    for (*count = *end = 0; *count < most && read_record(reader, &record); *end = reader->at) {
        Outline *one = &outlines[(*count)++];
        *one = (Outline){{0, 0}, record.offset_delta, record.timestamp_delta, record.key.length >= 0,
                         record.value.length < 0};
        if (one->has_key) one->hash = hash_of(table->secret, address(reader, record.key.start), record.key.length);
#ifdef __GNUC__
        __builtin_prefetch(home_of(shard_of(table, one->hash), one->hash));
#endif
    }
    if (most && !*count) {
        PyMem_Free(outlines);
        return NULL;
    }
    PyErr_Clear(); /* the next call starts at the damaged record, and raises the error */
    return outlines;
}

static PyObject *put(PyObject *self, PyObject *arguments) {
    Reader reader = {0};
    Py_ssize_t count, end;
    long long base_offset, start_offset, latest_offset = -1;
    if (!PyArg_ParseTuple(arguments, "y*nLL", &reader.piece, &count, &base_offset, &start_offset)) return NULL;
    Outline *outlines = read_outlines((Table *)self, &reader, &count, &end);
    PyBuffer_Release(&reader.piece);
    if (!outlines) return NULL;
    int stored = 1;
    for (Outline *one = outlines; stored > 0 && one < outlines + count; one++) {
        int64_t offset = plus(base_offset, one->offset_delta);
        if (!one->has_key || offset < start_offset) continue;
        stored = store((Table *)self, one->hash, offset);
        if (stored) latest_offset = offset;
    }
    PyMem_Free(outlines);
    return stored < 0 ? NULL : Py_BuildValue("nn(LO)", end, count, latest_offset, stored ? Py_True : Py_False);
}

static PyObject *choose(PyObject *self, PyObject *arguments) {
    Reader reader = {0};
    Py_ssize_t count, end, keyless = 0;
    long long base_offset, base_timestamp, latest_offset, max_timestamp = INT64_MIN;
    int expired;
    if (!PyArg_ParseTuple(arguments, "y*nLLLp", &reader.piece, &count, &base_offset, &base_timestamp, &latest_offset,
                          &expired))
        return NULL;
    Outline *outlines = read_outlines((Table *)self, &reader, &count, &end);
    PyBuffer_Release(&reader.piece);
    if (!outlines) return NULL;
    PyObject *keep = PyByteArray_FromStringAndSize(NULL, count), *has_tombstones = Py_False;
    char *stays = keep ? PyByteArray_AsString(keep) : NULL;
    for (Outline *one = outlines; keep && one < outlines + count; one++, stays++) {
        int64_t offset = plus(base_offset, one->offset_delta);
        const Entry *entry = one->has_key ? find(shard_of((Table *)self, one->hash), one->hash) : NULL;
        *stays = offset >= (entry && entry->hash.rest ? entry->offset : -1);
        if (offset <= latest_offset && (!one->has_key || (expired && one->is_tombstone))) {
            *stays = false;
            keyless += !one->has_key;
        }
        if (!*stays) continue;
        max_timestamp = Py_MAX(max_timestamp, plus(base_timestamp, one->timestamp_delta));
        if (one->is_tombstone) has_tombstones = Py_True;
    }
    PyMem_Free(outlines);
    return keep ? Py_BuildValue("nn(NLOn)", end, count, keep, max_timestamp, has_tombstones, keyless) : NULL;
}

/* ---- The class ---- */

static PyObject *utilization(PyObject *self, PyObject *Py_UNUSED(nothing)) {
    return PyFloat_FromDouble((double)((Table *)self)->used / (double)((Table *)self)->capacity);
}

static PyObject *new_table(PyTypeObject *type, PyObject *arguments, PyObject *Py_UNUSED(keywords)) {
    long long max_bytes;
    PyObject *given;
    char *secret;
    Py_ssize_t size;
    /* A format with a length would fail on Python 3.11 if the module was built on 3.13 or later. */
    if (!PyArg_ParseTuple(arguments, "LS", &max_bytes, &given) || PyBytes_AsStringAndSize(given, &secret, &size))
        return NULL;
    if (size != SECRET_BYTES) return PyErr_Format(PyExc_ValueError, "a secret has %d bytes", SECRET_BYTES);
    Table *table = (Table *)PyType_GenericAlloc(type, 0);
    if (!table) return NULL;
    memcpy(table->secret, secret, SECRET_BYTES);
    table->capacity = Py_MIN(Py_MAX(max_bytes / KEY_BYTES, 1), INT32_MAX);
    for (int i = 0; table && i < SHARDS; i++)
        if (!resize(&table->shards[i], 1)) Py_CLEAR(table);
    return (PyObject *)table;
}

static void free_table(PyObject *self) {
    PyObject *type = (PyObject *)Py_TYPE(self);
    for (int i = 0; i < SHARDS; i++) PyMem_Free(((Table *)self)->shards[i].entries);
    PyObject_Free(self);
    Py_DECREF(type);
}

static PyMethodDef methods[] = {
    {"put", put, METH_VARARGS, NULL},
    {"choose", choose, METH_VARARGS, NULL},
    {"utilization", utilization, METH_NOARGS, NULL},
    {0},
};

static int add_class(PyObject *module) {
    PyType_Slot slots[] = {{Py_tp_new, new_table}, {Py_tp_dealloc, free_table}, {Py_tp_methods, methods}, {0}};
    PyType_Spec spec = {"barnabas.protocol.records._key_table.KeyTable", sizeof(Table), 0, Py_TPFLAGS_DEFAULT, slots};
    PyObject *type = PyType_FromSpec(&spec);
    int failed = PyModule_AddObjectRef(module, "KeyTable", type);
    Py_XDECREF(type);
    return failed;
}

static PyModuleDef_Slot steps[] = {{Py_mod_exec, add_class}, {0}};
static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "_key_table", .m_slots = steps};

PyMODINIT_FUNC PyInit__key_table(void) { return PyModuleDef_Init(&definition); }
