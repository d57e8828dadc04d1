/*
 * path: the one way to write a key of the v2 API. Pure.
 */
#ifndef ETCDCTL_V2_PATH_H
#define ETCDCTL_V2_PATH_H

/* The path with a slash in front and without "//", "." and ".."; a slash at its end stays. It never
 * leads above "/". free(). */
char *path_canonical(const char *path);

#endif
