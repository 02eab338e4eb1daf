/* Three things that the interpreter does quickly, and that Cython does slowly with the stable ABI of Python 3.11.
 * Without them the compiled form gains little. This file changes Cython's macros, so the build refuses any release of
 * Cython but the one that pyproject.toml pins. */

#include <stdbool.h>
#include <structmember.h>

/* 1. Calls without a tuple and a dict. Python 3.11 has these functions, and 3.12 made them stable as they were. */

#ifndef PY_VECTORCALL_ARGUMENTS_OFFSET
#define PY_VECTORCALL_ARGUMENTS_OFFSET ((size_t)1 << (8 * sizeof(size_t) - 1))
#endif
PyAPI_FUNC(PyObject *) PyObject_Vectorcall(PyObject *, PyObject *const *, size_t, PyObject *);
PyAPI_FUNC(PyObject *) PyObject_VectorcallMethod(PyObject *, PyObject *const *, size_t, PyObject *);

#undef CYTHON_VECTORCALL
#undef __Pyx_METH_FASTCALL
#undef __Pyx_PyCFunction_FastCall
#undef __Pyx_PyCFunction_FastCallWithKeywords
#undef __Pyx_PY_VECTORCALL_ARGUMENTS_OFFSET
#undef __Pyx_PyVectorcall_NARGS
#define CYTHON_VECTORCALL 1
#define __Pyx_METH_FASTCALL METH_FASTCALL
#define __Pyx_PyCFunction_FastCall __Pyx_PyCFunctionFast
#define __Pyx_PyCFunction_FastCallWithKeywords __Pyx_PyCFunctionFastWithKeywords
#define __Pyx_PY_VECTORCALL_ARGUMENTS_OFFSET PY_VECTORCALL_ARGUMENTS_OFFSET
#define __Pyx_PyVectorcall_NARGS(count) ((Py_ssize_t)((size_t)(count) & ~PY_VECTORCALL_ARGUMENTS_OFFSET))

/* 2. Counting references without a call, as the stable ABI of 3.11 allows. Later Pythons mark immortal objects with
 * huge counts, which only they may change. They also get each object's last reference. */

#define LARGEST_USUAL_COUNT 0x3FFFFFF0u

static inline __attribute__((always_inline)) void hold(PyObject *object) {
    if ((uint32_t)object->ob_refcnt < LARGEST_USUAL_COUNT) object->ob_refcnt++;
    else Py_IncRef(object);
}

static inline __attribute__((always_inline)) void drop(PyObject *object) {
    if ((uint32_t)object->ob_refcnt - 2 < LARGEST_USUAL_COUNT) object->ob_refcnt--;
    else Py_DecRef(object);
}

#undef Py_INCREF
#undef Py_DECREF
#undef Py_XINCREF
#undef Py_XDECREF
#define Py_INCREF(object) hold((PyObject *)(object))
#define Py_DECREF(object) drop((PyObject *)(object))
#define Py_XINCREF(object) ({ PyObject *held = (PyObject *)(object); if (held) hold(held); })
#define Py_XDECREF(object) ({ PyObject *dropped = (PyObject *)(object); if (dropped) drop(dropped); })

/* The headers of Python 3.12 take no reference here, so a wheel that they have built would crash Python 3.11. */
#undef Py_RETURN_NONE
#undef Py_RETURN_TRUE
#undef Py_RETURN_FALSE
#undef Py_RETURN_NOTIMPLEMENTED
#define Py_RETURN_NONE return hold(Py_None), Py_None
#define Py_RETURN_TRUE return hold(Py_True), Py_True
#define Py_RETURN_FALSE return hold(Py_False), Py_False
#define Py_RETURN_NOTIMPLEMENTED return hold(Py_NotImplemented), Py_NotImplemented

/* 3. Attributes. Each place in the code remembers where the class that it saw last keeps the slot with its name, as the
 * interpreter does. Messages, other structs and classes with __slots__ have slots. */

#define MOST_LESSONS 16 /* a place that sees many classes would spend its time on learning */

typedef struct {
    PyObject *type, *name; /* held, so that no other object gets their addresses */
    int offset, lessons;   /* the offset is 0 if the attribute is no slot */
} Site;

static int offset_of_slot(PyObject *type, PyObject *name) {
    PyObject *found = PyObject_GetAttr(type, name);
    PyObject *owner = found && Py_IS_TYPE(found, &PyMemberDescr_Type) ? PyObject_GetAttrString(found, "__objclass__") : NULL;
    bool is_ours = owner && PyType_IsSubtype((PyTypeObject *)type, (PyTypeObject *)owner);
    int offset = 0;
    for (PyMemberDef *each = is_ours ? PyType_GetSlot((PyTypeObject *)owner, Py_tp_members) : NULL; each && each->name; each++)
        if (each->type == T_OBJECT_EX && !each->flags && !PyUnicode_CompareWithASCIIString(name, each->name))
            offset = (int)each->offset;
    Py_XDECREF(found);
    Py_XDECREF(owner);
    return offset;
}

/* Cython also looks up attributes while it handles an exception, which must stay as it is. */
static void learn(Site *site, PyObject *object, PyObject *name, int hook, void *usual_hook) {
    PyObject *type = (PyObject *)Py_TYPE(object), *kind, *error, *traceback;
    PyErr_Fetch(&kind, &error, &traceback);
    bool is_usual = PyType_GetSlot(Py_TYPE(object), hook) == usual_hook && PyUnicode_Check(name);
    int offset = is_usual ? offset_of_slot(type, name) : 0;
    Site before = *site;
    *site = (Site){Py_NewRef(type), Py_NewRef(name), offset, before.lessons + 1};
    Py_XDECREF(before.type);
    Py_XDECREF(before.name);
    PyErr_Restore(kind, error, traceback);
}

static inline PyObject **slot_of(Site *site, PyObject *object, PyObject *name, int hook, void *usual_hook) {
    if (site->type == (PyObject *)Py_TYPE(object) && site->name == name)
        return site->offset ? (PyObject **)((char *)object + site->offset) : NULL;
    if (site->lessons < MOST_LESSONS) learn(site, object, name, hook, usual_hook);
    return NULL;
}

static PyObject *get_attribute(Site *site, PyObject *object, PyObject *name) {
    PyObject **slot = slot_of(site, object, name, Py_tp_getattro, (void *)PyObject_GenericGetAttr);
    if (!slot || !*slot) return PyObject_GetAttr(object, name);
    Py_INCREF(*slot);
    return *slot;
}

static int set_attribute(Site *site, PyObject *object, PyObject *name, PyObject *value) {
    PyObject **slot = slot_of(site, object, name, Py_tp_setattro, (void *)PyObject_GenericSetAttr);
    if (!slot || !value) return PyObject_SetAttr(object, name, value);
    PyObject *before = *slot;
    Py_INCREF(value);
    *slot = value;
    Py_XDECREF(before);
    return 0;
}

#define PyObject_GetAttr(object, name) ({ static Site site; get_attribute(&site, object, name); })
#define PyObject_SetAttr(object, name, value) ({ static Site site; set_attribute(&site, object, name, value); })
