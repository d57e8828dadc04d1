/*
 * slice_list: a view of an array of slices. The array and the bytes belong to somebody else.
 */
#ifndef BASE_SLICE_LIST_H
#define BASE_SLICE_LIST_H

#include "base/slice.h"

struct slice_list {
    struct slice *v;
    size_t n;
};

#endif
