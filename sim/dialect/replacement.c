#include "sim/dialect/replacement.h"

#include "core/cluster/epoch.h"
#include "node/control/membership/split_brain.h"
#include "sim/dialect/admin.h"
#include "sim/dialect/convergence.h"
#include "sim/dialect/hosts.h"
#include "sim/dialect/kept_data.h"
#include "sim/dialect/outages.h"

/* With fewer members, the absent one may be the only voter. */
#define MEMBERS_MIN    3
#define MEMBERS_MAX    (TESTBED_HOSTS - 2)
#define STEP_WITHIN_MS 60000
#define POLL_MS        50
/* Several times what a rebuild takes. */
#define WATCH_MS 4000

/* ---- the operator's steps ---- */

/* The hosts that are in the map of any present member. */
static uint32_t listed_hosts(const struct testbed *bed)
{
    uint32_t hosts = 0;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        const struct cluster_map *map = hosts_map(bed, place);
        hosts |= map != NULL && place != bed->round.absent ? hosts_in_map(map) : 0;
    }
    return hosts;
}

/* Sleeps for one poll, or reports that the wait for `what` has taken too long. */
static bool keeps_waiting(struct testbed *bed, uint64_t since_ms, const char *what, node_id place)
{
    if (testbed_now(bed) >= since_ms + STEP_WITHIN_MS) {
        violation_report(&bed->violation, "replacement", "host %u %s", place, what);
    }
    testbed_sleep(bed, POLL_MS);
    return !testbed_has_failed(bed);
}

static void seat(struct testbed *bed, node_id place)
{
    if (bed->driver->write_seating != NULL) {
        struct admin_call call;
        bed->driver->write_seating(place, &call);
        admin_finish(bed, &call);
    }
}

static void add_member(struct testbed *bed, node_id place)
{
    struct admin_call call;
    const uint32_t present = listed_hosts(bed) & ~host_bit(bed->round.absent);
    hosts_install(bed, place, bed->driver->write_seating != NULL ? present : 0);
    bed->driver->write_invitation(place, NODE_NONE, &call);
    admin_finish(bed, &call);
    const uint64_t since_ms = testbed_now(bed);
    while (hosts_map(bed, place) == NULL && keeps_waiting(bed, since_ms, "does not join", place)) {
    }
    seat(bed, place);
}

static void remove_member(struct testbed *bed, node_id place)
{
    struct admin_call call;
    bed->driver->write_removal(place, &call);
    admin_finish(bed, &call);
    const uint64_t since_ms = testbed_now(bed);
    while ((listed_hosts(bed) & host_bit(place)) != 0 &&
           keeps_waiting(bed, since_ms, "does not leave", place)) {
    }
}

static void resize(struct testbed *bed)
{
    convergence_await(bed);
    while (!testbed_has_failed(bed) &&
           (hosts_count(bed->members) < MEMBERS_MIN || hosts_count(bed->members) > MEMBERS_MAX)) {
        if (hosts_count(bed->members) < MEMBERS_MIN) {
            add_member(bed, testbed_pick(bed, TESTBED_ALL_HOSTS & ~bed->members));
        } else {
            const node_id place = testbed_pick(bed, bed->members);
            remove_member(bed, place);
        }
        convergence_await(bed);
    }
}

bool replacement_prepare(struct testbed *bed, struct replacement *out_replacement)
{
    if (bed->driver->write_removal == NULL || !prng_chance(&bed->prng, 1, 2)) {
        return false;
    }
    bed->round = (struct testbed_round){0};
    seat(bed, NODE_NONE);
    /* A command that had no answer may have left a member without a shard. */
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if ((bed->undecided & bed->members & host_bit(place)) != 0) {
            add_member(bed, place);
        }
    }
    resize(bed);
    const node_id absent = testbed_pick(bed, bed->members);
    *out_replacement =
        (struct replacement){.absent = absent, .former = bed->members & ~host_bit(absent)};
    out_replacement->removes_twice = prng_chance(&bed->prng, 1, 2);
    out_replacement->forks_map = prng_chance(&bed->prng, 1, 4);
    return !testbed_has_failed(bed);
}

/* ---- the round ---- */

static void replace_members(struct testbed *bed, const struct replacement *replacement)
{
    remove_member(bed, replacement->absent); /* Other changes would wait for it. */
    uint32_t spares = TESTBED_ALL_HOSTS & ~bed->members;
    for (uint64_t left = prng_between(&bed->prng, 2, 3); left > 0 && spares != 0; left--) {
        const node_id place = testbed_pick(bed, spares);
        spares &= ~host_bit(place);
        add_member(bed, place);
    }
    for (uint32_t left = replacement->former; left != 0;) {
        const node_id place = testbed_pick(bed, left);
        left &= ~host_bit(place);
        remove_member(bed, place);
        if (replacement->removes_twice) {
            add_member(bed, place);
            remove_member(bed, place);
        }
    }
}

static uint64_t epoch_at(const struct testbed *bed, node_id place)
{
    const struct cluster_map *map = hosts_map(bed, place);
    return map != NULL ? cluster_epoch_of(map->version) : 0;
}

static void restart_one(struct testbed *bed, uint32_t hosts, uint64_t down_ms_max)
{
    const node_id place = testbed_pick(bed, hosts);
    outages_kill(bed, place, prng_below(&bed->prng, down_ms_max));
}

/* Of the absent node's map. */
static bool has_former_member(const struct testbed *bed, const struct replacement *replacement)
{
    const struct cluster_map *map = hosts_map(bed, replacement->absent);
    return map != NULL && (hosts_in_map(map) & replacement->former) != 0;
}

/* The absent node first reaches only the removed hosts, and one of those may restart. */
static void bring_back(struct testbed *bed, const struct replacement *replacement, uint64_t epoch)
{
    const node_id place = replacement->absent;
    const uint64_t until_ms = testbed_now(bed) + prng_below(&bed->prng, 2) * WATCH_MS;
    outages_return_to(bed, place, replacement->former);
    if (prng_chance(&bed->prng, 1, 2)) {
        restart_one(bed, replacement->former, 1000);
    }
    while (testbed_now(bed) < until_ms) {
        testbed_sleep(bed, POLL_MS);
    }
    outages_end_absence(bed, place);
    const uint64_t since_ms = testbed_now(bed);
    while (has_former_member(bed, replacement) &&
           keeps_waiting(bed, since_ms, "does not learn of its removal", place)) {
        if (epoch_at(bed, place) > epoch && has_former_member(bed, replacement)) {
            violation_report(&bed->violation, "one_map",
                             "host %u has taken removed nodes for lost disks, and rebuilt the map",
                             place);
        }
    }
}

static void operate(struct testbed *bed, void *argument)
{
    const struct replacement *replacement = argument;
    const uint64_t epoch = epoch_at(bed, replacement->absent);
    testbed_sleep(bed, prng_below(&bed->prng, 1000));
    outages_begin_absence(bed, replacement->absent,
                          replacement->forks_map || prng_chance(&bed->prng, 1, 2));
    replace_members(bed, replacement);
    if (replacement->forks_map) {
        /* The writes that only this host has stay on its disk. */
        kept_data_destroy(bed, replacement->absent);
        losses_note_lost_disk(bed, replacement->absent);
    } else {
        bring_back(bed, replacement, epoch);
    }
    bed->round.disturbances--;
}

void replacement_run(struct testbed *bed,
                     struct dialect_clients *clients,
                     struct replacement *replacement)
{
    testbed_trace(bed, "every member is replaced while host %u is absent", replacement->absent);
    bed->round.disturbances++;
    testbed_spawn(bed, operate, replacement);
    dialect_clients_work(bed, clients);
    bed->round.is_healed = true;
}

/* ---- two maps ---- */

static bool reports_split_brain(const struct testbed *bed, node_id place)
{
    struct foreign_status foreign[FOREIGN_CLUSTERS_MAX];
    return hosts_map(bed, place) != NULL &&
           node_foreign_clusters(testnet_node(&bed->testnet, place)->control, foreign) > 0 &&
           foreign[0].has_diverged;
}

static void await_reports(struct testbed *bed, uint32_t hosts)
{
    const uint64_t since_ms = testbed_now(bed);
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        while ((hosts & host_bit(place)) != 0 && !reports_split_brain(bed, place) &&
               keeps_waiting(bed, since_ms, "reports no split brain", place)) {
        }
    }
}

/* The operator adds a node of one side at the other. */
static void introduce(struct testbed *bed, node_id via, node_id place)
{
    struct admin_call call;
    bed->driver->write_invitation(place, NODE_NONE, &call);
    struct http_trip trip = {.method = call.method};
    buf_append_text(&trip.path, call.path);
    buf_append_text(&trip.headers, bed->driver->admin_headers);
    buf_append_text(&trip.body, call.body);
    const int status = http_trip_send(bed, via, &trip);
    if (!http_trip_contains(&trip, "split brain")) {
        violation_report(&bed->violation, "one_map",
                         "adding host %u at host %u, which has another map, gets %d %.*s", place,
                         via, status, (int)buf_size(&trip.answer),
                         (const char *)buf_bytes(&trip.answer).data);
    }
    http_trip_deinit(&trip);
}

void replacement_fork_map(struct testbed *bed, const struct replacement *replacement)
{
    const uint32_t rebuilt = replacement->former | host_bit(replacement->absent);
    testbed_trace(bed, "the removed hosts lose their disks");
    bed->has_forked_map = true;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if ((replacement->former & host_bit(place)) != 0) {
            hosts_crash(bed, place, true);
            testnet_storage_deinit(&bed->hosts[place].storage);
            /* With a list of nodes, a host could find the true members. */
            bed->hosts[place] = (struct testbed_host){0};
        }
    }
    outages_end_absence(bed, replacement->absent);
    const uint64_t since_ms = testbed_now(bed);
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        hosts_install(bed, (rebuilt & host_bit(place)) != 0 ? place : NODE_NONE,
                      host_bit(replacement->absent));
    }
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        while ((rebuilt & host_bit(place)) != 0 && epoch_at(bed, place) == 0 &&
               keeps_waiting(bed, since_ms, "gets no rebuilt map after a loss of disks", place)) {
        }
    }
    testbed_sleep(bed, WATCH_MS);
    const node_id member = testbed_pick(bed, bed->members);
    if (prng_chance(&bed->prng, 1, 2)) {
        introduce(bed, member, testbed_pick(bed, rebuilt));
    } else {
        introduce(bed, replacement->absent, member);
    }
    await_reports(bed, rebuilt | bed->members);
    /* The report is not stored: a restarted node learns from the other side again. */
    restart_one(bed, rebuilt | bed->members, 8000);
    await_reports(bed, rebuilt | bed->members);
}
