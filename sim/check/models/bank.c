#include "sim/check/models/bank.h"

#include "base/check.h"
#include "base/os/heap.h"

#define FIRST_CAPACITY 64

void bank_init(struct bank *bank, struct violation *violation)
{
    *bank = (struct bank){.violation = violation, .change_count = 1}; /* Change 0 is none. */
}

void bank_deinit(struct bank *bank)
{
    for (size_t i = 0; i < BANK_LINES; i++) {
        heap_free(bank->lines[i].pages);
    }
    heap_free(bank->changes);
    *bank = (struct bank){0};
}

static size_t grown(size_t capacity, uint64_t wanted)
{
    size_t size = capacity == 0 ? FIRST_CAPACITY : capacity;
    while (size <= wanted) {
        size *= 2;
    }
    return size;
}

/* Returns the record of a number, which must not exceed the changes sent, so that a wrong reply
 * cannot grow the array. */
static struct bank_page *page_of(struct bank_line *line, uint64_t number)
{
    Q_CHECK(number <= line->asked);
    if (number >= line->page_capacity) {
        const size_t capacity = grown(line->page_capacity, number);
        line->pages = heap_realloc(line->pages, capacity * sizeof *line->pages);
        memset(line->pages + line->page_capacity, 0,
               (capacity - line->page_capacity) * sizeof *line->pages);
        line->page_capacity = capacity;
    }
    return &line->pages[number];
}

struct bank_ticket bank_begin(const struct bank *bank, size_t line)
{
    Q_CHECK(line < BANK_LINES);
    const struct bank_line *of = &bank->lines[line];
    return (struct bank_ticket){
        .line = line, .floor = of->highest, .asked = of->asked, .is_alone = of->open == 0};
}

void bank_ask(struct bank *bank, struct bank_ticket *ticket)
{
    Q_CHECK(ticket->change == 0);
    if (bank->change_count >= bank->change_capacity) {
        bank->change_capacity = grown(bank->change_capacity, bank->change_count);
        bank->changes = heap_realloc(bank->changes, bank->change_capacity);
    }
    ticket->change = bank->change_count++;
    bank->changes[ticket->change] = CHANGE_OPEN;
    bank->lines[ticket->line].asked++;
    bank->lines[ticket->line].open++;
}

static void end(struct bank *bank, const struct bank_ticket *ticket, enum change_state state)
{
    Q_CHECK(ticket->change != 0 && bank->changes[ticket->change] == CHANGE_OPEN);
    bank->changes[ticket->change] = (uint8_t)state;
}

/* Reports a number that exceeds the changes sent, and then returns false. */
static bool is_possible(struct bank *bank, size_t line, int64_t number)
{
    if (number >= 0 && (uint64_t)number <= bank->lines[line].asked) {
        return true;
    }
    violation_report(bank->violation, "bank", "line %zu: number %lld, and %llu changes were asked",
                     line, (long long)number, (unsigned long long)bank->lines[line].asked);
    return false;
}

void bank_done(struct bank *bank, const struct bank_ticket *ticket, int64_t number)
{
    struct bank_line *line = &bank->lines[ticket->line];
    end(bank, ticket, CHANGE_DONE);
    line->open--;
    line->done++;
    if (!is_possible(bank, ticket->line, number)) {
        return;
    }
    struct bank_page *page = page_of(line, (uint64_t)number);
    if (page->is_taken || number == 0) {
        violation_report(bank->violation, "bank",
                         "line %zu: number %lld was taken by two changes: one of them was lost",
                         ticket->line, (long long)number);
    } else if ((uint64_t)number <= ticket->floor) {
        violation_report(bank->violation, "bank",
                         "line %zu: a change took number %lld, and %llu was seen before it began",
                         ticket->line, (long long)number, (unsigned long long)ticket->floor);
    }
    page->is_taken = true;
    page->change = ticket->change;
    line->highest = (uint64_t)number > line->highest ? (uint64_t)number : line->highest;
}

void bank_refused(struct bank *bank, const struct bank_ticket *ticket)
{
    end(bank, ticket, CHANGE_REFUSED);
    bank->lines[ticket->line].open--;
}

void bank_doubted(struct bank *bank, const struct bank_ticket *ticket)
{
    end(bank, ticket, CHANGE_DOUBTFUL);
    bank->lines[ticket->line].doubtful++;
}

void bank_nil(struct bank *bank, const struct bank_ticket *ticket)
{
    if (ticket->is_alone && bank->lines[ticket->line].asked == ticket->asked + 1) {
        violation_report(
            bank->violation, "bank",
            "line %zu: EXEC says that it has changed since WATCH, and nobody asked for "
            "that",
            ticket->line);
    }
    bank_refused(bank, ticket);
}

void bank_saw(struct bank *bank, const struct bank_ticket *ticket, int64_t number, bool is_fresh)
{
    struct bank_line *line = &bank->lines[ticket->line];
    if (!is_possible(bank, ticket->line, number)) {
        return;
    }
    if (is_fresh && (uint64_t)number < ticket->floor) {
        violation_report(bank->violation, "bank",
                         "line %zu: a read saw number %lld, and %llu was seen before it began",
                         ticket->line, (long long)number, (unsigned long long)ticket->floor);
    }
    /* A stale read also proves that this number was reached. */
    line->highest = (uint64_t)number > line->highest ? (uint64_t)number : line->highest;
}

void bank_saw_balances(struct bank *bank, size_t line, int64_t number, int64_t a, int64_t b)
{
    if (!is_possible(bank, line, number)) {
        return;
    }
    struct bank_page *page = page_of(&bank->lines[line], (uint64_t)number);
    if (a + b != 0) {
        violation_report(bank->violation, "bank",
                         "line %zu: balances %lld and %lld at number %lld: their sum is not 0",
                         line, (long long)a, (long long)b, (long long)number);
    } else if (page->has_balance && page->balance != a) {
        violation_report(bank->violation, "bank",
                         "line %zu: at number %lld the balance is %lld, and was %lld", line,
                         (long long)number, (long long)a, (long long)page->balance);
    }
    page->has_balance = true;
    page->balance = a;
}

void bank_closing(struct bank *bank, size_t line, int64_t number)
{
    const struct bank_line *of = &bank->lines[line];
    const struct bank_ticket ticket = bank_begin(bank, line);
    bank_saw(bank, &ticket, number, true);
    if (number < 0 || (uint64_t)number < of->done || (uint64_t)number > of->done + of->doubtful) {
        violation_report(
            bank->violation, "bank",
            "line %zu: the last number is %lld; %llu changes were acknowledged and %llu "
            "are in doubt",
            line, (long long)number, (unsigned long long)of->done,
            (unsigned long long)of->doubtful);
    }
}

/* Checks one element of the final list: its change was not refused and, if acknowledged, took this
 * number. */
static void close_change(struct bank *bank, size_t line, uint64_t number, uint64_t change)
{
    const enum change_state state = change > 0 && change < bank->change_count
                                        ? (enum change_state)bank->changes[change]
                                        : CHANGE_NONE;
    const struct bank_page *page = page_of(&bank->lines[line], number);
    if (state != CHANGE_DONE && state != CHANGE_DOUBTFUL) {
        violation_report(bank->violation, "bank", "line %zu: change %llu is in the list and was %s",
                         line, (unsigned long long)change,
                         state == CHANGE_REFUSED ? "refused" : "never asked, or twice");
    } else if (page->is_taken ? page->change != change : state != CHANGE_DOUBTFUL) {
        violation_report(bank->violation, "bank",
                         "line %zu: change %llu has place %llu of the list, and another number",
                         line, (unsigned long long)change, (unsigned long long)number);
    }
    if (state != CHANGE_NONE) {
        bank->changes[change] = CHANGE_NONE; /* Makes a second occurrence a violation. */
    }
}

void bank_closing_list(struct bank *bank, size_t line, struct bytes list)
{
    uint64_t number = 0;
    uint64_t change = 0;
    for (size_t i = 0; i <= list.size && list.size > 0; i++) {
        if (i < list.size && list.data[i] != ',') {
            change = change * 10 + (uint64_t)(list.data[i] - '0');
            continue;
        }
        if (!is_possible(bank, line, (int64_t)++number)) {
            return;
        }
        close_change(bank, line, number, change);
        change = 0;
    }
    if (number < bank->lines[line].done) {
        violation_report(bank->violation, "bank",
                         "line %zu: its list has %llu changes, %llu were acknowledged", line,
                         (unsigned long long)number, (unsigned long long)bank->lines[line].done);
    }
}
