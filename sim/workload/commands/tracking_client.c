#include "sim/workload/commands/tracking_client.h"

#include "front/tracking/tracking.h"
#include "sim/world/world.h"

#define BATCHES 80
/* Time allowed for an invalidation. By then the node's change feed has either delivered the change,
 * or was abandoned with an invalidation of all keys. */
#define DEBT_US ((uint64_t)2 * TRACKING_SILENCE_MS * MILLISECOND)

#define PUSH_HEAD "invalidate,"
static const char KEY_HEAD[] = "invalidate,cached";

static struct tracking_client *tracking_client_of(const struct actor *actor)
{
    return &actor->world->cachers[actor->number];
}

/* Draws a key from a window of three that moves with time, so that each key soon has its last
 * write. */
static uint32_t draw_key(struct actor *actor)
{
    const uint64_t left_us = actor->world->phase_until_us > actor->world->now_us
                                 ? actor->world->phase_until_us - actor->world->now_us
                                 : 0;
    const uint64_t span_us = 4 * actor->gap_mean_us + 1;
    return (uint32_t)((left_us / span_us + prng_below(&actor->prng, 3)) % CACHED_KEYS);
}

/* ---- the writer ---- */

static void writer_act(struct actor *actor)
{
    actor_send(actor, "INCR cached%u", draw_key(actor));
}

static void writer_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    if (reply->kind != RESP_INTEGER && reply->kind != RESP_ERROR) {
        actor_report_reply(actor, reply);
    }
}

/* ---- the caches ---- */

/* Returns a cached key that is unchecked or outdated, or CACHED_KEYS if there is none. */
static uint32_t find_open_key(const struct actor *actor)
{
    const struct cached_value *keys = tracking_client_of(actor)->keys;
    uint32_t key = 0;
    while (key < CACHED_KEYS &&
           (!keys[key].is_cached || (keys[key].is_checked && keys[key].outdated_us == 0))) {
        key++;
    }
    return key;
}

static bool has_work(const struct actor *actor)
{
    return actor->is_greeted && find_open_key(actor) < CACHED_KEYS;
}

static void fill_batch(struct actor *actor)
{
    struct tracking_client *cacher = tracking_client_of(actor);
    if (!actor->is_greeted) {
        *cacher = (struct tracking_client){.asked = CACHED_KEYS};
        actor_send(actor, "HELLO 3");
        actor_send(actor, "CLIENT TRACKING ON%s",
                   prng_chance(&actor->prng, 1, 4) ? " BCAST PREFIX cached" : "");
        return;
    }
    cacher->asked = actor->world->phase == PHASE_FIRE ? draw_key(actor) : find_open_key(actor);
    if (cacher->asked == CACHED_KEYS || cacher->keys[cacher->asked].outdated_us != 0) {
        /* Another read of an outdated key could repair the tracking that is being checked. */
        actor_send(actor, "PING");
    } else {
        actor_send(actor, "GET cached%u", cacher->asked);
    }
}

/* The push is "invalidate,(nil)" for all keys, or "invalidate," and comma-separated keys. */
static void take_invalidation(struct actor *actor, const struct resp_reply *reply)
{
    struct tracking_client *cacher = tracking_client_of(actor);
    if (bytes_equal(reply->text, bytes_of_text("invalidate,(nil)"))) {
        memset(cacher->keys, 0, sizeof cacher->keys);
        return;
    }
    if (reply->text.size < sizeof KEY_HEAD ||
        memcmp(reply->text.data, KEY_HEAD, sizeof KEY_HEAD - 1) != 0) {
        actor_report_reply(actor, reply);
        return;
    }
    uint32_t key = 0;
    for (size_t i = sizeof PUSH_HEAD - 1; i <= reply->text.size; i++) {
        const uint8_t c = i < reply->text.size ? reply->text.data[i] : ',';
        if (c == ',') {
            cacher->keys[key % CACHED_KEYS] = (struct cached_value){0};
        }
        key = c >= '0' && c <= '9' ? 10 * key + (uint32_t)(c - '0') : 0;
    }
}

static void take_value(struct actor *actor, struct cached_value *cached, int64_t value)
{
    const bool is_closing = actor->world->phase == PHASE_CLOSING;
    if (!cached->is_cached) {
        *cached = (struct cached_value){.value = value, .is_cached = true};
    } else if (cached->value != value) {
        cached->outdated_us = actor->world->now_us;
    }
    cached->is_checked = is_closing;
}

/* Reports an invalidation that is overdue. Faults may delay it, so the time limit runs only in the
 * closing phase. */
static void check_debt(struct actor *actor, struct cached_value *cached)
{
    struct world *world = actor->world;
    if (world->phase != PHASE_CLOSING || cached->outdated_us == 0) {
        return;
    }
    if (!cached->is_checked) {
        cached->is_checked = true;
        cached->outdated_us = world->now_us;
    } else if (actor->sent_us > cached->outdated_us + DEBT_US) {
        violation_report(&world->violation, "tracking",
                         "cacher %u holds the outdated value %lld of cached%u, and node %u has "
                         "neither invalidated nor flushed it",
                         actor->number, (long long)cached->value, tracking_client_of(actor)->asked,
                         actor->connection.host);
    }
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct tracking_client *cacher = tracking_client_of(actor);
    int64_t value = 0;
    if (at == ACTOR_PUSH) {
        take_invalidation(actor, reply);
    } else if (!actor->is_greeted) {
        actor->is_greeted = at == 1 && reply->kind == RESP_STATUS;
    } else if (cacher->asked == CACHED_KEYS || reply->kind == RESP_ERROR) {
        return;
    } else if (reply->kind == RESP_STATUS) {
        check_debt(actor, &cacher->keys[cacher->asked]);
    } else if (reply->kind == RESP_NIL || bytes_to_int64(reply->text, &value)) {
        take_value(actor, &cacher->keys[cacher->asked], value);
    } else {
        actor_report_reply(actor, reply);
    }
}

void tracking_clients_init(struct world *world)
{
    static const struct actor_role WRITER = {
        .name = "cache writer", .fill_batch = writer_act, .on_reply = writer_on_reply};
    static const struct actor_role CACHER = {.name = "cacher",
                                             .has_work = has_work,
                                             .fill_batch = fill_batch,
                                             .on_reply = on_reply,
                                             .takes_pushes = true,
                                             .stays = true};
    if (!world->options.cachers) {
        return;
    }
    actors_add(world, &WRITER, 0, BATCHES);
    for (uint32_t i = 0; i < CACHERS; i++) {
        actors_add(world, &CACHER, i, BATCHES);
    }
}
