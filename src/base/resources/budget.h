/* A shared memory budget for output that clients have not read yet. It keeps slow clients from
 * exhausting a node's memory.
 *
 * Each holder (a client connection) reports its size. Its first BUDGET_FREE bytes are not charged;
 * the rest counts against the budget. As the budget runs out, budget_allowance shrinks, and a
 * holder above the allowance must wait. That backpressure is enough for holders that can wait, but
 * a single reply may still be large. So when the limit is exceeded, a holder is evicted.
 *
 * The candidates are the BUDGET_CHOICE holders that have been idle longest. Stalled ones, whose
 * clients have stopped reading, go first: the largest in their longer idle half is evicted. If
 * closing all stalled ones would not free enough, the largest candidate is evicted instead. The
 * last holder is never evicted, so a reply larger than the budget can be sent if no other holder
 * uses it.
 *
 * With a memory ledger (base/resources/ledger.h), one holder of more than half the limit does not
 * count toward the limit, because the ledger has made room for it.
 *
 * Rejected: a fixed limit per holder (10,000 clients with a fair limit each would exceed the
 * memory), and evicting the largest holder first (it is often a client that is reading a large
 * reply as fast as it can).
 */
#ifndef Q_BASE_RESOURCES_BUDGET_H
#define Q_BASE_RESOURCES_BUDGET_H

#include "base/list.h"

#include <stdint.h>

/* Bytes per holder that are not charged to the budget. Pipelines of small commands fit into
 * them. */
#define BUDGET_FREE ((size_t)32 * 1024)
/* The lowest allowance of a holder, however little of the budget is left. */
#define BUDGET_ALLOWANCE_MIN ((size_t)16 * 1024)
/* How many holders are examined to choose one for eviction. */
#define BUDGET_CHOICE 64

struct budget {
    size_t limit;
    size_t used;         /* Charged bytes: what holders have beyond BUDGET_FREE. */
    struct list holders; /* Charged holders; the longest idle is first. */
    size_t holder_count;
    uint64_t given_up; /* Number of evicted holders. */
    struct memory_ledger
        *ledger; /* Borrowed; may be NULL. Its limit for clients lowers the allowance. */
    struct budget_holder *large; /* The holder that is exempt from the limit, or NULL. */
    bool has_waiters;            /* A holder may be waiting for a claim in `ledger`. */
};

/* Embedded in what holds memory. All zero: holds nothing. */
struct budget_holder {
    struct list link;
    size_t size;
    /* Evicts the holder. Must release its memory, with budget_hold or budget_leave, before it
     * returns. */
    void (*give_up)(struct budget_holder *holder);
    /* Whether its client has stopped reading. May be NULL without a ledger. */
    bool (*is_stalled)(struct budget_holder *holder);
};

void budget_init(struct budget *budget, size_t limit);

/* Reports that the holder has `size` bytes. `moved`: it has sent some output since the last report,
 * or has nothing to wait for. Calls no callback. */
void budget_hold(struct budget *budget, struct budget_holder *holder, size_t size, bool moved);
/* Removes the holder from the budget. Safe for one that never held anything. */
void budget_leave(struct budget *budget, struct budget_holder *holder);

/* Evicts holders until the use is within the limit. Call it only where any holder may be closed. */
void budget_enforce(struct budget *budget);
/* Evicts one holder as if the limit were exceeded, for the sake of others that wait for memory. */
void budget_make_room(struct budget *budget);

/* What closing the stalled holders among the BUDGET_CHOICE longest idle would free. */
size_t budget_stalled_size(const struct budget *budget);
/* True if so little is left that no large reply should be started. */
bool budget_is_short(const struct budget *budget);
/* True if the budget is in use and `size` more bytes would exceed the limit. */
bool budget_is_too_small(const struct budget *budget, size_t size);

/* Returns the size above which a holder must wait until some of its output is sent. */
size_t budget_allowance(const struct budget *budget);

#endif
