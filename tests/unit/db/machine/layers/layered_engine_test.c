/* The layered engine against a memory engine that is given the same writes. */
#include "base/err.h"
#include "base/prng.h"
#include "db/machine/layers/layered_engine.h"
#include "unit/db/bench.h"

#define KEY_COUNT 40

static void write_random(struct prng *prng, struct engine *a, struct engine *b)
{
    const uint8_t key = (uint8_t)prng_below(prng, KEY_COUNT);
    const uint8_t value = (uint8_t)(key + 1 + prng_below(prng, 6));
    const uint64_t kind = prng_below(prng, 10);
    const struct engine_operation operation = {.kind = kind == 0  ? ENGINE_DELETE_RANGE
                                                       : kind < 3 ? ENGINE_DELETE
                                                                  : ENGINE_PUT,
                                               .key = bytes_of(&key, 1),
                                               .value = bytes_of(&value, kind == 9 ? 0 : 1)};
    REQUIRE(a->ops->write(a, &operation, 1) == Q_OK && b->ops->write(b, &operation, 1) == Q_OK);
}

/* Compares the rows in [from, to), and the one at `from`; `to` 0 means no end. */
static void compare(struct engine *a, struct engine *b, uint8_t from, uint8_t to)
{
    struct engine_value values[2];
    const int err = engine_get(a, bytes_of(&from, 1), &values[0]);
    REQUIRE(engine_get(b, bytes_of(&from, 1), &values[1]) == err);
    if (err == Q_OK) {
        REQUIRE(bytes_equal(values[0].bytes, values[1].bytes));
        engine_value_release(a, &values[0]);
        engine_value_release(b, &values[1]);
    }
    const struct bytes end = bytes_of(&to, to > 0 ? 1 : 0);
    struct engine_iterator *in_a = a->ops->iterator_new(a, NULL, bytes_of(&from, 1), end);
    struct engine_iterator *in_b = b->ops->iterator_new(b, NULL, bytes_of(&from, 1), end);
    while (a->ops->iterator_next(in_a)) {
        REQUIRE(b->ops->iterator_next(in_b));
        REQUIRE(bytes_equal(a->ops->iterator_key(in_a), b->ops->iterator_key(in_b)));
        REQUIRE(bytes_equal(a->ops->iterator_value(in_a), b->ops->iterator_value(in_b)));
    }
    REQUIRE(!b->ops->iterator_next(in_b));
    a->ops->iterator_free(in_a);
    b->ops->iterator_free(in_b);
}

TEST(it_reads_as_if_its_writes_were_below_and_leaves_that_engine_alone)
{
    (void)state_;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct engine *below = memory_engine_new();
        struct engine *before = memory_engine_new();
        for (int i = 0; i < 60; i++) {
            write_random(&prng, below, before);
        }
        struct engine *model = memory_engine_branch(before);
        struct engine *layered = layered_new(below);
        for (int i = 0; i < 60; i++) {
            write_random(&prng, layered, model);
            const uint8_t from = (uint8_t)prng_below(&prng, KEY_COUNT);
            compare(layered, model, from, (uint8_t)(i % 3 == 0 ? 0 : from + 1 + i % 20));
        }
        compare(below, before, 0, 0);
        struct engine *all[] = {layered, model, below, before};
        for (size_t i = 0; i < 4; i++) {
            all[i]->ops->close(all[i]);
        }
    }
}

TEST(a_machine_that_deferred_its_own_rows_stores_them_all_in_one_commit)
{
    struct bench benches[2];
    for (size_t i = 0; i < 2; i++) {
        bench_open(&benches[i]);
        benches[i].machine.defers_own_rows = i == 1;
        const struct bytes args[] = {bytes_of_text("key"), bytes_of_text("value")};
        bench_use_trees(&benches[i]);
        (void)write_one(&benches[i], (struct request){.op = OP_SET, .args = args, .arg_count = 2});
        const struct request get = {.op = OP_GET, .args = args, .arg_count = 1};
        EXPECT(bytes_equal(read_one(&benches[i], get).bytes, args[1]));
    }
    EXPECT(machine_hash(&benches[0].machine) != machine_hash(&benches[1].machine));
    benches[1].machine.defers_own_rows = false;
    REQUIRE(machine_commit(&benches[1].machine) == Q_OK);
    EXPECT(machine_hash(&benches[0].machine) == machine_hash(&benches[1].machine));
    bench_close(&benches[0]);
    bench_close(&benches[1]);
}
