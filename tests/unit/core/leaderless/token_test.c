/* core/leaderless/token: it may ask for more than was seen, never for less; and what it is as text.
 */
#include "base/err.h"
#include "base/prng.h"
#include "core/leaderless/token.h"
#include "harness/test.h"

#define KEY 7

static struct holders three_holders(void)
{
    return (struct holders){
        .map_version = 1,
        .count = 3,
        .members = {{.node = 1, .origin = 1, .is_now = true, .is_live = true},
                    {.node = 2, .origin = 2, .is_now = true, .is_live = true},
                    {.node = 3, .origin = 3, .is_now = true, .is_live = true}},
    };
}

static struct vector three_times(hlc_time one, hlc_time two, hlc_time three)
{
    return (struct vector){.count = 3, .entries = {{one, 1}, {two, 2}, {three, 3}}};
}

/* On shard 5. */
static bool is_covered(const struct token *token, const struct vector *applied)
{
    const struct holders holders = three_holders();
    struct dot missing;
    return token_is_covered(token, 5, &holders, applied, &missing);
}

TEST(a_replica_is_asked_for_what_was_seen_of_its_shard)
{
    struct token token = {0};
    token_need(&token, 5, (struct dot){20, 2});
    token_need(&token, 6, (struct dot){90, 3}); /* Another shard. */
    const struct vector less = three_times(0, 19, 0);
    const struct vector enough = three_times(0, 20, 0);
    const struct holders holders = three_holders();
    struct dot missing = {0};
    EXPECT(!token_is_covered(&token, 5, &holders, &less, &missing));
    EXPECT(missing.hlc == 20 && missing.origin == 2);
    EXPECT(is_covered(&token, &enough));
    EXPECT(token_newest(&token) == 90);
    token_need(&token, 5, (struct dot){10, 2}); /* Older: nothing changes. */
    EXPECT(token.exact_count == 2 && is_covered(&token, &enough));
}

TEST(entries_that_are_stable_go_and_leave_a_floor)
{
    struct token token = {0};
    token_need(&token, 5, (struct dot){20, 2});
    token_need(&token, 5, (struct dot){30, 3});
    token_drop_stable(&token, 20);
    EXPECT(token.exact_count == 1 && token.floor == 20);
    token_need(&token, 6, (struct dot){20, 1});
    EXPECT(token.exact_count == 1);
    const struct vector behind = three_times(19, 20, 30);
    const struct vector enough = three_times(20, 20, 30);
    EXPECT(!is_covered(&token, &behind));
    EXPECT(is_covered(&token, &enough));
}

/* The replica has restarted, and with that forgotten the last beats of origin 1, which is down. */
TEST(a_floor_from_the_stable_time_does_not_wait_for_a_dead_origin)
{
    struct holders holders = three_holders();
    holders.members[0].is_live = false;
    const struct vector applied = three_times(19, 500, 500);
    struct dot missing;
    struct token token = {0};
    token_drop_stable(&token, 20);
    EXPECT(token_is_covered(&token, 5, &holders, &applied, &missing));
    for (uint32_t i = 0; i <= TOKEN_EXACT_MAX + TOKEN_OTHERS_MAX; i++) {
        token_need(&token, 5 + i, (struct dot){100 + i, i == 0 ? 1 : 10 + i});
    }
    EXPECT(token.floor == 100); /* Now it stands for a write of origin 1. */
    EXPECT(!token_is_covered(&token, 5, &holders, &applied, &missing) && missing.origin == 1);
    holders.stable = 100;
    EXPECT(token_is_covered(&token, 5, &holders, &applied, &missing));
}

/* All replicas have restarted and forgotten each other's last beats, and are idle again. */
TEST(a_floor_below_the_stable_time_does_not_wait_for_idle_origins)
{
    struct holders holders = three_holders();
    const struct vector applied = three_times(19, 19, 500);
    struct dot missing;
    struct token token = {0};
    token_drop_stable(&token, 20);
    EXPECT(!token_is_covered(&token, 5, &holders, &applied, &missing));
    holders.stable = 20;
    EXPECT(token_is_covered(&token, 5, &holders, &applied, &missing));
}

TEST(one_entry_too_many_is_asked_for_in_every_shard)
{
    struct token token = {0};
    for (uint32_t i = 0; i < TOKEN_EXACT_MAX; i++) {
        token_need(&token, 100 + i, (struct dot){50 + i, 2});
    }
    EXPECT(token.exact_count == TOKEN_EXACT_MAX && token.others_count == 0);
    const struct vector nothing = {0};
    EXPECT(is_covered(&token, &nothing));
    token_need(&token, 99, (struct dot){70, 3});
    EXPECT(token.exact_count == TOKEN_EXACT_MAX && token.others_count == 1);
    EXPECT(!is_covered(&token, &nothing));
    const struct vector enough = three_times(0, 50, 0);
    EXPECT(is_covered(&token, &enough));
    token_need(&token, 98, (struct dot){49, 1}); /* The smallest is the new one. */
    EXPECT(token.others_count == 2 && !is_covered(&token, &enough));
    /* An origin that writes elsewhere only is not waited for. */
    token_need(&token, 97, (struct dot){48, 9});
    const struct vector both = three_times(49, 50, 0);
    EXPECT(token.others_count == 3 && is_covered(&token, &both));
}

TEST(what_is_stable_takes_no_room)
{
    struct token token = {0};
    for (uint32_t i = 0; i < TOKEN_EXACT_MAX; i++) {
        token_need(&token, 100 + i, (struct dot){50 + i, 2});
    }
    token_drop_stable(&token, 40);
    token_need(&token, 99, (struct dot){40, 3});
    EXPECT(token.exact_count == TOKEN_EXACT_MAX && token.others_count == 0);
}

TEST(a_merged_token_has_the_larger_of_everything)
{
    struct token token = {.map_version = 4, .floor = 10, .seen = 30};
    const struct token other = {.map_version = 3, .floor = 20, .seen = 90};
    token_merge(&token, &other);
    EXPECT(token.map_version == 4 && token.floor == 20 && token_newest(&token) == 90);
}

TEST(merging_gives_the_same_token_as_adding_each_entry)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int run = 0; run < 2000; run++) {
        struct token tokens[2] = {0};
        for (uint64_t left = prng_below(&prng, 60); left > 0; left--) {
            const struct dot dot = {prng_between(&prng, 1, 1000), (origin_id)prng_below(&prng, 3)};
            token_need(&tokens[left % 2], (group_id)prng_below(&prng, 8), dot);
        }
        tokens[1].others_count = 0;
        struct token added = tokens[0];
        for (size_t i = 0; i < tokens[1].exact_count; i++) {
            token_need(&added, tokens[1].exact[i].shard, tokens[1].exact[i].dot);
        }
        token_merge(&tokens[0], &tokens[1]);
        char texts[2][TOKEN_TEXT_MAX];
        added.seen = added.seen > tokens[1].seen ? added.seen : tokens[1].seen;
        EXPECT(bytes_equal(bytes_of(texts[0], token_print(&tokens[0], KEY, texts[0])),
                           bytes_of(texts[1], token_print(&added, KEY, texts[1]))));
    }
}

TEST(what_does_not_fit_anywhere_raises_the_floor)
{
    struct token token = {0};
    const uint32_t count = TOKEN_EXACT_MAX + TOKEN_OTHERS_MAX;
    for (uint32_t i = 1; i <= count; i++) {
        token_need(&token, 5, (struct dot){100 + i, i});
    }
    EXPECT(token.exact_count == TOKEN_EXACT_MAX && token.others_count == TOKEN_OTHERS_MAX);
    EXPECT(token.floor == 0);
    token_need(&token, 5, (struct dot){200, count + 1});
    EXPECT(token.floor == 101);
    EXPECT(token.exact_count == TOKEN_EXACT_MAX && token.others_count == TOKEN_OTHERS_MAX);
}

/* Whatever is folded, nothing that was ever needed is forgotten. */
TEST(a_token_never_asks_for_less_than_was_seen)
{
    struct prng prng;
    prng_init(&prng, 3);
    for (int run = 0; run < 200; run++) {
        struct token tokens[2] = {{0}, {0}};
        struct token_exact seen[60];
        const size_t count = (size_t)prng_between(&prng, 1, 60);
        for (size_t i = 0; i < count; i++) {
            const struct dot dot = {prng_between(&prng, 1, 1000),
                                    (origin_id)prng_between(&prng, 1, 40)};
            seen[i] = (struct token_exact){(group_id)prng_between(&prng, 1, 9), dot};
            token_need(&tokens[prng_below(&prng, 2)], seen[i].shard, dot);
        }
        token_merge(&tokens[0], &tokens[1]);
        EXPECT(tokens[0].exact_count <= TOKEN_EXACT_MAX);
        for (size_t i = 0; i < count; i++) {
            /* A replica that has everything but this write. */
            struct holders holders = {.map_version = 1, .count = 1};
            holders.members[0] = (struct holder){.node = 1, .origin = seen[i].dot.origin};
            const struct vector lacks = {.count = 1,
                                         .entries = {{seen[i].dot.hlc - 1, seen[i].dot.origin}}};
            struct dot missing;
            EXPECT(!token_is_covered(&tokens[0], seen[i].shard, &holders, &lacks, &missing));
        }
    }
}

TEST(a_token_takes_up_what_a_version_rests_on)
{
    struct token writer = {.map_version = 3};
    token_need(&writer, 6, (struct dot){15, 1});
    struct token reader = {0};
    token_saw(&reader, 5, (struct dot){20, 2}, &writer);
    EXPECT(reader.exact_count == 2 && reader.map_version == 3 && token_newest(&reader) == 20);
    struct token late = {0};
    token_saw(&late, 5, (struct dot){20, 2}, NULL); /* It was stable, and they were dropped. */
    EXPECT(late.exact_count == 1);
}

static struct token sample(size_t entries)
{
    struct token token = {.map_version = 12};
    for (uint32_t i = 0; i < entries; i++) {
        token_need(&token, i / 3, (struct dot){(UINT64_C(1) << 60) + i, i});
    }
    return token;
}

TEST(a_token_survives_its_text_whatever_its_size)
{
    for (size_t entries = 0; entries <= TOKEN_EXACT_MAX + TOKEN_OTHERS_MAX + 1; entries++) {
        const struct token token = sample(entries);
        char text[TOKEN_TEXT_MAX];
        const size_t size = token_print(&token, KEY, text);
        for (size_t i = 0; i < size; i++) {
            EXPECT(strspn((char[]){text[i], '\0'}, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTU"
                                                   "VWXYZ0123456789-_") == 1);
        }
        struct token back;
        EXPECT(token_parse(bytes_of(text, size), KEY, &back) == Q_OK);
        char again[TOKEN_TEXT_MAX];
        EXPECT(token_print(&back, KEY, again) == size && memcmp(text, again, size) == 0);
        EXPECT(back.exact_count == token.exact_count && back.others_count == token.others_count);
        EXPECT(back.map_version == 12 && back.seen == token.seen && back.floor == token.floor);
    }
    EXPECT(TOKEN_TEXT_MAX == 644);
}

TEST(the_empty_text_is_the_empty_token)
{
    struct token token = sample(2);
    EXPECT(token_parse(bytes_of_text(""), KEY, &token) == Q_OK);
    EXPECT(token.map_version == 0 && token.exact_count == 0);
    char text[TOKEN_TEXT_MAX];
    EXPECT(token_print(&token, KEY, text) == 0);
}

/* A client of raft keyspaces alone was given the empty text, and read what was older. */
TEST(a_token_of_a_raft_shard_alone_is_not_the_empty_one)
{
    struct token token = {0};
    struct token back;
    char text[TOKEN_TEXT_MAX];
    token_need(&token, 5, (struct dot){20, ORIGIN_RAFT});
    const size_t size = token_print(&token, KEY, text);
    EXPECT(size > 0 && token_parse(bytes_of(text, size), KEY, &back) == Q_OK);
    EXPECT(token_raft_time(&back, 5) == 20);
}

TEST(a_mangled_or_foreign_token_is_refused)
{
    const struct token token = sample(3);
    char text[TOKEN_TEXT_MAX + 1];
    const size_t size = token_print(&token, KEY, text);
    struct token back;
    EXPECT(token_parse(bytes_of(text, size), KEY + 1, &back) == Q_EPROTO);
    for (size_t i = 0; i < size; i++) {
        EXPECT(token_parse(bytes_of(text, i), KEY, &back) == (i == 0 ? Q_OK : Q_EPROTO));
        const char right = text[i];
        for (int letter = 0; letter < 256; letter++) { /* Of the last letter some bits are spare. */
            text[i] = (char)letter;
            EXPECT(text[i] == right || token_parse(bytes_of(text, size), KEY, &back) == Q_EPROTO);
        }
        text[i] = right;
    }
    memset(text, 'A', sizeof text);
    EXPECT(token_parse(bytes_of(text, TOKEN_TEXT_MAX), KEY, &back) == Q_EPROTO);
    EXPECT(token_parse(bytes_of(text, TOKEN_TEXT_MAX + 1), KEY, &back) == Q_EPROTO);
}

/* As a peer sends it, without a hash. */
static bool is_refused(const struct token *token)
{
    uint8_t bytes[TOKEN_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    token_encode(token, &w);
    REQUIRE(!w.failed);
    struct reader r = reader_of(bytes_of(bytes, writer_size(&w)));
    struct token back;
    token_decode(&r, &back);
    return !reader_is_done(&r);
}

TEST(entries_out_of_order_or_out_of_range_are_refused)
{
    struct token token = sample(TOKEN_EXACT_MAX + 2);
    EXPECT(!is_refused(&token));
    token.exact[1] = token.exact[0]; /* Twice. */
    EXPECT(is_refused(&token));
    token = sample(TOKEN_EXACT_MAX + 2);
    token.others[1].origin = token.others[0].origin;
    EXPECT(is_refused(&token));
    token = sample(3);
    token.floor = token.exact[1].dot.hlc;
    EXPECT(is_refused(&token));
    token = sample(3);
    token.seen = token.exact[0].dot.hlc;
    EXPECT(is_refused(&token));
    token = (struct token){.floor = 5, .seen = 4};
    EXPECT(is_refused(&token));
}

/* Their clocks may be anywhere, and nobody knows when all replicas have something. */
TEST(what_was_seen_of_raft_shards_stays_and_is_no_time_of_the_others)
{
    struct token token = {0};
    for (group_id shard = 1; shard <= 3 * TOKEN_EXACT_MAX; shard++) {
        token_need(&token, shard, (struct dot){1000 + shard, ORIGIN_RAFT});
        token_drop_stable(&token, 5000);
        for (group_id seen = 1; seen <= shard; seen++) {
            EXPECT(token_raft_time(&token, seen) >= 1000 + seen);
        }
    }
    EXPECT(token.floor == 5000 && token.seen == 5000);
    for (origin_id origin = 1; origin <= 3 * TOKEN_OTHERS_MAX; origin++) {
        token_need(&token, 500 + origin, (struct dot){6000 + origin, origin});
    }
    EXPECT(token_raft_time(&token, 3 * TOKEN_EXACT_MAX) >= 1000 + 3 * TOKEN_EXACT_MAX);
    EXPECT(token.floor > 5000 && token.seen == 6000 + 3 * TOKEN_OTHERS_MAX);
    EXPECT(!is_refused(&token));
    token_drop_raft(&token, TOKEN_ALL_SHARDS);
    EXPECT(token_raft_time(&token, 1) == 0 && token_is_kept(&token, 5000));
}
