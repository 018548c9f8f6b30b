#include "sim/scenario/access/revoking.h"

#include "base/os/heap.h"
#include "sim/scenario/access/guarded_net.h"

#define CHECKER    "revocation"
#define ROUNDS     3
#define ATTEMPTS   4
#define SENDING_MS 4000

/* Loading a script is a write to group 0. */
#define LOAD_SCRIPT "SCRIPT LOAD return(7)"
#define CALL_SCRIPT "EVALSHA bc70ae583496ef68242126e5f723b4224435af02 0"

enum { ADMIN, FORMER }; /* The clients of a host. */

static const char *const REVOCATIONS[] = {"ACL DELUSER former", "ACL SETUSER former off",
                                          "ACL SETUSER former resetkeys ~own:*",
                                          "ACL SETUSER former -@all"};

static node_id draw_place(struct guarded_net *net)
{
    return (node_id)prng_between(&net->prng, 1, net->founder_count);
}

static void cut_off(struct guarded_net *net, node_id place, bool is_cut)
{
    for (node_id id = 1; id <= net->founder_count; id++) {
        testnet_cut(&net->testnet, place, id, is_cut && id != place);
    }
}

static void log_in_everywhere(struct guarded_net *net, struct guarded_host *admin)
{
    guarded_insist(admin, &admin->clients[ADMIN], "ACL SETUSER former on nopass ~* +@all");
    for (node_id id = 1; id <= net->founder_count; id++) {
        struct guarded_host *host = &net->hosts[id];
        guarded_hang_up(&host->clients[FORMER]);
        guarded_insist(host, &host->clients[FORMER], "AUTH former any");
        guarded_insist(host, &host->clients[FORMER], "SET card 1");
    }
}

/* Keeps the change from one or two nodes. Returns whether it must be answered nevertheless. */
static bool make_stale(struct guarded_net *net, const struct guarded_host *admin)
{
    const uint64_t count = prng_between(&net->prng, 1, net->founder_count == 5 ? 2 : 1);
    const bool cuts = prng_chance(&net->prng, 1, 2);
    for (uint64_t made = 0; made < count;) {
        struct guarded_host *host = &net->hosts[draw_place(net)];
        if (host != admin && !host->misses_maps) {
            host->misses_maps = true;
            cut_off(net, host->place, cuts);
            made++;
        }
    }
    return count == 1 && cuts;
}

static bool revoke(struct guarded_host *admin, const char *command, bool must_succeed)
{
    struct guarded_net *net = admin->net;
    for (int i = 0; i < (must_succeed ? ATTEMPTS : 1); i++) {
        if (guarded_ask(admin, &admin->clients[ADMIN], command)) {
            return true;
        }
        guarded_run(net, 1000);
    }
    if (must_succeed) {
        violation_report(net->violation, CHECKER, "with one node cut off, %s fails: %s", command,
                         admin->clients[ADMIN].reply);
    }
    return false;
}

/* Reconnects all nodes, and mostly cuts off the leader if it has the change. */
static void force_election(struct guarded_net *net)
{
    node_id leader = NODE_NONE;
    for (node_id id = 1; id <= net->founder_count; id++) {
        const struct raft *raft = node_raft(net->hosts[id].front.node->groups, CLUSTER_GROUP_FIRST);
        if (raft != NULL && raft->role == RAFT_LEADER && !net->hosts[id].misses_maps) {
            leader = id;
        }
        cut_off(net, id, false);
    }
    if (leader != NODE_NONE && prng_chance(&net->prng, 3, 4)) {
        cut_off(net, leader, true);
    }
}

static void use_old_rights(struct guarded_host *host, bool has_lost_all)
{
    struct guarded_net *net = host->net;
    struct guarded_client *client = &host->clients[FORMER];
    if (client->is_good) {
        violation_report(net->violation, CHECKER, "node %u serves the old rights: '%s'",
                         host->place, client->reply);
    } else if (client->session != NULL && !client->is_waiting) {
        static const char *const USES[] = {"SET mark 1", "GET card LEVEL linearizable",
                                           LOAD_SCRIPT};
        /* The right to load scripts outlasts a loss of keys. */
        guarded_send(host, client, USES[prng_below(&net->prng, has_lost_all ? 3 : 2)]);
    }
}

static void expect_no_effect(struct guarded_host *admin)
{
    struct guarded_net *net = admin->net;
    guarded_heal(net);
    guarded_run(net, 1500);
    guarded_insist(admin, &admin->clients[ADMIN], "EXISTS mark");
    if (strcmp(admin->clients[ADMIN].reply, "0") != 0) {
        violation_report(net->violation, CHECKER, "a write has run with the old rights");
    } else if (guarded_ask(admin, &admin->clients[ADMIN], CALL_SCRIPT)) {
        violation_report(net->violation, CHECKER, "a script was loaded with the old rights");
    }
}

static void run_round(struct guarded_net *net)
{
    struct guarded_host *admin = &net->hosts[draw_place(net)];
    log_in_everywhere(net, admin);
    const bool must_succeed = make_stale(net, admin);
    const char *command =
        REVOCATIONS[prng_below(&net->prng, sizeof REVOCATIONS / sizeof REVOCATIONS[0])];
    const bool is_revoked = revoke(admin, command, must_succeed);
    for (node_id id = 1; id <= net->founder_count; id++) {
        net->hosts[id].clients[FORMER].is_good = false;
    }
    for (int ms = 0; is_revoked && ms < SENDING_MS && !net->violation->found; ms += 10) {
        if (ms % 1000 == 0) {
            force_election(net);
        }
        for (node_id id = 1; id <= net->founder_count; id++) {
            use_old_rights(&net->hosts[id], strstr(command, "resetkeys") == NULL);
        }
        guarded_run(net, 10);
    }
    expect_no_effect(admin);
}

static const struct raft *raft_of(const struct guarded_net *net, node_id place, group_id group)
{
    return node_raft(net->hosts[place].front.node->groups, group);
}

static node_id leader_of(const struct guarded_net *net, group_id group)
{
    for (node_id id = 1; id <= net->founder_count; id++) {
        const struct raft *raft = raft_of(net, id, group);
        if (raft->role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

/* Lets all voters of group 0 log its next entry without applying it, except the two leaders and a
 * majority of the shard. Returns group 0's leader; NULL unless the stale voters are a majority. */
static struct guarded_host *make_voters_stale(struct guarded_net *net)
{
    const node_id leader = leader_of(net, CLUSTER_GROUP_ROOT);
    const node_id shard_leader = leader_of(net, CLUSTER_GROUP_FIRST);
    if (leader == NODE_NONE || shard_leader == NODE_NONE) {
        return NULL;
    }
    const struct raft *root = raft_of(net, leader, CLUSTER_GROUP_ROOT);
    const struct raft_configuration *shard =
        &raft_of(net, shard_leader, CLUSTER_GROUP_FIRST)->configuration;
    bool has_majority = leader != shard_leader && raft_configuration_has_voter(shard, leader);
    size_t stale_count = 0;
    for (node_id id = net->founder_count; id >= 1; id--) {
        if (id == leader || id == shard_leader) {
            continue;
        }
        if (!has_majority && raft_configuration_has_voter(shard, id)) {
            has_majority = true;
        } else if (raft_configuration_has_voter(&root->configuration, id)) {
            net->hosts[id].deaf_from = root->log.last_index + 1;
            stale_count++;
        }
    }
    return 2 * stale_count > root->configuration.voter_count ? &net->hosts[leader] : NULL;
}

static void keep_loading(struct guarded_net *net)
{
    for (int ms = 0; ms < SENDING_MS; ms += 10) {
        for (node_id id = 1; id <= net->founder_count; id++) {
            struct guarded_client *client = &net->hosts[id].clients[FORMER];
            if (client->session != NULL && !client->is_waiting) {
                guarded_send(&net->hosts[id], client, LOAD_SCRIPT);
            }
        }
        guarded_run(net, 10);
    }
}

/* The stale voters elect one of their own, which gets a write before it has applied the change. */
static void run_new_map_leader(struct guarded_net *net)
{
    log_in_everywhere(net, &net->hosts[1]);
    struct guarded_host *admin = make_voters_stale(net);
    if (admin != NULL && revoke(admin, REVOCATIONS[0], false)) {
        for (node_id id = 1; id <= net->founder_count; id++) {
            if (net->hosts[id].deaf_from == 0) {
                cut_off(net, id, true);
                guarded_hang_up(&net->hosts[id].clients[FORMER]);
            }
            net->hosts[id].deaf_from = 0;
        }
        keep_loading(net);
    }
    expect_no_effect(&net->hosts[1]);
}

void revoking_run(uint64_t seed, struct violation *violation)
{
    struct guarded_net *net = heap_alloc(sizeof *net);
    guarded_net_init(net, seed ^ UINT64_C(0x5245564F4B450002), violation, CHECKER);
    for (node_id id = 1; id <= net->founder_count; id++) {
        guarded_power_on(&net->hosts[id]);
    }
    for (int i = 0; i < ROUNDS && !violation->found; i++) {
        run_round(net);
    }
    if (!violation->found) {
        run_new_map_leader(net);
    }
    guarded_net_deinit(net);
    heap_free(net);
}
