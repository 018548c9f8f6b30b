/* sim/check/models/write_order: histories that it must accept, and must reject. */
#include "harness/test.h"
#include "sim/check/models/write_order.h"

enum { A = ORDER_FIRST_CLIENT, B };
/* X starts with the value 1, and Y is absent. */
enum { X, Y };

static struct write_order order;
static struct violation violation;

static void start(void)
{
    const uint32_t values[ROUND_KEYS] = {[X] = 1};
    violation = (struct violation){0};
    order = (struct write_order){.violation = &violation};
    write_order_start(&order, values);
}

static void record(uint32_t session,
                   enum order_verb verb,
                   uint32_t key,
                   uint32_t value,
                   enum history_outcome outcome)
{
    const struct order_op op = {.verb = verb, .key = key, .session = session, .value = value};
    write_order_return(&order, write_order_invoke(&order, &op), outcome, value);
}

static void put(uint32_t session, uint32_t key, uint32_t value)
{
    record(session, value != ORDER_ABSENT ? ORDER_PUT : ORDER_DELETE, key, value, HISTORY_OK);
}

static void get(uint32_t session, uint32_t key, uint32_t value)
{
    record(session, ORDER_GET, key, value, HISTORY_OK);
}

static const char *failed_checker(void)
{
    write_order_check(&order);
    return violation.checker;
}

TEST(a_read_may_be_stale_until_its_client_depends_on_the_write)
{
    start();
    put(A, X, 2);
    put(A, Y, 3);
    get(B, X, 1);
    get(B, Y, 3);
    EXPECT(strcmp(failed_checker(), "") == 0);
    get(B, X, 1);
    EXPECT(strcmp(failed_checker(), "write_order") == 0);
}

TEST(a_write_that_takes_effect_twice_is_found)
{
    start();
    put(A, X, 2);
    put(A, X, ORDER_ABSENT);
    get(ORDER_CONVERGED, X, 2);
    EXPECT(strcmp(failed_checker(), "write_order") == 0);
    start();
    record(A, ORDER_PUT, X, 2, HISTORY_UNKNOWN);
    put(A, X, 3);
    get(B, X, 3);
    get(B, X, 2);
    EXPECT(strcmp(failed_checker(), "") == 0);
    get(B, X, 3);
    EXPECT(strcmp(failed_checker(), "write_order") == 0);
}

TEST(refused_writes_and_values_of_earlier_rounds_must_not_appear)
{
    start();
    record(A, ORDER_PUT, X, 2, HISTORY_FAILED);
    get(B, X, 2);
    EXPECT(strcmp(failed_checker(), "refused") == 0);
    start();
    record(A, ORDER_DELETE, X, ORDER_ABSENT, HISTORY_FAILED);
    get(B, X, ORDER_ABSENT);
    EXPECT(strcmp(failed_checker(), "lost_key") == 0);
    start();
    get(B, Y, 9);
    EXPECT(strcmp(failed_checker(), "revived") == 0);
}

static bool allows(enum order_loss loss, uint32_t writer, uint32_t final_value)
{
    start();
    put(writer, X, 2);
    get(ORDER_CONVERGED, X, final_value);
    order.losses[X] = loss;
    return failed_checker()[0] == '\0';
}

TEST(each_kind_of_loss_excuses_only_its_writes)
{
    EXPECT(!allows(ORDER_LOSS_NONE, A, 1));
    EXPECT(allows(ORDER_LOSS_SINGLE_COPIES, A, 1));
    EXPECT(!allows(ORDER_LOSS_SINGLE_COPIES, ORDER_SHARED, 1));
    EXPECT(allows(ORDER_LOSS_ROUND, ORDER_SHARED, 1));
    EXPECT(!allows(ORDER_LOSS_ROUND, A, ORDER_ABSENT));
    EXPECT(allows(ORDER_LOSS_ALL, A, ORDER_ABSENT));
}

static bool accepts_list(const uint32_t *elements, size_t count)
{
    start();
    record(ORDER_SHARED, ORDER_APPEND, Y, 2, HISTORY_OK);
    record(ORDER_SHARED, ORDER_APPEND, Y, 3, HISTORY_UNKNOWN);
    record(ORDER_SHARED, ORDER_APPEND, Y, 4, HISTORY_FAILED);
    write_order_read_list(&order, elements, count);
    return failed_checker()[0] == '\0';
}

TEST(a_list_has_each_acknowledged_append_once_and_in_order)
{
    EXPECT(accepts_list((const uint32_t[]){2}, 1));
    EXPECT(!accepts_list((const uint32_t[]){3}, 1));
    EXPECT(!accepts_list((const uint32_t[]){3, 2}, 2));
    EXPECT(!accepts_list((const uint32_t[]){2, 4}, 2));
    EXPECT(!accepts_list((const uint32_t[]){2, 3, 3}, 3));
    EXPECT(accepts_list((const uint32_t[]){2, 3}, 2));
    write_order_read_list(&order, (const uint32_t[]){3}, 1);
    EXPECT(strcmp(violation.checker, "list") == 0);
}

TEST(only_a_deletion_that_may_follow_a_write_explains_its_absence)
{
    start();
    record(A, ORDER_DELETE, X, ORDER_ABSENT, HISTORY_OK);
    put(A, X, 2);
    record(A, ORDER_DELETE, X, ORDER_ABSENT, HISTORY_FAILED);
    EXPECT(!write_order_may_be_deleted(&order, X, 2));
    record(A, ORDER_DELETE, X, ORDER_ABSENT, HISTORY_OK);
    EXPECT(write_order_may_be_deleted(&order, X, 2));
}
