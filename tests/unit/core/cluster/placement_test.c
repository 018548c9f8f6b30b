/* core/cluster/placement: every key has one shard, the tables are even, and what a change moves. */
#include "base/hash.h"
#include "harness/cluster_maps.h"
#include "harness/moved_keys.h"
#include "harness/test.h"

#include <stdio.h>
#include <stdlib.h>

static struct cluster_map map;

/* Numbers of shards that are looked at, each with the next one. */
static const uint16_t counts[] = {1, 2, 3, 5, 8, 15, 16, 17, 31, 64, 99, 100, 127};
#define COUNTS (sizeof counts / sizeof counts[0])

/* Ring: exact shares in points; slots likewise. */
static void shares_of(const struct placement *placement, uint64_t *out_shares)
{
    memset(out_shares, 0, placement->shard_count * sizeof out_shares[0]);
    for (size_t i = 0; i < placement->count; i++) {
        const struct placement_range range = placement_range(placement, i);
        out_shares[placement->points[i].index] += range.last - range.first + 1;
    }
}

/* The ranges of a table in order, without gap or overlap, and the router agrees at their ends. */
static void require_partition(const struct placement *placement, uint64_t points)
{
    uint64_t next = 0;
    for (size_t i = 0; i < placement->count; i++) {
        const struct placement_range range = placement_range(placement, i);
        REQUIRE(range.first == next && range.last >= range.first);
        REQUIRE(placement_of_point(placement, range.first) == range.group);
        REQUIRE(placement_of_point(placement, range.last) == range.group);
        REQUIRE(i == 0 || range.group != placement_range(placement, i - 1).group ||
                range.group == 0);
        next = range.last + 1;
    }
    REQUIRE(next == points);
}

static uint32_t moved_between(struct cluster_keyspace keyspace, uint16_t before, uint16_t after)
{
    keyspace.shard_count = before;
    struct placement left = maps_placement(&map, &keyspace);
    keyspace.shard_count = after;
    struct placement right = maps_placement(&map, &keyspace);
    uint32_t moved = 0;
    REQUIRE(placement_moved(&left, &right, &moved));
    maps_placement_free(&left);
    maps_placement_free(&right);
    return moved;
}

TEST(the_first_slots_are_contiguous_and_equal)
{
    maps_init(&map, 3, 0, 16, 3);
    struct placement placement = maps_placement(&map, &map.keyspaces[0]);
    EXPECT(placement.count == 16);
    require_partition(&placement, SLOT_COUNT);
    for (size_t i = 0; i < 16; i++) {
        const struct placement_range range = placement_range(&placement, i);
        EXPECT(range.first == i * 1024 && range.last == i * 1024 + 1023);
        EXPECT(range.group == CLUSTER_GROUP_FIRST + i);
    }
    EXPECT(placement_of_key(&placement, bytes_of_text("foo")) ==
           CLUSTER_GROUP_FIRST + slot_of_key(bytes_of_text("foo")) / 1024);
    maps_placement_free(&placement);
}

TEST(slots_that_do_not_divide_differ_by_one)
{
    maps_init(&map, 1, 0, 7, 1);
    struct placement placement = maps_placement(&map, &map.keyspaces[0]);
    uint64_t shares[7];
    shares_of(&placement, shares);
    for (size_t i = 0; i < 7; i++) {
        EXPECT(shares[i] == (i < SLOT_COUNT % 7 ? 2341 : 2340));
    }
    maps_placement_free(&placement);
}

static void require_even_slots(const struct placement *placement)
{
    static uint64_t shares[CLUSTER_SHARDS_MAX];
    const size_t shards = placement->shard_count;
    shares_of(placement, shares);
    for (size_t i = 0; i < shards; i++) {
        REQUIRE(shares[i] == SLOT_COUNT / shards + (i < SLOT_COUNT % shards));
    }
}

TEST(slots_stay_even_and_move_the_least_whatever_the_number_of_shards)
{
    maps_init(&map, 1, 0, 4, 1);
    struct cluster_keyspace keyspace = map.keyspaces[0];
    const uint16_t firsts[] = {1, 3, 16, 100};
    for (size_t f = 0; f < 4; f++) {
        keyspace.first_count = firsts[f];
        for (size_t c = 0; c < COUNTS; c++) {
            const uint16_t shards = counts[c];
            keyspace.shard_count = shards;
            struct placement placement = maps_placement(&map, &keyspace);
            require_even_slots(&placement);
            require_partition(&placement, SLOT_COUNT);
            maps_placement_free(&placement);
            const uint32_t moved = moved_between(keyspace, shards, (uint16_t)(shards + 1));
            EXPECT(moved <= placement_moved_least(shards, (uint16_t)(shards + 1)));
            EXPECT(moved == moved_between(keyspace, (uint16_t)(shards + 1), shards));
        }
    }
    keyspace.first_count = 16;
    EXPECT(moved_between(keyspace, 16, 32) == 500000);
    EXPECT(moved_between(keyspace, 32, 16) == 500000);
}

static uint16_t even_share(size_t shards, size_t index)
{
    return (uint16_t)(SLOT_COUNT / shards + (index < SLOT_COUNT % shards));
}

static void remove_last_shard(size_t shards, uint16_t owners[SLOT_COUNT])
{
    size_t slot = 0;
    for (size_t i = 0; i < shards - 1; i++) {
        for (int lacks = even_share(shards - 1, i) - even_share(shards, i); lacks > 0; slot++) {
            if (owners[slot] == shards - 1) {
                owners[slot] = (uint16_t)i;
                lacks--;
            }
        }
    }
}

/* The definition, slot by slot. Stored keys lie where it says, so it can never change. */
static void define_owners(size_t shards, size_t wanted, uint16_t owners[SLOT_COUNT])
{
    for (size_t i = 0, slot = 0; i < shards; i++) {
        for (size_t left = even_share(shards, i); left > 0; left--) {
            owners[slot++] = (uint16_t)i;
        }
    }
    for (; shards < wanted; shards++) {
        uint16_t seen[CLUSTER_SHARDS_MAX] = {0};
        for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
            if (++seen[owners[slot]] > even_share(shards + 1, owners[slot])) {
                owners[slot] = (uint16_t)shards;
            }
        }
    }
    for (; shards > wanted; shards--) {
        remove_last_shard(shards, owners);
    }
}

static uint32_t index_of_slot(const struct placement *placement, size_t slot)
{
    return placement->points[placement_place_of(placement, slot)].index;
}

TEST(tables_of_slots_and_their_blends_agree_with_the_definition)
{
    static const uint16_t shapes[][3] = {{1, 1, 2},   {1, 7, 16}, {3, 2, 5},      {16, 16, 3},
                                         {16, 17, 1}, {7, 40, 9}, {100, 31, 200}, {300, 299, 310}};
    static uint16_t owners[2][SLOT_COUNT];
    static struct placement_point memory[SLOT_COUNT];
    maps_init(&map, 1, 0, 4, 1);
    struct cluster_keyspace keyspace = map.keyspaces[0];
    for (size_t i = 0; i < sizeof shapes / sizeof shapes[0]; i++) {
        struct placement tables[2];
        keyspace.first_count = shapes[i][0];
        for (size_t side = 0; side < 2; side++) {
            keyspace.shard_count = shapes[i][1 + side];
            tables[side] = maps_placement(&map, &keyspace);
            define_owners(keyspace.first_count, keyspace.shard_count, owners[side]);
        }
        uint16_t passed[CLUSTER_SHARDS_MAX];
        for (size_t shard = 0; shard < CLUSTER_SHARDS_MAX; shard++) {
            passed[shard] = (uint16_t)((i + shard) * 5003 % (SLOT_COUNT + 1));
        }
        EXPECT(tables[0].count >= shapes[i][1] && tables[1].count >= shapes[i][2]);
        struct placement blend;
        placement_blend(&blend, &tables[0], &tables[1], passed, memory);
        for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
            REQUIRE(index_of_slot(&tables[0], slot) == owners[0][slot]);
            REQUIRE(index_of_slot(&tables[1], slot) == owners[1][slot]);
            REQUIRE(index_of_slot(&blend, slot) == owners[slot < passed[owners[0][slot]]][slot]);
        }
        maps_placement_free(&tables[0]);
        maps_placement_free(&tables[1]);
    }
}

TEST(all_4096_shards_have_slots)
{
    maps_init(&map, 3, 0, CLUSTER_SHARDS_MAX, 1);
    struct placement placement = maps_placement(&map, &map.keyspaces[0]);
    EXPECT(placement.count == CLUSTER_SHARDS_MAX);
    require_partition(&placement, SLOT_COUNT);
    maps_placement_free(&placement);
    struct cluster_keyspace keyspace = map.keyspaces[0];
    keyspace.first_count = 1;
    placement = maps_placement(&map, &keyspace);
    uint64_t shares[CLUSTER_SHARDS_MAX];
    shares_of(&placement, shares);
    for (size_t i = 0; i < CLUSTER_SHARDS_MAX; i++) {
        EXPECT(shares[i] == 4);
    }
    maps_placement_free(&placement);
}

static void require_even_ring(const struct placement *placement)
{
    static uint64_t shares[CLUSTER_SHARDS_MAX];
    shares_of(placement, shares);
    const uint64_t even = PLACEMENT_RING_SIZE / placement->shard_count;
    for (size_t i = 0; i < placement->shard_count; i++) {
        REQUIRE(shares[i] > even - even / 10 && shares[i] < even + even / 10);
    }
}

/* Every stretch of a shard that was there before lies inside one that it had. */
static void require_only_new_takes(const struct placement *before, const struct placement *after)
{
    for (size_t i = 0; i < after->count; i++) {
        const struct placement_range range = placement_range(after, i);
        size_t j = 0;
        while (placement_range(before, j).last < range.first) {
            j++;
        }
        REQUIRE(after->points[i].index == before->shard_count ||
                (before->points[j].index == after->points[i].index &&
                 placement_range(before, j).last >= range.last));
    }
}

TEST(a_ring_is_even_and_a_new_shard_takes_its_share_and_nothing_else_moves)
{
    maps_init(&map, 1, 0, 1, 1);
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_RING, 1);
    for (size_t c = 0; c < COUNTS; c++) {
        const uint16_t shards = counts[c];
        keyspace.shard_count = shards;
        struct placement before = maps_placement(&map, &keyspace);
        keyspace.shard_count = (uint16_t)(shards + 1);
        struct placement after = maps_placement(&map, &keyspace);
        require_partition(&before, PLACEMENT_RING_SIZE);
        require_even_ring(&before);
        require_only_new_takes(&before, &after);
        uint32_t moved = 0;
        EXPECT(placement_moved(&before, &after, &moved));
        const uint32_t least = placement_moved_least(shards, keyspace.shard_count);
        EXPECT(moved <= least && moved + 2 >= least);
        maps_placement_free(&before);
        maps_placement_free(&after);
    }
}

TEST(the_largest_rings_are_even)
{
    maps_init(&map, 1, 0, 1, 1);
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_RING, 1024);
    struct placement placement = maps_placement(&map, &keyspace);
    require_partition(&placement, PLACEMENT_RING_SIZE);
    require_even_ring(&placement);
    maps_placement_free(&placement);
    keyspace.shard_count = CLUSTER_SHARDS_MAX;
    EXPECT(!placement_fits(&keyspace)); /* 64 tokens each are too many. */
    keyspace.virtual_nodes = 16;
    EXPECT(placement_fits(&keyspace));
    placement = maps_placement(&map, &keyspace);
    require_partition(&placement, PLACEMENT_RING_SIZE);
    maps_placement_free(&placement);
    keyspace.virtual_nodes = 17;
    EXPECT(!placement_fits(&keyspace));
    keyspace.shard_count = 64;
    keyspace.virtual_nodes = PLACEMENT_VIRTUAL_NODES_MAX;
    EXPECT(placement_fits(&keyspace));
    keyspace.virtual_nodes++;
    keyspace.shard_count = 1;
    EXPECT(!placement_fits(&keyspace));
}

/* Counts what really moves, key by key, against what was said before. */
static void require_foretold(struct cluster_keyspace keyspace, uint16_t before, uint16_t after)
{
    enum { KEYS = 20000 };
    keyspace.shard_count = before;
    struct placement left = maps_placement(&map, &keyspace);
    keyspace.shard_count = after;
    struct placement right = maps_placement(&map, &keyspace);
    uint64_t moved = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        char key[24];
        (void)snprintf(key, sizeof key, "key-%u", i);
        const uint64_t from = placement_point_of_key(&left, bytes_of_text(key));
        const uint64_t to = placement_point_of_key(&right, bytes_of_text(key));
        moved += placement_of_point(&left, from) != placement_of_point(&right, to);
    }
    uint32_t said = 0;
    REQUIRE(placement_moved(&left, &right, &said));
    const uint64_t counted = moved * 1000000 / KEYS;
    REQUIRE(counted < said + 15000u && said < counted + 15000u);
    maps_placement_free(&left);
    maps_placement_free(&right);
}

TEST(what_moves_is_what_was_foretold)
{
    maps_init(&map, 1, 0, 1, 1);
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 40);
    keyspace.id = maps_add_keyspace(&map, keyspace, NULL);
    EXPECT(moved_between(keyspace, 16, 17) == 1000000 - 1000000 / 17);
    EXPECT(moved_between(keyspace, 16, 32) == 500000);
    EXPECT(moved_between(keyspace, 32, 16) == 500000);
    EXPECT(moved_between(keyspace, 2, 3) == 666667);
    EXPECT(moved_between(keyspace, 5, 5) == 0);
    require_foretold(keyspace, 2, 3);
    require_foretold(keyspace, 16, 24);
    require_foretold(keyspace, 40, 7);
    keyspace = maps_keyspace(2, CLUSTER_PLACEMENT_RING, 40);
    keyspace.id = maps_add_keyspace(&map, keyspace, NULL);
    require_foretold(keyspace, 2, 3);
    require_foretold(keyspace, 40, 7);
    keyspace = maps_keyspace(3, CLUSTER_PLACEMENT_SLOTS, 40);
    keyspace.id = maps_add_keyspace(&map, keyspace, NULL);
    require_foretold(keyspace, 2, 3);
    require_foretold(keyspace, 40, 7);
}

TEST(mod_is_the_hash_modulo_the_shards)
{
    maps_init(&map, 1, 0, 1, 1);
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 5);
    keyspace.id = maps_add_keyspace(&map, keyspace, NULL);
    struct placement placement = maps_placement(&map, &keyspace);
    require_partition(&placement, 5);
    uint32_t keys[5] = {0};
    const group_id first = placement_of_point(&placement, 0);
    for (unsigned i = 0; i < 5000; i++) {
        char key[24];
        (void)snprintf(key, sizeof key, "%u", i);
        const uint64_t point = placement_point_of_key(&placement, bytes_of_text(key));
        EXPECT(point == hash_bytes(bytes_of_text(key)) % 5);
        EXPECT(placement_of_key(&placement, bytes_of_text(key)) == first + point);
        keys[point]++;
    }
    for (size_t i = 0; i < 5; i++) {
        EXPECT(keys[i] > 850 && keys[i] < 1150);
    }
    maps_placement_free(&placement);
}

TEST(keys_with_one_tag_are_together_but_in_ranges)
{
    maps_init(&map, 1, 0, 16, 1);
    const enum cluster_placement kinds[] = {CLUSTER_PLACEMENT_SLOTS, CLUSTER_PLACEMENT_RING,
                                            CLUSTER_PLACEMENT_MOD};
    for (size_t i = 0; i < 3; i++) {
        const struct cluster_keyspace keyspace = maps_keyspace(1, kinds[i], 16);
        struct placement placement = maps_placement(&map, &keyspace);
        EXPECT(placement_point_of_key(&placement, bytes_of_text("{a}1")) ==
               placement_point_of_key(&placement, bytes_of_text("x{a}2")));
        EXPECT(placement_point_of_key(&placement, bytes_of_text("{a}1")) ==
               placement_point_of_key(&placement, bytes_of_text("a")));
        EXPECT(placement_point_of_key(&placement, bytes_of_text("{}1")) !=
               placement_point_of_key(&placement, bytes_of_text("{}2")));
        maps_placement_free(&placement);
    }
}

TEST(ranges_are_cut_at_their_split_points)
{
    maps_init(&map, 1, 0, 1, 1);
    const struct cluster_split splits[] = {maps_split("b"), maps_split("ba"), maps_split("c\xff")};
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_RANGES, 4);
    keyspace.id = maps_add_keyspace(&map, keyspace, splits);
    struct placement placement = maps_placement(&map, &keyspace);
    require_partition(&placement, 4);
    const group_id first = placement_of_point(&placement, 0);
    const struct {
        const char *key;
        group_id shard;
    } cases[] = {{"", 0},    {"a", 0}, {"azzzz", 0},     {"b", 1},     {"b`", 1},       {"ba", 2},
                 {"baa", 2}, {"c", 2}, {"c\xfe\xff", 2}, {"c\xff", 3}, {"\xff\xff", 3}, {"{a}", 3}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        EXPECT(placement_of_key(&placement, bytes_of_text(cases[i].key)) == first + cases[i].shard);
    }
    EXPECT(placement_range(&placement, 0).lower.size == 0);
    EXPECT(bytes_equal(placement_range(&placement, 0).upper, bytes_of_text("b")));
    EXPECT(bytes_equal(placement_range(&placement, 3).lower, bytes_of_text("c\xff")));
    EXPECT(placement_range(&placement, 3).upper.size == 0);
    uint32_t moved = 0;
    EXPECT(!placement_moved(&placement, &placement, &moved));
    maps_placement_free(&placement);
    /* A range that the map does not have cannot be made up. */
    keyspace.shard_count = 5;
    void *memory = malloc(placement_size(&keyspace));
    EXPECT(memory != NULL && !placement_build(&placement, &map, &keyspace, memory));
    free(memory);
}

TEST(full_replication_is_one_shard)
{
    maps_init(&map, 5, 0, 1, 1);
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_FULL, 1);
    keyspace.replication = CLUSTER_RF_ALL;
    keyspace.id = maps_add_keyspace(&map, keyspace, NULL);
    struct placement placement = maps_placement(&map, &keyspace);
    require_partition(&placement, 1);
    const group_id group = placement_of_key(&placement, bytes_of_text("any"));
    EXPECT(cluster_map_shard(&map, group)->replicas.count == 5);
    maps_placement_free(&placement);
    keyspace.shard_count = 2;
    EXPECT(!placement_fits(&keyspace));
}

TEST(descriptions_that_do_not_fit_their_kind_are_refused)
{
    struct cluster_keyspace keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 1);
    EXPECT(placement_fits(&keyspace));
    keyspace.shard_count = 0;
    EXPECT(!placement_fits(&keyspace));
    keyspace.shard_count = CLUSTER_SHARDS_MAX;
    EXPECT(placement_fits(&keyspace));
    keyspace.shard_count = CLUSTER_SHARDS_MAX + 1;
    EXPECT(!placement_fits(&keyspace));
    keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 1);
    keyspace.first_count = 0;
    EXPECT(!placement_fits(&keyspace));
    keyspace.first_count = CLUSTER_SHARDS_MAX + 1;
    EXPECT(!placement_fits(&keyspace));
    keyspace.first_count = CLUSTER_SHARDS_MAX;
    EXPECT(placement_fits(&keyspace));
    keyspace.virtual_nodes = 1;
    EXPECT(!placement_fits(&keyspace));
    keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_RING, 1);
    keyspace.virtual_nodes = 0;
    EXPECT(!placement_fits(&keyspace));
    keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_MOD, 1);
    keyspace.first_count = 1;
    EXPECT(!placement_fits(&keyspace));
}

/* Returns how many pairs of an old and a new shard may share keys. */
static size_t check_takers(const struct placement *before, const struct placement *after)
{
    bool takes[8][8] = {{false}};
    size_t pair_count = 0;
    for (uint32_t i = 0; i < before->shard_count; i++) {
        placement_takers(before, after, i, 0, SLOT_COUNT, takes[i]);
        for (size_t j = 0; j < after->shard_count; j++) {
            pair_count += takes[i][j];
        }
    }
    for (uint64_t n = 0; n < 5000; n++) {
        const uint64_t word = hash_bytes(bytes_of(&n, sizeof n));
        const struct bytes key = bytes_of(&word, sizeof word);
        REQUIRE(takes[placement_index_of_key(before, key)][placement_index_of_key(after, key)]);
    }
    return pair_count;
}

/* Each shard has one letter: its label, or the first key of its range. */
static size_t check_letters(enum cluster_placement kind, const char *before, const char *after)
{
    const char *letters[] = {before, after};
    struct placement placements[2];
    for (size_t i = 0; i < 2; i++) {
        struct cluster_keyspace keyspace = maps_keyspace(1, kind, (uint16_t)strlen(letters[i]));
        keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
        struct cluster_split splits[8] = {0};
        for (size_t j = 0; j < keyspace.shard_count; j++) {
            splits[j] = maps_split((const char[]){letters[i][j], '\0'});
            splits[j].size = letters[i][j] != ' ';
        }
        placement_build_alone(&placements[i], &keyspace, splits, malloc(placement_size(&keyspace)));
    }
    const size_t pair_count = check_takers(&placements[0], &placements[1]);
    free(placements[0].points);
    free(placements[1].points);
    return pair_count;
}

TEST(the_takers_of_a_shard_get_all_its_keys_and_are_few)
{
    EXPECT(check_letters(CLUSTER_PLACEMENT_RENDEZVOUS, "abcd", "abcde") == 4 + 4);
    EXPECT(check_letters(CLUSTER_PLACEMENT_RENDEZVOUS, "abcd", "acd") == 3 + 3);
    EXPECT(check_letters(CLUSTER_PLACEMENT_RENDEZVOUS, "abc", "dca") == 2 + 3 + 2);
    EXPECT(check_letters(CLUSTER_PLACEMENT_RANGES, " hq", " hqd") == 4);
    EXPECT(check_letters(CLUSTER_PLACEMENT_RANGES, " hq", " dm") == 5);
}
