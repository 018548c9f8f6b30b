#include "sim/check/models/write_order.h"

#include "base/check.h"

#include <inttypes.h>

#define NO_OP SIZE_MAX

static bool set_has(const struct order_set *set, size_t index)
{
    return (set->bits[index / 64] >> (index % 64) & 1) != 0;
}

static void set_add(struct order_set *set, size_t index)
{
    set->bits[index / 64] |= UINT64_C(1) << (index % 64);
}

static void set_merge(struct order_set *set, const struct order_set *other)
{
    for (size_t i = 0; i < ORDER_OPS_MAX / 64; i++) {
        set->bits[i] |= other->bits[i];
    }
}

static size_t find_write(const struct write_order *order, uint32_t value)
{
    for (size_t i = 0; i < order->count && value != ORDER_ABSENT; i++) {
        if (order->ops[i].verb != ORDER_GET && order->ops[i].value == value) {
            return i;
        }
    }
    return NO_OP;
}

/* Whether `op` has to reflect the write at `index`. */
static bool depends_on(const struct write_order *order, const struct order_op *op, size_t index)
{
    const struct order_op *write = &order->ops[index];
    const enum order_loss loss = order->losses[op->key];
    if (write->key != op->key || write == op || loss == ORDER_LOSS_ALL) {
        return false;
    }
    if (index < ROUND_KEYS) {
        return true;
    }
    if (!set_has(&op->past, index)) {
        return false;
    }
    return loss == ORDER_LOSS_NONE ||
           (loss == ORDER_LOSS_SINGLE_COPIES && write->session == ORDER_SHARED &&
            write->outcome == HISTORY_OK);
}

/* Orders `first` before `second`, and keeps the order transitively closed. */
static void put_before(struct write_order *order, size_t first, size_t second)
{
    if (first == second || set_has(&order->ops[second].earlier, first)) {
        return;
    }
    for (size_t i = 0; i < order->count; i++) {
        struct order_set *earlier = &order->ops[i].earlier;
        if (i == second || set_has(earlier, second)) {
            set_merge(earlier, &order->ops[first].earlier);
            set_add(earlier, first);
        }
    }
}

static void put_after_past(struct write_order *order, const struct order_op *op, size_t write)
{
    for (size_t i = 0; i < order->count; i++) {
        if (depends_on(order, op, i)) {
            put_before(order, i, write);
        }
    }
}

/* A write in the past of `read` that comes after `write`; NO_OP if there is none. */
static size_t find_newer(const struct write_order *order, const struct order_op *read, size_t write)
{
    for (size_t i = 0; i < order->count; i++) {
        if (depends_on(order, read, i) && set_has(&order->ops[i].earlier, write)) {
            return i;
        }
    }
    return NO_OP;
}

static void check_value(struct write_order *order, const struct order_op *read)
{
    const size_t write = find_write(order, read->value);
    if (write == NO_OP || order->ops[write].key != read->key) {
        violation_report(order->violation, "revived",
                         "the read of key %u at %" PRIu64
                         " ms returns w%u, which was gone from all replicas",
                         read->key, read->began_ms, read->value);
        return;
    }
    if (order->ops[write].outcome == HISTORY_FAILED) {
        violation_report(order->violation, "refused",
                         "the read of key %u at %" PRIu64 " ms returns w%u, which was refused",
                         read->key, read->began_ms, read->value);
        return;
    }
    const size_t newer = find_newer(order, read, write);
    if (newer != NO_OP) {
        violation_report(order->violation, "write_order",
                         "the read of key %u at %" PRIu64
                         " ms returns w%u, which the %s at %" PRIu64 " ms had replaced",
                         read->key, read->began_ms, read->value,
                         order->ops[newer].verb == ORDER_DELETE ? "deletion" : "write",
                         order->ops[newer].began_ms);
        return;
    }
    put_after_past(order, read, write);
}

/* Whether `reader` may have found the result of a write with this verb. */
static bool may_find(const struct write_order *order,
                     const struct order_op *reader,
                     enum order_verb verb)
{
    for (size_t i = 0; i < reader->begun_before_end; i++) {
        const struct order_op *op = &order->ops[i];
        if (op != reader && op->key == reader->key && op->verb == verb &&
            op->outcome != HISTORY_FAILED && find_newer(order, reader, i) == NO_OP) {
            return true;
        }
    }
    return order->losses[reader->key] == ORDER_LOSS_ALL;
}

static void check_absence(const struct write_order *order, const struct order_op *read)
{
    if (!may_find(order, read, ORDER_DELETE)) {
        violation_report(order->violation, "lost_key",
                         "the read of key %u at %" PRIu64
                         " ms finds nothing, and no deletion explains that",
                         read->key, read->began_ms);
    }
}

static void check_deletion(const struct write_order *order, const struct order_op *deletion)
{
    if (order->deletes_need_value && !may_find(order, deletion, ORDER_PUT)) {
        violation_report(order->violation, "deleted",
                         "the deletion of key %u at %" PRIu64 " ms succeeds on an absent key",
                         deletion->key, deletion->began_ms);
    }
}

static void check_presence(const struct write_order *order, const struct order_op *write)
{
    if (!may_find(order, write, ORDER_PUT)) {
        violation_report(order->violation, "deleted",
                         "the write of key %u at %" PRIu64 " ms finds a value in an absent key",
                         write->key, write->began_ms);
    }
}

static void check_append(struct write_order *order, size_t index)
{
    const struct order_op *op = &order->ops[index];
    size_t times = 0;
    for (size_t i = 0; i < order->list_size; i++) {
        const size_t other = times > 0 ? find_write(order, order->list[i]) : NO_OP;
        if (other != NO_OP && set_has(&op->earlier, other)) {
            violation_report(order->violation, "list", "w%u is before the older w%u", op->value,
                             order->list[i]);
        }
        times += order->list[i] == op->value;
    }
    if (times < (op->outcome == HISTORY_OK ? 1U : 0U) ||
        times > (op->outcome == HISTORY_FAILED ? 0U : 1U)) {
        violation_report(order->violation, "list",
                         "w%u, appended at %" PRIu64 " ms, is in the list %zu times", op->value,
                         op->began_ms, times);
    }
}

void write_order_start(struct write_order *order, const uint32_t values[ROUND_KEYS])
{
    memset(order->sessions, 0, sizeof order->sessions);
    order->count = ROUND_KEYS;
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        order->losses[key] = ORDER_LOSS_NONE;
        order->ops[key] =
            (struct order_op){.verb = values[key] == ORDER_ABSENT ? ORDER_DELETE : ORDER_PUT,
                              .key = key,
                              .value = values[key],
                              .outcome = HISTORY_OK};
    }
}

size_t write_order_invoke(struct write_order *order, const struct order_op *op)
{
    Q_CHECK(order->count < ORDER_OPS_MAX && op->key < ROUND_KEYS &&
            op->session < ORDER_SESSIONS_MAX);
    order->ops[order->count] = *op;
    order->ops[order->count].past = order->sessions[op->session];
    return order->count++;
}

void write_order_return(struct write_order *order,
                        size_t index,
                        enum history_outcome outcome,
                        uint32_t value)
{
    struct order_op *op = &order->ops[index];
    op->outcome = outcome;
    op->begun_before_end = order->count;
    if (outcome != HISTORY_OK) {
        return;
    }
    size_t write = index;
    if (op->verb == ORDER_GET) {
        op->value = value;
        write = find_write(order, value);
    }
    if (write == NO_OP) {
        return;
    }
    set_add(&order->sessions[ORDER_CONVERGED], write);
    if (op->session != ORDER_NO_SESSION) {
        set_add(&order->sessions[op->session], write);
        set_merge(&order->sessions[op->session], &order->ops[write].past);
    }
}

void write_order_read_list(struct write_order *order, const uint32_t *elements, size_t count)
{
    Q_CHECK(count <= ORDER_LIST_MAX);
    for (size_t i = 0; i < count; i++) {
        if (i == order->list_size) {
            order->list[order->list_size++] = elements[i];
        } else if (order->list[i] != elements[i]) {
            violation_report(order->violation, "list", "element %zu was w%u, and is w%u now", i,
                             order->list[i], elements[i]);
        }
    }
}

void write_order_check(struct write_order *order)
{
    for (size_t i = ROUND_KEYS; i < order->count; i++) {
        if (order->ops[i].verb != ORDER_GET) {
            put_after_past(order, &order->ops[i], i);
        }
    }
    for (size_t i = ROUND_KEYS; i < order->count; i++) {
        const struct order_op *op = &order->ops[i];
        if (op->verb == ORDER_GET && op->outcome == HISTORY_OK && op->value != ORDER_ABSENT) {
            check_value(order, op);
        }
    }
    for (size_t i = ROUND_KEYS; i < order->count; i++) {
        const struct order_op *op = &order->ops[i];
        if (op->found_value) {
            check_presence(order, op);
        }
        if (op->found_nothing ||
            (op->verb == ORDER_GET && op->outcome == HISTORY_OK && op->value == ORDER_ABSENT)) {
            check_absence(order, op);
        } else if (op->verb == ORDER_DELETE && op->outcome == HISTORY_OK) {
            check_deletion(order, op);
        } else if (op->verb == ORDER_APPEND) {
            check_append(order, i);
        }
    }
}

bool write_order_may_be_deleted(const struct write_order *order, uint32_t key, uint32_t value)
{
    const size_t write = find_write(order, value);
    for (size_t i = ROUND_KEYS; i < order->count; i++) {
        const struct order_op *op = &order->ops[i];
        if (op->key == key && op->verb == ORDER_DELETE &&
            (op->outcome == HISTORY_UNKNOWN ||
             (op->outcome == HISTORY_OK && op->begun_before_end > write))) {
            return true;
        }
    }
    return false;
}
