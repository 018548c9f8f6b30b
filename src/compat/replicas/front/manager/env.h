/* All that the replica manager uses of its machine: time, locks, files, processes and connections.
 * The server provides real ones, and the simulator its own. Any function may block. */
#ifndef Q_COMPAT_REPLICAS_FRONT_MANAGER_ENV_H
#define Q_COMPAT_REPLICAS_FRONT_MANAGER_ENV_H

#include "base/os/buf.h"
#include "wire/resp_reply.h"

#define REPLICAS_KEY_LOCKS 64

enum replicas_lock {
    /* Of struct replicas. Held for short steps, never while a node is asked. */
    REPLICAS_LOCK_STATE,
    REPLICAS_LOCK_CHANGE,    /* One failure or change of strategy at a time. */
    REPLICAS_LOCK_FIRST_KEY, /* By hash: one writer of a key at a time. */
    REPLICAS_LOCKS = REPLICAS_LOCK_FIRST_KEY + REPLICAS_KEY_LOCKS
};

/* How a node finds its cluster. Zeroed: by the list of all nodes. */
struct replicas_launch {
    uint32_t contacts; /* It joins the nodes at these places (bits). */
    bool awaits_invite;
};

/* A RESP connection to a node. */
struct replicas_connection {
    void *transport;                     /* The environment's. */
    const struct resp_reply_item *items; /* Of the last reply; borrowed until the next. */
    size_t item_count;
};

struct replicas_http_call {
    const char *method;
    const char *path;
    const char *body; /* JSON, or empty. */
    uint32_t timeout_ms;
};

struct replicas_env {
    void *context;
    uint64_t (*monotonic_ms)(void *context);
    void (*sleep)(void *context, uint32_t time_ms);
    void (*lock)(void *context, size_t lock);
    void (*unlock)(void *context, size_t lock);

    /* Whether the node's data directory has the file; "." is the directory itself. */
    bool (*node_has_file)(void *context, size_t place, const char *name);
    /* The first byte of a file in the manager's directory: 0 if it is empty, -1 if it is absent. */
    int (*peek_file)(void *context, const char *name);
    /* Creates or replaces such a file atomically. */
    bool (*write_file)(void *context, const char *name, const char *text);
    void (*remove_file)(void *context, const char *name);

    /* These four are called under REPLICAS_LOCK_STATE. */
    bool (*start)(void *context, size_t place, struct replicas_launch launch);
    void (*kill)(void *context, size_t place);
    /* True once the process has ended. An end that is not expected is logged. */
    bool (*reap)(void *context, size_t place, bool is_expected);
    /* The time at which to start a node that has just ended, or has failed to start. */
    uint64_t (*plan_restart)(void *context, size_t place);

    /* Connects and selects the keyspace, within REPLICAS_ASK_MS. Returns a transport, or NULL. */
    void *(*connect)(void *context, size_t place);
    /* False: no reply came within REPLICAS_ASK_MS, and the connection is unusable. */
    bool (*ask)(void *context,
                struct replicas_connection *connection,
                const struct bytes *words,
                size_t count);
    void (*disconnect)(void *context, void *transport);
    /* Returns the status and appends the body, or returns 0 if there is no answer. */
    int (*http)(void *context,
                size_t place,
                const struct replicas_http_call *call,
                struct buf *out_body);
};

#endif
