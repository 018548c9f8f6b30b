/* A session is the protocol state of one client connection: bytes in, bytes out. It speaks RESP,
 * HTTP or Thrift, and knows nothing about sockets.
 *
 * The owner of the transport (net/ in the server, a simulated client in the simulator) reads into
 * session_input_reserve, calls session_input_added, writes out session_output, and frees the
 * session when the transport is gone. Replies are sent in the order of their commands, whatever
 * order the node finishes them in.
 */
#ifndef Q_FRONT_SESSION_SESSION_H
#define Q_FRONT_SESSION_SESSION_H

#include "base/list.h"
#include "base/os/buf.h"
#include "base/os/hash_table.h"
#include "base/resources/budget.h"
#include "front/http/console/console.h"
#include "front/http/dialect.h"
#include "front/resp/drop.h"
#include "front/session/failover.h"
#include "front/session/fair_share.h"
#include "front/settings.h"
#include "front/stats/slow_log.h"
#include "node/node.h"

struct session;
struct metrics;

/* The most commands that one session may have in flight in the node. No client library pipelines
 * this many by itself. */
#define SESSION_PIPELINE_MAX 1024
/* No further command is started while this many reply bytes are unwritten. The limit is lower when
 * the memory for all clients runs out. */
#define SESSION_OUTPUT_MAX ((size_t)1024 * 1024)

/* The limit on unwritten replies for a session that has not logged in (session_is_anonymous). */
#define ANONYMOUS_OUTPUT_MAX ((size_t)64 * 1024)
/* The largest unfinished command or HTTP body that is accepted before a required login. */
#define ANONYMOUS_INPUT_MAX ((size_t)16 * 1024)

enum session_kind { SESSION_RESP, SESSION_HTTP, SESSION_RING };

/* Which clients get a MOVED redirect instead of having their requests forwarded. */
enum moved_rule {
    MOVED_AUTO,   /* Connections that have sent a cluster command. */
    MOVED_ALWAYS, /* All connections. */
    MOVED_NEVER
};

/* "auto", "always", "never". */
const char *moved_rule_text(enum moved_rule rule);

/* The kind of Redis deployment that a listener presents the cluster as. */
enum listener_mode {
    LISTENER_CLUSTER,
    LISTENER_STANDALONE,
    LISTENER_SENTINEL,
    LISTENER_REDIS_CLUSTER
};

/* "cluster", "standalone", "sentinel", "redis-cluster". */
const char *listener_mode_text(enum listener_mode mode);

/* The mode that INFO and HELLO report: one of the three that Redis has. */
static inline enum listener_mode listener_mode_reported(enum listener_mode mode)
{
    return mode == LISTENER_REDIS_CLUSTER ? LISTENER_CLUSTER : mode;
}

/* A listener for RESP clients. */
struct front_listener {
    char name[LISTENER_NAME_SIZE];
    uint16_t port;
    /* With cells: the port of the process that distributes connections; else 0. */
    uint16_t shared_port;
    enum moved_rule moved;
    enum listener_mode mode;
    /* For LISTENER_SENTINEL: the listener whose address is reported as the master's. Otherwise
     * NULL. */
    const struct front_listener *master;
    bool ignores_trailing;  /* trailing-options=off. */
    bool shows_two_masters; /* See CLUSTER_LENT_SLOT. */
    bool observes;      /* Reads count in no statistic: ?observe= of the HTTP route for commands. */
    bool names_redis;   /* hello=redis. */
    uint16_t unix_mode; /* Permissions of the Unix socket. */
    const char *unix_path; /* The Unix socket. Borrowed; NULL = none. */
    const char *host;      /* The address that it listens on. Borrowed; NULL = unknown. */
    /* Counters since startup. */
    uint64_t requests;  /* Handed to the node. */
    uint64_t forwarded; /* Requests that were forwarded to another node. */
    uint64_t moved_answers;
};

/* CLIENT PAUSE (front/resp/commands/pause.h). */
struct client_pause {
    uint64_t until_ms;      /* 0 = there is no pause. */
    uint64_t remind_at_ms;  /* When this node repeats the pause to the others. */
    size_t connected_count; /* The peers that were connected when it last did. */
    struct list commands;   /* This node's unanswered CLIENT PAUSEs. */
    bool holds_all;         /* False: only writes are held. */
    bool is_told;           /* A CLIENT PAUSE or UNPAUSE has reached this process. */
};

/* The state of SWAPDB on this node, including the gate that holds requests during a swap
 * (front/resp/commands/swap_gate.h). Zero-initialise. */
struct swapping {
    struct swap *own;       /* The swap that this node makes or releases; NULL = none. */
    uint64_t map_version;   /* The map version that the fields below reflect. */
    uint64_t held;          /* The map version of the hold that closes the gate; 0 = it is open. */
    uint64_t release_at_ms; /* When this node gives up on the hold's coordinator. */
    uint64_t refuse_at_ms;  /* When held requests begin to be refused; 0 = they are. */
    uint64_t doubt_at_ms;   /* From when the swap may have been answered on another node. */
    keyspace_id ids[2];     /* The held keyspaces, and their numbers before the swap. */
    uint16_t numbers[2];
    bool has_flushed; /* The clients were told to flush their caches during this hold. */
};

/* The count of a keyspace's keys that INFO got last. */
struct recent_count {
    uint64_t until_ms;
    int64_t keys;
    int64_t expiring;
    keyspace_id keyspace;
};

/* The front end: the state that all sessions of a server share. The caller owns it, and calls
 * front_init and fills it in before any other use. */
struct front {
    struct node *node; /* NULL if there are only HTTP sessions whose dialect needs no node. */
    const struct env *env;
    char run_id[41];        /* 40 hex digits, for INFO and HELLO. */
    uint64_t started_at_ms; /* Monotonic. */
    uint64_t started_at_s;  /* Since 1970. */
    char http_date[32];     /* For the Date header. The owner keeps it current, or empty. */
    int process_id;         /* For INFO. */
    bool checks_access;     /* Users exist or may exist. Set by `directory`. */
    /* The node's names for the header Host (front/http/origin.h): comma-separated, each a name or
     * *.DOMAIN. Borrowed; NULL = none. */
    const char *http_hosts;
    /* Whether the session with this context (session_new) has TLS. NULL = none has. */
    bool (*is_encrypted)(const void *context);
    /* The bytes that wait in the socket of such a session. NULL = there are never any. */
    size_t (*unread_size)(const void *context);
    uint64_t value_size_max;
    uint32_t bitmap_size_max;
    /* For CONFIG GET. */
    size_t clients_max;
    uint32_t idle_timeout_ms;
    uint64_t next_session_id; /* Ids start at 1. */
    size_t session_count;
    size_t blocked_clients; /* Sessions that wait in a blocking command. */
    uint64_t commands_processed;
    /* Requests on overflow connections (front/http/overflow.h): those in flight, and the total
     * refused. */
    size_t overflow_requests;
    uint64_t overflow_refused;
    /* Connections beyond clients_max (front/acl/usage.h): those open, and the total refused. */
    struct list reserved; /* Oldest first. */
    size_t reserved_count;
    uint64_t reserved_refused;
    uint64_t usage_due_ms;   /* When a session that waits for maxrate may go on; 0 = none waits. */
    struct metrics *metrics; /* Borrowed; NULL = nothing is timed. */
    struct fair_share share; /* Limits the work in flight in the node. */
    size_t queued_bytes;     /* Watched keys and queued commands of all open transactions. */
    /* Owned: an input buffer that sessions borrow in turn, so that idle sessions need none. */
    struct buf spare_input;
    /* The first listener is the default one. A count of 0 means only the default one. */
    struct front_listener listeners[LISTENERS_MAX];
    size_t listener_count;
    /* Keeps the commands of HTTP batches out of the mode and the counters of the RESP listeners. */
    struct front_listener http_listener;
    struct topology *topologies; /* Owned list (front/resp/cluster/topology.h). */
    const char *data_directory;  /* For INFO and CONFIG GET dir. */
    /* This node's index among the cluster's initial nodes, for dialects that number their
     * servers. */
    unsigned place;
    int64_t last_ring_time;      /* The last timestamp that the `ring` dialect gave a value. */
    struct list held_ring_calls; /* Oldest first. */
    /* For the `partitioned` dialect: the number of replicas in a partition, whether this node was
     * started in order to be added later, and the view change that this node is making (owned). */
    uint8_t partition_size;
    bool awaits_invite;
    struct view_change *view_change;
    /* Borrowed; NULL = no dialect uses it. */
    struct force_single_node *force_single_node;
    struct list sessions;          /* All sessions. */
    struct slow_log slow_log;      /* `least_us` in it is a setting. */
    struct list feed_hubs;         /* See front/watch/feed_hub.c. */
    struct front_scripts *scripts; /* Owned while there are sessions; NULL = none yet. */
    struct list function_changes;  /* Waiting to be acknowledged. */
    struct list config_changes;    /* Likewise. */
    struct directory *directory;   /* The users. Borrowed; NULL = users are not supported. */
    struct settings settings;
    struct front_console console;
    struct channels *channels; /* Owned (front/pubsub/channels.h); NULL = nobody is subscribed. */
    struct list monitors;      /* Sessions in MONITOR. */
    struct hash_table clients; /* RESP sessions by id (front/resp/commands/client.h). */
    struct failover failover;
    struct drops drops;
    struct client_pause pause;
    struct swapping swapping;
    struct recent_count recent_counts[CLUSTER_KEYSPACES_MAX];
    struct audience *audience; /* Owned (front/pubsub/audience.h); NULL before the first turn. */
    struct tracking *tracking; /* Owned (front/tracking/tracking.h); NULL = nobody tracks keys. */
    struct inbox *inbox; /* Owned (front/pubsub/inbox.h); NULL = nobody has subscribed lately. */
    uint64_t message_sequence;     /* The last number used in a struct message_sender. */
    uint64_t unconfirmed_messages; /* Publications that some node had not acknowledged in time. */
};

/* Sets up the lists of a front that is zeroed but for its settings. It must not move afterwards. */
void front_init(struct front *front);

/* The monotonic clock. */
static inline uint64_t front_now_ms(const struct front *front)
{
    return front->env->monotonic_ms(front->env->context);
}

/* The time since 1970. */
static inline uint64_t front_wall_ms(const struct front *front)
{
    return front->env->wall_ms(front->env->context);
}

/* Creates a session. `peer` is the client's address as text. `wake` is called when output appears
 * outside session_input_added, because a reply came later. `wake` must only take note; the owner
 * writes the output at the end of its turn. */
struct session *session_new(struct front *front,
                            enum session_kind kind,
                            const char *peer,
                            void (*wake)(void *context, struct session *session),
                            void *context);
/* Records which of front->listeners accepted the client. The default is the first. */
void session_set_listener(struct session *session, struct front_listener *listener);
/* For CLIENT LIST: the address that the client connected to, as text, and its descriptor. */
void session_set_socket(struct session *session, const char *local, int fd);
/* Sets the dialect of an HTTP session. Call before any input. The default is the native API. */
void session_set_dialect(struct session *session, const struct http_dialect *dialect);
/* Wakes sessions that wait for memory, if memory is available. Call periodically. Returns true if
 * some sessions may still be waiting. */
bool front_call_waiting(struct front *front);
/* Cancels the session's requests in flight and frees it. `session` may be NULL. Freeing the last
 * session also frees the state that the sessions shared. */
void session_free(struct session *session);

/* Room to read into, at least `size` bytes. */
uint8_t *session_input_reserve(struct session *session, size_t size);
/* The bytes that have arrived but are not handled yet: an unfinished command, or commands that are
 * held back. */
size_t session_input_size(const struct session *session);
/* Call after reading `size` bytes into the reserved room. Handles every complete command. */
void session_input_added(struct session *session, size_t size);
/* Call when the owner has discarded the rest of a RESP client's input. The first discarded command
 * is answered with `error`, and the session closes. */
void session_refuse_input(struct session *session, struct bytes error);
/* The bytes to write to the client. The owner trims what it has written, and never appends. */
struct buf *session_output(struct session *session);
/* Counts bytes that the owner has taken from the output. */
void session_output_sent(struct session *session, size_t size);
/* The memory used by the session's input and replies, excluding requests that wait in the node. */
size_t session_memory(const struct session *session);
/* Whether too much is in flight. If so, stop reading until output has been written or replies
 * arrive. */
bool session_is_full(const struct session *session);
/* Continues with input that was held back while the session was full. Call after trimming the
 * output, and after a wake. */
void session_resume(struct session *session);
/* Whether to close the transport once the output is written (QUIT, protocol error, HTTP close). */
bool session_wants_close(const struct session *session);
/* Whether only part of a command has arrived. The owner may then time out a silent client. */
bool session_is_mid_command(const struct session *session);
/* Call when the client has stopped sending, which may or may not mean that it has gone. If the
 * client waits for a reply and the protocol has bytes that clients ignore, these are added to the
 * output: sending them to a client that has gone causes a TCP reset. Otherwise the session's long
 * polls are answered, and its blocking command ends without an error. */
void session_probe(struct session *session);
/* Records that no reply can reach the client any more. Read-only commands are then skipped. */
void session_note_gone(struct session *session);
/* Prepares for closing the transport soon. Long polls are answered, subscriptions no longer keep
 * the session busy, and HTTP answers the last request that it has read with `Connection: close`. */
void session_finish(struct session *session);
/* Marks an HTTP session that was accepted above the connection limit (front/http/overflow.h). */
void session_set_overflow(struct session *session);
/* Marks a RESP session that was accepted above the connection limit, for an administrator. */
void session_set_reserved(struct session *session);
/* Whether the session must log in and has not done so, on a node with an initial administrator.
 * Such sessions get stricter limits. On other nodes this is always false, so that their
 * clients may connect long before they log in. */
bool session_is_anonymous(const struct session *session);
bool session_is_reserved(const struct session *session);
/* Whether the session waits in a long poll. */
bool session_is_polling(const struct session *session);
/* Whether commands have been read whose replies are not in the output yet. */
bool session_is_busy(const struct session *session);
/* Whether the output is only the OK and the QUEUEDs of a transaction whose EXEC is in flight. Its
 * client has sent it in one piece, so one write can carry all its replies. */
bool session_is_output_early(const struct session *session);

#endif
