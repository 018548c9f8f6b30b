/* Internal declarations of a workspace, the coordinator's cache of the rows that a cross-shard
 * transaction runs on: its keys and pages, and the storage engine over them.
 *
 * A *run* is one execution of the request. It *misses* a key or page that is not loaded, and a
 * *want* records a lookup that missed a page.
 */
#ifndef Q_DB_CROSS_SHARD_WORKSPACE_PRIVATE_H
#define Q_DB_CROSS_SHARD_WORKSPACE_PRIVATE_H

#include "db/cross_shard/workspace.h"
#include "db/machine/machine_private.h"

/* The group id of the workspace's state machine; any id but that of the cluster map would do. */
#define WORKSPACE_GROUP 1
/* The ids of collections are local to their shards. In a workspace, a loaded collection's id is the
 * number of its key, from 1, and a new collection's id is above this value. */
#define WORKSPACE_NEW_IDS ((uint64_t)1 << 32)
/* Marks a provisional version, which is later replaced by the grant timestamp of the key's shard.
 * No real timestamp has this bit. */
#define WORKSPACE_PROVISIONAL ((hlc_time)1 << 62)

/* A log entry with an id evicts up to eight old ids (ids_evict.c), which must outpace the ids that
 * it adds. */
#define IDS_PER_ENTRY 6

/* What one run has done with the pages of a collection. */
struct page_use {
    uint32_t run;
    size_t read_bytes;
    size_t first_want; /* 0 = no page was missed. */
    size_t last_want;
    struct workspace_key *next_wanting; /* Next in its shard's `wanting` list. */
};

struct workspace_key {
    struct hash_entry link;
    struct bytes name;
    struct workspace_shard *shard;
    struct workspace_key *next; /* The next key of the same shard. */
    size_t number;
    bool is_loaded;
    bool keeps_pages; /* After a run: the key's collection is still in the same shard. */
    struct bytes row; /* Empty = the key is absent. */
    struct bytes id_row;
    struct value_header header;
    uint64_t stored_id;
    size_t page_bytes;  /* Bytes of the loaded pages. */
    size_t fetch_count; /* Number of rounds that have fetched pages of this key. */
    struct page_use use;
    /* For a group of commands, by the members so far. */
    uint32_t command_count;
    bool has_shown_version;
    bool has_new_entry;
};

/* A page that is loaded, or that a loaded one refers to. */
struct workspace_page {
    struct hash_entry link;
    struct workspace_key *key;
    uint64_t number;
    struct bytes bytes; /* Empty = not loaded. */
    /* The children of one parent form an array; `place` is this page's index in it. */
    uint32_t place;
    uint32_t sibling_count;
    uint64_t first_rank; /* Rank of the page's first entry in the stored tree. */
    uint64_t entry_count;
    uint32_t run;        /* The last run that has read or missed this page. */
    uint16_t want_count; /* Wants for this page in that run. */
    uint8_t tree;
    uint8_t level;
};

struct workspace_engine {
    struct engine engine;
    struct engine_ops ops;
    struct workspace *workspace;
    size_t id_search_from;
};

/* A storage key, taken apart. */
struct row_name {
    enum space space;
    struct bytes text; /* The key, or the request id. */
    uint64_t id;       /* For a page: the id of its collection. */
    uint64_t number;   /* A page's number, or the slot of a request id. */
};

struct row_name workspace_row_name(struct bytes storage_key);

/* Decodes the workspace's request into its `args`. */
struct request workspace_request(const struct workspace *workspace);
/* Runs `request` on the evaluation's machine, and appends to the workspace's reply. */
int workspace_execute(struct workspace *workspace,
                      struct evaluation *evaluation,
                      const struct request *request);
/* Whether the run has met a key or a page that is not loaded. */
static inline bool workspace_has_missed(const struct workspace *workspace)
{
    return workspace->trial.miss_count > 0;
}

/* Returns the key called `name`, adding it as not loaded if it is new. A run has only one keyspace,
 * so it knows the key of a destination by an alias, which workspace_request puts in its place. */
struct workspace_key *workspace_key_of(struct workspace *workspace, struct bytes name);
/* In this engine, reading a page that is not loaded fails with Q_EAGAIN. A key that is not loaded
 * appears absent, so that one run can find many such keys. */
void workspace_engine_init(struct workspace_engine *engine, struct workspace *workspace);
/* Returns a copy of an answer that lives as long as the shard's rows. */
struct bytes workspace_keep(struct workspace_shard *shard, struct bytes answer);
/* Adds a list of pages, parents first, that points into a result of workspace_keep. Returns false
 * if it is malformed. */
bool workspace_add_pages(struct workspace_key *key, struct bytes pages);
/* Sets the iterator functions. An iterator finds only keys, each with its value header alone, and
 * fails with Q_EAGAIN at a position that some shard has not listed. */
void workspace_add_iterators(struct engine_ops *ops);
void workspace_forget_listing(struct workspace *workspace);
/* Returns the next key in a hash slot, searching from index *from and wrapping around; NULL = there
 * is none. */
struct workspace_key *workspace_key_in_slot(const struct workspace *workspace,
                                            uint16_t slot,
                                            size_t *from);
/* Turns what the machine has written into the shards' write sets, which may miss further pages.
 * `held_ms` is the shard's expiry_held_ms before the run. Returns Q_OK, Q_EAGAIN, Q_ETOOBIG or
 * Q_ECORRUPT. */
int workspace_collect(struct workspace *workspace, struct machine *machine, uint64_t held_ms);

/* ---- workspace_time.c ---- */

/* Records that the shard has just sent a row with `version`; 0 = an absent key, or the shard's
 * first answer. */
void workspace_note_time(struct workspace *workspace,
                         const struct workspace_shard *shard,
                         hlc_time version);
/* Sets the time and the hold on expiry in `meta`. Returns RUN_COMPLETE if the request can run at
 * that time. */
enum run_result workspace_choose_time(struct workspace *workspace, struct shard_meta *meta);

/* ---- workspace_fetch.c ---- */

void workspace_forget_wants(struct workspace *workspace);
/* Records that the run reads the page, which may not be loaded. */
void workspace_note_page(struct workspace *workspace, struct workspace_page *page);
/* The `note_lookup` callback of struct trial. */
void workspace_note_lookup(struct engine *engine, struct bytes key, uint64_t rank);

/* ---- workspace_transfer.c; `transfers` may be NULL ---- */

void transfers_free(struct transfers *transfers);
/* Returns the size of the parts in transit. */
size_t transfers_bytes(const struct transfers *transfers);
/* Returns the key whose stored pages the collection `id` uses; NULL = the collection is new. */
struct workspace_key *workspace_source_of(const struct workspace *workspace, uint64_t id);
/* Whether the collection goes to another shard by a transfer, and not in a write set. */
bool workspace_is_large(const struct workspace *workspace, uint64_t id);
/* The `clone` callback of struct trial. */
uint64_t workspace_clone(struct machine *machine, uint64_t id);
/* Finds or adds a transfer that this run has not used yet. *out_staged_id, the collection's id in
 * the target, is valid once the run is RUN_COMPLETE. Returns Q_OK or Q_ETOOBIG. */
int workspace_use_transfer(struct workspace *workspace,
                           uint64_t id,
                           struct workspace_shard *target,
                           uint64_t *out_staged_id);
/* For a run that missed no key or page: returns RUN_COMPLETE if its transfers are finished too, or
 * else the result that says what they need. */
enum run_result workspace_check_transfers(const struct workspace *workspace);

#endif
