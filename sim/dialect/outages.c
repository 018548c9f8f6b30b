#include "sim/dialect/outages.h"

#include "base/os/heap.h"
#include "sim/dialect/driver.h"
#include "sim/dialect/hosts.h"
#include "sim/world/draw.h"

#include <inttypes.h>

#define BEGIN_WITHIN_MS 2500
/* TCP retries unacknowledged bytes for this long, and then breaks the connection
 * (net/peer/peer_link.h). */
#define TCP_TIMEOUT_MS 3000
/* Longer than any run. */
#define ABSENCE_MAX_MS 3600000

enum outage_kind { OUTAGE_CRASH, OUTAGE_WIPE, OUTAGE_PAUSE, OUTAGE_PARTITION, OUTAGE_KINDS };

struct outage {
    enum outage_kind kind;
    node_id place;
    uint64_t delay_ms;
    uint64_t length_ms;
};

static void impair(struct testbed *bed, uint32_t hosts, uint64_t length_ms, bool is_away)
{
    const uint64_t until_ms = testbed_now(bed) + length_ms;
    kept_data_note_all(bed);
    bed->faults++;
    bed->round.impaired |= hosts;
    bed->round.faulty |= hosts;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if ((hosts & host_bit(place)) != 0 && is_away &&
            bed->hosts[place].away_until_ms < until_ms) {
            bed->hosts[place].away_until_ms = until_ms;
        }
        if ((hosts & host_bit(place)) != 0 && bed->hosts[place].impaired_until_ms < until_ms) {
            bed->hosts[place].impaired_since_ms = testbed_now(bed);
            bed->hosts[place].impaired_until_ms = until_ms;
        }
    }
}

/* Whether the fault budget allows wiping the host. The manual allows a majority of one member list
 * to found a second cluster on empty disks, and promises nothing if a Raft group loses a majority,
 * or the cluster loses all its disks. */
static bool may_wipe(const struct testbed *bed, node_id place)
{
    const struct testbed_round *round = &bed->round;
    const uint32_t wiped = round->wiped | host_bit(place);
    if (bed->hosts[place].was_removed || (bed->members & ~round->removed & host_bit(place)) == 0) {
        return false;
    }
    if (bed->driver->needs_majority) {
        return round->wiped == 0 && round->removed == 0 && !bed->has_sole_replicas;
    }
    for (node_id other = 1; other <= TESTBED_HOSTS; other++) {
        const uint32_t list = bed->hosts[other].listed | host_bit(other);
        if (bed->hosts[other].listed != 0 &&
            2 * hosts_count(list & (wiped | ~bed->members)) > hosts_count(list) &&
            (list & host_bit(place)) != 0) {
            return false;
        }
    }
    return (bed->members & ~wiped & ~round->removed) != 0;
}

static void crash(struct testbed *bed, const struct outage *outage)
{
    const node_id place = outage->place;
    if ((bed->round.held_down & host_bit(place)) != 0) {
        return;
    }
    impair(bed, host_bit(place), outage->length_ms, true);
    bed->round.held_down |= host_bit(place);
    hosts_crash(bed, place, prng_chance(&bed->prng, 1, 2));
    if (outage->kind == OUTAGE_WIPE && may_wipe(bed, place)) {
        bed->round.wiped |= host_bit(place);
        kept_data_destroy(bed, place);
        losses_forfeit(bed, place);
        losses_note_lost_disk(bed, place);
        testnet_storage_deinit(&bed->hosts[place].storage);
    }
    testbed_sleep(bed, outage->length_ms);
    bed->round.held_down &= ~host_bit(place);
    if (bed->manager == NULL) {
        hosts_start(bed, place);
    }
}

static void pause_host(struct testbed *bed, const struct outage *outage)
{
    struct testnet_place *process = &bed->testnet.places[outage->place];
    if (process->node == NULL || process->paused_until_ms > testbed_now(bed)) {
        return;
    }
    testbed_trace(bed, "host %u pauses for %" PRIu64 " ms", outage->place, outage->length_ms);
    impair(bed, host_bit(outage->place), outage->length_ms, true);
    process->paused_until_ms = testbed_now(bed) + outage->length_ms;
    bed->hosts[outage->place].paused_until_ms = process->paused_until_ms;
    testbed_sleep(bed, outage->length_ms);
}

enum link_state { LINK_HELD, LINK_BROKEN, LINK_UP };

static void set_link(struct testnet *testnet, node_id from, node_id to, enum link_state state)
{
    testnet->places[from].delayed_until_ms[to] = state == LINK_HELD ? TESTNET_PARKED : 0;
    if (testnet->places[from].is_cut[to] != (state == LINK_BROKEN)) {
        testnet_cut(testnet, from, to, state == LINK_BROKEN);
    }
    if (state == LINK_BROKEN) {
        testnet_drop_mail(testnet, from, to);
    } else if (state == LINK_UP) {
        testnet_release(testnet, to);
    }
}

static void set_links(struct testbed *bed,
                      uint32_t side,
                      uint32_t other_side,
                      enum link_state state)
{
    static const char *const NAMES[] = {"hold their messages", "break", "are up"};
    testbed_trace(bed, "the links between host sets %#x and %#x %s", side, other_side,
                  NAMES[state]);
    for (node_id a = 1; a <= TESTBED_HOSTS; a++) {
        for (node_id b = 1; b <= TESTBED_HOSTS; b++) {
            if ((side & host_bit(a)) != 0 && (other_side & host_bit(b)) != 0) {
                set_link(&bed->testnet, a, b, state);
                set_link(&bed->testnet, b, a, state);
            }
        }
    }
}

/* Cuts off one host or two, or breaks a single link. Either side may give up on the other. */
static void partition(struct testbed *bed, const struct outage *outage)
{
    if (bed->round.has_partition) {
        return;
    }
    const uint32_t second = host_bit(testbed_pick(bed, bed->members & ~host_bit(outage->place)));
    const uint64_t shape = prng_below(&bed->prng, 4);
    const uint32_t side = host_bit(outage->place) | (shape == 0 ? second : 0);
    const uint32_t other_side = shape == 1 ? second : (host_bit(TESTBED_HOSTS + 1) - 1) & ~side;
    impair(bed, side, outage->length_ms, shape != 1);
    bed->round.impaired |= other_side;
    bed->round.has_partition = true;
    uint64_t held_ms = prng_chance(&bed->prng, 1, 4) ? 0 : TCP_TIMEOUT_MS;
    held_ms = held_ms < outage->length_ms ? held_ms : outage->length_ms;
    set_links(bed, side, other_side, LINK_HELD);
    testbed_sleep(bed, held_ms);
    if (held_ms < outage->length_ms) {
        set_links(bed, side, other_side, LINK_BROKEN);
        testbed_sleep(bed, outage->length_ms - held_ms);
    }
    set_links(bed, side, other_side, LINK_UP);
    bed->round.has_partition = false;
}

static void run_outage(struct testbed *bed, void *argument)
{
    struct outage *outage = argument;
    testbed_sleep(bed, outage->delay_ms);
    if (outage->kind == OUTAGE_PAUSE) {
        pause_host(bed, outage);
    } else if (outage->kind == OUTAGE_PARTITION && bed->manager == NULL) {
        partition(bed, outage); /* The manager's nodes share one machine. */
    } else {
        crash(bed, outage);
    }
    heap_free(outage);
    bed->round.disturbances--;
}

static void plan(struct testbed *bed,
                 enum outage_kind kind,
                 node_id place,
                 uint64_t delay_ms,
                 uint64_t length_ms)
{
    struct outage *outage = heap_alloc(sizeof *outage);
    *outage = (struct outage){kind, place, delay_ms, length_ms};
    bed->round.disturbances++;
    testbed_spawn(bed, run_outage, outage);
}

/* Long enough for a node to count as dead, and to be evicted. */
static uint64_t draw_long(struct testbed *bed)
{
    return prng_between(&bed->prng, 4000, 10000);
}

static void plan_any(struct testbed *bed, node_id place, uint64_t delay_ms, uint64_t long_percent)
{
    const enum outage_kind kind = (enum outage_kind)prng_below(&bed->prng, OUTAGE_KINDS);
    const bool is_long = prng_chance(&bed->prng, long_percent, 100);
    plan(bed, kind, place, delay_ms, is_long ? draw_long(bed) : prng_between(&bed->prng, 10, 2500));
}

/* All replicas of one key fail, and one of them is soon back on an empty disk. */
static void plan_shard_outage(struct testbed *bed, uint64_t delay_ms)
{
    const uint32_t holders = bed->losses.holders[prng_below(&bed->prng, ROUND_KEYS)];
    const node_id emptied = testbed_pick(bed, holders);
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if (place == emptied) {
            plan(bed, OUTAGE_WIPE, place, delay_ms, prng_between(&bed->prng, 10, 1000));
        } else if ((holders & host_bit(place)) != 0) {
            plan_any(bed, place, delay_ms, 100);
        }
    }
}

static void plan_reboot(struct testbed *bed, uint32_t hosts, uint64_t delay_ms)
{
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if ((hosts & host_bit(place)) != 0) {
            plan(bed, OUTAGE_CRASH, place, delay_ms, prng_between(&bed->prng, 10, 1000));
        }
    }
}

void outages_draw(struct testbed *bed)
{
    for (uint64_t left = prng_below(&bed->prng, 4); left > 0; left--) {
        const uint64_t delay_ms = prng_below(&bed->prng, BEGIN_WITHIN_MS);
        const uint64_t shape = prng_below(&bed->prng, 12);
        if (shape < 2) {
            plan_shard_outage(bed, delay_ms);
        } else if (shape == 2) {
            plan_reboot(bed, hosts_installed(bed), delay_ms);
        } else {
            plan_any(bed, testbed_pick(bed, bed->members), delay_ms, 25);
        }
    }
    plan_reboot(bed, hosts_installed(bed) & ~bed->members, 0);
}

void outages_aim(struct testbed *bed, node_id place)
{
    plan_any(bed, place, draw_log_uniform(&bed->prng, 5, 500), 60);
}

void outages_hold(struct testbed *bed, node_id place, uint32_t others, uint64_t length_ms)
{
    impair(bed, host_bit(place), length_ms, hosts_count(others) > 1);
    set_links(bed, host_bit(place), others, LINK_HELD);
    testbed_sleep(bed, length_ms);
    set_links(bed, host_bit(place), others, LINK_UP);
}

void outages_kill(struct testbed *bed, node_id place, uint64_t length_ms)
{
    crash(bed, &(struct outage){OUTAGE_CRASH, place, 0, length_ms});
}

bool outages_may_recreate(const struct testbed *bed, node_id place)
{
    return may_wipe(bed, place);
}

void outages_begin_absence(struct testbed *bed, node_id place, bool is_down)
{
    impair(bed, host_bit(place), ABSENCE_MAX_MS, true);
    bed->round.absent = place;
    if (is_down) {
        hosts_crash(bed, place, prng_chance(&bed->prng, 1, 2));
    } else {
        bed->round.impaired |= TESTBED_ALL_HOSTS;
        set_links(bed, host_bit(place), TESTBED_ALL_HOSTS & ~host_bit(place), LINK_BROKEN);
    }
}

void outages_return_to(struct testbed *bed, node_id place, uint32_t others)
{
    set_links(bed, host_bit(place), TESTBED_ALL_HOSTS & ~host_bit(place) & ~others, LINK_BROKEN);
    set_links(bed, host_bit(place), others, LINK_UP);
    hosts_start(bed, place);
}

void outages_end_absence(struct testbed *bed, node_id place)
{
    outages_return_to(bed, place, TESTBED_ALL_HOSTS & ~host_bit(place));
    bed->hosts[place].impaired_until_ms = testbed_now(bed);
    bed->hosts[place].away_until_ms = testbed_now(bed);
}
