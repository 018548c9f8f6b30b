#include "sim/workload/transactions/cross_shard.h"

#include "node/router/request/keyspaces.h"
#include "sim/world/world.h"

#include <stdio.h>

#define ALL_LISTS   ((1U << SERIAL_LISTS) - 1)
#define REPEATS_MAX 3
#define SET_SIZE    300
#define PAUSE_MS    1000
#define STIR_US     (20 * MILLISECOND)
#define PAUSE_COUNT 8

/* Words are separated by spaces, so scripts use tabs. ARGV: the transaction's number, and then a
 * letter and a key for each step. */
static const char LISTS_SCRIPT[] =
    "local\tr={}\tfor\ti=2,#ARGV,2\tdo\tif\tARGV[i]=='r'\tthen\t"
    "r[#r+1]=redis.call('LRANGE',ARGV[i+1],0,-1)\tr[#r+1]='|'\t"
    "else\tredis.call('RPUSH',ARGV[i+1],ARGV[1])\tend\tend\treturn\tr";
static const char RENAME_SCRIPT[] =
    "for\ti=0,2\tdo\tif\tredis.call('EXISTS','xs'..i)==1\tthen\t"
    "redis.call('SPOP','xs'..i)\tif\tARGV[2]:byte(-1)%2==0\tor\t'xs'..i==KEYS[1]\tthen\t"
    "redis.call('RENAME','xs'..i,KEYS[1])\t"
    "else\tredis.call('COPY','xs'..i,KEYS[1])\tredis.call('DEL','xs'..i)\tend\t"
    "return\tredis.call('SADD',KEYS[1],ARGV[2])\tend\tend\t"
    "for\ti=1,ARGV[1]\tdo\tredis.call('SADD',KEYS[1],'m'..i)\tend\treturn\t1";
static const char COUNT_SCRIPT[] = "local\tn=0\tfor\ti=0,2\tdo\t"
                                   "for\tj=1,4\tdo\tn=n+redis.call('SISMEMBER','xs'..i,j)\tend\t"
                                   "n=n+#redis.call('SMEMBERS','xs'..i)\tend\treturn\tn";

static const char SUM_SCRIPT[] = "return\tredis.call('MGET','xa',unpack(redis.call('KEYS','xa?')))";

static struct cross_client *cross_client_of(const struct actor *actor)
{
    return &actor->world->cross_clients.all[actor->number];
}

static bool is_on_lists(const struct cross_client *client)
{
    return client->kind <= CROSS_PLAIN;
}

/* ---- commands ---- */

static uint32_t draw_lists(struct prng *prng)
{
    const uint32_t first = 1U << prng_below(prng, SERIAL_LISTS);
    return first | 1U << prng_below(prng, SERIAL_LISTS);
}

static void draw(struct actor *actor)
{
    static const enum cross_kind KINDS[] = {
        CROSS_MULTI,    CROSS_MULTI,    CROSS_MULTI,  CROSS_SCRIPT,   CROSS_SCRIPT,
        CROSS_PLAIN,    CROSS_PLAIN,    CROSS_PLAIN,  CROSS_AUDIT,    CROSS_AUDIT,
        CROSS_TRANSFER, CROSS_TRANSFER, CROSS_RENAME, CROSS_COUNT_SET};
    struct world *world = actor->world;
    struct prng *prng = &actor->prng;
    struct cross_client *client = cross_client_of(actor);
    *client =
        (struct cross_client){.kind = KINDS[prng_below(prng, sizeof KINDS / sizeof KINDS[0])]};
    const bool writes = prng_chance(prng, 2, 3);
    if (world->phase != PHASE_FIRE) {
        *client = (struct cross_client){.kind = CROSS_PLAIN,
                                        .reads = 1U << world->cross_clients.closing_list,
                                        .is_closing = true};
    } else if (world->cross_clients.step != PAUSE_NONE && prng_chance(prng, 2, 3)) {
        client->kind = CROSS_TRANSFER; /* The pause checks the accounts. */
    } else if (client->kind == CROSS_PLAIN) {
        *(writes ? &client->appends : &client->reads) = 1U << prng_below(prng, SERIAL_LISTS);
    } else if (is_on_lists(client)) {
        client->appends = writes ? draw_lists(prng) : 0;
        client->reads = !writes ? ALL_LISTS : prng_chance(prng, 1, 2) ? draw_lists(prng) : 0;
        client->hidden = (uint32_t)prng_below(prng, SERIAL_LISTS + 1);
    }
    if (is_on_lists(client)) {
        client->number = serial_begin(&world->cross_clients.serial, world->now_us, client->appends);
    }
    if (client->appends != 0 && prng_chance(prng, 1, 3)) {
        (void)snprintf(client->request_id, sizeof client->request_id, "%llu-x%u",
                       (unsigned long long)(SIM_WALL_BASE_MS + world->now_us / MILLISECOND),
                       client->number);
    }
}

/* Returns the command prefix that sets the request id, or "" if the client has none. */
static const char *with_id(const struct cross_client *client, char text[80])
{
    (void)snprintf(text, 80, "Q.WITH REQID %s ", client->request_id);
    return client->request_id[0] != '\0' ? text : "";
}

static void send_multi(struct actor *actor, const struct cross_client *client)
{
    char id[80];
    actor_send(actor, "MULTI");
    for (uint32_t list = 0; list < SERIAL_LISTS; list++) {
        if ((client->reads >> list & 1) != 0) {
            actor_send(actor, "LRANGE xl%u 0 -1", list);
            actor_send(actor, "ECHO |");
        }
    }
    for (uint32_t list = 0; list < SERIAL_LISTS; list++) {
        if ((client->appends >> list & 1) != 0) {
            actor_send(actor, "RPUSH xl%u %u", list, client->number);
        }
    }
    actor_send(actor, "%sEXEC", with_id(client, id));
}

static void send_script(struct actor *actor, const struct cross_client *client)
{
    struct buf keys = {0};
    struct buf steps = {0};
    uint32_t key_count = 0;
    for (uint32_t list = 0; list < SERIAL_LISTS; list++) {
        const bool reads = (client->reads >> list & 1) != 0;
        const bool appends = (client->appends >> list & 1) != 0;
        if ((reads || appends) && list >= client->hidden) {
            buf_append_format(&keys, " xl%u", list);
            key_count++;
        }
        if (reads) {
            buf_append_format(&steps, " r xl%u", list);
        }
        if (appends) {
            buf_append_format(&steps, " a xl%u", list);
        }
    }
    char id[80];
    actor_send(actor, "%s%s %s %u%.*s %u%.*s", with_id(client, id),
               client->appends != 0 ? "EVAL" : "EVAL_RO", LISTS_SCRIPT, key_count,
               (int)buf_size(&keys), (const char *)buf_bytes(&keys).data, client->number,
               (int)buf_size(&steps), (const char *)buf_bytes(&steps).data);
    buf_deinit(&keys);
    buf_deinit(&steps);
}

static void send_plain(struct actor *actor, const struct cross_client *client)
{
    char id[80];
    const int list = __builtin_ctz(client->reads | client->appends);
    if (client->reads != 0) {
        actor_send(actor, "LRANGE xl%d 0 -1", list);
    } else {
        actor_send(actor, "%sRPUSH xl%d %u", with_id(client, id), list, client->number);
    }
}

static void send_transfer(struct actor *actor)
{
    const unsigned amount = (unsigned)prng_between(&actor->prng, 1, 1000);
    if (prng_chance(&actor->prng, 1, 4)) {
        actor_send(actor, "WATCH xa0 xa1");
    }
    actor_send(actor, "MULTI");
    actor_send(actor, "DECRBY xa%u %u", (unsigned)prng_below(&actor->prng, CROSS_SHARD_ACCOUNTS),
               amount);
    actor_send(actor, "INCRBY xa%u %u", (unsigned)prng_below(&actor->prng, CROSS_SHARD_ACCOUNTS),
               amount);
    actor_send(actor, "EXEC");
}

static void send_audit(struct actor *actor)
{
    if (prng_chance(&actor->prng, 1, 5)) {
        actor_send(actor, "EVAL_RO %s 0", SUM_SCRIPT);
    } else {
        actor_send(actor, "MGET xa0 xa1 xa2 xa3 xa4");
    }
}

/* Moves the set to a random one of its three keys, and replaces one member. */
static void send_rename(struct actor *actor)
{
    const unsigned long long name = prng_next(&actor->prng);
    actor_send(actor, "EVAL %s 1 xs%u %d n%llu", RENAME_SCRIPT,
               (unsigned)prng_below(&actor->prng, 3), SET_SIZE, name);
}

static void send_count(struct actor *actor)
{
    if (actor->number % 2 == 0) {
        actor_send(actor, "EVAL_RO %s 0", COUNT_SCRIPT);
        return;
    }
    actor_send(actor, "MULTI");
    for (unsigned i = 0; i < 3; i++) {
        actor_send(actor, "SINTERCARD 1 xs%u", i);
        actor_send(actor, "SISMEMBER xs%u m200x", i);
        actor_send(actor, "SISMEMBER xs%u m270x", i);
    }
    actor_send(actor, "EXEC");
}

/* The final reads begin when all other transactions are over. Each reads only one list: on slow
 * links, fetching the pages of all lists takes longer than the request timeout. */
static bool has_work(const struct actor *actor)
{
    const struct world *world = actor->world;
    for (uint32_t i = 0; i < world->actors.count; i++) {
        const struct actor *other = &world->actors.all[i];
        if (other != actor && other->role == actor->role && other->replies_due > 0) {
            return false;
        }
    }
    return actor->number == 0 && world->cross_clients.closed_count < SERIAL_LISTS &&
           buf_size(&world->cross_clients.serial.transactions) > 0;
}

/* Often starts another client's transaction right away, to overlap with this one. A transaction is
 * vulnerable only for the short time between its decision and its last commit. */
static void wake_another_client(struct actor *actor)
{
    const struct world *world = actor->world;
    if (world->phase == PHASE_FIRE && prng_chance(&actor->prng, 2, 3)) {
        struct actor *first = actor - actor->number;
        const uint64_t other =
            actor->number + prng_between(&actor->prng, 1, world->options.crosser_count);
        actor_wake_after(first + other % world->options.crosser_count,
                         prng_below(&actor->prng, STIR_US));
    }
}

static void fill_batch(struct actor *actor)
{
    const struct cross_client *client = cross_client_of(actor);
    if (client->repeat_count == 0 || actor->world->phase != PHASE_FIRE) {
        draw(actor);
    }
    wake_another_client(actor);
    switch (client->kind) {
    case CROSS_MULTI: send_multi(actor, client); return;
    case CROSS_SCRIPT: send_script(actor, client); return;
    case CROSS_PLAIN: send_plain(actor, client); return;
    case CROSS_TRANSFER: send_transfer(actor); return;
    case CROSS_AUDIT: send_audit(actor); return;
    case CROSS_RENAME: send_rename(actor); return;
    case CROSS_COUNT_SET: send_count(actor); return;
    }
}

/* ---- replies ---- */

/* The transaction's outcome stays unknown, unless a retry with its request id reveals it. */
static void on_disconnect(struct actor *actor)
{
    struct cross_client *client = cross_client_of(actor);
    const bool repeats = client->request_id[0] != '\0' && client->repeat_count < REPEATS_MAX;
    client->repeat_count = repeats ? client->repeat_count + 1 : 0;
}

static struct bytes without_commas(struct bytes text)
{
    while (text.size > 0 && text.data[0] == ',') {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && text.data[text.size - 1] == ',') {
        text.size--;
    }
    return text;
}

/* Reports the lists in a reply to the checker. A '|' follows each list, except in the reply to a
 * single command. */
static void handle_lists(struct actor *actor, struct bytes text)
{
    struct world *world = actor->world;
    struct cross_clients *cross_clients = &world->cross_clients;
    const struct cross_client *client = cross_client_of(actor);
    const struct buf *order = &cross_clients->serial.orders[cross_clients->closing_list];
    const size_t known_size = buf_size(order);
    for (uint32_t list = 0; list < SERIAL_LISTS; list++) {
        if ((client->reads >> list & 1) == 0) {
            continue;
        }
        const uint8_t *bar = text.size > 0 ? memchr(text.data, '|', text.size) : NULL;
        const size_t size = bar != NULL ? (size_t)(bar - text.data) : text.size;
        serial_read(&cross_clients->serial, client->number, list,
                    without_commas(bytes_of(text.data, size)), &world->violation);
        text = bar != NULL ? bytes_of(bar + 1, text.size - size - 1) : bytes_of("", 0);
    }
    serial_end(&cross_clients->serial, client->number, SERIAL_DONE, world->now_us);
    if (client->is_closing) {
        const bool has_grown = buf_size(order) > known_size;
        cross_clients->closed_count = has_grown ? 0 : cross_clients->closed_count + 1;
        cross_clients->closing_list = (cross_clients->closing_list + 1) % SERIAL_LISTS;
    }
    if (client->is_closing && cross_clients->closed_count == SERIAL_LISTS) {
        serial_check(&cross_clients->serial, &world->violation);
    }
}

/* Returns the sum of comma-separated numbers; "(nil)" counts as 0. */
static int64_t sum_of(struct bytes text)
{
    int64_t sum = 0;
    for (size_t from = 0; from < text.size;) {
        const uint8_t *comma = memchr(text.data + from, ',', text.size - from);
        const size_t end = comma != NULL ? (size_t)(comma - text.data) : text.size;
        int64_t number = 0;
        sum += bytes_to_int64(bytes_of(text.data + from, end - from), &number) ? number : 0;
        from = end + 1;
    }
    return sum;
}

/* With pages of one or two members, the rows written by the script that fills the set can exceed
 * the lowest memory limit. CROSS_COUNT_SET verifies that such a refused script had no effect. */
static bool may_exceed_memory(const struct actor *actor)
{
    const struct sim_options *options = &actor->world->options;
    return cross_client_of(actor)->kind == CROSS_RENAME && options->command_memory > 0 &&
           options->purge_max > 0;
}

static void handle_error(struct actor *actor, const struct resp_reply *reply)
{
    struct cross_client *client = cross_client_of(actor);
    const bool is_refused =
        resp_is_refusal(reply) || resp_is_error(reply, "REQIDEXPIRED ") ||
        resp_is_error(reply, "NOSPACE ") ||
        (may_exceed_memory(actor) && resp_is_error(reply, "TOOBIG the request needs more")) ||
        (client->has_watch_failed && resp_is_error(reply, "EXECABORT "));
    if (resp_is_error(reply, "OUTCOMEUNKNOWN") || (is_refused && client->repeat_count > 0)) {
        on_disconnect(actor);
    } else if (!is_refused) {
        actor_report_reply(actor, reply);
    } else if (is_on_lists(client)) {
        serial_end(&actor->world->cross_clients.serial, client->number, SERIAL_REFUSED, 0);
    }
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct cross_client *client = cross_client_of(actor);
    struct violation *violation = &actor->world->violation;
    if (at + 1 < actor->reply_count) {
        if (at == 0 && client->kind == CROSS_TRANSFER && resp_is_refusal(reply)) {
            client->has_watch_failed = true;
        } else if (reply->kind != RESP_STATUS) {
            actor_report_reply(actor, reply);
        }
        return;
    }
    if (reply->kind == RESP_ERROR) {
        handle_error(actor, reply);
        return;
    }
    client->repeat_count = 0;
    const int64_t members = reply->kind == RESP_INTEGER ? reply->integer : sum_of(reply->text);
    if (is_on_lists(client)) {
        handle_lists(actor, reply->text);
    } else if (client->kind == CROSS_AUDIT && sum_of(reply->text) != 0) {
        violation_report(violation, "serializable", "the accounts add up to %lld",
                         (long long)sum_of(reply->text));
    } else if (client->kind == CROSS_COUNT_SET && members != 0 && members != SET_SIZE) {
        violation_report(violation, "serializable", "the renamed set has %lld members",
                         (long long)members);
    }
}

/* ---- pauses ---- */

static void pause_done(struct write_pause *pause)
{
    struct world *world = pause->owner;
    struct cross_clients *cross_clients = &world->cross_clients;
    const bool has_ended = cross_clients->step == PAUSE_ENDING;
    if (has_ended && pause->is_held && cross_clients->sum != 0) {
        violation_report(&world->violation, "serializable",
                         "the accounts add up to %lld while writes are paused",
                         (long long)cross_clients->sum);
    }
    cross_clients->step = pause->is_held && !has_ended ? PAUSE_READING : PAUSE_NONE;
    cross_clients->read_count = 0;
    cross_clients->sum = 0;
    actor_wake_after(cross_clients->pauser, 1);
}

/* Wakes a random client, because a pause tests nothing unless a transaction overlaps with it. The
 * clients directly precede the pauser in the array of actors. */
static void wake_one_client(struct actor *pauser)
{
    const struct world *world = pauser->world;
    if (world->phase == PHASE_FIRE) {
        const uint64_t delay_us = prng_below(&pauser->prng, STIR_US);
        actor_wake_after(pauser - prng_between(&pauser->prng, 1, world->options.crosser_count),
                         delay_us);
    }
}

static bool pauser_has_work(const struct actor *actor)
{
    (void)actor;
    return false;
}

/* The PING makes the node run an event-loop turn. A pause that is never ended expires by itself. */
static void pauser_act(struct actor *actor)
{
    struct cross_clients *cross_clients = &actor->world->cross_clients;
    struct node *node = actor->world->hosts[actor->connection.host].node;
    if (cross_clients->step == PAUSE_READING && cross_clients->read_count < CROSS_SHARD_ACCOUNTS) {
        if (cross_clients->read_count == 0) {
            wake_one_client(actor);
        }
        actor_send(actor, "GET xa%u", cross_clients->read_count);
        return;
    }
    if (cross_clients->step == PAUSE_READING) {
        cross_clients->step = PAUSE_ENDING;
        node_pause_end(node->router, &cross_clients->pause);
    } else if (cross_clients->step == PAUSE_NONE &&
               actor->world->now_us >= cross_clients->pause_at_us) {
        cross_clients->step = PAUSE_BEGINNING;
        wake_one_client(actor);
        cross_clients->pause_at_us = actor->world->now_us + actor->gap_mean_us;
        cross_clients->pause = (struct write_pause){.done = pause_done, .owner = actor->world};
        node_pause_begin(node->router, &cross_clients->pause,
                         node_keyspace(node->ctx, KEYSPACE_NONE)->id, PAUSE_MS);
    }
    actor_send(actor, "PING");
}

static void pauser_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct cross_clients *cross_clients = &actor->world->cross_clients;
    if (cross_clients->step == PAUSE_READING &&
        (reply->kind == RESP_BULK || reply->kind == RESP_NIL)) {
        cross_clients->sum += reply->kind == RESP_BULK ? sum_of(reply->text) : 0;
        cross_clients->read_count++;
        actor_wake_after(actor, 1 + prng_below(&actor->prng, 40 * MILLISECOND));
    }
}

void cross_clients_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "crosser",
                                           .has_work = has_work,
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply,
                                           .on_disconnect = on_disconnect};
    /* Clients in this role wake together, so that their transactions conflict. */
    static const struct actor_role IN_STEP = {.name = "crosser",
                                              .has_work = has_work,
                                              .fill_batch = fill_batch,
                                              .on_reply = on_reply,
                                              .on_disconnect = on_disconnect,
                                              .wakes_in_step = true};
    static const struct actor_role PAUSER = {.name = "pauser",
                                             .has_work = pauser_has_work,
                                             .fill_batch = pauser_act,
                                             .on_reply = pauser_on_reply};
    const struct sim_options *options = &world->options;
    for (uint32_t i = 0; i < options->crosser_count; i++) {
        actors_add(world, options->seed % 2 == 0 ? &ROLE : &IN_STEP, i,
                   options->operation_count / 8);
    }
    if (options->crosser_count > 0) {
        actors_add(world, &PAUSER, 0, PAUSE_COUNT);
        world->cross_clients.pauser = &world->actors.all[world->actors.count - 1];
    }
    ticket_group_init(world);
}

void cross_clients_deinit(struct world *world)
{
    ticket_group_deinit(world);
    serial_deinit(&world->cross_clients.serial);
}
