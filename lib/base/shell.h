/*
 * shell: runs a command line that somebody has written into a configuration, as `sh -c` does.
 */
#ifndef BASE_SHELL_H
#define BASE_SHELL_H

#include "base/buf.h"
#include "base/err.h"

/* Runs /bin/sh -c COMMAND with an empty standard input, appends what it says on both outputs to out
 * (as much as fits) and waits for its end. wake_fd (or -1): returns -EINTR as soon as it is
 * readable, and the command goes on alone. Signals that the caller blocks are open to the command.
 * timeout_ns (UINT64_MAX: none): then it and all it has started are killed.
 * What it leaves running in the background can go on writing, and that output is dropped.
 *
 * 0; ERR_CONFIG when it ends otherwise: "exit status 3", "signal: killed", "took longer than 30s";
 * or a negated errno. */
int shell_run(const char *command, uint64_t timeout_ns, int wake_fd, struct buf *out,
              struct err *e);

/* Appends the word in single quotes, so that the shell takes it literally. 0 or -ENOBUFS. */
int shell_quote(struct buf *out, struct slice word);

#endif
