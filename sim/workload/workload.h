/* What simulated clients ask for, as RESP bytes, and what the answers mean for the history.
 *
 * Five classes of key, told apart by their first letter: registers (r), strings that only grow (a),
 * lists (l), counters (c) and, when ttl_max_ms is not 0, registers that expire (t). Where there are
 * several shards, keys carry hash tags that deal them out to all of them. Every value, token and
 * element ever written is unique, so that a read names the write it saw.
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
#define WORKLOAD_CLASSES     5 /* The last one only in runs in which keys expire. */
#define WORKLOAD_FILLER_KEYS 16
#define WORKLOAD_TEXT_SIZE   4096

enum key_class { KEY_REGISTER, KEY_STRING, KEY_LIST, KEY_COUNTER, KEY_EXPIRING };

/* What an operation says about expiry; sim/workload/expiring. */
enum operation_form {
    FORM_PLAIN,
    FORM_PX, /* These three: of SET. */
    FORM_PXAT,
    FORM_KEEP,
    FORM_EXPIRE_GT, /* From here on commands of their own, that no history holds. */
    FORM_PERSIST,
    FORM_PUSH, /* Of lists that expire (x). */
    FORM_EXPIRE,
    FORM_POP,
    FORM_CROWD, /* Of keys of which many are due at once (y). */
    FORM_LOOK
};

struct operation {
    enum history_kind kind;
    enum key_class class;
    uint32_t key_number;
    char key[WORKLOAD_KEY_SIZE];
    bool is_local;             /* LEVEL local: judged apart, not in the history. */
    uint32_t max_stale_ms;     /* MAXSTALE of a local read; 0 = none. */
    uint8_t edge_case;         /* Not 0: one of sim/workload/edge_cases, not in the history. */
    struct multi_key many;     /* Kind not 0: a command on several keys instead. */
    enum key_audit_step tally; /* Not 0: a count of all keys instead. */
    char request_id[64];       /* Empty = none. */
    bool is_repeat;            /* The operation is over; this only asks for its answer again. */
    bool reuses_id;    /* The repeat is another command with the same id: it must be refused. */
    bool is_unchecked; /* An attempt went to a node that adds no fingerprint. */
    bool is_closing;   /* A read of the last phase. */
    enum operation_form form;
    uint32_t ttl_ms;
    uint64_t expires_at_ms; /* FORM_PXAT. */
    uint32_t filler_size;   /* Not 0: a large SET of a key that only state hashes judge. */
    bool is_dropped;        /* The selftest: a length is asked for, an append acknowledged. */
    uint32_t attempts;
    bool asks_version;     /* A read, WITHMETA: sim/workload/versions. */
    char version[40];      /* Not empty: the condition of a SET is this version of `expected`. */
    bool asks_outcome;     /* This attempt asks Q.OUTCOME what became of those before. */
    bool was_unknown;      /* An earlier attempt may have taken effect. */
    size_t history_number; /* In the history; not for local reads. */
    size_t argument_size;
    size_t expected_size;
    char argument[WORKLOAD_TEXT_SIZE];
    char expected[WORKLOAD_TEXT_SIZE];
};

/* What was read last of a register, and the version that it had. */
struct read_version {
    char version[40];
    char value[WORKLOAD_TEXT_SIZE];
    size_t value_size;
};

struct workload {
    struct prng prng;
    uint32_t keys_per_class;
    uint32_t padding_max;
    uint32_t filler_size; /* Of large values; 0 = none. */
    uint64_t unique;      /* Counts values and request ids. */
    uint8_t *owners;      /* Owned: the register each value was drawn for, 255 = none. */
    size_t owner_capacity;
    uint32_t id_percent;
    uint32_t local_percent;
    uint32_t odd_percent;
    bool odd_more;
    uint32_t many_percent;
    bool ids_lag;
    uint32_t filler_ttl_ms; /* So that a step of the clocks leaves a backlog to purge; 0 = none. */
    uint32_t ttl_max_ms;    /* Of keys that expire; 0 = none do. */
    uint32_t ttl_read_percent; /* Of what is asked of them. */
    uint32_t class_count;
    uint32_t class_weight[WORKLOAD_CLASSES];
    char keys[WORKLOAD_CLASSES][WORKLOAD_KEYS_MAX][WORKLOAD_KEY_SIZE];
    /* A value recently written to each register, for SET IFEQ; those that expire come behind. */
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
/* The closing read of the key number `key` (< workload_key_count). */
void workload_closing(const struct workload *workload, struct operation *out, uint32_t key);
uint32_t workload_key_count(const struct workload *workload);
/* The command, as an array of bulk strings. */
void operation_encode(const struct operation *operation, struct buf *out);

struct answer {
    enum history_outcome outcome;
    bool absent;
    bool is_never;        /* Q.OUTCOME: it has not happened, and never will. */
    bool expired;         /* REQIDEXPIRED, for some keys at least: this id is of no more use. */
    struct bytes result;  /* Borrowed from the reply or `digits`. */
    struct bytes version; /* Borrowed from the reply; of a read that asked for it. */
    uint8_t digits[20];
};

/* What a reply means. False when no reply of this kind may come for this operation. */
bool operation_answer(const struct operation *operation,
                      const struct resp_reply *reply,
                      struct answer *out);
/* True when this value was drawn for that register. */
bool workload_wrote(const struct workload *workload, const char *key, struct bytes value);
/* The key's number for workload_closing. */
uint32_t workload_key(const struct workload *workload, const char *key);
/* False for what no history holds, and for what it holds in parts (sim/workload/multi_key). */
bool operation_is_checked(const struct operation *operation);
/* True when it may change something that histories judge. */
bool operation_writes(const struct operation *operation);
/* The command's name, for traces and reports. */
const char *operation_name(const struct operation *operation);

#endif
