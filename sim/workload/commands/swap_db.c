#include "sim/workload/commands/swap_db.h"

#include "sim/fault/kinds.h"
#include "sim/world/host/process.h"
#include "sim/world/world.h"

#define SWAPS 20
#define READS 20
/* For this long after a swap begins, readers read with almost no pause. */
#define EAGER_US (100 * MILLISECOND)
#define PAUSE_US (2 * MILLISECOND)
/* After a fault they go on for this many times as long, and as slowly. */
#define AFTER_FAULT 10
/* From this swap on, a run without partitions kills the coordinator. That comes late, since no swap
 * follows one whose outcome is unknown. */
#define FIRST_ABANDONED 7

/* ---- swapping ---- */

static void wake_soon(struct actor *reader)
{
    actor_wake_after(reader, prng_below(&reader->prng, reader->world->swapper.pause_us));
}

static void wake_readers(struct swap_db *swapper)
{
    for (size_t i = 0; i < SWAP_READERS; i++) {
        wake_soon(&swapper->readers[i]);
    }
}

static bool aims_at_coordinator(const struct world *world)
{
    return world->swapper.begun >= FIRST_ABANDONED &&
           world->options.fault_interval_us[FAULT_KILL] != 0 &&
           world->options.fault_interval_us[FAULT_PARTITION] == 0;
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
        swapper->eager_until_us = actor->world->now_us + EAGER_US;
        swapper->pause_us = PAUSE_US;
        swapper->wants_fault = prng_chance(&actor->prng, 1, 3) || aims_at_coordinator(actor->world);
        wake_readers(swapper);
        wake_soon(&swapper->readers[SWAP_READERS]);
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

/* ---- faults ---- */

static void cut_off(struct world *world, node_id id, uint64_t takes_us)
{
    struct partition *partition = faults_partition_new(world);
    for (node_id other = 1; partition != NULL && other <= world->options.node_count; other++) {
        partition->blocks[other][id] = other != id;
    }
    if (partition != NULL) {
        faults_partition_begin(world, partition, takes_us);
    }
}

/* Whether the node still has the hold, although the swap is committed. For every third swap, any
 * moment of the hold will do. So it does for a coordinator that is aimed at. */
static bool is_exposed(const struct host *host)
{
    const uint64_t held = host->front.swapping.held;
    if (aims_at_coordinator(host->world)) {
        return held != 0 && host->front.swapping.own != NULL;
    }
    return held != 0 &&
           (host->world->maps.map->version > held || host->world->swapper.begun % 3 == 0);
}

/* Uses only the classes of faults that the run has. The actor's own node is spared, because the
 * actor may be about to send to it. */
static void disturb_swap(struct actor *actor)
{
    struct world *world = actor->world;
    struct swap_db *swapper = &world->swapper;
    struct host *host = &world->hosts[prng_between(&actor->prng, 1, world->options.node_count)];
    if (!swapper->wants_fault || host->node == NULL || host_is_paused(host) || !is_exposed(host) ||
        sim_first_cell(world, host->id) == sim_first_cell(world, actor->connection.host) ||
        damage_needs_calm(world)) {
        return;
    }
    world_trace(world, "a fault hits node %u during a swap", host->id);
    swapper->wants_fault = false;
    swapper->eager_until_us = world->now_us + AFTER_FAULT * EAGER_US;
    swapper->pause_us = AFTER_FAULT * PAUSE_US;
    if (world->options.fault_interval_us[FAULT_PARTITION] != 0) {
        cut_off(world, host->id, fault_draw_length(world));
    }
    if (aims_at_coordinator(world) ||
        (world->options.fault_interval_us[FAULT_KILL] != 0 && prng_chance(&actor->prng, 2, 3))) {
        sim_crash_process(host, false, prng_below(&actor->prng, 50 * MILLISECOND));
    }
}

/* The readers are held during a swap, so an idle actor watches for the moment of the fault. Then it
 * keeps the readers going, whose nodes may be down. */
static void watch_swap(struct actor *actor)
{
    const struct world *world = actor->world;
    struct swap_db *swapper = &actor->world->swapper;
    disturb_swap(actor);
    const bool is_disturbed =
        swapper->pause_us > PAUSE_US && world->now_us < swapper->eager_until_us;
    const bool is_due = swapper->is_swapping && swapper->wants_fault;
    actor->gap_mean_us =
        is_due || is_disturbed ? swapper->pause_us / 8 : swapper->readers->gap_mean_us;
    if (is_disturbed && prng_chance(&actor->prng, 1, 12)) {
        wake_readers(swapper);
    }
}

/* ---- reading ---- */

static void act_as_reader(struct actor *actor)
{
    static const char *const READS_OF_SIDE[] = {"GET side LEVEL linearizable",
                                                "GET side LEVEL local", "GETEX side PERSIST"};
    struct swap_db *swapper = &actor->world->swapper;
    if (swapper->marked_count < 2) {
        return;
    }
    const uint64_t choice = prng_below(&actor->prng, 4);
    swapper->note_of[actor->number] = SWAP_NOTES_MAX;
    swapper->visible_at_read[actor->number] =
        swapper->seen > swapper->visible ? swapper->seen : swapper->visible;
    if (!actor->is_greeted) {
        actor_send(actor, "SELECT %u", SWAP_DB_DATABASE);
    } else if (choice == 3 && swapper->note_count < SWAP_NOTES_MAX) {
        swapper->note_of[actor->number] = swapper->note_count;
        actor_send(actor, "SET note:%u 1", swapper->note_count++);
    } else {
        actor_send(actor, "%s", READS_OF_SIDE[choice % 3]);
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
    struct swap_db *swapper = &actor->world->swapper;
    const uint32_t note = swapper->note_of[actor->number];
    actor->is_greeted |= reply->kind == RESP_STATUS;
    if (reply->kind == RESP_STATUS && note < SWAP_NOTES_MAX) {
        swapper->is_acknowledged[note] = true;
    }
    if (reply->kind == RESP_BULK) {
        check_side(actor, bytes_equal(reply->text, bytes_of_text("1")));
    }
    if (swapper->is_swapping && actor->world->now_us < swapper->eager_until_us) {
        wake_soon(actor);
    }
}

/* ---- subscribing ---- */

static void act_as_subscriber(struct actor *actor)
{
    watch_swap(actor);
    if (!actor->is_greeted && actor->world->swapper.marked_count == 2) {
        actor_send(actor, "PSUBSCRIBE __keyspace@%u__:note:*", SWAP_DB_DATABASE);
    }
}

static void subscriber_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct swap_db *swapper = &actor->world->swapper;
    char text[128];
    bytes_to_text(reply->text, text, sizeof text);
    if (bytes_has_prefix(reply->text, bytes_of_text("psubscribe,"))) {
        actor->is_greeted = true;
        swapper->first_owed = swapper->note_count;
    } else if (bytes_has_prefix(reply->text, bytes_of_text("pmessage,"))) {
        const char *digits = strrchr(text, ':') + 1;
        int64_t note = 0;
        if (bytes_to_int64(bytes_of(digits, strcspn(digits, ",")), &note)) {
            swapper->is_heard[note % SWAP_NOTES_MAX] = true;
        }
    }
}

/* A note that is never heard keeps the run from closing. */
static bool awaits_notes(const struct actor *actor)
{
    const struct swap_db *swapper = &actor->world->swapper;
    for (uint32_t i = swapper->first_owed; actor->is_greeted && i < swapper->note_count; i++) {
        if (swapper->is_acknowledged[i] && !swapper->is_heard[i]) {
            return true;
        }
    }
    return false;
}

void swap_db_init(struct world *world)
{
    static const struct actor_role SWAPPER = {.name = "swapper",
                                              .fill_batch = act_as_swapper,
                                              .on_reply = swapper_on_reply,
                                              .on_disconnect = lose_swapper};
    static const struct actor_role READER = {
        .name = "swap reader", .fill_batch = act_as_reader, .on_reply = reader_on_reply};
    static const struct actor_role SUBSCRIBER = {.name = "swap subscriber",
                                                 .has_work = awaits_notes,
                                                 .fill_batch = act_as_subscriber,
                                                 .on_reply = subscriber_on_reply,
                                                 .takes_pushes = true,
                                                 .stays = true};
    if (!world->options.swapper || world->options.database >= SWAP_DB_DATABASE) {
        return;
    }
    actors_add(world, &SWAPPER, 0, SWAPS);
    world->swapper.readers = &world->actors.all[world->actors.count];
    for (uint32_t i = 0; i < SWAP_READERS; i++) {
        actors_add(world, &READER, i, READS);
    }
    actors_add(world, &SUBSCRIBER, 0, READS);
}
