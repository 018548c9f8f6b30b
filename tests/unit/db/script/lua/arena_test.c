/* Images of an arena, against a model of their allocations. */
#include "base/prng.h"
#include "db/script/lua/arena.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define IMAGES      4 /* The first is the origin. */
#define ALLOCATIONS 200

struct allocation {
    uint8_t *data;
    size_t size;
    uint8_t filling;
    bool is_constant;
};

struct model {
    struct arena_image *image;
    struct allocation allocations[ALLOCATIONS];
    size_t count;
};

static size_t draw_size(struct prng *prng, bool may_be_large)
{
    return 1 + prng_below(prng, may_be_large && prng_chance(prng, 1, 40) ? 100000 : 600);
}

static void build(struct arena *arena, struct model *model, struct prng *prng, bool is_origin)
{
    struct buf constants = {0};
    model->count = prng_below(prng, ALLOCATIONS);
    for (size_t i = 0; i < model->count; i++) {
        const size_t garbage_size = draw_size(prng, !is_origin);
        void *garbage = arena_resize(arena, NULL, 0, garbage_size);
        struct allocation *made = &model->allocations[i];
        *made = (struct allocation){.size = draw_size(prng, !is_origin),
                                    .filling = (uint8_t)prng_next(prng),
                                    .is_constant = prng_chance(prng, 2, 3)};
        made->data = memset(arena_resize(arena, NULL, 0, made->size), made->filling, made->size);
        REQUIRE(arena_resize(arena, garbage, garbage_size, 0) == NULL);
        if (made->is_constant) {
            const struct bytes constant = bytes_of(made->data, made->size);
            buf_append(&constants, bytes_of(&constant, sizeof constant));
        }
    }
    model->image = arena_save(arena, &constants);
}

static void expect_intact(const struct model *model)
{
    for (const struct allocation *at = model->allocations; at < model->allocations + model->count;
         at++) {
        REQUIRE(at->data[0] == at->filling && memcmp(at->data, at->data + 1, at->size - 1) == 0);
    }
}

/* Overwrites, frees and allocates, as a run does. */
static void scribble(struct arena *arena, const struct model *model, struct prng *prng, bool spares)
{
    for (const struct allocation *at = model->allocations; at < model->allocations + model->count;
         at++) {
        if ((spares && at->is_constant) || prng_chance(prng, 1, 2)) {
            continue;
        }
        memset(at->data, ~at->filling, at->size);
        const size_t size = draw_size(prng, true);
        const bool moves = prng_chance(prng, 1, 2);
        memset(arena_resize(arena, moves ? at->data : NULL, moves ? at->size : 0, size), 1, size);
    }
}

static void check_seed(uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    struct arena arena;
    arena_init(&arena);
    struct model models[IMAGES];
    build(&arena, &models[0], &prng, true);
    for (size_t i = 1; i < IMAGES; i++) {
        arena_begin_image(&arena, models[0].image);
        build(&arena, &models[i], &prng, false);
    }
    for (int run = 0; run < 30; run++) {
        const struct model *model = &models[prng_below(&prng, IMAGES)];
        const bool keeps_constants = prng_chance(&prng, 2, 3);
        arena_restore(&arena, model->image);
        expect_intact(&models[0]);
        expect_intact(model);
        scribble(&arena, &models[0], &prng, keeps_constants);
        if (model != &models[0]) {
            scribble(&arena, model, &prng, keeps_constants);
        }
        if (keeps_constants) {
            arena_note_constants_kept(&arena);
        }
    }
    arena_deinit(&arena);
    for (size_t i = 0; i < IMAGES; i++) {
        arena_image_free(models[i].image);
    }
}

TEST(every_image_is_restored_whichever_ran_before_and_whatever_it_wrote)
{
    (void)state_;
    for (uint64_t seed = 0; seed < seeds_count(20, 1000); seed++) {
        check_seed(seed);
    }
}

TEST(an_image_that_changed_a_constant_of_the_origin_does_not_share_it)
{
    struct arena arena;
    arena_init(&arena);
    uint8_t *data = memset(arena_resize(&arena, NULL, 0, 1000), 1, 1000);
    struct buf constants = {0};
    buf_append(&constants, bytes_of(&(struct bytes){data, 1000}, sizeof(struct bytes)));
    struct arena_image *images[2] = {arena_save(&arena, &constants)};
    arena_begin_image(&arena, images[0]);
    data[500] = 2;
    images[1] = arena_save(&arena, &constants);
    for (size_t run = 0; run < 6; run++) {
        arena_note_constants_kept(&arena);
        arena_restore(&arena, images[run / 2 % 2]);
        EXPECT(data[500] == 1 + run / 2 % 2);
    }
    arena_deinit(&arena);
    arena_image_free(images[0]);
    arena_image_free(images[1]);
}
