#include "cli/admin/doctor/page.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/connect/credentials.h"
#include "cli/connect/http_client.h"

#include <stdio.h>

bool doctor_page_fetch(
    int timeout_ms, const char *address, struct doctor_page *out, char *error, size_t error_size)
{
    struct http_answer answer;
    const uint64_t began_us = clock_monotonic_us();
    const uint64_t began_ms = clock_wall_ms();
    if (http_get(address, "/metrics", timeout_ms, &answer, error, error_size) != Q_OK) {
        return false;
    }
    if (answer.status != 200) {
        (void)snprintf(error, error_size, "%s has no metrics: it answered %d%s", address,
                       answer.status, credentials_hint(answer.status));
        buf_deinit(&answer.body);
        return false;
    }
    out->took_s = (double)(clock_monotonic_us() - began_us) / 1e6;
    out->asked_at_s = (double)began_ms / 1000 + out->took_s / 2;
    out->text = answer.body;
    buf_append(&out->text, bytes_of("", 1));
    return true;
}
