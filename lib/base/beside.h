/*
 * beside: the files that lie beside the running program. Another's program of the same name in PATH
 * knows nothing of ours.
 */
#ifndef BASE_BESIDE_H
#define BASE_BESIDE_H

/* The path of name there, whether or not it exists; free(). NULL with errno: there is no /proc. */
char *beside_program(const char *name);

#endif
