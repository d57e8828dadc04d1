/*
 * map_fault: what a damaged page does to the process is said. LMDB maps its file and trusts it, so
 * a wrong page number or length can lead a read out of the file, or make it follow a pointer that
 * is none: SIGBUS or SIGSEGV in the middle of the library. With the handler set, a fault inside the
 * mapping or inside the library's code writes one line that names the file, and ends the process;
 * any other fault takes its usual course.
 */
#ifndef BASE_MAP_FAULT_H
#define BASE_MAP_FAULT_H

#include "base/util.h"

#define MAP_FAULT_EXIT 7 /* exit status after such a fault */

/* Sets the handlers; for programs, once, before threads are started. */
void map_fault_install(void);
/* The mapping of the open file behind fd, one at a time. library: a part of the file name of the
 * shared library that reads it ("liblmdb"). said: the line, without its end. */
void map_fault_watch(int fd, const char *library, const char *said);
void map_fault_forget(void);

/* Where the file behind fd is mapped; false: nowhere. */
bool map_find(int fd, uintptr_t *ret_begin, uintptr_t *ret_end);

#endif
