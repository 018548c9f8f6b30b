/* A committed entry that a replica cannot decode stops its node instead of being skipped. */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"

#include <string.h>

static struct world world;

/* Appends an entry at the leader, as a newer program would. */
static void propose_bytes(node_id leader, struct bytes bytes)
{
    struct replica *replica = groups_replica(world.places[leader].node->groups, GROUP_FIRST);
    struct payload *payload = payload_new(bytes.size);
    memcpy(payload->data, bytes.data, bytes.size);
    replica_make_room(replica, 1);
    replica_wake(replica);
    raft_index index = 0;
    const hlc_time hlc = hlc_now(&replica->clock, world_wall(&world.places[leader]));
    REQUIRE(raft_propose(&replica->raft, hlc, payload_bytes(payload), &index) == Q_OK);
    replica_touch(replica);
    replica_sync_payloads(replica);
    replica_set_payload(replica, index, payload);
}

static bool stops_at(struct bytes entry)
{
    world_open(&world, 1);
    const node_id id = world_settle(&world);
    const struct replica *replica = groups_replica(world.places[id].node->groups, GROUP_FIRST);
    const raft_index applied = replica->machine.meta.applied_index;
    world.places[id].may_fail = true;
    propose_bytes(id, entry);
    world_run_for(&world, 100);
    const char *text = NULL;
    const bool has_stopped = node_health(world.places[id].node->ctx, &text) == Q_EPROTO &&
                             strstr(text, "of shard 1") != NULL &&
                             strstr(text, "cannot be decoded") != NULL &&
                             replica->machine.meta.applied_index == applied;
    world_close(&world);
    return has_stopped;
}

TEST(an_unknown_operation_stops_the_node)
{
    static const uint8_t entry[] = {200, 0, 0, 0, 0, 0, 0, 0};
    EXPECT(stops_at(bytes_of(entry, sizeof entry)));
}

TEST(an_unknown_field_stops_the_node)
{
    static const uint8_t entry[] = {OP_TICK, 0, 0, 0xff, 0, 0, 0, 0};
    EXPECT(stops_at(bytes_of(entry, sizeof entry)));
}

TEST(trailing_bytes_stop_the_node)
{
    static const uint8_t entry[] = {OP_TICK, 0, 0, 0, 0, 0, 0, 0, 1};
    EXPECT(stops_at(bytes_of(entry, sizeof entry)));
}

TEST(a_leader_does_not_propose_what_it_could_not_decode)
{
    world_open(&world, 1);
    const node_id id = world_settle(&world);
    const struct bytes key = bytes_of_text("k");
    struct answer answer = {0};
    answer_ask(&world, id, &answer, (struct request){.op = OP_SET, .args = &key, .arg_count = 1},
               0);
    answer_wait(&world, &answer);
    EXPECT(answer_starts(&answer, "ERR this request is malformed"));
    world_run_for(&world, 100);
    answer_deinit(&answer);
    world_close(&world);
}
