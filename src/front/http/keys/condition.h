/* Conditional requests: If-Match and If-None-Match compare a key's version, which answers report as
 * ETag and Quorate-Version.
 *
 * A write's condition travels with the request and is checked where the write is applied, so no
 * other write can come in between (db/machine/condition.c). A read's condition is compared with the
 * version that was read, and a 304 saves sending a value that the client has.
 *
 * A leaderless keyspace cannot check a write's condition: every replica accepts writes, and none
 * knows whether another has just accepted one.
 */
#ifndef Q_FRONT_HTTP_KEYS_CONDITION_H
#define Q_FRONT_HTTP_KEYS_CONDITION_H

#include "db/reply.h"
#include "front/http/session.h"

/* Parses the conditions of a single-key request: a write's into `request`, and a read's into
 * http->kept. Returns false after answering with an error. */
bool http_condition_take(struct http_session *http,
                         const struct cluster_keyspace *keyspace,
                         struct request *request);

/* The outcome of a single-key request. */
struct http_outcome {
    bool is_read;           /* False if the node's reply could not be parsed. */
    bool is_refused;        /* A condition did not hold, so nothing was done. */
    struct reply_item item; /* The operation's reply. */
    struct dot version;     /* The key's current version; hlc 0 = absent or unknown. */
};
/* Reads the outcome of the operation whose reply is next in `r`. `version` is used unless the reply
 * itself has one (REQUEST_SAY_VERSION). */
struct http_outcome http_outcome_read(struct reader *r, uint32_t flags, struct dot version);
struct http_outcome http_outcome_of(const struct node_request *request, struct bytes reply);
/* Returns the reason for a 412, as a sentence without its period. */
const char *http_condition_why(struct dot version);

/* Adds ETag and Quorate-Version to the next answer, if there is a version. */
void http_condition_add_etag(struct http_session *http, struct dot version);
/* Answers 412. */
void http_condition_refuse(struct http_session *http, struct dot version);
/* If a read's conditions do not hold for `version`, answers 304 or 412 and returns true. */
bool http_condition_stops_read(struct http_session *http, struct dot version);

#endif
