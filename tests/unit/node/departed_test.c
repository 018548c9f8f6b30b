/* Origins that have left a leaderless shard: more of them than V has room for (departed.h). */
#include "harness/loose_world.h"
#include "harness/node_inside.h"

#include <stdio.h>

#define PATIENCE_MS 20000
#define FIRST_ID    100 /* Of nodes that had a replica once. */

static struct leaderless_replica *copy_now(void)
{
    return groups_leaderless(loose_node(1)->groups, loose_shard());
}

/* As if a peer had sent it. */
static void write_of(origin_id origin, const char *key)
{
    struct leaderless_replica *replica = copy_now();
    struct node *node = loose_node(1);
    hlc_time time = 0;
    for (int i = 0; i < PATIENCE_MS && !leaderless_clock_stamp(node->leaderless, 0, &time); i++) {
        root_step(&world);
    }
    uint8_t bytes[512];
    struct writer w = writer_of(bytes, sizeof bytes);
    const struct leaderless_record record = {
        .version = {.dot = {time, origin}},
        .key = bytes_of_text(key),
        .value = bytes_of_text("x"),
    };
    leaderless_record_encode(&record, &w);
    REQUIRE(!w.failed && time > 0);
    struct payload *payload = payload_new(writer_size(&w));
    memcpy(payload->data, bytes, payload->size);
    const struct origin_range range = {.origin = origin, .until = time, .count = 1};
    const struct origin_operation operation = {time, payload_bytes(payload)};
    size_t new = 0;
    REQUIRE(leaderless_add_origin(&replica->core, origin, 0) != NULL);
    leaderless_make_stream_room(replica, origin, 1);
    REQUIRE(leaderless_take(&replica->core, &node->leaderless->clock.stamps,
                            leaderless_clock_now_ms(node->leaderless), &range, &operation,
                            &new) == LEADERLESS_TAKEN);
    leaderless_note_write(node->leaderless, time);
    leaderless_log_append(replica, LEADERLESS_ENTRY_WRITE, payload, NULL);
}

static void wait_until_forgotten(void)
{
    for (int i = 0; i < PATIENCE_MS && copy_now()->core.applied.count > 1; i++) {
        root_step(&world);
    }
    REQUIRE(copy_now()->core.applied.count == 1);
}

/* What it forgot while it ran, it has to forget while it reads its log again. */
TEST(a_log_may_tell_of_more_origins_than_there_is_room_for)
{
    loose_open(1, 1, 1);
    char key[16];
    for (origin_id i = 0; i < VECTOR_MAX + 8; i++) {
        (void)snprintf(key, sizeof key, "k%u", i);
        write_of(FIRST_ID + i, key);
        if (i % 8 == 7) {
            wait_until_forgotten();
        }
    }
    REQUIRE(copy_now()->released == 0); /* All is in the log on disk still. */
    world_crash(&world, 1, 0);
    root_start(&world, 1);
    root_run_for(&world, 2000);
    EXPECT(loose_holds(1, LEVEL_ONE, "k0", "x") && loose_holds(1, LEVEL_ONE, key, "x"));
    wait_until_forgotten();
    loose_close();
}

TEST(a_log_may_hold_state_transfers_of_more_origins_than_there_is_room_for)
{
    loose_open(1, 1, 1);
    struct vector to = {.count = 1};
    for (origin_id i = 0; i < VECTOR_MAX + 8; i++) {
        wait_until_forgotten();
        to.entries[0].origin = FIRST_ID + i;
        while (!leaderless_clock_stamp(loose_node(1)->leaderless, 0, &to.entries[0].hlc)) {
            root_step(&world);
        }
        leaderless_note_write(loose_node(1)->leaderless, to.entries[0].hlc);
        leaderless_log_jump(copy_now(), &to);
        while (copy_now()->machine.meta.applied_index < copy_now()->last) {
            root_step(&world);
        }
    }
    REQUIRE(copy_now()->released == 0 && copy_now()->core.applied.floor < to.entries[0].hlc);
    const group_id group = loose_shard();
    world_crash(&world, 1, 0);
    root_start(&world, 1);
    EXPECT(vector_covers(&groups_leaderless(loose_node(1)->groups, group)->core.applied,
                         to.entries[0]));
    loose_close();
}
