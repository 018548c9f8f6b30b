/* Which yields the checker of lock entries excuses. */
#include "base/err.h"
#include "db/cross_shard/lock_table.h"
#include "harness/test.h"
#include "sim/check/lock_entries.h"
#include "store/engine.h"

#define OWN_AGE 100

static struct lock_owner *add_waiter(struct machine *machine,
                                     uint64_t number,
                                     uint64_t age,
                                     const char *key)
{
    struct lock_owner *owner =
        lock_owner_add(machine, &(struct lock_head){.id = {number, 1}, .age = age, .round = 1});
    struct buf keys = {0};
    buf_append_sized(&keys, bytes_of_text(key));
    lock_owner_set_kind(machine, owner, OWNER_AWAITS);
    lock_owner_claim(machine, owner, buf_bytes(&keys), bytes_of_text(""));
    buf_deinit(&keys);
    return owner;
}

/* An attempt gets the key "k" and gives it up a hundred times, beside a rival. */
static bool is_reported(uint64_t rival_age, const char *rival_key, bool rival_restarts)
{
    static struct lock_entries entries;
    memset(&entries, 0, sizeof entries);
    struct violation violation = {0};
    struct machine machine;
    struct engine *engine = memory_engine_new();
    REQUIRE(machine_init(&machine, engine, 1) == Q_OK);
    struct lock_owner *owner = add_waiter(&machine, 1, OWN_AGE, "k");
    for (uint64_t i = 0; i < 100; i++) {
        lock_owner_set(&machine, owner, LOCK_HELD, LOCK_KEYS);
        check_lock_entries(&entries, &machine, &violation);
        struct lock_owner *rival =
            add_waiter(&machine, rival_restarts ? 2 + i : 2, rival_age, rival_key);
        owner->head.round++;
        lock_owner_set(&machine, owner, LOCK_WAITING, LOCK_KEYS);
        check_lock_entries(&entries, &machine, &violation);
        lock_owner_remove(&machine, rival);
    }
    machine_deinit(&machine);
    engine->ops->close(engine);
    return violation.found;
}

TEST(one_yield_to_each_older_attempt_is_excused)
{
    EXPECT(!is_reported(OWN_AGE - 1, "k", true));
}

TEST(yields_to_one_attempt_to_younger_ones_or_to_nobody_are_reported)
{
    EXPECT(is_reported(OWN_AGE - 1, "k", false));
    EXPECT(is_reported(OWN_AGE + 1, "k", true));
    EXPECT(is_reported(OWN_AGE - 1, "other", true));
}
