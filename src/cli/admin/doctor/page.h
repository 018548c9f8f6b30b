/* A node's /metrics, as the doctor has fetched it. */
#ifndef Q_CLI_ADMIN_DOCTOR_PAGE_H
#define Q_CLI_ADMIN_DOCTOR_PAGE_H

#include "base/os/buf.h"

#include <stdbool.h>

/* A node's /metrics page, and the timing of the request for it. */
struct doctor_page {
    struct buf text;   /* Owned; NUL-terminated. */
    double asked_at_s; /* This machine's time of day halfway through the request. */
    double took_s;
};

/* Fetches /metrics from the node at `address`. Returns false on failure, with the reason in
 * `error`. The caller owns the text. */
bool doctor_page_fetch(
    int timeout_ms, const char *address, struct doctor_page *out, char *error, size_t error_size);

#endif
