/*
 * bind_now: all functions of shared libraries found at the start, none at its first call.
 *
 * For a call it still has to find a function for, the dynamic linker saves the vector registers on
 * the stack, with whatever piece of a key or a token memcpy has left in them. `-z now` binds the
 * program's own calls at once, not those its libraries make; only LD_BIND_NOW in the environment
 * does, and that is read before main.
 */
#ifndef CRYPTO_BIND_NOW_H
#define CRYPTO_BIND_NOW_H

/* Executes the program again with LD_BIND_NOW, once: same process, arguments and name. To be called
 * before there are other threads, and before anything secret is read; argv is main's. Returns in
 * the second program, or at once where LD_BIND_NOW was set already: 0, with the environment as the
 * caller gave it. Or a negated errno: it could not, and all else works (no /proc). */
int bind_now(char **argv);

#endif
