/* base/resources/budget: who is held back, who has to go, and who never. */
#include "base/resources/budget.h"
#include "base/resources/ledger.h"
#include "harness/test.h"

#define HOLDERS 100
#define LIMIT   ((size_t)64 * 1024 * 1024)

struct world {
    struct budget budget;
    struct holder {
        struct budget_holder held;
        struct world *world;
        int given_up_as; /* 1 = the first one; 0 = not. */
    } holders[HOLDERS];
    int given_up;
};

static void give_up(struct budget_holder *held)
{
    struct holder *holder = LIST_ITEM(held, struct holder, held);
    holder->given_up_as = ++holder->world->given_up;
    budget_leave(&holder->world->budget, held);
}

static void begin(struct world *world)
{
    *world = (struct world){0};
    budget_init(&world->budget, LIMIT);
    for (size_t i = 0; i < HOLDERS; i++) {
        world->holders[i].world = world;
        world->holders[i].held.give_up = give_up;
    }
}

static void hold(struct world *world, size_t holder, size_t size, bool moved)
{
    budget_hold(&world->budget, &world->holders[holder].held, size, moved);
}

TEST(what_a_holder_has_of_its_own_is_not_taken_from_the_budget)
{
    struct world world;
    begin(&world);
    hold(&world, 0, BUDGET_FREE, true);
    EXPECT(world.budget.used == 0 && world.budget.holder_count == 0);
    hold(&world, 0, BUDGET_FREE + 1, false);
    EXPECT(world.budget.used == 1 && world.budget.holder_count == 1);
    hold(&world, 0, 0, false);
    EXPECT(world.budget.used == 0 && world.budget.holder_count == 0);
    budget_leave(&world.budget, &world.holders[1].held); /* It never held anything. */
    EXPECT(world.budget.used == 0);
}

TEST(nobody_has_to_go_at_the_limit_and_one_past_it)
{
    struct world world;
    begin(&world);
    hold(&world, 0, LIMIT / 2 + BUDGET_FREE, true);
    hold(&world, 1, LIMIT / 2 + BUDGET_FREE, true);
    budget_enforce(&world.budget);
    EXPECT(world.given_up == 0);
    hold(&world, 1, LIMIT / 2 + BUDGET_FREE + 1, true);
    budget_enforce(&world.budget);
    EXPECT(world.given_up == 1 && world.budget.given_up == 1);
    EXPECT(world.holders[1].given_up_as == 1);
}

TEST(who_moves_stays_although_it_holds_more_than_those_that_do_not)
{
    struct world world;
    begin(&world);
    for (size_t i = 0; i < HOLDERS; i++) {
        hold(&world, i, (size_t)512 * 1024 + i, true);
    }
    hold(&world, 7, (size_t)30 * 1024 * 1024, true);
    budget_enforce(&world.budget);
    EXPECT(world.given_up > 0 && world.holders[7].given_up_as == 0);
    /* Of those looked at, the one with the most went first. */
    EXPECT(world.holders[BUDGET_CHOICE].given_up_as == 1);
}

TEST(the_last_holder_may_have_more_than_the_limit)
{
    struct world world;
    begin(&world);
    hold(&world, 0, LIMIT * 4, true);
    budget_enforce(&world.budget);
    EXPECT(world.given_up == 0);
    EXPECT(!budget_is_too_small(&(struct budget){.limit = 10}, 100));
    hold(&world, 1, BUDGET_FREE + 1, true);
    budget_enforce(&world.budget);
    EXPECT(world.holders[0].given_up_as == 1 && world.holders[1].given_up_as == 0);
}

TEST(the_allowance_shrinks_as_the_budget_is_used_up_and_never_to_nothing)
{
    struct world world;
    begin(&world);
    size_t before = budget_allowance(&world.budget);
    EXPECT(before == LIMIT / 64 && !budget_is_short(&world.budget));
    hold(&world, 0, LIMIT - LIMIT / 8 + BUDGET_FREE, true);
    EXPECT(budget_allowance(&world.budget) < before && !budget_is_short(&world.budget));
    hold(&world, 0, LIMIT - LIMIT / 8 + BUDGET_FREE + 1, true);
    EXPECT(budget_is_short(&world.budget));
    hold(&world, 0, 2 * LIMIT, true);
    EXPECT(budget_allowance(&world.budget) == BUDGET_ALLOWANCE_MIN);
}

/* However many there are that are held back at their allowance: nobody has to go. */
TEST(those_that_can_be_held_back_never_pass_the_limit)
{
    enum { COUNT = 10000 };
    static struct budget_holder holders[COUNT];
    struct budget budget;
    budget_init(&budget, LIMIT);
    for (size_t round = 0; round < 3; round++) {
        for (size_t i = 0; i < COUNT; i++) {
            const size_t size = budget_allowance(&budget) + BUDGET_ALLOWANCE_MIN;
            budget_hold(&budget, &holders[i], size > holders[i].size ? size : holders[i].size,
                        false);
        }
    }
    EXPECT(budget.used <= LIMIT && budget.given_up == 0);
}

static bool is_third(struct budget_holder *held)
{
    const struct holder *holder = LIST_ITEM(held, struct holder, held);
    return holder == &holder->world->holders[2];
}

TEST(with_a_ledger_one_large_holder_is_outside_the_limit_and_stalled_ones_go_first)
{
    struct world world;
    struct memory_ledger ledger = {0};
    begin(&world);
    world.budget.ledger = &ledger;
    const size_t sizes[] = {2 * LIMIT, LIMIT / 2, LIMIT / 4, LIMIT / 2};
    for (size_t i = 0; i < 4; i++) {
        EXPECT(world.given_up == 0);
        world.holders[i].held.is_stalled = is_third;
        hold(&world, i, sizes[i], true);
        budget_enforce(&world.budget);
    }
    budget_make_room(&world.budget);
    EXPECT(world.given_up == 1 && world.holders[2].given_up_as == 1);
}

static bool is_always(struct budget_holder *held)
{
    (void)held;
    return true;
}

TEST(a_reader_that_pauses_outlives_smaller_holders_that_stalled_before_it)
{
    for (size_t has_ledger = 0; has_ledger < 2; has_ledger++) {
        struct world world;
        struct memory_ledger ledger = {0};
        begin(&world);
        world.budget.ledger = has_ledger != 0 ? &ledger : NULL;
        const size_t sizes[] = {LIMIT / 8, LIMIT / 4, LIMIT / 4, LIMIT / 2};
        for (size_t i = 0; i < 4; i++) {
            world.holders[i].held.is_stalled = is_always;
            hold(&world, i, sizes[i], true);
        }
        budget_enforce(&world.budget);
        EXPECT(world.given_up == 1 && world.holders[1].given_up_as == 1);
    }
}

TEST(a_small_stalled_holder_stays_if_closing_it_would_not_help)
{
    struct world world;
    begin(&world);
    world.holders[0].held.is_stalled = is_always;
    hold(&world, 0, 2 * BUDGET_FREE, true);
    hold(&world, 1, 2 * LIMIT, true);
    budget_enforce(&world.budget);
    EXPECT(world.given_up == 1 && world.holders[1].given_up_as == 1);
}
