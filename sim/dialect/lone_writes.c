#include "sim/dialect/lone_writes.h"

#include "sim/dialect/admin.h"
#include "sim/dialect/hosts.h"
#include "sim/dialect/outages.h"

#define STALL_MS 800
/* Enough for a write to reach a connected peer's disk. */
#define SPREAD_MS 400
/* Longer than a tombstone is kept when nobody is awaited. */
#define PURGE_MS 13000

/* Writes some of the keys that `holder` has, at the host `place`. Failure is allowed. */
static void write_keys(struct testbed *bed,
                       struct dialect_client *client,
                       node_id holder,
                       node_id place)
{
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        if ((bed->losses.servers[key] & host_bit(holder)) != 0 && prng_chance(&bed->prng, 2, 3)) {
            const bool deletes = prng_chance(&bed->prng, 1, holder == place ? 4 : 2);
            (void)dialect_client_send(bed, client, deletes ? ORDER_DELETE : ORDER_PUT, key, place);
        }
    }
}

static void recreate_after_stall(struct testbed *bed,
                                 struct dialect_clients *clients,
                                 node_id place)
{
    testbed_trace(bed, "host %u stalls, takes writes, and is recreated", place);
    outages_hold(bed, place, TESTBED_ALL_HOSTS & ~host_bit(place), STALL_MS);
    testbed_sleep(bed, SPREAD_MS);
    write_keys(bed, &clients->each[0], place, place);
    testbed_sleep(bed, SPREAD_MS);
    outages_begin_absence(bed, place, true);
    bed->round.wiped |= host_bit(place);
    testnet_storage_deinit(&bed->hosts[place].storage);
    outages_end_absence(bed, place);
}

static void remove_while_cut_off(struct testbed *bed,
                                 struct dialect_clients *clients,
                                 node_id place)
{
    testbed_trace(bed, "host %u takes writes while it is cut off and removed", place);
    outages_begin_absence(bed, place, false);
    write_keys(bed, &clients->each[0], place, place);
    struct admin_call call;
    bed->driver->write_removal(place, &call);
    /* One of two nodes can go on alone only for a removal. */
    if (bed->driver->write_seating != NULL && hosts_count(bed->members) > 2 &&
        prng_chance(&bed->prng, 1, 2)) {
        bed->driver->write_seating(NODE_NONE, &call);
    }
    admin_finish(bed, &call);
    const node_id other = testbed_pick(bed, bed->members & ~host_bit(place));
    write_keys(bed, &clients->each[1], place, other);
    testbed_sleep(bed, prng_chance(&bed->prng, 1, 2) ? PURGE_MS : 0);
    outages_end_absence(bed, place);
}

void lone_writes_run(struct testbed *bed, struct dialect_clients *clients)
{
    const node_id place = testbed_pick(bed, bed->losses.servers[0]);
    bool has_partners = true;
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        has_partners = has_partners && (bed->losses.holders[key] & ~host_bit(place)) != 0;
    }
    if (bed->undecided != 0 || hosts_count(bed->members) < 2) {
        return;
    }
    if (has_partners && outages_may_recreate(bed, place) && prng_chance(&bed->prng, 1, 3)) {
        recreate_after_stall(bed, clients, place);
    } else if (has_partners || bed->driver->write_seating == NULL) {
        remove_while_cut_off(bed, clients, place); /* `sharded` keeps a shard's only node. */
    }
}
