#include "sim/workload/transactions/hot_keys.h"

#include "sim/world/world.h"

#define VALUE_MAX (HOT_KEY_CLIENTS * HOT_KEY_STEPS)
/* In this many initial steps no client writes the setting, so that the nodes learn to take a shared
 * lock on it. */
#define READING_STEPS 3

/* Words are separated by spaces, so scripts use tabs. */
static const char READ_AND_COUNT[] =
    "return\t100*(redis.call('GET',KEYS[1])or\t0)+redis.call('INCR',KEYS[2])";
static const char SET_ACROSS[] = "redis.call('DEL',KEYS[2])\treturn\tredis.call('INCR',KEYS[1])";

static void fill_batch(struct actor *actor)
{
    struct world *world = actor->world;
    struct hot_key_client *client = &world->hot_key_clients.clients[actor->number];
    const uint32_t rush = (uint32_t)(world->now_us / actor->gap_mean_us);
    if (rush != client->rush) {
        *client = (struct hot_key_client){.rush = rush};
    }
    if (rush == 0 || rush > HOT_KEY_COUNT || client->step == HOT_KEY_STEPS) {
        return;
    }
    client->kind = client->step < READING_STEPS    ? HOT_KEY_READ_AND_COUNT
                   : client->step == READING_STEPS ? HOT_KEY_SET_ACROSS
                                                   : (enum hot_key_kind)prng_below(&actor->prng, 4);
    client->step++;
    client->settings_before = world->hot_key_clients.keys[rush].settings;
    switch (client->kind) {
    case HOT_KEY_READ_AND_COUNT:
        actor_send(actor, "EVAL %s 2 xr-setting%u xr%u-count", READ_AND_COUNT, rush, rush);
        return;
    case HOT_KEY_COUNT_ALONE: actor_send(actor, "INCR xr%u-count", rush); return;
    case HOT_KEY_SET_ACROSS:
        actor_send(actor, "EVAL %s 2 xr-setting%u xr-own%u", SET_ACROSS, rush, actor->number);
        return;
    case HOT_KEY_SET_ALONE: actor_send(actor, "INCR xr-setting%u", rush); return;
    }
}

/* Records a returned value. Returns false if the value was returned before, or is out of range. */
static bool take_value(uint32_t *returned, int64_t value)
{
    const bool is_new = value > 0 && value <= (int64_t)VALUE_MAX && (*returned >> value & 1) == 0;
    *returned |= is_new ? 1U << value : 0;
    return is_new;
}

static bool take_reading(struct hot_key_keys *keys,
                         const struct hot_key_client *client,
                         int64_t both)
{
    const int64_t count = both % 100;
    const int64_t setting = both / 100;
    if (!take_value(&keys->counts, count) || setting > (int64_t)VALUE_MAX ||
        client->settings_before >> setting > 1) {
        return false;
    }
    keys->setting_at[count] = (uint8_t)(setting + 1);
    uint8_t newest = 0;
    for (int i = 1; i <= VALUE_MAX; i++) {
        if (keys->setting_at[i] != 0 && keys->setting_at[i] < newest) {
            return false;
        }
        newest = keys->setting_at[i] != 0 ? keys->setting_at[i] : newest;
    }
    return true;
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct world *world = actor->world;
    const struct hot_key_client *client = &world->hot_key_clients.clients[actor->number];
    struct hot_key_keys *keys = &world->hot_key_clients.keys[client->rush];
    uint32_t *returned = client->kind == HOT_KEY_COUNT_ALONE ? &keys->counts : &keys->settings;
    if (reply->kind != RESP_INTEGER) {
        if (!resp_is_refusal(reply) && !resp_is_error(reply, "OUTCOMEUNKNOWN") &&
            !resp_is_error(reply, "NOSPACE ")) {
            actor_report_reply(actor, reply);
        }
    } else if (client->kind == HOT_KEY_READ_AND_COUNT ? !take_reading(keys, client, reply->integer)
                                                      : !take_value(returned, reply->integer)) {
        violation_report(&world->violation, "serializable",
                         "in rush %u the reply %lld shows a lost increment or an outdated setting",
                         client->rush, (long long)reply->integer);
    }
    actor_wake_after(actor, 1);
}

void hot_key_clients_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "rush client",
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply,
                                           .stays = true,
                                           .wakes_in_step = true};
    for (uint32_t i = 0; world->options.crosser_count >= 4 && i < HOT_KEY_CLIENTS; i++) {
        actors_add(world, &ROLE, i, HOT_KEY_COUNT);
    }
}
