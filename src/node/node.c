/* The node's life cycle, its turn, and messages in. */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "base/plant.h"
#include "node/events.h"
#include "node/leaderless/conflicts.h"
#include "node/leaderless/hints.h"
#include "node/map_exchange.h"
#include "node/map_rebuild.h"
#include "node/node_private.h"
#include "node/reachability.h"
#include "node/resume_driver.h"
#include "node/root.h"
#include "node/sight.h"
#include "node/upgrade.h"

#include <stdarg.h>
#include <stdio.h>

/* ---- helpers shared by the files of the node ---- */

void node_fail(struct node *node, int err, const char *format, ...)
{
    if (node->failure != Q_OK) {
        return;
    }
    char text[960];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    node->failure = err;
    (void)snprintf(node->failure_text, sizeof node->failure_text, "%s: %s", text, err_text(err));
}

void node_fail_storage(struct node *node, int err, const char *what)
{
    const char *text = node->engine->ops->error_text(node->engine);
    node_fail(node, err, "%s (%s)%s", what, text[0] != '\0' ? text : "no more is known",
              err == Q_ECORRUPT ? "; leave this node stopped and let the others go on" : "");
}

void node_judge_read(struct node *node, int err)
{
    if (err == Q_ECORRUPT) {
        node_fail_storage(node, err, "reading db/ failed");
    }
}

/* Whoever only asks whether it may take part, or answers that, or asks for the map or tells it, has
 * not taken part by that: when it is stopped as an old copy, the right directory must not be
 * refused for that start. A HELLO or JOIN may come from a stranger. */
static bool is_sign_of_life(enum peer_message_type type)
{
    return type != PEER_CLOCK && type != PEER_HELLO && type != PEER_JOIN && type != PEER_RESUME &&
           type != PEER_RESUME_ANSWER && type != PEER_MAP_ASK && type != PEER_MAP &&
           type != PEER_PROBE && type != PEER_PROBE_ANSWER && type != PEER_LINKS &&
           type != PEER_VERSION;
}

void node_write_header(const struct node *node,
                       struct buf *out,
                       enum peer_message_type type,
                       uint64_t to_incarnation)
{
    const struct peer_header header = {
        .type = type,
        .from_incarnation = node->identity.incarnation,
        .to_incarnation = to_incarnation,
        .map_version = node->booted ? node->view.map->version : 0,
        .cluster_version = upgrade_header_version(node, type),
    };
    struct writer w = writer_of(buf_reserve(out, PEER_HEADER_SIZE), PEER_HEADER_SIZE);
    peer_header_write(&w, &header);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

struct buf *node_send_begin(struct node *node, node_id to, enum peer_message_type type)
{
    struct peer *peer = node_peer(node, to);
    struct buf *out = peer != NULL ? node->env->peer_begin(node->env->context, to) : NULL;
    if (out == NULL) {
        return NULL;
    }
    node_write_header(node, out, type, peer->incarnation);
    if (is_sign_of_life(type)) {
        peer->life.sent_at_ms = node->now_ms;
    }
    return out;
}

void node_send_end(struct node *node, node_id to)
{
    node->env->peer_end(node->env->context, to);
}

/* ---- life cycle ---- */

static struct node *node_new(const struct node_options *options, const struct env *env)
{
    struct node *node = heap_alloc(sizeof *node);
    node->options = *options;
    if (node->options.shard_count == 0) {
        node->options.shard_count = 1;
    }
    if (node->options.version_max == 0) {
        node->options.version_max = CLUSTER_VERSION_MAX;
    }
    node->env = env;
    node->files = env->files;
    node->engine = env->engine;
    node->now_ms = env->monotonic_ms(env->context);
    prng_init(&node->prng, options->seed);
    node->args = heap_alloc_raw(REQUEST_ARGS_MAX * sizeof *node->args);
    groups_init(node);
    requests_init(node);
    map_change_init(node);
    seating_init(node);
    placing_init(node);
    resharding_init(node);
    elsewhere_init(node);
    node->shared.args = node->args;
    list_init(&node->change_memory.blocks);
    node->change_memory.bytes_max =
        options->changes_bytes_max > 0 ? options->changes_bytes_max : CHANGES_BYTES_MAX;
    list_init(&node->shared.tables);
    node->started_at_ms = node->now_ms;
    node->about = about_book_new();
    hosting_init(node);
    copies_init(node);
    return node;
}

int node_start(const struct node_options *options,
               const struct env *env,
               struct node **out_node,
               char *error,
               size_t error_size)
{
    struct node *node = node_new(options, env);
    struct recovery *recovery = NULL;
    int err = upgrade_start(node, error, error_size);
    if (err == Q_OK) {
        err = rescued_load(node, error, error_size);
    }
    if (err == Q_OK) {
        err = boot_driver_start(node, error, error_size);
    }
    if (err == Q_OK) {
        err = map_rebuild_start(node, error, error_size);
    }
    if (err == Q_OK) {
        err = groups_open(node, error, error_size);
    }
    if (err == Q_OK) {
        err = snapshot_recover(node, error, error_size);
    }
    if (err == Q_OK) {
        err = recovery_open_log(node, &recovery, error, error_size);
    }
    if (err == Q_OK && node->identity.cluster_id != 0) {
        err = groups_start(node, recovery, error, error_size);
    } else if (err == Q_OK) {
        err = recovery_expect_nothing(recovery, error, error_size);
    }
    recovery_free(recovery);
    if (err != Q_OK) {
        node_free(node);
        return err;
    }
    *out_node = node;
    return Q_OK;
}

void node_free(struct node *node)
{
    if (node == NULL) {
        return;
    }
    joining_stop(node);
    hosting_stop(node);
    requests_deinit(node);
    map_change_stop(node);
    seating_stop(node);
    planning_stop(node);
    own_keyspace_stop(node);
    cuts_stop(node);
    scan_snapshots_stop(node);
    snapshot_send_stop(node);
    snapshot_receive_stop(node);
    checksum_stop(node);
    copies_deinit(node);
    groups_deinit(node);
    wal_close(node->wal);
    root_stop(node);
    about_book_free(node->about);
    events_free(node->events);
    conflicts_free(node->conflicts);
    buf_deinit(&node->replies);
    buf_deinit(&node->spare_reply);
    machine_scratch_deinit(&node->machine_scratch);
    buf_deinit(&node->scratch);
    peers_deinit(node);
    strangers_forget(node);
    rescued_free(node);
    map_rebuild_stop(node);
    upgrade_stop(node);
    reachability_stop(node);
    heap_free(node->args);
    heap_free(node);
}

/* The map has just been stored: the groups can start, from an empty log. */
static void start_groups(struct node *node)
{
    struct recovery *recovery = recovery_empty();
    char error[256] = "";
    const int err = groups_start(node, recovery, error, sizeof error);
    recovery_free(recovery);
    if (err != Q_OK) {
        node_fail(node, err, "%s", error);
        return;
    }
    log_event(LOG_INFO, "cluster_formed", "cluster=%016llx node=%u nodes=%zu",
              (unsigned long long)node_cluster_id(node), node->self, node->list.count);
}

/* ---- messages in ---- */

/* The peer was out of reach, as far as this node can tell: it has not been asleep itself. */
static bool was_away(const struct node *node, const struct peer *peer)
{
    return peer->heard_at_ms != 0 && node->now_ms - peer->heard_at_ms >= RESUME_SILENCE_MS &&
           node->now_ms < node->watch_at_ms + RESUME_SILENCE_MS / 2;
}

/* Takes note of the sender's incarnation. False: the message is from an earlier one. */
static bool note_peer(struct node *node, node_id from, const struct peer_header *header)
{
    struct peer *peer = node_peer(node, from);
    if (header->from_incarnation < peer->incarnation) {
        return false;
    }
    if (header->from_incarnation > peer->incarnation) {
        const bool known_before = peer->incarnation != 0;
        peer->incarnation = header->from_incarnation;
        peer->resumes_at_ms = 0;
        resume_driver_meet(node, from, header->from_incarnation);
        peer->asked_at_ms = 0;
        peer->forwards = (struct forwards_taken){0};
        if (known_before) {
            Q_MARK(NODE_PEER_RESTARTED);
            forward_peer_lost(node, from);
        }
        liveness_renewed(node, peer);
        about_tell(node, peer, true);
    } else if (node->options.resume_delay_ms > 0 && was_away(node, peer)) {
        peer->resumes_at_ms = node->now_ms + node->options.resume_delay_ms;
    }
    peer->heard_at_ms = node->now_ms;
    peer->may_have_restarted = false;
    return true;
}

static void receive_raft(struct node *node,
                         node_id from,
                         enum peer_message_type type,
                         struct reader *r)
{
    group_id group = 0;
    struct bytes message;
    while (peer_raft_next(r, type, &group, &message)) {
        struct replica *replica = node_replica(node, group);
        if (replica != NULL) {
            replica_receive(replica, from, message);
        }
    }
}

static void receive_chunk(struct node *node, node_id from, struct reader *r)
{
    struct snapshot_chunk chunk;
    snapshot_chunk_read(r, &chunk);
    struct replica *replica = r->failed ? NULL : node_replica(node, chunk.group);
    if (replica != NULL && replica->resume.is_done) {
        snapshot_receive_chunk(replica, from, &chunk);
    }
}

static void receive_report(struct node *node, node_id from, struct reader *r)
{
    struct checksum_report report;
    checksum_report_read(r, &report);
    struct replica *replica = r->failed ? NULL : node_replica(node, report.group);
    if (replica != NULL && replica->resume.is_done) {
        checksum_report_receive(replica, from, &report);
    }
}

static void receive_verdict(struct node *node,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r)
{
    struct checksum_verdict verdict;
    checksum_verdict_read(r, &verdict);
    struct replica *replica = r->failed ? NULL : node_replica(node, verdict.group);
    if (replica != NULL && header->to_incarnation == node->identity.incarnation) {
        checksum_verdict_receive(replica, from, &verdict);
    }
}

static void receive_rebuild(struct node *node, node_id from, struct reader *r)
{
    struct rebuild_request request;
    rebuild_request_read(r, &request);
    struct replica *replica = r->failed ? NULL : node_replica(node, request.group);
    if (replica != NULL && replica->resume.is_done) {
        fence_request_receive(replica, from, &request);
    }
}

static void receive_by_type(struct node *node,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r)
{
    struct snapshot_ack ack;
    switch (header->type) {
    case PEER_HELLO:
    case PEER_JOIN:
    case PEER_INVITE:
    case PEER_JOIN_ANSWER:
    case PEER_WHO: return;     /* receive_from_anybody. */
    case PEER_VERSION: return; /* upgrade_admits. */
    case PEER_PROBE:
    case PEER_PROBE_ANSWER: return; /* map_rebuild_intercepts. */
    case PEER_RAFT:
    case PEER_RAFT_BATCH: receive_raft(node, from, header->type, r); return;
    case PEER_RESUME: resume_driver_question(node, from, header, r); return;
    case PEER_RESUME_ANSWER: resume_driver_answer(node, from, r); return;
    case PEER_FORWARD:
    case PEER_FORWARD_ORDERED: forward_receive(node, from, header, r); return;
    case PEER_ABOUT: about_receive(node, from, r); return;
    case PEER_ALIVE: liveness_heard(node, from, r); return;
    case PEER_LINKS: reachability_receive(node, from, header, r); return;
    case PEER_CLOCK: cluster_clock_receive(node, from, r); return;
    case PEER_MAP_ASK: map_asked(node, from, r); return;
    case PEER_MAP: map_answered(node, r); return;
    case PEER_FORWARD_REPLY:
        if (header->to_incarnation == node->identity.incarnation) {
            forward_reply_receive(node, from, r);
        }
        return;
    case PEER_CHECKSUM: receive_report(node, from, r); return;
    case PEER_REBUILD: receive_rebuild(node, from, r); return;
    case PEER_LEADERLESS: copies_receive(node, from, r); return;
    case PEER_HINTS: hints_receive(node, from, header->map_version, r); return;
    case PEER_HINTS_ACK: hints_acknowledged(node, from, r); return;
    case PEER_CHECKSUM_VERDICT: receive_verdict(node, from, header, r); return;
    case PEER_SNAPSHOT_CHUNK: receive_chunk(node, from, r); return;
    case PEER_SNAPSHOT_ACK:
        snapshot_ack_read(r, &ack);
        if (!r->failed && header->to_incarnation == node->identity.incarnation) {
            snapshot_send_ack(node, from, &ack);
        }
        return;
    }
}

/* Messages that may come from strangers, whose numbers and incarnations mean nothing to us: what is
 * in them says who they are. False: it is none of them. */
static bool receive_from_anybody(struct node *node,
                                 node_id from,
                                 uint64_t cluster_id,
                                 const struct peer_header *header,
                                 struct reader *r)
{
    const bool is_ours = node->booted && cluster_id == node_cluster_id(node);
    if (header->type == PEER_HELLO) {
        boot_driver_receive(node, read_bytes(r, reader_left(r)));
    } else if (header->type == PEER_JOIN) {
        hosting_receive(node, from, cluster_id, header, r);
    } else if (header->type == PEER_INVITE) {
        joining_invited(node, cluster_id, r);
    } else if (header->type == PEER_JOIN_ANSWER && node->booted) {
        rescued_told(node, cluster_id, r);
    } else if (header->type == PEER_JOIN_ANSWER) {
        joining_answered(node, r);
    } else if (header->type == PEER_WHO) {
        joining_asked_who(node, r);
    } else if (header->type == PEER_MAP && is_ours && node_peer(node, from) == NULL) {
        map_answered(node, r); /* Of a member that came while this node was away. */
    } else {
        return false;
    }
    return true;
}

void node_receive(struct node *node, node_id from, uint64_t cluster_id, struct bytes body)
{
    if (node->failure != Q_OK) {
        return;
    }
    /* Leases rest on this being read after the message has arrived. */
    node->now_ms = node->env->monotonic_ms(node->env->context);
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    if (r.failed || !upgrade_can_read(node, &header)) {
        return;
    }
    if (node->booted && cluster_id != node_cluster_id(node)) {
        rescued_hear(node, from, cluster_id);
    }
    if (map_rebuild_intercepts(node, from, cluster_id, &header, &r) ||
        receive_from_anybody(node, from, cluster_id, &header, &r)) {
        return;
    }
    const bool is_ours = cluster_id == node_cluster_id(node) || Q_PLANT(CLUSTERID);
    Q_MARK_IF(NODE_MESSAGE_UNBOOTED, !node->booted);
    if (!node->booted || !is_ours || node_peer(node, from) == NULL ||
        !upgrade_admits(node, from, &header, &r)) {
        return;
    }
    if (is_sign_of_life(header.type) && !note_peer(node, from, &header)) {
        return; /* Of an earlier process. */
    }
    receive_by_type(node, from, &header, &r);
    map_heard(node, from, header.map_version);
}

void node_peer_changed(struct node *node, node_id id, bool connected)
{
    struct peer *peer = node_peer(node, id);
    node->now_ms = node->env->monotonic_ms(node->env->context);
    if (peer == NULL) {
        strangers_changed(node, id, connected);
        return;
    }
    peer->connected = connected;
    peer->may_have_restarted = true;
    about_tell(node, peer, false);
    if (!node->booted) {
        return;
    }
    for (size_t i = 0; i < node->replica_count; i++) {
        raft_peer_unreachable(&node->replicas[i]->raft, id);
        if (!connected && node->options.suspects) {
            raft_suspect(&node->replicas[i]->raft, node->now_ms, id);
        }
        replica_touch(node->replicas[i]);
    }
    if (connected) {
        copies_met(node, id);
        resume_driver_hurry(node); /* It may not have got the last question. */
    } else {
        forward_peer_lost(node, id);
    }
}

void node_log_done(struct node *node, int result)
{
    node->now_ms = node->env->monotonic_ms(node->env->context);
    wal_job_end(node->wal, result);
    if (result != Q_OK) {
        Q_MARK_IF(NODE_LOG_IO_ERROR, result == Q_EIO);
        Q_MARK_IF(NODE_LOG_NO_SPACE, result == Q_ENOSPC);
        node_fail(node, result,
                  "writing the log failed (write or fdatasync below wal/; the kernel log may say "
                  "more); nothing more can be acknowledged");
        return;
    }
    /* Those that wait for the next job look at it in vain; they are few. */
    struct list waiting;
    list_init(&waiting);
    struct list *link = list_first(&node->saving);
    while (link != NULL) {
        list_remove(link);
        list_append(&waiting, link);
        link = list_first(&node->saving);
    }
    link = list_first(&waiting);
    while (link != NULL) {
        list_remove(link);
        list_append(&node->saving, link);
        replica_log_done(LIST_ITEM(link, struct replica, saving_link));
        link = list_first(&waiting);
    }
    copies_log_done(node);
    hints_log_done(node);
    raft_batches_send(node);
}

/* ---- the turn ---- */

static void start_log(struct node *node)
{
    if (node->failure == Q_OK && wal_job_begin(node->wal)) {
        node->env->log_start(node->env->context);
    }
}

/* The next commit waits for disks and network, not for the last one to be applied: they get their
 * work first, and do it during the rest of the turn (decision 0038). */
static void give_head_start(struct node *node)
{
    for (struct list *link = node->dirty.next; link != &node->dirty && node->failure == Q_OK;
         link = link->next) {
        struct replica *replica = LIST_ITEM(link, struct replica, dirty_link);
        replica_tick(replica);
        replica_collect_output(replica);
    }
    if (node->failure == Q_OK) {
        raft_batches_send(node);
        start_log(node);
        node->env->flush(node->env->context);
    }
}

/* Does what the touched replicas want, in the order in which they were touched; when the time is
 * up, the others first in the next turn. */
static void collect(struct node *node)
{
    bool in_time = true;
    struct list *link = list_first(&node->dirty);
    while (link != NULL && map_rebuild_holds_raft(node)) {
        list_remove(link); /* All are touched again when the hold ends. */
        link = list_first(&node->dirty);
    }
    while (link != NULL && in_time && node->failure == Q_OK) {
        struct replica *replica = LIST_ITEM(link, struct replica, dirty_link);
        list_remove(link);
        replica_tick(replica);
        expiring_turn(replica);
        leasing_turn(replica);
        requests_go_on_reading(replica);
        in_time = replica_collect(replica) && !node_has_read_enough(node);
        replica_schedule(replica);
        link = list_first(&node->dirty);
    }
    if (node->failure == Q_OK) {
        raft_batches_send(node);
    }
}

void node_turn(struct node *node)
{
    node->now_ms = node->env->monotonic_ms(node->env->context);
    node->read_bytes = 0;
    lanes_turn(node);
    if (node->env->flush != NULL && !list_is_empty(&node->dirty) && !map_rebuild_holds_raft(node)) {
        give_head_start(node);
    }
    if (node->failure != Q_OK) {
        return;
    }
    boot_driver_tick(node);
    joining_tick(node);
    hosting_tick(node);
    strangers_tick(node);
    if (!node->booted && node->identity.cluster_id != 0 && node->failure == Q_OK) {
        start_groups(node);
    }
    if (node->booted && node->failure == Q_OK) {
        cluster_clock_tick(node);
        resume_driver_tick(node);
        liveness_tick(node);
        sight_tick(node);
        reachability_tick(node);
        struct replica *due = agenda_take(&node->agenda, node->now_ms);
        while (due != NULL) {
            replica_tick(due);
            replica_touch(due);
            due = agenda_take(&node->agenda, node->now_ms);
        }
        snapshot_receive_tick(node);
        snapshot_send_tick(node);
        about_tick(node);
        map_tick(node);
        upgrade_turn(node);
        counting_step(node);
        cuts_turn(node);
        scan_snapshots_turn(node);
        checksum_turn(node);
        fence_turn(node);
        placing_turn(node);
        resharding_turn(node);
        planning_turn(node);
        own_keyspace_turn(node);
        retire_tick(node);
        map_rebuild_turn(node);
        copies_turn(node);
        hints_turn(node);
    }
    map_change_turn(node);
    seating_turn(node);
    elsewhere_turn(node);
    requests_tick(node);
    collect(node);
    if (node->failure == Q_OK) {
        root_turn(node);
    }
    if (node->failure == Q_OK) {
        compaction_tick(node);
    }
    start_log(node);
}

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

uint64_t node_next_deadline(const struct node *node)
{
    if (node->failure != Q_OK) {
        return UINT64_MAX; /* A turn does nothing any more: no time is worth waking for. */
    }
    uint64_t at = node->has_boot ? boot_next_deadline(&node->boot) : UINT64_MAX;
    at = earlier(at, joining_deadline(node));
    at = earlier(at, hosting_deadline(node));
    at = earlier(at, strangers_deadline(node));
    if (!list_is_empty(&node->deadlines)) {
        at = earlier(
            at, LIST_ITEM(node->deadlines.next, struct node_request, deadline_link)->deadline_ms);
    }
    if (node->parked_count > 0) {
        at = earlier(at, node->parked_retry_at_ms);
    }
    at = earlier(at, map_change_deadline(node));
    at = earlier(at, seating_deadline(node));
    at = earlier(at, elsewhere_deadline(node));
    if (!list_is_empty(&node->counting) || !list_is_empty(&node->dirty) || lanes_have_work(node)) {
        return node->now_ms;
    }
    if (!node->booted) {
        return at;
    }
    if (snapshot_installs_any(node)) {
        at = earlier(at, node->now_ms + 1);
    }
    at = earlier(at, cluster_clock_deadline(node));
    at = earlier(at, cuts_deadline(node));
    at = earlier(at, scan_snapshots_deadline(node));
    at = earlier(at, snapshot_send_deadline(node));
    at = earlier(at, about_next_deadline(node));
    at = earlier(at, map_deadline(node));
    at = earlier(at, upgrade_deadline(node));
    at = earlier(at, node->resume_at_ms);
    at = earlier(at, compaction_deadline(node));
    at = earlier(at, checksum_deadline(node));
    at = earlier(at, fence_deadline(node));
    at = earlier(at, liveness_deadline(node));
    at = earlier(at, sight_deadline(node));
    at = earlier(at, reachability_deadline(node));
    at = earlier(at, placing_deadline(node));
    at = earlier(at, resharding_deadline(node));
    at = earlier(at, planning_deadline(node));
    at = earlier(at, own_keyspace_deadline(node));
    at = earlier(at, retire_deadline(node));
    at = earlier(at, map_rebuild_deadline(node));
    at = earlier(at, copies_deadline(node));
    at = earlier(at, hints_deadline(node));
    return earlier(at, agenda_next(&node->agenda));
}

static void resign(struct replica *replica)
{
    struct node *node = replica->node;
    struct raft *raft = &replica->raft;
    if (raft->role != RAFT_LEADER) {
        return;
    }
    node_id best = NODE_NONE;
    raft_index best_match = 0;
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (progress->id != node->self && progress->recently_active &&
            raft_configuration_keeps_voter(&raft->configuration, progress->id) &&
            progress->match_index >= best_match) {
            best = progress->id;
            best_match = progress->match_index;
        }
    }
    Q_MARK_IF(NODE_NOBODY_TO_RESIGN_TO, best == NODE_NONE && raft->configuration.voter_count > 1);
    if (best != NODE_NONE) {
        (void)raft_transfer(raft, node->env->monotonic_ms(node->env->context), best);
        replica_touch(replica);
    }
}

void node_resign(struct node *node)
{
    for (size_t i = 0; i < node->replica_count; i++) {
        resign(node->replicas[i]);
    }
}

void node_transfer(struct node *node, group_id group, node_id to)
{
    struct replica *replica = node_replica(node, group);
    if (replica != NULL) {
        (void)raft_transfer(&replica->raft, node->env->monotonic_ms(node->env->context), to);
        replica_touch(replica);
    }
}

/* ---- what others may see ---- */

void node_set_apply_timer(struct node *node, struct apply_timer timer)
{
    node->apply_timer = timer;
}

struct wal *node_wal(struct node *node)
{
    return node->wal;
}

uint64_t node_cluster_id(const struct node *node)
{
    return node->booted ? node->identity.cluster_id : 0;
}

uint32_t node_request_timeout_ms(const struct node *node)
{
    return node->options.request_timeout_ms;
}

node_id node_self(const struct node *node)
{
    return node->self;
}

const struct cluster_map *node_map(const struct node *node)
{
    return node->booted ? node->view.map : NULL;
}

int node_health(const struct node *node, const char **out_error)
{
    *out_error = node->failure_text;
    return node->failure;
}

bool node_takes_part(const struct node *node)
{
    return node->booted && groups_take_part(node);
}
