/* Two shards, one with the key "a" and one with "b", and scripts that run for many seconds. */
#ifndef Q_TESTS_UNIT_NODE_ROUTER_LONG_SCRIPT_WORLD_H
#define Q_TESTS_UNIT_NODE_ROUTER_LONG_SCRIPT_WORLD_H

#include "db/script/evaluate.h"
#include "unit/node/router/caller.h"

#define LONG_WORLD_TIMEOUT_MS UINT64_C(2000)
/* Takes more than three request timeouts of simulated time. */
#define LONG_LOOP " for i = 1, 8000000 do end "

/* `version_max` 0 = the newest. */
static inline void open_for_long_scripts(struct world *world,
                                         size_t node_count,
                                         uint16_t version_max)
{
    world_prepare(world, node_count);
    world->options.shard_count = 2;
    world->options.replication = 3;
    world->options.request_timeout_ms = LONG_WORLD_TIMEOUT_MS;
    world->options.script_slice_steps = 1000;
    world->options.version_max = version_max;
    world->dials = true;
    for (node_id id = 1; id <= node_count; id++) {
        world_start(world, id);
    }
    world_run_for(world, 2000);
    REQUIRE(node_says(world, 1, "MSET a 0 b 0", "OK"));
}

static inline struct answer *caller_eval(struct caller *caller,
                                         const char *code,
                                         const char *key,
                                         const char *other_key)
{
    const struct script_sha sha = script_sha_of(bytes_of_text(code));
    const struct bytes none = bytes_of_text("");
    const struct bytes args[] = {
        script_sha_bytes(&sha), bytes_of_text(code),     none, none, none, bytes_of_text("2"),
        bytes_of_text(key),     bytes_of_text(other_key)};
    struct answer *answer = &caller->answers[caller->count++];
    answer_ask(caller->world, caller->node, answer,
               (struct request){.op = OP_SCRIPT, .args = args, .arg_count = 8}, 0);
    return answer;
}

#endif
