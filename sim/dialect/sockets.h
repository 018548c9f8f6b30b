/* Simulated client connections to the front ends of a dialect run, and HTTP requests over them. */
#ifndef Q_SIM_DIALECT_SOCKETS_H
#define Q_SIM_DIALECT_SOCKETS_H

#include "sim/dialect/testbed.h"

/* Longer than any fault and any request together. */
#define SOCKET_PATIENCE_MS 200000

struct testbed_socket {
    struct buf out; /* Bytes to send. A paused host reads them later, even after a close. */
    struct buf in;  /* Bytes received. */
    /* Private. */
    struct list link;
    node_id place;
    struct session *session; /* Owned; NULL after a reset. */
    struct testbed_task *reader;
    bool is_closed;
};

/* Returns NULL if the host is down. Otherwise the caller ends the socket with sockets_close. */
struct testbed_socket *sockets_open(struct testbed *bed, node_id place, enum session_kind kind);
void sockets_close(struct testbed_socket *socket);
/* Blocks until more bytes are in `in`. Returns false if `until_ms` has come or the connection was
 * reset. */
bool sockets_await(struct testbed *bed, struct testbed_socket *socket, uint64_t until_ms);
/* Resets the connections to a host whose process is about to end. */
void sockets_reset(struct testbed *bed, node_id place);
/* Moves the bytes of all connections. */
void sockets_step(struct testbed *bed);

enum { HTTP_NOT_SENT = -1, HTTP_NO_ANSWER = 0 };

/* One HTTP request and its response, on a connection of their own. The caller zeroes the struct,
 * and ends it with http_trip_deinit. */
struct http_trip {
    const char *method;
    struct buf path;
    struct buf headers; /* Whole lines. */
    struct buf body;
    uint32_t timeout_ms; /* 0 = SOCKET_PATIENCE_MS, and reaching it is a violation. */
    /* Results. */
    int status; /* An HTTP status, HTTP_NOT_SENT or HTTP_NO_ANSWER. */
    struct buf answer_head;
    struct buf answer;
};

void http_trip_deinit(struct http_trip *trip);
/* Blocks, and returns the status. A trip may be sent again. */
int http_trip_send(struct testbed *bed, node_id place, struct http_trip *trip);
/* Whether the answer's body contains the text. */
bool http_trip_contains(const struct http_trip *trip, const char *text);
/* A header of the answer; empty if it is absent. */
struct bytes http_trip_header(const struct http_trip *trip, const char *name);
/* Returns the JSON text of a member of the answer's object; empty if it is absent. */
struct bytes http_trip_member(const struct http_trip *trip, const char *name);
/* Replaces `out` with a string member of the JSON answer. Reports a violation if the member is
 * absent. */
void http_trip_take_string(struct testbed *bed,
                           const struct http_trip *trip,
                           const char *name,
                           struct buf *out);
/* Call for a result that the driver does not expect. Reports any answer as a violation, and returns
 * the outcome of an unanswered request. */
enum history_outcome http_trip_unexpected(struct testbed *bed, const struct http_trip *trip);
/* Sends a GET, and returns an integer member of its answer, or the size of an array; else -1. */
int64_t http_trip_get_number(struct testbed *bed,
                             node_id place,
                             const char *path,
                             const char *name);

#endif
