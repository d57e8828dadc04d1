/* access_log: a line of JSON for each request. Another thread writes them, a batch at a time. */
#ifndef VULCAND_REPORT_ACCESS_LOG_H
#define VULCAND_REPORT_ACCESS_LOG_H

#include <uv.h>

#include "vulcand/routing/live.h"

struct access_log;

/* path is a file or "-". Returns 0 or a negated errno. */
int access_log_open(uv_loop_t *loop, const char *path, struct access_log **ret, struct err *e);
/* Writes what is left, and frees the log as the loop runs on. NULL is accepted. */
void access_log_close(struct access_log *l);
void access_log_reopen(struct access_log *l);
/* Returns false if the line was dropped, because the file takes lines too slowly. */
bool access_log_add(struct access_log *l, const struct dispatch *d, uint64_t duration_ns);

#endif
