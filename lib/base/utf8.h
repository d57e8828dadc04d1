/*
 * utf8: which bytes are text. UTF-8 as RFC 3629 defines it: no overlong forms, no surrogates,
 * nothing past U+10FFFF.
 */
#ifndef BASE_UTF8_H
#define BASE_UTF8_H

#include "base/slice.h"

/* Length (1 to 4) of the character s begins with; 0 when s is empty or begins with no valid one.
 * Callers that go on after an invalid byte skip one byte, as Go does. */
size_t utf8_char_len(struct slice s);
bool utf8_valid(struct slice s);

#define UTF8_MAX     4      /* bytes of one character */
#define UTF8_REPLACE 0xfffd /* what stands for a byte that is no character */
/* The code point s (not empty) begins with, and its length; UTF8_REPLACE and 1 where there is none.
 */
uint32_t utf8_decode(struct slice s, size_t *ret_n);
/* The character as bytes, and how many; UTF8_REPLACE's for what is none. */
size_t utf8_encode(uint32_t c, uint8_t out[UTF8_MAX]);
/* Characters in s; each byte that belongs to none counts as one. */
size_t utf8_count(struct slice s);
/* The length of the longest prefix of s that has at most n bytes and splits no character. */
size_t utf8_prefix_len(struct slice s, size_t n);
/* s without the byte order mark that some editors begin a file with. */
struct slice utf8_skip_mark(struct slice s);
/* Makes each line end (CRLF, CR) an LF, in place. Returns the text, which may be shorter. */
struct slice utf8_unify_lines(void *text, size_t n);

/* Makes a stranger's text harmless to a terminal, which would obey it: what is no character, and
 * control characters other than line ends and tabs, become '?' (and '\r' a space). colours: ESC [
 * NUMBERS m stays. */
void utf8_tame(void *text, size_t n, bool colours);

#endif
