/* sim/check/models/order: silent on pipelines that keep their order, and reports each way to break
 * it. */
#include "harness/test.h"
#include "sim/check/models/order.h"

#include <string.h>

static struct violation violation;
static struct order order;

static void begin(void)
{
    violation = (struct violation){0};
    order_init(&order, 0, &violation);
    order_connect(&order);
}

static void acknowledge(enum order_key key)
{
    order_acknowledged(&order, order_send(&order, key, false), (struct order_position){0});
}

static void acknowledge_at(enum order_key key, struct order_position position)
{
    order_acknowledged(&order, order_send(&order, key, false), position);
}

static void doubt(enum order_key key)
{
    order_in_doubt(&order, order_send(&order, key, false));
}

static void find(enum order_key key, const char *numbers)
{
    const struct order_read read = {.key = key, .last_write = order.write_count};
    order_found(&order, &read, bytes_of_text(numbers));
}

static bool says(const char *text)
{
    return violation.found && strcmp(violation.checker, "order") == 0 &&
           strstr(violation.reason, text) != NULL;
}

TEST(a_list_must_hold_every_acknowledged_write_once_and_in_order)
{
    static const char *const CASES[][2] = {{"2,1,3", "write 1 stands behind"},
                                           {"1,3", "write 2 was acknowledged and is missing"},
                                           {"1,2,2,3", "twice"},
                                           {"1,2,3,4", "never written"},
                                           {"1,x", "never written"}};
    for (size_t i = 0; i < sizeof CASES / sizeof CASES[0]; i++) {
        begin();
        acknowledge(ORDER_LIST);
        acknowledge(ORDER_LIST);
        acknowledge(ORDER_LIST);
        find(ORDER_LIST, "1,2,3");
        EXPECT(!violation.found);
        find(ORDER_LIST, CASES[i][0]);
        EXPECT(says(CASES[i][1]));
    }
}

TEST(lengths_of_one_key_and_versions_of_one_shard_must_ascend)
{
    begin();
    acknowledge_at(ORDER_LIST, (struct order_position){.length = 2});
    acknowledge_at(ORDER_STRING, (struct order_position){.length = 1});
    EXPECT(!violation.found);
    acknowledge_at(ORDER_LIST, (struct order_position){.length = 1});
    EXPECT(says("write 3 to list was acknowledged with length 1"));
    begin();
    acknowledge_at(ORDER_REGISTER_X, (struct order_position){.version = 20});
    acknowledge_at(ORDER_REGISTER_Y, (struct order_position){.version = 10});
    EXPECT(says("write 2 to y was acknowledged with version 10"));
}

TEST(a_read_finds_neither_a_refused_write_nor_one_sent_after_it)
{
    begin();
    order_refused(&order, order_send(&order, ORDER_STRING, false));
    find(ORDER_STRING, "1,");
    EXPECT(says("was refused"));
    begin();
    (void)order_send(&order, ORDER_REGISTER_X, false);
    order_found(&order, &(struct order_read){.key = ORDER_REGISTER_X}, bytes_of_text("1"));
    EXPECT(says("sent after the read"));
}

TEST(a_write_in_doubt_must_not_land_after_an_acknowledged_one_to_another_key)
{
    begin();
    doubt(ORDER_LIST);
    doubt(ORDER_LIST);
    find(ORDER_LIST, "");
    acknowledge(ORDER_REGISTER_X);
    find(ORDER_LIST, "1");
    EXPECT(!violation.found);
    find(ORDER_LIST, "1,2");
    EXPECT(says("write 2 was in doubt"));
}

TEST(a_write_in_doubt_may_land_after_writes_of_another_connection_only)
{
    begin();
    doubt(ORDER_LIST);
    doubt(ORDER_REGISTER_X);
    order_connect(&order);
    acknowledge(ORDER_LIST);
    acknowledge(ORDER_REGISTER_X);
    find(ORDER_LIST, "3");
    find(ORDER_LIST, "3,1");
    find(ORDER_REGISTER_X, "2");
    EXPECT(!violation.found);
    doubt(ORDER_REGISTER_Y);
    acknowledge(ORDER_REGISTER_Y);
    find(ORDER_REGISTER_Y, "5");
    EXPECT(says("finds write 5"));
}

TEST(a_leaderless_key_holds_the_last_acknowledged_write_or_one_in_doubt)
{
    begin();
    doubt(ORDER_LEADERLESS);
    acknowledge(ORDER_LEADERLESS);
    acknowledge(ORDER_LEADERLESS);
    find(ORDER_LEADERLESS, "3");
    find(ORDER_LEADERLESS, "1");
    const struct order_read stale = {
        .key = ORDER_LEADERLESS, .last_write = 3, .may_be_stale = true};
    order_found(&order, &stale, bytes_of_text("2"));
    EXPECT(!violation.found);
    find(ORDER_LEADERLESS, "2");
    EXPECT(says("finds write 2"));
}

TEST(a_deletion_keeps_its_place_among_leaderless_writes)
{
    begin();
    acknowledge(ORDER_LEADERLESS);
    order_acknowledged(&order, order_send(&order, ORDER_LEADERLESS, true),
                       (struct order_position){0});
    find(ORDER_LEADERLESS, "");
    acknowledge(ORDER_LEADERLESS);
    EXPECT(!violation.found);
    find(ORDER_LEADERLESS, "");
    EXPECT(says("finds write 0"));
}

TEST(each_connection_starts_with_an_empty_leaderless_key)
{
    begin();
    acknowledge_at(ORDER_LEADERLESS, (struct order_position){.version = 20});
    order_connect(&order);
    find(ORDER_LEADERLESS, "");
    acknowledge_at(ORDER_LEADERLESS, (struct order_position){.version = 10});
    EXPECT(!violation.found);
    acknowledge_at(ORDER_LEADERLESS, (struct order_position){.version = 9});
    EXPECT(says("version 9"));
}

TEST(a_later_read_is_never_older)
{
    begin();
    doubt(ORDER_LIST);
    find(ORDER_LIST, "1");
    EXPECT(!violation.found);
    find(ORDER_LIST, "");
    EXPECT(says("found by an earlier read"));
}

static void answer_lock(enum order_condition condition, enum order_effect effect, bool is_met)
{
    order_lock_answered(&order, order_send_to_lock(&order, condition, effect), is_met);
}

TEST(a_deletion_that_found_nothing_must_not_destroy_a_later_value)
{
    begin();
    answer_lock(ORDER_IF_PRESENT, ORDER_DELETES, false);
    answer_lock(ORDER_ALWAYS, ORDER_STORES, true);
    find(ORDER_LOCK, "2");
    answer_lock(ORDER_IF_ABSENT, ORDER_STORES, false);
    EXPECT(!violation.found);
    find(ORDER_LOCK, "");
    EXPECT(says("a read of lock: write 0"));
}

TEST(a_deletion_must_not_find_the_value_of_a_later_write)
{
    begin();
    const uint32_t deletion = order_send_to_lock(&order, ORDER_IF_PRESENT, ORDER_DELETES);
    (void)order_send_to_lock(&order, ORDER_ALWAYS, ORDER_STORES);
    order_lock_answered(&order, deletion, true);
    EXPECT(says("write 1 found the lock held"));
}

TEST(a_refused_attempt_to_take_the_lock_never_takes_effect)
{
    for (int by_read = 0; by_read < 2; by_read++) {
        begin();
        answer_lock(ORDER_IF_ABSENT, ORDER_STORES, true);
        answer_lock(ORDER_IF_ABSENT, ORDER_STORES, false);
        answer_lock(ORDER_IF_PRESENT, ORDER_DELETES, true);
        EXPECT(!violation.found);
        if (by_read) {
            find(ORDER_LOCK, "2");
        } else {
            answer_lock(ORDER_IF_PRESENT, ORDER_KEEPS, true);
        }
        EXPECT(says(by_read ? "a read of lock: write 2" : "write 4 found the lock held"));
    }
}

TEST(a_command_that_changes_nothing_supersedes_a_write_in_doubt_and_a_read_does_not)
{
    begin();
    order_in_doubt(&order, order_send_to_lock(&order, ORDER_ALWAYS, ORDER_STORES));
    find(ORDER_LOCK, "");
    find(ORDER_LOCK, "1");
    order_connect(&order);
    order_in_doubt(&order, order_send_to_lock(&order, ORDER_ALWAYS, ORDER_STORES));
    answer_lock(ORDER_IF_PRESENT, ORDER_DELETES, false);
    EXPECT(!violation.found);
    find(ORDER_LOCK, "2");
    EXPECT(says("a read of lock: write 2"));
}
