/* Runs the scripts of a request against a state machine, without changing it.
 *
 * A write request (OP_SCRIPT, or OP_EXEC) yields the OP_EFFECTS entry that is logged instead of it
 * (db/script/effects.h). A read request (OP_SCRIPT_RO) yields its reply.
 */
#ifndef Q_DB_SCRIPT_EVALUATE_H
#define Q_DB_SCRIPT_EVALUATE_H

#include "db/machine/machine.h"
#include "db/script/effects.h"
#include "db/script/lua/sandbox.h"

/* The arguments of OP_SCRIPT and OP_SCRIPT_RO. Keys and other arguments follow; b = a random seed.
 */
enum {
    SCRIPT_ARG_SHA, /* For FCALL: the library's SHA-1, followed by the function's name. */
    SCRIPT_ARG_BODY,
    /* The next three are the caller's ACL. Each is empty if it allows all, else words that each end
     * in a space. */
    SCRIPT_ARG_COMMANDS, /* Allowed or denied commands, and databases: docs/formats/storage.md. */
    SCRIPT_ARG_KEY_PATTERNS,
    SCRIPT_ARG_CHANNEL_PATTERNS,
    SCRIPT_ARG_KEY_COUNT,
    SCRIPT_ARG_KEYS
};

/* Flags in `a` of those operations. */
#define SCRIPT_BY_HASH       1  /* The body is empty; the node that runs it finds the text. */
#define SCRIPT_TRACES_CALLS  2  /* The reply is to hold the script's calls, for MONITOR. */
#define SCRIPT_NO_WRITES     4  /* The function was registered with the flag no-writes. */
#define SCRIPT_ALLOWS_OOM    8  /* The function was registered with the flag allow-oom. */
#define SCRIPT_OUT_OF_MEMORY 16 /* The client's node has reached `maxmemory`. */
/* The bits of `a` from this one up hold the generation of the script registry in which the front
 * end has seen the script. */
#define SCRIPT_GENERATION_SHIFT 8

/* The callbacks and settings that the node provides. */
struct evaluation_host {
    /* For a keyspace in which a script must stay within one hash slot: whether two keys are always
     * in one shard. NULL = there is no such rule. */
    bool (*are_together)(void *context, struct bytes key, struct bytes other);
    /* Whether the key is in the machine's shard. A script that names a key of another shard is
     * turned away, to be run across shards. NULL = scripts cannot run across shards. */
    bool (*is_in_shard)(void *context, struct bytes key);
    /* Whether a key that the transaction watched as absent may have existed since. */
    bool (*has_watch_failed)(void *context, const struct request *exec);
    /* For SCRIPT_BY_HASH. The text is borrowed until the evaluation ends. Returns false if the
     * script is unknown. */
    bool (*find_text)(void *context, const struct script_sha *sha, struct bytes *out_text);
    /* Appends the reply to a question about subscriptions (db/pubsub/publication.h), if the node
     * knows it. May be NULL. */
    void (*ask_audience)(void *context, struct bytes question, struct buf *reply);
    void (*log)(void *context, int level, struct bytes text);
    void *context;
    bool has_legacy_numbers;  /* See struct script_run. */
    raft_term term;           /* The term of the log entry that a write becomes. */
    uint16_t cluster_version; /* A script cannot call commands that need a later version. */
    bool has_several_shards;
    uint32_t bitmap_size_max;
    uint64_t value_size_max;
    uint64_t memory_max;   /* The lowest per-command memory limit among the replicas; 0 = none. */
    bool is_out_of_memory; /* The keyspace is over its quota, and nothing may be evicted. */
    bool is_only_database; /* The cluster has no other keyspace. */
    const struct cluster_keyspace *keyspace; /* NULL = the keyspace was dropped. */
};

/* One request. The caller fills the first four fields, and zeroes the rest. */
struct evaluation {
    struct sandbox *sandbox; /* May be NULL if the request has no script. */
    struct machine *machine; /* With an empty overlay; the request was decoded into its `args`. */
    const struct evaluation_host *host;
    bool has_all_shards;   /* The machine shows the keys of all shards of the keyspace. */
    key_visit_fn note_key; /* If set, it is called with each key of the script's commands. */
    void *note_context;
    /* With has_all_shards: the slots that commands on all keys cover (NULL = all), and the number
     * of keys that the other slots had at the start. */
    const struct slot_set *slots;
    uint64_t uncounted_keys;

    /* Results. */
    struct script_usage usage;
    bool is_cross_slot;  /* The script's commands named keys of several hash slots. */
    bool is_turned_away; /* Not run here: the reply is a redirect, and there is nothing to log. */
    /* Of evaluate_write: the request has run to its end, and its entry would hold no write and no
     * message. Nor has it met an overdue key, whose expiry only that entry would make final. */
    bool lacks_effect;
    struct buf reply;
    struct buf writes;
    struct bytes entry_args[EFFECTS_ARG_COUNT];
};

void evaluation_deinit(struct evaluation *evaluation);

/* Splits SCRIPT_ARG_SHA of a script; *out_function is empty unless it is an FCALL. Returns false if
 * it is malformed. */
bool request_script_name(const struct request *script,
                         struct script_sha *out_sha,
                         struct bytes *out_function);
/* Whether the request has a script, itself or in its transaction. */
bool request_has_script(const struct request *request);
/* request_has_script also counts a queued DBSIZE, KEYS, RANDOMKEY or SCAN, which runs as in a
 * script. This function does not. */
bool request_runs_lua(const struct request *request);
/* Whether the leader must evaluate the request, instead of logging it as it is. */
bool request_needs_evaluation(const struct request *request);

/* A script's first try is interrupted at a command after this long. */
#define SCRIPT_FIRST_SLICE_MS 50

/* Makes the machine's commands give way by the evaluation's slice, until slice_end. `plan` is
 * borrowed until then. */
void evaluation_begin_slices(struct evaluation *evaluation, struct slice_plan *plan);

/* Evaluates a write as the log entry that follows the machine's last one, with the timestamp
 * `stamp`. *out_entry borrows from the evaluation and the request. Returns Q_OK or the engine's
 * error. */
int evaluate_write(struct evaluation *evaluation,
                   const struct request *request,
                   hlc_time stamp,
                   struct request *out_entry);
/* Runs the request at the machine's time, and leaves its writes in the overlay. Returns Q_OK or the
 * engine's error. */
int evaluate_in_place(struct evaluation *evaluation,
                      const struct request *request,
                      struct buf *reply);
/* As machine_read_at; the reply is in the evaluation. */
int evaluate_read(struct evaluation *evaluation,
                  const struct request *request,
                  uint64_t now_ms,
                  uint64_t *out_due_ms);

#endif
