/* core/cluster/prefix_rules: the list and its encoding, and where placements put its keys. */
#include "base/prng.h"
#include "harness/cluster_maps.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define TEXT_MAX 6

static struct cluster_map map;

/* Of three letters, so that texts often begin with each other. */
static struct bytes draw_text(struct prng *prng, size_t size_max, uint8_t *room)
{
    const size_t size = (size_t)prng_between(prng, 1, size_max);
    for (size_t i = 0; i < size; i++) {
        room[i] = (uint8_t)('a' + prng_below(prng, 3));
    }
    return bytes_of(room, size);
}

static void add_some(struct prng *prng, struct prefix_rules *rules)
{
    uint8_t room[TEXT_MAX];
    for (uint64_t left = prng_below(prng, 4); left > 0; left--) {
        REQUIRE(prefix_rules_add(rules, draw_text(prng, 3, room)));
    }
}

static bool decodes(struct bytes encoded, struct prefix_rules *out_rules)
{
    struct reader r = reader_of(encoded);
    prefix_rules_read(&r, out_rules);
    return reader_is_done(&r);
}

TEST(the_shortest_added_prefix_matches_also_after_encoding)
{
    for (uint64_t seed = 1; seed <= seeds_count(500, 50000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        uint8_t rooms[2][TEXT_MAX];
        const struct bytes key = draw_text(&prng, TEXT_MAX, rooms[0]);
        struct prefix_rules rules = {0};
        size_t shortest = 0;
        for (int i = 0; i < 8; i++) {
            const struct bytes prefix = draw_text(&prng, 4, rooms[1]);
            REQUIRE(prefix_rules_add(&rules, prefix));
            if (prefix.size <= (shortest > 0 ? shortest : key.size) &&
                memcmp(prefix.data, key.data, prefix.size) == 0) {
                shortest = prefix.size;
            }
        }
        uint8_t encoded[sizeof rules];
        struct writer w = writer_of(encoded, sizeof encoded);
        struct prefix_rules read;
        prefix_rules_write(&w, &rules);
        REQUIRE(decodes(bytes_of(encoded, writer_size(&w)), &read));
        REQUIRE(prefix_rules_equal(&rules, &read));
        EXPECT(prefix_rules_match(&read, key).size == shortest);
        REQUIRE(!decodes(bytes_of(encoded, writer_size(&w) - 1), &read));
    }
}

TEST(a_hash_tag_wins_over_a_prefix)
{
    struct prefix_rules rules = {0};
    REQUIRE(prefix_rules_add(&rules, bytes_of_text("job:")));
    EXPECT(prefix_rules_match(&rules, bytes_of_text("job:{1}")).size == 0);
    EXPECT(prefix_rules_match(&rules, bytes_of_text("job:{}1")).size == 4);
}

TEST(malformed_rules_and_those_past_a_limit_are_refused)
{
    struct prefix_rules rules;
    EXPECT(decodes(bytes_of("\4\0\1a\1b", 6), &rules));
    EXPECT(!decodes(bytes_of("\4\0\1b\1a", 6), &rules));
    EXPECT(!decodes(bytes_of("\5\0\1a\2ab", 7), &rules));
    EXPECT(!decodes(bytes_of("\2\0\2a", 4), &rules));
    EXPECT(!decodes(bytes_of("\2\0\1{", 4), &rules));
    EXPECT(!decodes(bytes_of("\2\0\1\n", 4), &rules));
    EXPECT(!decodes(bytes_of("\1\0\0", 3), &rules));
    rules = (struct prefix_rules){0};
    uint8_t text[PREFIX_SIZE_MAX + 1];
    memset(text, 'a', sizeof text);
    EXPECT(!prefix_rules_add(&rules, bytes_of(text, sizeof text)));
    for (int i = 0; i < 7; i++, text[0]++) {
        EXPECT(prefix_rules_add(&rules, bytes_of(text, PREFIX_SIZE_MAX)));
    }
    EXPECT(!prefix_rules_add(&rules, bytes_of(text, 62)));
    EXPECT(prefix_rules_add(&rules, bytes_of(text, 61)));
    EXPECT(rules.size == PREFIX_RULES_SIZE_MAX);
}

TEST(a_key_goes_with_its_prefix_to_a_shard_that_takes_its_slot)
{
    for (uint64_t seed = 1; seed <= seeds_count(200, 20000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct cluster_keyspace keyspace =
            maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, (uint16_t)prng_between(&prng, 1, 8));
        add_some(&prng, &keyspace.prefixes);
        struct placement before = maps_placement(&map, &keyspace);
        keyspace.shard_count = (uint16_t)prng_between(&prng, 1, 8);
        if (seed % 2 == 0) {
            keyspace.prefixes = (struct prefix_rules){0};
        }
        add_some(&prng, &keyspace.prefixes);
        struct placement after = maps_placement(&map, &keyspace);
        for (int i = 0; i < 100; i++) {
            uint8_t room[TEXT_MAX];
            const struct bytes key = draw_text(&prng, TEXT_MAX, room);
            const struct bytes prefix = prefix_rules_match(&keyspace.prefixes, key);
            const uint16_t slot = slot_of_key(key);
            bool takes[8] = {false};
            REQUIRE(placement_point_of_key(&after, key) ==
                    (prefix.size > 0 ? slot_of_key(prefix) : slot));
            placement_takers(&before, &after, placement_index_of_key(&before, key), slot,
                             (uint16_t)(slot + 1), takes);
            EXPECT(takes[placement_index_of_key(&after, key)]);
        }
        maps_placement_free(&before);
        maps_placement_free(&after);
    }
}
