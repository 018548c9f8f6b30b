/* The rows of a transaction's keys, gathered from their shards, on which its request runs.
 *
 * The request runs unchanged in a state machine of its own, whose storage engine is this cache. A
 * run that meets a key or a page that is not here yet is discarded, and names what it needs. A run
 * that needs nothing yields the reply, and a write set for each shard.
 */
#ifndef Q_DB_CROSS_SHARD_WORKSPACE_H
#define Q_DB_CROSS_SHARD_WORKSPACE_H

#include "base/os/hash_table.h"
#include "db/cross_shard/messages.h"
#include "db/script/evaluate.h"

/* Of the rows that one transaction reads. */
#define WORKSPACE_BYTES_MAX ((size_t)128 * 1024 * 1024)

/* The part of a transaction in one shard. */
struct workspace_shard {
    group_id group;
    struct shard_state state;
    bool is_loaded;    /* `state` is that of a read or a grant that still holds. */
    struct buf writes; /* After a complete run: its write set. */

    /* Private. */
    struct workspace_key *keys; /* In the order in which they were added. */
    struct workspace_key *last_key;
    struct workspace_key *first_missing; /* The keys from here on are not loaded. */
    struct hash_table pages;
    struct workspace_block *blocks; /* Owned: what its rows and pages point into. */
    size_t bytes;
    struct buf listed; /* The ranges of places whose keys are known: struct place_range. */
    struct buf changes;
    struct buf ids;
    struct buf events;
};

enum run_result {
    RUN_COMPLETE,
    RUN_NEEDS_KEYS,    /* Some shards have missing keys. */
    RUN_NEEDS_PAGES,   /* See workspace_ask_pages. */
    RUN_NEEDS_SHARDS,  /* It reads or changes all keys, so all shards must be locked. */
    RUN_NEEDS_LISTING, /* See workspace_ask_listing. */
    RUN_NEEDS_WATCH,   /* See workspace_ask_watches. */
    RUN_IS_STALE,      /* The rows do not fit together, or it was interrupted: it begins again. */
    RUN_TOO_BIG
};

struct workspace {
    /* In. */
    struct bytes request; /* Encoded; borrowed. */
    struct bytes *args;   /* Scratch of REQUEST_ARGS_MAX, good within one call. */
    group_id (*locate)(void *context, struct bytes key);
    void *context;
    uint64_t seed;                     /* For the hashes of keys; clients must not know it. */
    const struct key_history *history; /* Borrowed, for its note_conflict; may be NULL. */
    struct command_memory *memory;     /* Of the node, borrowed; NULL = it has no budget. */
    uint64_t shards_memory_max;        /* The lowest limit of its shards' replicas; 0 = none. */
    uint64_t writes_granted; /* By workspace_reserve_writes, above the usual bound; else 0. */
    bool has_all_shards;     /* They are locked as wholes. */
    bool has_watch_failed;

    /* Out. The first shard is that of the request's first key. */
    struct workspace_shard **shards; /* Owned. */
    size_t shard_count;
    struct buf reply;
    hlc_time version;  /* That a write gives its first key, or that a read has met last. */
    bool is_read_only; /* It cannot write, and needs no locks. */
    enum row_detail detail;
    bool adds_data;
    bool has_script;

    /* For the node (node/router/long_scripts/long_scripts.h). */
    struct long_script *long_script; /* The run that is under way, or NULL. */
    bool is_long;                    /* The last run was interrupted. */
    bool is_killed;

    /* Private. */
    struct workspace_key **keys; /* Owned. */
    size_t key_count;
    size_t key_capacity;
    struct hash_table by_name;
    struct workspace_block *blocks; /* Owned: the keys. */
    struct workspace_page *missed_page;
    struct workspace_key *prefetched; /* The keys that have pages to be prefetched, as a list. */
    size_t probed_count;    /* Commands of its transaction that have nothing left to prefetch. */
    struct engine *listing; /* Owned: the headers of listed keys; NULL = there are none. */
    uint64_t missed_place;  /* Where this run has left them; KEY_PLACE_END = it has not. */
    uint32_t listing_count; /* Runs that did. */
    size_t missed_count;    /* Reads of missing keys in this run. */
    bool has_checked_watches;
    bool has_id_rows;
};

/* Whether a command reads or writes keys that it does not name, in any shard. */
bool request_reaches_all_keys(const struct request *command);
/* The same, or it is a sound transaction with such a command. `spare` has REQUEST_ARGS_MAX. */
bool request_may_reach_all_keys(const struct request *request, struct bytes *spare);

/* Adds the keys that the request names. The caller has filled the inputs and zeroed the rest. */
void workspace_init(struct workspace *workspace);
void workspace_deinit(struct workspace *workspace);
/* Adds the shard if it is new. It stays at its address. */
struct workspace_shard *workspace_shard_of(struct workspace *workspace, group_id group);

/* Appends the list of its keys that are not loaded. */
void workspace_missing_keys(const struct workspace_shard *shard, struct buf *out);
static inline bool workspace_needs_rows(const struct workspace_shard *shard)
{
    return !shard->is_loaded || shard->first_missing != NULL;
}
/* Takes the ANSWER_OK to that list; keys beyond its end stay missing. False: it is malformed, or
 * has a key that is not converted. */
bool workspace_load(struct workspace *workspace,
                    struct workspace_shard *shard,
                    struct bytes answer);
/* Forgets its rows, and keeps its keys. */
void workspace_unload(struct workspace *workspace, struct workspace_shard *shard);

/* Of its rows, pages and listings. */
size_t workspace_bytes(const struct workspace *workspace);
/* The limits on those, and on its write sets. Memory budgets lower both. */
size_t workspace_bytes_max(const struct workspace *workspace);
size_t workspace_writes_max(const struct workspace *workspace);
/* Makes room for writes of `size` bytes, and raises that bound if the node has unused memory.
 * False: they do not fit. */
bool workspace_reserve_writes(struct workspace *workspace, size_t size);
bool workspace_is_too_big(const struct workspace *workspace);

/* Memory that runs share. Zeroed at first. */
struct workspace_scratch {
    struct notifications *notifications;
    struct machine_scratch memory;
};
void workspace_scratch_deinit(struct workspace_scratch *scratch);

/* All shards are loaded. For a script, `evaluation` has the sandbox and the host. */
enum run_result workspace_run(struct workspace *workspace,
                              struct evaluation *evaluation,
                              struct workspace_scratch *scratch);

/* The READ_PAGES for the page that the last run missed, and for those that it may need next. It
 * borrows from `args` and `room`. Returns the shard to ask. */
struct workspace_shard *workspace_ask_pages(struct workspace *workspace,
                                            struct request *out_request,
                                            struct bytes args[2],
                                            struct buf *room);
bool workspace_load_pages(struct workspace *workspace,
                          struct workspace_shard *shard,
                          struct bytes answer);
/* As workspace_ask_pages, for the next key with pages that later commands of the transaction will
 * miss. NULL = there are no more; call it until then. The key stays at its address. */
struct workspace_key *workspace_ask_prefetch(struct workspace *workspace,
                                             struct request *out_request,
                                             struct bytes args[2],
                                             struct buf *room);
struct workspace_shard *workspace_key_shard(const struct workspace_key *key);
/* False: the answer is malformed. */
bool workspace_load_prefetch(struct workspace_key *key, struct bytes answer);

/* The LIST_KEYS for the place that the last run missed. False: the shard has listed it already. */
bool workspace_ask_listing(const struct workspace *workspace,
                           const struct workspace_shard *shard,
                           struct request *out_request);
bool workspace_load_listing(struct workspace *workspace,
                            struct workspace_shard *shard,
                            struct bytes answer);

/* Appends the list for a VALIDATE of all keys of the shard. Returns the earliest time at which one
 * of them, or a field, expires; 0 = never. */
uint64_t workspace_list_reads(const struct workspace_shard *shard, struct buf *out);
/* Appends the list for a VALIDATE of the shard's keys that were watched as absent. */
void workspace_ask_watches(struct workspace *workspace,
                           const struct workspace_shard *shard,
                           struct buf *out);

#endif
