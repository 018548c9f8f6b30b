/* A client connection at a node of a world, which sends command lines. */
#ifndef Q_TESTS_UNIT_NODE_ROUTER_CALLER_H
#define Q_TESTS_UNIT_NODE_ROUTER_CALLER_H

#include "db/parse.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"

#ifndef CALLER_COMMANDS_MAX
#define CALLER_COMMANDS_MAX 8
#endif
#define CALLER_WORDS_MAX 16

/* Zeroed but for the first two = new. */
struct caller {
    struct world *world;
    node_id node;
    struct pipeline pipeline;
    struct answer answers[CALLER_COMMANDS_MAX];
    size_t count;
};

static inline void caller_ignore_blocked(struct node_request *request)
{
    (void)request;
}

static inline struct answer *caller_submit(struct caller *caller, struct request request)
{
    REQUIRE(caller->count < CALLER_COMMANDS_MAX);
    struct answer *answer = &caller->answers[caller->count++];
    answer->request.pipeline = &caller->pipeline;
    answer->request.blocked = caller_ignore_blocked;
    answer_ask(caller->world, caller->node, answer, request, 0);
    return answer;
}

/* Words are separated by one space. An empty request id means none. */
static inline struct answer *caller_send_with_id(struct caller *caller,
                                                 const char *text,
                                                 const char *id)
{
    struct bytes words[CALLER_WORDS_MAX];
    size_t count = 0;
    while (*text != '\0') {
        const size_t size = strcspn(text, " ");
        REQUIRE(count < CALLER_WORDS_MAX);
        words[count++] = bytes_of(text, size);
        text += size + (text[size] == ' ' ? 1 : 0);
    }
    struct request request = {0};
    struct buf error = {0};
    struct parse parse = {.command = commands_find_line(words, count),
                          .args = words,
                          .arg_count = count,
                          .request = &request,
                          .error = &error};
    REQUIRE(command_parse(&parse));
    request.request_id = bytes_of_text(id);
    return caller_submit(caller, request);
}

static inline struct answer *caller_send(struct caller *caller, const char *text)
{
    return caller_send_with_id(caller, text, "");
}

/* Cancels what is under way. */
static inline void caller_close(struct caller *caller)
{
    struct node *node = caller->world->places[caller->node].node;
    for (size_t i = 0; i < caller->count; i++) {
        if (node != NULL) {
            router_cancel(node->router, &caller->answers[i].request);
        }
        answer_deinit(&caller->answers[i]);
    }
    pipeline_deinit(&caller->pipeline);
}

/* Waits for the reply. `wanted` has its scalars, separated by spaces; of an error, a prefix. */
static inline bool answer_says(struct world *world, const struct answer *answer, const char *wanted)
{
    answer_wait(world, answer);
    struct buf text = {0};
    struct reader r = reader_of(buf_bytes(&answer->reply));
    struct reply_item item;
    while (reply_read(&r, &item)) {
        if (item.kind == REPLY_INTEGER) {
            buf_append_format(&text, " %lld", (long long)item.integer);
        } else if (item.kind == REPLY_NIL || item.kind == REPLY_NIL_ARRAY) {
            buf_append_text(&text, " nil");
        } else if (item.bytes.size > 0) {
            buf_append_format(&text, " %.*s", (int)item.bytes.size, (const char *)item.bytes.data);
        }
    }
    buf_trim(&text, buf_size(&text) > 0 ? 1 : 0);
    struct bytes said = buf_bytes(&text);
    if (answer->item.kind == REPLY_ERROR && wanted[0] != '\0' && said.size > strlen(wanted)) {
        said.size = strlen(wanted);
    }
    const bool is_same = answer->count == 1 && bytes_equal(said, bytes_of_text(wanted));
    if (!is_same) {
        print_message("said \"%.*s\", not \"%s\"\n", (int)buf_size(&text),
                      (const char *)buf_bytes(&text).data, wanted);
    }
    buf_deinit(&text);
    return is_same;
}

/* One command on a connection of its own. */
static inline bool node_says(struct world *world, node_id id, const char *text, const char *wanted)
{
    struct caller caller = {.world = world, .node = id};
    const bool is_same = answer_says(world, caller_send(&caller, text), wanted);
    caller_close(&caller);
    return is_same;
}

/* One shard with three replicas. Returns its leader. */
static inline node_id open_one_shard(struct world *world, size_t node_count)
{
    world_prepare(world, node_count);
    world->options.replication = 3;
    world->dials = true;
    for (node_id id = 1; id <= node_count; id++) {
        world_start(world, id);
    }
    world_run_for(world, 2000);
    REQUIRE(node_says(world, 1, "SET ready 1", "OK"));
    world_run_for(world, 100);
    return world_leader(world);
}

/* A node other than the leader that has a replica of the shard, or that has none. */
static inline node_id node_beside(const struct world *world, node_id leader, bool has_replica)
{
    node_id id = 1;
    while (id == leader || world->places[id].node == NULL ||
           (groups_replica(world->places[id].node->groups, GROUP_FIRST) != NULL) != has_replica) {
        REQUIRE(++id <= world->count);
    }
    return id;
}

static inline struct replica *shard_at(const struct world *world, node_id id)
{
    return groups_replica(world->places[id].node->groups, GROUP_FIRST);
}

/* No connection breaks: to the others it looks paused. */
static inline void isolate(struct world *world, node_id id, bool is_cut)
{
    for (node_id other = 1; other <= world->count; other++) {
        world_cut(world, id, other, is_cut);
    }
}

#endif
