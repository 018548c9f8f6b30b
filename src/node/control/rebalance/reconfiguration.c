#include "node/control/rebalance/reconfiguration.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/zones.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/control/health/lag.h"
#include "node/control/rebalance/demotion.h"
#include "node/control/rebalance/leader_transfer.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/follower_lag.h"
#include "node/groups/groups.h"
#include "node/links/links.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/replica.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/map/map_change.h"
#include "node/router/request/requests.h"

/* Interval between the steps of a group. */
#define STEP_MS 100
/* Delay of the next step after an answer. Not 0, because each pass visits all moving groups. */
#define SOON_MS 20
/* Pause after a failed request, because the network or the map must change first. */
#define PAUSE_MS 500
/* An older sample of the commit index says nothing about whether a learner keeps up. */
#define LOOK_MS_MAX 300
/* A voter that has been silent for this long is neither waited for nor worth keeping. */
#define LOST_VOTER_MS 2000
/* Timeout of the requests that read the map's version and confirm leadership. */
#define QUESTION_MS 2000
/* Interval between checks of leaders that may have to transfer leadership. */
#define ASTRAY_MS 500
/* Most transfers per check, because writes wait during a transfer. */
#define HAND_OVERS_MAX 16
/* The longest wait for an archiver, and the silence after which it counts as stopped. */
#define ARCHIVE_WAIT_MS 30000

enum job_state {
    JOB_READY,
    JOB_ASKS_MAP,  /* Reading the newest map version from group 0. */
    JOB_ASKS_LEAD, /* Confirming that this replica still leads. */
    JOB_REPORTS
};

/* The reconfiguration state of one replica. */
struct reconfig {
    struct replica *replica;  /* Borrowed. */
    struct list link;         /* In struct reconfigs: moving or astray. */
    struct reconfig_job *job; /* Owned; exists while the group is moving. */
    raft_term led_term;       /* The term in which the replica last led. */
    struct leader_transfer transfer;
    struct demotion demotion;
};

struct reconfig_job {
    struct control *control;
    struct replica *replica; /* Borrowed. */
    enum job_state state;
    struct node_request question;
    struct map_change report;
    uint64_t about;        /* Version of the shard's map entry that the question is about. */
    raft_term about_term;  /* The term in which the question was asked. */
    raft_term map_term;    /* The term in which the map's version was read. */
    uint64_t map_version;  /* The version that was read. */
    raft_term led_term;    /* The term in which a majority confirmed this leader. */
    uint64_t led_about;    /* Version of the shard's entry that was known before that. */
    uint64_t target_about; /* Version of the shard's entry with the current target. */
    uint64_t target_at_ms; /* When this leader first saw that version. */
    uint64_t wait_until_ms;
    raft_index seen_commit; /* Commit index at the last step; 0 = none yet. */
    uint64_t seen_at_ms;
    raft_index recent_commit; /* A voter that lacks this entry is behind. */
    uint64_t recent_until_ms;
    raft_index archive_index; /* The new voters have the log from here on; 0 = not noted yet. */
    uint64_t archive_until_ms;
};

static struct replica *replica_of(struct list *link)
{
    return LIST_ITEM(link, struct reconfig, link)->replica;
}

static const struct cluster_shard *shard_of(const struct replica *replica)
{
    return cluster_map_shard(replica->ctx->view.map, replica->group);
}

/* ---- sets of nodes ---- */

static void insert_node(node_id *nodes, uint8_t *count, node_id id)
{
    size_t place = (*count)++;
    while (place > 0 && nodes[place - 1] > id) {
        nodes[place] = nodes[place - 1];
        place--;
    }
    nodes[place] = id;
}

struct raft_configuration reconfig_voters_only(const struct cluster_members *members)
{
    struct raft_configuration out = {0};
    for (size_t i = 0; i < members->count; i++) {
        insert_node(out.voters, &out.voter_count, members->nodes[i]);
    }
    return out;
}

static bool has_learner(const struct raft_configuration *configuration, node_id id)
{
    for (size_t i = 0; i < configuration->learner_count; i++) {
        if (configuration->learners[i] == id) {
            return true;
        }
    }
    return false;
}

/* ---- the job ---- */

static void drop_job(struct router *router, struct replica *replica)
{
    struct reconfig_job *job = replica->reconfig->job;
    if (job == NULL) {
        return;
    }
    /* A report in flight may still be applied. That is harmless: it is either true or stale. */
    router_change_map_cancel(router, &job->report);
    if (job->state == JOB_ASKS_MAP || job->state == JOB_ASKS_LEAD) {
        router_cancel(router, &job->question);
    }
    heap_free(job);
    replica->reconfig->job = NULL;
}

static void next_step_at(struct control *control, uint64_t at_ms)
{
    if (at_ms < control->rebalance->reconfigs.moving_at_ms) {
        control->rebalance->reconfigs.moving_at_ms = at_ms;
    }
}

static void on_reply(struct reconfig_job *job, bool is_good)
{
    struct control *control = job->control;
    job->state = JOB_READY;
    job->wait_until_ms = is_good ? 0 : control->ctx->now_ms + PAUSE_MS;
    next_step_at(control, control->ctx->now_ms + SOON_MS);
}

static struct reply_item first_item(struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_NIL};
    (void)reply_read(&r, &item);
    return item;
}

static void map_answered_version(struct node_request *request, struct bytes reply)
{
    struct reconfig_job *job = request->owner;
    const struct reply_item item = first_item(reply);
    if (item.kind == REPLY_INTEGER) {
        job->map_term = job->about_term;
        job->map_version = (uint64_t)item.integer;
    }
    on_reply(job, item.kind == REPLY_INTEGER);
}

static void lead_confirmed(struct node_request *request, struct bytes reply)
{
    struct reconfig_job *job = request->owner;
    const struct raft *raft = &job->replica->raft;
    const bool is_confirmed = first_item(reply).kind == REPLY_STATUS &&
                              request->forwarded_to == NODE_NONE && raft->role == RAFT_LEADER &&
                              raft->hard.term == job->about_term;
    if (is_confirmed) {
        job->led_term = job->about_term;
        job->led_about = job->about;
    }
    on_reply(job, is_confirmed);
}

static void submit_request(struct reconfig_job *job,
                           enum job_state state,
                           const struct cluster_shard *shard)
{
    const bool is_map = state == JOB_ASKS_MAP;
    job->state = state;
    job->about = shard->changed;
    job->about_term = job->replica->raft.hard.term;
    job->question = (struct node_request){
        .request = {.op = is_map ? OP_MAP_VERSION : OP_NOTHING, .level = LEVEL_LINEARIZABLE},
        .timeout_ms = QUESTION_MS,
        .done = is_map ? map_answered_version : lead_confirmed,
        .owner = job,
        .is_part = true,
    };
    request_submit(job->control->router, &job->question,
                   is_map ? CLUSTER_GROUP_ROOT : job->replica->group);
}

static void report_answered(struct map_change *change)
{
    struct reconfig_job *job = change->owner;
    const bool is_good = change->result == Q_OK;
    if (is_good) {
        job->map_version = change->version; /* That version shows the move as finished. */
    } else if (change->result == Q_ESTALE || change->result == Q_EINVAL) {
        job->map_term = 0; /* There is a newer map than this node's. */
    }
    if (change->result == Q_EINVAL) {
        log_event(LOG_WARN, "placed_refused",
                  "group=%u reason=\"the cluster map refused the report of a replica move: %s\"",
                  job->replica->group, change->text);
    }
    on_reply(job, is_good);
}

static void report(struct reconfig_job *job, const struct cluster_shard *shard)
{
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_PLACED,
        .made_for = shard->changed,
        .group = shard->group,
        .epoch = shard->epoch,
        .members = shard->target,
    };
    Q_MARK(PLACING_REPORTED);
    job->state = JOB_REPORTS;
    job->report.done = report_answered;
    job->report.owner = job;
    router_change_map(job->control->router, &job->report, &command, 0);
}

/* ---- steps ---- */

/* Whether the learner holds all that was committed at the last step, which was recent and after it
 * became a learner. It then keeps up with the writes, and would not delay commits as a voter. */
static bool has_caught_up(const struct reconfig_job *job, node_id id)
{
    const struct raft *raft = &job->replica->raft;
    const struct raft_progress *progress = raft_progress_of(raft, id);
    const bool has_looked = job->seen_commit >= raft->configuration_index &&
                            job->control->ctx->now_ms <= job->seen_at_ms + LOOK_MS_MAX;
    return progress != NULL && progress->state == RAFT_REPLICATE && has_looked &&
           progress->match_index >= job->seen_commit;
}

static void note_commit(struct reconfig_job *job)
{
    if (job->control->ctx->now_ms >= job->recent_until_ms) {
        job->recent_commit = job->replica->raft.commit_index;
        job->recent_until_ms = job->control->ctx->now_ms + LAG_MS_MAX;
    }
    job->seen_commit = job->replica->raft.commit_index;
    job->seen_at_ms = job->control->ctx->now_ms;
}

static bool is_following(const struct reconfig_job *job, node_id id)
{
    const struct replica *replica = job->replica;
    const struct raft_progress *progress = raft_progress_of(&replica->raft, id);
    return id == replica->ctx->self || (progress != NULL && progress->state == RAFT_REPLICATE &&
                                        links_silent_ms(job->control->links, id) < LOST_VOTER_MS);
}

/* Whether the change removes a voter that is working. A learner must then be ready to lead before
 * it takes over. In place of a lost voter, or as an addition, its log alone already adds fault
 * tolerance. */
static bool loses_working_voter(const struct reconfig_job *job,
                                const struct raft_configuration *wanted)
{
    const struct raft_configuration *now = &job->replica->raft.configuration;
    for (size_t i = 0; i < now->voter_count; i++) {
        if (!raft_configuration_has_voter(wanted, now->voters[i]) &&
            is_following(job, now->voters[i])) {
            return true;
        }
    }
    return false;
}

/* A move ends when its new replicas are ready to lead, or have failed. */
static bool awaits_new_replica(const struct reconfig_job *job, const struct cluster_shard *shard)
{
    const struct replica *replica = job->replica;
    for (size_t i = 0; i < shard->target.count; i++) {
        const node_id id = shard->target.nodes[i];
        if (id != replica->ctx->self && !cluster_members_have(&shard->replicas, id) &&
            is_following(job, id) && !follower_is_ready(replica, id)) {
            return true;
        }
    }
    return false;
}

/* Computes the next configuration. Returns false if a learner must catch up first. */
static bool next_members(const struct reconfig_job *job,
                         const struct raft_configuration *wanted,
                         struct raft_configuration *out)
{
    const struct raft_configuration *now = &job->replica->raft.configuration;
    *out = *now;
    out->learner_count = 0;
    memset(out->learners, 0, sizeof out->learners);
    bool have_caught_up = true;
    for (size_t i = 0; i < wanted->voter_count; i++) {
        const node_id id = wanted->voters[i];
        if (!raft_configuration_has_voter(now, id)) {
            insert_node(out->learners, &out->learner_count, id);
            have_caught_up = have_caught_up && has_learner(now, id) && has_caught_up(job, id) &&
                             raft_progress_of(&job->replica->raft, id)->match_index >=
                                 job->replica->reconfig->demotion.granted_index;
            have_caught_up = have_caught_up && (follower_is_ready(job->replica, id) ||
                                                !loses_working_voter(job, wanted));
        }
    }
    if (!raft_configuration_equal(out, now)) {
        Q_MARK(PLACING_LEARNERS);
        return true; /* First add or remove learners. */
    }
    *out = *wanted;
    Q_MARK_IF(PLACING_JOINT, have_caught_up);
    return have_caught_up;
}

/* A joint configuration needs a majority of the new voters, and cannot be taken back without it.
 * They must have answered since this leader saw the target, because one may have just died.
 * They must also keep up, because a full node answers but may refuse entries. */
static bool could_commit(const struct reconfig_job *job, const struct raft_configuration *next)
{
    const struct replica *replica = job->replica;
    const bool is_adding_learners = next->learner_count > 0;
    const uint64_t since_ms = is_adding_learners ? 0 : job->target_at_ms;
    const raft_index needed = is_adding_learners ? 0 : job->recent_commit;
    const struct node_context *ctx = replica->ctx;
    size_t heard = 0;
    for (size_t i = 0; i < next->voter_count; i++) {
        const struct raft_progress *progress = raft_progress_of(&replica->raft, next->voters[i]);
        heard += next->voters[i] == ctx->self ||
                 (progress != NULL && progress->heard_at_ms > since_ms &&
                  progress->match_index >= needed &&
                  ctx->now_ms < progress->heard_at_ms + ctx->options.election_min_ms);
    }
    return 2 * heard > next->voter_count;
}

/* A refill can take hours, so pins and evictions do not wait for it. */
static void hand_over_during_refill(struct control *control, struct replica *replica)
{
    const struct cluster_shard *shard = shard_of(replica);
    if (leader_is_ordered_away(control, shard)) {
        /* If no transfer begins, the next step tries again. */
        (void)leader_transfer_try(control, &replica->reconfig->transfer, replica, shard);
    }
}

/* The new voters lack the entries before their snapshots, and the old ones may leave the cluster
 * as soon as the move is over. */
static bool awaits_archive(struct reconfig_job *job, const struct raft_configuration *next)
{
    const struct replica *replica = job->replica;
    for (size_t i = 0; i < next->voter_count; i++) {
        if (raft_configuration_has_voter(&replica->raft.configuration, next->voters[i])) {
            job->archive_index = 0;
            return false;
        }
    }
    const raft_index archived =
        archive_holds_recent_index(replica->groups, replica->group, ARCHIVE_WAIT_MS);
    if (job->archive_index == 0 && archived < replica->raft.commit_index) {
        job->archive_index = replica->raft.commit_index;
        job->archive_until_ms = replica->ctx->now_ms + ARCHIVE_WAIT_MS;
        log_event(LOG_INFO, "move_awaits_archive", "group=%u index=%llu", replica->group,
                  (unsigned long long)job->archive_index);
    }
    return archived < job->archive_index && replica->ctx->now_ms < job->archive_until_ms;
}

static void take_step(struct reconfig_job *job, const struct raft_configuration *wanted)
{
    struct replica *replica = job->replica;
    struct node_context *ctx = replica->ctx;
    struct raft_configuration next;
    const bool may_go = next_members(job, wanted, &next) && !awaits_archive(job, &next);
    note_commit(job);
    if (!may_go) {
        hand_over_during_refill(job->control, replica);
        return;
    }
    raft_wake(&replica->raft, ctx->now_ms);
    if (!could_commit(job, &next)) {
        replica_touch(replica); /* A quiesced group resumes its heartbeats. */
        return;
    }
    raft_index index = 0;
    const int err = replica_change_members(replica, &next, &index);
    if (err == Q_OK) {
        log_event(LOG_INFO, "members_change", "group=%u voters=%u learners=%u index=%llu",
                  replica->group, next.voter_count, next.learner_count, (unsigned long long)index);
    }
    /* Errors are temporary: another change or a transfer is in progress, or a new voter lags. */
}

/* Whether the committed configuration has exactly the wanted members. */
static bool is_placed(const struct raft *raft, const struct raft_configuration *wanted)
{
    const struct raft_configuration *now = &raft->configuration;
    return raft->configuration_index <= raft->commit_index && raft_configuration_equal(now, wanted);
}

/* Whether this node's map is at least as new as any that an earlier leader of the group has acted
 * on. */
static bool map_is_fresh(const struct reconfig_job *job)
{
    const struct replica *replica = job->replica;
    return job->map_term == replica->raft.hard.term &&
           replica->ctx->view.map->version >= job->map_version;
}

static bool may_act(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return raft->commit_index >= raft->term_start_index && raft->transfer_target == NODE_NONE &&
           replica_is_usable(replica);
}

/* Whether the map waits for a PLACED report of the shard. */
static bool owes_report(const struct replica *replica, const struct cluster_shard *shard)
{
    return cluster_shard_is_moving(shard) ||
           zones_rule_awaits_report(replica->ctx->view.map, shard);
}

/* Whether the group owes a report, has a pending demotion, or differs from the map's target. */
static bool is_due(const struct replica *replica, const struct cluster_shard *shard)
{
    const struct raft_configuration wanted = reconfig_voters_only(&shard->target);
    return owes_report(replica, shard) ||
           demotion_is_pending(&replica->reconfig->demotion, replica) ||
           !raft_configuration_equal(&replica->raft.configuration, &wanted);
}

static void advance_reconfig(struct control *control, struct replica *replica)
{
    struct reconfig_job *job = replica->reconfig->job;
    const struct raft *raft = &replica->raft;
    const struct cluster_shard *shard = shard_of(replica);
    if (raft->role != RAFT_LEADER || shard == NULL || !is_due(replica, shard)) {
        reconfig_schedule(control, replica);
        return;
    }
    if (job->target_about != shard->changed) {
        job->target_about = shard->changed;
        job->target_at_ms = replica->ctx->now_ms;
    }
    if (job->state != JOB_READY || replica->ctx->now_ms < job->wait_until_ms || !may_act(replica)) {
        return;
    }
    if (job->map_term != raft->hard.term) {
        submit_request(job, JOB_ASKS_MAP, shard);
        return;
    }
    const struct raft_configuration wanted = reconfig_voters_only(&shard->target);
    if (!map_is_fresh(job)) {
        Q_MARK(PLACING_WAITS_FOR_MAP);
        return; /* The newer map will arrive soon. */
    }
    const bool is_settled = raft->configuration_index <= raft->commit_index &&
                            !raft_configuration_is_joint(&raft->configuration);
    if (is_settled && demotion_step(&replica->reconfig->demotion, control, replica)) {
        return;
    }
    if (is_placed(raft, &wanted) && !owes_report(replica, shard)) {
        return; /* Only a demotion is pending. */
    }
    if (is_placed(raft, &wanted)) {
        if (awaits_new_replica(job, shard)) {
            hand_over_during_refill(control, replica);
        } else if (job->led_term != raft->hard.term || job->led_about != shard->changed) {
            submit_request(job, JOB_ASKS_LEAD, shard);
        } else {
            report(job, shard);
        }
    } else if (is_settled) {
        take_step(job, &wanted);
    }
}

/* ---- leaders in the wrong place ---- */

static void transfer_leadership(struct control *control, struct replica *replica)
{
    struct reconfigs *all = &control->rebalance->reconfigs;
    const struct cluster_shard *shard = shard_of(replica);
    if (replica->raft.role != RAFT_LEADER || shard == NULL || is_due(replica, shard) ||
        !leader_is_misplaced(control, shard)) {
        reconfig_schedule(control, replica);
    } else if (all->hand_overs < HAND_OVERS_MAX && may_act(replica)) {
        all->hand_overs +=
            leader_transfer_try(control, &replica->reconfig->transfer, replica, shard);
    }
}

/* ---- scheduling ---- */

void reconfig_init(struct control *control)
{
    list_init(&control->rebalance->reconfigs.moving);
    list_init(&control->rebalance->reconfigs.astray);
    control->rebalance->reconfigs.moving_at_ms = UINT64_MAX;
    control->rebalance->reconfigs.astray_at_ms = UINT64_MAX;
}

static void make_job(struct control *control, struct replica *replica)
{
    if (replica->reconfig->job == NULL) {
        replica->reconfig->job = heap_alloc(sizeof *replica->reconfig->job);
        replica->reconfig->job->replica = replica;
        replica->reconfig->job->control = control;
    }
}

void reconfig_schedule(struct control *control, struct replica *replica)
{
    struct reconfigs *all = &control->rebalance->reconfigs;
    const struct cluster_shard *shard = shard_of(replica);
    const bool leads = replica->raft.role == RAFT_LEADER && shard != NULL;
    list_remove(&replica->reconfig->link);
    if (leads && is_due(replica, shard)) {
        make_job(control, replica);
        list_append(&all->moving, &replica->reconfig->link);
        next_step_at(control, control->ctx->now_ms + SOON_MS);
        return;
    }
    drop_job(control->router, replica);
    if (leads && leader_is_misplaced(control, shard)) {
        list_append(&all->astray, &replica->reconfig->link);
        if (all->astray_at_ms == UINT64_MAX) {
            all->astray_at_ms = control->ctx->now_ms + ASTRAY_MS;
        }
    }
}

void reconfig_ask_to_drop(struct control *control,
                          struct replica *replica,
                          node_id from,
                          const struct drop_message *request)
{
    demotion_ask(&replica->reconfig->demotion, replica, from, request);
    reconfig_schedule(control, replica);
}

void reconfig_enter(struct replica *replica)
{
    replica->reconfig = heap_alloc(sizeof *replica->reconfig);
    replica->reconfig->replica = replica;
    list_init(&replica->reconfig->link);
}

void reconfig_leave(struct control *control, struct replica *replica)
{
    list_remove(&replica->reconfig->link);
    drop_job(control->router, replica);
    heap_free(replica->reconfig);
    replica->reconfig = NULL;
}

void reconfig_role_changed(struct control *control, struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    if (raft->role == RAFT_LEADER && replica->reconfig->led_term != raft->hard.term) {
        replica->reconfig->led_term = raft->hard.term;
        replica->reconfig->transfer.led_since_ms = control->ctx->now_ms;
    }
    reconfig_schedule(control, replica);
}

void reconfig_follow_map(struct control *control)
{
    for (size_t i = 0; i < groups_replica_count(control->groups); i++) {
        if (groups_replica_at(control->groups, i)->raft.role == RAFT_LEADER) {
            reconfig_schedule(control, groups_replica_at(control->groups, i));
        }
    }
}

/* Calls `act` once for each replica in the list, although `act` may remove or re-append it. */
static void for_all(struct control *control,
                    struct list *list,
                    void (*act)(struct control *control, struct replica *replica))
{
    struct list now;
    list_take_all(&now, list);
    struct list *link = list_first(&now);
    while (link != NULL) {
        list_remove(link);
        list_append(list, link);
        act(control, replica_of(link));
        link = list_first(&now);
    }
}

void reconfig_turn(struct control *control)
{
    struct reconfigs *all = &control->rebalance->reconfigs;
    slow_disk_turn(control);
    if (all->is_stale) {
        all->is_stale = false;
        reconfig_follow_map(control);
    }
    if (control->ctx->now_ms >= all->moving_at_ms) {
        all->moving_at_ms =
            list_is_empty(&all->moving) ? UINT64_MAX : control->ctx->now_ms + STEP_MS;
        for_all(control, &all->moving, advance_reconfig);
    }
    if (control->ctx->now_ms >= all->astray_at_ms) {
        all->astray_at_ms =
            list_is_empty(&all->astray) ? UINT64_MAX : control->ctx->now_ms + ASTRAY_MS;
        all->hand_overs = 0;
        for_all(control, &all->astray, transfer_leadership);
    }
}

uint64_t reconfig_deadline(const struct control *control)
{
    const struct reconfigs *all = &control->rebalance->reconfigs;
    return min_u64(min_u64(all->moving_at_ms, all->astray_at_ms), slow_disk_deadline(control));
}
