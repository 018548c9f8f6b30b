#include "front/http/overflow.h"

#include "front/http/answer.h"
#include "front/http/origin.h"

#define REQUESTS_MAX   (HTTP_OVERFLOW_MAX / 2)
#define LONG_POLLS_MAX (HTTP_OVERFLOW_MAX / 4)

/* These paths are answered within a second, whatever the state of the cluster. */
static bool is_probe(struct bytes path)
{
    return http_is_health_check(path) || bytes_equal(path, bytes_of_text("/metrics")) ||
           bytes_equal(path, bytes_of_text("/status"));
}

static bool refuse(struct http_session *http)
{
    http->session->front->overflow_refused++;
    buf_append_text(&http->headers, "Retry-After: 1\r\n");
    http_answer_error(http, 503, "busy",
                      "this node is at its limit of HTTP connections; nothing was done",
                      bytes_of(NULL, 0));
    return false;
}

bool http_overflow_admits(struct http_session *http)
{
    struct front *front = http->session->front;
    if (!http->is_overflow || is_probe(http->request.path)) {
        return true;
    }
    if (front->overflow_requests >= REQUESTS_MAX) {
        return refuse(http);
    }
    front->overflow_requests++;
    http->is_overflow_counted = true;
    return true;
}

bool http_overflow_admits_wait(struct http_session *http, uint64_t *wait_ms)
{
    if (!http->is_overflow || *wait_ms == 0) {
        return true;
    }
    if (http->session->front->overflow_requests > LONG_POLLS_MAX) {
        http_overflow_release(http);
        return refuse(http);
    }
    *wait_ms = *wait_ms < HTTP_OVERFLOW_WAIT_MS ? *wait_ms : HTTP_OVERFLOW_WAIT_MS;
    return true;
}

void http_overflow_release(struct http_session *http)
{
    if (http->is_overflow_counted) {
        http->is_overflow_counted = false;
        http->session->front->overflow_requests--;
    }
}
