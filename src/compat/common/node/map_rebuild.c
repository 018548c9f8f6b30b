#include "compat/common/node/map_rebuild.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "compat/common/node/private.h"
#include "core/cluster/boot/boot.h"
#include "core/cluster/planner/last_replica.h"
#include "core/cluster/text.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/control/health/local_status.h"
#include "node/control/map/map_exchange.h"
#include "node/control/map/map_group.h"
#include "node/control/membership/join/joining.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"

#include <stdio.h>

/* Delay before a wait is reported. Replacing a member without a rebuild takes less time, and needs
 * no warning. */
#define QUIET_MS 1000
/* The map shows a group's intended members, not the voters in its Raft log. So a group with a lost
 * voter is suspected of lacking a quorum after this long without a leader. If its surviving voters
 * seem to be enough, they get as long again to elect one, from when all members have answered. */
#define LEADERLESS_MS 5000

_Static_assert(JOIN_REFERRAL_KEEP_MS >= MEMBER_PROBE_VALID_MS,
               "a referral must outlast the answer that came with it");

struct map_rebuild {
    struct member_probe roll_call;
    uint64_t promise_version; /* The promise binds while the node has this map version. */
    struct node_set promise;
    uint64_t look_at_ms;
    uint64_t calling_since_ms;    /* Start of probing all members; 0 = not probing all. */
    uint64_t leaderless_since_ms; /* 0 = every local group with a lost voter has a leader. */
    uint64_t missing_at_ms;       /* When some member's answer was last missing. */
    uint64_t log_at_ms;
    char text[BOOT_TEXT_SIZE_MAX];
};

/* Summary of the probe answers for the members of the current map. */
struct census {
    struct node_set lost;
    struct node_set missing;
    bool has_loss; /* A lost member once had a data directory, and an empty node has replaced it. */
    bool has_newcomer;  /* Such a member is not being removed yet. */
    bool all_promised;  /* Every survivor has made this node's promise. */
    uint64_t with_data; /* Bits of the Raft keyspaces with data on any survivor. */
    /* Borrowed: a later member that a removed node has named. It may have a newer map. */
    const struct cluster_address *referral;
};

/* ---- the promise ---- */

static const struct whole_file kind = {.path = MAP_REBUILD_PATH,
                                       .path_new = MAP_REBUILD_PATH ".new",
                                       .magic = "QRTFENCE",
                                       .version = 1,
                                       .body_max = 8 + NODE_SET_ENCODED_MAX};

int map_rebuild_start(struct control *control, char *error, size_t error_size)
{
    struct map_rebuild *rebuild = heap_alloc(sizeof *rebuild);
    control->policy->map_rebuild = rebuild;
    if (!control->ctx->options.rebuilds_map || control->ctx->identity.cluster_id == 0) {
        return Q_OK;
    }
    struct buf body = {0};
    int err = whole_file_load(&kind, control->ctx->files, &body);
    if (err == Q_OK) {
        struct reader r = reader_of(buf_bytes(&body));
        rebuild->promise_version = read_u64(&r);
        node_set_read(&r, &rebuild->promise);
        err = reader_is_done(&r) ? Q_OK : Q_ECORRUPT;
    }
    buf_deinit(&body);
    if (err == Q_OK || err == Q_ENOTFOUND) {
        return Q_OK;
    }
    (void)snprintf(error, error_size,
                   "the file " MAP_REBUILD_PATH " of the data directory cannot be used: %s; "
                   "started on an empty data directory this node comes back as a new member",
                   err_text(err));
    return err;
}

void map_rebuild_stop(struct control *control)
{
    heap_free(control->policy->map_rebuild);
    control->policy->map_rebuild = NULL;
}

static bool has_promised(const struct control *control)
{
    return control->policy->map_rebuild->promise_version == control->ctx->view.map->version;
}

const struct node_set *map_rebuild_promise(const struct control *control)
{
    static const struct node_set none;
    return has_promised(control) ? &control->policy->map_rebuild->promise : &none;
}

static int store_promise(struct node_context *ctx, const struct node_set *promise)
{
    uint8_t body[8 + NODE_SET_ENCODED_MAX];
    struct writer w = writer_of(body, sizeof body);
    write_u64(&w, ctx->view.map->version);
    node_set_write(&w, promise);
    Q_CHECK(!w.failed);
    return whole_file_store(&kind, ctx->files, bytes_of(body, writer_size(&w)));
}

bool map_rebuild_fence(struct control *control, const struct node_set *members)
{
    struct node_set promise = *map_rebuild_promise(control);
    bool grows = false;
    for (size_t i = 0; i < members->count; i++) {
        if (links_peer(control->links, members->ids[i]) == NULL) {
            return false;
        }
        grows = node_set_add(&promise, members->ids[i]) || grows;
    }
    if (!grows) {
        return true;
    }
    if (groups_any_is_installing(control->groups)) {
        /* A snapshot installation cannot be paused, but finishes without other nodes. */
        return false;
    }
    const int err = store_promise(control->ctx, &promise);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "storing the file " MAP_REBUILD_PATH " failed");
        return false;
    }
    control->policy->map_rebuild->promise = promise;
    control->policy->map_rebuild->promise_version = control->ctx->view.map->version;
    control->policy->map_rebuild->look_at_ms = control->ctx->now_ms;
    return true;
}

struct member_probe *map_rebuild_member_probe(const struct control *control)
{
    return &control->policy->map_rebuild->roll_call;
}

void map_rebuild_receive_probe(struct control *control,
                               node_id from,
                               uint64_t cluster_id,
                               const struct peer_header *header,
                               struct reader *r)
{
    if (control->ctx->booted ? map_rebuild_is_enabled(control->ctx)
                             : control->ctx->options.rebuilds_map) {
        member_probe_receive(control, from, cluster_id, header, r);
    }
}

/* ---- finding the survivors ---- */

bool map_rebuild_is_enabled(const struct node_context *ctx)
{
    const struct cluster_map *map = ctx->view.map;
    bool is_enabled = ctx->options.rebuilds_map && ctx->has_real_map;
    for (size_t i = 0; i < map->node_count && is_enabled; i++) {
        /* Cells (--cells) refer to each other by nonce. */
        is_enabled = map->nodes[i].first_cell == 0;
    }
    return is_enabled;
}

bool map_rebuild_is_displaced(const struct control *control, const struct cluster_node *member)
{
    const struct member_probe_result *answer = member_probe_answer(control, member);
    if (cluster_node_is_lost(member)) {
        return true;
    }
    if (answer != NULL) {
        return answer->is_empty;
    }
    /* A successor that has joined answers no probe for the removed member. */
    return member->state == CLUSTER_NODE_REMOVING &&
           cluster_node_has_successor(control->ctx->view.map, member);
}

static bool holds_last_replica(const struct control *control, const struct cluster_node *member)
{
    const struct cluster_map *map = control->ctx->view.map;
    struct node_set emptied = {0};
    for (size_t i = 0; i < map->node_count; i++) {
        if (map_rebuild_is_displaced(control, &map->nodes[i])) {
            (void)node_set_add(&emptied, map->nodes[i].id);
        }
    }
    return last_replica_is_held_by(map, member, &emptied);
}

/* Returns whether a member that does not answer may be counted as lost: it is dead, and is either
 * being removed or only a reserved address where no node has joined. */
static bool is_written_off(const struct control *control, const struct cluster_node *member)
{
    const uint64_t since_ms = control->policy->map_rebuild->calling_since_ms;
    const bool is_announced =
        member->state == CLUSTER_NODE_JOINING && member->nonce == cluster_vacant_nonce(member->id);
    return (member->state == CLUSTER_NODE_REMOVING || is_announced) && since_ms != 0 &&
           control->ctx->now_ms >= since_ms + node_dead_after_ms(control->ctx) &&
           peer_is_dead(control->links, member->id) &&
           (control->ctx->options.gives_up_lost || !holds_last_replica(control, member));
}

static void count_member(const struct control *control,
                         const struct cluster_node *member,
                         struct census *census)
{
    const struct node_set *promise = map_rebuild_promise(control);
    const struct member_probe_result *answer = member_probe_answer(control, member);
    if (map_rebuild_is_displaced(control, member)) {
        const bool is_loss = member->nonce != cluster_vacant_nonce(member->id);
        (void)node_set_add(&census->lost, member->id);
        census->has_loss = census->has_loss || is_loss;
        census->has_newcomer =
            census->has_newcomer || (is_loss && member->state != CLUSTER_NODE_REMOVING);
    } else if (node_set_has(promise, member->id) ||
               (answer == NULL && is_written_off(control, member))) {
        (void)node_set_add(&census->lost, member->id);
    } else if (answer == NULL || answer->map_version != control->ctx->view.map->version) {
        (void)node_set_add(&census->missing, member->id);
    } else {
        census->with_data |= answer->with_data;
        census->all_promised = census->all_promised && answer->fenced_count == promise->count;
    }
}

static void take_census(const struct control *control, struct census *out)
{
    const struct cluster_map *map = control->ctx->view.map;
    *out = (struct census){.all_promised = has_promised(control),
                           .referral = joining_referral(control)};
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].id != control->ctx->self) {
            count_member(control, &map->nodes[i], out);
        }
    }
}

static bool has_no_leader(const struct groups *groups,
                          const struct cluster_shard *shard,
                          const struct node_set *lost)
{
    const struct replica *replica = groups_replica(groups, shard->group);
    if (replica == NULL || replica->raft.leader != NODE_NONE) {
        return false;
    }
    for (size_t i = 0; i < lost->count; i++) {
        if (raft_configuration_has_voter(&replica->raft.configuration, lost->ids[i])) {
            return true;
        }
    }
    return false;
}

/* Whether the voters that are not lost make a quorum, by this node's log of the group. */
static bool survivors_can_elect(const struct groups *groups,
                                const struct cluster_shard *shard,
                                const struct node_set *lost)
{
    const struct raft *raft = &groups_replica(groups, shard->group)->raft;
    struct raft_tally tallies[REPLICAS_MAX];
    for (size_t i = 0; i < raft->progress_count; i++) {
        const node_id id = raft->progress[i].id;
        tallies[i] = (struct raft_tally){.id = id, .value = node_set_has(lost, id) ? 0 : 1};
    }
    return raft_configuration_agreed(&raft->configuration, tallies, raft->progress_count) > 0;
}

/* The Raft groups without a quorum: whether group 0 is one, and a bit for each affected
 * keyspace. */
struct damage {
    bool has_root;
    uint64_t keyspaces;
    bool is_suspected; /* Another group has no leader, but its survivors may still elect one. */
};

static struct damage assess_damage(struct control *control, const struct node_set *lost)
{
    struct map_rebuild *rebuild = control->policy->map_rebuild;
    const struct cluster_map *map = control->ctx->view.map;
    const uint64_t since_ms =
        rebuild->leaderless_since_ms != 0 ? rebuild->leaderless_since_ms : control->ctx->now_ms;
    struct damage damage = {0};
    rebuild->leaderless_since_ms = 0;
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        const bool is_leaderless = has_no_leader(control->groups, shard, lost);
        rebuild->leaderless_since_ms = is_leaderless ? since_ms : rebuild->leaderless_since_ms;
        const bool is_overdue = is_leaderless && control->ctx->now_ms >= since_ms + LEADERLESS_MS;
        const bool may_elect = is_overdue && survivors_can_elect(control->groups, shard, lost) &&
                               control->ctx->now_ms < rebuild->missing_at_ms + LEADERLESS_MS;
        const bool is_stuck = cluster_shard_lacks_quorum(shard, lost) || (is_overdue && !may_elect);
        damage.is_suspected = damage.is_suspected || may_elect;
        if (is_stuck && i == 0) {
            damage.has_root = true;
        } else if (is_stuck && !cluster_shard_is_leaderless(map, shard)) {
            damage.keyspaces |= cluster_keyspace_bit(map, shard);
        }
    }
    return damage;
}

static bool is_cured_by_rebuild(const struct cluster_map *map,
                                const struct damage *damage,
                                uint64_t with_data)
{
    bool is_cured = damage->has_root;
    for (size_t i = 0; i < map->shard_count && !is_cured; i++) {
        is_cured = (damage->keyspaces & cluster_keyspace_bit(map, &map->shards[i])) != 0 &&
                   cluster_shard_is_renewable(map, &map->shards[i], with_data);
    }
    return is_cured;
}

/* ---- explaining the wait ---- */

static void explain_missing(const struct cluster_map *map,
                            const struct node_set *missing,
                            struct text *text)
{
    text_word(text, MAP_REBUILD_WAITS
              "; if they were needed for "
              "a majority, the cluster map is rebuilt when every member has answered. Start "
              "these, with or without their data:");
    for (size_t i = 0; i < missing->count; i++) {
        text_word(text, i > 0 ? ", " : " ");
        text_bytes(text, cluster_address_bytes(&cluster_map_node(map, missing->ids[i])->peer));
    }
    /* A node whose stored removal names no later members runs, but is silent. */
    text_word(text, ". If one of them runs and was removed, empty its directory");
}

static void explain_referral(const struct cluster_address *member, struct text *text)
{
    text_word(text, "members in this node's map were removed, and the cluster has gone on at ");
    text_bytes(text, cluster_address_bytes(member));
    text_word(text, ", which has not answered. If all its data is lost, restart the removed nodes "
                    "on empty data directories, and the cluster map is rebuilt");
}

static void explain_keyspaces(const struct cluster_map *map, uint64_t keyspaces, struct text *text)
{
    text_word(text, "linearizable data is not recovered automatically. Stop all nodes and run "
                    "quorate recover; a majority of the replicas is lost in keyspace");
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if ((keyspaces >> i & 1) != 0) {
            text_word(text, " ");
            text_bytes(text, cluster_name_bytes(&map->keyspaces[i].name));
        }
    }
}

static void explain_rebuild(struct control *control,
                            const struct census *census,
                            uint64_t stuck_keyspaces)
{
    struct map_rebuild *rebuild = control->policy->map_rebuild;
    if (control->ctx->now_ms < rebuild->calling_since_ms + QUIET_MS) {
        return;
    }
    struct text text = text_of(rebuild->text, sizeof rebuild->text);
    if (census->referral != NULL) {
        explain_referral(census->referral, &text);
    } else if (census->missing.count > 0) {
        explain_missing(control->ctx->view.map, &census->missing, &text);
    } else if (stuck_keyspaces != 0) {
        explain_keyspaces(control->ctx->view.map, stuck_keyspaces, &text);
    }
    if (text.used > 0 && control->ctx->now_ms >= rebuild->log_at_ms) {
        rebuild->log_at_ms = control->ctx->now_ms + BOOT_LOG_EVERY_MS;
        log_event(LOG_WARN, "map_rebuild_waits", "state=\"%s\"", rebuild->text);
    }
}

const char *map_rebuild_text(const struct control *control)
{
    return control->policy->map_rebuild->text;
}

/* ---- the turn ---- */

static void rebuild_map(struct control *control, const struct census *census)
{
    const uint64_t base = control->ctx->view.map->version;
    struct cluster_map *map = map_new();
    cluster_map_copy(map, control->ctx->view.map);
    cluster_map_rebuild(map, &census->lost, census->with_data);
    view_take(&control->ctx->view, map);
    heap_free(map);
    map_group_has_newer_map(control);
    if (control->ctx->failure == Q_OK) {
        log_event(LOG_WARN, "map_rebuilt", "epoch=%llu from_version=%llu lost=%zu",
                  (unsigned long long)cluster_epoch_of(control->ctx->view.map->version),
                  (unsigned long long)base, census->lost.count);
        map_announce(control);
    }
}

/* Every member has answered, and a rebuild is needed or has begun. */
static void advance_rebuild(struct control *control, const struct census *census)
{
    const struct cluster_map *map = control->ctx->view.map;
    const node_id rebuilder = cluster_rebuilder(map, &census->lost);
    if (rebuilder == NODE_NONE || cluster_next_epoch(map, &census->lost) > CLUSTER_EPOCH_MAX) {
        return;
    }
    if (census->lost.count > map_rebuild_promise(control)->count) {
        (void)map_rebuild_fence(control, &census->lost); /* A failure is retried. */
    } else if (rebuilder == control->ctx->self && census->all_promised) {
        rebuild_map(control, census);
    }
}

static void check_members(struct control *control)
{
    struct map_rebuild *rebuild = control->policy->map_rebuild;
    struct census census;
    take_census(control, &census);
    if (census.missing.count > 0) {
        rebuild->missing_at_ms = control->ctx->now_ms;
    }
    const struct node_set none = {0};
    const struct damage damage = assess_damage(control, census.has_loss ? &census.lost : &none);
    const bool is_left_behind =
        census.referral != NULL && node_group_leader(control, CLUSTER_GROUP_ROOT) == NODE_NONE;
    const bool is_calling = has_promised(control) || census.has_newcomer || is_left_behind ||
                            damage.is_suspected || damage.has_root || damage.keyspaces != 0;
    member_probe_ask(control, is_calling);
    rebuild->text[0] = '\0';
    if (!is_calling) {
        rebuild->calling_since_ms = 0;
        return;
    }
    if (rebuild->calling_since_ms == 0) {
        rebuild->calling_since_ms = control->ctx->now_ms;
    }
    census.with_data |= member_probe_own_data(control);
    const bool is_wanted = has_promised(control) ||
                           is_cured_by_rebuild(control->ctx->view.map, &damage, census.with_data);
    explain_rebuild(control, &census, is_wanted ? 0 : damage.keyspaces);
    if (is_wanted && census.missing.count == 0 && census.referral == NULL) {
        advance_rebuild(control, &census);
    }
}

void map_rebuild_turn(struct control *control)
{
    struct map_rebuild *rebuild = control->policy->map_rebuild;
    if (control->ctx->now_ms >= map_rebuild_deadline(control)) {
        rebuild->look_at_ms = control->ctx->now_ms + MEMBER_PROBE_EVERY_MS;
        if (map_rebuild_is_enabled(control->ctx)) {
            check_members(control);
        }
    }
}

uint64_t map_rebuild_deadline(const struct control *control)
{
    return control->ctx->options.rebuilds_map ? control->policy->map_rebuild->look_at_ms
                                              : UINT64_MAX;
}
