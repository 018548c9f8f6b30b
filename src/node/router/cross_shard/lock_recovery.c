#include "node/router/cross_shard/lock_recovery.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/cross_shard/lock_table.h"

#define LOOKS_PER_PATIENCE 8
/* All decisions that a crash has left are due at once, and together they could exceed the memory
 * budget. So all but small ones wait while their class has this many bytes in flight. */
#define IN_FLIGHT_BYTES_MAX ((size_t)1024 * 1024)
#define SMALL_BYTES_MAX     4096
#define MEDIUM_BYTES_MAX    (IN_FLIGHT_BYTES_MAX / 4)

/* The calls that settle one stored lock or decision (a row) of a shard. */
struct task {
    struct lock_recovery *recovery;
    enum delivery_class size_class;
    size_t bytes;
    group_id group;
    struct attempt_id id;
    enum shard_answer wanted;
    size_t open_count;
    bool has_failed;
};

/* A row that has nothing to deliver counts as small. */
static enum delivery_class class_of(const struct lock_owner *row)
{
    if (row->is_settled || row->deliveries_size <= SMALL_BYTES_MAX) {
        return DELIVERY_SMALL;
    }
    return row->deliveries_size <= MEDIUM_BYTES_MAX ? DELIVERY_MEDIUM : DELIVERY_LARGE;
}

static void task_answered(void *owner, void *detail, const struct call_result *result)
{
    (void)detail;
    struct task *task = owner;
    task->has_failed |=
        result != NULL && (result->outcome != CALL_ANSWERED || result->answer != task->wanted);
    if (--task->open_count > 0) {
        return;
    }
    task->recovery->in_flight_bytes[task->size_class] -= task->bytes;
    const struct cross_shard_host *host = task->recovery->host;
    const struct machine *machine = host->led(host->context, task->group);
    struct lock_owner *row = machine != NULL ? lock_owner_find(machine, task->id) : NULL;
    const bool is_delivery = task->wanted == ANSWER_OK;
    if (row != NULL && !task->has_failed && is_delivery == (row->state == LOCK_COMMITTED)) {
        row->is_settled = true;
        row->recover_at_ms =
            host->now_ms(host->context) + (is_delivery ? host->decision_keep_ms : 0);
    } else if (row != NULL && class_of(row) != DELIVERY_SMALL) {
        row->recover_at_ms = host->now_ms(host->context) + row->head.patience_ms;
    }
    heap_free(task);
}

/* `task` is NULL if the answer is ignored. */
static void send(const struct cross_shard_host *host,
                 struct task *task,
                 group_id group,
                 const struct request *request)
{
    if (task != NULL) {
        task->open_count++;
    }
    host->send(host->context,
               &(struct shard_call){.group = group,
                                    .timeout_ms = host->decision_keep_ms,
                                    .done = task != NULL ? task_answered : NULL,
                                    .owner = task},
               request);
}

static void send_commit(const struct cross_shard_host *host,
                        struct task *task,
                        struct attempt_id id,
                        const struct delivery *delivery)
{
    struct buf head = {0};
    attempt_id_write(&head, id);
    buf_append_uint(&head, delivery->stamp, 8);
    const struct bytes args[] = {buf_bytes(&head), delivery->writes};
    struct request commit = {.op = OP_COMMIT, .args = args, .arg_count = 2};
    const struct machine *home = task != NULL ? host->led(host->context, task->group) : NULL;
    if (home != NULL) {
        /* The decision may have published messages. */
        commit.a = (int64_t)message_stamp_bound(home);
        commit.b = task->group;
    }
    send(host, task, delivery->group, &commit);
    buf_deinit(&head);
}

static void send_id(const struct cross_shard_host *host,
                    struct task *task,
                    group_id group,
                    struct request request,
                    struct attempt_id id)
{
    struct buf encoded = {0};
    attempt_id_write(&encoded, id);
    const struct bytes arg = buf_bytes(&encoded);
    request.args = &arg;
    request.arg_count = 1;
    send(host, task, group, &request);
    buf_deinit(&encoded);
}

/* Delivers a committed decision, or asks the home shard to abort a lock. A shard is removed only
 * after its locks and decisions are, so a shard that is gone waits for no writes, and has committed
 * nothing that is still to be delivered. */
static void settle_decisions(struct lock_recovery *recovery,
                             const struct machine *machine,
                             const struct lock_owner *row)
{
    const struct cross_shard_host *host = recovery->host;
    const bool is_committed = row->state == LOCK_COMMITTED;
    /* Without a claim id, this reservation cannot fail. */
    (void)meter_reserve(host->memory, 0, METER_ENTRY_COPIES * row->deliveries_size, 0);
    struct buf deliveries = {0};
    const int err = is_committed ? lock_owner_read_deliveries(machine, row, &deliveries) : Q_OK;
    if (err != Q_OK) {
        buf_deinit(&deliveries);
        host->judge_read(host->context, err); /* Unless the node stops, it retries later. */
        return;
    }
    struct task *task = heap_alloc(sizeof *task);
    *task = (struct task){.recovery = recovery,
                          .size_class = class_of(row),
                          .bytes = row->deliveries_size,
                          .group = machine->group,
                          .id = row->head.id,
                          .wanted = is_committed ? ANSWER_OK : ANSWER_ABORTED,
                          .open_count = 1};
    recovery->in_flight_bytes[task->size_class] += task->bytes;
    struct delivery_iterator iterator = delivery_iterator_of(buf_bytes(&deliveries));
    const uint64_t map_version = is_committed ? iterator.map_version : row->head.map_version;
    for (struct delivery delivery; delivery_next(&iterator, &delivery);) {
        if (!host->is_gone(host->context, delivery.group, map_version)) {
            send_commit(host, task, row->head.id, &delivery);
        }
    }
    buf_deinit(&deliveries);
    if (!is_committed && !host->is_gone(host->context, row->head.home, map_version)) {
        send_id(host, task, row->head.home, (struct request){.op = OP_ABORT}, row->head.id);
    }
    task_answered(task, NULL, NULL);
}

static void check_lock_owner(struct lock_recovery *recovery,
                             const struct machine *machine,
                             struct lock_owner *row,
                             uint64_t now_ms)
{
    const group_id group = machine->group;
    const struct cross_shard_host *host = recovery->host;
    const bool is_idle = row->recover_at_ms != 0;
    row->recover_at_ms = now_ms + row->head.patience_ms;
    if (!is_idle) {
        return;
    }
    if (!row->is_settled && (row->kind != OWNER_RESERVES || row->state == LOCK_COMMITTED)) {
        recovery->count++;
        if (class_of(row) != DELIVERY_SMALL) {
            row->recover_at_ms += host->decision_keep_ms; /* Let its calls end first. */
        }
        settle_decisions(recovery, machine, row);
    } else if (row->state == LOCK_COMMITTED) {
        send_id(host, NULL, group, (struct request){.op = OP_FORGET, .a = 1}, row->head.id);
    } else {
        send_commit(host, NULL, row->head.id, &(struct delivery){.group = group});
    }
}

/* Delivers the due decision that has waited longest, among those whose class has room. Otherwise
 * decisions for a shard that is down would take every turn. Returns false if there is none. */
static bool deliver_oldest(struct lock_recovery *recovery, uint64_t now_ms)
{
    const struct cross_shard_host *host = recovery->host;
    const struct machine *home = NULL;
    struct lock_owner *oldest = NULL;
    size_t at = 0;
    for (const struct machine *machine = host->next_led(host->context, &at); machine != NULL;
         machine = host->next_led(host->context, &at)) {
        for (size_t i = 0; i < machine->meta.layout.lock_rows; i++) {
            struct lock_owner *row = lock_owner_at(machine, i);
            if (row != NULL && class_of(row) != DELIVERY_SMALL &&
                recovery->in_flight_bytes[class_of(row)] < IN_FLIGHT_BYTES_MAX &&
                row->recover_at_ms < (oldest != NULL ? oldest->recover_at_ms : now_ms)) {
                home = machine;
                oldest = row;
            }
        }
    }
    if (oldest != NULL) {
        check_lock_owner(recovery, home, oldest, now_ms);
    }
    return oldest != NULL;
}

void lock_recovery_watch(struct lock_recovery *recovery)
{
    const struct cross_shard_host *host = recovery->host;
    if (recovery->look_at_ms == 0) {
        recovery->look_at_ms =
            host->now_ms(host->context) + 1 + host->patience_ms / LOOKS_PER_PATIENCE;
    }
}

void lock_recovery_turn(struct lock_recovery *recovery)
{
    const struct cross_shard_host *host = recovery->host;
    const uint64_t now_ms = recovery->look_at_ms != 0 ? host->now_ms(host->context) : 0;
    if (recovery->look_at_ms == 0 || now_ms < recovery->look_at_ms) {
        return;
    }
    recovery->look_at_ms = 0;
    bool has_due_delivery = false;
    size_t at = 0;
    for (const struct machine *machine = host->next_led(host->context, &at); machine != NULL;
         machine = host->next_led(host->context, &at)) {
        for (size_t i = 0; i < machine->meta.layout.lock_rows; i++) {
            struct lock_owner *row = lock_owner_at(machine, i);
            if (row == NULL) {
                continue;
            }
            if (row->recover_at_ms == 0 ||
                (row->recover_at_ms <= now_ms && class_of(row) == DELIVERY_SMALL)) {
                check_lock_owner(recovery, machine, row, now_ms);
            } else if (row->recover_at_ms < now_ms) {
                has_due_delivery = true;
            }
            lock_recovery_watch(recovery);
        }
    }
    while (has_due_delivery && deliver_oldest(recovery, now_ms)) {
    }
}
