/* The change feed of a Raft shard. */
#include "node/context/change_page.h"
#include "node/groups/changes.h"
#include "unit/node/router/caller.h"

#include <stdio.h>

#define EXPIRING_KEYS 40

/* Each entry removes one expired key, so each of these changes has a version of its own. */
TEST(a_key_that_expires_in_the_entry_of_a_transaction_has_the_version_of_that_entry)
{
    struct world world;
    world_prepare(&world, 3);
    world.options.shard_count = 2;
    world.options.purge_max = 1;
    world.dials = true;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    world_run_for(&world, 2000);
    const uint64_t due_ms = world_wall(&world.places[1]) + 1000;
    for (int i = 0; i < EXPIRING_KEYS; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "SET {a}%d v PXAT %llu", i, (unsigned long long)due_ms);
        REQUIRE(node_says(&world, 1, line, "OK"));
    }
    world_run_for(&world, due_ms + 1 - world_wall(&world.places[1]));
    REQUIRE(node_says(&world, 1, "MSET a 1 b 1", "OK"));
    world_run_for(&world, 5000);

    const struct bytes prefix = bytes_of_text("{a}");
    struct answer answer = {
        .request.only_group = node_group_of_key(world.places[1].node->ctx, KEYSPACE_NONE, prefix)};
    answer_ask(
        &world, 1, &answer,
        (struct request){.op = OP_CHANGES, .a = 1, .b = 1000, .args = &prefix, .arg_count = 1}, 0);
    answer_wait(&world, &answer);
    struct change_page page;
    struct bytes error;
    REQUIRE(change_page_read(buf_bytes(&answer.reply), &page, &error));
    EXPECT(page.count == (size_t)2 * EXPIRING_KEYS);
    struct reader r = reader_of(page.events);
    struct change_event event;
    for (hlc_time last = 0; change_event_read(&r, &event); last = event.version.hlc) {
        EXPECT(event.version.hlc > last);
    }
    answer_deinit(&answer);
    world_close(&world);
}

TEST(the_remembered_changes_fill_the_memory_that_they_may_take)
{
    enum { MEMORY_SIZE = 1024 * 1024, RECORD_HEAD_SIZE = 29 };
    static const uint8_t key[5000];
    static const size_t key_sizes[] = {20, sizeof key};
    struct world world;
    world_prepare(&world, 1);
    world.options.changes_bytes_max = MEMORY_SIZE;
    world_start(&world, 1);
    struct groups *groups = world.places[1].node->groups;
    struct changes changes;
    changes_init(&changes);
    for (size_t i = 0; i < sizeof key_sizes / sizeof key_sizes[0]; i++) {
        const size_t fitting = MEMORY_SIZE / (RECORD_HEAD_SIZE + key_sizes[i]);
        struct recent_change change = {.op = OP_SET, .key = bytes_of(key, key_sizes[i])};
        changes_clear(groups, &changes);
        for (change.index = 1; change.index <= 2 * fitting; change.index++) {
            changes_add(groups, &changes, &change);
        }
        const uint64_t remembered = changes.last + 1 - changes.first;
        EXPECT(remembered <= fitting && remembered >= fitting * 9 / 10);
    }
    changes_clear(groups, &changes);
    world_close(&world);
}
