/* sim/check/models/bank: books that add up are believed, and every way in which they do not is
 * seen. */
#include "harness/test.h"
#include "sim/check/models/bank.h"

#include <string.h>

#define PAIR BANK_COUNTERS /* A line with balances. */

struct bench {
    struct violation violation;
    struct bank bank;
};

static void open_bench(struct bench *b)
{
    b->violation = (struct violation){0};
    bank_init(&b->bank, &b->violation);
}

static bool says(struct bench *b, const char *text)
{
    const bool said = b->violation.found && strstr(b->violation.reason, text) != NULL;
    if (b->violation.found && !said) {
        print_message("reported: %s\n", b->violation.reason);
    }
    bank_deinit(&b->bank);
    return said;
}

static bool is_content(struct bench *b)
{
    return !says(b, "") && !b->violation.found;
}

static struct bank_ticket ask(struct bench *b, size_t line)
{
    struct bank_ticket ticket = bank_begin(&b->bank, line);
    bank_ask(&b->bank, &ticket);
    return ticket;
}

static void change(struct bench *b, size_t line, int64_t number)
{
    const struct bank_ticket ticket = ask(b, line);
    bank_done(&b->bank, &ticket, number);
}

TEST(books_that_add_up_are_believed)
{
    struct bench b;
    open_bench(&b);
    for (int64_t i = 1; i <= 200; i++) {
        change(&b, 0, i);
    }
    const struct bank_ticket first = ask(&b, PAIR);
    const struct bank_ticket second = ask(&b, PAIR); /* At the same time: either order is good. */
    bank_done(&b.bank, &second, 1);
    bank_done(&b.bank, &first, 2);
    bank_saw_balances(&b.bank, PAIR, 1, 5, -5);
    bank_saw_balances(&b.bank, PAIR, 2, 0, 0);
    bank_saw_balances(&b.bank, PAIR, 1, 5, -5);
    const struct bank_ticket doubtful = ask(&b, PAIR);
    bank_doubted(&b.bank, &doubtful);
    const struct bank_ticket refused = ask(&b, PAIR);
    bank_refused(&b.bank, &refused);
    bank_closing(&b.bank, 0, 200);
    bank_closing(&b.bank, PAIR, 3);
    bank_closing_list(&b.bank, PAIR, bytes_of_text("202,201,203"));
    bank_closing(&b.bank, 1, 0);
    bank_closing_list(&b.bank, PAIR + 1, bytes_of_text(""));
    EXPECT(is_content(&b));
}

TEST(a_number_taken_twice_is_a_lost_change)
{
    struct bench b;
    open_bench(&b);
    const struct bank_ticket first = ask(&b, 0);
    const struct bank_ticket second = ask(&b, 0);
    bank_done(&b.bank, &first, 1);
    bank_done(&b.bank, &second, 1);
    EXPECT(says(&b, "taken by two changes"));
}

TEST(numbers_go_up_in_real_time)
{
    struct bench b;
    open_bench(&b);
    const struct bank_ticket early = ask(&b, 0);
    change(&b, 0, 2);
    const struct bank_ticket late = ask(&b, 0);
    bank_done(&b.bank, &early, 3); /* It began before, so it may be last. */
    EXPECT(!b.violation.found);
    bank_done(&b.bank, &late, 1);
    EXPECT(says(&b, "2 was seen before it began"));
}

TEST(a_fresh_read_is_no_older_than_what_was_seen)
{
    struct bench b;
    open_bench(&b);
    change(&b, 0, 1);
    const struct bank_ticket reader = bank_begin(&b.bank, 0);
    bank_saw(&b.bank, &reader, 0, false);
    EXPECT(!b.violation.found);
    bank_saw(&b.bank, &reader, 0, true);
    EXPECT(says(&b, "a read saw number 0"));
}

TEST(a_number_nobody_asked_for_cannot_be)
{
    struct bench b;
    open_bench(&b);
    const struct bank_ticket reader = bank_begin(&b.bank, 0);
    bank_saw(&b.bank, &reader, 1, true);
    EXPECT(says(&b, "number 1, and 0 changes were asked"));
}

TEST(balances_add_up_to_0_and_belong_to_their_number)
{
    struct bench b;
    open_bench(&b);
    change(&b, PAIR, 1);
    bank_saw_balances(&b.bank, PAIR, 1, 5, -4);
    EXPECT(says(&b, "their sum is not 0"));
    open_bench(&b);
    change(&b, PAIR, 1);
    bank_saw_balances(&b.bank, PAIR, 1, 5, -5);
    bank_saw_balances(&b.bank, PAIR, 1, 6, -6);
    EXPECT(says(&b, "the balance is 6, and was 5"));
}

TEST(nil_needs_somebody_who_changed_the_line)
{
    struct bench b;
    open_bench(&b);
    const struct bank_ticket other = ask(&b, 0);
    struct bank_ticket ticket = bank_begin(&b.bank, 0);
    bank_done(&b.bank, &other, 1); /* Open when we began. */
    bank_ask(&b.bank, &ticket);
    bank_nil(&b.bank, &ticket);
    struct bank_ticket again = bank_begin(&b.bank, 0);
    change(&b, 0, 2); /* Asked since then. */
    bank_ask(&b.bank, &again);
    bank_nil(&b.bank, &again);
    EXPECT(!b.violation.found);
    const struct bank_ticket alone = ask(&b, 0);
    bank_nil(&b.bank, &alone);
    EXPECT(says(&b, "nobody asked for that"));
}

TEST(the_last_number_counts_what_was_acknowledged)
{
    struct bench b;
    open_bench(&b);
    change(&b, 0, 1);
    const struct bank_ticket refused = ask(&b, 0);
    bank_refused(&b.bank, &refused);
    bank_closing(&b.bank, 0, 2); /* The refused one has happened. */
    EXPECT(says(&b, "the last number is 2"));
    open_bench(&b);
    const struct bank_ticket first = ask(&b, 0);
    const struct bank_ticket second = ask(&b, 0);
    bank_done(&b.bank, &second, 2);
    bank_done(&b.bank, &first, 1);
    b.bank.lines[0].highest = 0; /* So that only the count can see it. */
    bank_closing(&b.bank, 0, 1);
    EXPECT(says(&b, "2 changes were acknowledged"));
}

static bool list_says(const char *list, const char *text)
{
    struct bench b;
    open_bench(&b);
    change(&b, PAIR, 1);
    change(&b, PAIR, 2);
    const struct bank_ticket refused = ask(&b, PAIR);
    bank_refused(&b.bank, &refused);
    const struct bank_ticket doubtful = ask(&b, PAIR);
    bank_doubted(&b.bank, &doubtful);
    bank_closing_list(&b.bank, PAIR, bytes_of_text(list));
    return says(&b, text);
}

TEST(the_list_has_each_change_once_in_its_place)
{
    EXPECT(!list_says("1,2", "") && !list_says("1,2,4", ""));
    EXPECT(list_says("1", "1 changes, 2 were acknowledged"));
    EXPECT(list_says("2,1", "another number"));
    EXPECT(list_says("1,2,3", "was refused"));
    EXPECT(list_says("1,2,2", "or twice"));
    EXPECT(list_says("1,2,9", "never asked"));
    EXPECT(list_says("1,4,2", "another number"));
}
