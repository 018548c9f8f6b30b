#include "front/http/admin/verdict.h"

#include "front/http/admin/findings.h"
#include "front/http/admin/split_brain.h"
#include "front/http/console/profile.h"
#include "node/control/health/availability.h"
#include "node/control/health/reachability.h"
#include "node/control/health/replica_health.h"
#include "node/control/health/zone_loss.h"
#include "node/groups/disk_space.h"
#include "node/node.h"

/* --- The summary with which the verdict begins --- */

static void print_group(struct buf *out, group_id group)
{
    if (group == CLUSTER_GROUP_ROOT) {
        buf_append_text(out, "the cluster map");
    } else {
        buf_append_format(out, "shard %u", group);
    }
}

/* Describes what still works in a group whose majority is unreachable. */
static const char *what_is_left(const struct overview *overview, group_id group)
{
    if (group == CLUSTER_GROUP_ROOT) {
        return "members and keyspaces stay as they are";
    }
    const struct cluster_shard *shard = cluster_map_shard(overview->map, group);
    if (shard_replicas_running(overview->front->node->control, shard) == 0) {
        return "none of its keys is served";
    }
    return cluster_shard_is_leaderless(overview->map, shard)
               ? "only LEVEL one and causal are served"
               : "only LEVEL local reads are served";
}

static void print_spare(struct buf *out, const struct overview *overview)
{
    /* A process has at most one replica of a group, so the number also holds for whole
     * processes. */
    const bool has_cells = overview->has_cells;
    if (overview->spare < 0) {
        buf_append_text(out, ", ");
        print_group(out, overview->spare_group);
        buf_append_format(out, " is below a majority: %s",
                          what_is_left(overview, overview->spare_group));
        if (overview->spare_group == CLUSTER_GROUP_ROOT && overview->stalled_shard != NULL) {
            const group_id group = overview->stalled_shard->group;
            buf_append_format(out, ", and shard %u is below a majority: %s", group,
                              what_is_left(overview, group));
        }
    } else if (overview->leaderless > 0) {
        buf_append_text(out, ", requests wait for an election");
    } else if (overview->tolerance.may_fail == 0) {
        buf_append_format(out, ", no further %s may fail", has_cells ? "process" : "node");
    } else if (overview->tolerance.may_fail == 1) {
        buf_append_format(out, ", one more %s may fail", has_cells ? "process" : "node");
    } else {
        buf_append_format(out, ", %d more %s may fail", overview->tolerance.may_fail,
                          has_cells ? "processes" : "nodes");
    }
}

static void print_leaders(struct buf *out, const struct overview *overview)
{
    if (overview->leaderless == 0 && overview->unavailable > 0) {
        buf_append_format(out, "%zu %s unavailable", overview->unavailable,
                          overview->unavailable == 1 ? "shard is" : "shards are");
    } else if (overview->leaderless == 0) {
        buf_append_text(out, "every shard has a leader");
    } else if (overview->leaderless == 1) {
        print_group(out, overview->leaderless_first);
        buf_append_text(out, " has no leader");
    } else {
        buf_append_format(out, "%zu groups have no leader", overview->leaderless);
    }
}

static void print_behind(struct buf *out, const struct overview *overview)
{
    buf_append_format(out, "%zu %s cannot acknowledge writes", overview->tolerance.behind,
                      overview->tolerance.behind == 1 ? "replica" : "replicas");
}

static void print_known(struct buf *out, const struct overview *overview)
{
    const struct cluster_map *map = overview->map;
    uint64_t largest = 0;
    buf_append_format(out, "%zu/%zu nodes, ", overview->alive, map->node_count);
    print_leaders(out, overview);
    for (size_t i = 0; i < map->node_count; i++) {
        largest = overview->lags[i] > largest ? overview->lags[i] : largest;
    }
    if (overview->leads) {
        buf_append_format(out, ", largest lag %llu entries", (unsigned long long)largest);
    }
    if (overview->moving > 0) {
        buf_append_format(out, ", %zu %s moving", overview->moving,
                          overview->moving == 1 ? "group is" : "groups are");
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].replaces != NODE_NONE) {
            buf_append_format(out, ", node %u is replacing node %u", map->nodes[i].id,
                              map->nodes[i].replaces);
        }
    }
    if (overview->tolerance.behind > 0 && overview->spare >= 0 && overview->leaderless == 0) {
        buf_append_text(out, ", ");
        print_behind(out, overview);
    }
    print_spare(out, overview);
}

/* --- The findings --- */

static void find_unavailable(struct status_findings *findings, const struct overview *overview)
{
    const node_id self = overview->status.self;
    if (overview->unavailable > 0) {
        buf_append_format(status_findings_add(findings, STATUS_NO_QUORUM),
                          "node %u cannot reach enough replicas of %zu shard%s, and serves at most "
                          "weak levels there",
                          self, overview->unavailable, overview->unavailable == 1 ? "" : "s");
    } else if (!shard_is_available(overview->front->node->control, &overview->map->root)) {
        buf_append_format(status_findings_add(findings, STATUS_NO_QUORUM),
                          "node %u cannot reach enough replicas of the cluster map, so members and "
                          "keyspaces cannot change",
                          self);
    }
}

/* Reports the first group whose running majority cannot elect or read, because a replica with a cut
 * log waits for a node that is down. */
static void find_cut_log(struct status_findings *findings, const struct overview *overview)
{
    const struct control *control = overview->front->node->control;
    const struct cluster_map *map = overview->map;
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        node_id cut = NODE_NONE;
        node_id down = NODE_NONE;
        size_t voting = 0;
        for (size_t k = 0; k < shard->replicas.count; k++) {
            const node_id id = shard->replicas.nodes[k];
            const struct replica_health health = node_replica_health(control, shard, id);
            cut = health.failure == HEALTH_FAILURE_CUT_LOG ? id : cut;
            down = health.state == REPLICA_DOWN ? id : down;
            voting += id != cut && id != down;
        }
        if (cut != NODE_NONE && down != NODE_NONE && voting <= shard->replicas.count / 2U &&
            shard_is_available(control, shard)) {
            struct buf *text = status_findings_add(findings, STATUS_CUT_LOG);
            buf_append_format(text, "node %u has dropped the unreadable end of its log, so ", cut);
            print_group(text, shard->group);
            buf_append_format(text,
                              " waits for node %u: start that node, or if it is gone for good, "
                              "risk its last writes with `quorate recover without %u`",
                              down, down);
            return;
        }
    }
}

/* Under a profile only its own shards count, and a leaderless one does not wait for elections. */
static void find_service(struct status_findings *findings, const struct overview *overview)
{
    const struct cluster_keyspace *own = console_profile_keyspace(overview->front);
    if (own != NULL) {
        console_profile_add_findings(findings, overview->front, own);
    } else {
        find_unavailable(findings, overview);
    }
    if (overview->leaderless > 0 && (own == NULL || own->engine == CLUSTER_ENGINE_RAFT)) {
        print_leaders(status_findings_add(findings, STATUS_NO_LEADER), overview);
    }
}

static void find_in_nodes(struct status_findings *findings, const struct overview *overview)
{
    const struct node *node = overview->front->node;
    struct buf *full = NULL;
    for (size_t i = 0; i < overview->map->node_count; i++) {
        const node_id id = overview->map->nodes[i].id;
        if (!node_is_up(node->control, id)) {
            buf_append_format(status_findings_add(findings, STATUS_NODES_DOWN),
                              "node %u is unreachable", id);
        }
        if (overview->is_disk_full[i] && full == NULL) {
            full = status_findings_add(findings, STATUS_DISK_FULL);
            buf_append_format(full, "writes are refused for lack of disk space on node %u", id);
        } else if (overview->is_disk_full[i]) {
            buf_append_format(full, ", node %u", id);
        } else if (node_disk_level(node->groups, id) != DISK_OK) {
            buf_append_format(status_findings_add(findings, STATUS_DISK_LOW),
                              "node %u is short of disk space", id);
        }
    }
    if (overview->is_over_maxmemory) {
        buf_append_format(status_findings_add(findings, STATUS_MEMORY_FULL),
                          "node %u is above its maxmemory and refuses writes",
                          overview->status.self);
    }
    if (overview->tolerance.behind > 0) {
        print_behind(status_findings_add(findings, STATUS_CATCHING_UP), overview);
    }
}

static void find_in_keyspaces(struct status_findings *findings, const struct overview *overview)
{
    const bool has_profile = console_profile_keyspace(overview->front) != NULL;
    for (size_t i = 0; i < overview->map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &overview->map->keyspaces[i];
        if (keyspace->succeeds != KEYSPACE_NONE) {
            continue;
        }
        if (overview_keyspace_is_full(overview, keyspace)) {
            const bool is_cache = stored_quota_of(keyspace) == 0;
            buf_append_format(
                status_findings_add(findings, is_cache ? STATUS_CACHE_FULL : STATUS_KEYSPACE_FULL),
                "keyspace %s is full and refuses writes", keyspace->name.text);
        }
        /* Any other keyspace with a mark is new, and has no clients yet. */
        if (keyspace->number == 0 && restore_mark_find(overview->map, keyspace) != NULL) {
            buf_append_format(status_findings_add(findings, STATUS_RESTORING),
                              "clients get LOADING until the restore %s is finished",
                              keyspace->name.text);
        }
        if (keyspace->must_span_zones && !zones_rule_is_in_force(overview->map, keyspace)) {
            buf_append_format(status_findings_add(findings, STATUS_ZONES_NOT_SPANNED),
                              "keyspace %s: --span-zones is not in force", keyspace->name.text);
        }
        /* A single node is no fault, and a profile's own settings say how many it has. */
        if (keyspace->replication_goal != 0 && keyspace->replication > 1 && !has_profile) {
            buf_append_format(status_findings_add(findings, STATUS_LACKS_NODES),
                              "keyspace %s has %u of %u replicas", keyspace->name.text,
                              keyspace->replication, keyspace->replication_goal);
        }
    }
}

static void find_broken_links(struct status_findings *findings, const struct control *control)
{
    const struct broken_link *links = NULL;
    const size_t count = node_broken_links(control, &links);
    if (count == 0) {
        return;
    }
    struct buf *text = status_findings_add(findings, STATUS_BROKEN_LINKS);
    buf_append_format(text, "node %u cannot reach node %u", links[0].from, links[0].to);
    if (count > 1) {
        buf_append_format(text, ", and %s%zu more %s broken",
                          count == BROKEN_LINKS_MAX ? "at least " : "", count - 1,
                          count == 2 ? "link is" : "links are");
    }
}

void verdict_add_json(json_t *status, const struct overview *overview)
{
    struct status_findings findings = {0};
    const char *waiting_for = overview->status.waiting_for;
    if (!overview->status.booted || overview->map == NULL) {
        buf_append_format(&findings.verdict, "starting: %s", waiting_for);
        buf_append(status_findings_add(&findings, STATUS_STARTING), buf_bytes(&findings.verdict));
    } else {
        print_known(&findings.verdict, overview);
        find_service(&findings, overview);
        find_cut_log(&findings, overview);
        find_in_nodes(&findings, overview);
        find_in_keyspaces(&findings, overview);
        find_broken_links(&findings, overview->front->node->control);
        http_split_brain_add_findings(&findings, overview->front->node);
        buf_append_text(status_findings_add(&findings, STATUS_MEMBERSHIP), waiting_for);
    }
    status_findings_finish(&findings, status);
}
