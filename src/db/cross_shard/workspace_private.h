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

/* The most that a prefetched page adds to an answer. A larger one is fetched when a run needs it.
 */
#define PREFETCH_PAGE_BYTES ((size_t)8 * 1024)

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
    uint32_t miss_count;               /* Of pages, ... */
    uint32_t scan_count;               /* ... and of those next to a loaded one. */
    struct workspace_page *prefetched; /* Its pages that are to be prefetched, as a list. */
    struct workspace_key *next_prefetched;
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
    struct workspace_page *next_prefetched;
    bool is_prefetched; /* That is tried once. */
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

/* Adds it, as missing, if it is new. */
struct workspace_key *workspace_key_of(struct workspace *workspace, struct bytes name);
/* The read of a missing page fails with Q_EAGAIN. A missing key is absent, so that one run can find
 * many. */
void workspace_engine_init(struct workspace_engine *engine, struct workspace *workspace);
/* Lists a missing page for workspace_ask_prefetch. */
void workspace_add_prefetch(struct workspace *workspace, struct workspace_page *page);
/* Sets the iterator functions. An iterator finds only keys, each with its header alone, and fails
 * with Q_EAGAIN at a place that some shard has not listed. */
void workspace_add_iterators(struct engine_ops *ops);
void workspace_forget_listing(struct workspace *workspace);
/* The next key in a hash slot from index *from on, round the end; NULL = there is none. */
struct workspace_key *workspace_key_in_slot(const struct workspace *workspace,
                                            uint16_t slot,
                                            size_t *from);
/* Turns what the machine has written into the shards' write sets. Q_OK; Q_EAGAIN: a page is
 * missing; Q_ETOOBIG; or Q_ECORRUPT. `held_ms` was the hold on expiry before the run. */
int workspace_collect(struct workspace *workspace, struct machine *machine, uint64_t held_ms);

#endif
