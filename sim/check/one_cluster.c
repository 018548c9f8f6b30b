#include "sim/check/one_cluster.h"

#include "base/check.h"
#include "base/err.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/split_brain.h"

#define CHECKER "one_cluster"
/* Time for a node to notice that another cluster claims it as a member. Claims are repeated every
 * second. */
#define NOTICE_MS 3000

static int health_of(const struct node *node)
{
    const char *error = NULL;
    return node_health(node->ctx, &error);
}

static struct seen_cluster *find_cluster(struct one_cluster *checker, uint64_t id)
{
    for (size_t i = 0; i < checker->cluster_count; i++) {
        if (checker->clusters[i].id == id) {
            return &checker->clusters[i];
        }
    }
    Q_CHECK(checker->cluster_count < ONE_CLUSTER_SEEN_MAX);
    checker->clusters[checker->cluster_count] = (struct seen_cluster){.id = id};
    return &checker->clusters[checker->cluster_count++];
}

static bool is_older(const struct seen_cluster *a, const struct seen_cluster *b)
{
    return !b->is_recovered && (a->is_recovered || a < b);
}

static bool is_oldest(const struct one_cluster *checker, const struct seen_cluster *cluster)
{
    for (size_t i = 0; i < checker->cluster_count; i++) {
        if (is_older(&checker->clusters[i], cluster)) {
            return false;
        }
    }
    return true;
}

/* ---- nodes that have left their cluster ---- */

static void check_fence(struct one_cluster *checker,
                        const struct node *node,
                        node_id place,
                        struct violation *violation)
{
    const struct fenced_directory own = {node_cluster_id(node->ctx),
                                         node_origin(node->control).nonce};
    bool is_fenced = false;
    for (size_t i = 0; i < checker->fenced_count; i++) {
        is_fenced = is_fenced || (checker->fenced[i].cluster_id == own.cluster_id &&
                                  checker->fenced[i].nonce == own.nonce);
    }
    if (is_fenced && health_of(node) == Q_OK) {
        violation_report(violation, CHECKER,
                         "the node at %u was told that it has left its cluster, and runs again",
                         place);
    } else if (!is_fenced && health_of(node) == Q_EGONE) {
        Q_CHECK(checker->fenced_count < ONE_CLUSTER_FENCED_MAX);
        checker->fenced[checker->fenced_count++] = own;
    }
}

/* ---- claims ---- */

static bool is_heard(const struct testnet *testnet, node_id from, node_id to)
{
    const struct testnet_place *place = &testnet->places[from];
    return place->node != NULL && health_of(place->node) == Q_OK && testnet->loss_percent == 0 &&
           place->paused_until_ms <= testnet->now_ms && !place->is_cut[to] && !place->is_isolated &&
           place->delayed_until_ms[to] <= testnet->now_ms;
}

static bool lists_address(const struct node *node, const char *address, bool counts_removing)
{
    const struct cluster_map *map = node_map(node->ctx);
    for (size_t i = 0; i < map->node_count; i++) {
        if ((counts_removing || map->nodes[i].state != CLUSTER_NODE_REMOVING) &&
            strcmp(map->nodes[i].peer.text, address) == 0) {
            return true;
        }
    }
    return false;
}

static bool claims(const struct testnet *testnet, node_id from, node_id to, uint64_t cluster_id)
{
    const struct node *claimant = testnet_node(testnet, from);
    if (claimant == NULL || node_cluster_id(claimant->ctx) == cluster_id ||
        node_map(claimant->ctx) == NULL || !is_heard(testnet, from, to) ||
        !is_heard(testnet, to, from)) {
        return false;
    }
    const struct node *node = testnet_node(testnet, to);
    const struct cluster_map *map = node_map(claimant->ctx);
    return lists_address(claimant, testnet->places[to].address, true) &&
           cluster_map_node_by_nonce(map, node_origin(node->control).nonce) == NULL;
}

static bool reports(const struct node *node, uint64_t cluster_id)
{
    struct foreign_status foreign[FOREIGN_CLUSTERS_MAX];
    const size_t count = node_foreign_clusters(node->control, foreign);
    for (size_t i = 0; i < count; i++) {
        if (foreign[i].cluster_id == cluster_id) {
            return true;
        }
    }
    return false;
}

static void check_claim(struct one_cluster *checker,
                        const struct testnet *testnet,
                        node_id from,
                        node_id to,
                        struct violation *violation)
{
    const struct node *node = testnet_node(testnet, to);
    const struct node *claimant = testnet_node(testnet, from);
    const struct seen_process *process = &checker->processes[to];
    const uint64_t since_ms = process->claimed_since_ms[from];
    if (node_cluster_id(node->ctx) == 0 ||
        node_cluster_id(node->ctx) == node_cluster_id(claimant->ctx)) {
        return;
    }
    const struct seen_cluster *own = find_cluster(checker, node_cluster_id(node->ctx));
    const struct seen_cluster *other = find_cluster(checker, node_cluster_id(claimant->ctx));
    if (!is_older(other, own) || own->is_resolved) {
        return;
    }
    if (process->cluster_id == 0 && node_origin(node->control).is_founder &&
        since_ms == process->started_at_ms) {
        violation_report(violation, CHECKER,
                         "the node at %u has founded a second cluster, although the node at %u "
                         "could reach it and counts it as a member",
                         to, from);
    } else if (lists_address(claimant, testnet->places[to].address, false) &&
               testnet->now_ms >= since_ms + NOTICE_MS &&
               testnet->now_ms >= process->member_since_ms + NOTICE_MS &&
               (!node_refuses_writes(node->ctx) || !reports(node, other->id) ||
                !reports(claimant, own->id))) {
        violation_report(violation, CHECKER,
                         "the older cluster at %u counts the node at %u as a member, which %s",
                         from, to,
                         node_refuses_writes(node->ctx) ? "is not reported" : "takes writes");
    }
}

static void check_process(struct one_cluster *checker,
                          const struct testnet *testnet,
                          node_id place,
                          struct violation *violation)
{
    const struct node *node = testnet_node(testnet, place);
    struct seen_process *process = &checker->processes[place];
    for (node_id from = 1; from <= SIM_NODES_MAX; from++) {
        if (from == place || !claims(testnet, from, place, process->cluster_id)) {
            process->claimed_since_ms[from] = 0;
            continue;
        }
        if (process->claimed_since_ms[from] == 0) {
            process->claimed_since_ms[from] = testnet->now_ms;
        }
        check_claim(checker, testnet, from, place, violation);
    }
    process->cluster_id = node_cluster_id(node->ctx);
    if (node_refuses_writes(node->ctx)) {
        const struct seen_cluster *own = find_cluster(checker, process->cluster_id);
        if (!own->is_resolved && is_oldest(checker, own)) {
            violation_report(violation, CHECKER, "the oldest cluster refuses writes at %u", place);
        }
    }
}

/* ---- a step ---- */

static void note_process(struct one_cluster *checker, const struct testnet *testnet, node_id place)
{
    const struct node *node = testnet_node(testnet, place);
    struct seen_process *process = &checker->processes[place];
    if (process->nonce != node_origin(node->control).nonce ||
        process->incarnation != node_origin(node->control).incarnation) {
        *process = (struct seen_process){.nonce = node_origin(node->control).nonce,
                                         .incarnation = node_origin(node->control).incarnation,
                                         .started_at_ms = testnet->now_ms,
                                         .cluster_id = node_origin(node->control).is_first_start
                                                           ? 0
                                                           : node_cluster_id(node->ctx)};
    }
    if (process->cluster_id == 0) {
        process->member_since_ms = testnet->now_ms;
    }
    if (node_cluster_id(node->ctx) != 0) {
        struct seen_cluster *cluster = find_cluster(checker, node_cluster_id(node->ctx));
        cluster->is_recovered = cluster->is_recovered || node_origin(node->control).is_recovered;
    }
}

void one_cluster_check(struct one_cluster *checker,
                       const struct testnet *testnet,
                       struct violation *violation)
{
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (testnet_node(testnet, place) != NULL) {
            note_process(checker, testnet, place);
            check_fence(checker, testnet_node(testnet, place), place, violation);
        }
    }
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (testnet_node(testnet, place) != NULL) {
            check_process(checker, testnet, place, violation);
        }
    }
}

void one_cluster_resolved(struct one_cluster *checker, uint64_t cluster_id)
{
    find_cluster(checker, cluster_id)->is_resolved = true;
}
