/* sim/check/maps: whose cluster map is right, by what group 0 has committed. */
#include "base/os/heap.h"
#include "core/cluster/change/change.h"
#include "db/request.h"
#include "harness/test.h"
#include "sim/check/maps.h"

#define SLOTS 16

struct fixture {
    struct violation violation;
    struct map_book book;
    struct raft raft;
    struct raft_entry slots[SLOTS];
    uint8_t *payloads[SLOTS]; /* Owned. */
    size_t payload_count;
    raft_term term;            /* Of the next entry, less 1. */
    bool lacks_quorum;         /* Entries stay uncommitted. */
    struct cluster_map *first; /* Owned. */
};

static void setup(struct fixture *fixture)
{
    *fixture = (struct fixture){.first = heap_alloc(sizeof *fixture->first)};
    map_book_init(&fixture->book, &fixture->violation);
    raft_log_init(&fixture->raft.log, fixture->slots, SLOTS);
    struct cluster_genesis genesis = {.version = 1, .cluster_id = 7, .list = {.count = 3}};
    for (size_t i = 0; i < 3; i++) {
        const char address[] = {'n', (char)('1' + i), ':', '1', '\0'};
        (void)cluster_address_set(&genesis.list.addresses[i], bytes_of_text(address));
        genesis.nonces[i] = i + 1;
    }
    cluster_map_from_genesis(fixture->first, &genesis, 4, 3);
}

static void teardown(struct fixture *fixture)
{
    map_book_deinit(&fixture->book);
    for (size_t i = 0; i < fixture->payload_count; i++) {
        heap_free(fixture->payloads[i]);
    }
    heap_free(fixture->first);
}

static void commit(struct fixture *fixture, enum op op, struct bytes argument)
{
    const struct request request = {.op = op, .args = &argument, .arg_count = 1};
    const size_t size = request_encoded_size(&request);
    uint8_t *payload = heap_alloc_raw(size);
    fixture->payloads[fixture->payload_count++] = payload;
    struct writer w = writer_of(payload, size);
    request_encode(&request, &w);
    const struct raft_entry entry = {
        .term = fixture->term + 1, .kind = RAFT_ENTRY_COMMAND, .payload = bytes_of(payload, size)};
    raft_log_append(&fixture->raft.log, &entry);
    if (!fixture->lacks_quorum) {
        fixture->raft.commit_index = fixture->raft.log.last_index;
    }
    map_book_follow(&fixture->book, &fixture->raft, NULL);
}

static void commit_first(struct fixture *fixture)
{
    uint8_t *encoded = heap_alloc_raw(CLUSTER_MAP_ENCODED_MAX);
    struct writer w = writer_of(encoded, CLUSTER_MAP_ENCODED_MAX);
    cluster_map_delta(fixture->first, 0, &w);
    commit(fixture, OP_MAP_FOUND, bytes_of(encoded, writer_size(&w)));
    heap_free(encoded);
}

static struct cluster_command drain_of(const struct cluster_map *map, node_id id)
{
    return (struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                    .made_for = cluster_map_node(map, id)->changed,
                                    .node = {.id = id, .state = CLUSTER_NODE_DRAINING}};
}

static void commit_command(struct fixture *fixture, const struct cluster_command *command)
{
    uint8_t encoded[4096];
    struct writer w = writer_of(encoded, sizeof encoded);
    cluster_command_write(&w, command);
    commit(fixture, OP_MAP_CHANGE, bytes_of(encoded, writer_size(&w)));
}

/* The map that a drain of that node makes of the first. */
static struct cluster_map *drained(const struct fixture *fixture, node_id id)
{
    struct cluster_map *map = heap_alloc(sizeof *map);
    cluster_map_copy(map, fixture->first);
    map->keyspaces[0].replication = 2;
    const struct cluster_command command = drain_of(map, id);
    struct cluster_answer answer;
    (void)cluster_map_apply(map, &command, &answer);
    return map;
}

TEST(maps_that_group_0_made_are_right_before_and_after_it_is_known)
{
    struct fixture fixture;
    setup(&fixture);
    fixture.first->keyspaces[0].replication = 2;
    struct cluster_map *second = drained(&fixture, 3);
    REQUIRE(second->version == 2);
    uint64_t least = 0;
    check_map(&fixture.book, 1, fixture.first, 5, &least);
    commit_first(&fixture);
    check_map(&fixture.book, 1, second, 5, &least);
    const struct cluster_command command = drain_of(fixture.first, 3);
    commit_command(&fixture, &command);
    uint64_t other = 0;
    check_map(&fixture.book, 2, second, 5, &other);
    check_maps_committed(&fixture.book);
    EXPECT(!fixture.violation.found && least == 2 && fixture.book.map->version == 2);
    heap_free(second);
    teardown(&fixture);
}

TEST(a_map_that_differs_from_what_group_0_made_is_found)
{
    struct fixture fixture;
    setup(&fixture);
    fixture.first->keyspaces[0].replication = 2;
    struct cluster_map *wrong = drained(&fixture, 2);
    commit_first(&fixture);
    uint64_t least = 0;
    check_map(&fixture.book, 1, wrong, 5, &least);
    EXPECT(!fixture.violation.found);
    check_maps_committed(&fixture.book);
    EXPECT(fixture.violation.found); /* Group 0 has made no version 2 at all. */
    fixture.violation.found = false;
    const struct cluster_command command = drain_of(fixture.first, 3);
    commit_command(&fixture, &command);
    EXPECT(fixture.violation.found);
    heap_free(wrong);
    teardown(&fixture);
}

TEST(a_map_that_goes_back_is_found)
{
    struct fixture fixture;
    setup(&fixture);
    uint64_t least = 2;
    check_map(&fixture.book, 1, fixture.first, 5, &least);
    EXPECT(fixture.violation.found);
    teardown(&fixture);
}

TEST(two_owners_of_a_key_by_one_version_are_found)
{
    struct fixture fixture;
    setup(&fixture);
    uint64_t one = 0;
    uint64_t two = 0;
    check_map(&fixture.book, 1, fixture.first, 5, &one);
    EXPECT(!fixture.violation.found);
    check_map(&fixture.book, 2, fixture.first, 6, &two);
    EXPECT(fixture.violation.found);
    teardown(&fixture);
}

TEST(entries_that_were_committed_and_compacted_unseen_are_applied)
{
    struct fixture fixture;
    setup(&fixture);
    fixture.first->keyspaces[0].replication = 2;
    commit_first(&fixture);
    fixture.lacks_quorum = true;
    const struct cluster_command replaced = drain_of(fixture.first, 2);
    commit_command(&fixture, &replaced);
    raft_log_truncate_after(&fixture.raft.log, 1);
    fixture.term++;
    const struct cluster_command command = drain_of(fixture.first, 3);
    commit_command(&fixture, &command);
    commit_command(&fixture, &command); /* Refused: it is outdated by then. */
    EXPECT(fixture.book.map->version == 1);

    raft_log_compact(&fixture.raft.log, 3);
    map_book_follow(&fixture.book, &fixture.raft, NULL);
    EXPECT(fixture.book.applied == 3 && fixture.book.pending_count == 0);
    struct cluster_map *second = drained(&fixture, 3);
    uint64_t least = 0;
    check_map(&fixture.book, 1, second, 5, &least);
    check_maps_committed(&fixture.book);
    EXPECT(!fixture.violation.found && fixture.book.map->version == 2);
    heap_free(second);
    teardown(&fixture);
}
