/* A world with two Raft keyspaces, and requests that name theirs. */
#ifndef Q_TESTS_UNIT_NODE_ROUTER_TWO_DATABASES_H
#define Q_TESTS_UNIT_NODE_ROUTER_TWO_DATABASES_H

#include "harness/cluster_maps.h"
#include "harness/root_world.h"
#include "unit/node/router/caller.h"

static inline const struct cluster_keyspace *database(const struct world *world, uint16_t number)
{
    return cluster_map_keyspace_by_number(root_map(world), number);
}

static inline void create_database(struct world *world, uint16_t number, uint16_t shards)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(world)->version,
                                      .keyspace =
                                          maps_keyspace(number, CLUSTER_PLACEMENT_SLOTS, shards)};
    command.keyspace.replication = 3;
    REQUIRE(root_change(world, 1, &command) == Q_OK);
    world_run_for(world, 1000);
}

/* Databases 0 and 1, with three replicas of each shard. */
static inline void open_databases(struct world *world, size_t node_count, uint16_t shards)
{
    world_prepare(world, node_count);
    world->options.replication = 3;
    world->options.shard_count = shards;
    world->options.request_timeout_ms = 5000;
    world->dials = true;
    for (node_id id = 1; id <= node_count; id++) {
        world_start(world, id);
    }
    world_run_for(world, 2000);
    create_database(world, 1, shards);
}

/* Submits an operation whose arguments are separated by one space. */
static inline void ask_in(struct world *world,
                          node_id id,
                          struct answer *answer,
                          struct request request,
                          const char *text)
{
    struct bytes args[CALLER_WORDS_MAX];
    request.args = args;
    while (*text != '\0') {
        const size_t size = strcspn(text, " ");
        REQUIRE(request.arg_count < CALLER_WORDS_MAX);
        args[request.arg_count++] = bytes_of(text, size);
        text += size + (text[size] == ' ' ? 1 : 0);
    }
    answer_ask(world, id, answer, request, 0);
}

/* Runs an operation at node 1. Returns its integer, or 0 for another reply that is no error. */
static inline int64_t run_in(struct world *world, uint16_t number, enum op op, const char *text)
{
    struct answer answer = {0};
    ask_in(world, 1, &answer, (struct request){.op = op, .keyspace = database(world, number)->id},
           text);
    answer_wait(world, &answer);
    REQUIRE(answer.item.kind != REPLY_ERROR || answer_starts(&answer, "no error"));
    const int64_t result = answer.item.kind == REPLY_INTEGER ? answer.item.integer : 0;
    answer_deinit(&answer);
    return result;
}

/* Moves the only key of database 0 from name to name, one RENAME after the other. */
struct renamer {
    struct answer answer;
    unsigned count;
};

/* Call it before each step of the world. */
static inline void keep_renaming(struct world *world, struct renamer *renamer)
{
    if (renamer->count > 0 && renamer->answer.count == 0) {
        return;
    }
    REQUIRE(renamer->count == 0 || answer_starts(&renamer->answer, "OK"));
    char names[32];
    (void)snprintf(names, sizeof names, "k%u k%u", renamer->count, renamer->count + 1);
    renamer->count++;
    answer_deinit(&renamer->answer);
    renamer->answer = (struct answer){0};
    ask_in(world, 1, &renamer->answer, (struct request){.op = OP_RENAME}, names);
}

#endif
