#include "node/leaderless/inspect/key_copy.h"

#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/leaderless/time/time_lead.h"

static struct key_copy describe_record(const struct leaderless_shards *shards,
                                       const struct leaderless_record *record,
                                       node_id target)
{
    const hlc_time now = leaderless_clock_expiry_at(shards, shards->clock.stamps.hlc.last);
    struct key_copy copy = {.target = target, .dot = version_stamp(&record->version)};
    struct crdt crdt = {0};
    if (record->is_merged) {
        (void)crdt_read(record->value, &crdt); /* Already validated when the record was decoded. */
    }
    crdt_store_view(record, now, &copy.view);
    copy.parts = crdt_parts_of(&crdt, &copy.view, now);
    copy.written_ms = leaderless_time_to_real(hlc_to_ms(copy.dot.hlc), shards->clock.lead_ms);
    copy.digest = copy.view.kind != CRDT_NOTHING ? stored_hash_one(record, now, 0) : 0;
    return copy;
}

int key_copy_visit_stored(struct leaderless_shards *shards,
                          group_id group,
                          struct bytes key,
                          key_copy_fn visit,
                          void *context)
{
    struct leaderless_replica *replica = groups_leaderless(shards->groups, group);
    if (replica == NULL) {
        return Q_OK;
    }
    struct stored_version stored;
    const int err = stored_read(&replica->machine, key, &stored);
    if (err != Q_OK) {
        node_check_read(shards->ctx, err);
        return err;
    }
    const struct key_copy copy = describe_record(shards, &stored.record, NODE_NONE);
    visit(context, &copy);
    stored_release(&replica->machine, &stored);
    return Q_OK;
}

static bool visit_queue(const struct leaderless_shards *shards,
                        const struct hint_queue *queue,
                        struct bytes key,
                        key_copy_fn visit,
                        void *context)
{
    struct list *link = queue->items.previous;
    for (size_t i = 0; i < KEY_COPY_HINTS_MAX && link != &queue->items; i++) {
        const struct bytes bytes =
            payload_bytes(LIST_ITEM(link, struct hint_item, link)->hint->record);
        struct leaderless_record record;
        if (leaderless_record_decode(bytes, &record) == Q_OK && bytes_equal(record.key, key)) {
            const struct key_copy copy = describe_record(shards, &record, queue->target);
            visit(context, &copy);
            return true;
        }
        link = link->previous;
    }
    return link == &queue->items;
}

bool key_copy_visit_hints(struct leaderless_shards *shards,
                          group_id group,
                          struct bytes key,
                          key_copy_fn visit,
                          void *context)
{
    const struct list *queues = &hints_store(shards)->queues;
    bool is_complete = true;
    for (struct list *link = queues->next; link != queues; link = link->next) {
        const struct hint_queue *queue = LIST_ITEM(link, struct hint_queue, link);
        if (queue->group == group && !visit_queue(shards, queue, key, visit, context)) {
            is_complete = false;
        }
    }
    return is_complete;
}
