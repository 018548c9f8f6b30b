/* The dialect `replicas`: a manager of replicas whose nodes can be made to fail and recover.
 *
 * - POST /write: {"key": ..., "value": ...}; 409 when the key is there already
 * - PUT /update: the same body; 404 when the key does not exist
 * - GET /read/KEY: the value, and which replica has answered
 * - DELETE /delete/KEY
 * - POST /fail/N, /recover/N: node N, from 0
 * - GET /nodes: who is alive
 * - POST /set_replication_strategy: {"strategy": "full" or "consistent", "replication_factor": n}
 * - GET /nodes_for_key/KEY: while the strategy is "consistent"
 *
 * Every request needs the header `Authorization: Bearer TOKEN`.
 *
 * DESIGN
 *
 * Here are the words alone. What they ask for concerns a whole cluster and its processes, which no
 * node can do for itself: so a request is handed on (`carry_out`), and its answer is printed when
 * it comes back. docs/reference/dialects.md has the whole contract and where it differs from the
 * system that had it first.
 */
#ifndef Q_COMPAT_REPLICAS_FRONT_REPLICAS_H
#define Q_COMPAT_REPLICAS_FRONT_REPLICAS_H

#include "base/limits.h"
#include "base/os/buf.h"
#include "front/http/dialect.h"

#include <stdbool.h>
#include <stdint.h>

#define REPLICAS_TOKEN_DEFAULT "your_api_token_here"

enum replicas_verb {
    REPLICAS_WRITE,
    REPLICAS_UPDATE,
    REPLICAS_READ,
    REPLICAS_DELETE,
    REPLICAS_FAIL,
    REPLICAS_RECOVER,
    REPLICAS_NODES,
    REPLICAS_STRATEGY,
    REPLICAS_NODES_FOR_KEY
};

struct replicas_request {
    enum replicas_verb verb;
    struct buf key;   /* Owned. WRITE, UPDATE, READ, DELETE, NODES_FOR_KEY. */
    struct buf value; /* Owned. WRITE, UPDATE: JSON of any type, as the client sent it. */
    uint32_t node;    /* FAIL, RECOVER. */
    bool is_full;     /* STRATEGY; else consistent hashing. */
    uint32_t factor;  /* STRATEGY: replicas of each key; 0 = not said. */
};

enum replicas_outcome {
    REPLICAS_DONE,
    REPLICAS_EXISTS,         /* WRITE: nothing was done. */
    REPLICAS_MISSING,        /* There is no such key, or nobody who can tell. */
    REPLICAS_NO_NODE,        /* FAIL, RECOVER: there is none of that number. */
    REPLICAS_BAD_FACTOR,     /* STRATEGY: more replicas than nodes. */
    REPLICAS_NOT_CONSISTENT, /* NODES_FOR_KEY. */
    REPLICAS_NOT_TEXT,       /* READ: another interface has stored what JSON cannot hold. */
    REPLICAS_UNAVAILABLE
};

struct replicas_answer {
    enum replicas_outcome outcome;
    struct buf value;          /* Owned. READ: the stored bytes. */
    uint32_t node;             /* READ: who has answered. */
    uint32_t factor;           /* STRATEGY: in force now; BAD_FACTOR: the largest possible one. */
    uint32_t nodes[NODES_MAX]; /* NODES, NODES_FOR_KEY: their numbers ... */
    bool is_alive[NODES_MAX];  /* ... and NODES: whether they run. */
    size_t node_count;
    const char *reason; /* UNAVAILABLE: a sentence without its period. */
};

struct replicas_dialect {
    struct http_dialect http; /* For session_set_dialect; replicas_dialect_init sets it. */
    const char *token;        /* Borrowed. */
    uint16_t port;            /* That clients came to; /nodes adds a node's number. */
    void *context;
    /* Takes the request's contents over. Calls replicas_answer, within this call or later
     * (http_await). */
    void (*carry_out)(void *context,
                      struct http_session *http,
                      const struct replicas_request *request);
};

/* Fills `http`; the rest is the caller's. */
void replicas_dialect_init(struct replicas_dialect *dialect);
/* Answers the request that `http` waits with. */
void replicas_answer(struct http_session *http,
                     const struct replicas_request *request,
                     const struct replicas_answer *answer);

void replicas_request_deinit(struct replicas_request *request);
void replicas_answer_deinit(struct replicas_answer *answer);

#endif
