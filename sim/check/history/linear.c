/* Checks the linearizability of a history, using for each key the checker that fits it. A history
 * is linearizable if and only if each of its keys is (Herlihy and Wing 1990, locality). */
#include "sim/check/history/checker.h"
#include "sim/check/history/history.h"
#include "sim/check/history/zones.h"

static struct verdict undecided(const struct key_history *key_history)
{
    struct verdict verdict =
        verdict_bad("key %.*s: too many ways for UNKNOWN operations to explain it",
                    (int)key_history->key.size, (const char *)key_history->key.data);
    verdict.ok = true;
    verdict.undecided = 1;
    return verdict;
}

/* Checks a key that is a register, or has operations of mixed kinds. */
static struct verdict check_register(const struct key_history *key_history, uint64_t steps_max)
{
    struct verdict verdict = verdict_ok();
    struct zones zones;
    switch (zones_init(&zones, key_history, &verdict)) {
    case ZONES_OK:
    case ZONES_BAD: break;
    case ZONES_OPEN:
    case ZONES_UNFIT: verdict = search_check(key_history, &zones, steps_max); break;
    }
    zones_deinit(&zones);
    return verdict;
}

static struct verdict check_suit(const struct key_history *key_history, uint64_t steps_max)
{
    struct verdict verdict = verdict_ok();
    switch (growing_check(key_history, &verdict)) {
    case GROWING_OK:
    case GROWING_BAD: break;
    case GROWING_UNFIT: verdict = check_register(key_history, steps_max); break;
    case GROWING_UNDECIDED: verdict = undecided(key_history); break;
    }
    return verdict;
}

struct verdict history_check_linearizable(const struct history *history, uint64_t steps_max)
{
    struct timeline timeline;
    timeline_init(&timeline, history);
    struct verdict verdict = verdict_ok();
    struct key_history key_history;
    size_t at = 0;
    while (verdict.ok && timeline_next(&timeline, &at, &key_history)) {
        struct verdict one = check_suit(&key_history, steps_max);
        if (!one.ok || one.undecided > 0) {
            one.undecided += verdict.undecided;
            verdict = one;
        }
    }
    timeline_deinit(&timeline);
    return verdict;
}
