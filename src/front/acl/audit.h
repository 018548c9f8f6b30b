/* The audit log: records failed logins and administrative actions as events in the node's log.
 *
 * Each line gives the user, the client's address and the action. It never contains a password or a
 * key's value, and text from a client is quoted. Each kind of event has its own rate limit, so that
 * a flood of one kind, which anybody may cause, cannot hide another. A front end without a user
 * directory logs nothing.
 */
#ifndef Q_FRONT_ACL_AUDIT_H
#define Q_FRONT_ACL_AUDIT_H

#include "base/os/buf.h"

/* Rate limit for each kind of event: the burst size, and the sustained lines per second. */
#define AUDIT_BURST      100
#define AUDIT_PER_SECOND 10
/* Most bytes of a client's text in a line, after escaping. */
#define AUDIT_TEXT_MAX 600

struct call;
struct directory;
struct http_session;
struct session;

enum audit_event {
    AUDIT_LOGIN_FAILED,
    AUDIT_ADMIN_DENIED,
    AUDIT_USER_CHANGED,
    AUDIT_ADMIN_REQUEST,
    AUDIT_ADMIN_COMMAND,
    AUDIT_BACKUP_REQUEST,
    AUDIT_EVENT_COUNT
};

/* State of one rate limit; initially zero. */
struct audit_limit {
    uint64_t paid_until_ms; /* When the lines so far would have ended at the sustained rate. */
    uint64_t dropped_count; /* Dropped lines that were not reported yet. */
    uint64_t report_at_ms;
};

/* Appends `user=NAME client=ADDRESS`. The session's front end must have a directory. */
void audit_append_actor(struct buf *line, const struct session *session);
/* Appends ` name="text"`, in printable ASCII, cut at AUDIT_TEXT_MAX. */
void audit_append_text(struct buf *line, const char *name, struct bytes text);
/* Logs `line` if the rate limit allows it, and frees it. */
void audit_write(struct directory *directory, enum audit_event event, struct buf *line);
/* Logs how many lines were dropped, at most once a second. */
void audit_turn(struct directory *directory);

/* Log a RESP command that is about to be served, or that was denied. Both ignore commands that are
 * not administrative. */
void audit_command(const struct call *call);
void audit_command_denied(const struct call *call);

/* Logs that the current HTTP request was denied. */
void audit_request_denied(const struct http_session *http);
/* Arranges for the current HTTP request to be logged when it ends. The body is logged too, so it
 * must contain no secret. */
void audit_request_begin(struct http_session *http, enum audit_event event);
/* Logs the request with the answer's status, or 0 if the client has gone. Does nothing without
 * audit_request_begin. */
void audit_request_end(struct http_session *http, int status);

#endif
