/* A RESP conversation: commands in order, replies in the same order, many in flight.
 *
 * DESIGN
 *
 * Each command that cannot be answered at once gets a slot in a ring; slots leave at the front
 * only, so replies keep the order of commands whatever order the node finishes them in. The reply
 * of the first slot is printed straight into the output, those behind it into their slot until it
 * is their turn. Slots are allocated once and reused: a command costs no allocation here.
 *
 * Batches. Consecutive commands on data that are served together form a batch, and share what
 * would be the same for each: keyspace, level, limits and clock readings.
 *
 * Order of effects. The node keeps the order of a connection's requests per shard or key
 * (node/router/pipeline.h). A read also sees the connection's earlier writes to other shards: a
 * run of writes may be in flight together, or a run of reads, never both: a command of the other
 * kind is held, with all input behind it, until the run is answered. WATCH is a kind of its own:
 * two reads in flight may be served in either order, and what is read behind WATCH must be no older
 * than the version it noted. (An answer "unknown" or "unavailable" counts: the client is told, and
 * what follows goes on.) In a keyspace of one Raft shard the node's order is enough, and reads and
 * writes of named keys are in flight together.
 *
 * Back pressure. The session is full when SESSION_PIPELINE_MAX commands are in flight, when more
 * than SESSION_OUTPUT_MAX of replies wait to be written or are to be expected, or while a command
 * is held; and earlier while others have much in flight, too (fair_share.h). What to expect of a
 * reply is learnt from those before it: 1,024 pipelined reads of 2 MiB each would otherwise put 2
 * GiB into memory before the first write to a slow client. Reads and writes are learnt apart, since
 * only reads are large as a rule; few go out before the first of them has told.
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

/* What may be in flight together. */
enum run { RUN_READS, RUN_WRITES, RUN_WATCHES, RUN_ALONE, RUN_COUNT };

/* CLIENT TRAILING-OPTIONS. */
enum trailing_setting { TRAILING_AS_LISTENER, TRAILING_ON, TRAILING_OFF };

struct slot {
    struct resp_session *resp;
    const struct command *command;
    struct node_request node_request;
    struct resp_task *task; /* Instead of it; NULL = none. */
    struct buf text;        /* Owned. The printed reply, while slots before it are open. */
    struct buf pushes;      /* Owned. Pushes that follow the reply. */
    bool is_done;
    bool is_silent; /* CLIENT REPLY: print nothing. */
    int protocol;   /* As it was when the command came. */
    reply_adapter_fn adapt;
    uint64_t asked;  /* WATCH: its number. */
    bool wants_meta; /* WITHMETA. */
    enum cluster_level level;
    enum run run;
    uint64_t began_us;          /* By metrics_begin. */
    size_t bulk;                /* By fair_share_begin. */
    size_t write_size;          /* By fair_share_begin_write; 0 once it is done. */
    struct slow_command what;   /* For the slow log. */
    reply_adapter_fn *adapters; /* EXEC: owned, those of the commands queued. */
    size_t adapter_count;
    struct buf slow_notes;           /* EXEC: owned, taken from its transaction. */
    struct tracked_request *tracked; /* Owned (front/tracking/tracking.h); NULL = none. */
};

struct resp_session {
    /* Borrowed. */
    struct session *session;
    const struct command *last_command; /* Begun or held last; NULL before the first. */
    const struct command *last_parent;  /* If that is a subcommand; else NULL. */

    struct resp_parser parser;
    int protocol;
    bool replies_off; /* CLIENT REPLY OFF. */
    bool skip_next;   /* CLIENT REPLY SKIP came: the next command is silent. */
    bool skip_this;
    bool is_closing;       /* Set by reply_queue_close. */
    bool is_held;          /* The command in args waits for the run before it. */
    bool is_paused;        /* ... or for the end of CLIENT PAUSE. */
    bool has_queued_write; /* In the open transaction. */
    bool is_publishing;    /* Within resp_publish_committed. */
    bool has_unconfirmed;  /* Some node had not acknowledged its last message in time. */
    bool has_unnumbered;   /* Its last script or transaction began before cluster version 4. */
    bool knows_cluster;    /* Sent a command that only cluster-aware clients send. */
    bool is_tool;          /* Sent Q.IDENTITY, and expects any node to answer for all keys. */
    bool reads_here;       /* READONLY. */
    keyspace_id keyspace;  /* By SELECT; KEYSPACE_NONE before the first: that of number 0. */
    uint16_t keyspace_number;
    bool is_provisional;      /* The keyspace was, when it was last looked at (select.h). */
    enum cluster_level level; /* By CLIENT LEVEL; 0 = none. */
    enum trailing_setting trailing;
    uint32_t max_idle_ms;     /* By CLIENT MAX-IDLE; 0 = none. */
    uint64_t processed_at_ms; /* Kept only with max_idle_ms. */
    size_t arg_count;         /* Of the command being served or held. */
    size_t command_size;      /* Its bytes at the front of the input. */
    struct client_name name;
    struct client_name library_name;
    struct client_name library_version;
    struct hash_entry by_id; /* In front->clients. */

    enum run run;              /* What is in flight, ... */
    bool is_mixed;             /* ... unless it is both reads and writes. */
    keyspace_id lane_keyspace; /* All that is in flight is in its one lane; else KEYSPACE_NONE. */
    size_t in_flight;          /* In the node. */
    size_t yielded_count;      /* Tasks that wait to be resumed. */
    size_t unpublished_count;  /* Replies whose messages wait for earlier replies (publish.h). */
    uint64_t awaited_item;     /* Of the inbox, by the held command (pubsub/inbox.h); 0 = none. */
    struct list inbox_link;    /* With awaited_item: among the held sessions. */
    size_t slot_first;
    size_t slot_count;
    size_t waiting_bytes; /* Printed in slots. */
    struct expectation replies[RUN_COUNT];
    struct fair_place place; /* Among all sessions of the front. */
    uint64_t served;         /* Commands since the session began. */

    /* Owned. */
    struct reply_queue *queue;
    struct slot **slots; /* A ring; entries behind the used ones keep their slots for reuse. */
    size_t slot_capacity;
    size_t slots_made; /* Of them, those that have memory. */
    struct bytes *args;
    size_t args_capacity;
    struct buf scratch;               /* Errors of prepare. */
    struct token *token;              /* What it depends on (causal.h); NULL = nothing so far. */
    struct database_change *database; /* That the held command waits for; else NULL. */
    struct transaction transaction;
    struct deferred *deferred;     /* Of the EXEC in flight; NULL = none. */
    struct script_call *script;    /* Of the command being served or held; NULL = none. */
    struct subscriber *subscriber; /* NULL = it has no subscription. */
    struct tracker *tracker;       /* NULL = CLIENT TRACKING is off. */
    struct list monitor_link;      /* In front->monitors; zero = it is not. */
    struct resp_blocking blocking;
    struct drop drop;
    struct written written; /* For WAIT. */
};

/* Counted from the oldest that is open. */
static inline struct slot *slot_at(const struct resp_session *resp, size_t position)
{
    return resp->slots[(resp->slot_first + position) & (resp->slot_capacity - 1)];
}

/* The caller owns the result; it belongs to `session`. */
struct resp_session *resp_session_new(struct session *session);
/* Cancels what is in flight. NULL is fine. */
void resp_session_free(struct resp_session *resp);
/* What slots and the replies in them take. */
size_t resp_session_memory(const struct resp_session *resp);
/* Serves the session's input as far as it goes. */
void resp_session_process(struct resp_session *resp);
/* The input buffer was moved: a held command's arguments move with it. */
void resp_session_input_moved(struct resp_session *resp, const uint8_t *from, const uint8_t *to);
bool resp_session_is_full(const struct resp_session *resp, size_t output_limit);
bool resp_session_wants_close(const struct resp_session *resp);
/* As new, for RESET; commands in flight stay. */
void resp_session_reset(struct resp_session *resp);

/* What a connection's settings and keyspace mean for any command on data. Zeroed = not known yet.
 * It is valid until the cluster map changes, or the connection runs any other kind of command. */
struct call_scope {
    const struct cluster_keyspace *keyspace;
    enum level level; /* Of a request that names none. */
    uint64_t value_size_max;
    bool may_redirect;
    bool has_newer_replies; /* As in struct parse. */
    bool lacks_version_4;   /* Likewise. */
    bool lacks_version_5;   /* Likewise. */
    bool crosses_shards;
};

/* Turns a command for the node into call->request. False after printing an error to call->out. */
bool resp_session_prepare(struct call *call);
/* The same for one of several commands that share `scope`. */
bool resp_session_prepare_in(struct call *call, struct call_scope *scope);
/* Whether a prepared call is a read whose checks and request hold for any other key of at most
 * KEY_SIZE_MAX bytes. */
bool call_fits_any_key(const struct call *call, const struct call_scope *scope);
/* A number that is another one for each command, and hard to guess; nothing depends on it. */
uint64_t resp_session_random(const struct resp_session *resp);
/* What this connection wants where a command does not say; 0 = nothing. */
enum cluster_level resp_session_level(const struct resp_session *resp);

#endif
