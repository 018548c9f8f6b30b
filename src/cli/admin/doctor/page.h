/* A node's /metrics, as the doctor has fetched it. */
#ifndef Q_CLI_ADMIN_DOCTOR_PAGE_H
#define Q_CLI_ADMIN_DOCTOR_PAGE_H

#include "base/os/buf.h"

#include <stdbool.h>

/* What a node's page says, and how it came. */
struct doctor_page {
    struct buf text;   /* Owned; with a terminator. */
    double asked_at_s; /* By the clock here, half way of the journey. */
    double took_s;
};

/* False with the reason in `error`. The caller owns the text. */
bool doctor_page_fetch(
    int timeout_ms, const char *address, struct doctor_page *out, char *error, size_t error_size);

#endif
