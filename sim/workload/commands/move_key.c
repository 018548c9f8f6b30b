#include "sim/workload/commands/move_key.h"

#include "sim/world/world.h"

#define BATCHES 80

/* Positions of the replies in the batch of MOVE_KEY_READS_TARGET. */
enum { LOOK_SELECT, LOOK_TARGET };

static bool copies(const struct move_key *mover)
{
    return mover->key % 4 == 0;
}

static void fill_batch(struct actor *actor)
{
    struct move_key *mover = &actor->world->mover;
    const unsigned database = actor->world->options.database;
    mover->sent = mover->step;
    switch (mover->step) {
    case MOVE_KEY_SETS: actor_send(actor, "SET moved%u 1", ++mover->key); break;
    case MOVE_KEY_MOVES:
        if (copies(mover)) {
            actor_send(actor, "COPY moved%u moved%u DB %u", mover->key, mover->key, database);
        } else {
            actor_send(actor, "MOVE moved%u %u", mover->key, database);
        }
        mover->has_moved = false;
        mover->step = MOVE_KEY_READS_SOURCE;
        break;
    case MOVE_KEY_READS_SOURCE: actor_send(actor, "EXISTS moved%u", mover->key); break;
    case MOVE_KEY_READS_TARGET:
        actor_send(actor, "SELECT %u", database);
        actor_send(actor, "EXISTS moved%u", mover->key);
        actor_send(actor, "SELECT 0");
        break;
    }
}

static void check_move(struct actor *actor, int64_t in_target)
{
    struct move_key *mover = &actor->world->mover;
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
    mover->step = MOVE_KEY_SETS;
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct move_key *mover = &actor->world->mover;
    const int64_t number = reply->kind == RESP_INTEGER ? reply->integer : -1;
    switch (mover->sent) {
    case MOVE_KEY_SETS:
        mover->step = reply->kind == RESP_STATUS ? MOVE_KEY_MOVES : MOVE_KEY_SETS;
        break;
    case MOVE_KEY_MOVES:
        mover->has_moved = number == 1;
        if (number == 0) {
            actor_report_reply(actor, reply);
        }
        break;
    case MOVE_KEY_READS_SOURCE:
        mover->in_source = number;
        mover->step = number >= 0 ? MOVE_KEY_READS_TARGET : MOVE_KEY_READS_SOURCE;
        break;
    case MOVE_KEY_READS_TARGET:
        if (at == LOOK_SELECT) {
            mover->has_selected = reply->kind == RESP_STATUS;
        } else if (at == LOOK_TARGET && mover->has_selected && number >= 0) {
            check_move(actor, number);
        }
        break;
    }
}

void move_key_init(struct world *world)
{
    static const struct actor_role ROLE = {
        .name = "mover", .fill_batch = fill_batch, .on_reply = on_reply};
    if (world->options.mover && world->options.database != 0) {
        actors_add(world, &ROLE, 0, BATCHES);
    }
}
