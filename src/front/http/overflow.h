/* Decides which requests are served on overflow connections: those accepted while their listener
 * was at its limit (net/listener/admission.c).
 *
 * Each such connection gets one answer. Health probes are always served. Other requests may occupy
 * half of these connections, and long polls a quarter, so that slow requests cannot keep a probe
 * out.
 */
#ifndef Q_FRONT_HTTP_OVERFLOW_H
#define Q_FRONT_HTTP_OVERFLOW_H

#include <stdbool.h>
#include <stdint.h>

struct http_session;

/* Most overflow connections per listener. */
#define HTTP_OVERFLOW_MAX 128
/* Longest wait of a long poll on such a connection. After this time, idle regular connections may
 * be evicted, so the client's next request can get a regular one. */
#define HTTP_OVERFLOW_WAIT_MS 1000

/* Returns whether to serve http->request, which is always so on a regular connection. Otherwise
 * answers 503. */
bool http_overflow_admits(struct http_session *http);
/* Further check for an admitted request that is a long poll. May shorten `wait_ms`. Returns false
 * after answering 503. */
bool http_overflow_admits_wait(struct http_session *http, uint64_t *wait_ms);
/* Frees the session's share of the limits. Call when the session ends. */
void http_overflow_release(struct http_session *http);

#endif
