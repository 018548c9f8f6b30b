/* Reads HTTP/1.1 responses as a client does. It is independent of wire/http, which it helps to
 * test. */
#ifndef Q_SIM_WORKLOAD_HTTP_READER_H
#define Q_SIM_WORKLOAD_HTTP_READER_H

#include "sim/workload/resp_reader.h"

/* Like resp_read, for a response with a length or with chunks. The reply's `integer` is the status,
 * and its `text` is the body. */
int http_read(struct bytes in, struct buf *joined, struct resp_reply *out, size_t *out_consumed);

#endif
