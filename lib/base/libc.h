/*
 * The headers of the C library that most sources need. The build includes this file before all
 * others, so that scripts/compile can spare gcc from parsing them once for each source. Larger
 * headers, such as OpenSSL's, cost more to load in every source than they save in a few.
 */
#ifndef BASE_LIBC_H
#define BASE_LIBC_H

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#endif
