#include "sim/dialect/admin.h"

#include "sim/dialect/evictions.h"
#include "sim/dialect/hosts.h"
#include "sim/dialect/outages.h"

#define FINISH_WITHIN_MS 90000
/* A node that is named in a removal is alive if neither it nor the asked node has a fault in this
 * time around the request. */
#define ALIVE_BEFORE_MS 1500
#define ALIVE_AFTER_MS  40

static bool is_impaired(const struct testbed *bed, node_id place)
{
    return bed->hosts[place].impaired_until_ms + ALIVE_BEFORE_MS > testbed_now(bed);
}

/* Whether `via` can reach the host, directly or through a third member. */
static bool is_reachable(const struct testbed *bed, node_id via, node_id place)
{
    uint32_t present = hosts_in_cluster(bed) & bed->members & ~bed->round.wiped;
    for (node_id other = 1; other <= TESTBED_HOSTS; other++) {
        if (bed->hosts[other].away_until_ms + ALIVE_BEFORE_MS > testbed_now(bed)) {
            present &= ~host_bit(other);
        }
    }
    const uint32_t both = host_bit(via) | host_bit(place);
    return (!is_impaired(bed, via) && !is_impaired(bed, place)) ||
           ((present & both) == both && (present & ~both & ~bed->round.removed) != 0);
}

/* Allows the loss of a removed host's data if the coordinator cannot reach that host. `argument` is
 * the host that a removal has just named. */
static void watch_named(struct testbed *bed, void *argument)
{
    const node_id place = (node_id)((struct testbed_host *)argument - bed->hosts);
    testbed_sleep(bed, ALIVE_AFTER_MS);
    if (!bed->driver->needs_majority && !is_reachable(bed, bed->hosts[place].removed_via, place)) {
        losses_forfeit(bed, place);
    }
}

static node_id pick_coordinator(struct testbed *bed)
{
    uint32_t hosts = hosts_in_cluster(bed) & ~host_bit(bed->round.absent);
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        hosts &= bed->testnet.places[place].paused_until_ms > testbed_now(bed) ? ~host_bit(place)
                                                                               : hosts;
    }
    return testbed_pick(bed, hosts);
}

/* Returns true if the command was done or refused. Otherwise, if `is_last`, reports a violation. */
static bool send_command(struct testbed *bed,
                         node_id via,
                         const struct admin_call *call,
                         bool is_last)
{
    testbed_trace(bed, "operator at %u: %s %s %s", via, call->method, call->path, call->body);
    bed->round.has_commands = true;
    evictions_note_command(bed, via, call);
    bed->round.added |= call->adds != NODE_NONE ? host_bit(call->adds) : 0;
    if (call->removes != NODE_NONE) {
        bed->round.removed |= host_bit(call->removes);
        bed->hosts[call->removes].removed_via = via;
        testbed_spawn(bed, watch_named, &bed->hosts[call->removes]);
    }
    struct http_trip trip = {.method = call->method};
    buf_append_text(&trip.path, call->path);
    buf_append_text(&trip.headers, bed->driver->admin_headers);
    buf_append_text(&trip.body, call->body);
    /* An idle member answers 404 to everything. */
    const bool is_idle = bed->driver->serves != NULL && !bed->driver->serves(bed, via);
    const int status = http_trip_send(bed, bed->manager != NULL ? TESTBED_MANAGER : via, &trip);
    const bool is_definite = status == 200 || status == 201 || status == 400 ||
                             (status == 404 && !is_idle) || status == 409;
    testbed_trace(bed, "operator: %d %.*s", status, (int)buf_size(&trip.answer),
                  (const char *)buf_bytes(&trip.answer).data);
    if (!is_definite && is_last) {
        violation_report(&bed->violation, "liveness",
                         "long after the faults, %s %s %s gets %d %.*s", call->method, call->path,
                         call->body, status, (int)buf_size(&trip.answer),
                         (const char *)buf_bytes(&trip.answer).data);
    } else if (!is_definite && status != 404 && status != 503 && status != 504) {
        (void)http_trip_unexpected(bed, &trip); /* Its outcome is treated as unknown. */
    }
    http_trip_deinit(&trip);
    const uint32_t named = (host_bit(call->adds) | host_bit(call->removes)) & ~host_bit(NODE_NONE);
    bed->undecided = is_definite ? bed->undecided & ~named : bed->undecided | named;
    bed->round.has_unanswered |= !is_definite;
    return is_definite;
}

static void run_commands(struct testbed *bed, void *argument)
{
    struct admin_call *call = argument;
    testbed_sleep(bed, prng_below(&bed->prng, 4000));
    for (uint64_t left = prng_between(&bed->prng, 1, 3); left > 0 && !testbed_has_failed(bed);
         left--) {
        testbed_sleep(bed, prng_below(&bed->prng, 700));
        const node_id via = pick_coordinator(bed);
        if (via != NODE_NONE && (call->method == NULL || prng_chance(&bed->prng, 1, 2))) {
            *call = (struct admin_call){0};
            bed->driver->draw_command(bed, hosts_map(bed, via), call);
        }
        if (via == NODE_NONE || call->method == NULL) {
            continue;
        }
        const node_id named = call->adds != NODE_NONE ? call->adds : call->removes;
        if (prng_chance(&bed->prng, 1, 3)) {
            const bool hits_named = named != NODE_NONE && prng_chance(&bed->prng, 2, 3);
            outages_aim(bed, hits_named ? named : testbed_pick(bed, bed->members));
        }
        if (send_command(bed, via, call, false)) {
            call->method = NULL;
        }
    }
    bed->round.disturbances--;
}

void admin_start(struct testbed *bed, struct admin_call *unfinished)
{
    if (bed->driver->draw_command != NULL && prng_chance(&bed->prng, 3, 4)) {
        bed->round.disturbances++;
        testbed_spawn(bed, run_commands, unfinished);
    }
}

void admin_finish(struct testbed *bed, struct admin_call *call)
{
    const uint64_t until_ms = testbed_now(bed) + FINISH_WITHIN_MS;
    bool is_last = false;
    while (call->method != NULL && !is_last && !testbed_has_failed(bed)) {
        testbed_sleep(bed, ALIVE_BEFORE_MS);
        is_last = testbed_now(bed) >= until_ms;
        /* The node to be added may have been removed and exited since the first try. The error
         * message tells the operator to start one there. */
        hosts_install(bed, call->adds, 0);
        const node_id via = pick_coordinator(bed);
        if (via != NODE_NONE && send_command(bed, via, call, is_last)) {
            call->method = NULL;
        }
    }
}

void admin_invite_waiting(struct testbed *bed)
{
    const node_id via = pick_coordinator(bed);
    const struct cluster_map *map = hosts_map(bed, via);
    for (size_t i = 0; map != NULL && bed->driver->write_invitation != NULL && i < map->node_count;
         i++) {
        const struct cluster_node *member = &map->nodes[i];
        const node_id place = hosts_place_of(member);
        const bool is_lost = member->state == CLUSTER_NODE_NORMAL && bed->driver->needs_majority;
        if (bed->hosts[place].front.awaits_invite && hosts_map(bed, place) == NULL &&
            (is_lost || member->state == CLUSTER_NODE_JOINING)) {
            struct admin_call call;
            bed->driver->write_invitation(place, is_lost ? member->id : NODE_NONE, &call);
            (void)send_command(bed, via, &call, false); /* The caller tries again. */
            return;
        }
    }
}

node_id admin_pick_leaver(struct testbed *bed, const struct cluster_map *map)
{
    const uint32_t intact = bed->members & ~bed->round.wiped & ~bed->round.removed;
    if (bed->driver->needs_majority && intact != bed->members) {
        return NODE_NONE;
    }
    const bool needs_intact = bed->round.wiped != 0 && hosts_count(intact) == 1;
    return testbed_pick(bed, hosts_in_map(map) & ~(needs_intact ? intact : 0));
}
