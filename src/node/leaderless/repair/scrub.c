/* Anti-entropy (scrub.h): its schedule, its messages and its repairs.
 *
 * A slice is a range of keys whose hash is compared with the peers. A step compares several slices,
 * and a round covers the whole shard. `opinions` holds each replica's reply for the current slice.
 * `place` is a position in key order; as an end, 0 means the end of the shard.
 */
#include "node/leaderless/repair/scrub.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/machine/versions.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/scrub_private.h"
#include "node/leaderless/time/clock_driver.h"

/* Limits of the slice in one request. A peer may have more keys in that range, and lists them up to
 * the ANSWER limits. */
#define SLICE_KEYS   256
#define SLICE_BYTES  ((size_t)256 * 1024)
#define ANSWER_KEYS  ((size_t)4 * SLICE_KEYS)
#define ANSWER_BYTES ((size_t)2 * SLICE_BYTES)
/* A step whose request is not answered within this time is abandoned, and retried later. */
#define GIVE_UP_MS 1000
/* The longest that an answer waits for the pacer. */
#define ANSWER_WAIT_MS 200
/* The wait after a round with undecided keys doubles each time, at most this many times. */
#define REPEATS_MAX 10

/* A step in progress: consecutive slices of one replica. */
struct scrub {
    struct leaderless_replica *replica;
    struct bulk_scan *scan;   /* Owned. It is idle while the step waits for answers. */
    struct scrub_slice slice; /* The local slice as read for the request. */
    uint64_t map_version;
    uint32_t number; /* Number of the current request. */
    uint64_t asked_at_ms;
    uint64_t bytes_left;
    bool is_second;      /* Second comparison of the slice: differences that persist count. */
    struct buf findings; /* Owned. scrub_replies_hash of each difference found the first time. */
    size_t count;
    struct scrub_reply opinions[REPLICAS_MAX]; /* The first is this replica's own. */
};

/* A pending answer to a peer's request, kept until its slice has been read. */
struct scrub_answer {
    struct scrub_answer *next;
    struct leaderless_replica *replica;
    node_id to;
    uint64_t hash; /* The peer's hash of the slice. */
    struct leaderless_message message;
    struct bulk_scan *scan; /* Owned. */
    struct scrub_slice slice;
};

/* ---- scheduling ---- */

static void wait_until(struct leaderless_replica *replica, uint64_t due_ms)
{
    struct scrubs *scrubs = &replica->shards->scrubs;
    replica->checks.is_waiting = true;
    replica->checks.due_ms = due_ms;
    scrubs->look_at_ms = due_ms < scrubs->look_at_ms ? due_ms : scrubs->look_at_ms;
}

void scrub_schedule(struct leaderless_replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    const uint64_t due_ms = ctx->now_ms + ctx->options.checksum_every_ms;
    if (ctx->options.checksum_every_ms > 0 &&
        (!replica->checks.is_waiting || replica->checks.due_ms > due_ms)) {
        replica->checks.repeats = 0;
        wait_until(replica, due_ms);
    }
}

void scrub_note_write(struct leaderless_replica *replica)
{
    /* A replica that reports differing keys must also find out when they have been overwritten. */
    if (replica->checks.leads || replica->checks.differing > 0) {
        scrub_schedule(replica);
    }
}

void scrub_follow_map(struct leaderless_replica *replica)
{
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    const bool leads =
        shard != NULL && shard->replicas.count > 0 &&
        shard->replicas.nodes[replica->group % shard->replicas.count] == replica->ctx->self;
    if (leads && !replica->checks.leads && replica->last > 0) {
        scrub_schedule(replica); /* The last leader may have left its round unfinished. */
    }
    replica->checks.leads = leads;
}

/* Whether all replicas have a complete state, and none joins or leaves. */
static bool may_compare(const struct leaderless_replica *replica)
{
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    return replica_life_is_synced(&replica->life) && replica->transfer == NULL &&
           leaderless_replica_is_member(replica) && !cluster_shard_is_moving(shard);
}

static void free_step(struct leaderless_shards *shards)
{
    struct scrub *step = shards->scrubs.step;
    if (step == NULL) {
        return;
    }
    bulk_scan_free(step->scan);
    for (size_t i = 0; i < step->count; i++) {
        buf_deinit(&step->opinions[i].records);
    }
    buf_deinit(&step->slice.page.records);
    buf_deinit(&step->findings);
    heap_free(step);
    shards->scrubs.step = NULL;
    shards->scrubs.look_at_ms = shards->ctx->now_ms;
}

/* Frees the replica's pending answer to node `to`; with NODE_NONE, all of its answers. */
static void drop_answers(struct leaderless_replica *replica, node_id to)
{
    for (struct scrub_answer **at = &replica->shards->scrubs.answers; *at != NULL;) {
        struct scrub_answer *answer = *at;
        if (answer->replica == replica && (to == NODE_NONE || answer->to == to)) {
            *at = answer->next;
            bulk_scan_free(answer->scan);
            buf_deinit(&answer->slice.page.records);
            heap_free(answer);
        } else {
            at = &answer->next;
        }
    }
}

void scrub_leave(struct leaderless_replica *replica)
{
    drop_answers(replica, NODE_NONE);
    const struct scrub *step = replica->shards->scrubs.step;
    if (step != NULL && step->replica == replica) {
        free_step(replica->shards);
    }
}

/* Ends the step and schedules the next one, which continues where this one stopped. */
static void end_step(struct scrub *step)
{
    struct leaderless_replica *replica = step->replica;
    wait_until(replica, replica->ctx->now_ms + replica->ctx->options.checksum_every_ms);
    free_step(replica->shards);
}

static void end_round(struct scrub *step)
{
    struct leaderless_replica *replica = step->replica;
    struct leaderless_shards *shards = replica->shards;
    struct leaderless_checks *checks = &replica->checks;
    shards->scrubs.rounds++;
    checks->place = 0;
    checks->is_waiting = false;
    checks->differing = checks->splits;
    if (checks->is_open) {
        checks->repeats += checks->repeats < REPEATS_MAX ? 1 : 0;
        wait_until(replica, shards->ctx->now_ms + ((uint64_t)shards->ctx->options.checksum_every_ms
                                                   << checks->repeats));
    } else if (replica->machine.meta.applied_index > checks->begun) {
        scrub_note_write(replica);
    }
    free_step(shards);
}

/* ---- asking ---- */

static void send_question(const struct scrub *step, node_id to, bool asks)
{
    struct leaderless_replica *replica = step->replica;
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_COMPARE,
        .map_version = replica->ctx->view.map->version,
        .number = step->number,
        .asks = asks,
        .place = step->slice.place,
        .next = step->slice.next,
        .low = step->slice.now,
        .hash = step->slice.hash,
    };
    (void)leaderless_send(replica->shards, to, replica->group, &message, 0);
}

/* Reads the slice from `place` on, up to `end` if that is not 0, and then sends its hash to the
 * peers. */
static void request_slice(struct scrub *step, uint64_t place, uint64_t end)
{
    step->slice.place = place;
    step->slice.end = end;
    step->slice.now = step->replica->shards->clock.stamps.hlc.last;
    bulk_scan_request(step->scan, BULK_SCAN_PATIENT);
}

static void send_questions(struct scrub *step)
{
    struct leaderless_shards *shards = step->replica->shards;
    step->number = (uint32_t)leaderless_request_base(shards, 31) + ++shards->scrubs.number;
    step->asked_at_ms = shards->ctx->now_ms;
    for (size_t i = 1; i < step->count; i++) {
        step->opinions[i].has_spoken = false;
        step->opinions[i].is_wrong = false;
        send_question(step, step->opinions[i].node, false);
    }
}

/* ---- answers ---- */

/* Moves on after the keys up to `next` have been compared. */
static void advance_scrub(struct scrub *step, uint64_t next)
{
    struct leaderless_replica *replica = step->replica;
    uint64_t size = SLICE_KEYS + buf_size(&step->slice.page.records);
    for (size_t i = 1; i < step->count; i++) {
        size += buf_size(&step->opinions[i].records);
    }
    step->bytes_left -= size < step->bytes_left ? size : step->bytes_left;
    step->is_second = false;
    buf_clear(&step->findings);
    replica->checks.place = next;
    if (!replica->knows_newest) {
        replica->newest = max_u64(replica->newest, step->slice.newest);
        replica->newest_merged = replica->newest;
        replica->knows_newest = next == 0 && replica->checks.is_whole;
    }
    if (next == 0) {
        end_round(step);
    } else if (step->bytes_left == 0) {
        end_step(step);
    } else {
        request_slice(step, next, 0);
    }
}

/* Builds a tombstone that replaces a version which the majority does not have. It is purged like
 * any other tombstone. */
static struct payload *make_deletion(struct node_context *ctx, const struct leaderless_record *of)
{
    const struct leaderless_record deletion = {
        .version = {.dot = of->version.dot, .is_tombstone = true}, .key = of->key};
    return payload_copy_of(leaderless_scratch_record(ctx, &deletion));
}

/* Whether the key has been written since the local slice was read, or is being written. */
static bool has_changed(struct leaderless_replica *replica,
                        struct bytes key,
                        const struct scrub_reply *own)
{
    struct stored_version stored;
    const int err = stored_read(&replica->machine, key, &stored);
    if (err != Q_OK) {
        node_check_read(replica->ctx, err);
        return true;
    }
    const struct leaderless_record *now = &stored.record;
    const bool is_same = own->is_at ? dot_compare(now->version.dot, own->record.version.dot) == 0 &&
                                          bytes_equal(now->value, own->record.value)
                                    : !version_exists(&now->version);
    stored_release(&replica->machine, &stored);
    return !is_same || leaderless_replica_is_writing(replica, key);
}

/* Overwrites the local version with the majority's unconditionally, because normal replication
 * ignores writes that the version vector covers. Returns false if the key has changed. */
static bool repair_key(struct leaderless_replica *replica,
                       const struct scrub_reply *own,
                       const struct scrub_reply *right)
{
    struct leaderless_shards *shards = replica->shards;
    if (has_changed(replica, own->is_at ? own->record.key : right->record.key, own)) {
        return false;
    }
    struct payload *payload = right->hash == 0 ? make_deletion(replica->ctx, &own->record)
                                               : payload_copy_of(right->payload);
    leaderless_log_append(replica, LEADERLESS_ENTRY_RESTORE, payload, NULL);
    leaderless_note_write(shards, shards->clock.stamps.hlc.last); /* Keeps purging active. */
    return true;
}

struct outcome {
    size_t repaired;
    size_t split;
};

/* Resolves a key that differed in the same way in two consecutive comparisons. */
static void resolve_difference(struct scrub *step, struct outcome *outcome)
{
    struct leaderless_replica *replica = step->replica;
    const size_t right = scrub_replies_majority(step->opinions, step->count);
    const struct scrub_reply *own = &step->opinions[0];
    const bool is_split = right == step->count;
    outcome->split += is_split;
    /* Every replica is to report a split. Only the leader passes one on, or they would tell each
     * other for ever. */
    for (size_t i = 1; i < step->count; i++) {
        struct scrub_reply *opinion = &step->opinions[i];
        opinion->is_wrong |=
            is_split ? replica->checks.leads : opinion->hash != step->opinions[right].hash;
    }
    if (is_split) {
        return;
    }
    /* Another round follows, because a peer may miss the message, or the key may have changed. */
    replica->checks.is_open = true;
    if (own->hash != step->opinions[right].hash) {
        outcome->repaired += repair_key(replica, own, &step->opinions[right]);
    }
}

static bool was_found(const struct scrub *step, uint64_t finding)
{
    const struct bytes all = buf_bytes(&step->findings);
    for (size_t at = 0; at < all.size; at += sizeof finding) {
        if (memcmp(all.data + at, &finding, sizeof finding) == 0) {
            return true;
        }
    }
    return false;
}

static void report_outcome(struct scrub *step, const struct outcome *outcome)
{
    struct leaderless_replica *replica = step->replica;
    replica->shards->scrubs.repairs += outcome->repaired;
    replica->checks.splits += outcome->split;
    if (outcome->repaired > 0) {
        Q_MARK(SCRUB_REPAIRED);
        log_event(LOG_ERROR, "copy_repaired",
                  "shard=%u keys=%zu reason=\"a majority of the replicas had something else\"",
                  replica->group, outcome->repaired);
    }
    if (outcome->split > 0) {
        log_event(LOG_ERROR, "copies_disagree",
                  "shard=%u keys=%zu reason=\"no majority agrees, so that nobody can tell which "
                  "replica is wrong\"",
                  replica->group, outcome->split);
    }
    for (size_t i = 1; i < step->count; i++) {
        if (step->opinions[i].is_wrong) {
            send_question(step, step->opinions[i].node, true);
        }
    }
}

/* Compares the keys up to `end`. Returns true if it found differences that need a second
 * comparison. */
static bool compare_keys(struct scrub *step, uint64_t end)
{
    struct outcome outcome = {0};
    bool has_news = false;
    buf_clear(&step->opinions[0].records);
    buf_append(&step->opinions[0].records, buf_bytes(&step->slice.page.records));
    scrub_replies_begin(step->opinions, step->count);
    while (scrub_replies_next(step->opinions, step->count, end)) {
        const enum scrub_verdict verdict =
            scrub_replies_compare(step->opinions, step->count, step->slice.now);
        if (verdict == OPINIONS_AGREE) {
            continue;
        }
        const uint64_t finding = scrub_replies_hash(step->opinions, step->count);
        if (verdict == OPINIONS_DIFFER && was_found(step, finding)) {
            resolve_difference(step, &outcome);
        } else if (verdict == OPINIONS_DIFFER && !step->is_second) {
            buf_append(&step->findings, bytes_of(&finding, sizeof finding));
            has_news = true;
        } else if (verdict == OPINIONS_DIFFER || step->replica->checks.leads) {
            step->replica->checks.is_open = true; /* Writes under way are left to the leader. */
        }
    }
    report_outcome(step, &outcome);
    return has_news;
}

/* Returns the end of the shortest of the replicas' slices. */
static uint64_t common_end(const struct scrub *step)
{
    uint64_t end = step->slice.next;
    for (size_t i = 1; i < step->count; i++) {
        const struct scrub_reply *opinion = &step->opinions[i];
        end = opinion->next != 0 && (end == 0 || opinion->next < end) ? opinion->next : end;
    }
    return end;
}

static bool note_own_vector(void *owner)
{
    struct scrub *step = owner;
    step->opinions[0].applied = step->replica->core.applied;
    return true;
}

static int read_own(void *owner, struct engine *view)
{
    struct scrub *step = owner;
    return slice_read(view, &step->slice, SLICE_KEYS, SLICE_BYTES);
}

static void on_own_read(void *owner, int err)
{
    struct scrub *step = owner;
    if (err != Q_OK || step->map_version != step->replica->ctx->view.map->version ||
        !may_compare(step->replica)) {
        end_step(step);
    } else {
        send_questions(step);
    }
}

/* Called when all peers have answered. */
static void conclude_slice(struct scrub *step)
{
    bool are_same = true;
    for (size_t i = 1; i < step->count; i++) {
        are_same = are_same && step->opinions[i].is_same;
    }
    const uint64_t end = common_end(step);
    if (!are_same && compare_keys(step, end)) {
        step->is_second = true;
        request_slice(step, step->slice.place, end);
    } else {
        advance_scrub(step, end);
    }
}

void scrub_answered(struct leaderless_replica *replica,
                    node_id from,
                    const struct leaderless_message *answer,
                    const struct origin_operation *records)
{
    struct scrub *step = replica->shards->scrubs.step;
    if (step == NULL || step->replica != replica || step->number != answer->number ||
        !bulk_scan_is_idle(step->scan) || step->map_version != replica->ctx->view.map->version) {
        return;
    }
    bool all_have_spoken = true;
    for (size_t i = 1; i < step->count; i++) {
        struct scrub_reply *opinion = &step->opinions[i];
        if (opinion->node == from && !opinion->has_spoken) {
            opinion->has_spoken = true;
            opinion->is_same = answer->is_done;
            opinion->next = answer->next;
            opinion->applied = answer->applied;
            buf_clear(&opinion->records);
            for (size_t k = 0; k < answer->record_count; k++) {
                buf_append_sized(&opinion->records, records[k].payload);
            }
        }
        all_have_spoken = all_have_spoken && opinion->has_spoken;
    }
    if (all_have_spoken && may_compare(replica)) {
        conclude_slice(step);
    }
}

/* ---- the replica that is asked ---- */

static bool begin_answer(void *owner)
{
    struct scrub_answer *answer = owner;
    struct leaderless_replica *replica = answer->replica;
    if (answer->message.map_version != replica->ctx->view.map->version || !may_compare(replica)) {
        drop_answers(replica, answer->to);
        return false;
    }
    answer->message.applied = replica->core.applied;
    return true;
}

static int read_answer(void *owner, struct engine *view)
{
    struct scrub_answer *answer = owner;
    return slice_read(view, &answer->slice, ANSWER_KEYS, ANSWER_BYTES);
}

static void send_answer(void *owner, int err)
{
    struct scrub_answer *answer = owner;
    struct leaderless_replica *replica = answer->replica;
    struct scrub_slice *slice = &answer->slice;
    const bool is_same = slice->hash == answer->hash && slice->next == slice->end;
    if (is_same) {
        buf_clear(&slice->page.records);
    }
    answer->message.is_done = is_same;
    answer->message.next = slice->next;
    answer->message.record_count = is_same ? 0 : slice->page.count;
    struct buf *out = err == Q_OK
                          ? leaderless_send(replica->shards, answer->to, replica->group,
                                            &answer->message, buf_size(&slice->page.records))
                          : NULL;
    if (out != NULL) {
        buf_append(out, buf_bytes(&slice->page.records));
    }
    replica->shards->scrubs.rounds += out != NULL && slice->next == 0;
    drop_answers(replica, answer->to);
}

void scrub_note_stale_index(struct leaderless_replica *replica, size_t count)
{
    replica->shards->scrubs.repairs += count;
    log_event(LOG_ERROR, "copy_repaired",
              "shard=%u keys=%zu reason=\"the expiry index did not match these keys\"",
              replica->group, count);
    replica->checks.is_open = true;
    scrub_schedule(replica);
}

bool scrub_may_repair(const struct leaderless_replica *replica)
{
    const struct scrub *step = replica->shards->scrubs.step;
    return step != NULL && step->replica == replica && step->is_second;
}

/* A peer has found that this replica differs in the slice at `place`. The replica goes there at
 * once, unless it is in a round or has one to repeat. A whole round follows in either case. */
static void suspect_slice(struct leaderless_replica *replica, uint64_t place)
{
    struct leaderless_checks *checks = &replica->checks;
    const struct scrub *step = replica->shards->scrubs.step;
    const bool is_busy =
        checks->is_open || checks->place != 0 || (step != NULL && step->replica == replica);
    checks->is_open = true;
    scrub_schedule(replica);
    if (checks->is_waiting && !is_busy) {
        checks->place = place;
        checks->is_whole = false;
        checks->splits = 0;
        wait_until(replica, replica->ctx->now_ms);
    }
}

void scrub_asked(struct leaderless_replica *replica,
                 node_id from,
                 const struct leaderless_message *question)
{
    struct leaderless_shards *shards = replica->shards;
    static const struct bulk_scan_ops ops = {begin_answer, read_answer, send_answer};
    if (!may_compare(replica) || question->map_version != shards->ctx->view.map->version) {
        return;
    }
    if (question->asks) {
        suspect_slice(replica, question->place);
        return;
    }
    drop_answers(replica, from);
    struct scrub_answer *answer = heap_alloc(sizeof *answer);
    *answer = (struct scrub_answer){.next = shards->scrubs.answers,
                                    .replica = replica,
                                    .to = from,
                                    .hash = question->hash,
                                    .message = {.kind = LEADERLESS_MSG_COMPARED,
                                                .map_version = question->map_version,
                                                .number = question->number},
                                    .scan = bulk_scan_new(shards->ctx, JOB_FOLLOWER, &ops, answer),
                                    .slice = {.group = replica->group,
                                              .place = question->place,
                                              .end = question->next,
                                              .now = question->low,
                                              .page.stable = shards->stable.time}};
    shards->scrubs.answers = answer;
    bulk_scan_request(answer->scan, ANSWER_WAIT_MS);
}

/* ---- turns ---- */

/* Whether all current replicas are live. A majority could be compared without the others, but the
 * work would have to be repeated for them. */
static bool all_are_live(const struct leaderless_replica *replica)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    bool are_live = true;
    for (size_t i = 0; i < holders.count; i++) {
        are_live = are_live && (holders.members[i].is_live || !holders.members[i].is_now);
    }
    return are_live;
}

static void begin_step(struct leaderless_replica *replica)
{
    static const struct bulk_scan_ops ops = {note_own_vector, read_own, on_own_read};
    struct leaderless_shards *shards = replica->shards;
    struct leaderless_checks *checks = &replica->checks;
    if (!may_compare(replica) || !all_are_live(replica)) {
        wait_until(replica, shards->ctx->now_ms + shards->ctx->options.checksum_every_ms);
        return;
    }
    if (checks->place == 0) {
        checks->begun = replica->machine.meta.applied_index;
        checks->is_open = false;
        checks->is_whole = true;
        checks->splits = 0;
    }
    const struct holders holders = leaderless_holders(shards, replica->group);
    const uint64_t wanted = shards->ctx->options.checksum_step_bytes;
    struct scrub *step = heap_alloc(sizeof *step);
    shards->scrubs.step = step;
    step->replica = replica;
    step->scan = bulk_scan_new(shards->ctx, JOB_SCRUB, &ops, step);
    step->slice.group = replica->group;
    step->map_version = shards->ctx->view.map->version;
    step->bytes_left = wanted > 0 ? wanted : CHECKSUM_STEP_BYTES;
    for (size_t i = 0; i < holders.count; i++) { /* This node is the first holder. */
        if (holders.members[i].is_now) {
            step->opinions[step->count++].node = holders.members[i].node;
        }
    }
    if (step->count > 1) {
        request_slice(step, checks->place, 0);
    } else {
        end_round(step);
    }
}

/* Returns the replica whose step is due first, or NULL. */
static struct leaderless_replica *first_due(const struct leaderless_shards *shards)
{
    struct leaderless_replica *first = NULL;
    const struct list *all = &shards->all;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
        if (replica->checks.is_waiting &&
            (first == NULL || replica->checks.due_ms < first->checks.due_ms)) {
            first = replica;
        }
    }
    return first;
}

void scrubs_turn(struct leaderless_shards *shards)
{
    struct scrubs *scrubs = &shards->scrubs;
    if (scrubs->step != NULL && shards->ctx->now_ms >= scrubs_deadline(shards)) {
        end_step(scrubs->step);
    }
    if (scrubs->step != NULL || shards->ctx->now_ms < scrubs->look_at_ms) {
        return;
    }
    struct leaderless_replica *replica = first_due(shards);
    scrubs->look_at_ms = replica != NULL ? replica->checks.due_ms : UINT64_MAX;
    if (replica != NULL && scrubs->look_at_ms <= shards->ctx->now_ms) {
        begin_step(replica);
    }
}

uint64_t scrubs_deadline(const struct leaderless_shards *shards)
{
    const struct scrubs *scrubs = &shards->scrubs;
    if (scrubs->step == NULL) {
        return scrubs->look_at_ms;
    }
    return bulk_scan_is_idle(scrubs->step->scan) ? scrubs->step->asked_at_ms + GIVE_UP_MS
                                                 : UINT64_MAX;
}
