#include "sim/workload/commands/cache_writer.h"

#include "db/machine/eviction.h"
#include "sim/world/world.h"

#define BATCHES         60
#define COMMANDS_MAX    6
#define KEYS_PER_TYPE   6
#define VALUE_SIZE_MOST 240

/* Keys that expire together. With `purge_max` they stay stored for several entries. */
static const char *const BRIEF_KEYS[] = {"{b}1", "{b}2", "{b}3", "{b}4",
                                         "{b}5", "{b}6", "{b}7", "{b}8"};

/* The script fails after its first write if its second key is no list. */
#define SCRIPT                                                                                     \
    "redis.call('append',KEYS[1],ARGV[1]);redis.call('rpush',KEYS[2],ARGV[1],ARGV[1]);return(1)"

/* A capital after `@` stands for one of a type's keys: Text, List, Hash, Set, Zset, X for a stream,
 * or Any. `#` is a digit, and `$` a value. */
static const char *const COMMANDS[] = {"SET @T $",
                                       "SET @T $ PX ####0",
                                       "SET @T $ PX ####0",
                                       "SET @A $ PX ###",
                                       "SET @T $ PX #",
                                       "PEXPIRE @A #",
                                       "MSET @T $ @T $",
                                       "SETRANGE @T ## $",
                                       "GET @T",
                                       "GET @T",
                                       "RPUSH @L $ $ $ $ $ $ $ $",
                                       "LPUSH @L $ $ $ $ $ $",
                                       "LTRIM @L # -#",
                                       "LMOVE @L @L LEFT RIGHT",
                                       "HSET @H f# $ f# $ f# $ f# $ f# $",
                                       "HPEXPIRE @H ### FIELDS 2 f# f#",
                                       "SADD @S $ $ $ $",
                                       "SUNIONSTORE @S @S @S",
                                       "ZADD @Z # $ # $ # $ # $",
                                       "ZREMRANGEBYRANK @Z 1 #",
                                       "XADD @X MAXLEN # * f $ g $",
                                       "XGROUP CREATE @X g 0 MKSTREAM",
                                       "XREADGROUP GROUP g c# STREAMS @X >",
                                       "PEXPIRE @A ####0",
                                       "PEXPIRE @A ####0",
                                       "PEXPIRE @A ####0",
                                       "PERSIST @A",
                                       "DEL @A @A",
                                       "RENAME @A @A",
                                       "COPY @A @A REPLACE",
                                       ("EVAL " SCRIPT " 2 @T @A $")};

static struct cache_writer *writer_of_actor(const struct actor *actor)
{
    return &actor->world->cache_writers.all[actor->number];
}

static bool has_cache(const struct world *world)
{
    return cache_admin_keyspace(world->maps.map) != NULL;
}

static bool has_work(const struct actor *actor)
{
    return has_cache(actor->world) && !writer_of_actor(actor)->is_closed;
}

/* ---- sending ---- */

static void append_key(struct prng *prng, char type, struct buf *out)
{
    const char drawn = "TLHSZX"[prng_below(prng, 6)];
    buf_append_format(out, "%c%u", type == 'A' ? drawn : type,
                      (unsigned)prng_below(prng, KEYS_PER_TYPE));
}

static void send_random(struct actor *actor)
{
    struct prng *prng = &actor->prng;
    struct buf text = {0};
    const char *at = COMMANDS[prng_below(prng, sizeof COMMANDS / sizeof *COMMANDS)];
    for (; *at != '\0'; at++) {
        if (*at == '@') {
            append_key(prng, *++at, &text);
        } else if (*at == '#') {
            buf_append_uint(&text, prng_between(prng, '1', '9'), 1);
        } else if (*at == '$') {
            buf_append_format(&text, "%0*d", (int)prng_between(prng, 1, VALUE_SIZE_MOST), 0);
        } else {
            buf_append_uint(&text, (uint8_t)*at, 1);
        }
    }
    actor_send(actor, "%.*s", (int)buf_size(&text), (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
}

/* Only one run in four has these commands, because each ends one of the clients' checks. */
static void send_rare(struct actor *actor)
{
    struct cache_writers *writers = &actor->world->cache_writers;
    const uint64_t choice =
        actor->world->options.seed / 48 % 4 == 0 ? prng_below(&actor->prng, 40) : UINT64_MAX;
    if (choice == 0) {
        writers->has_sent_flush = true;
        actor_send(actor, "FLUSHDB");
    } else if (choice == 1) {
        writers->has_sent_hold = true;
        actor_send(actor, "Q.HOLDEXPIRY");
    } else if (choice < 8 && writers->has_sent_hold) {
        actor_send(actor, "Q.RESUMEEXPIRY");
    }
}

static void fill_cache(struct actor *actor)
{
    const bool is_transaction = prng_chance(&actor->prng, 1, 4);
    send_rare(actor);
    if (is_transaction) {
        actor_send(actor, "MULTI");
    }
    for (uint64_t i = prng_between(&actor->prng, 1, COMMANDS_MAX); i > 0; i--) {
        send_random(actor);
    }
    if (is_transaction) {
        actor_send(actor, "EXEC");
    }
}

static void set_brief_keys(struct actor *actor)
{
    actor_send(actor, "MULTI");
    for (size_t i = 0; i < sizeof BRIEF_KEYS / sizeof *BRIEF_KEYS; i++) {
        actor_send(actor, "SET %s 1 PX 1", BRIEF_KEYS[i]);
    }
    actor_send(actor, "EXEC");
}

static void fill_batch(struct actor *actor)
{
    struct world *world = actor->world;
    struct cache_writer *writer = writer_of_actor(actor);
    const bool has_faults = world->phase == PHASE_FIRE;
    if (has_faults && prng_chance(&actor->prng, 1, 3)) {
        cache_admin_propose_stray(&world->hosts[actor->connection.host], &actor->prng);
    }
    if (!has_cache(world)) {
        return;
    }
    if (!actor->is_greeted) {
        writer->step = CACHE_SELECTS;
        actor_send(actor, "SELECT %u", CACHE_DATABASE);
    } else if (has_faults && world->options.purge_max > 0 && prng_chance(&actor->prng, 1, 8)) {
        writer->step = CACHE_SETS_BRIEF;
        set_brief_keys(actor);
    } else if (has_faults && prng_chance(&actor->prng, 7, 8)) {
        writer->step = CACHE_FILLS;
        fill_cache(actor);
    } else if (writer->has_kept_key && prng_chance(&actor->prng, 3, 4)) {
        writer->step = CACHE_READS_KEPT;
        actor_send(actor, "EXISTS kept%u", actor->number);
    } else {
        writer->step = CACHE_SETS_KEPT;
        actor_send(actor, "SET kept%u 1", actor->number);
    }
}

/* ---- replies ---- */

static void check_kept(const struct actor *actor, const struct resp_reply *reply)
{
    struct world *world = actor->world;
    if (reply->kind == RESP_INTEGER && reply->integer == 0 &&
        !world->cache_admin.has_asked_allkeys && !world->cache_writers.has_sent_flush) {
        violation_report(&world->violation, "eviction",
                         "kept%u is gone, though it has no TTL and no policy covered all keys",
                         actor->number);
    }
}

/* Proposes evictions in which live victims follow expired ones. */
static void evict_brief_keys(struct actor *actor)
{
    struct buf victims = {0};
    for (size_t i = 0; i < sizeof BRIEF_KEYS / sizeof *BRIEF_KEYS; i++) {
        eviction_victim_append(&victims, (struct eviction_victim){bytes_of_text(BRIEF_KEYS[i]), 0});
    }
    cache_admin_propose_stray_after(actor->world, buf_bytes(&victims), &actor->prng);
    buf_deinit(&victims);
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct world *world = actor->world;
    struct cache_writer *writer = writer_of_actor(actor);
    const bool is_out_of_memory = resp_is_error(reply, "OOM ");
    if (is_out_of_memory && !world->cache_admin.has_asked_volatile &&
        !world->cache_writers.has_sent_hold) {
        violation_report(&world->violation, "eviction",
                         "node %u answers OOM, though every key may be evicted",
                         actor->connection.host);
    }
    switch (writer->step) {
    case CACHE_SELECTS:
        actor->is_greeted = reply->kind == RESP_STATUS;
        if (actor->is_greeted) {
            actor_wake_after(actor, 1);
        }
        break;
    case CACHE_FILLS: break;
    case CACHE_SETS_BRIEF:
        if (at + 1 == actor->reply_count && world->phase == PHASE_FIRE && has_cache(world)) {
            evict_brief_keys(actor);
        }
        break;
    case CACHE_SETS_KEPT:
        writer->has_kept_key |= reply->kind == RESP_STATUS;
        writer->is_closed |=
            world->phase == PHASE_CLOSING && (reply->kind == RESP_STATUS || is_out_of_memory);
        break;
    case CACHE_READS_KEPT: check_kept(actor, reply); break;
    }
}

void cache_writers_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "cache writer",
                                           .has_work = has_work,
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply};
    for (uint32_t i = 0; world->options.evicts && i < CACHE_WRITERS; i++) {
        actors_add(world, &ROLE, i, BATCHES);
    }
}
