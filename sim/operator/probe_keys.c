/* The client load of the operator's runs: a few keys, each written once at a quorum. An
 * acknowledged key must be there at the end, unless a quorum of its keyspace's disks was lost. */
#include "db/reply.h"
#include "sim/operator/session.h"

#include <stdio.h>

#define READ_PATIENCE_MS 30000

static void on_reply(struct node_request *request, struct bytes reply)
{
    struct probe_key *key = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item); /* A malformed reply counts as an error. */
    key->is_waiting = false;
    key->is_answered = item.kind != REPLY_ERROR;
    key->is_found = item.kind == REPLY_BULK;
    key->is_stored = key->is_stored || item.kind == REPLY_STATUS;
}

static void submit_probe(struct session *session, node_id via, size_t number, enum op op)
{
    struct fleet *fleet = &session->fleet;
    struct probe_key *key = &session->keys[number];
    const bool is_raft =
        cluster_map_keyspace(fleet->map, key->keyspace)->engine == CLUSTER_ENGINE_RAFT;
    char name[16];
    const struct bytes args[] = {
        bytes_of(name, (size_t)snprintf(name, sizeof name, "key%zu", number)),
        bytes_of_text("value")};
    key->is_waiting = true;
    key->request =
        (struct node_request){.request = {.op = op,
                                          .level = is_raft ? LEVEL_LINEARIZABLE : LEVEL_QUORUM,
                                          .keyspace = key->keyspace,
                                          .args = args,
                                          .arg_count = op == OP_SET ? 2 : 1},
                              .done = on_reply,
                              .owner = key};
    router_submit(testnet_node(&fleet->testnet, via)->router, &key->request);
    testnet_touch(&fleet->testnet, via);
}

void probe_keys_write(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    for (size_t i = 0; i < fleet->map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &fleet->map->keyspaces[i];
        const node_id via = fleet_draw_reachable(fleet);
        /* A profile rebuilds its map by itself only while its Raft keyspaces are empty. */
        const bool stays_empty =
            fleet->options.rebuilds_map && keyspace->engine == CLUSTER_ENGINE_RAFT;
        if (via != NODE_NONE && keyspace->succeeds == KEYSPACE_NONE && !stays_empty &&
            session->key_count < PROBE_KEYS_MAX) {
            session->keys[session->key_count].keyspace = keyspace->id;
            submit_probe(session, via, session->key_count++, OP_SET);
        }
    }
    probe_keys_excuse(session);
}

/* Removing a node that does not answer tells the cluster that its disk is lost. */
static bool is_quorum_lost(const struct fleet *fleet, const struct cluster_members *members)
{
    size_t lost = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct cluster_node *node = cluster_map_node(fleet->map, members->nodes[i]);
        lost += fleet_place_of(fleet, node->id) == NODE_NONE ||
                (node->state == CLUSTER_NODE_REMOVING && !fleet_is_reachable(fleet, node->id));
    }
    return 2 * lost > members->count;
}

void probe_keys_excuse(struct session *session)
{
    const struct cluster_map *map = session->fleet.map;
    session->keys_checked_at = session->fleet.map_changes;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (!cluster_shard_is_leaderless(map, shard) ||
            !is_quorum_lost(&session->fleet, &shard->replicas)) {
            continue; /* A Raft shard loses nothing without `recover`. */
        }
        for (size_t k = 0; k < session->key_count; k++) {
            session->keys[k].may_be_lost |= session->keys[k].keyspace == shard->keyspace;
        }
    }
}

static void verify(struct session *session, size_t number)
{
    struct fleet *fleet = &session->fleet;
    struct probe_key *key = &session->keys[number];
    const uint64_t until_ms = fleet->testnet.now_ms + READ_PATIENCE_MS;
    while (key->is_waiting && !session_is_over(session)) {
        session_wait(session, 1);
    }
    key->is_answered = false;
    while (!key->is_answered && !session_is_over(session)) {
        submit_probe(session, fleet_draw_reachable(fleet), number, OP_GET);
        do {
            session_wait(session, 2);
        } while (key->is_waiting && !session_is_over(session));
        if (fleet->testnet.now_ms >= until_ms) {
            violation_report(fleet->violation, FLEET_CHECKER,
                             "the cluster is whole, and key%zu of keyspace %u cannot be read",
                             number, key->keyspace);
        }
    }
    if (key->is_stored && !key->may_be_lost && !key->is_found) {
        violation_report(fleet->violation, FLEET_CHECKER,
                         "key%zu of keyspace %u was acknowledged, and is gone", number,
                         key->keyspace);
    }
}

void probe_keys_verify(struct session *session)
{
    for (size_t i = 0; i < session->key_count && !session_is_over(session); i++) {
        if (cluster_map_keyspace(session->fleet.map, session->keys[i].keyspace) != NULL) {
            verify(session, i);
        }
    }
}
