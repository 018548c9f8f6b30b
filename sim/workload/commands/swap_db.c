#include "sim/workload/commands/swap_db.h"

#include "front/resp/commands/swap_gate.h"
#include "sim/world/world.h"

#define SWAPS 20
#define READS 20
/* For this long after a swap begins, readers read with almost no pause. */
#define EAGER_US (100 * MILLISECOND)
/* How long nodes are assumed to hold back requests during a swap: their limit, less a margin for
 * fast clocks. */
#define GATE_US (SWAP_CLOSED_MS_MAX * MILLISECOND / 2)

static uint64_t count_processes(const struct world *world)
{
    uint64_t count = 0;
    for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
        count += world->hosts[id].incarnation;
    }
    return count;
}

/* ---- swapping ---- */

static void wake_soon(struct actor *reader)
{
    actor_wake_after(reader, prng_below(&reader->prng, 2 * MILLISECOND));
}

static void wake_readers(struct swap_db *swapper)
{
    for (size_t i = 0; i < SWAP_READERS; i++) {
        wake_soon(&swapper->readers[i]);
    }
}

static void act_as_swapper(struct actor *actor)
{
    struct swap_db *swapper = &actor->world->swapper;
    if (swapper->is_in_doubt) {
        return;
    }
    if (swapper->marked_count == 2) {
        actor_send(actor, "SWAPDB %u %u", SWAP_DB_DATABASE, SWAP_DB_DATABASE + 1);
        swapper->is_swapping = true;
        swapper->begun++;
        swapper->begun_us = actor->world->now_us;
        swapper->processes = count_processes(actor->world);
        wake_readers(swapper);
    } else if (actor->is_greeted) {
        /* With NX, an attempt that takes effect late changes nothing. */
        actor_send(actor, "SET side %u NX", swapper->marked_count);
    } else {
        actor_send(actor, "SELECT %u", SWAP_DB_DATABASE + swapper->marked_count);
    }
}

static void lose_swapper(struct actor *actor)
{
    struct swap_db *swapper = &actor->world->swapper;
    swapper->is_in_doubt = swapper->is_swapping;
    swapper->is_swapping = false;
}

static void swapper_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct swap_db *swapper = &actor->world->swapper;
    const bool is_error = reply->kind == RESP_ERROR;
    if (!swapper->is_swapping) {
        if (!is_error) {
            swapper->marked_count += actor->is_greeted ? 1 : 0;
            actor->is_greeted = !actor->is_greeted;
        }
        return;
    }
    swapper->is_swapping = false;
    if (!is_error) {
        swapper->visible = swapper->begun;
        wake_readers(swapper);
    } else if (resp_is_error(reply, "OUTCOMEUNKNOWN ")) {
        swapper->is_in_doubt = true;
    } else if (--swapper->begun < swapper->seen) {
        violation_report(&actor->world->violation, "swap", "a SWAPDB that a read saw was refused");
    }
}

/* ---- reading ---- */

static bool gates_hold(const struct world *world)
{
    const struct swap_db *swapper = &world->swapper;
    return swapper->is_swapping && world->now_us < swapper->begun_us + GATE_US &&
           swapper->processes == count_processes(world);
}

static void act_as_reader(struct actor *actor)
{
    struct swap_db *swapper = &actor->world->swapper;
    if (swapper->marked_count < 2) {
        return;
    }
    if (actor->is_greeted) {
        swapper->visible_at_read[actor->number] =
            gates_hold(actor->world) && swapper->seen > swapper->visible ? swapper->seen
                                                                         : swapper->visible;
        actor_send(actor, "GET side LEVEL linearizable");
    } else {
        actor_send(actor, "SELECT %u", SWAP_DB_DATABASE);
    }
}

/* After n swaps, the key `side` in the first database has the value n % 2. */
static void check_side(struct actor *actor, uint32_t side)
{
    struct swap_db *swapper = &actor->world->swapper;
    const uint32_t least = swapper->visible_at_read[actor->number];
    if (side == least % 2) {
        return;
    }
    if (least >= swapper->begun) {
        violation_report(&actor->world->violation, "swap",
                         "node %u shows side %u of the databases after %u swaps",
                         actor->connection.host, side, least);
    } else if (least + 1 == swapper->begun) {
        swapper->seen = swapper->begun;
    }
}

static void reader_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    const struct swap_db *swapper = &actor->world->swapper;
    actor->is_greeted |= reply->kind == RESP_STATUS;
    if (reply->kind == RESP_BULK) {
        check_side(actor, bytes_equal(reply->text, bytes_of_text("1")));
    }
    if (swapper->is_swapping && actor->world->now_us < swapper->begun_us + EAGER_US) {
        wake_soon(actor);
    }
}

void swap_db_init(struct world *world)
{
    static const struct actor_role SWAPPER = {.name = "swapper",
                                              .fill_batch = act_as_swapper,
                                              .on_reply = swapper_on_reply,
                                              .on_disconnect = lose_swapper};
    static const struct actor_role READER = {
        .name = "swap reader", .fill_batch = act_as_reader, .on_reply = reader_on_reply};
    if (!world->options.swapper || world->options.database >= SWAP_DB_DATABASE) {
        return;
    }
    actors_add(world, &SWAPPER, 0, SWAPS);
    world->swapper.readers = &world->actors.all[world->actors.count];
    for (uint32_t i = 0; i < SWAP_READERS; i++) {
        actors_add(world, &READER, i, READS);
    }
}
