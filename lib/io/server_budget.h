/*
 * server_budget: counts a server's unsent bytes in a budget (wire/http/send_budget.h), and makes
 * room in it. While it is full, responses that are not being read are dropped, the largest first.
 */
#ifndef IO_SERVER_BUDGET_H
#define IO_SERVER_BUDGET_H

#include "io/server.h"
#include "wire/grpc/grpc_budget.h"

/* Call it before the first connection. b is borrowed, and servers of one loop may share it. */
void io_server_set_budget(struct io_server *s, struct send_budget *b);

#endif
