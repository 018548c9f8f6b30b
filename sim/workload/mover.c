#include "sim/workload/mover.h"

#include "sim/world/world.h"

#define BATCHES 60

/* The places of the replies to MOVER_LOOKS. */
enum { LOOK_SOURCE, LOOK_SELECT, LOOK_TARGET };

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
    switch (mover->step) {
    case MOVER_SETS: actor_say(actor, "SET moved%u 1", ++mover->key); break;
    case MOVER_MOVES:
        if (copies(mover)) {
            actor_say(actor, "COPY moved%u moved%u DB %u", mover->key, mover->key, database);
        } else {
            actor_say(actor, "MOVE moved%u %u", mover->key, database);
        }
        mover->has_moved = false;
        mover->has_left_source = false;
        mover->step = MOVER_LOOKS;
        break;
    case MOVER_LOOKS:
        actor_say(actor, "EXISTS moved%u", mover->key);
        actor_say(actor, "SELECT %u", database);
        actor_say(actor, "EXISTS moved%u", mover->key);
        actor_say(actor, "SELECT 0");
        break;
    }
}

static void judge(struct actor *actor, int64_t in_target)
{
    struct mover *mover = &actor->world->mover;
    /* A MOVE that is still under way writes the target before it deletes. But a pipeline has no
     * order across keyspaces, so only the next look reads the target later than this source. */
    if (!copies(mover) && !mover->has_moved && mover->in_source + in_target == 0 &&
        !mover->has_left_source) {
        mover->has_left_source = true;
        return;
    }
    const bool is_gone = mover->has_moved || mover->has_left_source;
    const bool source_is_right =
        copies(mover) ? mover->in_source == 1 : !is_gone || mover->in_source == 0;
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
    if (actor->reply_count == 1 && mover->step == MOVER_SETS) {
        mover->step = reply->kind == RESP_STATUS ? MOVER_MOVES : MOVER_SETS;
    } else if (actor->reply_count == 1) {
        mover->has_moved = number == 1;
        if (number == 0) {
            actor_complain(actor, reply);
        }
    } else if (at == LOOK_SOURCE) {
        mover->in_source = number;
    } else if (at == LOOK_SELECT) {
        mover->has_selected = reply->kind == RESP_STATUS;
    } else if (at == LOOK_TARGET && mover->has_selected && mover->in_source >= 0 && number >= 0) {
        judge(actor, number);
    }
}

void mover_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "mover", .act = act, .hear = hear};
    if (world->options.mover && world->options.database != 0) {
        actors_add(world, &ROLE, 0, BATCHES);
    }
}
