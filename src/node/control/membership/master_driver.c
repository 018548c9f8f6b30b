/* Keeps the cluster map's records of masters up to date (master_driver.h). A shard's master is the
 * node to which Sentinel and the Redis Cluster port send its clients. */
#include "node/control/membership/master_driver.h"

#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/masters.h"
#include "node/context/context.h"
#include "node/control/health/reachability.h"
#include "node/control/health/routing_hints.h"
#include "node/control/membership/private.h"
#include "node/control/membership/sentinel_master.h"
#include "node/control/state.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/raft/inspect/group_status.h"
#include "node/router/map/map_change.h"

/* Least interval between two checks of the members. They use the turns that the node takes anyway,
 * so that they do not wake an idle node. */
#define CHECK_MS 50
/* A member that was heard within this time counts towards the majority; idle peers are pinged every
 * second. It is well below the silence after which a member is down. */
#define HEARD_MS 2500
/* Time for all members to connect after this node has joined the majority. */
#define CONNECT_MS 3000
/* The pause after a successful proposal doubles until a member changes its state. That slows down
 * two nodes that disagree about who is up, and so undo each other's records. */
#define PAUSE_MS     250
#define PAUSE_MS_MAX 16000
/* The pause after a failed proposal. */
#define RETRY_MS 1000

struct member {
    node_id id;
    enum master_presence presence; /* As of the last check; never MASTER_NO_LISTENER. */
    bool was_heard;                /* Since this node has joined the majority. */
    uint32_t return_ms;            /* See MASTER_RETURN_MS; 0 = it has not failed. */
    uint64_t up_since_ms;
    uint64_t addresses_hash;
};

struct master_driver {
    struct control *control; /* Borrowed. */
    char listeners[LISTENERS_MAX][LISTENER_NAME_SIZE];
    size_t listener_count;
    keyspace_id keyspaces[CLUSTER_KEYSPACES_MAX]; /* Those that clients use; some may be gone. */
    struct member members[CLUSTER_NODES_MAX];     /* In the order of the map's nodes. */
    size_t member_count;
    struct sentinel_shard sentinel; /* As of the last check. */
    node_id sentinel_record;        /* The Sentinel shard's recorded master at that check. */
    uint64_t checked_at_ms;
    uint64_t majority_since_ms; /* 0 = this node does not hear a majority of group 0. */
    bool is_due;                /* Something has changed since the last plan. */
    uint64_t plan_at_ms;        /* Earliest next plan. */
    uint64_t pause_ms; /* See PAUSE_MS; 0 = no proposal has succeeded since a member changed. */
    struct map_change change;
    bool is_proposing;
    uint64_t awaited_version; /* The map version with the last proposal. */
};

/* The memory of one plan. */
struct planning {
    struct masters_view view;
    struct masters_scratch scratch;
    uint8_t list[CLUSTER_COMMAND_MASTERS_MAX];
    struct cluster_command command;
};

/* ---- watching the members ---- */

static bool is_heard(const struct control *control, node_id id)
{
    const struct peer *peer = links_peer(control->links, id);
    return node_takes_clients(control, id) &&
           (peer == NULL || (peer->connected && peer->control->about.hash != 0 &&
                             links_silent_ms(control->links, id) < HEARD_MS));
}

static bool hears_majority(const struct control *control)
{
    const struct cluster_members *voters = &control->ctx->view.map->root.replicas;
    size_t count = 0;
    for (size_t i = 0; i < voters->count; i++) {
        count += is_heard(control, voters->nodes[i]);
    }
    return 2 * count > voters->count && is_heard(control, control->ctx->self);
}

/* Aligns `members` with the map. Both ascend by id, and a new node has the highest id, except in a
 * rebuilt map. */
static void follow_members(struct master_driver *driver, const struct cluster_map *map)
{
    size_t from = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        from = from < i ? i : from;
        while (from < driver->member_count && driver->members[from].id < id) {
            from++;
        }
        const bool is_known = from < driver->member_count && driver->members[from].id == id;
        driver->members[i] = is_known ? driver->members[from] : (struct member){.id = id};
    }
    driver->member_count = map->node_count;
}

static void note_failure(struct member *member, uint64_t now_ms)
{
    const bool is_flapping =
        member->return_ms > 0 && now_ms < member->up_since_ms + member->return_ms + MASTER_FLAP_MS;
    const uint32_t longer_ms = is_flapping ? 2 * member->return_ms : MASTER_RETURN_MS;
    member->return_ms = longer_ms < MASTER_RETURN_MS_MAX ? longer_ms : MASTER_RETURN_MS_MAX;
}

static enum master_presence watch_member(const struct master_driver *driver, struct member *member)
{
    const struct control *control = driver->control;
    const uint64_t now_ms = control->ctx->now_ms;
    const bool was_up = member->presence >= MASTER_RETURNING;
    if (!node_takes_clients(control, member->id)) {
        if (was_up && member->was_heard) {
            note_failure(member, now_ms);
        }
        if (node_is_cut_off(control, member->id) ||
            node_is_reached_by_others_only(control, member->id)) {
            return MASTER_UNHEARD; /* It still runs, and would take its shards back. */
        }
        const bool is_overdue = now_ms >= driver->majority_since_ms + CONNECT_MS;
        return member->was_heard || is_overdue ? MASTER_DOWN : MASTER_UNHEARD;
    }
    const bool is_well = is_heard(control, member->id);
    member->was_heard = member->was_heard || is_well;
    if (!was_up || !is_well || cluster_members_have(&driver->sentinel.unfit, member->id)) {
        member->up_since_ms = now_ms;
    }
    /* This node does not know whether it is flapping itself, so it leaves that to the others. */
    const uint32_t least_ms = member->id == control->ctx->self ? MASTER_FLAP_MS : MASTER_RETURN_MS;
    const uint32_t wait_ms = member->return_ms > least_ms ? member->return_ms : least_ms;
    return now_ms >= member->up_since_ms + wait_ms ? MASTER_STEADY : MASTER_RETURNING;
}

static void leave_majority(struct master_driver *driver)
{
    driver->majority_since_ms = 0;
    for (size_t i = 0; i < driver->member_count; i++) {
        driver->members[i].presence = MASTER_UNHEARD;
        driver->members[i].was_heard = false;
    }
    router_change_map_cancel(driver->control->router, &driver->change);
    driver->is_proposing = false;
}

static void plan_soon(struct master_driver *driver)
{
    driver->is_due = true;
    driver->pause_ms = 0;
    driver->plan_at_ms = min_u64(driver->plan_at_ms, driver->control->ctx->now_ms + PAUSE_MS);
}

/* Whether this node leads the shard, and the replica does not answer it. That finds a master whose
 * silence has caused the election, seconds before it counts as down. */
static bool ignores_leader(const struct control *control, group_id group, node_id id)
{
    const struct raft *raft = node_raft(control->groups, group);
    if (raft == NULL || raft->role != RAFT_LEADER || id == control->ctx->self) {
        return false;
    }
    const uint64_t led_ms = control->ctx->now_ms - raft->elected_at_ms;
    return !node_takes_clients(control, id) ||
           (led_ms >= control->ctx->options.election_min_ms &&
            links_silent_ms(control->links, id) >= min_u64(led_ms, HEARD_MS));
}

static struct cluster_members find_unfit(const struct control *control,
                                         const struct cluster_shard *shard)
{
    struct cluster_members unfit = {0};
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (ignores_leader(control, shard->group, id) ||
            (node_takes_clients(control, id) && !sentinel_master_is_fit(control, id))) {
            unfit.nodes[unfit.count++] = id;
        }
    }
    return unfit;
}

static void watch_sentinel_shard(struct master_driver *driver)
{
    const struct control *control = driver->control;
    const struct sentinel_view view = node_sentinel_view(control);
    if (view.group == 0) {
        driver->sentinel.group = 0;
        return;
    }
    const struct cluster_shard *shard = cluster_map_shard(control->ctx->view.map, view.group);
    const struct cluster_members unfit = find_unfit(control, shard);
    if (view.leader != driver->sentinel.leader ||
        !cluster_members_same(&unfit, &driver->sentinel.unfit)) {
        plan_soon(driver);
    }
    /* A replaced master may be stopping without this node knowing. So it is treated as if it had
     * just restarted, and does not get shards back at once. */
    for (size_t i = 0; i < driver->member_count && shard->master != driver->sentinel_record; i++) {
        if (driver->members[i].id == driver->sentinel_record) {
            driver->members[i].up_since_ms = control->ctx->now_ms;
        }
    }
    driver->sentinel.group = view.group;
    driver->sentinel.leader = view.leader;
    driver->sentinel.unfit = unfit;
    driver->sentinel.prefers_leader = view.prefers_leader;
    driver->sentinel_record = shard->master;
}

static void check_members(struct master_driver *driver)
{
    const struct control *control = driver->control;
    const uint64_t now_ms = control->ctx->now_ms;
    const bool was_paused = now_ms >= driver->checked_at_ms + HEARD_MS;
    driver->checked_at_ms = now_ms;
    follow_members(driver, control->ctx->view.map);
    if (was_paused || !hears_majority(control)) {
        leave_majority(driver);
        return;
    }
    driver->majority_since_ms = driver->majority_since_ms == 0 ? now_ms : driver->majority_since_ms;
    watch_sentinel_shard(driver);
    for (size_t i = 0; i < driver->member_count; i++) {
        struct member *member = &driver->members[i];
        const struct peer *peer = links_peer(control->links, member->id);
        const uint64_t addresses_hash = peer != NULL ? peer->control->about.hash : 0;
        const enum master_presence presence = watch_member(driver, member);
        if (presence != member->presence || addresses_hash != member->addresses_hash) {
            plan_soon(driver);
        }
        member->presence = presence;
        member->addresses_hash = addresses_hash;
    }
}

/* ---- planning ---- */

static bool is_own_listener(const struct master_driver *driver, const char *name)
{
    for (size_t i = 0; i < driver->listener_count; i++) {
        if (strcmp(driver->listeners[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static enum master_presence presence_at_port(const struct master_driver *driver,
                                             const struct member *member)
{
    if (member->presence < MASTER_RETURNING || driver->listener_count == 0) {
        return member->presence;
    }
    struct client_address addresses[LISTENERS_MAX];
    const size_t count = node_client_addresses(driver->control, member->id, addresses);
    for (size_t i = 0; i < count; i++) {
        if (addresses[i].protocol == CLIENT_RESP && is_own_listener(driver, addresses[i].name)) {
            return member->presence;
        }
    }
    return count > 0 || member->id == driver->control->ctx->self ? MASTER_NO_LISTENER
                                                                 : MASTER_UNHEARD;
}

static void build_view(const struct master_driver *driver, struct masters_view *view)
{
    const struct control *control = driver->control;
    const struct cluster_map *map = control->ctx->view.map;
    view->self = control->ctx->self;
    view->lacks_port = driver->listener_count == 0;
    view->sentinel = driver->sentinel;
    for (size_t i = 0; i < map->node_count; i++) {
        view->nodes[i] = presence_at_port(driver, &driver->members[i]);
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        for (size_t j = 0; j < CLUSTER_KEYSPACES_MAX; j++) {
            view->is_used[i] |= driver->keyspaces[j] == keyspace->id;
        }
        struct node_shard_view shown;
        if (keyspace->placement != CLUSTER_PLACEMENT_SLOTS &&
            node_shard_view_of(control, keyspace->id, 0, &shown)) {
            view->only_shown[i] = shown.group;
        }
    }
}

/* Any failure is repaired by the next plan. */
static void on_change_done(struct map_change *change)
{
    struct master_driver *driver = change->owner;
    driver->is_proposing = false;
    driver->is_due = true;
    driver->awaited_version = change->result == Q_OK ? change->version : 0;
    if (change->result == Q_OK) {
        driver->pause_ms = min_u64(max_u64(2 * driver->pause_ms, PAUSE_MS), PAUSE_MS_MAX);
    }
    driver->plan_at_ms =
        driver->control->ctx->now_ms + (change->result == Q_OK ? driver->pause_ms : RETRY_MS);
}

static void plan(struct master_driver *driver)
{
    const struct cluster_map *map = driver->control->ctx->view.map;
    struct planning *planning = heap_alloc(sizeof *planning);
    struct writer w = writer_of(planning->list, sizeof planning->list);
    build_view(driver, &planning->view);
    const size_t count = masters_plan(map, &planning->view, &planning->scratch, &w);
    Q_CHECK(!w.failed);
    driver->is_due = false;
    if (count > 0) {
        log_event(LOG_INFO, "masters_proposed", "shards=%zu", count);
        planning->command.kind = CLUSTER_COMMAND_MASTERS;
        planning->command.made_for = map->version;
        planning->command.masters = bytes_of(planning->list, writer_size(&w));
        driver->change = (struct map_change){.done = on_change_done, .owner = driver};
        driver->is_proposing = true;
        router_change_map(driver->control->router, &driver->change, &planning->command, HEARD_MS);
    }
    heap_free(planning);
}

static bool may_plan(const struct master_driver *driver)
{
    const struct node_context *ctx = driver->control->ctx;
    /* The front end reports its listeners only after the node's first turns. A stopping master
     * cannot wait for that: its successor must be announced before its clients are disconnected. */
    const bool knows_listeners =
        driver->listener_count > 0 || driver->sentinel.is_asked ||
        peer_is_stopping(driver->control->links, ctx->self) ||
        ctx->now_ms >= driver->control->membership->first_turn_at_ms + CONNECT_MS;
    return driver->is_due && !driver->is_proposing && ctx->now_ms >= driver->plan_at_ms &&
           driver->majority_since_ms != 0 && knows_listeners &&
           ctx->view.map->version >= driver->awaited_version &&
           cluster_map_node(ctx->view.map, ctx->self) != NULL;
}

/* ---- interface ---- */

static struct master_driver *start_driver(struct control *control)
{
    struct membership *membership = control->membership;
    if (membership->masters == NULL) {
        membership->masters = heap_alloc(sizeof *membership->masters);
        membership->masters->control = control;
        /* The first check is due at once, and does not look like the end of a pause. */
        membership->masters->checked_at_ms = max_u64(control->ctx->now_ms, CHECK_MS) - CHECK_MS;
    }
    return membership->masters;
}

static bool has_record_to_keep(const struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    const group_id sentinel = node_sentinel_view(control).group;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->master == control->ctx->self ||
            (shard->master != NODE_NONE && shard->group == sentinel)) {
            return true;
        }
    }
    return false;
}

void node_shows_masters(struct control *control, const char *listener, keyspace_id keyspace)
{
    struct master_driver *driver = start_driver(control);
    if (!is_own_listener(driver, listener)) {
        const size_t size = strlen(listener) + 1;
        Q_CHECK(driver->listener_count < LISTENERS_MAX && size <= LISTENER_NAME_SIZE);
        memcpy(driver->listeners[driver->listener_count++], listener, size);
    }
    keyspace_id *unused = NULL;
    for (size_t i = 0; i < CLUSTER_KEYSPACES_MAX; i++) {
        if (driver->keyspaces[i] == keyspace) {
            unused = &driver->keyspaces[i];
            break;
        }
        if (cluster_map_keyspace(control->ctx->view.map, driver->keyspaces[i]) == NULL) {
            unused = &driver->keyspaces[i];
        }
    }
    Q_CHECK(unused != NULL);
    *unused = keyspace;
    driver->is_due = true;
}

void node_shows_sentinel_master(struct control *control)
{
    struct master_driver *driver = start_driver(control);
    driver->is_due |= !driver->sentinel.is_asked;
    driver->sentinel.is_asked = true;
}

void master_driver_turn(struct control *control)
{
    struct membership *membership = control->membership;
    const struct cluster_map *map = control->ctx->view.map;
    sentinel_master_catch_up(control);
    if (map->version != membership->masters_version) {
        if (membership->masters_version == 0) {
            membership->first_turn_at_ms = control->ctx->now_ms;
        }
        membership->masters_version = map->version;
        if (membership->masters != NULL || has_record_to_keep(control)) {
            start_driver(control)->is_due = true;
        }
    }
    struct master_driver *driver = membership->masters;
    if (driver == NULL || control->ctx->now_ms < driver->checked_at_ms + CHECK_MS) {
        return;
    }
    check_members(driver);
    if (may_plan(driver)) {
        plan(driver);
    }
}

uint64_t master_driver_deadline(const struct control *control)
{
    const struct master_driver *driver = control->membership->masters;
    return driver != NULL && may_plan(driver) ? driver->checked_at_ms + CHECK_MS : UINT64_MAX;
}

void master_driver_stop(struct control *control)
{
    heap_free(control->membership->masters);
    control->membership->masters = NULL;
}
