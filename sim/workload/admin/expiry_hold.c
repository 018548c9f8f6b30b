#include "sim/workload/admin/expiry_hold.h"

#include "sim/world/world.h"

#define BATCHES   40
#define READS_MAX 12
/* The key is due this long after the latest time that any clock has shown, and so after the hold
 * began. */
#define DUE_MS 20

static bool has_work(const struct actor *actor)
{
    return actor->world->expiry_hold.may_be_held;
}

/* Whether every shard that is added from now on inherits a hold. */
static bool is_inherited(const struct world *world)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_number(world->maps.map, 0);
    return keyspace != NULL && keyspace->next_count == 0;
}

static void fill_batch(struct actor *actor)
{
    struct world *world = actor->world;
    struct expiry_hold *hold = &world->expiry_hold;
    hold->step = world->phase == PHASE_FIRE ? hold->step : HOLD_ENDS;
    switch (hold->step) {
    case HOLD_BEGINS:
        hold->may_be_held = true;
        hold->map_version = world->maps.map->version;
        hold->is_inherited = is_inherited(world);
        actor_send(actor, "Q.HOLDEXPIRY");
        break;
    case HOLD_SETS:
        actor_send(actor, "SET held%u 1 PXAT %llu", ++hold->key,
                   (unsigned long long)world->expiring.high_ms + DUE_MS);
        break;
    case HOLD_READS: actor_send(actor, "EXISTS held%u", hold->key); break;
    case HOLD_ENDS: actor_send(actor, "Q.RESUMEEXPIRY"); break;
    }
}

/* A reshard changes the keyspace in the map when it begins and when it ends. */
static bool has_same_shards(const struct world *world)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_number(world->maps.map, 0);
    return keyspace != NULL && keyspace->next_count == 0 &&
           keyspace->changed <= world->expiry_hold.map_version;
}

static void handle_read(struct actor *actor, const struct resp_reply *reply)
{
    struct expiry_hold *hold = &actor->world->expiry_hold;
    if (reply->kind == RESP_INTEGER && reply->integer == 0 && !hold->may_be_resumed &&
        (hold->is_inherited || has_same_shards(actor->world))) {
        violation_report(&actor->world->violation, "hold",
                         "node %u says that held%u has expired, although expiry is held",
                         actor->connection.host, hold->key);
    }
    hold->step = --hold->reads_left > 0 ? HOLD_READS : HOLD_ENDS;
}

static void on_disconnect(struct actor *actor)
{
    struct expiry_hold *hold = &actor->world->expiry_hold;
    hold->may_be_resumed |= hold->step == HOLD_ENDS;
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct expiry_hold *hold = &actor->world->expiry_hold;
    switch (hold->step) {
    case HOLD_BEGINS: hold->step = reply->kind == RESP_INTEGER ? HOLD_SETS : HOLD_BEGINS; break;
    case HOLD_SETS:
        hold->step = reply->kind == RESP_STATUS ? HOLD_READS : HOLD_SETS;
        hold->reads_left = (uint32_t)prng_between(&actor->prng, 1, READS_MAX);
        break;
    case HOLD_READS: handle_read(actor, reply); break;
    case HOLD_ENDS:
        hold->may_be_held = reply->kind != RESP_INTEGER;
        hold->may_be_resumed |= hold->may_be_held && !resp_is_refusal(reply);
        hold->step = hold->may_be_held ? HOLD_ENDS : HOLD_BEGINS;
        break;
    }
}

void expiry_hold_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "expiry holder",
                                           .has_work = has_work,
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply,
                                           .on_disconnect = on_disconnect};
    if (world->options.expiry_hold) {
        actors_add(world, &ROLE, 0, BATCHES);
    }
}
