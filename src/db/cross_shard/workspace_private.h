/* What the files of a workspace share: its keys and pages, and the engine over them. */
#ifndef Q_DB_CROSS_SHARD_WORKSPACE_PRIVATE_H
#define Q_DB_CROSS_SHARD_WORKSPACE_PRIVATE_H

#include "db/cross_shard/workspace.h"
#include "db/machine/machine_private.h"

/* Any group but that of the cluster map. */
#define WORKSPACE_GROUP 1
/* The ids of collections are local to their shards. In a workspace, a loaded collection has the
 * number of its key, from 1, and a new one a number above this. */
#define WORKSPACE_NEW_IDS ((uint64_t)1 << 32)
/* In a version that stands for the stamp of the key's shard. No stamp has this bit. */
#define WORKSPACE_PROVISIONAL ((hlc_time)1 << 62)

/* What one run has done with the pages of a collection. */
struct page_use {
    uint32_t run;
    size_t read_bytes;
    size_t first_want; /* 0 = it has missed none. */
    size_t last_want;
    struct workspace_key *next_wanting; /* Of its shard. */
};

struct workspace_key {
    struct hash_entry link;
    struct bytes name;
    struct workspace_shard *shard;
    struct workspace_key *next; /* Of its shard. */
    size_t number;
    bool is_loaded;
    bool keeps_pages; /* After a run: its collection is still in its shard. */
    struct bytes row; /* Empty = it is absent. */
    struct bytes id_row;
    struct value_header header;
    uint64_t stored_id;
    size_t page_bytes;  /* That are loaded. */
    size_t fetch_count; /* Rounds that have fetched some. */
    struct page_use use;
};

/* A page that is loaded, or that a loaded one refers to. */
struct workspace_page {
    struct hash_entry link;
    struct workspace_key *key;
    uint64_t number;
    struct bytes bytes; /* Empty = it is not loaded. */
    /* The children of one parent are an array. */
    uint32_t place;
    uint32_t sibling_count;
    uint64_t first_rank; /* In the stored tree. */
    uint64_t entry_count;
    uint32_t run;        /* The last one that has read or missed it. */
    uint16_t want_count; /* In that run. */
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
    uint64_t id;       /* Of a page's collection. */
    uint64_t number;   /* Of a page, or the slot of a request id. */
};

struct row_name workspace_row_name(struct bytes storage_key);

/* Decodes the workspace's request into its `args`. */
struct request workspace_request(const struct workspace *workspace);
bool request_watches_absent_keys(const struct request *request);
/* Runs that request on the evaluation's machine, and appends to the workspace's reply. */
int workspace_execute(struct workspace *workspace,
                      struct evaluation *evaluation,
                      const struct request *request);
/* Whether the run has met a key or a page that is not loaded. */
static inline bool workspace_has_missed(const struct workspace *workspace)
{
    return workspace->trial.miss_count > 0;
}

/* Adds it, as missing, if it is new. */
struct workspace_key *workspace_key_of(struct workspace *workspace, struct bytes name);
/* The read of a missing page fails with Q_EAGAIN. A missing key is absent, so that one run can find
 * many. */
void workspace_engine_init(struct workspace_engine *engine, struct workspace *workspace);
/* Copies an answer, to live as long as the shard's rows. */
struct bytes workspace_keep(struct workspace_shard *shard, struct bytes answer);
/* Takes a kept list of pages, parents first. False: it is malformed. */
bool workspace_add_pages(struct workspace_key *key, struct bytes pages);
/* Sets the iterator functions. An iterator finds only keys, each with its header alone, and fails
 * with Q_EAGAIN at a place that some shard has not listed. */
void workspace_add_iterators(struct engine_ops *ops);
void workspace_forget_listing(struct workspace *workspace);
/* The next key in a hash slot from index *from on, round the end; NULL = there is none. */
struct workspace_key *workspace_key_in_slot(const struct workspace *workspace,
                                            uint16_t slot,
                                            size_t *from);
/* Turns what the machine has written into the shards' write sets. It may miss pages. Q_OK,
 * Q_EAGAIN, Q_ETOOBIG or Q_ECORRUPT. `held_ms` was the hold on expiry before the run. */
int workspace_collect(struct workspace *workspace, struct machine *machine, uint64_t held_ms);

/* ---- workspace_time.c ---- */

/* The shard has just sent a row with that version; 0 = an absent key, or its first answer. */
void workspace_note_time(struct workspace *workspace,
                         const struct workspace_shard *shard,
                         hlc_time version);
/* Sets the time and the hold on expiry. RUN_COMPLETE if the request can run at that time. */
enum run_result workspace_choose_time(struct workspace *workspace, struct shard_meta *meta);

/* ---- workspace_fetch.c ---- */

void workspace_forget_wants(struct workspace *workspace);
/* The run reads the page, which may be missing. */
void workspace_note_page(struct workspace *workspace, struct workspace_page *page);
/* For struct trial. */
void workspace_note_lookup(struct engine *engine, struct bytes key, uint64_t rank);

/* ---- workspace_transfer.c; `transfers` may be NULL ---- */

void transfers_free(struct transfers *transfers);
/* Of the parts on their way. */
size_t transfers_bytes(const struct transfers *transfers);
/* The key whose stored pages a collection has; NULL = it is new. */
struct workspace_key *workspace_source_of(const struct workspace *workspace, uint64_t id);
/* Whether the collection goes to another shard by a transfer, and not in a write set. */
bool workspace_is_large(const struct workspace *workspace, uint64_t id);
/* For struct trial. */
uint64_t workspace_clone(struct machine *machine, uint64_t id);
/* Finds or adds a transfer that this run has not used yet. Its id in the target is valid once the
 * run is RUN_COMPLETE. Q_OK or Q_ETOOBIG. */
int workspace_use_transfer(struct workspace *workspace,
                           uint64_t id,
                           struct workspace_shard *target,
                           uint64_t *out_staged_id);
/* The result of a run that lacks nothing else. */
enum run_result workspace_check_transfers(const struct workspace *workspace);

#endif
