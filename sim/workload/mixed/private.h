/* Internal state and functions of the mixed clients (mixed.h).
 *
 * commands.c may send any command at any time. replies.c keeps a model of the connection, which
 * changes only when a reply arrives, as in a client library, and checks each frame against that
 * model. Writes append their numbers to lists, which the `effects` checker verifies (effects.h).
 */
#ifndef Q_SIM_WORKLOAD_MIXED_PRIVATE_H
#define Q_SIM_WORKLOAD_MIXED_PRIVATE_H

#include "sim/check/models/effects.h"
#include "sim/workload/mixed/mixed.h"
#include "sim/workload/mixed/strict_frame.h"
#include "sim/world/world.h"

#define MIXED_PENDING_MAX 128

/* The hash tags {a} and {b} are in different shards if there are several. */
#define MIXED_LEFT_KEY      "{a}mix:log"
#define MIXED_RIGHT_KEY     "{b}mix:log"
#define MIXED_STREAM_PREFIX "{a}mix:stream"
#define MIXED_CHANNEL       "mix"
#define MIXED_PATTERN       "mix*"
#define MIXED_KEY_CHANNEL   "__keyspace@0__:" MIXED_LEFT_KEY

enum mixed_topic { MIXED_TOPIC_CHANNEL, MIXED_TOPIC_PATTERN, MIXED_TOPIC_KEY, MIXED_TOPICS };

/* The comments say what a command's `argument` is. */
enum mixed_kind {
    MIXED_HELLO, /* The protocol version. */
    MIXED_AUTH,  /* 1 = as the restricted user, 0 = as the default user. */
    MIXED_WRONG_AUTH,
    MIXED_SET_USER,
    MIXED_RESET,
    MIXED_QUIT,
    MIXED_ON_ERROR,    /* An enum on_error. */
    MIXED_TRACKING,    /* 0 = off. */
    MIXED_SUBSCRIBE,   /* An enum mixed_topic. */
    MIXED_UNSUBSCRIBE, /* An enum mixed_topic. */
    MIXED_PING,
    MIXED_ECHO,
    MIXED_WATCH,
    MIXED_MULTI,
    MIXED_QUEUED,
    MIXED_DISCARD,
    MIXED_LENGTH,      /* An enum effect_list. */
    MIXED_WRITE,       /* The write's number. In a transaction, the command is the EXEC. */
    MIXED_POP,         /* The destination list (bucket). */
    MIXED_READ_STREAM, /* The timeout in ms. */
    MIXED_FINAL_READ
};

/* A command that awaits its reply. */
struct mixed_command {
    enum mixed_kind kind;
    uint32_t argument;
    uint32_t number; /* Unique, and rising in the order sent. */
    list_set lists;  /* The lists that the command names. */
    feature_set features;
    uint32_t known_lengths[EFFECT_JOBS]; /* mixed->lengths when the command was sent. */
    uint64_t end_offset;                 /* End of the command in the connection's byte stream. */
    uint64_t sent_us;
    uint64_t disturbances; /* mixed_disturbances when the command was sent. */
    bool is_repeat;
};

enum mixed_stream_step {
    MIXED_NO_STREAM,
    MIXED_XADD,
    MIXED_XADD_CAPPED,
    MIXED_XDEL,
    MIXED_XTRIM,
    MIXED_DEL
};

/* How a write is sent, which also determines the form of its reply. */
struct mixed_write {
    list_set lists;
    enum mixed_stream_step stream_step;
    uint32_t stream; /* Command number of the XREAD that waits on the stream. */
    uint32_t entry;  /* Id of the stream entry that the write adds. */
    uint64_t id_ms;  /* Time in the request id; 0 = no request id. */
    uint32_t receivers[MIXED_CLIENTS_MAX][MIXED_TOPIC_KEY]; /* Connections that got the message. */
    bool is_transaction;
    bool is_script;
    bool publishes;
};

/* A request id time so old that every shard refuses it. */
#define MIXED_EXPIRED_ID_MS 1000

/* What the replies so far say about a connection. RESET zeroes it. */
struct mixed_model {
    enum on_error on_error;
    /* No command on keys with this or a higher number may run; 0 = not halted. */
    uint32_t halted_from;
    uint32_t topics; /* One bit for each enum mixed_topic. */
    list_set cached; /* Lists whose length was read under tracking, and not invalidated. */
    uint32_t cached_lengths[EFFECT_JOBS];
    bool halts_writes; /* No later write may run, even if it is in flight. */
    bool is_resp3;
    bool is_restricted;
    bool is_tracking;
    bool is_watching;
    bool is_aborted; /* The next EXEC must fail. */
    bool is_closed;  /* No pending command may run. */
};

enum mixed_ending {
    MIXED_OPEN,
    MIXED_HALF_CLOSE, /* The client stops sending but keeps reading. */
    MIXED_VANISH,     /* The node runs what it has received, and the replies are lost. */
    MIXED_ABORT       /* The node drops the session. */
};

/* Per-connection state, zeroed for each new connection. */
struct mixed_conversation {
    struct mixed_model model;
    uint32_t number;    /* Unique, from 1. */
    feature_set wanted; /* The features that commands are drawn from. */
    /* Features of the commands that succeeded since the pipeline was last empty. */
    feature_set used;
    uint32_t lengths[EFFECT_JOBS]; /* Greatest list lengths seen on this connection. */
    uint32_t pending_count;
    uint64_t delivered_size;
    uint64_t progress_us;     /* When the oldest pending command became the oldest. */
    enum mixed_ending ending; /* How the connection ends after the bytes in flight. */
    bool has_ended;           /* The node has seen that ending. */
    bool has_cut_wait;        /* The last reply ended a blocking command after that ending. */
    bool has_had_doubt;       /* A command was answered OUTCOMEUNKNOWN. */
    /* A later one was refused. If it has waited for the shard of the write in doubt, the node
     * closes the connection, so that the client can use the other shards. */
    bool may_be_stuck;
    bool has_sent_login;
    bool was_isolated;  /* The node has been without a majority. */
    bool is_delivering; /* An event for the node is scheduled. */
};

/* The client's last XREAD that has blocked. Each XREAD waits on a new, empty stream. */
struct mixed_stream_wait {
    uint32_t stream;
    uint32_t first_entry; /* First entry in the reply; 0 = timed out. */
    uint64_t disturbances;
    uint64_t safe_until_us; /* The XREAD cannot time out earlier. */
    bool needs_writer;
    bool is_owed; /* Entry 1 was acknowledged while the XREAD waited. */
    bool is_answered;
};

struct mixed_client {
    struct mixed *mixed;
    struct prng prng;
    struct sim_connection connection;
    struct mixed_conversation talk;
    struct mixed_command pending[MIXED_PENDING_MAX]; /* The oldest first. */
    struct mixed_stream_wait wait;
    uint64_t wake_number;
    uint32_t number;
    /* The client's last write with a request id; 0 = none, or its user may have changed since. */
    uint32_t repeatable;
};

struct mixed {
    struct world *world;
    struct mixed_client clients[MIXED_CLIENTS_MAX];
    struct effects effects;
    struct mixed_write writes[EFFECT_WRITES_MAX + 1];
    struct strict_frame frame;
    struct front_listener standalone; /* Listener for every third connection. */
    uint32_t lengths[EFFECT_JOBS];    /* Greatest list lengths in any reply. */
    uint32_t client_count;
    uint32_t command_count;
    uint32_t connection_count;
    bool has_users; /* Without users, nodes skip access control and delay fewer commands. */
    bool has_created_user;
    bool is_judged;
};

/* ---- commands.c: these append to the connection's request and to `pending` ---- */

const char *mixed_topic_name(enum mixed_topic topic);
bool mixed_has_room(const struct mixed_client *client);
/* Draws the features of a new connection, and turns them on. */
void mixed_send_greeting(struct mixed_client *client);
void mixed_send_burst(struct mixed_client *client);
/* Adds an entry to the stream, and sends further commands that may remove the entry at once. */
void mixed_send_stream_writes(struct mixed_client *client, uint32_t stream);
void mixed_send_final_read(struct mixed_client *client);

/* ---- replies.c ---- */

void mixed_take_frame(struct mixed_client *client, const struct strict_frame *frame);
/* Checks that the node had a valid reason to close the connection. */
void mixed_take_close(struct mixed_client *client);
/* Drops the pending commands, which will get no reply, and tells the checker which of them cannot
 * have run. */
void mixed_abandon_pending(struct mixed_client *client);

/* ---- results.c: mixed_take_* return false if `text` is not a valid reply to the command ---- */

/* Unless `holds`, reports a violation that names the client, its oldest pending command and the
 * last frame. */
void mixed_require(const struct mixed_client *client,
                   bool holds,
                   const char *checker,
                   const char *problem);
bool mixed_take_length(struct mixed_client *client, const char *text);
bool mixed_take_write(struct mixed_client *client, const char *text);
bool mixed_take_pop(struct mixed_client *client, const char *text);
bool mixed_take_final_read(struct mixed_client *client, const char *text);

/* ---- stream_waits.c ---- */

/* Returns a counter that changes whenever a leader may have failed to reach the node of a blocked
 * reader. */
uint64_t mixed_disturbances(const struct world *world);
/* Returns true once for each XREAD, when it has blocked. */
bool mixed_stream_has_blocked(struct mixed_client *client);
/* Records that the first entry of `stream` was acknowledged. */
void mixed_stream_added(struct mixed *mixed, uint32_t stream);
bool mixed_take_stream(struct mixed_client *client, const char *text);

#endif
