#include "sim/check/models/order.h"

#include "base/check.h"

#include <inttypes.h>

void order_init(struct order *order, uint32_t client, struct violation *violation)
{
    *order = (struct order){.violation = violation, .client = client};
}

void order_connect(struct order *order)
{
    Q_CHECK(order->write_count == 0 || order->writes[order->write_count].state != ORDER_SENT);
    order->connection++;
    order->leaderless_version = 0;
    memset(order->lock_may_hold, 0, sizeof order->lock_may_hold);
    order->lock_may_hold[0] = true;
}

uint32_t order_send(struct order *order, enum order_key key, bool is_deletion)
{
    Q_CHECK(order->write_count < ORDER_WRITES_MAX);
    order->writes[++order->write_count] =
        (struct order_write){.key = key,
                             .connection = order->connection,
                             .effect = is_deletion ? ORDER_DELETES : ORDER_STORES,
                             .is_fenced = key != ORDER_LEADERLESS};
    return order->write_count;
}

uint32_t order_send_to_lock(struct order *order,
                            enum order_condition condition,
                            enum order_effect effect)
{
    const uint32_t number = order_send(order, ORDER_LOCK, false);
    order->writes[number].condition = condition;
    order->writes[number].effect = effect;
    return number;
}

const char *order_key_name(enum order_key key)
{
    static const char *const NAMES[ORDER_KEYS] = {"list", "string", "x", "y", "leaderless", "lock"};
    return NAMES[key];
}

/* ---- the lock ---- */

/* Adds the values that the connection's commands in doubt may give the lock. */
static void allow_doubts(struct order *order)
{
    for (uint32_t i = order->write_count; i > 0 && order->writes[i].connection == order->connection;
         i--) {
        const struct order_write *write = &order->writes[i];
        if (write->key == ORDER_LOCK && write->state == ORDER_IN_DOUBT &&
            write->effect != ORDER_KEEPS) {
            order->lock_may_hold[write->effect == ORDER_STORES ? i : 0] = true;
        }
    }
}

/* Rules out all values outside `first` to `last`. Returns whether the lock can have one of them. */
static bool narrow_lock(struct order *order, uint32_t first, uint32_t last)
{
    bool is_possible = false;
    for (uint32_t i = 0; i <= order->write_count; i++) {
        order->lock_may_hold[i] &= i >= first && i <= last;
        is_possible |= order->lock_may_hold[i];
    }
    return is_possible;
}

static void set_lock(struct order *order, uint32_t value)
{
    memset(order->lock_may_hold, 0, sizeof order->lock_may_hold);
    order->lock_may_hold[value] = true;
}

/* ---- outcomes ---- */

static struct order_write *set_write_state(struct order *order,
                                           uint32_t number,
                                           enum order_state state)
{
    Q_CHECK(number > 0 && number <= order->write_count);
    Q_CHECK(order->writes[number].state == ORDER_SENT);
    order->writes[number].state = state;
    return &order->writes[number];
}

static void check_ascends(
    struct order *order, uint32_t number, const char *what, uint64_t value, uint64_t *last)
{
    if (value == 0) {
        return;
    }
    if (value <= *last) {
        violation_report(order->violation, "order",
                         "pipeliner %u: write %u to %s was acknowledged with %s %" PRIu64
                         ", and an earlier write with %" PRIu64,
                         order->client, number, order_key_name(order->writes[number].key), what,
                         value, *last);
    }
    *last = value;
}

void order_acknowledged(struct order *order, uint32_t number, struct order_position position)
{
    const struct order_write *write = set_write_state(order, number, ORDER_ACKNOWLEDGED);
    if (write->key == ORDER_LEADERLESS) {
        check_ascends(order, number, "version", position.version, &order->leaderless_version);
        return;
    }
    check_ascends(order, number, "length", position.length, &order->lengths[write->key]);
    check_ascends(order, number, "version", position.version, &order->raft_version);
    for (uint32_t i = number - 1; i > 0 && order->writes[i].connection == write->connection; i--) {
        if (order->writes[i].state == ORDER_IN_DOUBT && order->writes[i].is_fenced) {
            order->writes[i].state = ORDER_SUPERSEDED;
        }
    }
}

void order_lock_answered(struct order *order, uint32_t number, bool is_met)
{
    order_acknowledged(order, number, (struct order_position){0});
    const struct order_write *write = &order->writes[number];
    Q_CHECK(write->key == ORDER_LOCK);
    const bool found_value = is_met == (write->condition == ORDER_IF_PRESENT);
    if (write->condition != ORDER_ALWAYS &&
        !(found_value ? narrow_lock(order, 1, number) : narrow_lock(order, 0, 0))) {
        violation_report(order->violation, "order",
                         "pipeliner %u: write %u found the lock %s, which the replies before it "
                         "rule out",
                         order->client, number, found_value ? "held" : "free");
    }
    if (is_met && write->effect != ORDER_KEEPS) {
        set_lock(order, write->effect == ORDER_STORES ? number : 0);
    }
    allow_doubts(order);
}

void order_refused(struct order *order, uint32_t number)
{
    (void)set_write_state(order, number, ORDER_REFUSED);
}

void order_in_doubt(struct order *order, uint32_t number)
{
    (void)set_write_state(order, number, ORDER_IN_DOUBT);
    allow_doubts(order);
}

/* ---- reads ---- */

static void report_violation(struct order *order,
                             enum order_key key,
                             uint32_t number,
                             const char *text)
{
    violation_report(order->violation, "order", "pipeliner %u: a read of %s: write %u %s",
                     order->client, order_key_name(key), number, text);
}

static bool is_write_to(const struct order *order, uint32_t number, enum order_key key)
{
    const struct order_write *write = &order->writes[number];
    return write->key == key && (key != ORDER_LEADERLESS || write->connection == order->connection);
}

/* Returns the reason why the read must not find that write at any position, or NULL if it may. */
static const char *find_conflict(const struct order *order,
                                 const struct order_read *read,
                                 uint32_t number)
{
    if (number == 0 || number > order->write_count || !is_write_to(order, number, read->key) ||
        order->writes[number].effect != ORDER_STORES) {
        return "is there, and was never written to this key";
    }
    if (number > read->last_write) {
        return "is there, and was sent after the read";
    }
    switch (order->writes[number].state) {
    case ORDER_REFUSED: return "is there, and was refused";
    case ORDER_MISSED: return "was in doubt, and took effect after a later acknowledged write";
    case ORDER_SENT:
    case ORDER_ACKNOWLEDGED:
    case ORDER_IN_DOUBT:
    case ORDER_SUPERSEDED: break;
    }
    return NULL;
}

/* Takes the next number off the text; 0 when it is malformed. */
static uint32_t take_number(struct bytes *text)
{
    const uint8_t *comma = memchr(text->data, ',', text->size);
    const size_t size = comma != NULL ? (size_t)(comma - text->data) : text->size;
    int64_t number = 0;
    const bool is_valid = bytes_to_int64(bytes_of(text->data, size), &number) && number > 0 &&
                          number <= ORDER_WRITES_MAX;
    const size_t taken = comma != NULL ? size + 1 : size;
    *text = bytes_of(text->data + taken, text->size - taken);
    return is_valid ? (uint32_t)number : 0;
}

static bool keeps_order(const struct order_write *write)
{
    return write->is_fenced || write->state == ORDER_ACKNOWLEDGED;
}

/* Whether a later write of the same connection was found before this one, although both must keep
 * their order. */
static bool is_overtaken(const struct order *order, const bool *is_found, uint32_t number)
{
    const uint32_t connection = order->writes[number].connection;
    for (uint32_t i = number + 1;
         i <= order->write_count && order->writes[i].connection == connection; i++) {
        if (is_found[i] && keeps_order(&order->writes[i])) {
            return keeps_order(&order->writes[number]);
        }
    }
    return false;
}

static void check_sequence(struct order *order, const struct order_read *read, const bool *is_found)
{
    for (uint32_t i = 1; i <= read->last_write; i++) {
        struct order_write *write = &order->writes[i];
        if (write->key == read->key && !is_found[i] && write->state == ORDER_ACKNOWLEDGED) {
            report_violation(order, read->key, i, "was acknowledged and is missing");
        } else if (write->key == read->key && !is_found[i] && write->was_found) {
            report_violation(order, read->key, i, "was found by an earlier read and is missing");
        }
        write->was_found |= is_found[i];
    }
}

/* `found` is 0 when the key has no value. */
static void check_register(struct order *order, const struct order_read *read, uint32_t found)
{
    uint32_t last = 0;
    bool may_be_deleted = false;
    for (uint32_t i = 1; i <= read->last_write; i++) {
        const struct order_write *write = &order->writes[i];
        if (is_write_to(order, i, read->key)) {
            last = write->state == ORDER_ACKNOWLEDGED ? i : last;
            may_be_deleted |= write->effect == ORDER_DELETES && write->state == ORDER_IN_DOUBT;
        }
    }
    if (last == 0 || found >= last) {
        return;
    }
    const struct order_write *write = &order->writes[found];
    /* Only its own connection supersedes a write in doubt. */
    const bool may_be_late =
        write->state == ORDER_IN_DOUBT ||
        (write->state == ORDER_SUPERSEDED && write->connection != order->writes[last].connection);
    if (found == 0 ? order->writes[last].effect != ORDER_DELETES && !may_be_deleted
                   : !may_be_late) {
        violation_report(
            order->violation, "order",
            "pipeliner %u: a read of %s finds write %u (0: no value), and write %u was "
            "sent later and acknowledged",
            order->client, order_key_name(read->key), found, last);
    }
}

static void check_lock(struct order *order, uint32_t found)
{
    if (!narrow_lock(order, found, found)) {
        report_violation(order, ORDER_LOCK, found,
                         "(0: no value) is there, which the replies before it rule out");
    }
    allow_doubts(order);
}

void order_found(struct order *order, const struct order_read *read, struct bytes numbers)
{
    bool is_found[ORDER_WRITES_MAX + 1] = {false};
    uint32_t number = 0;
    while (numbers.size > 0) {
        number = take_number(&numbers);
        const char *text = find_conflict(order, read, number);
        if (text == NULL && is_found[number]) {
            text = "is there twice";
        } else if (text == NULL && is_overtaken(order, is_found, number)) {
            text = "stands behind a later write of its connection";
        }
        if (text != NULL) {
            report_violation(order, read->key, number, text);
            return;
        }
        is_found[number] = true;
    }
    if (read->may_be_stale) {
        return;
    }
    if (read->key == ORDER_LOCK) {
        check_lock(order, number);
        return;
    }
    if (read->key == ORDER_LIST || read->key == ORDER_STRING) {
        check_sequence(order, read, is_found);
    } else {
        check_register(order, read, number);
    }
    for (uint32_t i = 1; i <= read->last_write; i++) {
        struct order_write *write = &order->writes[i];
        if (write->key == read->key && write->state == ORDER_SUPERSEDED && !is_found[i]) {
            write->state = ORDER_MISSED;
        }
    }
}
