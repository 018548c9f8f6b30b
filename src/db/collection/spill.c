/* Builds a large collection in bounded memory by *spilling*: writing its pages to the engine early.
 *
 * The pages are under a new id, to which no key refers until the log entry's writes are committed.
 * The engine holds the writes of all earlier entries, so after a crash the same entry is applied
 * next, and writes the same pages again. The moments of spilling decide the page numbers, so they
 * must be the same on all replicas.
 *
 * An entry's first try is part of a batch, and writes nothing to the engine: it is interrupted
 * where it would spill (db/machine/slice.h).
 */
#include "base/err.h"
#include "base/mark.h"
#include "db/collection/private.h"
#include "db/machine/memory/long_entry.h"

/* Pages are spilled once they take SPILL_BYTES, or 1/SPILL_PART of the memory limit if that is
 * less. */
#define SPILL_BYTES ((uint64_t)8 * 1024 * 1024)
#define SPILL_PART  8
/* Replaces SPILL_BYTES in collection_spill_rest when tests use tiny pages. */
#define SPILL_BYTES_IN_TESTS 4096
/* After a spill, a collection that is filled in order reloads only one path of each tree: at most
 * this many pages. */
#define ORDERED_LOADS_MAX UINT64_C(32)
/* The most page loads; bounds the time to fill a collection in random order. */
#define LOADS_MAX ((uint64_t)1 << 21)

static bool is_due(const struct collection *collection)
{
    const uint64_t limit = collection->meter->shared_limit;
    const bool is_ordered = collection->load_count <= ORDERED_LOADS_MAX * collection->spill_count;
    return (limit != 0 || collection->always_spills) &&
           collection->charged > min_nonzero(SPILL_BYTES, limit / SPILL_PART) &&
           (is_ordered || meter_used(collection->machine) > limit / 4 * 3);
}

static bool is_root(const struct collection *collection, const struct page *page)
{
    bool is_found = false;
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        is_found |= collection->trees[i].root == page;
    }
    return is_found;
}

static void keep_only_roots(struct collection *collection)
{
    uint64_t kept = 0;
    for (struct list *link = collection->pages.next; link != &collection->pages;) {
        struct page *page = LIST_ITEM(link, struct page, link);
        link = link->next;
        if (is_root(collection, page)) {
            page_end_use(page);
            kept += page->charged;
        } else {
            collection_drop_page(collection, page);
        }
    }
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        collection->trees[i].leaf = NULL;
        collection->trees[i].lent = NULL;
        collection->trees[i].passing = NULL;
    }
    collection_refund(collection, collection->charged - kept);
}

static void note_result(struct meter *meter, int err)
{
    if (err != Q_OK) {
        meter->engine_err = err;
        meter->is_exceeded = true;
    }
}

void collection_spill(struct collection *collection)
{
    struct meter *meter = collection->meter;
    if (meter == NULL || !meter->may_spill || !collection->replaces || !is_due(collection)) {
        return;
    }
    /* A speculative run writes to an engine in memory, so spilling would free nothing. */
    if (collection->machine->is_speculative) {
        meter->engine_err = Q_ENOMEM;
    }
    meter->is_exceeded |= collection->machine->is_speculative || collection->load_count > LOADS_MAX;
    if (!collection_fits(collection)) {
        return;
    }
    if (slice_is_first_try(&collection->machine->slice)) {
        Q_MARK(ENTRY_WOULD_SPILL);
        slice_interrupt(&collection->machine->slice);
        return;
    }
    Q_MARK(COLLECTION_SPILLS);
    collection->spill_count++;
    collection_write_trees(collection);
    keep_only_roots(collection);
    if (meter->long_entry != NULL && meter->engine_err == Q_OK) {
        note_result(meter, long_entry_yield_grant(meter->long_entry));
    }
}

void collection_spill_rest(struct collection *collection)
{
    const struct meter *meter = collection->meter;
    const uint64_t least = collection->machine->purge_max > 0 ? SPILL_BYTES_IN_TESTS : SPILL_BYTES;
    /* Under a memory limit the rows in the overlay count toward it. Spilling them would let a
     * command pass that replicas of earlier releases refuse. */
    if (meter != NULL && meter->may_spill && meter->long_entry != NULL &&
        meter->shared_limit == 0 && collection->charged > least) {
        collection->spill_count++;
    }
}

void collection_write_spilled(struct collection *collection, struct bytes key, struct bytes page)
{
    const struct engine_operation put = {ENGINE_PUT, key, page};
    int err = collection->machine->slice.is_interrupted ? SLICE_INTERRUPTED
                                                        : collection->meter->engine_err;
    err = err == Q_OK ? collection->engine->ops->write(collection->engine, &put, 1) : err;
    collection->meter->spilled_id = collection->id;
    if (err == Q_OK && collection->meter->long_entry != NULL) {
        err = long_entry_pause(collection->meter->long_entry, page.size);
    }
    note_result(collection->meter, err);
}

int collection_delete_spilled(struct machine *machine, uint64_t id)
{
    /* The entry was cancelled, perhaps for a snapshot that has a collection of this id. */
    if (machine->slice.is_interrupted) {
        return SLICE_INTERRUPTED;
    }
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    const struct engine_operation deletion = {
        ENGINE_DELETE_RANGE, storage_key_page(rooms[0], machine->group, id, 0),
        storage_key_page(rooms[1], machine->group, id, UINT64_MAX)};
    return machine->engine->ops->write(machine->engine, &deletion, 1);
}

int collection_recover_spill(struct machine *machine)
{
    if (!machine_has_trees(machine)) {
        return Q_OK;
    }
    const uint64_t id = machine->meta.layout.last_id + 1;
    uint8_t room[STORAGE_KEY_PAGE_SIZE];
    struct engine_value first;
    const int err =
        engine_get(machine->engine, storage_key_page(room, machine->group, id, 1), &first);
    if (err == Q_OK) {
        engine_value_release(machine->engine, &first);
        /* If the engine refuses writes, the pages stay until their log entry overwrites them. */
        (void)collection_delete_spilled(machine, id);
    }
    return err == Q_ENOTFOUND ? Q_OK : err;
}
