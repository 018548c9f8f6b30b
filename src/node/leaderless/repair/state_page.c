#include "node/leaderless/repair/state_page.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/private.h"

static bool takes_key(const struct state_page *page, struct bytes key)
{
    return page->keyspace == KEYSPACE_NONE ||
           view_group_of_key(&page->shards->ctx->view, page->keyspace, key) == page->group;
}

bool state_page_add(void *context, const struct leaderless_record *record)
{
    struct state_page *page = context;
    const size_t most = 4 + LEADERLESS_RECORD_HEAD_MAX + record->key.size + record->value.size;
    struct writer w = writer_of(buf_reserve(&page->records, most), most);
    uint8_t *start = w.at;
    write_u32(&w, 0);
    struct leaderless_record sent = *record;
    if (deps_are_stable(sent.deps, page->stable)) {
        sent.deps = bytes_of(NULL, 0);
    }
    leaderless_record_encode(&sent, &w);
    Q_CHECK(!w.failed);
    struct writer size = writer_of(start, 4);
    write_u32(&size, (uint32_t)(writer_size(&w) - 4));
    buf_added(&page->records, writer_size(&w));
    page->count++;
    return buf_size(&page->records) < PAGE_SIZE;
}

void state_page_add_operation(struct state_page *page, struct bytes operation)
{
    if (takes_key(page, leaderless_record_key(operation))) {
        buf_append_sized(&page->records, operation);
        page->count++;
    }
}

void state_page_take(struct state_page *page, struct state_page *other)
{
    if (page->keyspace != KEYSPACE_NONE) {
        for (struct reader r = reader_of(buf_bytes(&other->records)); reader_left(&r) > 0;) {
            state_page_add_operation(page, read_sized(&r));
        }
    } else {
        buf_append(&page->records, buf_bytes(&other->records));
        page->count += other->count;
    }
    buf_deinit(&other->records);
    other->count = 0;
}

/* Delivers a page to a new shard's replica on this node, during a reshard. */
static void deliver_locally(const struct state_page *page,
                            struct groups *groups,
                            group_id group,
                            const struct leaderless_message *message)
{
    struct leaderless_replica *replica = groups_leaderless(groups, group);
    struct origin_operation *operations = heap_alloc(page->count * sizeof *operations + 1);
    struct reader r = reader_of(buf_bytes(&page->records));
    for (size_t i = 0; i < page->count; i++) {
        operations[i].payload = read_sized(&r);
    }
    Q_CHECK(reader_is_done(&r));
    if (replica != NULL) {
        successor_answered(replica, message, operations);
    }
    heap_free(operations);
}

void state_page_send(struct state_page *page,
                     struct leaderless_shards *shards,
                     node_id to,
                     group_id group,
                     struct leaderless_message *message)
{
    message->kind = LEADERLESS_MSG_STATE;
    message->record_count = page->count;
    if (to == shards->ctx->self) {
        deliver_locally(page, shards->groups, group, message);
        buf_clear(&page->records);
        page->count = 0;
        return;
    }
    struct buf *out = leaderless_send(shards, to, group, message, buf_size(&page->records));
    if (out != NULL) {
        buf_append(out, buf_bytes(&page->records));
    }
    buf_deinit(&page->records);
    page->count = 0;
}
