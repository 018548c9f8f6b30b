/* A change of the cluster that an HTTP request asked for, from its command to its answer. */
#ifndef Q_FRONT_HTTP_ADMIN_CHANGE_H
#define Q_FRONT_HTTP_ADMIN_CHANGE_H

#include "front/http/admin/keyspace.h"
#include "front/http/session.h"

/* How often it is decided again because somebody else changed the same thing: the newer map comes
 * within a message or two. */
#define HTTP_CHANGE_TRIES_MAX 16

/* Counting goes through all keys. */
#define HTTP_CHANGE_COUNT_MS 4500

enum http_change_kind {
    HTTP_CHANGE_INVITE, /* A node that waits at an address becomes a member. */
    HTTP_CHANGE_STATE,  /* Of a node. */
    HTTP_CHANGE_PIN,    /* Of a shard's leader. */
    HTTP_CHANGE_EVICT,  /* Leaders from a node. */
    HTTP_CHANGE_CREATE,
    HTTP_CHANGE_ALTER,
    HTTP_CHANGE_DROP,
    HTTP_CHANGE_FINALIZE /* The upgrade to the cluster version that this node supports. */
};

struct http_change {
    enum http_change_kind kind;
    node_id node;                   /* State; invite: the member that it replaces, or NODE_NONE. */
    struct cluster_address address; /* Invite. */
    enum cluster_node_state state;
    group_id shard;                /* Pin: to `node`, which may be NODE_NONE. */
    bool evicts;                   /* Evict: whether `node` does from now on. */
    struct cluster_name name;      /* Alter and drop. */
    struct http_keyspace keyspace; /* Owned: create and alter. */
    bool is_forced;                /* Drop, whatever is in it; else its keys are counted first. */

    /* Private. */
    struct http_session *http;
    unsigned tries;
    bool is_inviting;
    struct node_invitation invitation;
    bool is_counting;
    keyspace_id counted; /* Drop: the keyspace whose keys were counted, ... */
    uint64_t key_count;  /* ... and how many they were. */
    struct node_request count;
    struct map_change change;
};

/* The caller owns the result, fills it, and gives it to http_change_start. */
struct http_change *http_change_new(struct http_session *http, enum http_change_kind kind);
/* Takes `change` over: the session waits for its answer, which may come at once. */
void http_change_start(struct http_change *change);
/* The client is gone: nobody wants the answer; the change may still be made. NULL is fine. */
void http_change_free(struct http_change *change);

#endif
