/* A leaderless replica's answers to the coordinators of requests: reads, read repairs and
 * confirmations of writes. A "receipt" is a confirmation that is sent in bulk, without a CONFIRM
 * request. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"

/* Maximum CONFIRM requests held until their writes arrive. A coordinator repeats one that is
 * dropped. */
#define HELD_MAX 4096
#define HELD_MS  1000
/* Maximum bytes of receipts in one message. */
#define RECEIPTS_SIZE_MAX 2048

struct held {
    struct list link;
    node_id from;
    uint64_t request;
    struct dot dot;
    uint64_t until_ms;
};

/* ---- reading ---- */

/* Encodes the version as a record in ctx->scratch. Returns empty bytes if there is no version. */
static struct bytes record_of(struct leaderless_shards *shards,
                              const struct leaderless_record *found,
                              bool with_value)
{
    struct leaderless_record record = *found;
    if (!version_exists(&record.version)) {
        return bytes_of(NULL, 0);
    }
    if (!with_value) {
        record.is_head = true;
        record.key = bytes_of(NULL, 0);
        record.value = leaderless_record_head(&record);
    }
    return leaderless_scratch_record(shards->ctx, &record);
}

void leaderless_replica_answer(struct leaderless_replica *replica,
                               const struct leaderless_return *answer_to,
                               struct bytes key,
                               bool with_value)
{
    struct leaderless_shards *shards = replica->shards;
    if (replica->life.is_cut && answer_to->node != shards->ctx->self &&
        !node_has_version(shards->ctx, CLUSTER_VERSION_8)) {
        return; /* The answer could not say so, and would count toward a quorum. */
    }
    struct stored_version stored;
    const int err = stored_read(&replica->machine, key, &stored);
    if (err != Q_OK) {
        node_check_read(shards->ctx, err);
        return;
    }
    uint8_t deps[DEPS_SIZE_MAX];
    if (!leaderless_trim_deps(shards, &stored.record, deps)) {
        stored_release(&replica->machine, &stored);
        return;
    }
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_ANSWER,
        .map_version = shards->ctx->view.map->version,
        .request = answer_to->request,
        .number = answer_to->number,
        .is_cut = replica->life.is_cut,
        .applied = *leaderless_replica_vector(replica),
        .record = record_of(shards, &stored.record, with_value),
    };
    if (answer_to->node == shards->ctx->self) {
        rounds_answered(shards, shards->ctx->self, &message);
    } else {
        (void)leaderless_send(shards, answer_to->node, replica->group, &message, 0);
    }
    stored_release(&replica->machine, &stored);
}

bool leaderless_answers_for_all_keys(struct leaderless_replica *replica)
{
    /* One version from a clock that was far ahead must not hold up the writes of other keys. */
    return replica->knows_newest && !replica->life.is_cut && crdt_store_is_stable(replica) &&
           !hlc_is_ahead(replica->newest, leaderless_clock_now_ms(replica->shards),
                         ORIGIN_CLOCK_DRIFT_MS);
}

static void answer_for_all_keys(struct leaderless_replica *replica,
                                const struct leaderless_return *answer_to)
{
    const struct leaderless_record newest = {.version.dot = {replica->newest, replica->ctx->self}};
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_ANSWER,
        .map_version = replica->ctx->view.map->version,
        .request = answer_to->request,
        .number = answer_to->number,
        .is_shared = true,
        .applied = *leaderless_replica_vector(replica),
        .record = record_of(replica->shards, &newest, false),
    };
    (void)leaderless_send(replica->shards, answer_to->node, replica->group, &message, 0);
}

/* Whether the sender knows of the last change of replicas. Otherwise the version that it sends may
 * come from a replica that has left, or be older than a purged tombstone. */
static bool is_up_to_date(const struct leaderless_replica *replica,
                          const struct leaderless_message *question)
{
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    return shard != NULL && question->map_version >= shard->changed;
}

void leaderless_replica_asked(struct leaderless_replica *replica,
                              node_id from,
                              const struct leaderless_message *question)
{
    const struct leaderless_return answer_to = {from, question->request, question->number};
    if (question->record.size > 0 && is_up_to_date(replica, question)) {
        (void)leaderless_replica_repair(replica, question->record, &answer_to);
        return;
    }
    /* A heartbeat advances the version vector to the present, which the reader's causal token may
     * require. */
    hlc_time time = 0;
    if (leaderless_has_state(replica) && leaderless_clock_stamp(replica->shards, 0, &time)) {
        leaderless_heartbeat(&replica->core, time);
    }
    if (question->is_shared && leaderless_answers_for_all_keys(replica)) {
        answer_for_all_keys(replica, &answer_to);
    } else {
        leaderless_replica_answer(replica, &answer_to, question->key, question->asks);
    }
}

/* ---- confirming ---- */

static void confirm_write(struct leaderless_replica *replica,
                          node_id to,
                          uint64_t request,
                          struct dot dot)
{
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_CONFIRMED,
        .map_version = replica->ctx->view.map->version,
        .request = request,
        .dot = dot,
    };
    (void)leaderless_send(replica->shards, to, replica->group, &message, 0);
}

void leaderless_send_receipts(struct leaderless_replica *replica,
                              node_id origin,
                              raft_index first,
                              raft_index last)
{
    uint8_t bytes[RECEIPTS_SIZE_MAX];
    struct leaderless_message message = {.kind = LEADERLESS_MSG_APPLIED,
                                         .map_version = replica->ctx->view.map->version};
    raft_index next = first;
    while (next <= last) {
        struct writer w = writer_of(bytes, sizeof bytes);
        while (next <= last && writer_size(&w) + LEADERLESS_RECEIPT_SIZE <= sizeof bytes) {
            const struct leaderless_entry *entry = leaderless_entry_at(replica, next++);
            if (entry->kind == LEADERLESS_ENTRY_WRITE && entry->answer_to.node == origin) {
                leaderless_receipt_encode(entry->dot.hlc, &w);
                message.dot = entry->dot; /* Identifies the message if it is sent in pieces. */
            }
        }
        Q_CHECK(!w.failed);
        message.receipts = bytes_of(bytes, writer_size(&w));
        if (message.receipts.size > 0) {
            (void)leaderless_send(replica->shards, origin, replica->group, &message, 0);
        }
    }
}

static void hold_message(struct leaderless_replica *replica,
                         node_id from,
                         const struct leaderless_message *question)
{
    if (replica->held_count == HELD_MAX) {
        return;
    }
    struct held *held = heap_alloc_raw(sizeof *held);
    *held = (struct held){.from = from,
                          .request = question->request,
                          .dot = question->dot,
                          .until_ms = replica->ctx->now_ms + HELD_MS};
    list_append(&replica->held, &held->link);
    replica->held_count++;
}

void leaderless_asked_to_confirm(struct leaderless_replica *replica,
                                 node_id from,
                                 const struct leaderless_message *question)
{
    if (vector_covers(&replica->core.applied, question->dot)) {
        confirm_write(replica, from, question->request, question->dot);
    } else if (question->record.size > 0) {
        const struct leaderless_return answer_to = {from, question->request, 0};
        if (!is_up_to_date(replica, question)) {
            return; /* The sender will get the new map soon, and ask again. */
        }
        (void)leaderless_replica_repair(replica, question->record, &answer_to);
    } else {
        hold_message(replica, from, question); /* The write will arrive in the stream. */
    }
}

static void drop_held(struct leaderless_replica *replica, struct held *held)
{
    list_remove(&held->link);
    replica->held_count--;
    heap_free(held);
}

void leaderless_answer_held(struct leaderless_replica *replica)
{
    struct list *link = replica->held.next;
    while (link != &replica->held) {
        struct held *held = LIST_ITEM(link, struct held, link);
        link = link->next;
        if (vector_covers(&replica->core.applied, held->dot)) {
            confirm_write(replica, held->from, held->request, held->dot);
            drop_held(replica, held);
        } else if (replica->ctx->now_ms >= held->until_ms) {
            drop_held(replica, held);
        }
    }
}

void leaderless_drop_held(struct leaderless_replica *replica)
{
    while (!list_is_empty(&replica->held)) {
        drop_held(replica, LIST_ITEM(replica->held.next, struct held, link));
    }
}

void leaderless_answer_entry(struct leaderless_replica *replica,
                             const struct leaderless_entry *entry)
{
    const struct leaderless_return *answer_to = &entry->answer_to;
    if (answer_to->node == NODE_NONE) {
        return;
    }
    if (entry->kind == LEADERLESS_ENTRY_WRITE) {
        if (answer_to->node == replica->ctx->self) {
            rounds_written(replica->shards, entry);
        }
        return;
    }
    if (answer_to->number == LEADERLESS_RETURN_HINTS) {
        hints_acknowledge(replica, answer_to->node, answer_to->request);
        return;
    }
    if (answer_to->number == 0) {
        confirm_write(replica, answer_to->node, answer_to->request, entry->dot);
    } else {
        leaderless_replica_answer(replica, answer_to,
                                  leaderless_record_key(payload_bytes(entry->payload)), false);
    }
}
