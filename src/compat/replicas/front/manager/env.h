/* The replica manager's interface to its machine: time, locks, files, processes and connections.
 * The server provides a real implementation, and the simulator its own. Any function may block. A
 * `place` is a node's index in the manager, from 0. */
#ifndef Q_COMPAT_REPLICAS_FRONT_MANAGER_ENV_H
#define Q_COMPAT_REPLICAS_FRONT_MANAGER_ENV_H

#include "base/os/buf.h"
#include "wire/resp_reply.h"

#define REPLICAS_KEY_LOCKS 1024

enum replicas_lock {
    /* Protects struct replicas. Held for short steps, never during a request to a node. */
    REPLICAS_LOCK_STATE,
    REPLICAS_LOCK_UP_TO_DATE, /* No other lock is taken while it is held. */
    REPLICAS_LOCK_CHANGE,     /* One failure or change of strategy at a time. */
    REPLICAS_LOCK_FIRST_KEY,  /* First of the key locks, chosen by hash: one writer per key. */
    REPLICAS_LOCKS = REPLICAS_LOCK_FIRST_KEY + REPLICAS_KEY_LOCKS
};

/* How a starting node finds its cluster. If zeroed, it uses the list of all nodes. */
struct replicas_launch {
    uint32_t contacts; /* Bit set of the nodes to join, by index. */
    bool awaits_invite;
};

/* A RESP connection to a node. */
struct replicas_connection {
    void *transport;                     /* Owned by the environment. */
    const struct resp_reply_item *items; /* The last reply; valid until the next one. */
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
    /* Appends a file of the manager's directory to `out`, which may be NULL. Returns false if the
     * file is absent. */
    bool (*read_file)(void *context, const char *name, struct buf *out);
    /* Atomically and durably creates or replaces a file in the manager's directory. */
    bool (*write_file)(void *context, const char *name, const char *text);
    void (*remove_file)(void *context, const char *name);

    /* These four are called under REPLICAS_LOCK_STATE. */
    bool (*start)(void *context, size_t place, struct replicas_launch launch);
    void (*kill)(void *context, size_t place);
    /* Returns true once the process has ended. Logs the exit unless `is_expected`. */
    bool (*reap)(void *context, size_t place, bool is_expected);
    /* The time at which to start a node that has just ended, or has failed to start. */
    uint64_t (*plan_restart)(void *context, size_t place);

    /* Connects and selects the keyspace, within REPLICAS_ASK_MS. Returns a transport, or NULL. */
    void *(*connect)(void *context, size_t place);
    /* These two send encoded commands, and read their replies one by one. They return false on a
     * failure or after REPLICAS_ASK_MS; the connection is then unusable. */
    bool (*send)(void *context, struct replicas_connection *connection, struct bytes commands);
    bool (*receive)(void *context, struct replicas_connection *connection);
    void (*disconnect)(void *context, void *transport);
    /* Returns the status and appends the body, or returns 0 if there is no answer. */
    int (*http)(void *context,
                size_t place,
                const struct replicas_http_call *call,
                struct buf *out_body);
};

#endif
