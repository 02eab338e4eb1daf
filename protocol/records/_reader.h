/* Reads the records of a batch, for _compiled.c and _key_table.c.
 *
 * A record is:
 *
 *     length | attributes (1 byte) | timestamp delta | offset delta | key | value | number of headers | headers
 *
 * Numbers are zigzag varints. A key, a value, and a header's name and value are each a length and that many bytes. The
 * length -1 means null.
 *
 * These rules hold:
 *
 * - The input is not trusted. Only read_byte, read_varint and skip advance a reader, and never past its bytes.
 * - A function that returns false or NULL has set a Python exception. Damaged records raise ValueError.
 * - Sums of timestamps and offsets wrap, as in Java.
 */

#define PY_SSIZE_T_CLEAN
#define Py_LIMITED_API 0x030B0000
#include <Python.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

static bool damaged(const char *why) {
    PyErr_SetString(PyExc_ValueError, why);
    return false;
}

static int64_t plus(int64_t a, int64_t b) { return (int64_t)((uint64_t)a + (uint64_t)b); }

typedef struct {
    Py_buffer piece; /* the bytes at hand */
    Py_ssize_t at;   /* the next byte of the piece */
    int64_t passed;  /* the size of the pieces before this one */
    PyObject *more;  /* an iterator over further pieces, or NULL */
} Reader;

typedef struct {
    int64_t start, length; /* a position of the reader; -1 for null */
} Field;

typedef struct {
    int64_t length, timestamp_delta, offset_delta, header_count;
    int64_t after_timestamp, headers_start, end; /* positions of the reader */
    Field key, value;
} Record;

static int64_t position(const Reader *reader) { return reader->passed + reader->at; }

/* Takes pieces until one has an unread byte. Returns 1 if there is one, 0 at the end, and -1 after an exception. */
static int has_more(Reader *reader) {
    while (reader->at == reader->piece.len) {
        PyObject *next = reader->more ? PyIter_Next(reader->more) : NULL;
        if (!next) return PyErr_Occurred() ? -1 : 0;
        Py_buffer piece;
        int failed = PyObject_GetBuffer(next, &piece, PyBUF_SIMPLE);
        Py_DECREF(next);
        if (failed) return -1;
        reader->passed += reader->piece.len;
        PyBuffer_Release(&reader->piece);
        reader->piece = piece;
        reader->at = 0;
    }
    return 1;
}

static bool need_more(Reader *reader) {
    int more = has_more(reader);
    return more == 0 ? damaged("the batch ends before its last record does") : more > 0;
}

static inline bool read_byte(Reader *reader, uint8_t *byte) {
    if (reader->at == reader->piece.len && !need_more(reader)) return false;
    *byte = ((const uint8_t *)reader->piece.buf)[reader->at++];
    return true;
}

static inline bool skip(Reader *reader, int64_t length) {
    while (length > reader->piece.len - reader->at) {
        length -= reader->piece.len - reader->at;
        reader->at = reader->piece.len;
        if (!need_more(reader)) return false;
    }
    reader->at += (Py_ssize_t)length;
    return true;
}

static inline int64_t unzigzag(uint64_t zigzag) { return (int64_t)((zigzag >> 1) ^ (0 - (zigzag & 1))); }

static Py_NO_INLINE bool read_any_varint(Reader *reader, int bits, int64_t *number) {
    uint64_t zigzag = 0;
    uint8_t byte = 0x80;
    for (int shift = 0; byte & 0x80; shift += 7) {
        if (!read_byte(reader, &byte)) return false;
        if (bits - shift < 7 && byte >> (bits - shift)) return damaged("a varint is too large");
        zigzag |= (uint64_t)(byte & 0x7F) << shift;
    }
    *number = unzigzag(zigzag);
    return true;
}

/* `bits` is 32 or 64. Almost all varints have one or two bytes. */
static inline bool read_varint(Reader *reader, int bits, int64_t *number) {
    if (reader->piece.len - reader->at < 2) return read_any_varint(reader, bits, number);
    const uint8_t *bytes = (const uint8_t *)reader->piece.buf + reader->at;
    if (bytes[0] < 0x80) {
        *number = unzigzag(bytes[0]);
        reader->at += 1;
    } else if (bytes[1] < 0x80) {
        *number = unzigzag((bytes[0] & 0x7F) | bytes[1] << 7);
        reader->at += 2;
    } else
        return read_any_varint(reader, bits, number);
    return true;
}

static inline bool read_field(Reader *reader, int64_t end, Field *field) {
    if (!read_varint(reader, 32, &field->length)) return false;
    field->start = position(reader);
    if (field->length == -1) return true;
    if (field->length < 0 || field->length > end - field->start) return damaged("a field does not fit into its record");
    return skip(reader, field->length);
}

static inline bool read_header(Reader *reader, int64_t end, Field *name, Field *value) {
    if (!read_field(reader, end, name)) return false;
    return name->length < 0 ? damaged("a header has no key") : read_field(reader, end, value);
}

static bool read_record(Reader *reader, Record *record) {
    if (!read_varint(reader, 32, &record->length)) return false;
    int64_t end = record->end = position(reader) + record->length;
    if (!skip(reader, 1) || !read_varint(reader, 64, &record->timestamp_delta)) return false;
    record->after_timestamp = position(reader);
    if (!read_varint(reader, 32, &record->offset_delta) || !read_field(reader, end, &record->key) ||
        !read_field(reader, end, &record->value) || !read_varint(reader, 32, &record->header_count))
        return false;
    if (record->header_count < 0) return damaged("a record has a negative number of headers");
    record->headers_start = position(reader);
    Field name, value;
    for (int64_t i = 0; i < record->header_count; i++)
        if (!read_header(reader, end, &name, &value)) return false;
    return position(reader) == end || damaged("a record is not as long as it says");
}

/* Only for a reader that has one piece. */
static const char *address(const Reader *reader, int64_t start) { return (const char *)reader->piece.buf + start; }
