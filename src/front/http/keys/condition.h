/* If-Match and If-None-Match: requests that depend on the version of a key, which each answer about
 * one tells as ETag and Quorate-Version.
 *
 * Of a write the condition goes with the request and is judged where the write is applied, so
 * nobody can write in between (db/machine/condition.c). Of a read it is compared with the version
 * that was read: 304 spares the client a value that it has.
 *
 * A leaderless keyspace cannot judge a write: there every replica takes writes, and none can tell
 * that another one has not.
 */
#ifndef Q_FRONT_HTTP_KEYS_CONDITION_H
#define Q_FRONT_HTTP_KEYS_CONDITION_H

#include "db/reply.h"
#include "front/http/session.h"

/* Takes the conditions of a request for one key: of a write into `request`, of a read into
 * http->kept. False: answered. */
bool http_condition_take(struct http_session *http,
                         const struct cluster_keyspace *keyspace,
                         struct request *request);

/* What became of a request for one key. */
struct http_outcome {
    bool is_read;           /* Else the node gave no answer. */
    bool is_refused;        /* The condition of a write did not hold: nothing was done. */
    struct reply_item item; /* Else the operation's reply. */
    struct dot version;     /* Of the key, now; hlc 0 = it is not there, or nobody knows. */
};
/* Of one operation, whose reply is next in `r`. `version` is what the node says of the key beside
 * the reply: that counts where the reply does not tell (REQUEST_SAY_VERSION). */
struct http_outcome http_outcome_read(struct reader *r, uint32_t flags, struct dot version);
struct http_outcome http_outcome_of(const struct node_request *request, struct bytes reply);
/* Why 412, as a sentence without its period. */
const char *http_condition_why(struct dot version);

/* ETag and Quorate-Version go with the next answer, if there is a version. */
void http_condition_add_etag(struct http_session *http, struct dot version);
/* Answers 412. */
void http_condition_refuse(struct http_session *http, struct dot version);
/* True: the conditions of a read do not hold for what was found, and it is answered, 304 or 412. */
bool http_condition_stops_read(struct http_session *http, struct dot version);

#endif
