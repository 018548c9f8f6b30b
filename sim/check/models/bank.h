/* The judge of transactions: accounts whose every change is numbered, and a sum that stays 0.
 *
 * DESIGN
 *
 * Key by key no history shows whether two keys change together. So some clients keep books: each
 * change of a *line* takes the next number from 1 on, in the same transaction. On a line of one key
 * the number is its value, and a change is WATCH, GET, SET of the next number, EXEC: a change that
 * was lost is a number taken twice. A line of several keys has two balances whose sum is 0, a
 * number and a list of all changes.
 *
 * Numbers make linearizability easy to judge: whoever begins after another one has ended has a
 * larger one, and the closing number is that of all acknowledged changes, plus some of those in
 * doubt. Balances belong to a number: two readers that see the same number see the same balances.
 */
#ifndef Q_SIM_CHECK_MODELS_BANK_H
#define Q_SIM_CHECK_MODELS_BANK_H

#include "base/bytes.h"
#include "sim/check/violation.h"

#include <stdbool.h>

#define BANK_COUNTERS 2 /* Lines of one key: 0 .. 1. */
#define BANK_LINES    4 /* Those behind them have balances. */

enum change_state { CHANGE_NONE, CHANGE_OPEN, CHANGE_DONE, CHANGE_REFUSED, CHANGE_DOUBTFUL };

/* What is known of one number of a line. */
struct bank_page {
    bool is_taken; /* By a change that was acknowledged. */
    bool has_balance;
    int64_t balance;
    uint64_t change; /* Whose it is, when taken. */
};

struct bank_line {
    struct bank_page *pages; /* Owned; by number. */
    size_t page_capacity;
    uint64_t highest;  /* Number that anybody was shown so far. */
    uint64_t asked;    /* Changes that were sent. */
    uint64_t open;     /* Those not answered yet, or never. */
    uint64_t done;     /* Those acknowledged. */
    uint64_t doubtful; /* Those never answered: they may be done. */
};

struct bank {
    struct bank_line lines[BANK_LINES];
    uint8_t *changes; /* Owned: enum change_state by change. */
    uint64_t change_count;
    size_t change_capacity;
    struct violation *violation; /* Borrowed. */
};

void bank_init(struct bank *bank, struct violation *violation);
void bank_deinit(struct bank *bank);

/* A new change, or reader, of a line: what was true before it began. */
struct bank_ticket {
    size_t line;
    uint64_t change; /* Of bank_ask; 0 before. */
    uint64_t floor;  /* `highest` of then. */
    uint64_t asked;  /* Of then. */
    bool is_alone;   /* No other change was open then. */
};
struct bank_ticket bank_begin(const struct bank *bank, size_t line);
/* The change may take effect from now on. */
void bank_ask(struct bank *bank, struct bank_ticket *ticket);
/* How it ended: with this number; it never will happen; nobody knows. */
void bank_done(struct bank *bank, const struct bank_ticket *ticket, int64_t number);
void bank_refused(struct bank *bank, const struct bank_ticket *ticket);
void bank_doubted(struct bank *bank, const struct bank_ticket *ticket);
/* EXEC was answered nil: somebody else must have been about to change the line. */
void bank_nil(struct bank *bank, const struct bank_ticket *ticket);

/* A reader was shown this number; `is_fresh` unless it was content with an old state. */
void bank_saw(struct bank *bank, const struct bank_ticket *ticket, int64_t number, bool is_fresh);
/* Balances that were read together with that number. */
void bank_saw_balances(struct bank *bank, size_t line, int64_t number, int64_t a, int64_t b);
/* The closing read, when nobody asks any more. */
void bank_closing(struct bank *bank, size_t line, int64_t number);
/* And its list: numbers of changes joined by ','. */
void bank_closing_list(struct bank *bank, size_t line, struct bytes list);

#endif
