/* core/leaderless/vector: the order of dots, and what a replica has. */
#include "core/leaderless/vector.h"
#include "harness/test.h"

TEST(later_dots_win_and_origins_decide_between_equal_times)
{
    EXPECT(dot_compare((struct dot){5, 1}, (struct dot){4, 9}) > 0);
    EXPECT(dot_compare((struct dot){5, 1}, (struct dot){5, 2}) < 0);
    EXPECT(dot_compare((struct dot){5, 2}, (struct dot){5, 2}) == 0);
    EXPECT(dot_compare((struct dot){0, 0}, (struct dot){1, 0}) < 0);
}

TEST(a_vector_covers_what_each_origin_wrote_up_to_its_time)
{
    struct vector vector = {0};
    EXPECT(!vector_covers(&vector, (struct dot){1, 7}));
    EXPECT(vector_raise(&vector, (struct dot){10, 7}));
    EXPECT(vector_covers(&vector, (struct dot){10, 7}));
    EXPECT(!vector_covers(&vector, (struct dot){11, 7}));
    EXPECT(!vector_covers(&vector, (struct dot){1, 8}));
    EXPECT(vector_raise(&vector, (struct dot){9, 7})); /* Never lowers. */
    EXPECT(vector_time(&vector, 7) == 10);
}

TEST(concurrent_vectors_dominate_each_other_in_neither_direction)
{
    struct vector a = {.count = 2, .entries = {{5, 1}, {1, 2}}};
    struct vector b = {.count = 2, .entries = {{1, 2}, {6, 1}}};
    EXPECT(vector_dominates(&b, &a) && !vector_dominates(&a, &b));
    EXPECT(vector_raise(&a, (struct dot){2, 2}));
    EXPECT(!vector_dominates(&b, &a) && !vector_dominates(&a, &b));
    EXPECT(vector_merge(&a, &b));
    EXPECT(vector_dominates(&a, &b) && vector_time(&a, 1) == 6 && vector_time(&a, 2) == 2);
    const struct vector nothing = {0};
    EXPECT(vector_dominates(&nothing, &nothing) && !vector_dominates(&nothing, &a));
}

TEST(an_origin_too_many_is_left_out_and_the_vector_says_less)
{
    struct vector vector = {0};
    for (origin_id origin = 1; origin <= VECTOR_MAX; origin++) {
        EXPECT(vector_raise(&vector, (struct dot){origin, origin}));
    }
    EXPECT(!vector_raise(&vector, (struct dot){5, VECTOR_MAX + 1}));
    EXPECT(vector.count == VECTOR_MAX);
    EXPECT(!vector_covers(&vector, (struct dot){5, VECTOR_MAX + 1}));
    EXPECT(vector_raise(&vector, (struct dot){90, VECTOR_MAX})); /* Known ones still rise. */
    EXPECT(vector_time(&vector, VECTOR_MAX) == 90);
    const struct vector other = {.count = 2, .entries = {{5, VECTOR_MAX + 1}, {91, VECTOR_MAX}}};
    EXPECT(!vector_merge(&vector, &other));
    EXPECT(vector_time(&vector, VECTOR_MAX) == 91);
}

TEST(the_floor_speaks_for_all_who_have_no_entry)
{
    struct vector a = {0};
    EXPECT(vector_raise(&a, (struct dot){10, 1}) && vector_raise(&a, (struct dot){30, 2}));
    vector_raise_floor(&a, 20);
    EXPECT(vector_time(&a, 1) == 20 && vector_time(&a, 2) == 30 && vector_time(&a, 3) == 20);
    EXPECT(vector_raise(&a, (struct dot){15, 3}) && a.count == 2); /* It says so already. */
    vector_compact(&a);
    EXPECT(a.count == 1 && vector_covers(&a, (struct dot){20, 1}));
    struct vector b = {0};
    EXPECT(vector_raise(&b, (struct dot){5, 4}) && vector_raise(&b, (struct dot){40, 2}));
    EXPECT(!vector_dominates(&b, &a));
    EXPECT(vector_merge(&b, &a) && vector_time(&b, 4) == 20 && vector_time(&b, 2) == 40);
    EXPECT(vector_dominates(&b, &a) && !vector_dominates(&a, &b));
}
