#include "node/leaderless/storage/change_feed.h"

#include "base/err.h"
#include "base/mark.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/shards.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/expired_values.h"
#include "node/links/peers.h"
#include "node/router/forward/forwarding.h"
#include "node/router/read/watch_changes.h"
#include "node/router/request/requests.h"

/* A source that has owed an answer for this long is given up. This is well above the time that a
 * request may wait there for changes. */
#define SOURCE_PATIENCE_MS 2000

void leaderless_feed_init(struct leaderless_replica *replica)
{
    changes_init(&replica->feed.changes);
    list_init(&replica->feed.waiting);
}

void leaderless_feed_deinit(struct leaderless_replica *replica)
{
    while (!list_is_empty(&replica->feed.waiting)) {
        request_refuse(replica->shards->router,
                       LIST_ITEM(replica->feed.waiting.next, struct node_request, link),
                       ERROR_TRYAGAIN, "the replica has gone; ask once more");
    }
    changes_clear(replica->shards->groups, &replica->feed.changes);
}

/* ---- recording ---- */

static bool is_watched(const struct leaderless_replica *replica)
{
    return replica->feed.changes.source.node != NODE_NONE;
}

static void add_change(struct leaderless_replica *replica, struct recent_change change)
{
    change.index = replica->feed.changes.last + 1;
    changes_add(replica->shards->groups, &replica->feed.changes, &change);
}

/* Infers a write's operation from the CRDT entries that it wrote; OP_NOTHING if there are none. */
static enum op op_of(const struct crdt *crdt, struct dot write)
{
    enum op op = OP_NOTHING;
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    while (crdt_next(&r, &entry)) {
        if (dot_compare(entry.dot, write) != 0) {
            continue;
        }
        switch (entry.kind) {
        case CRDT_ENTRY_TEXT:
        case CRDT_ENTRY_SIBLING: op = entry.is_gone ? op : OP_SET; break;
        case CRDT_ENTRY_COUNTER: op = OP_INCRBY; break;
        case CRDT_ENTRY_MEMBER: op = entry.is_gone ? OP_SREM : OP_SADD; break;
        case CRDT_ENTRY_FIELD: op = entry.is_gone ? OP_HDEL : OP_HSET; break;
        case CRDT_ENTRY_HISTORY:
        case CRDT_ENTRY_COVER: break;
        }
        if (op == OP_SET) {
            break; /* The write's other entries only mark what it replaced. */
        }
    }
    return op;
}

void leaderless_feed_note(struct leaderless_replica *replica,
                          const struct version *before,
                          const struct leaderless_record *news,
                          const struct version *after)
{
    if (!is_watched(replica) || (version_is_gone(before, 0) && version_is_gone(after, 0))) {
        return;
    }
    if (after->stamp.hlc != 0 && dot_compare(before->stamp, after->stamp) == 0) {
        return; /* Another attempt of the same retried write. */
    }
    if (!news->is_merged && expired_values_emptied_at(news) != 0) {
        return; /* The expiry is reported when the key is purged. */
    }
    struct recent_change change = {
        .op = OP_SET, .is_gone = version_is_gone(after, 0), .key = news->key};
    const struct crdt crdt = crdt_store_decode(news);
    /* A whole CRDT value from another replica may bring the writes of several replicas. */
    for (size_t i = 0; i < crdt.seen.count; i++) {
        change.version = crdt.seen.entries[i];
        if (dot_compare(change.version, news->version.dot) != 0 &&
            !vector_covers(leaderless_replica_vector(replica), change.version)) {
            change.op = op_of(&crdt, change.version);
            add_change(replica, change);
        }
    }
    change.version = version_stamp(&news->version);
    change.op = news->is_merged ? op_of(&crdt, news->version.dot) : OP_SET;
    add_change(replica, change);
}

void leaderless_feed_note_purged(void *context, const struct leaderless_record *record)
{
    struct leaderless_replica *replica = context;
    if (is_watched(replica) && !record->version.is_tombstone) {
        const bool is_gone = record->part_expires == 0;
        add_change(replica, (struct recent_change){.version = expired_values_version(record),
                                                   .op = is_gone ? OP_TICK : OP_NOTHING,
                                                   .is_gone = is_gone,
                                                   .key = record->key});
        leaderless_replica_touch(replica);
    }
}

void leaderless_feed_wake(struct leaderless_replica *replica)
{
    /* The list is detached first, because an answer may add or cancel waiting requests. */
    struct list due;
    list_init(&due);
    struct list *link = replica->feed.waiting.next;
    while (link != &replica->feed.waiting) {
        struct node_request *request = LIST_ITEM(link, struct node_request, link);
        link = link->next;
        if ((raft_index)request->request.a <= replica->feed.changes.last) {
            list_remove(&request->link);
            list_append(&due, &request->link);
        }
    }
    while (!list_is_empty(&due)) {
        link = list_first(&due);
        list_remove(link);
        leaderless_feed_read(replica, LIST_ITEM(link, struct node_request, link));
    }
}

/* ---- answering ---- */

static struct change_source source_of(const struct request *asked)
{
    return asked->arg_count > 1 ? change_source_decode(asked->args[1]) : (struct change_source){0};
}

bool leaderless_feed_forward(struct leaderless_shards *shards, struct node_request *request)
{
    const struct peer *source = links_peer(shards->links, source_of(&request->request).node);
    if (source == NULL || request_is_remote(request) || request->attempts > 0 ||
        (source->asked_at_ms != 0 &&
         shards->ctx->now_ms >= source->asked_at_ms + SOURCE_PATIENCE_MS)) {
        return false;
    }
    Q_MARK(CHANGES_SOURCE_ASKED);
    request->attempts++;
    return forward_send(shards->router, request, source->id);
}

void leaderless_feed_read(struct leaderless_replica *replica, struct node_request *request)
{
    struct leaderless_shards *shards = replica->shards;
    struct changes *changes = &replica->feed.changes;
    if (!is_watched(replica)) {
        changes->source = (struct change_source){
            shards->ctx->self, prng_between(&shards->ctx->prng, 1, CHANGE_EPOCH_MAX)};
        /* Number 1 stands for the writes that were not recorded, if there are any. */
        changes_skip_to(shards->groups, changes, replica->last > 0 ? 1 : 0);
    }
    struct request asked = request->request;
    const bool is_from_first = asked.a == 1 && source_of(&asked).node == NODE_NONE;
    if (!is_from_first && !change_source_is_same(source_of(&asked), changes->source)) {
        Q_MARK_IF(CHANGES_SOURCE_GONE, asked.a > 0);
        asked.a = 0;
    }
    if ((raft_index)asked.a > changes->last && asked.b == CHANGES_WAIT) {
        request_wait(request, REQUEST_DUE, &replica->feed.waiting);
        return;
    }
    changes_answer(shards->router, changes, request, &asked);
}
