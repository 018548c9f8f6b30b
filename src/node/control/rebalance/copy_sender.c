/* Copies a range of slots to the target shards of a reshard while clients still write to it
 * (copy_sender.h). Rows that change after they were copied are "dirty", and are sent again. The
 * range is frozen (closed to writes) only for the last changes. */
#include "node/control/rebalance/copy_sender.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/cross_shard/locks.h"
#include "db/machine/migration/copy_format.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"
#include "node/control/rebalance/lock_drain.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/raft/replica.h"
#include "node/router/request/requests.h"

#define PART_SIZE ((size_t)128 * 1024)
/* With the tiny pages of tests (machine.purge_max), so that small keys take several parts. */
#define TINY_PART_SIZE ((size_t)1024)
/* The smallest window, in parts. */
#define WINDOW_PARTS_MIN 2
/* The window does not grow once parts wait this long in queues. */
#define QUEUE_MS_MAX 120
/* The link idles between two ranges, so a range has one window for each RANGE_MS of latency. */
#define RANGE_MS          4
#define RANGE_WINDOWS_MAX 32
/* A part times out after this time, plus what the bytes in flight take at the lowest rate. */
#define PART_MS          2000
#define BYTES_PER_MS_MIN 256
#define RETRY_MS         50
/* A range is frozen only if each target has answered within this time, plus its latency. */
#define HEARD_MS 1000
/* A copy without progress is given up, because it remembers ever more dirty rows. */
#define GIVE_UP_MS 60000
/* A delayed write first waits DELAY_MS_MIN. The delay grows after each period in which the writes
 * still kept up with the copy, up to 1/DELAY_TIMEOUT_PART of the request timeout. */
#define DELAY_MS_MIN       100
#define DELAY_PERIOD_MS    1000
#define DELAY_TIMEOUT_PART 4
/* Writes are admitted again if the sender makes no step for this long. */
#define HOLD_MS 250
/* The range is frozen regardless once the resent dirty rows amount to this many times the scanned
 * data. */
#define RESENT_FACTOR_MAX 8

struct part {
    struct list link;
    struct node_request request;
    struct copy_stream *stream;
    struct buf records;
    uint64_t sent_ms;
    uint32_t number;
    uint32_t applied_before; /* The stream's `applied_count` when the part was sent. */
    bool is_last;
    bool is_pending;
};

/* The parts for one target. */
struct copy_stream {
    struct list parts;   /* Owned: the parts not known to be applied, in order. */
    uint64_t fastest_ms; /* Shortest response time so far, plus 1; 0 = none yet. */
    uint64_t heard_until_ms;
    uint64_t retry_at_ms; /* After a failure, only the first part is sent; 0 = no failure. */
    node_id leader;       /* The leader with which `fastest_ms` was measured. */
    uint32_t part_count;
    uint32_t applied_count;
    uint16_t owned_end; /* The target already owns its slots of the range below this; 0 = none. */
    bool has_last;
};

/* What the answers of one round trip have shown. */
struct round_trip {
    uint64_t began_ms;
    uint64_t queue_ms; /* The shortest queueing delay. */
    bool was_full;     /* The window limited the sender. */
};

struct copy_sender {
    struct control *control;
    struct replica *replica;
    const struct lock_drain *drain;
    struct slot_copy *copy; /* Owned; NULL between two ranges. */
    struct copy_head head;
    struct copy_stream *streams; /* Owned: by target. */
    uint16_t stream_count;
    size_t part_size;
    size_t window;
    struct round_trip round;
    uint64_t latency_ms; /* `fastest_ms` of the target that ended the last round trip. */
    uint64_t delivered;  /* Bytes of the copy's output that targets have applied. */
    uint64_t progress_ms;
    bool is_lost;           /* A target has discarded the copy. */
    struct bulk_scan *scan; /* Owned. */
    size_t slice_keys_max;  /* Set while no slice runs. */
    /* Holding writes back. */
    int64_t balance_max; /* The highest value so far of produced - 2 * dirtied. */
    int64_t period_lead; /* The value of `lead_of` at `period_began_ms`. */
    uint64_t period_began_ms;
    uint32_t delay_ms;
    bool is_holding;
};

static uint64_t now_of(const struct copy_sender *sender)
{
    return sender->control->ctx->now_ms;
}

static uint64_t undelivered_size(const struct copy_sender *sender)
{
    return slot_copy_status(sender->copy)->produced - sender->delivered;
}

/* ---- answers ---- */

/* Returns how long the part has waited in queues. */
static uint64_t note_latency(const struct copy_sender *sender, const struct part *part)
{
    struct copy_stream *stream = part->stream;
    const uint64_t took_ms = now_of(sender) - part->sent_ms + 1;
    if (stream->fastest_ms == 0 || took_ms < stream->fastest_ms ||
        stream->leader != part->request.forwarded_to) {
        stream->fastest_ms = took_ms;
        stream->leader = part->request.forwarded_to;
    } else if (sender->window == WINDOW_PARTS_MIN * sender->part_size) {
        /* Other traffic fills the queue. */
        stream->fastest_ms += (took_ms - stream->fastest_ms) / 8;
    }
    stream->heard_until_ms = now_of(sender) + HEARD_MS + 2 * took_ms;
    return took_ms - stream->fastest_ms;
}

/* Adjusts the window once per round trip, by its shortest queueing delay: only a queue that never
 * drains shows a full link. */
static void adjust_window(struct copy_sender *sender, const struct part *part)
{
    struct round_trip *round = &sender->round;
    const uint64_t queue_ms = note_latency(sender, part);
    round->queue_ms = queue_ms < round->queue_ms ? queue_ms : round->queue_ms;
    round->was_full |= undelivered_size(sender) >= sender->window / 2;
    if (part->sent_ms < round->began_ms) {
        return;
    }
    const uint64_t fastest_ms = part->stream->fastest_ms;
    const uint64_t allowed_ms = fastest_ms < QUEUE_MS_MAX ? fastest_ms : QUEUE_MS_MAX;
    sender->latency_ms = fastest_ms;
    size_t window = sender->window;
    if (round->queue_ms > allowed_ms) {
        window -= window / 4;
    } else if (round->was_full) {
        window += round->queue_ms < allowed_ms / 2 ? window / 2 : window / 8;
    }
    const struct node_context *ctx = sender->control->ctx;
    const size_t least = WINDOW_PARTS_MIN * sender->part_size;
    const size_t most = RESHARDING_WINDOW_PARTS_MAX * sender->part_size;
    window =
        ledger_limit(ctx->ledger, LEDGER_BULK, min_nonzero(ctx->options.window_bytes_max, window));
    sender->window = window < least ? least : window < most ? window : most;
    *round = (struct round_trip){.began_ms = now_of(sender), .queue_ms = UINT64_MAX};
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct copy_sender *sender = request->owner;
    struct part *part = LIST_ITEM(request, struct part, request);
    struct copy_stream *stream = part->stream;
    struct reader r = reader_of(reply);
    struct reply_item item;
    part->is_pending = false;
    resharding_wake_at(sender->control, now_of(sender));
    if (!reply_read(&r, &item) || item.kind != REPLY_INTEGER) {
        stream->retry_at_ms = now_of(sender) + RETRY_MS;
        sender->window = WINDOW_PARTS_MIN * sender->part_size;
        return;
    }
    if (item.integer < 0) {
        stream->owned_end = (uint16_t)-item.integer;
        return;
    }
    sender->is_lost |= item.integer < part->applied_before;
    if (item.integer > stream->applied_count) {
        stream->applied_count = (uint32_t)item.integer;
        stream->retry_at_ms = 0;
        sender->progress_ms = now_of(sender);
    }
    if (item.integer > part->number) {
        adjust_window(sender, part);
    } else if (stream->retry_at_ms == 0 && part->number >= stream->applied_count) {
        Q_MARK(SLOT_COPY_GOES_BACK);
        stream->retry_at_ms = now_of(sender);
    }
}

/* ---- parts ---- */

/* Frees the stream's parts with numbers below `end`. */
static void free_parts(struct copy_sender *sender, struct copy_stream *stream, uint32_t end)
{
    struct list *link = stream->parts.next;
    while (link != &stream->parts && LIST_ITEM(link, struct part, link)->number < end) {
        struct part *part = LIST_ITEM(link, struct part, link);
        link = link->next;
        if (part->is_pending) {
            router_cancel(sender->control->router, &part->request);
        }
        sender->delivered += buf_size(&part->records);
        list_remove(&part->link);
        buf_deinit(&part->records);
        heap_free(part);
    }
}

/* The time of the source's Q.HOLDEXPIRY, which is sent with the keys; 0 = none. */
static uint64_t hold_of(const struct copy_sender *sender)
{
    return sender->replica->machine.meta.layout.expiry_held_ms;
}

static void send_part(struct copy_sender *sender, uint16_t target, struct part *part)
{
    uint8_t encoded[COPY_HEAD_SIZE_MAX];
    struct writer w = writer_of(encoded, sizeof encoded);
    sender->head.part = part->number;
    sender->head.expiry_held_ms = hold_of(sender);
    copy_head_write(&w, &sender->head);
    part->is_pending = true;
    part->sent_ms = now_of(sender);
    part->applied_before = part->stream->applied_count;
    part->request = (struct node_request){
        .timeout_ms = (uint32_t)(PART_MS + undelivered_size(sender) / BYTES_PER_MS_MIN),
        .done = on_answer,
        .owner = sender};
    const struct migration_head head = {
        .index = target, .end = slot_copy_status(sender->copy)->end, .is_last = part->is_last};
    resharding_submit_part(sender->control, sender->replica, &part->request, head,
                           bytes_of(encoded, writer_size(&w)), buf_bytes(&part->records));
}

/* Cuts the target's records into a part when that is due, and sends what is not in flight. */
static void feed_target(struct copy_sender *sender, uint16_t target)
{
    struct copy_stream *stream = &sender->streams[target];
    struct buf *records = slot_copy_records(sender->copy, target);
    if (stream->owned_end != 0) {
        sender->delivered += buf_size(records);
        buf_clear(records);
        return;
    }
    const bool is_target = slot_copy_has_target(sender->copy, target);
    const bool is_last = is_target && slot_copy_status(sender->copy)->is_complete;
    const bool needs_answer = is_target && now_of(sender) >= stream->heard_until_ms;
    const bool is_due = is_last || buf_size(records) >= sender->part_size / 2 ||
                        (list_is_empty(&stream->parts) && (buf_size(records) > 0 || needs_answer));
    if (is_due && !stream->has_last) {
        struct part *part = heap_alloc(sizeof *part);
        *part = (struct part){.stream = stream,
                              .records = *records,
                              .number = stream->part_count++,
                              .is_last = is_last};
        *records = (struct buf){0};
        list_init(&part->link);
        list_append(&stream->parts, &part->link);
        stream->has_last = is_last;
    }
    for (struct list *link = stream->parts.next; link != &stream->parts; link = link->next) {
        struct part *part = LIST_ITEM(link, struct part, link);
        if (!part->is_pending && now_of(sender) >= stream->retry_at_ms) {
            send_part(sender, target, part);
        }
        if (stream->retry_at_ms != 0) {
            break;
        }
    }
}

/* ---- holding writes back ---- */

static void hold_writes(struct copy_sender *sender, bool is_on)
{
    if (is_on) {
        slot_copy_throttle(sender->copy, now_of(sender) + HOLD_MS, sender->delay_ms);
    } else if (sender->is_holding) {
        slot_copy_throttle(sender->copy, 0, 0);
        requests_retry_parked(sender->control->router);
    }
    sender->is_holding = is_on;
}

/* The copy's lead over the writers. It grows while clients dirty less than three quarters of what
 * is sent. */
static int64_t lead_of(const struct slot_copy_status *status)
{
    return 3 * (int64_t)status->produced - 4 * (int64_t)status->dirtied;
}

/* Each connection gets one write through per delay, so many or large writes need a longer delay. */
static void adjust_delay(struct copy_sender *sender)
{
    const int64_t lead = lead_of(slot_copy_status(sender->copy));
    if (sender->is_holding) {
        if (now_of(sender) < sender->period_began_ms + DELAY_PERIOD_MS + sender->delay_ms) {
            return;
        }
        const uint32_t most = sender->control->ctx->options.request_timeout_ms / DELAY_TIMEOUT_PART;
        const uint32_t delay_ms =
            lead < sender->period_lead ? sender->delay_ms * 3 / 2 : sender->delay_ms * 7 / 8;
        sender->delay_ms = delay_ms < DELAY_MS_MIN ? DELAY_MS_MIN
                           : delay_ms < most       ? delay_ms
                                                   : most;
    }
    sender->period_began_ms = now_of(sender);
    sender->period_lead = lead;
}

/* Whether the resent dirty rows amount to more than `quarters` / 4 of the scanned data. */
static bool has_resent(const struct copy_sender *sender, uint64_t quarters)
{
    const struct slot_copy_status *status = slot_copy_status(sender->copy);
    return 4 * status->resent > quarters * (status->produced - status->resent + 4 * sender->window);
}

/* Lets clients dirty half as much as is sent. Returns whether they are limited at all. */
static bool limit_writes(struct copy_sender *sender, bool is_frozen)
{
    const struct slot_copy_status *status = slot_copy_status(sender->copy);
    const bool is_limited =
        !is_frozen && sender->drain->phase != DRAIN_BLOCKED &&
        now_of(sender) < sender->progress_ms + HEARD_MS &&
        (has_resent(sender, 1) || status->dirty_count > SLOT_COPY_DIRTY_ROWS_MAX);
    const int64_t balance = (int64_t)status->produced - 2 * (int64_t)status->dirtied;
    if (!is_limited || balance > sender->balance_max) {
        sender->balance_max = balance;
    }
    /* A burst just before the freeze would have to be sent while the range is frozen. */
    const bool is_ending = is_limited && status->is_scanned && status->dirty_size <= sender->window;
    adjust_delay(sender);
    hold_writes(sender, is_ending || balance < sender->balance_max);
    return is_limited;
}

/* ---- scanning ---- */

static bool begin_scan(void *owner)
{
    struct copy_sender *sender = owner;
    if (sender->replica->machine.slot_copy != sender->copy) {
        return false; /* A snapshot has replaced the state. */
    }
    slot_copy_begin_scan(sender->copy);
    return true;
}

static int scan_rows(void *owner, struct engine *view)
{
    const struct copy_sender *sender = owner;
    return slot_copy_scan(sender->copy, view, sender->part_size, sender->slice_keys_max);
}

static void end_scan(void *owner, int err)
{
    struct copy_sender *sender = owner;
    slot_copy_end_scan(sender->copy);
    if (err == Q_OK) {
        resharding_wake_at(sender->control, now_of(sender));
    } else {
        copy_sender_reset(sender);
    }
}

/* ---- ranges ---- */

static void begin_copy(struct copy_sender *sender, uint16_t end)
{
    struct machine *machine = &sender->replica->machine;
    const struct node_context *ctx = sender->control->ctx;
    const size_t windows = sender->latency_ms / RANGE_MS + 1;
    copy_sender_reset(sender);
    sender->copy = slot_copy_new(
        machine, end, sender->window * (windows < RANGE_WINDOWS_MAX ? windows : RANGE_WINDOWS_MAX));
    const uint64_t unique[] = {ctx->view.map->cluster_id, ctx->self, ctx->identity.incarnation,
                               sender->replica->raft.hard.term,
                               ++sender->control->rebalance->resharding.copy_count};
    sender->head = (struct copy_head){.copy_id = hash_bytes(bytes_of(unique, sizeof unique)) | 1,
                                      .from = machine->ownership.passed,
                                      .frozen = machine->ownership.frozen,
                                      .defers_expiry = true};
    sender->progress_ms = now_of(sender);
    sender->delay_ms = DELAY_MS_MIN;
}

/* Starts a new copy if there is none, or if the current one no longer matches the logs of the
 * source and the targets: an earlier leader's entries may have frozen or delivered another range.
 */
static void follow_logs(struct copy_sender *sender)
{
    const struct machine *machine = &sender->replica->machine;
    const struct slot_ownership *ownership = &machine->ownership;
    const uint16_t frozen_end = ownership->frozen > ownership->passed ? ownership->frozen : 0;
    const uint16_t end = frozen_end != 0 ? frozen_end : lock_drain_cut(sender->drain);
    const struct slot_copy_status *status = copy_sender_status(sender);
    if (status == NULL || machine->slot_copy != sender->copy || status->is_broken ||
        sender->is_lost || status->from != ownership->passed ||
        (end != 0 && (!status->is_end_final || status->end > end)) ||
        (frozen_end == 0 && now_of(sender) > sender->progress_ms + GIVE_UP_MS +
                                                 undelivered_size(sender) / BYTES_PER_MS_MIN)) {
        begin_copy(sender, end);
        return;
    }
    for (uint16_t i = 0; i < sender->stream_count; i++) {
        struct copy_stream *stream = &sender->streams[i];
        if (stream->owned_end != 0 && (!status->is_end_final || stream->owned_end < status->end)) {
            begin_copy(sender, stream->owned_end);
            return;
        }
        free_parts(sender, stream, stream->owned_end != 0 ? UINT32_MAX : stream->applied_count);
    }
}

static bool has_range(const struct copy_sender *sender, const struct copy_stream *stream)
{
    (void)sender;
    return stream->has_last && stream->applied_count == stream->part_count;
}

static bool is_answering(const struct copy_sender *sender, const struct copy_stream *stream)
{
    return stream->retry_at_ms == 0 && now_of(sender) < stream->heard_until_ms;
}

/* Whether `holds` is true for all targets that did not already own the range. */
static bool all_targets(const struct copy_sender *sender,
                        bool (*holds)(const struct copy_sender *, const struct copy_stream *))
{
    for (uint16_t i = 0; i < sender->stream_count; i++) {
        const struct copy_stream *stream = &sender->streams[i];
        if (slot_copy_has_target(sender->copy, i) && stream->owned_end == 0 &&
            !holds(sender, stream)) {
            return false;
        }
    }
    return true;
}

/* Whether keys that expired before a Q.HOLDEXPIRY must still be purged. They would come back at a
 * target whose hold has an earlier time. */
static bool awaits_purge(const struct copy_sender *sender)
{
    uint64_t due_ms = UINT64_MAX;
    if (hold_of(sender) != 0) {
        node_check_read(sender->control->ctx,
                        machine_next_expiry(&sender->replica->machine, &due_ms));
    }
    return due_ms <= machine_expiry_ms(&sender->replica->machine);
}

struct copy_sender *copy_sender_new(struct control *control,
                                    struct replica *replica,
                                    const struct lock_drain *drain)
{
    static const struct bulk_scan_ops ops = {begin_scan, scan_rows, end_scan};
    struct copy_sender *sender = heap_alloc(sizeof *sender);
    sender->scan = bulk_scan_new(control->ctx, JOB_SLOT_COPY, &ops, sender);
    sender->control = control;
    sender->replica = replica;
    sender->drain = drain;
    sender->part_size = replica->machine.purge_max > 0 ? TINY_PART_SIZE : PART_SIZE;
    sender->window = WINDOW_PARTS_MIN * sender->part_size;
    sender->stream_count = (uint16_t)replica->machine.ownership.tables->after.shard_count;
    sender->streams = heap_alloc(sender->stream_count * sizeof *sender->streams);
    for (size_t i = 0; i < sender->stream_count; i++) {
        list_init(&sender->streams[i].parts);
    }
    return sender;
}

void copy_sender_free(struct copy_sender *sender)
{
    if (sender != NULL) {
        copy_sender_reset(sender);
        bulk_scan_free(sender->scan);
        heap_free(sender->streams);
        heap_free(sender);
    }
}

enum copy_state copy_sender_step(struct copy_sender *sender, struct reshard_step *step)
{
    const struct machine *machine = &sender->replica->machine;
    if (bulk_scan_is_running(sender->scan)) {
        return COPY_WAITING;
    }
    follow_logs(sender);
    const struct slot_copy_status *status = slot_copy_status(sender->copy);
    const bool is_frozen = machine->ownership.frozen > machine->ownership.passed;
    const bool is_final = is_frozen && !locks_hold_frozen_keys(machine);
    if (is_final && all_targets(sender, has_range)) {
        return COPY_DELIVERED;
    }
    const bool is_urgent = limit_writes(sender, is_frozen) || is_frozen;
    /* An urgent or fully scanned copy ignores the pacer's rest, or dirty rows would pile up. A
     * frozen range gets a double window, so that its last changes do not wait. */
    const bool reads = (!step->rests || is_urgent || status->is_scanned) && !status->is_complete &&
                       undelivered_size(sender) < (is_frozen ? 2 : 1) * sender->window;
    const int err = reads ? slot_copy_produce(sender->copy, sender->part_size, is_final) : Q_OK;
    if (err != Q_OK) {
        node_check_read(sender->control->ctx, err);
        copy_sender_reset(sender);
        return COPY_WAITING;
    }
    const bool scans = reads && slot_copy_needs_scan(sender->copy) &&
                       status->dirty_count <= SLOT_COPY_DIRTY_ROWS_MAX;
    if (scans && (is_urgent || bulk_scan_is_idle(sender->scan))) {
        step->is_taken = true;
        sender->slice_keys_max = (size_t)RESHARD_STEP_KEYS >> (is_urgent ? 0 : step->halvings);
        bulk_scan_request(sender->scan, is_urgent ? 0 : BULK_SCAN_PATIENT);
    }
    if (undelivered_size(sender) == 0 && !status->is_scanned) {
        sender->progress_ms = now_of(sender); /* The scan is passing keys that stay here. */
    }
    for (uint16_t i = 0; i < sender->stream_count; i++) {
        feed_target(sender, i);
    }
    bulk_scan_reserve(sender->scan, undelivered_size(sender));
    const bool is_little_left =
        status->is_scanned && status->dirty_size + undelivered_size(sender) <= sender->window / 2;
    if (!is_frozen && (is_little_left || has_resent(sender, UINT64_C(4) * RESENT_FACTOR_MAX)) &&
        all_targets(sender, is_answering) && !awaits_purge(sender)) {
        return COPY_CAUGHT_UP;
    }
    return reads && !scans && (is_final || !status->is_scanned || status->dirty_count > 0)
               ? COPY_WORKING
               : COPY_WAITING;
}

const struct slot_copy_status *copy_sender_status(const struct copy_sender *sender)
{
    return sender != NULL && sender->copy != NULL ? slot_copy_status(sender->copy) : NULL;
}

uint64_t copy_sender_progress_ms(const struct copy_sender *sender)
{
    return sender->progress_ms;
}

void copy_sender_reset(struct copy_sender *sender)
{
    bulk_scan_cancel(sender->scan);
    bulk_scan_reserve(sender->scan, 0);
    hold_writes(sender, false);
    for (size_t i = 0; i < sender->stream_count; i++) {
        struct copy_stream *stream = &sender->streams[i];
        free_parts(sender, stream, UINT32_MAX);
        *stream = (struct copy_stream){.fastest_ms = stream->fastest_ms, .leader = stream->leader};
        list_init(&stream->parts);
    }
    slot_copy_free(sender->copy);
    sender->copy = NULL;
    sender->delivered = 0;
    sender->is_lost = false;
}
