#include "base/resources/budget.h"

#include "base/check.h"
#include "base/resources/ledger.h"

/* One holder may take 1/SHARE of what is left. After 64 holders have done so, a third remains. */
#define SHARE 64
/* 1/RESERVE of the limit is kept for replies that have started or cannot wait. */
#define RESERVE 8

void budget_init(struct budget *budget, size_t limit)
{
    *budget = (struct budget){.limit = limit};
    list_init(&budget->holders);
}

static size_t charged_size(const struct budget_holder *holder)
{
    return holder->size > BUDGET_FREE ? holder->size - BUDGET_FREE : 0;
}

void budget_hold(struct budget *budget, struct budget_holder *holder, size_t size, bool moved)
{
    const size_t before = charged_size(holder);
    holder->size = size;
    const size_t now = charged_size(holder);
    Q_CHECK(budget->used >= before);
    budget->used = budget->used - before + now;
    if (budget->ledger != NULL && (budget->large == NULL || budget->large == holder)) {
        budget->large = size > budget->limit / 2 ? holder : NULL;
    }
    if (before > 0 && (now == 0 || moved)) {
        list_remove(&holder->link);
        budget->holder_count--;
    }
    if (now > 0 && (before == 0 || moved)) {
        list_append(&budget->holders, &holder->link);
        budget->holder_count++;
    }
}

void budget_leave(struct budget *budget, struct budget_holder *holder)
{
    budget_hold(budget, holder, 0, true);
}

/* Lists the candidates among the first BUDGET_CHOICE holders, the longest idle first. */
static size_t list_candidates(const struct budget *budget,
                              bool only_stalled,
                              struct budget_holder *candidates[BUDGET_CHOICE])
{
    size_t count = 0;
    struct list *link = budget->holders.next;
    for (size_t i = 0; i < BUDGET_CHOICE && link != &budget->holders; i++) {
        Q_CHECK(link != NULL);
        struct budget_holder *holder = LIST_ITEM(link, struct budget_holder, link);
        if (only_stalled ? holder->is_stalled != NULL && holder->is_stalled(holder)
                         : holder != budget->large) {
            candidates[count++] = holder;
        }
        link = link->next;
    }
    return count;
}

/* A client that reads can also look stalled after a short pause, its own or the node's. But it has
 * made progress more recently than clients that never read, so only the older half of the stalled
 * holders are compared. */
static struct budget_holder *choose_victim(const struct budget *budget, bool only_stalled)
{
    struct budget_holder *candidates[BUDGET_CHOICE];
    const size_t count = list_candidates(budget, only_stalled, candidates);
    struct budget_holder *most = NULL;
    for (size_t i = 0; i < (only_stalled ? (count + 1) / 2 : count); i++) {
        most = most == NULL || candidates[i]->size > most->size ? candidates[i] : most;
    }
    return most;
}

size_t budget_stalled_size(const struct budget *budget)
{
    struct budget_holder *candidates[BUDGET_CHOICE];
    size_t size = 0;
    for (size_t i = list_candidates(budget, true, candidates); i > 0; i--) {
        size += charged_size(candidates[i - 1]);
    }
    return size;
}

/* The use that counts toward the limit. */
static size_t counted_size(const struct budget *budget)
{
    return budget->used - (budget->large != NULL ? charged_size(budget->large) : 0);
}

/* Evicts at most one holder. Prefers a stalled one, unless closing all stalled holders would not
 * bring the use down to `target`. */
static void dismiss_holders(struct budget *budget, size_t target, bool only_stalled)
{
    const bool prefers_stalled =
        only_stalled || counted_size(budget) <= target + budget_stalled_size(budget);
    struct budget_holder *holder = prefers_stalled ? choose_victim(budget, true) : NULL;
    holder = holder != NULL || only_stalled ? holder : choose_victim(budget, false);
    if (holder != NULL) {
        budget->given_up++;
        holder->give_up(holder);
        Q_CHECK(budget->used == 0 || choose_victim(budget, false) != holder);
    }
}

void budget_make_room(struct budget *budget)
{
    dismiss_holders(budget, budget->limit - budget->limit / RESERVE, budget->large != NULL);
}

void budget_enforce(struct budget *budget)
{
    while (counted_size(budget) > budget->limit && budget->holder_count > 1) {
        dismiss_holders(budget, budget->limit, false);
    }
}

bool budget_is_short(const struct budget *budget)
{
    return budget->used > budget->limit - budget->limit / RESERVE;
}

bool budget_is_too_small(const struct budget *budget, size_t size)
{
    return budget->used > 0 && budget->used + size > budget->limit;
}

size_t budget_allowance(const struct budget *budget)
{
    const size_t limit = budget->ledger != NULL
                             ? ledger_limit(budget->ledger, LEDGER_CLIENTS, budget->limit)
                             : budget->limit;
    const size_t left = limit > budget->used ? limit - budget->used : 0;
    const size_t share = left / SHARE;
    return share > BUDGET_ALLOWANCE_MIN ? share : BUDGET_ALLOWANCE_MIN;
}
