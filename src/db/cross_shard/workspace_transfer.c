/* Transfers the large collections that a cross-shard RENAME or COPY moves or duplicates
 * (docs/decisions/0110).
 *
 * Their stored pages pass through the coordinator in parts, and are staged in the target shard
 * under the transaction's lock. The write set then has only the key's row and the pages that the
 * transaction has changed, as if the collection had always been there.
 */
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/collection/page_export.h"
#include "db/collection/rows.h"
#include "db/cross_shard/workspace_private.h"

/* A collection is large once a run has fetched this much of it. */
#define LARGE_BYTES      ((size_t)64 * 1024)
#define PART_BYTES_MIN   ((size_t)16 * 1024)
#define PART_BYTES_FIRST ((size_t)256 * 1024)
#define PART_BYTES_MAX   ((size_t)4 * 1024 * 1024)
/* Under a memory budget, a part takes at most 1/PART_SHARE of what a transaction may write. */
#define PART_SHARE 4
/* Sizes for tests that set `has_tiny_parts`. */
#define TINY_LARGE_BYTES ((size_t)2048)
#define TINY_PART_BYTES  ((size_t)6144)

/* The id of a clone: this bit, a serial number, and the number of the key that has its pages. */
#define CLONE_BIT       ((uint64_t)1 << 55)
#define KEY_NUMBER_BITS 24

struct transfer {
    const struct workspace_key *source;
    struct workspace_shard *target;
    uint64_t staged_id; /* The collection's id in the target; 0 = no part has arrived. */
    uint32_t run;       /* The last run whose writes refer to this transfer. */
};

struct part {
    struct buf pages; /* Empty = no part. */
    size_t transfer;
};

struct transfers {
    struct buf all; /* struct transfer. */
    /* Where reading continues: the index of a transfer, and a rank in one of its trees. */
    size_t reading;
    uint64_t rank;
    uint8_t tree;
    /* One part is read while the one before it is staged. */
    struct part read;
    struct part staged;
    size_t part_bytes;
};

static size_t count_of(const struct transfers *transfers)
{
    return transfers != NULL ? buf_size(&transfers->all) / sizeof(struct transfer) : 0;
}

static struct transfer *transfer_at(const struct transfers *transfers, size_t index)
{
    return (struct transfer *)(void *)transfers->all.data + index;
}

void transfers_free(struct transfers *transfers)
{
    if (transfers != NULL) {
        buf_deinit(&transfers->all);
        buf_deinit(&transfers->read.pages);
        buf_deinit(&transfers->staged.pages);
        heap_free(transfers);
    }
}

size_t transfers_bytes(const struct transfers *transfers)
{
    return transfers != NULL ? buf_size(&transfers->read.pages) + buf_size(&transfers->staged.pages)
                             : 0;
}

/* ---- during a run ---- */

struct workspace_key *workspace_source_of(const struct workspace *workspace, uint64_t id)
{
    const uint64_t number = (id & CLONE_BIT) != 0 ? id % ((uint64_t)1 << KEY_NUMBER_BITS) : id;
    return number - 1 < workspace->key_count ? workspace->keys[number - 1] : NULL;
}

bool workspace_is_large(const struct workspace *workspace, uint64_t id)
{
    const struct workspace_key *source = workspace_source_of(workspace, id);
    return source != NULL &&
           source->page_bytes > (workspace->has_tiny_parts ? TINY_LARGE_BYTES : LARGE_BYTES);
}

/* Clones a large collection: the clone shares the stored pages, and gets its own copy of the run's
 * changes to them. Returns the clone's id; 0 if the collection is not large. */
uint64_t workspace_clone(struct machine *machine, uint64_t id)
{
    struct workspace *workspace = ((struct workspace_engine *)machine->engine)->workspace;
    if (!workspace_is_large(workspace, id)) {
        return 0;
    }
    const uint64_t clone = CLONE_BIT | (uint64_t)++workspace->clone_count << KEY_NUMBER_BITS |
                           workspace_source_of(workspace, id)->number;
    struct overlay *overlay = &machine->overlay;
    const size_t count = overlay->operation_count;
    machine->work_steps += count;
    for (size_t i = 0; i < count; i++) {
        const struct engine_operation operation = overlay->operations[i];
        if (operation.kind != ENGINE_PUT || overlay->notes[i].is_replaced) {
            continue;
        }
        const struct row_name name = workspace_row_name(operation.key);
        struct reader garbage = reader_of(operation.value);
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        if (name.space == SPACE_PAGE && name.id == id) {
            overlay_put(overlay, storage_key_page(room, machine->group, clone, name.number),
                        operation.value);
        } else if (name.space == SPACE_WORK && read_u64(&garbage) == id) {
            garbage_add(machine, clone, read_bytes(&garbage, reader_left(&garbage)));
        }
    }
    return clone;
}

int workspace_use_transfer(struct workspace *workspace,
                           uint64_t id,
                           struct workspace_shard *target,
                           uint64_t *out_staged_id)
{
    if (workspace->transfers == NULL) {
        workspace->transfers = heap_alloc(sizeof *workspace->transfers);
        workspace->transfers->part_bytes = PART_BYTES_FIRST;
    }
    struct transfers *transfers = workspace->transfers;
    const struct transfer wanted = {.source = workspace_source_of(workspace, id),
                                    .target = target,
                                    .run = workspace->run_count};
    for (size_t i = 0; i < count_of(transfers); i++) {
        struct transfer *transfer = transfer_at(transfers, i);
        if (transfer->source == wanted.source && transfer->target == target &&
            transfer->run != wanted.run) {
            transfer->run = wanted.run;
            *out_staged_id = transfer->staged_id;
            return Q_OK;
        }
    }
    if (count_of(transfers) == TRANSFERS_MAX) {
        return Q_ETOOBIG;
    }
    buf_append(&transfers->all, bytes_of(&wanted, sizeof wanted));
    *out_staged_id = 0;
    return Q_OK;
}

bool workspace_is_transferring(const struct workspace *workspace)
{
    const struct transfers *transfers = workspace->transfers;
    return transfers != NULL &&
           (transfers->reading < count_of(transfers) || transfers_bytes(transfers) > 0);
}

/* A commit keeps all staged pages, so each transfer must have a key that refers to it. */
enum run_result workspace_check_transfers(const struct workspace *workspace)
{
    for (size_t i = 0; i < count_of(workspace->transfers); i++) {
        if (transfer_at(workspace->transfers, i)->run != workspace->run_count) {
            return RUN_IS_STALE;
        }
    }
    if (workspace_is_transferring(workspace)) {
        return RUN_NEEDS_TRANSFER;
    }
    Q_MARK_IF(COLLECTION_TRANSFERRED, workspace->transfers != NULL);
    return RUN_COMPLETE;
}

/* ---- the parts ---- */

/* Returns how many entries of a stored tree lie outside the key's row. */
static uint64_t paged_count(const struct workspace_key *key, uint8_t tree)
{
    struct collection collection;
    struct engine none = {0};
    collection_open_stored(&collection, &none, NULL, 0, value_of_row(key->row).contents);
    const struct tree *stored = &collection.trees[tree];
    const uint64_t count = tree_is_in_key_row(stored) ? 0 : tree_count(stored);
    (void)collection_close(&collection); /* The row was checked when it was loaded. */
    return count;
}

static void skip_finished_trees(struct transfers *transfers)
{
    while (transfers->reading < count_of(transfers) &&
           transfers->rank >=
               paged_count(transfer_at(transfers, transfers->reading)->source, transfers->tree)) {
        transfers->rank = 0;
        transfers->tree = (uint8_t)((transfers->tree + 1) % COLLECTION_TREES_MAX);
        transfers->reading += transfers->tree == 0;
    }
}

void workspace_resize_parts(struct workspace *workspace, bool grows)
{
    size_t *bytes = &workspace->transfers->part_bytes;
    if (grows ? *bytes < PART_BYTES_MAX : *bytes > PART_BYTES_MIN) {
        *bytes = grows ? *bytes * 2 : *bytes / 2;
    }
}

struct workspace_shard *workspace_ask_part(struct workspace *workspace,
                                           struct request *out_request,
                                           struct bytes args[1],
                                           struct buf *room)
{
    struct transfers *transfers = workspace->transfers;
    skip_finished_trees(transfers);
    if (transfers->reading == count_of(transfers) || buf_size(&transfers->read.pages) > 0) {
        return NULL;
    }
    const struct workspace_key *source = transfer_at(transfers, transfers->reading)->source;
    const size_t bytes =
        min_nonzero(workspace->has_tiny_parts ? TINY_PART_BYTES : transfers->part_bytes,
                    workspace_writes_max(workspace) / PART_SHARE);
    buf_append_sized(room, source->name);
    buf_append_uint(room, source->header.hlc, 8);
    const size_t start = sized_begin(room);
    page_path_write(room, &(struct page_path){.rank = transfers->rank,
                                              .read_ahead = (int32_t)bytes,
                                              .tree = transfers->tree,
                                              .level = UINT8_MAX});
    sized_end(room, start);
    args[0] = buf_bytes(room);
    *out_request =
        (struct request){.op = OP_READ_PATHS, .a = (int64_t)bytes, .args = args, .arg_count = 1};
    return source->shard;
}

bool workspace_load_part(struct workspace *workspace, struct bytes answer)
{
    struct transfers *transfers = workspace->transfers;
    struct reader r = reader_of(answer);
    const struct bytes pages = read_sized(&r);
    const uint64_t end_rank = read_u64(&r);
    if (!reader_is_done(&r) || pages.size == 0 || end_rank <= transfers->rank) {
        return false;
    }
    buf_append(&transfers->read.pages, pages);
    transfers->read.transfer = transfers->reading;
    transfers->rank = end_rank;
    skip_finished_trees(transfers);
    return true;
}

struct workspace_shard *workspace_ask_to_stage(struct workspace *workspace,
                                               struct request *out_request,
                                               struct bytes args[2])
{
    struct transfers *transfers = workspace->transfers;
    if (buf_size(&transfers->staged.pages) == 0) {
        const struct part empty = transfers->staged;
        transfers->staged = transfers->read;
        transfers->read = empty;
    }
    args[1] = buf_bytes(&transfers->staged.pages);
    *out_request = (struct request){.op = OP_STAGE_PAGES,
                                    .a = (int64_t)transfers->staged.transfer,
                                    .args = args,
                                    .arg_count = 2};
    return args[1].size > 0 ? transfer_at(transfers, transfers->staged.transfer)->target : NULL;
}

bool workspace_note_staged(struct workspace *workspace, struct bytes answer)
{
    struct part *part = &workspace->transfers->staged;
    struct transfer *transfer = transfer_at(workspace->transfers, part->transfer);
    struct reader r = reader_of(answer);
    const uint64_t id = read_u64(&r);
    /* A different id means that the earlier parts were discarded. */
    if (!reader_is_done(&r) || (transfer->staged_id != 0 && transfer->staged_id != id)) {
        return false;
    }
    transfer->staged_id = id;
    buf_clear(&part->pages);
    return true;
}
