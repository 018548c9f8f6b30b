#include "sim/fault/damage.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "node/groups/groups.h"
#include "node/leaderless/inspect/replica_status.h"
#include "sim/fault/budget.h"
#include "sim/fault/last_batch.h"
#include "sim/world/world.h"

#include <stdio.h>

#define CHECKED_AFTER_US (2 * SECOND)
/* A damaged node's start is postponed, 200 ms at a time, until the other nodes are ready. After
 * this many waits, their faults are ended. */
#define PATIENCE    5
#define PUT_OFF_MAX 100 /* After this many waits, the fault is abandoned. */
/* A node that finds its disk outdated stops itself. After this many such stops it is not
 * restarted. */
#define STOPS_MAX    3
#define ENGINE_PARTS 8 /* One of this many parts of the keys becomes unreadable. */
#define PATHS_MAX    64
#define PATH_SIZE    128
#define BACK_MAX     4

static const char *const KINDS[] = {
    "nothing", "rot",      "a lost write",  "a misdirected write", "missing files",
    "bad db",  "a backup", "an empty disk", "another node's disk", "a rotten last batch"};

/* ---- kept copies of disks ---- */

static void drop(struct disk **disk, struct engine **engine)
{
    disk_free(*disk);
    sim_engine_free(*engine);
    *disk = NULL;
    *engine = NULL;
}

static void mark_repaired(struct host *host)
{
    struct damage *damage = &host->damage;
    drop(&damage->own_disk, &damage->own_engine);
    damage->done = DAMAGE_NONE;
    damage->watch = WATCH_NOTHING;
    damage->stops = 0;
    damage->has_taken_part = false;
    budget_repaired(host);
}

void damage_undo(struct host *host)
{
    struct damage *damage = &host->damage;
    Q_CHECK(damage->own_disk != NULL);
    drop(&host->disk, &host->engine);
    host->disk = damage->own_disk;
    host->engine = damage->own_engine;
    damage->own_disk = NULL;
    damage->own_engine = NULL;
    mark_repaired(host);
    host->map_least = 0;
    /* Forget the incarnation number that the node sent while it ran on the damaged disk. */
    host->said_incarnation = 0;
}

static struct heard_promise durable_promise(const struct host *host, group_id group)
{
    const struct mirror *mirror = &host->world->oracles[group].mirrors[host->id];
    return (struct heard_promise){.term = mirror->durable_term, .index = mirror->durable_last};
}

bool damage_copy_is_old(const struct host *host)
{
    for (group_id group = CLUSTER_GROUP_ROOT; group < host->world->group_end; group++) {
        const struct heard_promise now = durable_promise(host, group);
        const struct heard_promise then = host->damage.old_promises[group];
        if (now.term > then.term || now.index > then.index) {
            return true;
        }
    }
    return false;
}

void damage_take_copy(struct host *host)
{
    struct damage *damage = &host->damage;
    drop(&damage->old_disk, &damage->old_engine);
    damage->old_disk = disk_copy(host->disk);
    damage->old_engine = sim_engine_copy(host->engine);
    for (group_id group = CLUSTER_GROUP_ROOT; group < host->world->group_end; group++) {
        damage->old_promises[group] = durable_promise(host, group);
    }
    world_trace(host->world, "node %u: its disk is copied", host->id);
}

void damage_deinit(struct host *host)
{
    struct damage *damage = &host->damage;
    drop(&damage->old_disk, &damage->old_engine);
    drop(&damage->own_disk, &damage->own_engine);
}

void damage_begin(struct host *host, enum damage_kind kind)
{
    struct world *world = host->world;
    struct damage *damage = &host->damage;
    Q_CHECK(host->node != NULL && damage->next == DAMAGE_NONE && damage->done == DAMAGE_NONE);
    world->has_damage[kind] = true;
    damage->next = kind;
    damage->put_off = 0;
    prng_init(&damage->prng, prng_next(&world->prng));
    if (kind != DAMAGE_SWAP) {
        budget_damaged(host);
    }
    host_crash(host, true, prng_between(&world->prng, 10, 2000) * MILLISECOND);
}

/* Marks a machine that has rightly refused to run on its damaged disk as out of service
 * (`is_condemned`). Usually also schedules the return of its undamaged disk, which it must
 * accept. */
static void schedule_replacement(struct host *host)
{
    struct damage *damage = &host->damage;
    host->is_condemned = true;
    const bool can_mend = damage->done == DAMAGE_ENGINE || !damage->has_taken_part;
    if (can_mend && !prng_chance(&damage->prng, 1, 4)) {
        faults_repair_later(host, prng_between(&damage->prng, 500, 8000) * MILLISECOND);
    }
}

void damage_repair(struct host *host)
{
    if (!host->is_condemned) {
        return;
    }
    host_crash(host, false, FOREVER);
    host->is_condemned = false;
    if (host->damage.done == DAMAGE_ENGINE) {
        sim_engine_rot(host->engine, 0, 0);
        mark_repaired(host);
    } else {
        damage_undo(host);
    }
    world_trace(host->world, "node %u gets its own disk back", host->id);
    events_push(&host->world->events, (struct event){.at_us = host->world->now_us,
                                                     .kind = EVENT_START,
                                                     .node = host->id,
                                                     .incarnation = host->incarnation});
}

void damage_clear_away(struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (world->hosts[id].is_condemned) {
            host_crash(&world->hosts[id], false, FOREVER);
        }
    }
}

bool damage_needs_calm(const struct world *world)
{
    return world->now_us < world->calm_until_us;
}

/* ---- before the start ---- */

static bool link_is_whole(const struct world *world, node_id from, node_id to)
{
    const struct network_link *link = &world->network.links[from][to];
    return link->blocks == 0 && !link->is_half_open && link->clogged_until_us <= world->now_us &&
           link->bytes_per_second == 0;
}

static bool is_ready(const struct host *other)
{
    /* A write that has failed stops its node when the log job ends. */
    const bool may_stop = other->log_is_busy && disk_has_failed(other->disk);
    return other->is_condemned ||
           (other->node != NULL && !may_stop && !host_is_paused(other) &&
            node_is_active(other->node->groups) && other->stop.stage == STOP_NONE &&
            other->crashes_left == 0 && other->starved_until_us <= other->world->now_us &&
            other->hung_until_us <= other->world->now_us && other->damage.watch == WATCH_NOTHING);
}

static bool others_are_ready(const struct host *host)
{
    const struct world *world = host->world;
    for (size_t i = 0; i < PARTITIONS_MAX; i++) {
        if (world->partitions[i].number != 0) {
            return false;
        }
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (id != host->id && !world->hosts[id].is_absent &&
            (!is_ready(&world->hosts[id]) || !link_is_whole(world, id, host->id) ||
             !link_is_whole(world, host->id, id))) {
            return false;
        }
    }
    return world->rolling.next == NODE_NONE;
}

static void make_calm(struct world *world, uint64_t for_us)
{
    world->calm_until_us = world->now_us + for_us;
    network_calm(&world->network, world->calm_until_us);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        *disk_faults(world->hosts[id].disk) = (struct disk_faults){0};
        world->hosts[id].slow_until_us = 0;
    }
}

static void abandon_disk(struct host *host)
{
    struct damage *damage = &host->damage;
    if (damage->next == DAMAGE_NONE) {
        schedule_replacement(host); /* The node has stopped itself, and is not restarted. */
        return;
    }
    damage->next = DAMAGE_NONE;
    damage->put_off = 0;
    budget_repaired(host);
}

bool damage_may_start(struct host *host)
{
    struct damage *damage = &host->damage;
    struct world *world = host->world;
    if (damage->next == DAMAGE_SWAP || damage->next == DAMAGE_LAST_BATCH ||
        (damage->next == DAMAGE_NONE && damage->stops == 0)) {
        return true;
    }
    if (others_are_ready(host)) {
        make_calm(world, CHECKED_AFTER_US + SECOND / 2);
        return true;
    }
    if (++damage->put_off > PUT_OFF_MAX ||
        (damage->next != DAMAGE_NONE && world->phase != PHASE_FIRE)) {
        abandon_disk(host);
        return !host->is_condemned;
    }
    if (damage->put_off == PATIENCE) {
        faults_quell(world);
    }
    if (damage->put_off >= PATIENCE) {
        make_calm(world, SECOND);
    }
    return false;
}

/* ---- what the start finds ---- */

struct paths {
    char items[PATHS_MAX][PATH_SIZE];
    size_t count;
};

static void visit_path(void *context, const char *path)
{
    struct paths *paths = context;
    if (paths->count < PATHS_MAX) {
        (void)snprintf(paths->items[paths->count++], PATH_SIZE, "%s", path);
    }
}

/* Returns a random file, mostly one of the log, or NULL if there is none. */
static const char *pick_path(struct host *host, struct paths *paths)
{
    struct prng *prng = &host->damage.prng;
    paths->count = 0;
    disk_visit(host->disk, visit_path, paths);
    if (paths->count == 0) {
        return NULL;
    }
    const char *path = paths->items[prng_below(prng, paths->count)];
    for (int tries = 0; tries < 3 && strncmp(path, "wal/", 4) != 0; tries++) {
        path = paths->items[prng_below(prng, paths->count)];
    }
    return path;
}

static void corrupt_files(struct host *host, const char *path)
{
    struct damage *damage = &host->damage;
    struct prng *prng = &damage->prng;
    switch (prng_below(prng, 6)) {
    case 0:
    case 1:
        disk_cut(host->disk, path, prng_below(prng, disk_file_size(host->disk, path) + 1));
        return;
    case 2: disk_delete(host->disk, prng_chance(prng, 1, 2) ? "wal" : "identity"); return;
    case 3:
        if (damage->old_engine != NULL) {
            sim_engine_free(host->engine);
            host->engine = damage->old_engine;
            damage->old_engine = NULL;
            /* The copied disk is useless without its engine. */
            drop(&damage->old_disk, &damage->old_engine);
        } else {
            sim_engine_wipe(host->engine);
        }
        sim_engine_power_on(host->engine);
        return;
    default: disk_delete(host->disk, path); return;
    }
}

/* Damages the disk in place. The caller has kept an undamaged copy. */
static bool corrupt_disk(struct host *host, enum damage_kind kind)
{
    struct damage *damage = &host->damage;
    struct prng *prng = &damage->prng;
    struct paths paths;
    const char *path = pick_path(host, &paths);
    if (path == NULL) {
        return false;
    }
    world_trace(host->world, "node %u comes back with %s, %s", host->id, KINDS[kind], path);
    switch (kind) {
    case DAMAGE_LAST_BATCH: return last_batch_rot(host);
    case DAMAGE_ROT: return disk_rot(host->disk, path, prng);
    case DAMAGE_LOST: return disk_lose_write(host->disk, path, prng_below(prng, BACK_MAX));
    case DAMAGE_MISDIRECT:
        return disk_misdirect_write(host->disk, path, prng_below(prng, BACK_MAX), prng);
    case DAMAGE_FILES: corrupt_files(host, path); return true;
    case DAMAGE_ENGINE:
        sim_engine_rot(host->engine, prng_below(prng, ENGINE_PARTS), ENGINE_PARTS);
        return true;
    case DAMAGE_NONE:
    case DAMAGE_BACKUP:
    case DAMAGE_WIPE:
    case DAMAGE_SWAP:
    case DAMAGE_KINDS: break;
    }
    return false;
}

/* Gives the machine another disk, and keeps its own. */
static bool replace(struct host *host, enum damage_kind kind)
{
    struct damage *damage = &host->damage;
    struct world *world = host->world;
    struct disk *disk = NULL;
    struct engine *engine = NULL;
    if (kind == DAMAGE_BACKUP) {
        disk = damage->old_disk;
        engine = damage->old_engine;
        damage->old_disk = NULL;
        damage->old_engine = NULL;
    } else if (kind == DAMAGE_WIPE) {
        disk = disk_new(prng_next(&damage->prng));
        engine = sim_engine_new(prng_next(&damage->prng), world->options.engine_flush_ppm,
                                world->options.engine_flush_polls, world->options.table_memory);
    } else {
        const struct host *other = &world->hosts[damage->other];
        if (other->is_damaged || other->damage.done != DAMAGE_NONE) {
            return false; /* The other machine may not have its own disk now. */
        }
        disk = disk_copy(other->disk);
        engine = sim_engine_copy(other->engine);
    }
    if (disk == NULL) {
        return false;
    }
    damage->own_disk = host->disk;
    damage->own_engine = host->engine;
    host->disk = disk;
    host->engine = engine;
    disk_kill(damage->own_disk);
    sim_engine_power_off(damage->own_engine);
    disk_boot(host->disk);
    sim_engine_power_on(host->engine);
    return true;
}

void damage_before_start(struct host *host)
{
    struct damage *damage = &host->damage;
    for (group_id group = 0; group < host->world->group_end; group++) {
        memset(host->groups[group].heard_promise, 0, sizeof host->groups[group].heard_promise);
    }
    damage->watch = WATCH_NOTHING;
    if (damage->done != DAMAGE_NONE) {
        /* A checker requires each process to send a higher incarnation number than the earlier ones
         * (`said_before`). A process on a damaged disk may repeat a number, so reset that bound. */
        host->said_before = 0;
    }
    if (damage->next == DAMAGE_NONE) {
        return;
    }
    const enum damage_kind kind = damage->next;
    const bool replaces = kind == DAMAGE_BACKUP || kind == DAMAGE_WIPE || kind == DAMAGE_SWAP;
    damage->next = DAMAGE_NONE;
    damage->stops = 0;
    if (!replaces) {
        damage->own_disk = disk_copy(host->disk);
        damage->own_engine = sim_engine_copy(host->engine);
    }
    if (!(replaces ? replace(host, kind) : corrupt_disk(host, kind))) {
        mark_repaired(host);
        return;
    }
    damage->done = kind;
    host->said_before = 0;
    host->map_least = 0;
    world_trace(host->world, "node %u comes back with %s", host->id, KINDS[kind]);
}

/* ---- checking the outcome ---- */

static bool names_a_file(const char *error)
{
    static const char *const NAMES[] = {"wal/", "db/", "identity", "snapshots/", "file map"};
    for (size_t i = 0; i < sizeof NAMES / sizeof NAMES[0]; i++) {
        if (strstr(error, NAMES[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* VERSION is a number without a checksum, so a flipped bit can make it that of a later release. */
static bool is_version_flipped(const struct host *host, int err, const char *error)
{
    return host->damage.done == DAMAGE_ROT && err == Q_EINVAL &&
           strstr(error, "data directory has format version") != NULL;
}

bool damage_start_failed(struct host *host, int err, const char *error)
{
    switch (host->damage.done) {
    case DAMAGE_SWAP:
        if (err != Q_EINVAL || (strstr(error, "belongs to another member of cluster") == NULL &&
                                strstr(error, "data directory is that of node") == NULL)) {
            return false;
        }
        damage_undo(host);
        return true;
    case DAMAGE_ROT:
    case DAMAGE_LOST:
    case DAMAGE_MISDIRECT:
    case DAMAGE_FILES:
    case DAMAGE_ENGINE:
    case DAMAGE_LAST_BATCH:
        if ((err != Q_ECORRUPT || !names_a_file(error)) && !is_version_flipped(host, err, error)) {
            return false;
        }
        schedule_replacement(host);
        return true;
    case DAMAGE_NONE:
    case DAMAGE_BACKUP:
    case DAMAGE_WIPE:
    case DAMAGE_KINDS: break;
    }
    return false;
}

/* Whether the process lacks a *promise* to the group: a term, vote or log entry that had been
 * durable on its disk. */
static bool has_forgotten_of(const struct host *host, group_id group)
{
    struct violation violation = {0};
    struct oracle oracle = {.violation = &violation};
    const struct raft *raft = host_raft(host, group);
    const struct mirror *mirror = &host->world->oracles[group].mirrors[host->id];
    if (raft != NULL) {
        check_recovered(&oracle, mirror, raft);
    }
    return violation.found || (raft == NULL && mirror->durable_term > 0 && !mirror->may_be_retired);
}

/* Whether the process lacks something promised to any group. Records those groups in `forgot`. */
static bool has_forgotten(struct host *host)
{
    bool any = false;
    for (group_id group = CLUSTER_GROUP_ROOT; group < host->world->group_end; group++) {
        host->damage.forgot[group] = has_forgotten_of(host, group);
        any = any || host->damage.forgot[group];
    }
    return any;
}

/* Whether `witness` is up, and has heard a promise to the group that `host` no longer holds. */
static bool is_witness(const struct host *witness, const struct host *host, group_id group)
{
    const struct raft *raft = host_raft(host, group);
    const struct heard_promise *heard = &witness->groups[group].heard_promise[host->id];
    return witness->node != NULL && raft != NULL &&
           (raft->hard.term < heard->term ||
            (raft->hard.term == heard->term && raft->log.last_index < heard->index));
}

/* Whether each group with a forgotten promise has a witness. In a group without one, the node would
 * continue undetected. */
static bool is_witnessed(const struct host *host)
{
    const struct world *world = host->world;
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        bool found = !host->damage.forgot[group];
        for (node_id id = 1; id <= world->options.node_count && !found; id++) {
            found = is_witness(&world->hosts[id], host, group);
        }
        if (!found) {
            return false;
        }
    }
    return true;
}

/* Whether the copied disk holds, in a group without forgotten promises, something that never became
 * durable on the machine's own disk: the copy was taken during a write that was later lost. The
 * oracle must not learn of such data. */
static bool holds_what_was_lost(const struct host *host)
{
    for (size_t i = 0; i < host_group_count(host); i++) {
        const group_id group = node_group_at(host->node->groups, i);
        const struct raft *raft = host_raft(host, group);
        const struct mirror *mirror = &host->world->oracles[group].mirrors[host->id];
        if (host->damage.forgot[group]) {
            continue;
        }
        if (raft->hard.term != mirror->durable_term || raft->hard.vote != mirror->durable_vote ||
            raft->log.last_index != mirror->durable_last) {
            return true;
        }
    }
    return false;
}

/* Whether the node has ever removed one of its replicas. The stored record of that is read only
 * when the node gets a replica of that group again, so its loss cannot be seen from outside. */
static bool may_have_forgotten(const struct host *host)
{
    bool found = false;
    for (group_id group = CLUSTER_GROUP_ROOT; group < host->world->group_end; group++) {
        found = found || host->world->oracles[group].mirrors[host->id].has_ever_left;
    }
    return found && !host->damage.has_taken_part;
}

/* Whether a leaderless replica has less of its log than before. Peers notice that only if they have
 * what is missing. */
static bool has_forgotten_copy(const struct host *host)
{
    for (size_t i = 0; i < node_leaderless_count(host->node->leaderless); i++) {
        group_id group = 0;
        const uint64_t applied = node_leaderless_applied(host->node->leaderless, i, &group);
        if (applied < host->copy_applied[group]) {
            return true;
        }
    }
    return false;
}

bool damage_started(struct host *host)
{
    const bool is_member = host_has_booted(host);
    struct damage *damage = &host->damage;
    struct violation *violation = &host->world->violation;
    if (damage->done == DAMAGE_NONE) {
        return true;
    }
    damage->check_due_us = host->world->now_us + CHECKED_AFTER_US;
    if (damage->done == DAMAGE_SWAP || (damage->done == DAMAGE_WIPE && is_member)) {
        violation_report(violation, "disks", "node %u starts from %s as if it were its own",
                         host->id, KINDS[damage->done]);
        return true;
    }
    if (is_member && may_have_forgotten(host)) {
        world_trace(host->world, "node %u has its own disk back: nobody would know", host->id);
        return false;
    }
    if (is_member && has_forgotten_copy(host)) {
        world_trace(host->world, "node %u has its own disk back: writes without a leader are gone",
                    host->id);
        return false;
    }
    if (is_member && damage->done == DAMAGE_LAST_BATCH && !damage->has_taken_part) {
        last_batch_note_loss(host);
        damage->has_taken_part = true;
    } else if (!is_member) {
        damage->watch = WATCH_NONMEMBER;
    } else if (has_forgotten(host)) {
        if (!is_witnessed(host) || holds_what_was_lost(host)) {
            world_trace(host->world, "node %u has its own disk back: nobody could know", host->id);
            return false;
        }
        world_trace(host->world, "node %u has forgotten what others know", host->id);
        damage->watch = WATCH_STALE;
    } else if (damage->done == DAMAGE_BACKUP && holds_what_was_lost(host)) {
        world_trace(host->world, "node %u has its own disk back: it forgot nothing", host->id);
        return false;
    }
    return true;
}

/* Whether another founding node is healthy. The node asks no others about its membership. */
static bool can_be_told(const struct host *host)
{
    const struct world *world = host->world;
    for (node_id id = 1; id <= world->founder_count; id++) {
        if (id != host->id && budget_is_in_core(world, id)) {
            return true;
        }
    }
    return false;
}

static void check_nonmember(struct host *host)
{
    struct violation *violation = &host->world->violation;
    if (host_has_booted(host)) {
        violation_report(violation, "disks", "node %u joined though its directory is new",
                         host->id);
        return;
    }
    if (host->world->now_us < host->damage.check_due_us || host->is_condemned) {
        return;
    }
    if (!budget_is_in_core(host->world, host->id)) {
        return; /* The node is broken for good, so perhaps no peer can reach it. */
    }
    struct node_status status;
    node_status(host->node, &status);
    if (strstr(status.waiting_for, "disk was lost or replaced") == NULL && can_be_told(host)) {
        violation_report(violation, "disks",
                         "node %u has an empty disk and does not say what to do: \"%.200s\"",
                         host->id, status.waiting_for);
    }
    schedule_replacement(host); /* The node stays up, outside the cluster. */
}

void damage_observe(struct host *host)
{
    struct damage *damage = &host->damage;
    if (damage->done == DAMAGE_NONE) {
        return;
    }
    const bool is_late = host->world->now_us >= damage->check_due_us;
    /* Once the node is active on the damaged disk, its peers remember this start. The saved
     * undamaged disk (`own_disk`) is outdated from then on. */
    damage->has_taken_part |= host->node != NULL && node_is_active(host->node->groups);
    switch (damage->watch) {
    case WATCH_NONMEMBER: check_nonmember(host); return;
    case WATCH_STALE:
        if (is_late) {
            violation_report(&host->world->violation, "stale",
                             "node %u came back with %s, which others can tell, and goes on",
                             host->id, KINDS[damage->done]);
        }
        return;
    case WATCH_NOTHING:
        if (is_late && damage->done != DAMAGE_ENGINE &&
            (damage->done != DAMAGE_LAST_BATCH ||
             (host->node != NULL && !wal_is_cut(node_wal(host->node->ctx))))) {
            mark_repaired(host); /* No harm was done, or it is mended. */
        }
        return;
    }
}

void damage_sends_raft(struct host *host, group_id group)
{
    struct damage *damage = &host->damage;
    if (damage_is_checked_here(host, group) || damage->watch == WATCH_NONMEMBER) {
        violation_report(&host->world->violation, "stale",
                         "node %u came back with %s and takes part in group %u", host->id,
                         KINDS[damage->done], group);
    }
    damage->has_taken_part |= damage->done != DAMAGE_NONE;
}

void damage_heard(struct host *host,
                  group_id group,
                  node_id from,
                  const struct raft_message *message)
{
    struct heard_promise said = {.term = message->term};
    switch (message->kind) {
    case RAFT_MSG_APPEND: said.index = message->index; break;
    case RAFT_MSG_APPEND_REPLY:
        said.index = message->index;
        if (message->reject || message->index == 0) {
            return; /* This reply acknowledges no log entry. */
        }
        break;
    case RAFT_MSG_HEARTBEAT:
    case RAFT_MSG_VOTE:
    case RAFT_MSG_VOTE_REPLY: break;
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_HEARTBEAT_REPLY:
    case RAFT_MSG_TIMEOUT_NOW: return;
    }
    struct heard_promise *heard = &host->groups[group].heard_promise[from];
    if (said.term > heard->term || (said.term == heard->term && said.index > heard->index)) {
        *heard = said;
    }
}

bool damage_stopped(struct host *host, int err, const char *error)
{
    struct damage *damage = &host->damage;
    if (err == Q_ECORRUPT && damage->done == DAMAGE_ENGINE) {
        schedule_replacement(host);
        return true;
    }
    if (err != Q_ESTALE) {
        return false;
    }
    if (damage->done == DAMAGE_NONE) {
        violation_report(&host->world->violation, "stale",
                         "node %u takes its own disk for an old copy: %s", host->id, error);
    } else if (strstr(error, "old copy") == NULL ||
               strstr(error, "leave this node stopped") == NULL) {
        violation_report(&host->world->violation, "stale",
                         "node %u does not say what to do: \"%s\"", host->id, error);
    }
    damage->put_off = 0;
    /* If the node has been active on the damaged disk, only that disk has its latest votes and log
     * entries. One active group is enough (seed 97100151). */
    damage->has_taken_part |= host->node != NULL && groups_any_is_active(host->node->groups);
    if (++damage->stops >= STOPS_MAX || damage->has_taken_part) {
        schedule_replacement(host);
    }
    return true;
}

bool damage_is_checked_here(const struct host *host, group_id group)
{
    return host->damage.watch == WATCH_STALE && host->damage.forgot[group];
}
