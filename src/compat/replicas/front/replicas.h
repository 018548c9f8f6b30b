/* The dialect `replicas`: a manager of replicas whose nodes can be made to fail and recover.
 *
 * - POST /write: {"key": ..., "value": ...}; 409 when the key is there already
 * - PUT /update: the same body; 404 when the key does not exist
 * - GET /read/KEY: the value, and which replica has answered
 * - DELETE /delete/KEY
 * - POST /fail/N, /recover/N: node N, from 0
 * - GET /nodes: which nodes are alive
 * - POST /set_replication_strategy: {"strategy": "full" or "consistent", "replication_factor": n}
 * - GET /nodes_for_key/KEY: while the strategy is "consistent"
 *
 * Every request needs the header `Authorization: Bearer TOKEN`.
 *
 * DESIGN
 *
 * This module only parses requests and prints answers. The requests act on a whole cluster and its
 * processes, which a node cannot do, so each is passed to the replica manager (`carry_out`).
 * docs/reference/dialects.md has the whole contract and the differences from the original system.
 */
#ifndef Q_COMPAT_REPLICAS_FRONT_REPLICAS_H
#define Q_COMPAT_REPLICAS_FRONT_REPLICAS_H

#include "base/limits.h"
#include "base/os/buf.h"
#include "front/http/dialect.h"

#include <stdbool.h>
#include <stdint.h>

#define REPLICAS_TOKEN_DEFAULT "your_api_token_here"
/* Gives the token to the nodes. It is not a setting, so it avoids the settings' prefix QUORATE_. */
#define REPLICAS_TOKEN_VARIABLE "_QUORATE_MANAGED_TOKEN"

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
    bool is_full;     /* STRATEGY: replicate on all nodes; else consistent hashing. */
    uint32_t factor;  /* STRATEGY: replicas of each key; 0 = not given. */
};

enum replicas_outcome {
    REPLICAS_DONE,
    REPLICAS_EXISTS,         /* WRITE: nothing was done. */
    REPLICAS_MISSING,        /* The key does not exist, or no replica answered. */
    REPLICAS_NO_NODE,        /* FAIL, RECOVER: there is no node with that number. */
    REPLICAS_BAD_FACTOR,     /* STRATEGY: more replicas than nodes. */
    REPLICAS_NOT_CONSISTENT, /* NODES_FOR_KEY: the strategy is not "consistent". */
    REPLICAS_NOT_TEXT,       /* READ: another interface has stored what JSON cannot hold. */
    REPLICAS_UNAVAILABLE
};

struct replicas_answer {
    enum replicas_outcome outcome;
    struct buf value;          /* Owned. READ: the stored bytes. */
    uint32_t node;             /* READ: the node that answered. */
    uint32_t factor;           /* STRATEGY: in force now; BAD_FACTOR: the largest possible one. */
    uint32_t nodes[NODES_MAX]; /* NODES, NODES_FOR_KEY: the node numbers. */
    bool is_alive[NODES_MAX];  /* NODES: whether each node runs. */
    size_t node_count;
    const char *reason; /* UNAVAILABLE: a sentence without its period. */
};

struct replicas_dialect {
    struct http_dialect http; /* For session_set_dialect; replicas_dialect_init sets it. */
    const char *token;        /* Borrowed. */
    uint16_t port;            /* The manager's port. /nodes reports this plus the node's number. */
    void *context;
    /* Carries out the request, and takes ownership of its buffers. Must call replicas_answer,
     * either before returning or later (http_await). */
    void (*carry_out)(void *context,
                      struct http_session *http,
                      const struct replicas_request *request);
};

/* Initializes `http`; the caller sets the other fields. */
void replicas_dialect_init(struct replicas_dialect *dialect);
/* Sends the answer to the session's pending request. */
void replicas_answer(struct http_session *http,
                     const struct replicas_request *request,
                     const struct replicas_answer *answer);

void replicas_request_deinit(struct replicas_request *request);
void replicas_answer_deinit(struct replicas_answer *answer);

#endif
