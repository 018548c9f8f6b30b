#include "sim/workload/transactions/deadlines.h"

#include "sim/world/world.h"

#include <stdio.h>

#define GENERATIONS 8
#define COUNTS_MAX  4
#define KEY_COUNT   3
#define TOOK_MS_MAX 500

/* Words are separated by spaces, so scripts use tabs. */
static const char CREATE_SCRIPT[] =
    "local\tm={}\tfor\ti=1,40\tdo\tm[i]=string.rep('m',99)..i\tend\t"
    "redis.call('SET',KEYS[1],1,'PX',ARGV[1])\tredis.call('SET',KEYS[2],1,'PX',ARGV[1])\t"
    "redis.call('SADD',KEYS[3],unpack(m))\treturn\tredis.call('PEXPIRE',KEYS[3],ARGV[1])";
/* Declares only the first key; the other two are discovered while the script runs. */
static const char COUNT_SCRIPT[] = "return\tredis.call('EXISTS',KEYS[1],unpack(ARGV))";
/* Sets a new time to live on the three keys and returns their count, negated if the set is
 * incomplete. */
static const char EXTEND_SCRIPT[] =
    "local\tn=0\tfor\ti=1,3\tdo\tn=n+redis.call('PEXPIRE',KEYS[i],ARGV[1])\tend\t"
    "return\t#redis.call('SMEMBERS',KEYS[3])==40\tand\tn\tor\t-n";

static unsigned draw_ttl_ms(struct actor *actor)
{
    return 1 + (unsigned)prng_below(
                   &actor->prng, 2 * (uint64_t)actor->world->cross_clients.deadlines.took_ms + 2);
}

static void send_count(struct actor *actor, const char *keys)
{
    const uint64_t form = prng_below(&actor->prng, 6);
    if (form == 0) {
        actor_send(actor, "EXISTS %s", keys);
    } else if (form < 3) {
        actor_send(actor, "%s %s 1 %s", form == 1 ? "EVAL" : "EVAL_RO", COUNT_SCRIPT, keys);
    } else {
        actor_send(actor, "EVAL %s 3 %s %u", EXTEND_SCRIPT, keys, 2 * draw_ttl_ms(actor));
    }
}

static void fill_batch(struct actor *actor)
{
    struct deadlines *deadlines = &actor->world->cross_clients.deadlines;
    deadlines->generation += deadlines->step == DEADLINE_CREATES;
    const unsigned number = deadlines->generation;
    char keys[64];
    (void)snprintf(keys, sizeof keys, "xe0.%u xe1.%u xe2.%u", number, number, number);
    switch (deadlines->step) {
    case DEADLINE_CREATES:
        actor_send(actor, "EVAL %s 3 %s %u", CREATE_SCRIPT, keys,
                   deadlines->took_ms + draw_ttl_ms(actor));
        return;
    case DEADLINE_COUNTS: send_count(actor, keys); return;
    case DEADLINE_CONFIRMS:
        for (unsigned i = 0; i < KEY_COUNT; i++) {
            actor_send(actor, "EXISTS xe%u.%u", i, number);
        }
        return;
    }
}

static void on_disconnect(struct actor *actor)
{
    actor->world->cross_clients.deadlines.step = DEADLINE_CREATES;
}

static void check_count(struct world *world, int64_t count)
{
    const struct deadlines *deadlines = &world->cross_clients.deadlines;
    if (deadlines->has_rewound || count == 0) {
        return;
    }
    if (deadlines->step == DEADLINE_CONFIRMS) {
        violation_report(&world->violation, "serializable",
                         "a key xe*.%u is back after a transaction has seen it expired",
                         deadlines->generation);
    } else if (deadlines->step == DEADLINE_COUNTS && count != KEY_COUNT) {
        violation_report(&world->violation, "serializable",
                         "a transaction counts %lld of the keys xe*.%u, which have one deadline",
                         (long long)count, deadlines->generation);
    }
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct world *world = actor->world;
    struct deadlines *deadlines = &world->cross_clients.deadlines;
    if (reply->kind == RESP_INTEGER) {
        check_count(world, reply->integer);
    } else if (!resp_is_refusal(reply) && !resp_is_error(reply, "OUTCOMEUNKNOWN") &&
               !resp_is_error(reply, "NOSPACE ")) {
        actor_report_reply(actor, reply);
    }
    if (at + 1 < actor->reply_count) {
        return;
    }
    if (reply->kind != RESP_INTEGER || deadlines->step == DEADLINE_CONFIRMS) {
        deadlines->step = DEADLINE_CREATES;
    } else if (deadlines->step == DEADLINE_CREATES) {
        const uint64_t took_ms = (world->now_us - actor->sent_us) / MILLISECOND;
        deadlines->took_ms = took_ms < TOOK_MS_MAX ? (uint32_t)took_ms : TOOK_MS_MAX;
        deadlines->counts_left = COUNTS_MAX;
        deadlines->step = DEADLINE_COUNTS;
    } else if (reply->integer == 0) {
        deadlines->step = DEADLINE_CONFIRMS;
    } else {
        deadlines->step = --deadlines->counts_left > 0 ? DEADLINE_COUNTS : DEADLINE_CREATES;
    }
    if (deadlines->step != DEADLINE_CREATES) {
        actor_wake_after(actor, 1);
    }
}

/* Runs with the option `expiry_hold` omit this client: Q.HOLDEXPIRY stops the time of each shard at
 * a different moment. */
void deadlines_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "deadline client",
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply,
                                           .on_disconnect = on_disconnect};
    if (world->options.crosser_count > 0 && !world->options.expiry_hold) {
        actors_add(world, &ROLE, 0, GENERATIONS);
    }
}
