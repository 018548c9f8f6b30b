/* The workspace of a cross-shard transaction: the rows of its keys, gathered from their shards by
 * the coordinator, on which its request runs.
 *
 * The request runs unchanged in a state machine of its own, whose storage engine is this cache. A
 * *run* that meets a key or a page that is not loaded yet (a *miss*) is discarded, and names what
 * it needs. A run that needs nothing yields the reply, and a write set for each shard. A *place* is
 * a key's position in scan order (db/machine/keys.h).
 */
#ifndef Q_DB_CROSS_SHARD_WORKSPACE_H
#define Q_DB_CROSS_SHARD_WORKSPACE_H

#include "base/os/hash_table.h"
#include "db/cross_shard/messages.h"
#include "db/machine/trial.h"
#include "db/script/evaluate.h"

/* Size limit of the rows that one transaction reads. */
#define WORKSPACE_BYTES_MAX ((size_t)128 * 1024 * 1024)

/* The part of a transaction in one shard. */
struct workspace_shard {
    group_id group;
    struct shard_state state;
    bool is_loaded;                /* `state` is that of a read or a grant that still holds. */
    bool skips_lock;               /* The home of a group of commands, which needs no ACQUIRE. */
    bool is_hidden;                /* Input: DBSIZE and a flush leave the shard out. */
    bool is_foreign;               /* Input: of another keyspace; only a flush touches it. */
    struct buf writes;             /* After a complete run: the shard's write set. */
    struct bytes oldest_id;        /* Among the request ids of its commands; borrowed. */
    struct workspace_key *wanting; /* List of the keys whose pages the last run has missed. */

    /* For the coordinator (node/router/cross_shard/lock_wait.c). */
    struct {
        struct open_await *await; /* The unanswered AWAIT; NULL = none. */
        uint64_t asked_ms;        /* When the last ACQUIRE or AWAIT was sent. */
        uint32_t round;           /* Round of the last ACQUIRE; 0 = there was none. */
        uint32_t ahead;           /* Transactions ahead of this one in the shard's queues. */
        bool needs_round;
    } lock;

    /* Private. */
    struct workspace_key *keys; /* In the order in which they were added. */
    struct workspace_key *last_key;
    struct workspace_key *first_missing; /* The keys from here on are not loaded. */
    struct hash_table pages;
    struct workspace_key *last_wanting;
    struct workspace_block *blocks; /* Owned: the memory that rows and pages point into. */
    size_t bytes;
    struct buf listed;      /* The ranges of places whose keys are known: struct place_range. */
    uint64_t listed_due_ms; /* The earliest expiry time among the listed keys; 0 = none. */
    uint64_t last_id_ms;
    uint32_t id_rows; /* The rows that the request ids of its commands take. */
    struct buf changes;
    struct buf ids;
    struct buf events;
};

enum run_result {
    RUN_COMPLETE,
    RUN_NEEDS_KEYS,    /* Some shards have missing keys. */
    RUN_NEEDS_PAGES,   /* See workspace_ask_pages. */
    RUN_NEEDS_SHARDS,  /* The request reads or changes all keys, so all shards must be locked. */
    RUN_NEEDS_LISTING, /* See workspace_ask_listing. */
    RUN_NEEDS_WATCH,   /* See workspace_ask_watches and workspace_ask_ids. */
    RUN_NEEDS_TIME, /* Some shard's time must advance by `lag_ms`; renewing the locks shows it. */
    RUN_NEEDS_TRANSFER, /* See workspace_ask_to_stage. */
    RUN_NEEDS_MEMORY,   /* The workspace's `claim` waits for memory in the node's ledger. */
    RUN_IS_STALE,       /* The rows are inconsistent, or the run was interrupted: begin again. */
    RUN_IS_REFUSED,     /* Nothing is to be written, and `reply` has the error. */
    RUN_TOO_BIG
};

struct workspace {
    /* Inputs. */
    struct bytes request; /* Encoded; borrowed. */
    /* Borrowed; may be NULL. With a group, `request` is that of one member at a time. */
    struct workspace_group *group;
    struct bytes *args; /* Scratch for REQUEST_ARGS_MAX arguments, valid within one call. */
    group_id (*locate)(void *context, struct bytes key);
    void *context;
    uint64_t seed;                     /* Seeds the hashes of keys; clients must not know it. */
    const struct key_history *history; /* Borrowed, for its note_conflict; may be NULL. */
    struct machine_caches *caches;     /* The node's, borrowed; may be NULL. */
    struct command_memory *memory;     /* The node's, borrowed; NULL = no memory budget. */
    uint64_t shards_memory_max; /* The lowest memory limit among the shards' replicas; 0 = none. */
    ledger_claim_id claim;      /* Claim in the ledger of `memory`; 0 = cannot wait for memory. */
    uint64_t writes_granted; /* Raised bound from workspace_reserve_writes; 0 = the usual bound. */
    const struct slot_set *slots; /* As in struct evaluation. */
    struct {
        keyspace_id keyspace;    /* KEYSPACE_NONE unless the request writes to another one. */
        uint64_t value_size_max; /* Its limit, if that is lower than the source's; else 0. */
    } destination;
    bool splits_slots;   /* Shards have keys outside their slots, by prefix rules. */
    bool has_all_shards; /* All shards are locked as a whole. */
    bool has_watch_failed;
    bool has_tiny_parts; /* For tests: small collections are transferred in several parts. */

    /* Outputs. The first shard is that of the request's first key. */
    struct workspace_shard **shards; /* Owned. */
    size_t shard_count;
    struct buf reply;
    uint64_t lag_ms;
    /* The version that a write gives its first key, or of the key that a read read last. */
    hlc_time version;
    uint32_t slowest;  /* The slowest_command_number of the transaction that ran last. */
    bool is_read_only; /* The request cannot write, and needs no locks. */
    enum row_detail detail;
    bool adds_data;
    bool has_script;

    /* For the node (node/router/scripts/long_scripts.h). */
    struct long_script *long_script; /* The run that is under way, or NULL. */
    bool is_long;                    /* The last run was interrupted. */
    bool is_killed;
    bool is_out_of_memory; /* Set before a run: requests that add data get OOM. */

    /* Private. */
    struct workspace_key **keys; /* Owned. */
    size_t key_count;
    size_t key_capacity;
    struct hash_table by_name;
    struct workspace_block *blocks; /* Owned: the memory of the keys. */
    struct trial trial;
    struct buf wants; /* The lookups of this run that missed a page (workspace_fetch.c). */
    struct buf want_keys;
    size_t open_want; /* Number of the `wants` item that the last page read added; 0 = none. */
    struct transfers *transfers; /* Owned; NULL = there are none. */
    hlc_time horizon;            /* The latest time at which a shard has sent rows. */
    hlc_time time;               /* The time of the runs; 0 = the next run takes `horizon`. */
    hlc_time first_stamp;        /* The first shard's grant timestamp at the first run. */
    struct engine *listing;      /* Owned: the headers of listed keys; NULL = there are none. */
    /* First place that this run reached outside the listed ranges; KEY_PLACE_END = none. */
    uint64_t missed_place;
    uint32_t listing_count; /* Number of runs that needed more keys listed. */
    uint32_t run_count;
    uint32_t key_run_count;  /* Number of runs that missed keys. */
    uint32_t clone_count;    /* Collections cloned in this run. */
    size_t missed_count;     /* Reads of missing keys in this run. */
    bool has_lost_transfers; /* A shard was unloaded after transfers began. */
    bool has_checked_watches;
    bool has_id_rows;
};

/* Whether a command reads or writes keys that it does not name, in any shard. */
bool request_reaches_all_keys(const struct request *command);
/* Whether request_reaches_all_keys holds for the request, or for a command of its transaction.
 * `spare` has room for REQUEST_ARGS_MAX arguments. */
bool request_may_reach_all_keys(const struct request *request, struct bytes *spare);

/* Adds the keys that the request names. The caller has filled the inputs and zeroed the rest. */
void workspace_init(struct workspace *workspace);
void workspace_deinit(struct workspace *workspace);
/* For a MOVE or COPY to another keyspace, before workspace_init: returns the name of the key that
 * it writes, borrowed from the request, and adds that key in the shard `group`. That shard thus
 * decides, and a decision that is dropped with its keyspace loses no key. */
struct bytes workspace_destination_name(const struct workspace *workspace);
void workspace_add_destination(struct workspace *workspace, struct bytes name, group_id group);
/* Returns the shard's part, adding it if it is new. The pointer stays valid. */
struct workspace_shard *workspace_shard_of(struct workspace *workspace, group_id group);
/* Makes one of the shards the first, which decides. */
void workspace_make_home(struct workspace *workspace, struct workspace_shard *home);

/* Appends the list of the shard's keys that are not loaded. */
void workspace_missing_keys(const struct workspace_shard *shard, struct buf *out);
static inline bool workspace_needs_rows(const struct workspace_shard *shard)
{
    return !shard->is_loaded || shard->first_missing != NULL;
}
/* Loads the rows from the shard's ANSWER_OK to the list of workspace_missing_keys; keys beyond the
 * answer's end stay missing. Returns false if the answer is malformed, or has a key that is still
 * in the layout of release 0.1.0. */
bool workspace_load(struct workspace *workspace,
                    struct workspace_shard *shard,
                    struct bytes answer);
/* Forgets the shard's rows, and keeps its list of keys. */
void workspace_unload(struct workspace *workspace, struct workspace_shard *shard);

/* Returns the size of the loaded rows, pages and listings. */
size_t workspace_bytes(const struct workspace *workspace);
/* The limit on workspace_bytes, and the limit on the size of the write sets. Memory budgets lower
 * both. */
size_t workspace_bytes_max(const struct workspace *workspace);
size_t workspace_writes_max(const struct workspace *workspace);
/* Reserves memory for writes of `size` bytes, and raises workspace_writes_max if the node has
 * unused memory. Returns Q_OK, Q_ETOOBIG or METER_WAITS. */
int workspace_reserve_writes(struct workspace *workspace, size_t size);
void workspace_release_memory(const struct workspace *workspace);
bool workspace_is_too_big(const struct workspace *workspace);

/* Memory that runs share. Zeroed at first. */
struct workspace_scratch {
    struct notifications *notifications;
    struct machine_scratch memory;
};
void workspace_scratch_deinit(struct workspace_scratch *scratch);

/* Runs the request. All shards must be loaded. For a script, `evaluation` has the sandbox and the
 * host. */
enum run_result workspace_run(struct workspace *workspace,
                              struct evaluation *evaluation,
                              struct workspace_scratch *scratch);

/* Builds a request for the pages that the last run missed in a shard, from `key` on in the shard's
 * `wanting` list, and for pages that the next run may need. The request borrows from `arg` and
 * `room`. */
void workspace_ask_pages(const struct workspace *workspace,
                         struct workspace_key *key,
                         struct request *out_request,
                         struct bytes *arg,
                         struct buf *room);
struct workspace_shard *workspace_key_shard(const struct workspace_key *key);
/* Loads the pages from the ANSWER_OK to a request of workspace_ask_pages. Returns false if it is
 * malformed. */
bool workspace_load_pages(struct workspace *workspace,
                          struct workspace_key *key,
                          struct bytes answer);

/* A *transfer* moves a large collection between shards in parts. Each step first stages the last
 * part at the target shard (workspace_ask_to_stage), and then reads the next part from the source
 * (workspace_ask_part). Each function returns the shard to ask, or NULL. The caller has put the
 * attempt id into the first argument of STAGE_PAGES. */
struct workspace_shard *workspace_ask_to_stage(struct workspace *workspace,
                                               struct request *out_request,
                                               struct bytes args[2]);
struct workspace_shard *workspace_ask_part(struct workspace *workspace,
                                           struct request *out_request,
                                           struct bytes args[1],
                                           struct buf *room);
/* These two take the ANSWER_OK to workspace_ask_to_stage and to workspace_ask_part, respectively.
 * They return false if the attempt must begin again. */
bool workspace_note_staged(struct workspace *workspace, struct bytes answer);
bool workspace_load_part(struct workspace *workspace, struct bytes answer);
/* Whether parts are still to be read or staged. */
bool workspace_is_transferring(const struct workspace *workspace);
/* Doubles or halves the size of later parts, within bounds. */
void workspace_resize_parts(struct workspace *workspace, bool grows);

/* Builds the LIST_KEYS for the place that the last run missed. Returns false if the shard has
 * listed that place already. */
bool workspace_ask_listing(const struct workspace *workspace,
                           const struct workspace_shard *shard,
                           struct request *out_request);
bool workspace_load_listing(struct workspace *workspace,
                            struct workspace_shard *shard,
                            struct bytes answer);

/* Appends the key list for a VALIDATE of all keys read from the shard. Returns the earliest time at
 * which one of them, or a field, expires; 0 = never. */
uint64_t workspace_list_reads(const struct workspace_shard *shard, struct buf *out);
/* Appends the list for a VALIDATE of the shard's keys that were watched as absent. */
void workspace_ask_watches(struct workspace *workspace,
                           const struct workspace_shard *shard,
                           struct buf *out);

#endif
