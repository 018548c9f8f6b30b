/* Memory that many share, of whom none may be trusted with it: what clients have not read yet.
 *
 * DESIGN
 *
 * Each holder says what it holds; BUDGET_FREE of it are its own, what it has more is taken from the
 * budget. As the budget runs out, budget_allowance shrinks, and whoever holds more is to wait: that
 * alone keeps those within the limit who can be held back. A single reply may be large all the
 * same. So when the limit is passed somebody has to go: the largest in the older half of the
 * stalled holders or, if those hold too little, the largest of the BUDGET_CHOICE longest idle.
 * The last holder never has to go: a thing larger than the budget can be sent, if nobody else holds
 * anything.
 *
 * With a memory ledger (base/resources/ledger.h), one holder of more than half the limit does not
 * count toward it, because the ledger has made room for that.
 *
 * Rejected: a fixed limit for each holder (10,000 times a limit that is fair to one is more than
 * there is), and sending away the largest first (that is often who just got a large reply and is
 * reading it as fast as it can).
 */
#ifndef Q_BASE_RESOURCES_BUDGET_H
#define Q_BASE_RESOURCES_BUDGET_H

#include "base/list.h"

#include <stdint.h>

/* A holder's own: pipelines of small commands fit into it. */
#define BUDGET_FREE ((size_t)32 * 1024)
/* What a holder may have before it is to wait, however little is left. */
#define BUDGET_ALLOWANCE_MIN ((size_t)16 * 1024)
/* How many are looked at to find who has to go. */
#define BUDGET_CHOICE 64

struct budget {
    size_t limit;
    size_t used;         /* Above what is the holders' own. */
    struct list holders; /* Those that use some of it; who moved last is the last. */
    size_t holder_count;
    uint64_t given_up; /* So many holders had to go. */
    struct memory_ledger
        *ledger; /* Borrowed; may be NULL. Its limit for clients lowers the allowance. */
    struct budget_holder *large; /* The one that does not count, or NULL. */
    bool has_waiters;            /* Some holder may wait for a claim in that ledger. */
};

/* Embedded in what holds memory. All zero: holds nothing. */
struct budget_holder {
    struct list link;
    size_t size;
    /* It has to go: releases what it holds, by budget_hold or budget_leave, before it returns. */
    void (*give_up)(struct budget_holder *holder);
    /* Whether its client has stopped reading. May be NULL without a ledger. */
    bool (*is_stalled)(struct budget_holder *holder);
};

void budget_init(struct budget *budget, size_t limit);

/* The holder has `size` bytes now. `moved`: some of what it held has left since, or it has nothing
 * to wait for. Calls nobody. */
void budget_hold(struct budget *budget, struct budget_holder *holder, size_t size, bool moved);
/* It goes away. Fine for one that never held anything. */
void budget_leave(struct budget *budget, struct budget_holder *holder);

/* Sends holders away until the limit is kept; call it where each of them may be closed. */
void budget_enforce(struct budget *budget);
/* As if the limit were passed: one of them goes, for others that wait for memory. */
void budget_make_room(struct budget *budget);

/* What closing the stalled holders among the BUDGET_CHOICE longest idle would free. */
size_t budget_stalled_size(const struct budget *budget);
/* So little is left that nothing large should be begun. */
bool budget_is_short(const struct budget *budget);
/* `size` more would pass the limit. */
bool budget_is_too_small(const struct budget *budget, size_t size);

/* Past this a holder is to wait until something of its own has left. */
size_t budget_allowance(const struct budget *budget);

#endif
