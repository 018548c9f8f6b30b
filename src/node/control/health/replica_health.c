#include "node/control/health/replica_health.h"

#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/control/health/private.h"
#include "node/control/health/reachability.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/inspect/group_status.h"
#include "node/raft/snapshot/status.h"

#include <stdlib.h>

#define SURVEY_EVERY_MS 250
#define REPORT_EVERY_MS 1000

/* ---- this node's report ---- */

/* Returns true when a replica's state differs from that in the previous report. */
static bool make_report(struct health_report *report, const struct survey *survey)
{
    struct replica_health *rows = heap_alloc((survey->count + 1) * sizeof *rows);
    size_t count = 0;
    bool has_changed = false;
    for (size_t i = 0; i < survey->count; i++) {
        const struct replica_health *row = &survey->rows[i].health;
        if (row->state != REPLICA_CURRENT) {
            has_changed = has_changed || count >= report->count ||
                          replica_health_compare(row, &report->rows[count]) != 0 ||
                          row->state != report->rows[count].state;
            rows[count++] = *row;
        }
    }
    has_changed = has_changed || count != report->count;
    heap_free(report->rows);
    report->rows = rows;
    report->count = count;
    report->sequence++;
    return has_changed;
}

static void send_report(struct control *control, node_id to)
{
    const struct health_report *report = &control->health->report;
    struct buf *out =
        node_is_active(control->groups) ? links_send_begin(control->links, to, PEER_HEALTH) : NULL;
    if (out == NULL) {
        return;
    }
    buf_append_uint(out, report->sequence, 8);
    for (size_t i = 0; i < report->count; i++) {
        struct writer w = writer_of(buf_reserve(out, HEALTH_ROW_SIZE), HEALTH_ROW_SIZE);
        health_row_write(&w, &report->rows[i]);
        buf_added(out, HEALTH_ROW_SIZE);
    }
    links_send_end(control->links, to);
}

static void survey_and_report(struct control *control)
{
    struct health *health = control->health;
    const struct node_context *ctx = control->ctx;
    survey_update(&health->survey, control);
    const bool is_due = make_report(&health->report, &health->survey) ||
                        health->report.map_version != ctx->view.map->version ||
                        ctx->now_ms >= health->report_at_ms;
    health->report.map_version = ctx->view.map->version;
    move_progress_update(&health->moves, control);
    health->report_at_ms = is_due ? ctx->now_ms + REPORT_EVERY_MS : health->report_at_ms;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        struct health_peer *known = &peer->control->health;
        const bool is_new = known->met_incarnation != peer->incarnation || !peer->connected;
        known->met_incarnation = peer->incarnation;
        if (is_due || is_new) {
            send_report(control, peer->id);
        }
    }
}

/* ---- all reports together ---- */

/* Returns NULL if the node's current process has sent no recent report. */
static const struct health_report *report_of(const struct control *control, node_id id)
{
    if (id == control->ctx->self) {
        return &control->health->report;
    }
    const struct peer *peer = links_peer(control->links, id);
    const struct health_report *report = peer != NULL ? &peer->control->health.report : NULL;
    return report != NULL && report->incarnation >= peer->incarnation &&
                   control->ctx->now_ms < report->valid_until_ms
               ? report
               : NULL;
}

static uint32_t larger(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

static void merge_report(struct replica_health *health, const struct health_report *report)
{
    const struct replica_health *row =
        report != NULL && report->count > 0
            ? bsearch(health, report->rows, report->count, sizeof *row, replica_health_compare)
            : NULL;
    if (row == NULL) {
        return;
    }
    const struct replica_health before = *health;
    if (row->state == REPLICA_WRITES && before.state == REPLICA_WRITES) {
        health->done += row->done; /* Each origin reports its own writes. */
        health->total += row->total;
        health->seconds_left = larger(before.seconds_left, row->seconds_left);
    } else if (row->state > before.state ||
               (row->state == before.state &&
                (row->done > before.done || row->total > before.total))) {
        *health = *row;
    }
    health->lacks_only_leader = before.lacks_only_leader || row->lacks_only_leader;
    health->seconds = larger(before.seconds, row->seconds);
    health->attempts = larger(before.attempts, row->attempts);
    health->failure = before.failure != 0 ? before.failure : row->failure;
}

/* node_is_up takes a second to notice a process that has stopped. */
static bool is_down(const struct control *control, node_id id)
{
    const struct peer *peer = links_peer(control->links, id);
    return !node_is_up(control, id) ||
           (peer != NULL && (!peer->connected || peer_is_stopping(control->links, id)));
}

static bool has_reported(const struct control *control,
                         const struct cluster_shard *shard,
                         node_id id)
{
    const struct health_report *report = report_of(control, id);
    const struct peer *peer = links_peer(control->links, id);
    return report != NULL && report->map_version >= shard->changed &&
           (peer == NULL || !peer->may_have_restarted);
}

struct replica_health node_replica_health(const struct control *control,
                                          const struct cluster_shard *shard,
                                          node_id id)
{
    struct replica_health health = {
        .group = shard->group, .node = id, .seconds_left = HEALTH_SECONDS_UNKNOWN};
    if (is_down(control, id)) {
        health.state = REPLICA_DOWN;
        return health;
    }
    for (size_t i = 0; i < shard->replicas.count; i++) {
        merge_report(&health, report_of(control, shard->replicas.nodes[i]));
    }
    for (size_t i = 0; i < shard->target.count; i++) {
        if (!cluster_members_have(&shard->replicas, shard->target.nodes[i])) {
            merge_report(&health, report_of(control, shard->target.nodes[i]));
        }
    }
    if (health.state == REPLICA_CURRENT && !has_reported(control, shard, id)) {
        health.state = REPLICA_UNREPORTED;
    }
    return health;
}

bool replica_health_is_behind(const void *context, group_id group, node_id id)
{
    const struct control *control = context;
    const struct cluster_shard *shard = cluster_map_shard(control->ctx->view.map, group);
    const enum replica_state state =
        shard != NULL ? node_replica_health(control, shard, id).state : REPLICA_CURRENT;
    return state == REPLICA_TRANSFER || state == REPLICA_WRITES;
}

bool replica_health_may_be_filling(const struct control *control,
                                   const struct cluster_shard *shard,
                                   node_id id)
{
    if (control->health->reachability == NULL) {
        return false;
    }
    struct replica_health own = {.group = shard->group, .node = id};
    merge_report(&own, report_of(control, id));
    return !has_reported(control, shard, id) || own.state == REPLICA_WAITING ||
           own.state == REPLICA_TRANSFER;
}

const char *replica_health_failure_text(const struct replica_health *health)
{
    if (health->failure == HEALTH_FAILURE_CUT_LOG) {
        return "its log was cut short, so it waits for the other replicas";
    }
    if (health->failure > SNAPSHOT_FAILURE_LAST) {
        return "a reason that this release does not know";
    }
    return health->failure != 0 ? snapshot_failure_text((enum snapshot_failure)health->failure)
                                : NULL;
}

void replica_health_receive(struct control *control,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r)
{
    struct health_report *last = &links_peer(control->links, from)->control->health.report;
    struct health_report report = {
        .incarnation = header->from_incarnation,
        .sequence = read_u64(r),
        .map_version = header->map_version,
        .valid_until_ms = control->ctx->now_ms + HEALTH_REPORT_VALID_MS,
    };
    if (r->failed || report.incarnation < last->incarnation ||
        (report.incarnation == last->incarnation && report.sequence <= last->sequence)) {
        return;
    }
    report.count = reader_left(r) / HEALTH_ROW_SIZE;
    report.rows = heap_alloc((report.count + 1) * sizeof *report.rows);
    if (!health_rows_read(read_bytes(r, reader_left(r)), report.rows)) {
        heap_free(report.rows);
        return;
    }
    heap_free(last->rows);
    *last = report;
}

void replica_health_tick(struct control *control)
{
    struct health *health = control->health;
    const struct node_context *ctx = control->ctx;
    if (health->reachability == NULL) {
        return;
    }
    if (ctx->now_ms >= health->survey_at_ms) {
        health->survey_at_ms = ctx->now_ms + SURVEY_EVERY_MS;
        survey_and_report(control);
    } else if (health->report.map_version != ctx->view.map->version) {
        survey_and_report(control);
    }
}

uint64_t replica_health_deadline(const struct control *control)
{
    const struct health *health = control->health;
    const bool is_needed = health->reachability != NULL &&
                           (health->survey.count > 0 || links_peer_count(control->links) > 0);
    return is_needed ? health->survey_at_ms : UINT64_MAX;
}
