# What the translated code stands on.
cimport cython
from cpython.buffer cimport PyBUF_SIMPLE, PyBUF_WRITABLE, PyBuffer_Release
from cpython.exc cimport PyErr_Clear
from libc.math cimport INFINITY
from libc.stdint cimport INT64_MIN, int64_t, uint64_t
from sys import modules as _modules

cdef extern from "quick_access.h":
    int PyObject_GetBuffer(object buffer, Py_buffer *view, int flags) noexcept

DEFINITIONS = {}

cdef object look_up(module, name):
    found = _modules[module]
    for part in name.split("."):
        found = getattr(found, part)
    return found

cdef unsigned char *bytes_at(object buffer, int64_t offset, int64_t size, bint writes) noexcept:
    """NULL if it lacks these bytes. They are valid until other code runs."""
    cdef Py_buffer view
    if PyObject_GetBuffer(buffer, &view, PyBUF_WRITABLE if writes else PyBUF_SIMPLE) < 0:
        PyErr_Clear()
        return NULL
    cdef unsigned char *at = <unsigned char *>view.buf + offset if 0 <= offset <= view.len - size else NULL
    PyBuffer_Release(&view)
    return at

@cython.overflowcheck(False)
cdef inline int64_t read_number(unsigned char *at, int width, bint is_signed) noexcept:
    cdef uint64_t bits = <uint64_t>-1 if is_signed and at[0] > 127 else 0
    for index in range(width):
        bits = bits << 8 | at[index]
    return <int64_t>bits

@cython.overflowcheck(False)
cdef inline void write_number(unsigned char *at, int width, int64_t number) noexcept:
    for index in range(width):
        at[index] = <unsigned char>(<uint64_t>number >> 8 * (width - 1 - index))

@cython.overflowcheck(False)
cdef inline bint fits(int64_t number, int width, bint is_signed) noexcept:
    return width == 8 or (number >> (8 * width - 1) in (0, -1) if is_signed else number >> 8 * width == 0)
