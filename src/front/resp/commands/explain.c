/* Q.EXPLAIN: describes how a command would be served, and by which nodes, without running it. */
#include "front/request_level.h"
#include "front/resp/causal.h"
#include "front/resp/handlers.h"
#include "front/resp/options.h"
#include "front/resp/session.h"
#include "node/control/health/local_status.h"

static const char *how_raft(bool writes, enum cluster_level level)
{
    if (writes) {
        return "the leader writes it to its log, and answers when a majority of the replicas has "
               "it "
               "on disk";
    }
    if (level == CLUSTER_LEVEL_CAUSAL) {
        return "this node answers if its replica has everything this connection has seen, else the "
               "leader";
    }
    return level == CLUSTER_LEVEL_LOCAL
               ? "this node answers with what its replica has, or asks the leader if it has none"
               : "the leader answers, when a majority of the replicas has confirmed that it leads";
}

static const char *how_leaderless(bool writes, enum cluster_level level)
{
    switch (level) {
    case CLUSTER_LEVEL_ONE:
        return writes ? "a replica answers when it has it on disk, and passes it on"
                      : "the nearest replica answers with what it has";
    case CLUSTER_LEVEL_QUORUM:
        return writes ? "a replica answers when a majority of them has it on disk"
                      : "a majority of the replicas is asked, and the newest version returned";
    case CLUSTER_LEVEL_ALL:
        return writes ? "a replica answers when all of them have it on disk"
                      : "all replicas are asked, and the newest version returned";
    case CLUSTER_LEVEL_CAUSAL:
    case CLUSTER_LEVEL_LOCAL:
    case CLUSTER_LEVEL_LINEARIZABLE: break;
    }
    return writes ? "a replica answers when it has it on disk, and passes it on"
                  : "a replica answers that has everything this connection has seen";
}

static bool print_key(void *context, struct bytes key)
{
    const struct call *call = context;
    const struct node *node = call->resp->session->front->node;
    const group_id group = node_group_of_key(node->ctx, call->keyspace->id, key);
    const struct cluster_map *map = node_map(node->ctx); /* NULL before the cluster has formed. */
    const struct cluster_shard *shard = map != NULL ? cluster_map_shard(map, group) : NULL;
    const node_id leader = node_group_leader(node->control, group);
    struct buf *out = call->out;
    resp_print_map(out, call->protocol, 4);
    resp_print_bulk_field(out, "key", key);
    resp_print_integer_field(out, "shard", group);
    resp_print_text(out, "leader");
    if (leader != NODE_NONE) {
        resp_print_integer(out, leader);
    } else {
        resp_print_nil(out, call->protocol);
    }
    resp_print_text(out, "replicas");
    resp_print_array(out, shard != NULL ? shard->replicas.count : 0);
    for (size_t i = 0; shard != NULL && i < shard->replicas.count; i++) {
        resp_print_integer(out, shard->replicas.nodes[i]);
    }
    return true;
}

/* Prepares the command as for a real run, but leaves the connection's causal token unchanged by
 * AFTER. */
static bool prepare(struct call *asked)
{
    struct token *token = resp_causal_token(asked->resp);
    const struct token before = *token;
    const bool is_good = resp_session_prepare(asked);
    const char *refusal = is_good && asked->keyspace->engine == CLUSTER_ENGINE_LEADERLESS
                              ? request_needs_order(&asked->request)
                              : NULL;
    *token = before;
    if (refusal != NULL) {
        resp_print_error_format(asked->out, "ERR", "%s", refusal);
    }
    return is_good && refusal == NULL;
}

void answer_q_explain(struct call *call)
{
    struct call asked = {.resp = call->resp,
                         .args = call->args + 1,
                         .arg_count = call->arg_count - 1,
                         .out = call->out,
                         .protocol = call->protocol};
    resp_options_resolve(&asked);
    const struct command *command = asked.command;
    if (command == NULL || !command_takes_options(command) || !key_spec_has_keys(&command->keys) ||
        command->op == OP_VERSIONS) {
        resp_print_error_format(call->out, "ERR",
                                "Q.EXPLAIN is for commands on keys, as in Q.EXPLAIN GET key LEVEL "
                                "local");
        return;
    }
    if (!prepare(&asked)) {
        return; /* The real command would get the same error. */
    }
    const struct cluster_keyspace *keyspace = asked.keyspace;
    const bool is_leaderless = keyspace->engine == CLUSTER_ENGINE_LEADERLESS;
    const bool writes = op_writes(command->op);
    const enum cluster_level level = request_level_named(keyspace, asked.request.level);
    resp_print_map(call->out, call->protocol, 5);
    resp_print_text_field(call->out, "keyspace", keyspace->name.text);
    resp_print_text_field(call->out, "engine", cluster_engine_text(keyspace->engine));
    resp_print_text_field(call->out, "level", cluster_level_text(level));
    resp_print_text_field(call->out, "how",
                          is_leaderless ? how_leaderless(writes, level) : how_raft(writes, level));
    resp_print_text(call->out, "keys");
    resp_print_array(call->out, command_key_count(command, asked.args, asked.arg_count));
    (void)command_each_key(command, asked.args, asked.arg_count, print_key, &asked);
}
