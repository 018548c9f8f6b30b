/* What is served on connections that came while their listener was at its limit
 * (net/listener/admission.c).
 *
 * Each gets one answer. Probes are always served. Other requests may occupy half of these
 * connections, and long polls a quarter, so that slow requests cannot keep a probe out.
 */
#ifndef Q_FRONT_HTTP_OVERFLOW_H
#define Q_FRONT_HTTP_OVERFLOW_H

#include <stdbool.h>
#include <stdint.h>

struct http_session;

/* Of one listener. */
#define HTTP_OVERFLOW_MAX 128
/* A long poll on such a connection waits no longer. By then it can take an idle one's place. */
#define HTTP_OVERFLOW_WAIT_MS 1000

/* Whether http->request is to be served; always on a regular connection. False after a 503. */
bool http_overflow_admits(struct http_session *http);
/* Likewise of a long poll that was admitted as a request; may shorten `wait_ms`. */
bool http_overflow_admits_wait(struct http_session *http, uint64_t *wait_ms);
/* The session ends. */
void http_overflow_release(struct http_session *http);

#endif
