#include "sim/crash/rig.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "core/cluster/version.h"
#include "node/links/peer_message.h"
#include "sim/crash/rig_peers.h"

#include <inttypes.h>
#include <stdio.h>

#define STEP_MS           10
#define CANDIDATE_STEP_MS 50
#define PATIENCE_MS       20000
#define SETTLE_ROUNDS     10000

static const struct raft *raft_of(const struct rig *rig, size_t group)
{
    return rig->node == NULL || node_cluster_id(rig->node->ctx) == 0
               ? NULL
               : node_raft(rig->node->groups, CRASH_GROUP + (group_id)group);
}

/* Like raft_of, but also NULL while the node has no replica of the group. */
static const struct raft *raft_here(const struct rig *rig, size_t group)
{
    const struct raft *raft = raft_of(rig, group);
    return raft != NULL && raft->config.self == RIG_SELF ? raft : NULL;
}

const struct raft *rig_raft(const struct rig *rig)
{
    return raft_of(rig, rig->current);
}

struct rig_group *rig_group(struct rig *rig)
{
    return &rig->groups[rig->current];
}

group_id rig_group_id(const struct rig *rig)
{
    return CRASH_GROUP + (group_id)rig->current;
}

const struct cluster_genesis *rig_map(const struct rig *rig)
{
    for (node_id id = 2; id <= rig->options.node_count; id++) {
        if (boot_is_done(&rig->peers[id].boot)) {
            return &rig->peers[id].boot.map;
        }
    }
    return NULL;
}

size_t rig_at(const struct rig *rig)
{
    return crash_machine_at(rig->machine);
}

/* ---- struct env ---- */

static uint64_t env_monotonic_ms(void *context)
{
    return ((const struct rig *)context)->now_ms;
}

static uint64_t env_wall_ms(void *context)
{
    return RIG_WALL_BASE_MS + ((const struct rig *)context)->now_ms;
}

static struct buf *env_peer_begin(void *context, node_id to)
{
    struct rig *rig = context;
    Q_CHECK(to != RIG_SELF && to <= rig->options.node_count);
    if (rig->is_stopping) {
        return NULL;
    }
    buf_clear(&rig->outgoing);
    return &rig->outgoing;
}

/* Records the promises in the outgoing Raft messages in each group's ledger. */
static void note_sent(struct rig *rig)
{
    struct reader r = reader_of(buf_bytes(&rig->outgoing));
    struct peer_header header;
    group_id group = 0;
    struct bytes message;
    peer_header_read(&r, &header);
    while ((header.type == PEER_RAFT || header.type == PEER_RAFT_BATCH) &&
           peer_raft_next(&r, header.type, &group, &message)) {
        const size_t place = group - CRASH_GROUP;
        Q_CHECK(place < rig->options.group_count);
        ledger_sent(&rig->groups[place].ledger, raft_of(rig, place), message, rig_at(rig));
    }
}

static void env_peer_end(void *context, node_id to)
{
    struct rig *rig = context;
    const bool is_member = rig_raft(rig) != NULL;
    if (is_member && rig->identity.map.version == 0) {
        const int err = identity_load(rig->env.files, &rig->identity);
        Q_CHECK(err == Q_OK);
    }
    for (size_t i = 0; i < rig->options.group_count; i++) {
        ledger_spoke(&rig->groups[i].ledger, &rig->identity, is_member, rig_at(rig));
    }
    if (is_member) {
        note_sent(rig);
    }
    rig_post(rig, RIG_SELF, to, buf_bytes(&rig->outgoing));
}

/* Messages are not buffered here, so there is nothing to flush. */
static void env_flush(void *context)
{
    (void)context;
}

static void env_log_start(void *context)
{
    struct rig *rig = context;
    Q_CHECK(!rig->log_wanted && !rig->log_is_busy);
    rig->log_wanted = true;
    Q_CHECK(rig_raft(rig) != NULL);
    for (size_t i = 0; i < rig->options.group_count; i++) {
        ledger_job_begins(&rig->groups[i].ledger, raft_here(rig, i), rig_at(rig));
    }
}

/* ---- checks ---- */

/* Appends to the group's chain the entries that the node has newly committed, as leader or
 * follower. */
static void follow_commits(struct rig *rig, struct rig_group *group, const struct raft *raft)
{
    while (crash_chain_last(group->chain) < raft->commit_index) {
        const raft_index next = crash_chain_last(group->chain) + 1;
        Q_CHECK(next > raft->log.start_index);
        crash_chain_append(group->chain, raft_log_at(&raft->log, next));
    }
    ledger_committed(&group->ledger, crash_chain_last(group->chain), rig_at(rig));
}

static void check_state(struct rig *rig, struct rig_group *group, const struct raft *raft)
{
    const raft_index applied = raft->applied_index;
    if (applied == group->applied_seen || applied < group->chain->before) {
        return;
    }
    const uint64_t hash = node_state_hash(rig->node->groups, group->chain->group);
    if (hash == 0) {
        return; /* A snapshot is being installed. */
    }
    group->applied_seen = applied;
    if (hash != crash_chain_state_hash(group->chain, applied)) {
        violation_report(
            &rig->violation, "state",
            "group %u: after entry %" PRIu64 " the state is %016" PRIx64 ", not %016" PRIx64,
            group->chain->group, applied, hash, crash_chain_state_hash(group->chain, applied));
    }
}

static void check_node(struct rig *rig)
{
    const char *error = NULL;
    if (node_health(rig->node->ctx, &error) != Q_OK) {
        if (rig->expects_failure) {
            return;
        }
        violation_report(&rig->violation, "health", "the node stops itself: %s", error);
        return;
    }
    const struct cluster_map *map = node_map(rig->node->ctx);
    Q_CHECK(map == NULL || map->cluster_version == CLUSTER_VERSION_MAX);
    for (size_t i = 0; i < rig->options.group_count; i++) {
        struct rig_group *group = &rig->groups[i];
        const struct raft *raft = raft_here(rig, i);
        if (raft == NULL) {
            continue;
        }
        raft_check(raft);
        if (group->chain != NULL) {
            follow_commits(rig, group, raft);
            check_state(rig, group, raft);
        }
    }
}

/* ---- time and turns ---- */

static void deliver_messages(struct rig *rig)
{
    struct list *link = list_first(&rig->mail);
    while (link != NULL) {
        struct letter *letter = LIST_ITEM(link, struct letter, link);
        list_remove(link);
        if (letter->to != RIG_SELF) {
            rig_peer_hears(rig, letter);
        } else if (rig->node != NULL) {
            node_receive(rig->node, letter->from, node_cluster_id(rig->node->ctx),
                         bytes_of(letter->body, letter->size));
        }
        heap_free(letter);
        link = list_first(&rig->mail);
    }
}

static void run_turn(struct rig *rig)
{
    node_turn(rig->node);
    check_node(rig);
}

static void move_mail(struct list *from, struct list *to)
{
    struct list *link = list_first(from);
    while (link != NULL) {
        list_remove(link);
        list_append(to, link);
        link = list_first(from);
    }
}

void rig_confirm(struct rig *rig)
{
    for (size_t i = 0; i < rig->options.group_count; i++) {
        ledger_confirmed(&rig->groups[i].ledger, rig_at(rig));
    }
}

/* Does the log thread's work. The node gets a turn between the write and the sync. */
static void do_job(struct rig *rig)
{
    rig->log_wanted = false;
    rig->log_is_busy = true;
    int err = wal_job_write(node_wal(rig->node->ctx));
    Q_CHECK(err == Q_OK);
    move_mail(&rig->held_mail, &rig->mail);
    deliver_messages(rig);
    run_turn(rig);
    err = wal_job_sync(node_wal(rig->node->ctx));
    Q_CHECK(err == Q_OK || rig->expects_failure);
    if (err == Q_OK) {
        rig_confirm(rig);
    }
    rig->log_is_busy = false;
    node_log_done(rig->node, err);
}

void rig_run_until_idle(struct rig *rig)
{
    for (int i = 0; i < SETTLE_ROUNDS; i++) {
        deliver_messages(rig);
        run_turn(rig);
        if (rig->violation.found) {
            return;
        }
        if (rig->log_wanted) {
            do_job(rig);
        } else if (list_is_empty(&rig->mail)) {
            return;
        }
    }
    violation_report(&rig->violation, "liveness", "the node never comes to rest");
}

void rig_advance(struct rig *rig, uint64_t ms)
{
    const uint64_t end_ms = rig->now_ms + ms;
    while (rig->now_ms < end_ms && !rig->violation.found) {
        rig->now_ms += end_ms - rig->now_ms < STEP_MS ? end_ms - rig->now_ms : STEP_MS;
        rig_tick_peers(rig);
        rig_run_until_idle(rig);
    }
}

void rig_boot(struct rig *rig)
{
    const uint64_t end_ms = rig->now_ms + PATIENCE_MS;
    rig_run_until_idle(rig);
    while (rig_raft(rig) == NULL && rig->now_ms < end_ms && !rig->violation.found) {
        rig_advance(rig, STEP_MS);
    }
    if (rig_raft(rig) == NULL) {
        struct node_status status;
        node_status(rig->node, &status);
        violation_report(&rig->violation, "boot", "the node finds no cluster: %s",
                         status.waiting_for);
    }
}

static bool leads_all(const struct rig *rig)
{
    for (size_t i = 0; i < rig->options.group_count; i++) {
        const struct raft *raft = raft_of(rig, i);
        if (raft->role != RAFT_LEADER || raft->applied_index < raft->term_start_index) {
            return false;
        }
    }
    return true;
}

void rig_elect(struct rig *rig)
{
    const uint64_t end_ms = rig->now_ms + PATIENCE_MS;
    Q_CHECK(rig_raft(rig) != NULL);
    while (!leads_all(rig) && rig->now_ms < end_ms && !rig->violation.found) {
        rig_advance(rig, CANDIDATE_STEP_MS);
    }
    if (!leads_all(rig)) {
        violation_report(&rig->violation, "liveness", "the node is not elected");
    }
}

/* ---- requests ---- */

static void request_done(struct node_request *request, struct bytes reply)
{
    struct rig_request *one = LIST_ITEM(request, struct rig_request, request);
    struct reader r = reader_of(reply);
    struct reply_item item;
    one->is_done = true;
    one->is_error = !reply_read(&r, &item) || item.kind == REPLY_ERROR;
}

void rig_submit_set(struct rig *rig, const char *key, struct bytes value)
{
    Q_CHECK(rig->request_count < RIG_REQUESTS_MAX);
    struct rig_request *one = &rig->requests[rig->request_count++];
    const struct bytes args[] = {bytes_of_text(key), value};
    *one = (struct rig_request){.is_done = false};
    one->request.request = (struct request){.op = OP_SET, .args = args, .arg_count = 2};
    one->request.timeout_ms = PATIENCE_MS;
    one->request.done = request_done;
    router_submit(rig->node->router, &one->request);
}

/* ---- lifecycle ---- */

void rig_init(struct rig *rig, const struct rig_options *options, struct crash_machine *machine)
{
    Q_CHECK(options->node_count >= 1 && options->node_count <= RIG_NODES_MAX);
    Q_CHECK(options->group_count >= 1 && options->group_count <= CRASH_GROUPS_MAX);
    *rig = (struct rig){.options = *options, .now_ms = 1000, .machine = machine};
    rig->env = (struct env){.context = rig,
                            .files = crash_machine_files(machine),
                            .engine = crash_machine_engine(machine),
                            .monotonic_ms = env_monotonic_ms,
                            .wall_ms = env_wall_ms,
                            .peer_begin = env_peer_begin,
                            .peer_end = env_peer_end,
                            .log_start = env_log_start,
                            .flush = env_flush};
    list_init(&rig->mail);
    list_init(&rig->held_mail);
    for (size_t i = 0; i < options->group_count; i++) {
        ledger_init(&rig->groups[i].ledger);
    }
    for (node_id id = 2; id <= options->node_count; id++) {
        rig->peers[id].incarnation = 1;
        rig_boot_peer(rig, id, NULL);
    }
}

static void drop_mail(struct rig *rig)
{
    move_mail(&rig->held_mail, &rig->mail);
    struct list *link = list_first(&rig->mail);
    while (link != NULL) {
        list_remove(link);
        heap_free(LIST_ITEM(link, struct letter, link));
        link = list_first(&rig->mail);
    }
}

void rig_deinit(struct rig *rig)
{
    rig_stop(rig);
    drop_mail(rig);
    buf_deinit(&rig->outgoing);
    for (size_t i = 0; i < rig->options.group_count; i++) {
        ledger_deinit(&rig->groups[i].ledger);
    }
}

static void set_node_options(struct rig *rig, struct node_options *out)
{
    *out = (struct node_options){.address_count = rig->options.node_count,
                                 .heartbeat_ms = 50,
                                 .election_min_ms = 300,
                                 .election_max_ms = 600,
                                 .request_timeout_ms = 5000,
                                 .value_size_max = VALUE_SIZE_DEFAULT,
                                 .log_keep_bytes = rig->options.log_keep_bytes,
                                 .wal_segment_size = rig->options.wal_segment_size,
                                 .parked_max = RIG_REQUESTS_MAX,
                                 .shard_count = rig->options.group_count,
                                 .seed = rig->options.seed * 1000003 + rig->starts};
    rig_set_address(out->self, RIG_SELF);
    for (node_id id = 1; id <= rig->options.node_count; id++) {
        rig_set_address(out->addresses[id - 1], id);
    }
}

bool rig_start(struct rig *rig)
{
    Q_CHECK(rig->node == NULL);
    rig->starts++;
    rig->log_wanted = false;
    for (size_t i = 0; i < rig->options.group_count; i++) {
        rig->groups[i].applied_seen = 0;
    }
    rig->request_count = 0;
    struct node_options options;
    set_node_options(rig, &options);
    char error[512] = "";
    int err = node_start(&options, &rig->env, &rig->node, error, sizeof error);
    if (err != Q_OK) {
        rig->node = NULL;
        violation_report(&rig->violation, "start", "%s: %s", err_text(err), error);
        return false;
    }
    err = identity_load(rig->env.files, &rig->identity);
    if (err != Q_OK) {
        violation_report(&rig->violation, "identity", "a node runs without one: %s", err_text(err));
        return false;
    }
    for (node_id id = 2; id <= rig->options.node_count; id++) {
        node_peer_changed(rig->node, id, true);
    }
    return true;
}

void rig_stop(struct rig *rig)
{
    if (rig->node == NULL) {
        return;
    }
    rig->is_stopping = true;
    if (wal_in_flight(node_wal(rig->node->ctx))) {
        wal_job_end(node_wal(rig->node->ctx), Q_EIO);
    }
    node_free(rig->node);
    rig->node = NULL;
    rig->is_stopping = false;
    rig->log_wanted = false;
    rig->log_is_busy = false;
    drop_mail(rig);
    Q_CHECK(crash_machine_open_count(rig->machine) == 0);
}

static bool start_again(struct rig *rig)
{
    if (!rig_start(rig)) {
        return false;
    }
    rig_confirm(rig);
    return true;
}

bool rig_restart(struct rig *rig)
{
    rig_stop(rig);
    const int err = rig->env.engine->ops->flush(rig->env.engine, true);
    Q_CHECK(err == Q_OK);
    return start_again(rig);
}

bool rig_kill(struct rig *rig)
{
    rig_stop(rig);
    crash_machine_kill(rig->machine);
    return start_again(rig);
}
