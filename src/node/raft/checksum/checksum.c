/* Proposes checksum entries, and hashes the rows that each one (a *step*) covers in a background
 * scan. A *round* of steps covers a whole group. */
#include "node/raft/checksum/checksum.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/raft/checksum/checksum_rows.h"
#include "node/raft/liveness.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"
#include "node/raft/shard_clock.h"
#include "store/wal/history.h"

/* Limit on the queued steps of a node. Each holds a snapshot, which keeps the engine from
 * discarding old data. */
#define CHECKSUMS_MAX 8
/* A leader waits this long for the results of a step before it proposes the next one. */
#define RESULTS_WITHIN_MS 5000
/* A round that is repeated because a replica missed it waits twice as long each time, for up to
 * this many doublings. */
#define REPEATS_MAX 10
/* A node proposes at most one step per 1/SPACING_PART of the interval, so that many groups do not
 * hash at once. */
#define SPACING_PART 60

/* A step that is queued or being hashed. Steps are hashed one after the other. */
struct checksum_job {
    struct list link; /* In groups->checksums. */
    struct replica *replica;
    raft_term term;
    raft_index index;
    struct bulk_scan *scan; /* Owned. */
    struct engine *view;
    group_id group;
    /* Only a running slice of the scan uses the remaining fields. */
    struct engine_iterator *iterator; /* Owned; NULL before the first slice. */
    bool is_at_end;                   /* The group's last row was reached. */
    uint64_t hash;
    int64_t bytes_left;
    struct buf last; /* Owned: the start key, and at the end the last key hashed. */
};

void checksum_init(struct replica_checksums *checks)
{
    list_init(&checks->due_link);
    list_init(&checks->report_link);
}

/* Requests a slice for the first queued step, more urgently the more steps wait behind it. */
static void request_slice(struct groups *groups)
{
    if (!list_is_empty(&groups->checksums)) {
        struct checksum_job *step = LIST_ITEM(groups->checksums.next, struct checksum_job, link);
        bulk_scan_set_urgency(step->scan, (unsigned)groups->checksum_count - 1);
        bulk_scan_request(step->scan, BULK_SCAN_PATIENT);
    }
}

static void checksum_job_free(struct groups *groups, struct checksum_job *step)
{
    list_remove(&step->link);
    step->replica->checks.is_hashing = false;
    bulk_scan_cancel(step->scan);
    step->view->ops->iterator_free(step->iterator);
    bulk_scan_free(step->scan);
    groups->checksum_count--;
    buf_deinit(&step->last);
    heap_free(step);
    request_slice(groups);
}

void checksum_stop(struct groups *groups)
{
    struct list *link = list_first(&groups->checksums);
    while (link != NULL) {
        checksum_job_free(groups, LIST_ITEM(link, struct checksum_job, link));
        link = list_first(&groups->checksums);
    }
}

void checksum_leave(struct replica *replica)
{
    struct groups *groups = replica->groups;
    struct list *link = groups->checksums.next;
    while (link != &groups->checksums) {
        struct checksum_job *step = LIST_ITEM(link, struct checksum_job, link);
        link = link->next;
        if (step->replica == replica) {
            checksum_job_free(groups, step);
        }
    }
    list_remove(&replica->checks.due_link);
    list_remove(&replica->checks.report_link);
    buf_deinit(&replica->checks.cursor);
}

/* ---- hashing ---- */

/* Ends the step after the last row hashed, or at the end of the group, and delivers its result. */
static void finish_step(struct groups *groups, struct checksum_job *step, bool is_end)
{
    struct replica *replica = step->replica;
    struct replica_checksums *checks = &replica->checks;
    Q_MARK_IF(CHECKSUM_ROUND_ENDS, is_end);
    Q_MARK_IF(CHECKSUM_STEP_ENDS, !is_end);
    buf_clear(&checks->cursor);
    if (!is_end) {
        buf_append(&checks->cursor, buf_bytes(&step->last));
        buf_append_uint(&checks->cursor, 0, 1); /* The smallest key above the last one. */
    }
    checks->result =
        (struct checksum_result){.term = step->term, .index = step->index, .hash = step->hash};
    checksum_job_free(groups, step);
    checksum_deliver(replica);
}

static void hash_row(struct checksum_job *step, struct bytes key, struct bytes value)
{
    Q_CHECK(key.size > 4);
    const struct bytes inner = bytes_of(key.data + 4, key.size - 4);
    step->bytes_left -= (int64_t)checksum_rows_add(&step->hash, inner, value);
    if (step->bytes_left <= 0) {
        buf_clear(&step->last);
        buf_append(&step->last, inner);
    }
}

static int hash_slice(void *owner, struct engine *view)
{
    struct checksum_job *step = owner;
    const struct engine_ops *ops = view->ops;
    const int err = step->iterator == NULL
                        ? checksum_rows_open(view, step->group, buf_bytes(&step->last), &step->hash,
                                             &step->iterator)
                        : Q_OK;
    while (err == Q_OK && step->bytes_left > 0 && !bulk_scan_is_full(step->scan)) {
        if (!ops->iterator_next(step->iterator)) {
            step->is_at_end = true;
            return ops->iterator_error(step->iterator);
        }
        hash_row(step, ops->iterator_key(step->iterator), ops->iterator_value(step->iterator));
    }
    return err;
}

static void on_slice_hashed(void *owner, int err)
{
    struct checksum_job *step = owner;
    struct groups *groups = step->replica->groups;
    if (err != Q_OK) {
        checksum_job_free(groups, step);
    } else if (step->is_at_end || step->bytes_left <= 0) {
        finish_step(groups, step, step->is_at_end);
    } else {
        request_slice(groups);
    }
}

/* ---- applying ---- */

bool checksum_is_entry(const struct raft_entry *entry)
{
    return entry->kind == RAFT_ENTRY_COMMAND && entry->payload.size > 0 &&
           entry->payload.data[0] == OP_CHECKSUM;
}

void checksum_written(struct replica *replica, raft_index index)
{
    replica->checks.written_index = index;
}

static void begin_step(struct replica *replica, raft_index index, const struct request *request)
{
    static const struct bulk_scan_ops ops = {.read = hash_slice, .end = on_slice_hashed};
    struct groups *groups = replica->groups;
    struct replica_checksums *checks = &replica->checks;
    struct checksum_job *step = heap_alloc(sizeof *step);
    list_init(&step->link);
    step->replica = replica;
    step->term = replica->machine.meta.applied_term;
    step->index = index;
    step->group = replica->group;
    step->bytes_left = request->a;
    step->scan = bulk_scan_new(groups->ctx, JOB_CHECKSUM, &ops, step);
    step->view = bulk_scan_pin(step->scan);
    buf_append(&step->last, request->args[0]);
    list_append(&groups->checksums, &step->link);
    groups->checksum_count++;
    checks->is_hashing = true;
    request_slice(groups);
}

void checksum_applied(struct replica *replica, raft_index index, const struct raft_entry *entry)
{
    struct groups *groups = replica->groups;
    struct replica_checksums *checks = &replica->checks;
    struct request request;
    if (request_decode(entry->payload, &request, groups->ctx->args) != Q_OK || request.a <= 0 ||
        request.args[0].size + 4 > STORAGE_KEY_MAX) {
        return; /* An entry from a newer version: every replica skips it. */
    }
    checks->step_index = index;
    checks->applied_at_ms = groups->ctx->now_ms;
    if (request.args[0].size == 0) {
        checks->round_index = index;
        checks->round_is_whole = true;
    }
    const bool is_full = checks->is_hashing || groups->checksum_count >= CHECKSUMS_MAX;
    Q_MARK_IF(CHECKSUM_SKIPPED, is_full);
    if (!is_full) {
        begin_step(replica, index, &request);
    }
}

/* ---- proposing ---- */

/* A single replica has no peer to compare with, but a restore from its archive verifies the
 * checksums. */
static bool is_archived(const struct replica *replica)
{
    return archive_holds_index(replica->groups, replica->group) != WAL_INDEX_NONE;
}

static bool may_propose(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return raft->role == RAFT_LEADER && raft->transfer_target == NODE_NONE &&
           (raft->progress_count > 1 || is_archived(replica));
}

void checksum_propose(struct replica *replica)
{
    struct node_context *ctx = replica->ctx;
    if (!may_propose(replica)) {
        return;
    }
    const struct bytes start = buf_bytes(&replica->checks.cursor);
    const uint64_t wanted = ctx->options.checksum_step_bytes;
    const uint64_t step_bytes = wanted > 0 ? wanted : CHECKSUM_STEP_BYTES;
    const struct request request = {
        .op = OP_CHECKSUM,
        .a = (int64_t)step_bytes,
        .args = &start,
        .arg_count = 1,
    };
    struct payload *payload = payload_new(request_encoded_size(&request));
    struct writer w = writer_of(payload->data, payload->size);
    request_encode(&request, &w);
    Q_CHECK(!w.failed);
    replica_make_room(replica, 1);
    replica_wake(replica);
    raft_index index = 0;
    const hlc_time hlc = shard_clock_stamp(replica);
    if (replica->is_log_held ||
        raft_propose(&replica->raft, hlc, payload_bytes(payload), &index) != Q_OK) {
        payload_unref(payload);
        return;
    }
    replica_sync_payloads(replica);
    replica_set_payload(replica, index, payload);
    replica->checks.proposed_index = index;
    replica_touch(replica);
    ctx->counters.checksums_proposed++;
}

/* Whether every member has been heard lately. In a quiesced group, the monitoring of nodes ensures
 * that. */
static bool all_are_heard(const struct replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    const struct raft *raft = &replica->raft;
    for (size_t i = 0; i < raft->progress_count && !raft->quiet; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (progress->id != ctx->self &&
            (progress->heard_at_ms == 0 ||
             ctx->now_ms - progress->heard_at_ms > ctx->options.election_max_ms)) {
            return false;
        }
    }
    return true;
}

/* Whether every member has reported the same hash for the last step. */
static bool step_is_unanimous(const struct replica *replica)
{
    const struct replica_checksums *checks = &replica->checks;
    return checks->comparison.index == checks->step_index &&
           checks->result.index == checks->step_index &&
           checksum_compare_is_unanimous(&checks->comparison, &replica->raft.configuration);
}

/* Whether the last step is not yet applied or hashed here, or results for it may still arrive. */
static bool step_is_open(const struct replica *replica)
{
    const struct replica_checksums *checks = &replica->checks;
    const struct raft *raft = &replica->raft;
    if (checks->is_hashing || checks->proposed_index > raft->applied_index ||
        raft->applied_index < raft->term_start_index) {
        return true;
    }
    return checks->step_index > 0 && !step_is_unanimous(replica) &&
           replica->ctx->now_ms < checks->applied_at_ms + RESULTS_WITHIN_MS;
}

/* Accounts for the result of the last step in the state of the round. */
static void conclude_step(struct replica *replica)
{
    struct replica_checksums *checks = &replica->checks;
    checks->round_is_whole = checks->round_is_whole && step_is_unanimous(replica);
    if (checks->round_is_whole && buf_size(&checks->cursor) == 0) {
        checks->whole_index = checks->round_index;
        checks->repeats = 0;
    }
}

enum checksum_request { WISH_NOTHING, WISH_LATER, WISH_STEP };

/* Decides whether a step is needed. A round always runs to its end. A new round begins if something
 * was written since the last one began, or if a replica missed the last one and all are reachable
 * now. */
static enum checksum_request wish_of(const struct replica *replica)
{
    const struct replica_checksums *checks = &replica->checks;
    if (buf_size(&checks->cursor) > 0 || checks->written_index > checks->round_index) {
        return WISH_STEP;
    }
    if (checks->round_index == checks->whole_index) {
        return WISH_NOTHING;
    }
    return all_are_heard(replica) ? WISH_STEP : WISH_LATER;
}

/* Inserts the replica into checks_due by due time. The search starts at the end, which is nearly
 * always the right place. */
static void link_due(struct replica *replica, uint64_t wait_ms)
{
    struct groups *groups = replica->groups;
    struct replica_checksums *checks = &replica->checks;
    checks->due_ms = groups->ctx->now_ms + wait_ms;
    struct list *before = &groups->checks_due;
    while (before->previous != &groups->checks_due &&
           LIST_ITEM(before->previous, struct replica, checks.due_link)->checks.due_ms >
               checks->due_ms) {
        before = before->previous;
    }
    list_append(before, &checks->due_link);
}

/* The backoff between repeats of a round delays neither new writes nor the next leadership. */
static void cancel_backoff(struct replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    struct replica_checksums *checks = &replica->checks;
    if (checks->due_ms > ctx->now_ms + ctx->options.checksum_every_ms &&
        (replica->raft.role != RAFT_LEADER || checks->written_index > checks->round_index)) {
        list_remove(&checks->due_link);
    }
}

void checksum_schedule(struct replica *replica)
{
    const struct replica_checksums *checks = &replica->checks;
    cancel_backoff(replica);
    if (replica->ctx->options.checksum_every_ms > 0 && may_propose(replica) &&
        list_is_empty(&checks->due_link) && wish_of(replica) != WISH_NOTHING) {
        link_due(replica, replica->ctx->options.checksum_every_ms);
    }
}

/* Handles a replica whose due time has come. */
static void propose_if_due(struct replica *replica)
{
    struct replica_checksums *checks = &replica->checks;
    uint64_t wait_ms = replica->ctx->options.checksum_every_ms;
    if (!may_propose(replica)) {
        return; /* It is scheduled again when it leads. */
    }
    if (step_is_open(replica) || replica_is_installing(replica)) {
        link_due(replica, wait_ms);
        return;
    }
    conclude_step(replica);
    const bool repeats =
        buf_size(&checks->cursor) == 0 && checks->written_index <= checks->round_index;
    const enum checksum_request wish = wish_of(replica);
    if (wish == WISH_NOTHING) {
        return;
    }
    if (wish == WISH_STEP) {
        checksum_propose(replica);
    }
    if (repeats) {
        Q_MARK(CHECKSUM_ROUND_AGAIN);
        checks->repeats += checks->repeats < REPEATS_MAX ? 1 : 0;
        wait_ms <<= checks->repeats;
    }
    link_due(replica, wait_ms);
}

static uint64_t next_proposal(const struct groups *groups)
{
    if (list_is_empty(&groups->checks_due)) {
        return UINT64_MAX;
    }
    const struct replica *first =
        LIST_ITEM(groups->checks_due.next, struct replica, checks.due_link);
    return max_u64(first->checks.due_ms, groups->checks_at_ms);
}

void checksum_turn(struct groups *groups)
{
    checksum_reports_turn(groups);
    if (groups->ctx->now_ms >= next_proposal(groups)) {
        struct replica *replica =
            LIST_ITEM(groups->checks_due.next, struct replica, checks.due_link);
        list_remove(&replica->checks.due_link);
        groups->checks_at_ms =
            groups->ctx->now_ms + groups->ctx->options.checksum_every_ms / SPACING_PART;
        propose_if_due(replica);
    }
}

uint64_t checksum_deadline(const struct groups *groups)
{
    return min_u64(checksum_reports_deadline(groups), next_proposal(groups));
}

size_t checksums_pending(const struct groups *groups)
{
    return groups->checksum_count;
}
