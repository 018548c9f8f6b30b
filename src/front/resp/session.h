/* One RESP connection: runs many pipelined commands at once, and replies in the order of the
 * commands.
 *
 * DESIGN
 *
 * Slots. Each command that cannot be answered at once gets a reply slot in a ring. Slots leave only
 * at the front, so replies keep the commands' order however the node finishes them. The first
 * slot's reply is printed straight into the output; later replies wait in their slots. Slots are
 * reused, so a command costs no allocation here.
 *
 * Batches. Consecutive commands on data that are served together form a batch, and share their
 * keyspace, level, limits and clock readings.
 *
 * Order of effects. The node keeps the order of the requests in one lane
 * (node/router/request/pipeline.h). A read must also see the connection's earlier writes in other
 * lanes. So a run of writes or a run of reads may be in flight, but never both: a command of the
 * other kind is held, with all input behind it, until the run is answered. WATCH is a third kind,
 * because two reads in flight may be served in either order, and a read after WATCH must be no
 * older than the watched version. An "unknown" or "unavailable" error also ends the wait: the
 * client is told, and later commands proceed. In a Raft keyspace that is one lane, the node's order
 * is enough, so reads and writes of named keys may be in flight together.
 *
 * Back pressure. The session stops reading when SESSION_PIPELINE_MAX commands are in flight, when
 * the unsent and expected replies exceed SESSION_OUTPUT_MAX, or while a command is held. It stops
 * earlier while other sessions have much in flight (fair_share.h). The expected size of a reply is
 * learnt from earlier replies; otherwise 1,024 pipelined reads of 2 MiB each would put 2 GiB into
 * memory before the first write to a slow client. Reads and writes have separate estimates, since
 * usually only reads are large. Until the first reply has arrived, only a few requests are sent.
 */
#ifndef Q_FRONT_RESP_SESSION_H
#define Q_FRONT_RESP_SESSION_H

#include "front/commands.h"
#include "front/resp/blocking.h"
#include "front/resp/commands/client.h"
#include "front/resp/commands/subscribe.h"
#include "front/resp/commands/wait.h"
#include "front/resp/slow_commands.h"
#include "front/resp/task.h"
#include "front/resp/transaction.h"
#include "front/session/session_private.h"
#include "wire/resp.h"

/* Kinds of commands. Commands of one kind may be in flight together. */
enum run { RUN_READS, RUN_WRITES, RUN_WATCHES, RUN_ALONE, RUN_COUNT };

/* CLIENT TRAILING-OPTIONS. */
enum trailing_setting { TRAILING_AS_LISTENER, TRAILING_ON, TRAILING_OFF };

struct slot {
    struct resp_session *resp;
    const struct command *command;
    struct node_request node_request;
    struct resp_task *task; /* Used instead of `node_request`; NULL = none. */
    struct buf text;        /* Owned. The printed reply, while earlier slots are open. */
    struct buf pushes;      /* Owned. Pushes that follow the reply. */
    bool is_done;
    bool is_silent; /* CLIENT REPLY: print nothing. */
    int protocol;   /* The protocol when the command arrived. */
    reply_adapter_fn adapt;
    uint64_t asked;  /* WATCH: its sequence number. See also dispatch_parsed. */
    bool wants_meta; /* WITHMETA. */
    bool has_write;  /* EXEC: its transaction contains a write. */
    enum cluster_level level;
    enum run run;
    uint64_t began_us;          /* From metrics_begin. */
    size_t bulk;                /* From fair_share_begin. */
    size_t write_size;          /* From fair_share_weigh; 0 once the write is done. */
    struct slow_command what;   /* For the slow log. */
    reply_adapter_fn *adapters; /* EXEC: the reply adapters of the queued commands; owned. */
    size_t adapter_count;
    struct buf slow_notes;           /* EXEC: owned, taken from its transaction. */
    struct tracked_request *tracked; /* Owned (front/tracking/tracking.h); NULL = none. */
};

struct resp_session {
    /* Borrowed. */
    struct session *session;
    const struct command *last_command; /* The last command begun or held; NULL before the first. */
    const struct command *last_parent;  /* Its parent, if it is a subcommand; else NULL. */

    struct resp_parser parser;
    int protocol;
    bool replies_off; /* CLIENT REPLY OFF. */
    bool skip_next;   /* CLIENT REPLY SKIP came: the next command is silent. */
    bool skip_this;
    bool is_closing;       /* Set by reply_queue_close. */
    bool is_held;          /* The command in `args` waits, usually for the commands in flight. */
    bool is_paused;        /* The held command waits for the end of CLIENT PAUSE. */
    bool has_queued_write; /* The open transaction contains a write. */
    bool is_publishing;    /* resp_publish_committed is on the stack. */
    /* Some node did not acknowledge this connection's last message in time. */
    bool has_unconfirmed;
    bool knows_cluster;   /* Sent a command that only cluster-aware clients send. */
    bool is_tool;         /* Sent Q.IDENTITY, and expects any node to answer for all keys. */
    bool is_restore;      /* Sent Q.IDENTITY RESTORE. */
    bool reads_here;      /* Sent READONLY. */
    keyspace_id keyspace; /* Set by SELECT; KEYSPACE_NONE = keyspace 0. */
    uint16_t keyspace_number;
    bool is_provisional; /* The keyspace was provisional at the last check (commands/select.h). */
    enum cluster_level level; /* By CLIENT LEVEL; 0 = none. */
    enum trailing_setting trailing;
    uint32_t max_idle_ms;     /* By CLIENT MAX-IDLE; 0 = none. */
    uint64_t processed_at_ms; /* Kept only with max_idle_ms. */
    size_t arg_count;         /* Argument count of the command being served or held. */
    size_t command_size;      /* That command's bytes at the front of the input. */
    struct client_name name;
    struct client_name library_name;
    struct client_name library_version;
    struct hash_entry by_id; /* In front->clients. */

    enum run run;     /* The kind of commands in flight. */
    bool is_mixed;    /* Both reads and writes are in flight. */
    bool is_in_lanes; /* The router orders the commands in flight with later ones. */
    /* The keyspace of all requests in flight, if they share a lane; else KEYSPACE_NONE. */
    keyspace_id lane_keyspace;
    size_t in_flight;         /* Requests and tasks that are not answered yet. */
    size_t yielded_count;     /* Tasks that wait to be resumed. */
    size_t unpublished_count; /* Replies whose messages wait for earlier replies (publish.h). */
    /* The inbox item that the held command waits for (pubsub/inbox.h); 0 = none. */
    uint64_t awaited_item;
    struct list inbox_link; /* In the inbox's list of held sessions, while awaited_item is set. */
    size_t slot_first;
    size_t slot_count;
    size_t waiting_bytes; /* Bytes of printed replies and pushes that are not in the output yet. */
    struct expectation replies[RUN_COUNT];
    struct fair_place place; /* This session's state in the front end's fair sharing. */
    uint64_t served;         /* Commands since the session began. */

    /* Owned. */
    struct reply_queue *queue;
    struct slot **slots; /* A ring. Unused entries keep their slots for reuse. */
    size_t slot_capacity;
    size_t slots_made; /* Slots that are allocated. */
    struct bytes *args;
    size_t args_capacity;
    struct buf scratch;               /* Buffer for error replies. */
    struct token *token;              /* Causal dependencies (causal.h); NULL = none so far. */
    struct database_change *database; /* The change that the held command waits for, or NULL. */
    struct transaction transaction;
    struct deferred *deferred;  /* Deferred commands of the EXEC in flight; NULL = none. */
    struct script_call *script; /* The script of the command being served or held; NULL = none. */
    struct subscriber *subscriber; /* NULL = no subscriptions. */
    struct tracker *tracker;       /* NULL = CLIENT TRACKING is off. */
    struct list monitor_link;      /* In front->monitors; zeroed = not a monitor. */
    struct resp_blocking blocking;
    struct drop drop;
    struct written written; /* For WAIT. */
};

/* Returns the slot at `position`, where 0 is the oldest open slot. */
static inline struct slot *slot_at(const struct resp_session *resp, size_t position)
{
    return resp->slots[(resp->slot_first + position) & (resp->slot_capacity - 1)];
}

/* The caller owns the result; it belongs to `session`. If that speaks another protocol, the result
 * is no client, and gets its commands from dispatch_parsed. */
struct resp_session *resp_session_new(struct session *session);
/* Cancels whatever is in flight. `resp` may be NULL. */
void resp_session_free(struct resp_session *resp);
/* Returns the bytes held by slots, waiting replies, subscriptions and client names. */
size_t resp_session_memory(const struct resp_session *resp);
/* Serves as many of the buffered commands as possible. */
void resp_session_process(struct resp_session *resp);
/* Call when the input buffer has moved, to adjust a held command's arguments. */
void resp_session_input_moved(struct resp_session *resp, const uint8_t *from, const uint8_t *to);
bool resp_session_is_full(const struct resp_session *resp, size_t output_limit);
bool resp_session_wants_close(const struct resp_session *resp);
/* Restores the state of a new connection, for RESET. Commands in flight are unaffected. */
void resp_session_reset(struct resp_session *resp);

/* What a connection's settings and keyspace mean for any command on data. Zeroed = not known yet.
 * It is valid until the cluster map changes, or the connection runs any other kind of command. */
struct call_scope {
    const struct cluster_keyspace *keyspace;
    enum level level; /* The level of a request that names none. */
    uint64_t value_size_max;
    bool may_redirect;
    bool has_newer_replies; /* This and the next are copied to struct parse. */
    uint16_t cluster_version;
    bool crosses_shards;
};

/* Turns a command for the node into call->request. False after printing an error to call->out. */
bool resp_session_prepare(struct call *call);
/* Like resp_session_prepare, for one of several commands that share `scope`. */
bool resp_session_prepare_in(struct call *call, struct call_scope *scope);
/* Whether a prepared call is a read that can be reused for another key: its checks and its request
 * would be the same for any key of at most KEY_SIZE_MAX bytes. */
bool call_fits_any_key(const struct call *call, const struct call_scope *scope);
/* Returns a seed that differs for each command and is hard to guess. Correctness does not depend on
 * it. */
uint64_t resp_session_random(const struct resp_session *resp);
/* Returns the connection's default consistency level; 0 = none. */
enum cluster_level resp_session_level(const struct resp_session *resp);

#endif
