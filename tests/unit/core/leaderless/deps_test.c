/* core/leaderless/deps: a token comes back from both forms, and no malformed bytes pass for one. */
#include "base/prng.h"
#include "core/hlc/hlc.h"
#include "core/leaderless/deps.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define NOW hlc_from_ms(UINT64_C(1800000000000))

static bool are_equal(const struct token *a, const struct token *b)
{
    uint8_t rooms[2][DEPS_SIZE_MAX];
    return bytes_equal(deps_encode(a, false, rooms[0]), deps_encode(b, false, rooms[1]));
}

/* A number of any length in bits, up to `bits`. */
static uint64_t draw(struct prng *prng, unsigned bits)
{
    return prng_next(prng) >> (64 - bits) >> prng_below(prng, bits);
}

static struct token random_token(struct prng *prng)
{
    struct token token = {.map_version = draw(prng, 64)};
    const hlc_time base = draw(prng, 63);
    for (uint64_t left = prng_below(prng, 50); left > 0; left--) {
        const struct dot dot = {base + draw(prng, 63), (origin_id)draw(prng, 32)};
        token_need(&token, (group_id)draw(prng, 32), dot);
    }
    token_drop_stable(&token, base + draw(prng, 63));
    return token;
}

TEST(every_token_survives_both_forms)
{
    for (uint64_t seed = 1; seed <= seeds_count(2000, 100000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        const struct token token = random_token(&prng);
        uint8_t room[DEPS_SIZE_MAX + 1] = {0};
        const struct bytes deps = deps_encode(&token, seed % 4 != 0, room);
        struct reader r = reader_of(bytes_of(room, deps.size + 1));
        struct token back;
        REQUIRE(bytes_equal(deps_take(&r), deps) && reader_left(&r) == 1);
        REQUIRE(deps_decode(deps, &back) && are_equal(&back, &token));
        const hlc_time stable = token.seen - prng_below(&prng, 2);
        token_drop_stable(&back, stable);
        EXPECT(!deps_are_stable(deps, stable) || !token_is_kept(&back, stable));
    }
}

TEST(damaged_bytes_are_refused_or_give_a_valid_token)
{
    size_t refused = 0;
    for (uint64_t seed = 1; seed <= seeds_count(2000, 100000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct token token = random_token(&prng);
        uint8_t room[DEPS_SIZE_MAX];
        const struct bytes deps = deps_encode(&token, true, room);
        REQUIRE(!deps_decode(bytes_of(room, prng_between(&prng, 1, deps.size - 1)), &token));
        room[prng_below(&prng, deps.size)] ^= (uint8_t)(1U << prng_below(&prng, 8));
        if (!deps_decode(deps, &token)) {
            refused++;
            continue;
        }
        REQUIRE(token_is_valid(&token));
        token_drop_stable(&token, UINT64_MAX);
        REQUIRE(!deps_are_stable(deps, UINT64_MAX) || !token_is_kept(&token, UINT64_MAX));
    }
    EXPECT(refused > 0);
}

TEST(a_dependency_on_a_raft_shard_never_becomes_stable)
{
    uint8_t room[DEPS_SIZE_MAX];
    struct token token = {0};
    token_need(&token, 7, (struct dot){NOW, 2});
    EXPECT(deps_are_stable(deps_encode(&token, true, room), NOW));
    EXPECT(!deps_are_stable(deps_encode(&token, true, room), NOW - 1));
    token_need(&token, 1, (struct dot){NOW - 1, ORIGIN_RAFT});
    EXPECT(!deps_are_stable(deps_encode(&token, true, room), UINT64_MAX));
}

TEST(the_token_of_a_busy_connection_takes_under_a_third_of_its_size)
{
    uint8_t room[DEPS_SIZE_MAX];
    struct token token = {.map_version = 40};
    token_drop_stable(&token, NOW - hlc_from_ms(100));
    for (group_id shard = 2; shard < 18; shard++) {
        token_need(&token, shard, (struct dot){NOW - hlc_from_ms(shard) + 200 + shard, 1});
    }
    EXPECT(deps_encode(&token, false, room).size == 283);
    EXPECT(deps_encode(&token, true, room).size == 69);
}

TEST(the_packed_form_has_these_bytes)
{
    static const uint8_t bytes[] = {2,    28,   0,    1, 4, 0, 9,  0, 0, 0, 0, 0, 2, 0, 2, 3,
                                    0x84, 0x80, 0x20, 2, 1, 0, 20, 0, 0, 0, 0, 0, 9, 2, 4};
    struct token token = {.map_version = 3};
    token_drop_stable(&token, hlc_from_ms(1));
    token_need(&token, 1, (struct dot){hlc_from_ms(20) + 1, ORIGIN_RAFT});
    token_need(&token, 5, (struct dot){hlc_from_ms(9) + 4, 2});
    uint8_t room[DEPS_SIZE_MAX];
    EXPECT(bytes_equal(deps_encode(&token, true, room), bytes_of(bytes, sizeof bytes)));
}
