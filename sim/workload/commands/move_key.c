#include "sim/workload/commands/move_key.h"

#include "sim/world/world.h"

#define BATCHES 80

/* The places of the replies to MOVER_READS_TARGET. */
enum { LOOK_SELECT, LOOK_TARGET };

static bool copies(const struct mover *mover)
{
    return mover->key % 4 == 0;
}

static void act(struct actor *actor)
{
    struct mover *mover = &actor->world->mover;
    const unsigned database = actor->world->options.database;
    if (!actor_has_version_3(actor)) {
        return;
    }
    mover->sent = mover->step;
    switch (mover->step) {
    case MOVER_SETS: actor_say(actor, "SET moved%u 1", ++mover->key); break;
    case MOVER_MOVES:
        if (copies(mover)) {
            actor_say(actor, "COPY moved%u moved%u DB %u", mover->key, mover->key, database);
        } else {
            actor_say(actor, "MOVE moved%u %u", mover->key, database);
        }
        mover->has_moved = false;
        mover->step = MOVER_READS_SOURCE;
        break;
    case MOVER_READS_SOURCE: actor_say(actor, "EXISTS moved%u", mover->key); break;
    case MOVER_READS_TARGET:
        actor_say(actor, "SELECT %u", database);
        actor_say(actor, "EXISTS moved%u", mover->key);
        actor_say(actor, "SELECT 0");
        break;
    }
}

static void judge(struct actor *actor, int64_t in_target)
{
    struct mover *mover = &actor->world->mover;
    const bool is_gone = mover->has_moved || mover->in_source == 0;
    const bool source_is_right =
        copies(mover) ? mover->in_source == 1 : !mover->has_moved || mover->in_source == 0;
    if (!source_is_right || (is_gone && in_target != 1)) {
        violation_report(&actor->world->violation, "move",
                         "after a %s that %s, EXISTS moved%u is %lld in the source and %lld in "
                         "the target",
                         copies(mover) ? "COPY" : "MOVE", mover->has_moved ? "replied 1" : "failed",
                         mover->key, (long long)mover->in_source, (long long)in_target);
    }
    mover->step = MOVER_SETS;
}

static void hear(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct mover *mover = &actor->world->mover;
    const int64_t number = reply->kind == RESP_INTEGER ? reply->integer : -1;
    switch (mover->sent) {
    case MOVER_SETS: mover->step = reply->kind == RESP_STATUS ? MOVER_MOVES : MOVER_SETS; break;
    case MOVER_MOVES:
        mover->has_moved = number == 1;
        if (number == 0) {
            actor_complain(actor, reply);
        }
        break;
    case MOVER_READS_SOURCE:
        mover->in_source = number;
        mover->step = number >= 0 ? MOVER_READS_TARGET : MOVER_READS_SOURCE;
        break;
    case MOVER_READS_TARGET:
        if (at == LOOK_SELECT) {
            mover->has_selected = reply->kind == RESP_STATUS;
        } else if (at == LOOK_TARGET && mover->has_selected && number >= 0) {
            judge(actor, number);
        }
        break;
    }
}

void mover_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "mover", .act = act, .hear = hear};
    if (world->options.mover && world->options.database != 0) {
        actors_add(world, &ROLE, 0, BATCHES);
    }
}
