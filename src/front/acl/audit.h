/* The audit log: failed logins and administration, as events of the node's log.
 *
 * Each line says who, from which address, and what. It never has a password or a value of a key,
 * and what a client wrote is quoted. Each event has its own rate limit, so that a flood of one,
 * which may come from anybody, cannot hide another. A front without a directory logs nothing.
 */
#ifndef Q_FRONT_ACL_AUDIT_H
#define Q_FRONT_ACL_AUDIT_H

#include "base/os/buf.h"

/* Lines of one event: so many at once, and then so many a second. */
#define AUDIT_BURST      100
#define AUDIT_PER_SECOND 10
/* Bytes of a client's text in a line, after escaping. */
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

/* All zero at first. */
struct audit_limit {
    uint64_t paid_until_ms; /* The lines so far would have taken until then at the steady rate. */
    uint64_t dropped_count; /* Not reported yet. */
    uint64_t report_at_ms;
};

/* Appends `user=NAME client=ADDRESS`. The session's front has a directory. */
void audit_append_actor(struct buf *line, const struct session *session);
/* Appends ` name="text"`, in printable ASCII, cut at AUDIT_TEXT_MAX. */
void audit_append_text(struct buf *line, const char *name, struct bytes text);
/* Logs the fields if the limit allows it, and releases them. */
void audit_write(struct directory *directory, enum audit_event event, struct buf *line);
/* Reports what was dropped, once a second at most. */
void audit_turn(struct directory *directory);

/* A RESP command is about to be served, or was refused for its user. Both pass over those that
 * are not administration. */
void audit_command(const struct call *call);
void audit_command_denied(const struct call *call);

/* The request being served was refused for its user. */
void audit_request_denied(const struct http_session *http);
/* The request being served is logged when it ends. Its body is shown: it must have no secret. */
void audit_request_begin(struct http_session *http, enum audit_event event);
/* With the status of the answer, or 0 when the client has gone. Fine if none was begun. */
void audit_request_end(struct http_session *http, int status);

#endif
