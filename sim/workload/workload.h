/* Generates the main clients' operations, encodes them as RESP, and interprets the replies for the
 * history (the record that is checked for linearizability).
 *
 * There are five classes of key, told apart by their first letter: registers (r), strings that only
 * grow (a), lists (l), counters (c) and, if ttl_max_ms is not 0, registers that expire (t). With
 * several shards, hash tags spread the keys over all of them. Every value, token and element ever
 * written is unique, so a read identifies the write that it saw.
 */
#ifndef Q_SIM_WORKLOAD_WORKLOAD_H
#define Q_SIM_WORKLOAD_WORKLOAD_H

#include "base/os/buf.h"
#include "base/prng.h"
#include "sim/audit/key_count.h"
#include "sim/check/history/history.h"
#include "sim/check/violation.h"
#include "sim/run/options.h"
#include "sim/workload/edge_cases.h"
#include "sim/workload/multi_key.h"
#include "sim/workload/resp_reader.h"

#define WORKLOAD_KEYS_MAX    8 /* Per class. */
#define WORKLOAD_CLASSES     5 /* The last class exists only in runs in which keys expire. */
#define WORKLOAD_FILLER_KEYS 16
#define WORKLOAD_TEXT_SIZE   4096

enum key_class { KEY_REGISTER, KEY_STRING, KEY_LIST, KEY_COUNTER, KEY_EXPIRING };

/* How an operation uses expiry; see sim/workload/expiring.h. */
enum operation_form {
    FORM_PLAIN,
    FORM_PX, /* PX, PXAT and KEEP are options of SET. */
    FORM_PXAT,
    FORM_KEEP,
    FORM_EXPIRE_GT, /* From here on: separate commands, not recorded in the history. */
    FORM_PERSIST,
    FORM_PUSH, /* PUSH, EXPIRE and POP work on lists that expire (x). */
    FORM_EXPIRE,
    FORM_POP,
    FORM_CROWD, /* CROWD sets and LOOK reads keys that expire together (y). */
    FORM_LOOK
};

/* What an operation's command is sent in; see sim/workload/no_ops.h. */
enum operation_wrapper { WRAPPER_NONE, WRAPPER_SCRIPT, WRAPPER_MULTI };

struct operation {
    enum history_kind kind;
    enum key_class class;
    uint32_t key_number;
    char key[WORKLOAD_KEY_SIZE];
    bool is_local;             /* LEVEL local: checked separately, not in the history. */
    uint32_t max_stale_ms;     /* MAXSTALE of a local read; 0 = none. */
    uint8_t edge_case;         /* If not 0, a command of edge_cases.h, not in the history. */
    struct multi_key many;     /* If its kind is not 0, a command on several keys. */
    enum key_audit_step tally; /* If not 0, a step of the final count of all keys. */
    char request_id[64];       /* Empty = none. */
    bool is_repeat;  /* The operation has ended; this attempt only asks for its reply again. */
    bool reuses_id;  /* The repeat is another command with the same id, and must be refused. */
    bool is_closing; /* A final read, in the run's closing phase. */
    enum operation_wrapper wrapper;
    const char *connection_level; /* CLIENT LEVEL during this operation; NULL = the default. */
    enum operation_form form;
    uint32_t ttl_ms;
    uint64_t expires_at_ms; /* FORM_PXAT. */
    uint32_t filler_size;   /* If not 0, a large SET of a key that only state hashes check. */
    bool is_dropped;        /* Self-test: LLEN is sent, but an acknowledged push is recorded. */
    uint32_t attempts;
    bool asks_version;     /* A read with WITHMETA; see versions.h. */
    char version[40];      /* If not empty, the SET is conditional on this version of `expected`. */
    bool asks_outcome;     /* This attempt asks Q.OUTCOME about the earlier attempts. */
    bool was_unknown;      /* An earlier attempt may have taken effect. */
    size_t history_number; /* The operation's number in the history; not for local reads. */
    size_t argument_size;
    size_t expected_size;
    char argument[WORKLOAD_TEXT_SIZE];
    char expected[WORKLOAD_TEXT_SIZE];
};

/* The value last read from a register, and its version. */
struct read_version {
    char version[40];
    char value[WORKLOAD_TEXT_SIZE];
    size_t value_size;
};

struct workload {
    struct prng prng;
    uint32_t keys_per_class;
    uint32_t padding_max;
    uint32_t filler_size; /* Size of the large filler values; 0 = none. */
    uint64_t unique;      /* Counts values and request ids. */
    uint8_t *owners;      /* Owned: the register each value was drawn for, 255 = none. */
    size_t owner_capacity;
    uint32_t id_percent;
    uint32_t local_percent;
    uint32_t odd_percent;
    bool odd_more;
    uint32_t many_percent;
    bool ids_lag;
    bool no_ops;
    bool has_wrappers; /* Every node knows scripts from the start. */
    /* Time to live of filler keys, so that a clock step leaves many to purge; 0 = none. */
    uint32_t filler_ttl_ms;
    uint32_t ttl_max_ms;       /* The longest time to live; 0 = no key expires. */
    uint32_t ttl_read_percent; /* Share of reads among operations on expiring keys. */
    uint32_t class_count;
    uint32_t class_weight[WORKLOAD_CLASSES];
    char keys[WORKLOAD_CLASSES][WORKLOAD_KEYS_MAX][WORKLOAD_KEY_SIZE];
    /* A value recently written to each register, for SET IFEQ. The second half is for expiring
     * registers. */
    char recent[2 * WORKLOAD_KEYS_MAX][WORKLOAD_TEXT_SIZE];
    size_t recent_size[2 * WORKLOAD_KEYS_MAX];
    struct read_version versions[WORKLOAD_KEYS_MAX];
};

void workload_init(struct workload *workload, uint64_t seed, const struct sim_options *options);
void workload_deinit(struct workload *workload);
/* Draws an operation. `wall_ms` and `client` go into its request id, when it has one. */
void workload_draw(struct workload *workload,
                   struct operation *out,
                   uint32_t client,
                   uint64_t wall_ms);
/* Makes the final read of key number `key`, which must be below workload_key_count. */
void workload_closing(const struct workload *workload, struct operation *out, uint32_t key);
uint32_t workload_key_count(const struct workload *workload);
/* The command, as an array of bulk strings. */
void operation_encode(const struct operation *operation, struct buf *out);

struct answer {
    enum history_outcome outcome;
    bool absent;
    bool is_never;        /* Q.OUTCOME says that the operation has not happened, and never will. */
    bool expired;         /* REQIDEXPIRED for at least some keys, so the id is no longer usable. */
    struct bytes result;  /* Borrowed from the reply or `digits`. */
    struct bytes version; /* Borrowed from the reply to a read that asked for it. */
    uint8_t digits[20];
};

/* Interprets a reply. Returns false if this operation cannot get such a reply. */
bool operation_answer(const struct operation *operation,
                      const struct resp_reply *reply,
                      struct answer *out);
/* True when this value was drawn for that register. */
bool workload_wrote(const struct workload *workload, const char *key, struct bytes value);
/* The key's number for workload_closing. */
uint32_t workload_key(const struct workload *workload, const char *key);
/* Whether the history records the operation as one entry. False for unrecorded operations, and for
 * multi-key ones, which are recorded per key. */
bool operation_is_checked(const struct operation *operation);
/* Whether the operation may change something that the history checks. */
bool operation_writes(const struct operation *operation);
/* Whether the operation changes something in any state, and so needs a log entry. */
bool operation_always_changes(const struct operation *operation);
/* The command's name, for traces and reports. */
const char *operation_name(const struct operation *operation);

#endif
