/* Carries out a cluster change that an HTTP request asked for: builds the map command, proposes it,
 * retries on conflicts, and answers. */
#ifndef Q_FRONT_HTTP_ADMIN_CHANGE_H
#define Q_FRONT_HTTP_ADMIN_CHANGE_H

#include "front/http/admin/keyspace.h"
#include "front/http/session.h"

/* Most attempts when concurrent changes make the command stale. The newer map arrives within a
 * message or two. */
#define HTTP_CHANGE_TRIES_MAX 16

/* Timeout for counting a keyspace's keys before a drop, which reads all of them. */
#define HTTP_CHANGE_COUNT_MS 4500

enum http_change_kind {
    HTTP_CHANGE_INVITE, /* A node that waits at an address becomes a member. */
    HTTP_CHANGE_STATE,  /* Changes a node's state. */
    HTTP_CHANGE_PIN,    /* Pins a shard's leader to a node. */
    HTTP_CHANGE_EVICT,  /* Moves leaders away from a node. */
    HTTP_CHANGE_CREATE,
    HTTP_CHANGE_ALTER,
    HTTP_CHANGE_DROP,
    HTTP_CHANGE_FINALIZE /* Raises the cluster version to the one this node supports. */
};

struct http_change {
    enum http_change_kind kind;
    node_id node; /* The node concerned. Invite: the member to replace, or NODE_NONE. */
    struct cluster_address address; /* Invite. */
    enum cluster_node_state state;
    group_id shard;                /* Pin: the shard to pin to `node`; NODE_NONE unpins it. */
    bool evicts;                   /* Evict: whether `node` gives up its leaderships from now on. */
    struct cluster_name name;      /* Alter and drop. */
    struct http_keyspace keyspace; /* Owned: create and alter. */
    struct cluster_keyspace_ids kept; /* Finalize: those that keep their replication factor. */
    bool is_forced; /* Drop: even if it has keys. Otherwise they are counted first. */

    /* Private. */
    struct http_task task;
    struct http_session *http;
    unsigned tries;
    bool is_inviting;
    struct node_invitation invitation;
    bool is_counting;
    keyspace_id counted; /* Drop: the keyspace whose keys were counted. */
    uint64_t key_count;  /* Drop: the result of that count. */
    struct node_request count;
    struct map_change change;
};

/* The caller owns the result, fills it, and gives it to http_change_start. */
struct http_change *http_change_new(struct http_session *http, enum http_change_kind kind);
/* Takes ownership of `change`. The session waits for the answer, which may come at once. */
void http_change_start(struct http_change *change);
/* Frees the change without answering; the map may still change. `change` may be NULL. */
void http_change_free(struct http_change *change);

#endif
