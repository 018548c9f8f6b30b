/* Checks a shard's rows at the end of a run, after finishing its background work. The shard must
 * have no unreferenced row, no missing page and no key in the old layout. Its key count must be
 * right, and its expiry index must have a row for each expiry time of a key. */
#include "sim/audit/layout.h"

#include "base/check.h"
#include "base/err.h"
#include "db/collection/rows.h"
#include "db/types/hash/field_expiry.h"
#include "sim/world/world.h"

#define ENTRIES_MAX 100000

struct census {
    uint64_t rows[SPACE_END];
    uint64_t pages; /* Pages that keys refer to. */
    uint64_t old_keys;
    uint64_t expiring_keys;
    uint64_t expiring_hashes; /* Hashes with expiring fields. */
    bool has_untimed_fields;  /* A hash's header and trees disagree on whether fields expire. */
    bool is_broken;
};

static void finish_maintenance(struct machine *machine)
{
    uint8_t payload[16];
    struct writer w = writer_of(payload, sizeof payload);
    request_encode(&(struct request){.op = OP_MAINTAIN}, &w);
    struct buf reply = {0};
    for (int i = 0; i < ENTRIES_MAX && machine_needs_maintenance(machine); i++) {
        const struct raft_entry entry = {.term = machine->meta.applied_term,
                                         .hlc = machine->meta.shard_time + 1,
                                         .kind = RAFT_ENTRY_COMMAND,
                                         .payload = bytes_of(payload, writer_size(&w))};
        buf_clear(&reply);
        Q_CHECK(machine_apply(machine, machine->meta.applied_index + 1, &entry, &reply) == Q_OK);
    }
    Q_CHECK(machine_commit(machine) == Q_OK);
    buf_deinit(&reply);
}

static void count_page(void *context, uint64_t number, struct bytes row)
{
    (void)number;
    (void)row;
    ((struct census *)context)->pages++;
}

static void count_key(struct machine *machine, struct bytes value, struct census *census)
{
    struct reader r = reader_of(value);
    struct value_header header;
    value_header_read(&r, &header);
    census->old_keys += value_has_elements(header.type);
    census->expiring_keys += header.expires_ms != 0;
    census->expiring_hashes += header.field_times.due_ms != 0;
    if (!value_is_tree(header.type)) {
        return;
    }
    struct collection collection;
    collection_open_contents(&collection, machine, read_bytes(&r, reader_left(&r)));
    census->has_untimed_fields |=
        header.type == VALUE_HASH_TREE &&
        (field_expiry_count(&collection) > 0) != (header.field_times.due_ms != 0);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        struct tree *tree = &collection.trees[i];
        for (uint64_t rank = 0; rank < tree_count(tree);) {
            rank = tree_visit_pages(tree, rank, count_page, census);
        }
    }
    census->is_broken |= collection_close(&collection) != Q_OK;
}

static struct census take_census(struct machine *machine)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, machine->group, SPACE_KEY);
    storage_key_space(&to, machine->group, SPACE_END);
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(machine->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    struct census census = {0};
    while (ops->iterator_next(iterator)) {
        const uint8_t space = ops->iterator_key(iterator).data[sizeof(group_id)];
        census.rows[space]++;
        if (space == SPACE_KEY) {
            count_key(machine, ops->iterator_value(iterator), &census);
        }
    }
    ops->iterator_free(iterator);
    return census;
}

void layout_audit(struct host *host, struct machine *machine)
{
    /* During a slot migration, parts of keys may be missing, and no key is converted to the new
     * layout. */
    if (!machine_has_trees(machine) || !migration_is_settled(&machine->ownership)) {
        return;
    }
    finish_maintenance(machine);
    const struct census census = take_census(machine);
    const char *fault = NULL;
    if (census.is_broken) {
        fault = "a collection lacks a page";
    } else if (census.rows[SPACE_PAGE] != census.pages || census.rows[SPACE_WORK] > 0) {
        fault = "pages that no collection refers to are left";
    } else if (census.old_keys > 0) {
        fault = "a key is left in the old layout";
    } else if (census.rows[SPACE_KEY] != machine->meta.layout.key_count) {
        fault = "the key count is wrong";
    } else if (census.has_untimed_fields ||
               census.rows[SPACE_EXPIRY] != census.expiring_keys + census.expiring_hashes ||
               census.expiring_keys != machine_expiring_keys(machine)) {
        fault = "the expiry index does not match the keys";
    }
    if (fault != NULL) {
        oracle_report(&host->world->oracles[machine->group], "layout", "node %u: %s", host->id,
                      fault);
    }
}
