/* Offers a file of writes to the cluster's members, one batch at a time (handover.h). A *pass* goes
 * through the whole file. It skips what no member takes, so that a shard that is down delays no
 * other, and is then repeated. */
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/planner/last_replica.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/control/map/handover.h"
#include "node/control/map/handover_file.h"
#include "node/control/map/private.h"
#include "node/control/state.h"
#include "node/links/nonmembers.h"

/* An offer goes to another member after this time, plus that for its bytes on a slow link. */
#define ANSWER_MS    300
#define BYTES_PER_MS 256
/* Pauses after an answer that takes nothing, and between questions at the end of a pass. */
#define RETRY_MS 20
#define POLL_MS  100
/* The rest of a batch is skipped after this many answers in a row that take nothing. */
#define RETRIES_MAX 16
/* A node that holds a member's address asks this often whether its writes are stable. */
#define POLLS_MAX 100
/* The pause between passes doubles up to this. */
#define PAUSE_MS_MAX 10000

struct handover {
    struct handover_files found; /* The first of these is being sent. */
    char name[HANDOVER_NAME_SIZE];
    struct handover_head head;
    uint64_t offset;  /* Of the next frame; 0 = a pass is to begin. */
    struct buf batch; /* What is left of the last frame. */
    bool is_at_end;
    bool has_skipped;
    struct handover_goal goal;
    uint64_t number; /* Changes with the content of the offer. */
    unsigned retries;
    struct cluster_address to;
    struct cluster_address answerer; /* The last member that has answered; may be empty. */
    size_t turn;                     /* Counts the members that were tried. */
    bool is_unanswered;
    uint64_t began_ms; /* When this process began to send the file. */
    uint64_t due_ms;
    uint64_t pause_ms;
};

/* Deletes the file, or sets it aside for `reason`, and begins with the next. */
static void finish_file(struct control *control, const char *reason)
{
    const struct handover *handover = control->metadata->handover;
    struct files *files = control->ctx->files;
    char aside[HANDOVER_NAME_SIZE];
    handover_file_name(handover->found.first, "", aside);
    const int err = reason == NULL ? whole_file_remove(files, handover->name)
                                   : files->rename(files->context, handover->name, aside);
    if (err != Q_OK && err != Q_ENOTFOUND) {
        node_fail(control->ctx, err, "removing or renaming the file %s failed", handover->name);
        return;
    }
    if (reason == NULL) {
        log_event(LOG_INFO, "writes_handed_over", "file=%s", handover->name);
    } else {
        log_event(LOG_WARN, "data_set_aside", "file=%s reason=\"%s\"", aside, reason);
    }
    handover_start(control);
}

static void repeat_pass(struct handover *handover, uint64_t now_ms)
{
    handover->offset = 0;
    handover->is_at_end = false;
    handover->pause_ms = min_u64(2 * handover->pause_ms + POLL_MS, PAUSE_MS_MAX);
    handover->due_ms = now_ms + handover->pause_ms;
    handover->number++;
    buf_clear(&handover->batch);
}

/* Reads the next batch, or finds the end of the file. Returns Q_OK or the storage error. */
static int read_batch(struct handover *handover, struct files *files)
{
    struct buf *frame = &handover->batch;
    if (handover->offset == 0) {
        const int err = handover_file_read(files, handover->name, &handover->offset, frame);
        if (err != Q_OK || !handover_head_read(buf_bytes(frame), &handover->head)) {
            return err != Q_OK ? err : Q_ECORRUPT;
        }
        handover->goal = (struct handover_goal){0};
        handover->has_skipped = false;
    }
    const int err = handover_file_read(files, handover->name, &handover->offset, frame);
    struct handover_batch batch;
    handover->is_at_end = buf_size(frame) == 0;
    handover->retries = 0;
    handover->number++;
    const bool is_sound = handover->is_at_end || handover_batch_read(buf_bytes(frame), &batch);
    return is_sound ? err : Q_ECORRUPT;
}

/* Chooses the next of the members in the file and in this node's map. A forced file goes only to
 * the latter, which the operator has chosen. Returns false if there is none. */
static bool choose_member(struct handover *handover, const struct node_context *ctx)
{
    const size_t listed = handover->found.is_forced ? 0 : handover->head.member_count;
    const size_t count = listed + (ctx->booted && !ctx->is_leaving ? ctx->view.map->node_count : 0);
    if (count == 0) {
        return false;
    }
    const size_t at = handover->turn++ % count;
    handover->to =
        at < listed ? handover->head.members[at] : ctx->view.map->nodes[at - listed].peer;
    return true;
}

/* Removes the records that were taken from the batch. Returns false if there are none. */
static bool drop_taken(struct handover *handover, struct bytes taken)
{
    struct buf rest = {0};
    struct reader r = reader_of(buf_bytes(&handover->batch));
    buf_append(&rest, read_bytes(&r, HANDOVER_BATCH_HEAD_SIZE));
    for (size_t i = 0; reader_left(&r) > 0; i++) {
        const struct bytes record = read_sized(&r);
        if (i >= taken.size || taken.data[i] == 0) {
            buf_append_sized(&rest, record);
        }
    }
    const bool has_dropped = buf_size(&rest) < buf_size(&handover->batch);
    buf_deinit(&handover->batch);
    handover->batch = rest;
    return has_dropped;
}

static void go_on(struct handover *handover,
                  const struct node_context *ctx,
                  const struct handover_answer *answer)
{
    if (answer->next.text[0] != '\0') {
        handover->answerer = handover->to;
        handover->to = answer->next;
    } else if (answer->taken.size == 0) {
        (void)choose_member(handover, ctx); /* There is one, which has answered. */
    }
    handover->due_ms = ctx->now_ms + (handover->is_at_end ? POLL_MS : RETRY_MS);
    if (handover->is_at_end) {
        return;
    }
    if (drop_taken(handover, answer->taken)) {
        handover->goal.time = max_u64(handover->goal.time, answer->goal.time);
        handover->goal.layout = min_nonzero(handover->goal.layout, answer->goal.layout);
        handover->number++;
        handover->retries = 0;
        handover->due_ms = ctx->now_ms;
    }
    const bool skips = ++handover->retries > RETRIES_MAX;
    handover->has_skipped = handover->has_skipped || skips;
    if (skips || buf_size(&handover->batch) == HANDOVER_BATCH_HEAD_SIZE) {
        buf_clear(&handover->batch);
        handover->number++;
    }
}

/* Returns the member whose address this node holds only to send its files, or NULL. No write may
 * become stable until that member runs there. */
static const struct cluster_node *blocked_member(const struct control *control)
{
    return control->ctx->is_leaving
               ? cluster_map_node_by_peer(control->metadata->last_map,
                                          bytes_of_text(control->ctx->options.self))
               : NULL;
}

/* Whether a leaderless shard has no replica that could take writes before that member runs. */
static bool blocks_shard(const struct control *control)
{
    const struct cluster_map *map = control->metadata->last_map;
    const struct cluster_node *member = blocked_member(control);
    for (size_t i = 0; member != NULL && i < map->shard_count; i++) {
        const struct node_set blocked = {.count = 1, .ids = {member->id}};
        if (cluster_shard_is_leaderless(map, &map->shards[i]) &&
            last_replica_survivors(map, &map->shards[i], &blocked) == 0) {
            return true;
        }
    }
    return false;
}

static void take_answer(struct control *control, const struct handover_answer *answer)
{
    struct handover *handover = control->metadata->handover;
    if (handover == NULL || answer->number != handover->number) {
        return;
    }
    handover->is_unanswered = false;
    if (answer->verdict == HANDOVER_GO_ON && handover->is_at_end &&
        blocked_member(control) != NULL && ++handover->retries > POLLS_MAX) {
        finish_file(control, "members took its writes, but a replica needs this node's address");
        return;
    }
    switch (answer->verdict) {
    case HANDOVER_GO_ON: go_on(handover, control->ctx, answer); return;
    case HANDOVER_REFUSED: finish_file(control, "the cluster no longer awaits it"); return;
    case HANDOVER_REPEAT: repeat_pass(handover, control->ctx->now_ms); return;
    case HANDOVER_COMPLETE: finish_file(control, NULL); return;
    }
}

static void send_offer(struct control *control, struct handover *handover)
{
    struct handover_offer offer = {.number = handover->number,
                                   .source = handover->head.source,
                                   .is_forced = handover->found.is_forced,
                                   .is_last = handover->found.sendable_count == 1,
                                   .goal = handover->goal,
                                   .batch = buf_bytes(&handover->batch)};
    (void)cluster_address_set(&offer.sender, bytes_of_text(control->ctx->options.self));
    handover->is_unanswered = true;
    handover->due_ms += offer.batch.size / BYTES_PER_MS;
    struct buf body = {0};
    if (cluster_address_compare(&handover->to, &offer.sender) == 0) {
        struct handover_answer answer;
        handover_answer_offer(control, &offer, &body, &answer);
        take_answer(control, &answer);
    } else {
        handover_offer_write(&body, &offer);
        nonmembers_send(control->links, &handover->to, PEER_HANDOVER, buf_bytes(&body));
    }
    buf_deinit(&body);
}

/* Whether the cluster must have stopped waiting, although no member has said so. */
static bool is_overdue(const struct handover *handover, const struct node_context *ctx)
{
    return !handover->found.is_forced && ctx->options.removed_wait_ms > 0 &&
           ctx->now_ms > handover->began_ms + ctx->options.removed_wait_ms;
}

void handover_start(struct control *control)
{
    struct node_context *ctx = control->ctx;
    struct handover_files found;
    handover_stop(control);
    const int err = handover_file_list(ctx->files, &found);
    if (err != Q_OK) {
        node_fail(ctx, err, "looking for the files " HANDOVER_PREFIX "* failed");
        return;
    }
    control->metadata->has_set_aside = found.aside_count > 0;
    if (found.sendable_count == 0) {
        return;
    }
    struct handover *handover = heap_alloc(sizeof *handover);
    handover->found = found;
    handover->began_ms = ctx->env->monotonic_ms(ctx->env->context);
    handover->number = prng_next(&ctx->prng); /* No earlier answer may match. */
    handover_file_name(found.first, found.is_forced ? HANDOVER_FORCED : HANDOVER_PENDING,
                       handover->name);
    control->metadata->handover = handover;
}

void handover_stop(struct control *control)
{
    if (control->metadata->handover != NULL) {
        buf_deinit(&control->metadata->handover->batch);
        heap_free(control->metadata->handover);
        control->metadata->handover = NULL;
    }
}

bool handover_is_pending(const struct control *control)
{
    return control->metadata->handover != NULL;
}

bool handover_has_set_aside(const struct control *control)
{
    return control->metadata->has_set_aside;
}

void handover_receive_answer(struct control *control, struct reader *r)
{
    struct handover_answer answer;
    if (handover_answer_read(r, &answer)) {
        take_answer(control, &answer);
    }
}

void handover_tick(struct control *control)
{
    struct node_context *ctx = control->ctx;
    struct handover *handover = control->metadata->handover;
    if (handover == NULL || ctx->now_ms < handover->due_ms || ctx->failure != Q_OK) {
        return;
    }
    const bool reads = buf_size(&handover->batch) == 0 && !handover->is_at_end;
    const int err = reads ? read_batch(handover, ctx->files) : Q_OK;
    if (err != Q_OK || (handover->is_unanswered && is_overdue(handover, ctx))) {
        finish_file(control, err != Q_OK ? err_text(err) : "no member has answered in time");
        return;
    }
    if (handover->is_at_end && handover->has_skipped) {
        if (handover->pause_ms == PAUSE_MS_MAX && blocks_shard(control)) {
            finish_file(control, "a shard that has no other replica needs this node's address");
        } else {
            repeat_pass(handover, ctx->now_ms);
        }
        return;
    }
    handover->due_ms = ctx->now_ms + ANSWER_MS;
    if (handover->is_unanswered && handover->answerer.text[0] != '\0') {
        handover->to = handover->answerer; /* It may name another owner. */
        handover->answerer.text[0] = '\0';
    } else if ((handover->is_unanswered || handover->to.text[0] == '\0') &&
               !choose_member(handover, ctx)) {
        return;
    }
    send_offer(control, handover);
}

uint64_t handover_deadline(const struct control *control)
{
    const struct handover *handover = control->metadata->handover;
    return handover != NULL ? max_u64(handover->due_ms, control->ctx->now_ms) : UINT64_MAX;
}
