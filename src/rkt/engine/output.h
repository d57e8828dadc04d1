/*
 * output: what an app writes, a line at a time: to its log, and to the console of who runs the pod.
 *
 * The log logs/APP in the pod's folder has lines as Kubernetes wants them,
 *
 *     2026-12-17T06:00:00.123456789Z stdout F text
 *
 * P instead of F: the line goes on in the next one. A log that has grown to OUTPUT_LOG_MAX becomes
 * logs/APP.1, and what was there before goes. It is made with the first line.
 *
 * The two outputs are separate streams, so lines written to both at once may be reordered.
 */
#ifndef RKT_ENGINE_OUTPUT_H
#define RKT_ENGINE_OUTPUT_H

#include "base/buf.h"
#include "base/err.h"

#define OUTPUT_LOG_MAX  (8 << 20)  /* bytes; there may be two of them for each app */
#define OUTPUT_LINE_MAX (16 << 10) /* longer lines are cut in parts, as Kubernetes' engines do */

struct output {        /* an app's log */
    const char *app;   /* borrowed */
    int dirfd;         /* the pod's folder, borrowed */
    const char *path;  /* A log elsewhere, which its owner rotates; borrowed, or NULL. */
    int log;           /* -1: not open */
    uint64_t log_size; /* bytes in it */
    int32_t pid;       /* of the app, as the pod counts */
    int console;       /* where lines are shown, or -1 */
    bool tame;         /* that is a terminal, which the app must not command */
};
struct stream { /* one of its two */
    struct output *output;
    const char *name; /* "stdout", "stderr" */
    struct buf part;  /* a line without its end */
};

/* Opens o->path anew. On failure the old file stays in use. Without a path it does nothing. */
int output_reopen(struct output *o, struct err *e);

void stream_init(struct stream *s, struct output *o, const char *name);
void stream_deinit(struct stream *s);
/* Takes what the app wrote. What the disk does not take is lost, and the pod goes on. */
void stream_write(struct stream *s, struct slice bytes);
/* The app is gone: a line that lacks its end is written too, with a path as a part. */
void stream_end(struct stream *s);

/* Appends one line for the log or the console. Times: ns since 1970, and since the machine's start.
 * Pure. */
int output_log_line(struct buf *out, uint64_t wall_ns, const char *stream, bool whole,
                    struct slice text);
int output_console_line(struct buf *out, uint64_t boot_ns, const char *app, int32_t pid,
                        struct slice text);

#endif
