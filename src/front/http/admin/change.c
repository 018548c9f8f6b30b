#include "front/http/admin/change.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "front/http/answer.h"
#include "node/control/health/local_status.h"
#include "node/links/upgrade.h"
#include "node/raft/inspect/group_status.h"

static void abandon(struct http_task *task)
{
    http_change_free(LIST_ITEM(task, struct http_change, task));
}

struct http_change *http_change_new(struct http_session *http, enum http_change_kind kind)
{
    struct http_change *change = heap_alloc(sizeof *change);
    change->task = (struct http_task){.abandon = abandon};
    change->http = http;
    change->kind = kind;
    return change;
}

void http_change_free(struct http_change *change)
{
    if (change == NULL) {
        return;
    }
    struct router *router = change->http->session->front->node->router;
    router_change_map_cancel(router, &change->change);
    if (change->is_inviting) {
        node_invite_cancel(&change->invitation);
    }
    if (change->is_counting) {
        router_cancel(router, &change->count);
    }
    http_keyspace_deinit(&change->keyspace);
    heap_free(change);
}

/* --- The answer ------------------------------------------------------------------------------- */

/* Detaches the change, so that the answer may begin the next request. */
static void end_change(struct http_change *change)
{
    struct http_session *http = change->http;
    Q_CHECK(http->task == &change->task);
    http_task_ended(http);
    http_change_free(change);
    session_wake(http->session);
}

static void refuse_change(struct http_change *change,
                          int status,
                          const char *error,
                          const char *text)
{
    http_answer_error(change->http, status, error, text, bytes_of(NULL, 0));
    end_change(change);
}

/* Lists the silent voters of group 0, each with its number and address. */
static void name_silent(const struct front *front, struct buf *out)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    const size_t count = map != NULL ? map->root.replicas.count : 0;
    for (size_t i = 0; i < count; i++) {
        const node_id id = map->root.replicas.nodes[i];
        if (node_is_alive(front->node->control, id)) {
            continue;
        }
        const char *address = node_address(front->node->links, id);
        buf_append_format(out, "%s%u (%s)", buf_size(out) > 0 ? ", " : "", id,
                          address != NULL ? address : "unknown address");
    }
}

/* Answers with an error that names the silent voters, which the operator must bring back. */
static void refuse_with_silent(struct http_change *change,
                               int status,
                               const char *error,
                               const char *text)
{
    struct buf detail = {0};
    struct buf silent = {0};
    name_silent(change->http->session->front, &silent);
    if (buf_size(&silent) > 0) {
        const struct bytes names = buf_bytes(&silent);
        buf_append_text(&detail, "silent voters of the cluster map: ");
        buf_append(&detail, names);
    } else {
        buf_append_text(&detail, "all voters of the cluster map are heard of, but none leads");
    }
    http_answer_error(change->http, status, error, text, buf_bytes(&detail));
    buf_deinit(&silent);
    buf_deinit(&detail);
    end_change(change);
}

static void answer_done(struct http_change *change, uint32_t id, uint64_t version)
{
    json_t *json = json_object();
    http_json_set_count(json, "id", id);
    http_json_set_count(json, "version", version);
    http_answer_json(change->http, 200, json);
    end_change(change);
}

/* --- Invitations ------------------------------------------------------------------------------ */

static void on_invited(struct node_invitation *invitation)
{
    struct http_change *change = invitation->owner;
    change->is_inviting = false;
    if (invitation->result == Q_OK) {
        answer_done(change, invitation->id,
                    node_map(change->http->session->front->node->ctx)->version);
    } else if (invitation->result == Q_EINVAL) {
        refuse_change(change, 409, "refused", invitation->text);
    } else {
        refuse_change(change, 503, "not_joined", invitation->text);
    }
}

static void invite_node(struct http_change *change, struct control *control)
{
    change->is_inviting = true;
    change->invitation = (struct node_invitation){.replaces = change->node,
                                                  .needs_answer = change->node == NODE_NONE,
                                                  .done = on_invited,
                                                  .owner = change};
    node_invite(control, &change->invitation, change->address.text);
}

/* --- Attempts --- */

static void start_try(struct http_change *change);

static void on_done(struct map_change *map_change)
{
    struct http_change *change = map_change->owner;
    switch (map_change->result) {
    case Q_OK: answer_done(change, map_change->id, map_change->version); return;
    case Q_EINVAL: refuse_change(change, 409, "refused", map_change->text); return;
    case Q_EUNKNOWN: refuse_with_silent(change, 504, "outcome_unknown", map_change->text); return;
    case Q_ESTALE:
        if (change->tries < HTTP_CHANGE_TRIES_MAX) {
            start_try(change);
            return;
        }
        refuse_change(change, 503, "map_changing",
                      "others keep changing the same thing, nothing was done: try again");
        return;
    default: refuse_with_silent(change, 503, "no_quorum", map_change->text); return;
    }
}

static void on_counted(struct node_request *request, struct bytes reply)
{
    struct http_change *change = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item;
    const bool read = reply_read(&r, &item);
    change->is_counting = false;
    if (read && item.kind == REPLY_INTEGER) {
        change->key_count = (uint64_t)item.integer;
        start_try(change);
        return;
    }
    const bool told = read && item.kind == REPLY_ERROR;
    http_answer_error(change->http, 503, "not_counted",
                      "the keys of this keyspace cannot be counted now, nothing was done: try "
                      "again, or drop it with --force, whatever is in it",
                      told ? item.bytes : bytes_of(NULL, 0));
    end_change(change);
}

/* Builds the DROP command. Returns false if the keys must be counted first; the change is then
 * tried again. */
static bool decide_drop(struct http_change *change,
                        const struct cluster_keyspace *keyspace,
                        struct cluster_command *out_command)
{
    if (!change->is_forced && change->counted != keyspace->id) {
        change->counted = keyspace->id;
        change->is_counting = true;
        change->count =
            (struct node_request){.request = {.op = OP_DBSIZE, .keyspace = keyspace->id},
                                  .timeout_ms = HTTP_CHANGE_COUNT_MS,
                                  .done = on_counted,
                                  .owner = change};
        router_submit(change->http->session->front->node->router, &change->count);
        return false;
    }
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_DROP,
                                            .made_for = keyspace->changed,
                                            .key_count = change->key_count,
                                            .is_forced = change->is_forced};
    out_command->keyspace.id = keyspace->id;
    return true;
}

/* Returns false after answering with an error. */
static bool decide_finalize(struct http_change *change, struct cluster_command *out_command)
{
    struct buf why = {0};
    const bool is_ready =
        node_finalize_command(change->http->session->front->node->links, out_command, &why);
    if (is_ready) {
        out_command->kept = change->kept;
    } else {
        buf_append(&why, bytes_of("", 1));
        refuse_change(change, 409, "refused", (const char *)buf_bytes(&why).data);
    }
    buf_deinit(&why);
    return is_ready;
}

static bool decide_reshard(struct http_change *change,
                           const struct cluster_map *map,
                           const struct cluster_keyspace *keyspace,
                           struct cluster_command *out_command)
{
    http_keyspace_reshard(&change->keyspace, change->http->session->front, map, keyspace,
                          out_command);
    if (keyspace->has_cross_slot && !keyspace_has_several_shards(keyspace) &&
        !keyspace_crosses_shards(keyspace) && out_command->keyspace.shard_count > 1 &&
        !change->keyspace.is_forced) {
        refuse_change(
            change, 409, "refused",
            "clients use keys of different hash slots together in this keyspace. With several "
            "shards such transactions, scripts, blocking pops and commands like RENAME or "
            "SINTER fail with CROSSSLOT, and MSET is atomic per shard only. Give those keys "
            "one {hash tag}, then confirm with --force (\"force\": true); nothing was done");
        return false;
    }
    return true;
}

/* Returns false after answering with an error. */
static bool decide_leader(struct http_change *change,
                          const struct cluster_map *map,
                          struct cluster_command *out_command)
{
    const struct cluster_node *node = cluster_map_node(map, change->node);
    const struct cluster_shard *shard = cluster_map_shard(map, change->shard);
    const bool is_pin = change->kind == HTTP_CHANGE_PIN;
    if (is_pin ? shard == NULL : node == NULL) {
        refuse_change(change, 404, "not_found",
                      is_pin ? "there is no such shard: see quorate status"
                             : "there is no such node: see quorate member list");
        return false;
    }
    *out_command = (struct cluster_command){
        .kind = is_pin ? CLUSTER_COMMAND_PIN_LEADER : CLUSTER_COMMAND_EVICT_LEADERS,
        .made_for = is_pin ? shard->changed : node->changed,
        .group = change->shard,
        .node = {.id = change->node, .evicts_leaders = change->evicts}};
    return true;
}

/* Builds the command for the current map. Returns false if it has answered with an error, or must
 * first wait for a key count. */
static bool build_command(struct http_change *change,
                          const struct cluster_map *map,
                          struct cluster_command *out_command)
{
    if (change->kind == HTTP_CHANGE_FINALIZE) {
        return decide_finalize(change, out_command);
    }
    if (change->kind == HTTP_CHANGE_PIN || change->kind == HTTP_CHANGE_EVICT) {
        return decide_leader(change, map, out_command);
    }
    if (change->kind == HTTP_CHANGE_CREATE) {
        http_keyspace_create(&change->keyspace, change->http->session->front, map, out_command);
        return true;
    }
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_STATE};
    if (change->kind == HTTP_CHANGE_STATE) {
        const struct cluster_node *node = cluster_map_node(map, change->node);
        out_command->made_for = node != NULL ? node->changed : map->version;
        out_command->node.id = change->node;
        out_command->node.state = change->state;
        /* For an unknown node, applying the command reports whether it was once a member. */
        return true;
    }
    const struct bytes name = cluster_name_bytes(&change->name);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_name(map, name);
    if (keyspace == NULL) {
        http_answer_error(change->http, 404, "not_found",
                          "there is no keyspace with this name: see quorate keyspace list", name);
        end_change(change);
        return false;
    }
    /* If this node's map is behind, the command is stale, and the next try checks again. */
    const uint64_t seen = change->keyspace.unchanged_since;
    if (seen != 0 && keyspace->changed > seen) {
        refuse_change(change, 412, "condition_failed",
                      "somebody else has changed the keyspace meanwhile; nothing was done");
        return false;
    }
    if (change->kind == HTTP_CHANGE_ALTER && http_keyspace_is_reshard(&change->keyspace)) {
        return decide_reshard(change, map, keyspace, out_command);
    }
    if (change->kind == HTTP_CHANGE_ALTER && change->keyspace.said.has_cross_slot) {
        *out_command = (struct cluster_command){
            .kind = CLUSTER_COMMAND_USE, .keyspace = {.id = keyspace->id, .has_cross_slot = true}};
        return true;
    }
    if (change->kind == HTTP_CHANGE_ALTER) {
        http_keyspace_alter(&change->keyspace, map, keyspace, out_command);
        return true;
    }
    return decide_drop(change, keyspace, out_command);
}

static void start_try(struct http_change *change)
{
    struct node *node = change->http->session->front->node;
    const struct cluster_map *map = node_map(node->ctx);
    struct cluster_command command;
    Q_CHECK(map != NULL);
    change->tries++;
    if (!node_sees_majority(node->control)) {
        node_ask_silent(node->control);
        refuse_with_silent(change, 503, "no_quorum",
                           "a majority of the voters of the cluster map is not heard of, nothing "
                           "was done: start those that are down, or mend the network between them, "
                           "and try again");
        return;
    }
    if (change->kind == HTTP_CHANGE_INVITE) {
        invite_node(change, node->control);
    } else if (build_command(change, map, &command)) {
        change->change.done = on_done;
        change->change.owner = change;
        router_change_map(node->router, &change->change, &command, 0);
    }
}

void http_change_start(struct http_change *change)
{
    http_await(change->http, &change->task);
    start_try(change);
}
