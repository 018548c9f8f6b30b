/* Creates, schedules and ends the transactions of a coordinator. steps.c decides what each does
 * next. */
#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/types/key/flush.h"
#include "node/router/cross_shard/coordination.h"

#include <stdlib.h>

/* Decisions are forgotten in batches, with one log entry for each home shard. */
#define FORGET_AFTER_MS 20
/* An answer up to this size is kept however much the other transactions hold. */
#define SMALL_ANSWER_MAX ((size_t)16 * 1024)

struct finished {
    group_id home;
    struct attempt_id id;
};

static uint64_t now_ms_of(const struct coordinator *coordinator)
{
    return coordinator->host->now_ms(coordinator->host->context);
}

static struct coordination *due_at(struct list *link)
{
    return LIST_ITEM(link, struct coordination, due_link);
}

struct coordinator *coordinator_new(const struct cross_shard_host *host)
{
    struct coordinator *coordinator = heap_alloc(sizeof *coordinator);
    coordinator->host = host;
    coordinator->forget_at_ms = UINT64_MAX;
    list_init(&coordinator->all);
    list_init(&coordinator->due);
    return coordinator;
}

void coordinator_stop(struct coordinator *coordinator)
{
    while (!list_is_empty(&coordinator->all)) {
        coordination_stop(LIST_ITEM(coordinator->all.next, struct coordination, link));
    }
}

void coordinator_free(struct coordinator *coordinator)
{
    coordinator_stop(coordinator);
    buf_deinit(&coordinator->finished);
    buf_deinit(&coordinator->head);
    buf_deinit(&coordinator->body);
    heap_free(coordinator);
}

const struct cross_shard_stats *coordinator_stats(const struct coordinator *coordinator)
{
    return &coordinator->stats;
}

size_t coordinator_bytes(const struct coordinator *coordinator)
{
    return coordinator->bytes;
}

/* ---- turns ---- */

static void count_rows(struct coordination *transaction, size_t bytes)
{
    transaction->coordinator->row_bytes += bytes - transaction->row_bytes;
    transaction->row_bytes = bytes;
}

bool coordination_has_room(const struct coordination *transaction, size_t size)
{
    const struct coordinator *coordinator = transaction->coordinator;
    const struct command_memory *memory = coordinator->host->memory;
    const size_t most = min_nonzero(memory != NULL ? memory->limit / 4 : 0, WAITING_BYTES_MAX);
    return coordinator->row_bytes + size <= most || size <= SMALL_ANSWER_MAX ||
           coordinator->all.next == &transaction->link;
}

static void schedule_transaction(struct coordination *transaction)
{
    count_rows(transaction, workspace_bytes(&transaction->workspace));
    list_remove(&transaction->due_link);
    if (transaction->open_count > 0) {
        return;
    }
    struct list *due = &transaction->coordinator->due;
    struct list *before = due;
    while (before->previous != due && due_at(before->previous)->due_ms > transaction->due_ms) {
        before = before->previous;
    }
    list_append(before, &transaction->due_link);
}

void coordination_wait(struct coordination *transaction, enum phase phase, uint64_t delay_ms)
{
    const uint64_t now_ms = now_ms_of(transaction->coordinator);
    const uint64_t left_ms = minus_u64(transaction->order.deadline_ms, now_ms);
    transaction->phase = phase;
    transaction->waiting_since_ms = now_ms;
    transaction->due_ms = now_ms + min_u64(delay_ms, left_ms);
    schedule_transaction(transaction);
}

bool coordination_extend(struct coordination *transaction, enum transaction_delay delay)
{
    struct transaction_order *order = &transaction->order;
    if (order->done == NULL || order->delayed == NULL) {
        return false;
    }
    const uint32_t added_ms =
        order->delayed(transaction->coordinator->host->context, order->owner, delay);
    order->deadline_ms += added_ms;
    return added_ms > 0;
}

void coordination_answered(struct coordination *transaction)
{
    Q_CHECK(transaction->open_count > 0);
    transaction->open_count--;
    schedule_transaction(transaction);
}

static int compare_finished(const void *a, const void *b)
{
    const struct finished *left = a;
    const struct finished *right = b;
    if (left->home != right->home) {
        return left->home < right->home ? -1 : 1;
    }
    return left->id.number < right->id.number ? -1 : 1;
}

/* If an OP_FORGET is lost, the home shard's leader forgets those decisions later. */
static void send_forgets(struct coordinator *coordinator)
{
    const struct cross_shard_host *host = coordinator->host;
    struct finished *all = (struct finished *)(void *)coordinator->finished.data;
    const size_t count = buf_size(&coordinator->finished) / sizeof *all;
    qsort(all, count, sizeof *all, compare_finished);
    for (size_t i = 0; i < count;) {
        const struct shard_call call = {.group = all[i].home, .timeout_ms = host->patience_ms};
        buf_clear(&coordinator->body);
        for (; i < count && all[i].home == call.group; i++) {
            attempt_id_write(&coordinator->body, all[i].id);
        }
        const struct bytes ids = buf_bytes(&coordinator->body);
        host->send(host->context, &call,
                   &(struct request){.op = OP_FORGET, .args = &ids, .arg_count = 1});
    }
    buf_clear(&coordinator->finished);
    coordinator->forget_at_ms = UINT64_MAX;
}

void coordination_forget(const struct coordination *transaction)
{
    struct coordinator *coordinator = transaction->coordinator;
    const struct finished finished = {transaction->head.home, transaction->head.id};
    buf_append(&coordinator->finished, bytes_of(&finished, sizeof finished));
    if (coordinator->forget_at_ms == UINT64_MAX) {
        coordinator->forget_at_ms = now_ms_of(coordinator) + FORGET_AFTER_MS;
    }
}

static bool has_busy_shard(const struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    if (transaction->unreached != 0) {
        return host->is_busy(host->context, transaction->unreached);
    }
    for (size_t i = 0; i < transaction->workspace.shard_count; i++) {
        if (host->is_busy(host->context, transaction->workspace.shards[i]->group)) {
            return true;
        }
    }
    return false;
}

/* Extends the deadline while a shard is stalled. Only the transaction gets more time. Its calls
 * keep their timeouts, so that it releases the keys of its other shards while it waits. The time of
 * its own script is added in steps.c. */
static void wait_for_busy_shard(struct coordination *transaction, uint64_t now_ms)
{
    while (transaction->order.deadline_ms < now_ms + BUSY_MARGIN_MS &&
           transaction->phase != PHASE_RUNNABLE && has_busy_shard(transaction) &&
           coordination_extend(transaction, DELAY_BUSY)) {
    }
}

static void offer_to_give_up(struct coordination *transaction)
{
    const struct transaction_order *order = &transaction->order;
    const bool is_unreached = transaction->verdict == VERDICT_UNREACHED;
    const bool is_held_up = is_unreached || transaction->verdict == VERDICT_WAIT ||
                            transaction->verdict == VERDICT_RESTART ||
                            transaction->phase == PHASE_QUEUED;
    if (is_held_up && !transaction->may_be_decided && order->done != NULL &&
        order->gives_up != NULL &&
        order->gives_up(order->owner, is_unreached ? transaction->unreached : 0)) {
        coordination_fail(transaction, "TRYAGAIN", "the transaction was held up");
    }
}

void coordinator_turn(struct coordinator *coordinator)
{
    if (coordinator_deadline(coordinator) == UINT64_MAX) {
        return;
    }
    /* Detach the due transactions first: one whose step is answered at once is due again. */
    const uint64_t now_ms = now_ms_of(coordinator);
    struct list due;
    list_init(&due);
    while (!list_is_empty(&coordinator->due) && due_at(coordinator->due.next)->due_ms <= now_ms) {
        struct list *link = coordinator->due.next;
        list_remove(link);
        list_append(&due, link);
    }
    while (!list_is_empty(&due)) {
        struct coordination *transaction = due_at(due.next);
        list_remove(&transaction->due_link);
        wait_for_busy_shard(transaction, now_ms);
        offer_to_give_up(transaction);
        coordination_advance(transaction);
    }
    if (now_ms >= coordinator->forget_at_ms) {
        send_forgets(coordinator);
    }
    if (coordinator->body.capacity > REQUEST_ARGS_FEW) {
        buf_deinit(&coordinator->body);
    }
}

uint64_t coordinator_deadline(const struct coordinator *coordinator)
{
    const uint64_t due_ms =
        list_is_empty(&coordinator->due) ? UINT64_MAX : due_at(coordinator->due.next)->due_ms;
    return due_ms < coordinator->forget_at_ms ? due_ms : coordinator->forget_at_ms;
}

/* ---- beginning and end ---- */

static struct coordination *add_transaction(struct coordinator *coordinator,
                                            const struct transaction_order *order)
{
    const struct cross_shard_host *host = coordinator->host;
    struct coordination *transaction = heap_alloc(sizeof *transaction);
    transaction->coordinator = coordinator;
    transaction->order = *order;
    buf_append(&transaction->request, order->request);
    coordinator->bytes += sizeof *transaction + order->request.size;
    if (order->token != NULL) {
        transaction->token = heap_alloc_raw(sizeof *transaction->token);
        *transaction->token = *order->token;
    }
    const uint64_t wall_us = host->wall_ms(host->context) * 1000;
    coordinator->last_number = max_u64(wall_us, coordinator->last_number + 1);
    transaction->head =
        (struct lock_head){.age = coordinator->last_number, .patience_ms = host->patience_ms};
    list_init(&transaction->due_link);
    list_append(&coordinator->all, &transaction->link);
    coordination_wait(transaction, PHASE_NEW, 0);
    return transaction;
}

void coordinator_begin(struct coordinator *coordinator, const struct transaction_order *order)
{
    struct coordination *transaction = add_transaction(coordinator, order);
    buf_append(&transaction->request_id, order->request_id);
    if (order->flushes_all || request_peek_op(order->request) == flush_op()) {
        transaction->head.scope = LOCK_SHARD;
    }
}

void coordinator_pause(struct coordinator *coordinator, const struct transaction_order *order)
{
    struct coordination *transaction = add_transaction(coordinator, order);
    const uint64_t now_ms = now_ms_of(coordinator);
    const uint32_t limit_ms = (uint32_t)minus_u64(order->deadline_ms, now_ms);
    transaction->head.scope = LOCK_WRITES;
    transaction->head.patience_ms += limit_ms;
    transaction->takes_locks = true;
}

bool coordinator_resume(struct coordinator *coordinator,
                        uint64_t number,
                        void (*done)(void *owner, const struct transaction_end *end),
                        void *owner)
{
    for (struct list *link = coordinator->all.next; link != &coordinator->all; link = link->next) {
        struct coordination *transaction = LIST_ITEM(link, struct coordination, link);
        if (transaction->phase == PHASE_PAUSING && transaction->head.id.number == number &&
            transaction->order.done == NULL) {
            transaction->order.done = done;
            transaction->order.owner = owner;
            coordination_wait(transaction, PHASE_PAUSING, 0);
            return true;
        }
    }
    return false;
}

void coordinator_cancel(struct coordinator *coordinator, const void *owner)
{
    for (struct list *link = coordinator->all.next; link != &coordinator->all; link = link->next) {
        struct coordination *transaction = LIST_ITEM(link, struct coordination, link);
        if (transaction->order.done != NULL && transaction->order.owner == owner) {
            transaction->order.done = NULL;
            return;
        }
    }
}

void coordination_answer(struct coordination *transaction,
                         enum transaction_outcome outcome,
                         struct bytes reply)
{
    const struct transaction_order order = transaction->order;
    const struct workspace *workspace = &transaction->workspace;
    transaction->order.done = NULL;
    if (order.done != NULL) {
        order.done(order.owner,
                   &(struct transaction_end){
                       .context = transaction->coordinator->host->context,
                       .outcome = outcome,
                       .reply = reply,
                       .token = transaction->token,
                       .attempt = transaction->head.id,
                       .home = transaction->head.home,
                       .decided_in = transaction->head.home,
                       .decided_at = transaction->decided_at,
                       .times = transaction->times,
                       .version = outcome == TRANSACTION_DONE ? workspace->version : 0});
    }
}

void coordination_free(struct coordination *transaction)
{
    Q_CHECK(transaction->open_count == 0);
    transaction->coordinator->bytes -= sizeof *transaction + buf_size(&transaction->request);
    count_rows(transaction, 0);
    list_remove(&transaction->link);
    list_remove(&transaction->due_link);
    queue_leave(transaction);
    buf_deinit(&transaction->shared.keys);
    transaction->coordinator->host->abandon(&transaction->workspace);
    workspace_deinit(&transaction->workspace);
    buf_deinit(&transaction->request);
    buf_deinit(&transaction->request_id);
    buf_deinit(&transaction->error);
    heap_free(transaction->token);
    heap_free(transaction);
}
