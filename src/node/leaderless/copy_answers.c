/* What a copy answers when the rounds of other nodes, or of its own, ask it. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "core/leaderless/write_round.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/merging.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/rounds.h"

/* Questions about writes that are on their way; whoever is forgotten asks again. */
#define HELD_MAX 4096
#define HELD_MS  1000
/* So many of the newest entries are searched for a repair that is sent again. */
#define REPEAT_SEARCH_MAX 256
/* Of the receipts in one message. */
#define RECEIPTS_SIZE_MAX 2048

struct held {
    struct list link;
    node_id from;
    uint64_t request;
    struct dot dot;
    uint64_t until_ms;
    size_t key_size;
    uint8_t key[];
};

/* ---- reading ---- */

/* The version as a record in ctx->scratch; empty when there is none. */
static struct bytes record_of(struct copies *copies,
                              const struct leaderless_record *found,
                              bool with_value)
{
    struct leaderless_record record = *found;
    buf_clear(&copies->ctx->scratch);
    if (!version_exists(&record.version)) {
        return bytes_of(NULL, 0);
    }
    /* All that a stable version rests on is everywhere, but for what it rests on in raft shards. */
    token_settle(&record.deps, copies->stable.time);
    record.has_deps = record.has_deps && token_is_kept(&record.deps, copies->stable.time);
    if (!with_value) {
        record.is_head = true;
        record.key = bytes_of(NULL, 0);
        record.value = leaderless_record_head(&record);
    }
    const size_t most = LEADERLESS_RECORD_HEAD_MAX + record.key.size + record.value.size;
    struct writer w = writer_of(buf_reserve(&copies->ctx->scratch, most), most);
    leaderless_record_encode(&record, &w);
    Q_CHECK(!w.failed);
    buf_added(&copies->ctx->scratch, writer_size(&w));
    return buf_bytes(&copies->ctx->scratch);
}

void copy_answer(struct copy *copy,
                 const struct copy_return *answer_to,
                 struct bytes key,
                 bool with_value)
{
    struct copies *copies = copy->copies;
    struct stored_version stored;
    const int err = stored_read(&copy->machine, key, &stored);
    if (err != Q_OK) {
        node_judge_read(copies->ctx, err);
        return;
    }
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_ANSWER,
        .map_version = copies->ctx->view.map->version,
        .request = answer_to->request,
        .number = answer_to->number,
        .applied = *copy_had(copy),
        .record = record_of(copies, &stored.record, with_value),
    };
    if (answer_to->node == copies->ctx->self) {
        rounds_answered(copies, copies->ctx->self, &message);
    } else {
        (void)copy_send(copies, answer_to->node, copy->group, &message, 0);
    }
    stored_release(&copy->machine, &stored);
}

/* Who asks knows of the last change of replicas. Else the version that came along may be of a time
 * that is over: of a replica that has gone, or older than deletions that were forgotten. */
static bool is_up_to_date(const struct copy *copy, const struct leaderless_message *question)
{
    const struct cluster_shard *shard = cluster_map_shard(copy->ctx->view.map, copy->group);
    return shard != NULL && question->map_version >= shard->changed;
}

void copy_asked(struct copy *copy, node_id from, const struct leaderless_message *question)
{
    const struct copy_return answer_to = {from, question->request, question->number};
    if (question->record.size > 0 && is_up_to_date(copy, question)) {
        (void)copy_repair(copy, question->record, &answer_to);
        return;
    }
    /* Nothing is written here up to now: who asks may depend on that. */
    hlc_time time = 0;
    if (!copy->is_new && copies_stamp(copy->copies, 0, &time)) {
        leaderless_beat(&copy->core, time);
    }
    copy_answer(copy, &answer_to, question->key, question->asks);
}

/* A round repeats its repair until it is answered. When the first one still waits for the disk,
 * that entry answers the latest question instead. */
static bool join_pending_repair(struct copy *copy,
                                struct bytes record,
                                const struct copy_return *answer_to)
{
    if (answer_to == NULL || answer_to->number == COPY_RETURN_HINTS) {
        return false;
    }
    for (raft_index i = copy->last;
         i > copy->machine.meta.applied_index && copy->last - i < REPEAT_SEARCH_MAX; i--) {
        struct copy_entry *entry = copy_entry_at(copy, i);
        struct copy_return *waiting = &entry->answer_to;
        if (entry->kind == COPY_REPAIR && waiting->node == answer_to->node &&
            waiting->request == answer_to->request && waiting->number != COPY_RETURN_HINTS &&
            (waiting->number == 0) == (answer_to->number == 0) &&
            bytes_equal(payload_bytes(entry->payload), record)) {
            waiting->number = answer_to->number;
            return true;
        }
    }
    return false;
}

bool copy_repair(struct copy *copy, struct bytes record, const struct copy_return *answer_to)
{
    struct copies *copies = copy->copies;
    const hlc_time time = leaderless_record_dot(record).hlc;
    if (log_is_behind(copies->ctx) ||
        !origin_clock_take(&copies->clock, copies_wall_ms(copies), time)) {
        return false;
    }
    if (join_pending_repair(copy, record, answer_to)) {
        return true;
    }
    Q_MARK(LEADERLESS_REPAIR);
    struct payload *payload = payload_new(record.size);
    memcpy(payload->data, record.data, record.size);
    copies_saw(copies, time);
    copy_log(copy, COPY_REPAIR, payload, answer_to);
    return true;
}

/* ---- confirming ---- */

static void confirm(struct copy *copy,
                    node_id to,
                    uint64_t request,
                    struct dot dot,
                    struct dot newest,
                    bool has_parts)
{
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_CONFIRMED,
        .map_version = copy->ctx->view.map->version,
        .request = request,
        .dot = dot,
        .newest = newest,
        .has_parts = has_parts && node_has_version(copy->ctx, CLUSTER_VERSION_2),
    };
    (void)copy_send(copy->copies, to, copy->group, &message, 0);
}

/* The write is in the state; what is the key by now? */
static void confirm_by_state(
    struct copy *copy, node_id to, uint64_t request, struct dot dot, struct bytes key)
{
    struct stored_version stored;
    const int err = stored_read(&copy->machine, key, &stored);
    if (err != Q_OK) {
        node_judge_read(copy->ctx, err);
        return;
    }
    confirm(copy, to, request, dot, merging_newest(copy, &stored.record),
            merging_record_has_parts(&stored.record));
    stored_release(&copy->machine, &stored);
}

/* A plain key is told as it was when the write was applied. That is after the write began, so it
 * shows every write that was acknowledged before. False when the key cannot be read. */
static bool make_receipt(struct copy *copy,
                         const struct copy_entry *entry,
                         struct leaderless_receipt *out_receipt)
{
    struct dot newest = entry->newest;
    bool has_parts = false;
    if (entry->was_merged) {
        struct leaderless_record record;
        struct stored_version stored;
        int err = leaderless_record_decode(payload_bytes(entry->payload), &record);
        Q_CHECK(err == Q_OK);
        err = stored_read(&copy->machine, record.key, &stored);
        if (err != Q_OK) {
            node_judge_read(copy->ctx, err);
            return false;
        }
        newest = merging_newest(copy, &stored.record);
        has_parts = merging_record_has_parts(&stored.record);
        stored_release(&copy->machine, &stored);
    }
    const bool has_lost = dot_compare(newest, entry->dot) > 0;
    *out_receipt =
        (struct leaderless_receipt){entry->dot.hlc, has_lost ? newest : (struct dot){0}, has_parts};
    return true;
}

void copy_send_receipts(struct copy *copy, node_id origin, raft_index first, raft_index last)
{
    uint8_t bytes[RECEIPTS_SIZE_MAX];
    struct leaderless_message message = {.kind = LEADERLESS_MSG_APPLIED,
                                         .map_version = copy->ctx->view.map->version};
    raft_index next = first;
    while (next <= last) {
        struct writer w = writer_of(bytes, sizeof bytes);
        while (next <= last && writer_size(&w) + LEADERLESS_RECEIPT_SIZE_MAX <= sizeof bytes) {
            const struct copy_entry *entry = copy_entry_at(copy, next++);
            struct leaderless_receipt receipt;
            if (entry->kind == COPY_WRITE && entry->answer_to.node == origin &&
                make_receipt(copy, entry, &receipt)) {
                leaderless_receipt_encode(&receipt, &w);
                message.dot = entry->dot; /* Names the message, should it go in pieces. */
            }
        }
        Q_CHECK(!w.failed);
        message.receipts = bytes_of(bytes, writer_size(&w));
        if (message.receipts.size > 0) {
            (void)copy_send(copy->copies, origin, copy->group, &message, 0);
        }
    }
}

static void hold(struct copy *copy, node_id from, const struct leaderless_message *question)
{
    if (copy->held_count == HELD_MAX) {
        return;
    }
    struct held *held = heap_alloc_raw(sizeof *held + question->key.size);
    *held = (struct held){.from = from,
                          .request = question->request,
                          .dot = question->dot,
                          .until_ms = copy->ctx->now_ms + HELD_MS,
                          .key_size = question->key.size};
    memcpy(held->key, question->key.data, question->key.size);
    list_append(&copy->held, &held->link);
    copy->held_count++;
}

void copy_asked_to_confirm(struct copy *copy,
                           node_id from,
                           const struct leaderless_message *question)
{
    if (vector_covers(&copy->core.applied, question->dot)) {
        confirm_by_state(copy, from, question->request, question->dot, question->key);
    } else if (question->record.size > 0) {
        const struct copy_return answer_to = {from, question->request, 0};
        if (!is_up_to_date(copy, question)) {
            return; /* It will have the new map soon, and ask again. */
        }
        (void)copy_repair(copy, question->record, &answer_to);
    } else {
        hold(copy, from, question); /* It is on its way. */
    }
}

static void drop_held(struct copy *copy, struct held *held)
{
    list_remove(&held->link);
    copy->held_count--;
    heap_free(held);
}

void copy_answer_held(struct copy *copy)
{
    struct list *link = copy->held.next;
    while (link != &copy->held) {
        struct held *held = LIST_ITEM(link, struct held, link);
        link = link->next;
        if (vector_covers(&copy->core.applied, held->dot)) {
            confirm_by_state(copy, held->from, held->request, held->dot,
                             bytes_of(held->key, held->key_size));
            drop_held(copy, held);
        } else if (copy->ctx->now_ms >= held->until_ms) {
            drop_held(copy, held);
        }
    }
}

void copy_drop_held(struct copy *copy)
{
    while (!list_is_empty(&copy->held)) {
        drop_held(copy, LIST_ITEM(copy->held.next, struct held, link));
    }
}

void copy_answer_entry(struct copy *copy, const struct copy_entry *entry)
{
    const struct copy_return *answer_to = &entry->answer_to;
    if (answer_to->node == NODE_NONE) {
        return;
    }
    if (entry->kind == COPY_WRITE) {
        if (answer_to->node == copy->ctx->self) {
            rounds_written(copy->copies, entry);
        }
        return;
    }
    if (answer_to->number == COPY_RETURN_HINTS) {
        hints_acknowledge(copy, answer_to->node, answer_to->request);
        return;
    }
    struct leaderless_record record;
    const int err = leaderless_record_decode(payload_bytes(entry->payload), &record);
    Q_CHECK(err == Q_OK);
    if (answer_to->number == 0) {
        confirm(copy, answer_to->node, answer_to->request, entry->dot, entry->newest,
                merging_has_parts(copy, record.key));
    } else {
        copy_answer(copy, answer_to, record.key, false);
    }
}
