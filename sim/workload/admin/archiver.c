#include "sim/workload/admin/archiver.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/facts.h"
#include "node/control/backup/log_feed.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/retention/retention.h"
#include "sim/check/archive.h"
#include "sim/workload/admin/archiver_base.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#define STEP_US    (5 * MILLISECOND)
#define TIMEOUT_US (3 * SECOND)
#define HOLD_MS    UINT64_C(86400000)
/* The archiver crashes about this often in a run, and is then away for a tenth of the run on
 * average. */
#define CRASH_COUNT 4

static const struct cluster_name NAME = {"sim"};

struct archiver {
    struct world *world;
    struct prng prng;
    struct log_tracker *tracker; /* Owned; NULL before the start, and after a gap. */
    struct archive_check check;
    struct archiver_base base;
    bool is_in_round;
    bool is_retired;
    uint64_t next_at_us;
    uint64_t crash_at_us;
    uint64_t healed_at_ms; /* When the cluster was first seen to have converged. */
    /* The request under way. */
    struct host *host; /* NULL = none. */
    uint64_t incarnation;
    uint64_t asked_at_us;
    struct log_read read;
    struct buf page;
    /* The archiver's saved state, which survives its crashes. */
    struct buf saved_map;
    struct buf saved_positions;
};

static struct log_sink sink_of(struct archiver *archiver)
{
    return (struct log_sink){&archiver->check, archive_check_entries, archive_check_map,
                             archive_check_checksum};
}

/* ---- making nodes hold their logs ---- */

static void report(struct archiver *archiver, struct host *host)
{
    const struct log_report report = {.hold_ms = HOLD_MS,
                                      .positions = buf_bytes(&archiver->saved_positions)};
    const int err = node_archive_report(host->node->groups, &NAME, &report);
    Q_CHECK(err == Q_OK);
    host_touch(host);
}

/* Starts only when every node can be told to hold its log, so that none has an excuse for dropping
 * it. */
static void start_tracker(struct archiver *archiver)
{
    struct world *world = archiver->world;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (!world->hosts[id].is_absent && !archiver_can_reach(&world->hosts[id])) {
            return;
        }
    }
    buf_clear(&archiver->saved_positions);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (archiver_can_reach(&world->hosts[id])) {
            report(archiver, &world->hosts[id]);
        }
    }
    const struct log_sink sink = sink_of(archiver);
    archiver->tracker = log_tracker_new(&sink);
    archive_check_init(&archiver->check, world);
    world_trace(world, "archiver: starts");
}

static void save(struct archiver *archiver)
{
    buf_clear(&archiver->saved_map);
    buf_clear(&archiver->saved_positions);
    log_tracker_save_map(archiver->tracker, &archiver->saved_map);
    log_tracker_save_positions(archiver->tracker, &archiver->saved_positions);
    archive_check_saved(&archiver->check, buf_bytes(&archiver->saved_positions));
    struct host *host = archiver_pick_host(archiver->world, &archiver->prng);
    if (host != NULL) {
        report(archiver, host);
    }
}

static void crash(struct archiver *archiver)
{
    struct world *world = archiver->world;
    const struct log_sink sink = sink_of(archiver);
    log_tracker_free(archiver->tracker);
    archiver->tracker = log_tracker_resume(&sink, buf_bytes(&archiver->saved_map),
                                           buf_bytes(&archiver->saved_positions));
    Q_CHECK(archiver->tracker != NULL);
    archive_check_crashed(&archiver->check);
    archiver->next_at_us =
        world->now_us + draw_exponential(&archiver->prng, world->options.duration_us / 10);
    archiver->crash_at_us =
        archiver->next_at_us +
        draw_exponential(&archiver->prng, world->options.duration_us / CRASH_COUNT);
    world_trace(world, "archiver: crashes, and is back at %llu us",
                (unsigned long long)archiver->next_at_us);
}

static void stop(struct archiver *archiver, bool has_caught_up)
{
    if (archiver->base.step == BASE_DONE) {
        archive_check_restores(&archiver->check, &archiver->base.taken, has_caught_up);
    }
    archiver_base_discard(&archiver->base);
    archive_check_deinit(&archiver->check);
    log_tracker_free(archiver->tracker);
    archiver->tracker = NULL;
}

/* Retires the archive at one node, from which the others must learn of it. */
static void retire(struct archiver *archiver)
{
    struct host *host = archiver_pick_host(archiver->world, &archiver->prng);
    if (host != NULL && !host->is_outside) {
        /* The archive may never have begun. */
        (void)node_archive_retire(host->node->groups, &NAME);
        archiver->is_retired = true;
        host_touch(host);
    }
}

/* ---- rounds ---- */

static void end_round(struct archiver *archiver)
{
    struct world *world = archiver->world;
    const uint64_t complete_ms = log_tracker_complete_ms(archiver->tracker);
    const bool has_more = log_tracker_has_more(archiver->tracker);
    archiver->is_in_round = false;
    archiver->next_at_us =
        has_more
            ? 0
            : world->now_us + draw_exponential(&archiver->prng, world->options.archiver_every_us);
    world_trace(world, "archiver: complete up to %llu ms, by group %u",
                (unsigned long long)complete_ms, log_tracker_slowest(archiver->tracker));
    if (log_tracker_gap(archiver->tracker) != NULL) {
        archive_check_gap(&archiver->check, log_tracker_slowest(archiver->tracker),
                          log_tracker_gap(archiver->tracker));
        stop(archiver, false);
        return;
    }
    archive_check_watermark(&archiver->check, complete_ms);
    if (archiver->healed_at_ms > 0 && complete_ms >= archiver->healed_at_ms) {
        stop(archiver, true);
    } else if (archiver->check.has_begun && world->phase == PHASE_FIRE &&
               world->now_us >= archiver->crash_at_us) {
        crash(archiver);
    } else if (complete_ms > 0 &&
               (!archiver->check.has_begun || prng_chance(&archiver->prng, 1, 2))) {
        save(archiver);
    }
}

/* Stamps the page with the true time of its request, so that watermarks can be checked
 * independently of the nodes' clocks. */
static void on_page(struct log_read *read, struct bytes page)
{
    struct archiver *archiver = read->owner;
    struct reader r = reader_of(page);
    struct log_page_head head;
    if (page.size > 0 && log_page_head_read(&r, &head)) {
        head.time_ms = archiver->asked_at_us / MILLISECOND;
        log_page_head_write(&archiver->page, &head);
        buf_append(&archiver->page, read_bytes(&r, reader_left(&r)));
    }
}

static void await_page(struct archiver *archiver)
{
    const struct world *world = archiver->world;
    struct host *host = archiver->host;
    const bool lives = host->node != NULL && host->incarnation == archiver->incarnation;
    if (lives && buf_size(&archiver->page) == 0 &&
        world->now_us < archiver->asked_at_us + TIMEOUT_US) {
        return;
    }
    if (lives) {
        node_log_read_cancel(host->node->control, &archiver->read);
    }
    if (!lives || (world->phase == PHASE_FIRE && prng_chance(&archiver->prng, 1, 30))) {
        buf_clear(&archiver->page);
    }
    const bool is_valid = log_tracker_receive(archiver->tracker, buf_bytes(&archiver->page));
    Q_CHECK(is_valid == (buf_size(&archiver->page) > 0));
    buf_deinit(&archiver->page);
    archiver->host = NULL;
}

static void request_log(struct archiver *archiver, node_id node, struct bytes request)
{
    struct world *world = archiver->world;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        if (archiver_can_read_log(host) && node_self(host->node->ctx) == node) {
            archiver->host = host;
            archiver->incarnation = host->incarnation;
            archiver->asked_at_us = world->now_us;
            archive_check_asked(&archiver->check);
            const int err = node_log_read(host->node->control, &archiver->read, request);
            Q_CHECK(err == Q_OK);
            host_touch(host);
            return;
        }
    }
    (void)log_tracker_receive(archiver->tracker, bytes_of_text("")); /* Counts as no answer. */
}

static void advance_round(struct archiver *archiver)
{
    if (!archiver->is_in_round) {
        const struct cluster_map *map = archiver->world->maps.map;
        node_id nodes[CLUSTER_NODES_MAX] = {0};
        for (size_t i = 0; i < map->node_count; i++) {
            nodes[i] = map->nodes[i].id;
        }
        log_tracker_begin_round(archiver->tracker, nodes, map->node_count);
        archiver->is_in_round = true;
    }
    struct buf request = {0};
    const node_id node = log_tracker_next_request(archiver->tracker, &request);
    if (node != NODE_NONE) {
        request_log(archiver, node, buf_bytes(&request));
    } else {
        end_round(archiver);
    }
    buf_deinit(&request);
}

/* ---- the interface ---- */

static void wake_after(struct world *world, uint64_t us)
{
    events_push(&world->events,
                (struct event){.at_us = world->now_us + us, .kind = EVENT_ARCHIVER});
}

struct archiver *archiver_new(struct world *world)
{
    if (world->options.archiver_every_us == 0) {
        return NULL;
    }
    struct archiver *archiver = heap_alloc(sizeof *archiver);
    archiver->world = world;
    archiver->read = (struct log_read){on_page, archiver};
    archiver->base = (struct archiver_base){.world = world, .prng = &archiver->prng};
    prng_init(&archiver->prng,
              hash_bytes_seeded(bytes_of_text("archiver at work"), world->options.seed));
    archiver->crash_at_us =
        draw_exponential(&archiver->prng, world->options.duration_us / CRASH_COUNT);
    wake_after(world, STEP_US);
    return archiver;
}

void archiver_free(struct archiver *archiver)
{
    if (archiver == NULL) {
        return;
    }
    archiver->base.host = NULL; /* The nodes have gone. */
    archiver_base_discard(&archiver->base);
    stop(archiver, false);
    buf_deinit(&archiver->page);
    buf_deinit(&archiver->saved_map);
    buf_deinit(&archiver->saved_positions);
    heap_free(archiver);
}

void archiver_wake(struct archiver *archiver)
{
    struct world *world = archiver->world;
    const bool is_under_fire = world->phase == PHASE_FIRE;
    if (world->phase >= PHASE_CLOSING && archiver->healed_at_ms == 0) {
        archiver->healed_at_ms = world->now_us / MILLISECOND;
    }
    if (archiver->host != NULL) {
        await_page(archiver);
    }
    if (archiver->tracker == NULL) {
        (is_under_fire ? start_tracker : retire)(archiver);
    } else if (archiver->host == NULL &&
               (world->now_us >= archiver->next_at_us || !is_under_fire)) {
        advance_round(archiver);
    }
    const bool is_cutting = archiver->check.has_begun && archiver_base_step(&archiver->base);
    const bool is_busy = archiver->tracker != NULL &&
                         (is_cutting || archiver->is_in_round || archiver->next_at_us == 0);
    if (!archiver->is_retired) {
        wake_after(world, is_busy ? STEP_US : 20 * STEP_US);
    }
}

bool archiver_is_done(const struct archiver *archiver)
{
    return archiver == NULL || archiver->tracker == NULL ||
           (archiver->healed_at_ms > 0 &&
            archive_check_gap_cause(&archiver->check, log_tracker_slowest(archiver->tracker)) !=
                NULL);
}

uint64_t archiver_entries_read(const struct archiver *archiver)
{
    return archiver != NULL && archiver->tracker != NULL ? archiver->check.delivered.entry_count
                                                         : 0;
}

uint64_t archiver_backlog(const struct archiver *archiver)
{
    if (archiver_is_done(archiver)) {
        return 0;
    }
    uint64_t count = 0;
    for (group_id group = CLUSTER_GROUP_ROOT; group < archiver->world->group_end; group++) {
        count += minus_u64(archiver->world->oracles[group].committed_last,
                           archiver->check.delivered.last[group]);
    }
    return count;
}

void archiver_check(struct archiver *archiver)
{
    if (archiver != NULL) {
        stop(archiver, false);
    }
}
