/* A client's conversation: bytes in, bytes out. Knows RESP, HTTP and Thrift,
 * knows no socket.
 *
 * The owner of the transport (net in the server, a simulated client in the simulator) reads into
 * session_input_reserve, says session_input_added, writes out session_output and frees the session
 * when the transport is gone. Replies leave in the order of their commands, whatever order the node
 * finishes them in.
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

/* Commands of one session in flight in the node; more than any client library pipelines by itself.
 */
#define SESSION_PIPELINE_MAX 1024
/* Replies not yet written out past which no further command is started; less when the memory of
 * all clients together runs out. */
#define SESSION_OUTPUT_MAX ((size_t)1024 * 1024)

/* The same for an anonymous session (session_is_anonymous). */
#define ANONYMOUS_OUTPUT_MAX ((size_t)64 * 1024)
/* Of an unfinished command or an HTTP body, before a login that is needed. */
#define ANONYMOUS_INPUT_MAX ((size_t)16 * 1024)

enum session_kind { SESSION_RESP, SESSION_HTTP, SESSION_RING };

/* Whether clients are answered MOVED instead of having their requests sent on. */
enum moved_rule {
    MOVED_AUTO,   /* Connections that showed that they know it, by a cluster command. */
    MOVED_ALWAYS, /* All. */
    MOVED_NEVER
};

/* "auto", "always", "never". */
const char *moved_rule_text(enum moved_rule rule);

/* What a listener presents the cluster as. */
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

/* A door for RESP clients. */
struct front_listener {
    char name[LISTENER_NAME_SIZE];
    uint16_t port;
    uint16_t shared_port; /* Of a process with cells, which deals connections out; else 0. */
    enum moved_rule moved;
    enum listener_mode mode;
    /* LISTENER_SENTINEL: the listener whose address it gives for the master; else NULL. */
    const struct front_listener *master;
    bool ignores_trailing;  /* trailing-options=off. */
    bool shows_two_masters; /* See CLUSTER_LENT_SLOT. */
    bool names_redis;       /* hello=redis. */
    uint16_t unix_mode;     /* The permissions of ... */
    const char *unix_path;  /* ... its Unix socket. Borrowed; NULL = it has none. */
    /* Since start. */
    uint64_t requests;  /* Handed to the node. */
    uint64_t forwarded; /* Of them, answered by way of another node. */
    uint64_t moved_answers;
};

/* CLIENT PAUSE. Zeroed = none. */
struct client_pause {
    uint64_t until_ms;
    bool holds_all; /* Else only writes. */
};

/* SWAPDB on this node (front/resp/commands/swap_gate.h). Zeroed at first. */
struct swapping {
    struct swap *own;          /* That a client of this node has begun; NULL = none. */
    uint64_t client;           /* For which the gate is closed, ... */
    uint64_t closed_until_ms;  /* ... at most until then; 0 = it is open. */
    uint64_t opens_at_version; /* It opens with this map; 0 = not known yet. */
    keyspace_id ids[2];        /* For which it is closed. */
    uint64_t map_version;      /* Of the keyspaces below. */
    size_t known_count;
    struct known_database {
        keyspace_id id;
        uint16_t number;
        struct cluster_name name;
    } known[CLUSTER_KEYSPACES_MAX];
};

/* What all sessions of a server share. The caller owns it and fills it before the first session. */
struct front {
    struct node *node; /* NULL: there are only HTTP sessions, of a dialect that needs none. */
    const struct env *env;
    char run_id[41];        /* 40 hex digits, for INFO and HELLO. */
    uint64_t started_at_ms; /* Monotonic. */
    char http_date[32];     /* For the header Date; its owner keeps it current, or empty. */
    int process_id;         /* For INFO. */
    bool checks_access;     /* There are users, or may be: `directory` sets it. */
    uint64_t value_size_max;
    uint32_t bitmap_size_max;
    /* For CONFIG GET. */
    size_t clients_max;
    uint32_t idle_timeout_ms;
    uint64_t next_session_id; /* From 1. */
    size_t session_count;
    size_t blocked_clients; /* Sessions that wait in a blocking command. */
    uint64_t commands_processed;
    /* Requests on overflow connections (front/http/overflow.h): under way, and refused so far.
     */
    size_t overflow_requests;
    uint64_t overflow_refused;
    struct metrics *metrics; /* Borrowed; NULL = nothing is timed. */
    struct fair_share share; /* Of what is under way in the node. */
    size_t queued_bytes;     /* Of all open transactions: watched keys and queued commands. */
    /* Owned: what sessions read into in turn, so that those that are idle need no room. */
    struct buf spare_input;
    /* The first is the default one; none = that one alone. */
    struct front_listener listeners[LISTENERS_MAX];
    size_t listener_count;
    struct topology *topologies; /* Owned list (front/resp/cluster/topology.h). */
    const char *data_directory;  /* For INFO and CONFIG GET dir. */
    /* This node's place among the cluster's first ones, for dialects that number their servers. */
    unsigned place;
    int64_t last_ring_time;      /* That the dialect `ring` gave a value. */
    struct list held_ring_calls; /* Oldest first; all zero before the first. */
    /* Of the dialect `partitioned`: the replicas that a partition is to have; whether this node was
     * started to be added later; and the change of the view that it is making (its own). */
    uint8_t partition_size;
    bool awaits_invite;
    struct view_change *view_change;
    /* Borrowed; NULL = no dialect wants it. */
    struct force_single_node *force_single_node;
    struct list sessions;          /* The front's own: all zero before the first session. */
    struct slow_log slow_log;      /* Its least_us is a setting. */
    struct list feed_hubs;         /* Likewise (front/watch/feed_hub.c). */
    struct front_scripts *scripts; /* Owned while there are sessions; NULL = none yet. */
    struct list function_changes;  /* That wait to be acknowledged; all zero before the first. */
    struct directory *directory;   /* Of users. Borrowed; NULL = there are none, ever. */
    struct settings settings;
    struct front_console console;
    struct channels *channels; /* Owned (front/pubsub/channels.h); NULL = nobody is subscribed. */
    struct list monitors;      /* Sessions in MONITOR; all zero before the first. */
    struct hash_table clients; /* RESP sessions by id (front/resp/commands/client.h). */
    struct failover failover;
    struct drops drops;
    struct client_pause pause;
    struct swapping swapping;
    struct list transfers;     /* MOVEs and COPYs under way; all zero before the first. */
    struct audience *audience; /* Owned (front/pubsub/audience.h); NULL before the first turn. */
    struct tracking *tracking; /* Owned (front/tracking/tracking.h); NULL = nobody tracks keys. */
    struct inbox *inbox; /* Owned (front/pubsub/inbox.h); NULL = nobody has subscribed lately. */
    uint64_t message_sequence;     /* The last one in a struct message_sender. */
    uint64_t unconfirmed_messages; /* Publications that some node had not acknowledged in time. */
};

/* `wake` is called when output appeared outside session_input_added (a reply came later); it must
 * only take note: the owner flushes at the end of its turn. `peer` = the client's address as text.
 */
struct session *session_new(struct front *front,
                            enum session_kind kind,
                            const char *peer,
                            void (*wake)(void *context, struct session *session),
                            void *context);
/* The client came in by that listener, of front->listeners; else it is taken for the first one's.
 */
void session_set_listener(struct session *session, struct front_listener *listener);
/* For CLIENT LIST: the address that the client connected to, as text, and its descriptor. */
void session_set_socket(struct session *session, const char *local, int fd);
/* An HTTP session speaks this one, from its first byte; else the native one. */
void session_set_dialect(struct session *session, const struct http_dialect *dialect);
/* Sessions may wait for memory: they are called if there is some. Call this now and then. True: it
 * may be that some must wait on. */
bool front_call_waiting(struct front *front);
/* Cancels what is in flight. NULL is fine. The last one of a front gives back what they shared. */
void session_free(struct session *session);

/* Room to read into, at least `size` bytes. */
uint8_t *session_input_reserve(struct session *session, size_t size);
/* Bytes that arrived and are not handled yet: an unfinished command, or those held back. */
size_t session_input_size(const struct session *session);
/* `size` bytes arrived: handles every whole command. */
void session_input_added(struct session *session, size_t size);
/* The owner has discarded a RESP client's further input. `error` answers the first command of it,
 * and the session closes. */
void session_refuse_input(struct session *session, struct bytes error);
/* What has to be written. The owner trims what it wrote, and never appends. */
struct buf *session_output(struct session *session);
/* The memory that input and replies take now; what waits in the node not counted. */
size_t session_memory(const struct session *session);
/* True: stop reading until output is written or replies come (too much in flight). */
bool session_is_full(const struct session *session);
/* After output was trimmed or a wake: goes on with input held back while full. */
void session_resume(struct session *session);
/* True: close the transport once the output is written (QUIT, protocol error, HTTP close). */
bool session_wants_close(const struct session *session);
/* True when a command is only partly there: the owner may time out silent clients. */
bool session_is_mid_command(const struct session *session);
/* The client sends no more. If it waits for an answer, and there are words that mean nothing to it,
 * they are in the output now: sent to one that has gone they bring a reset. Where there are no such
 * words, its long polls are answered, and its blocking command ends without an error. */
void session_probe(struct session *session);
/* No reply can reach the client any more, so commands that only read are skipped. */
void session_note_gone(struct session *session);
/* The transport is to end soon. Long polls are answered, subscriptions are not waited for, and HTTP
 * answers the last request that it has read with `Connection: close`. */
void session_finish(struct session *session);
/* An HTTP session came past the limit of connections (front/http/overflow.h). */
void session_set_overflow(struct session *session);
/* True: it has to log in and has not, at a node with an initial administrator. Other nodes keep
 * the limits of release 0.1.0, whose clients may connect long before they log in. */
bool session_is_anonymous(const struct session *session);
/* True: it waits in a long poll. */
bool session_is_polling(const struct session *session);
/* True: commands were read whose replies are not in the output yet. */
bool session_is_busy(const struct session *session);

#endif
