/* The checker `bank`: verifies transactions with accounts whose changes are numbered, and whose
 * balances add up to 0.
 *
 * DESIGN
 *
 * A history per key cannot show whether two keys change together. So the bank clients work on
 * "lines": sets of keys that one transaction changes. Each change of a line takes the next number,
 * from 1 on, in the same transaction. On a line of one key, the number is the key's value, and a
 * change is WATCH, GET, SET of the next number, EXEC; a lost update then shows as a number taken
 * twice. A line of several keys has two balances whose sum is 0, a number, and a list of all
 * changes.
 *
 * The numbers make linearizability easy to check. A change that begins after another has ended must
 * get a larger number, and the final number must be the count of acknowledged changes plus some of
 * those in doubt. Two readers that see the same number must see the same balances.
 */
#ifndef Q_SIM_CHECK_MODELS_BANK_H
#define Q_SIM_CHECK_MODELS_BANK_H

#include "base/bytes.h"
#include "sim/check/violation.h"

#include <stdbool.h>

#define BANK_COUNTERS 2 /* Lines 0 and 1 have one key. */
#define BANK_LINES    4 /* The other lines have balances. */

enum change_state { CHANGE_NONE, CHANGE_OPEN, CHANGE_DONE, CHANGE_REFUSED, CHANGE_DOUBTFUL };

/* What is known of one number of a line. */
struct bank_page {
    bool is_taken; /* An acknowledged change has this number. */
    bool has_balance;
    int64_t balance;
    uint64_t change; /* That change, if `is_taken`. */
};

struct bank_line {
    struct bank_page *pages; /* Owned; by number. */
    size_t page_capacity;
    uint64_t highest;  /* The highest number that any client has seen. */
    uint64_t asked;    /* Changes that were sent. */
    uint64_t open;     /* Changes that are unanswered, including those in doubt. */
    uint64_t done;     /* Changes that were acknowledged. */
    uint64_t doubtful; /* Changes that were never answered and may have happened. */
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

/* The state of a line when a change or a read of it began. */
struct bank_ticket {
    size_t line;
    uint64_t change; /* The change's id, set by bank_ask; 0 before. */
    uint64_t floor;  /* The line's `highest` at that time. */
    uint64_t asked;  /* The line's `asked` at that time. */
    bool is_alone;   /* No other change was open at that time. */
};
struct bank_ticket bank_begin(const struct bank *bank, size_t line);
/* Records that the change is sent, and may take effect from now on. */
void bank_ask(struct bank *bank, struct bank_ticket *ticket);
/* These record a change's outcome: acknowledged with `number`, refused, or unknown. */
void bank_done(struct bank *bank, const struct bank_ticket *ticket, int64_t number);
void bank_refused(struct bank *bank, const struct bank_ticket *ticket);
void bank_doubted(struct bank *bank, const struct bank_ticket *ticket);
/* Records that EXEC replied nil, which requires a concurrent change of the line. */
void bank_nil(struct bank *bank, const struct bank_ticket *ticket);

/* Records that a reader saw `number`. `is_fresh` is false if the read allowed stale data. */
void bank_saw(struct bank *bank, const struct bank_ticket *ticket, int64_t number, bool is_fresh);
/* Records the balances that were read together with `number`. */
void bank_saw_balances(struct bank *bank, size_t line, int64_t number, int64_t a, int64_t b);
/* Checks the line's final number, read after all clients have stopped. */
void bank_closing(struct bank *bank, size_t line, int64_t number);
/* Checks the line's final list: the ids of its changes, joined by ','. */
void bank_closing_list(struct bank *bank, size_t line, struct bytes list);

#endif
