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
#include "node/groups/groups.h"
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
/* Digests that are looked up together, and the longest key among them that is prefetched. */
#define DIGESTS_AT_ONCE    16
#define PREFETCHED_KEY_MAX 112
/* Maximum verdicts in one message. */
#define VERDICTS_MAX ((size_t)16 * DIGESTS_AT_ONCE)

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

void leaderless_replica_beat(struct leaderless_replica *replica)
{
    hlc_time time = 0;
    if (leaderless_has_state(replica) && leaderless_clock_stamp(replica->shards, 0, &time)) {
        leaderless_heartbeat(&replica->core, time);
    }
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
    leaderless_replica_beat(replica);
    if (question->is_shared && leaderless_answers_for_all_keys(replica)) {
        answer_for_all_keys(replica, &answer_to);
    } else {
        leaderless_replica_answer(replica, &answer_to, question->key, question->asks);
    }
}

/* A replica whose answer might not count toward a quorum says no, and is then asked in full. */
static bool has_same_version(struct leaderless_shards *shards,
                             const struct leaderless_digest *digest)
{
    struct leaderless_replica *replica = groups_leaderless(shards->groups, digest->group);
    if (replica == NULL || !leaderless_has_state(replica) || replica->life.is_cut) {
        return false;
    }
    struct stored_version stored;
    const int err = stored_read(&replica->machine, digest->key, &stored);
    if (err != Q_OK) {
        node_check_read(shards->ctx, err);
        return false;
    }
    const bool is_same = leaderless_digest_matches(digest, &stored.record);
    stored_release(&replica->machine, &stored);
    return is_same;
}

/* Appends the verdicts on the next digests. Their rows are prefetched, so that the cache misses
 * overlap. */
static void judge_digests(struct leaderless_shards *shards, struct reader *r, struct writer *w)
{
    struct leaderless_digest digests[DIGESTS_AT_ONCE];
    uint8_t rooms[DIGESTS_AT_ONCE][STORAGE_KEY_PREFIX_SIZE + PREFETCHED_KEY_MAX];
    struct bytes rows[DIGESTS_AT_ONCE];
    size_t count = 0;
    size_t row_count = 0;
    while (count < DIGESTS_AT_ONCE && leaderless_digest_next(r, &digests[count])) {
        const struct leaderless_digest *digest = &digests[count];
        if (digest->key.size <= PREFETCHED_KEY_MAX) {
            rows[row_count++] =
                storage_key_into(rooms[count], digest->group, key_place(digest->key), digest->key);
        }
        count++;
    }
    Q_CHECK(!r->failed); /* Validated with the message. */
    if (row_count > 1) {
        engine_prefetch(shards->ctx->engine, rows, row_count);
    }
    for (size_t i = 0; i < count; i++) {
        const bool is_same = has_same_version(shards, &digests[i]);
        leaderless_verdict_encode((struct leaderless_verdict){digests[i].request, is_same}, w);
    }
}

void leaderless_answer_digests(struct leaderless_shards *shards, node_id from, struct bytes digests)
{
    struct reader r = reader_of(digests);
    while (reader_left(&r) > 0 && shards->ctx->failure == Q_OK) {
        uint8_t verdicts[VERDICTS_MAX * LEADERLESS_VERDICT_SIZE];
        struct writer w = writer_of(verdicts, sizeof verdicts);
        while (reader_left(&r) > 0 && writer_size(&w) < sizeof verdicts) {
            judge_digests(shards, &r, &w);
        }
        struct reader first = reader_of(bytes_of(verdicts, writer_size(&w)));
        const struct leaderless_message message = {
            .kind = LEADERLESS_MSG_VERDICTS,
            .map_version = shards->ctx->view.map->version,
            .request = read_u64(&first), /* Identifies the message if it is sent in pieces. */
            .items = bytes_of(verdicts, writer_size(&w))};
        (void)leaderless_send(shards, from, 0, &message, 0); /* Reads time out if it is lost. */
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
    /* A whole CRDT value may hold other origins' writes that this replica lacks. */
    bool is_covered = vector_covers(&replica->core.applied, question->dot);
    if (is_covered && question->record.size > 0 && leaderless_record_merges(question->record)) {
        const struct leaderless_record record = leaderless_record_of(question->record);
        is_covered = leaderless_record_is_covered(&record, &replica->core.applied);
    }
    if (is_covered) {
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
