/* Draws and encodes the commands of the mixed clients. */
#include "base/check.h"
#include "sim/workload/mixed/private.h"
#include "sim/world/draw.h"

#include <stdarg.h>
#include <stdio.h>

#define LINE_SIZE_MAX   512
#define BURST_STEPS_MAX 10
/* Upper bound on the commands, and on the writes, that one step sends. */
#define STEP_SIZE_MAX 32
#define BOTH_LOGS     (1U << EFFECT_LEFT | 1U << EFFECT_RIGHT)

/* A script that appends to lists. It returns the write's number, and then its position in each
 * list. */
#define SCRIPT                                                                                     \
    "local\tr={ARGV[1]}for\ti,k\tin\tipairs(KEYS)do\tr[i+1]=redis.call('RPUSH',k,ARGV[1])end;"     \
    "if\tARGV[2]=='1'then\tredis.call('PUBLISH','" MIXED_CHANNEL "',ARGV[1])end;return\tr"

static const char *const KEYS[EFFECT_LISTS + EFFECT_BUCKETS] = {
    MIXED_LEFT_KEY, MIXED_RIGHT_KEY, "{a}secret", "{b}mix:jobs", "{a}mix:0", "{a}mix:1",
    "{a}mix:2",     "{b}mix:3",      "{b}mix:4",  "{b}mix:5",    "{b}mix:6", "{b}mix:7"};

const char *mixed_topic_name(enum mixed_topic topic)
{
    static const char *const NAMES[MIXED_TOPICS] = {MIXED_CHANNEL, MIXED_PATTERN,
                                                    MIXED_KEY_CHANNEL};
    return NAMES[topic];
}

bool mixed_has_room(const struct mixed_client *client)
{
    return client->talk.pending_count + STEP_SIZE_MAX <= MIXED_PENDING_MAX &&
           client->mixed->effects.write_count + STEP_SIZE_MAX <= EFFECT_WRITES_MAX;
}

static uint32_t draw_below(struct mixed_client *client, uint32_t count)
{
    return (uint32_t)prng_below(&client->prng, count);
}

static bool one_in(struct mixed_client *client, uint32_t count)
{
    return draw_below(client, count) == 0;
}

static bool wants(const struct mixed_client *client, enum feature feature)
{
    return (client->talk.wanted >> feature & 1) != 0;
}

static uint32_t next_number(const struct mixed_client *client)
{
    return client->mixed->command_count + 1;
}

static struct mixed_command *last_sent(struct mixed_client *client)
{
    return &client->pending[client->talk.pending_count - 1];
}

__attribute__((format(printf, 4, 5))) static void send_command(
    struct mixed_client *client, enum mixed_kind kind, uint32_t argument, const char *format, ...)
{
    struct mixed *mixed = client->mixed;
    struct mixed_conversation *talk = &client->talk;
    char line[LINE_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    Q_CHECK(size > 0 && (size_t)size < sizeof line && talk->pending_count < MIXED_PENDING_MAX);
    world_trace(mixed->world, "mixed client %u -> node %u: command %u: %s", client->number,
                client->connection.host, next_number(client), line);
    resp_append_words(&client->connection.request, line);
    const bool is_first = talk->pending_count == 0;
    talk->progress_us = is_first ? mixed->world->now_us : talk->progress_us;
    client->pending[talk->pending_count++] = (struct mixed_command){
        .kind = kind,
        .argument = argument,
        .number = ++mixed->command_count,
        .features = feature_if(FEATURE_PIPELINE, !is_first),
        .end_offset = talk->delivered_size + buf_size(&client->connection.request),
        .sent_us = mixed->world->now_us};
    memcpy(last_sent(client)->known_lengths, mixed->lengths, sizeof mixed->lengths);
}

/* ---- writes ---- */

static void send_stream_step(struct mixed_client *client, enum mixed_kind kind, uint32_t number)
{
    const struct mixed_write *write = &client->mixed->writes[number];
    switch (write->stream_step) {
    case MIXED_NO_STREAM: break;
    case MIXED_XADD:
    case MIXED_XADD_CAPPED:
        send_command(client, kind, number, "XADD " MIXED_STREAM_PREFIX "%u MAXLEN %d %u-0 write %u",
                     write->stream, write->stream_step == MIXED_XADD ? 9 : 1, write->entry, number);
        break;
    case MIXED_XDEL:
        send_command(client, kind, number, "XDEL " MIXED_STREAM_PREFIX "%u 1-0", write->stream);
        break;
    case MIXED_XTRIM:
        send_command(client, kind, number, "XTRIM " MIXED_STREAM_PREFIX "%u MINID 2",
                     write->stream);
        break;
    case MIXED_DEL:
        send_command(client, kind, number, "DEL " MIXED_STREAM_PREFIX "%u", write->stream);
        break;
    }
}

/* Sends the commands of write `number`. Outside a transaction, writes are drawn so that this is a
 * single command. */
static void send_body(struct mixed_client *client,
                      enum mixed_kind kind,
                      uint32_t number,
                      const char *prefix)
{
    const struct mixed_write *write = &client->mixed->writes[number];
    struct buf keys = {0};
    for (uint32_t list = 0; list < EFFECT_LISTS; list++) {
        if ((write->lists >> list & 1) != 0 && write->is_script) {
            buf_append_format(&keys, " %s", KEYS[list]);
        } else if ((write->lists >> list & 1) != 0) {
            send_command(client, kind, number, "%sRPUSH %s %u", prefix, KEYS[list], number);
            last_sent(client)->lists = 1U << list;
        }
    }
    if (write->is_script) {
        send_command(client, kind, number, "%sEVAL " SCRIPT " %d%.*s %u %d", prefix,
                     __builtin_popcount(write->lists), (int)buf_size(&keys),
                     (const char *)buf_bytes(&keys).data, number, write->publishes);
        last_sent(client)->lists = write->lists;
    } else if (write->publishes) {
        send_command(client, kind, number, "PUBLISH " MIXED_CHANNEL " %u", number);
    }
    send_stream_step(client, kind, number);
    buf_deinit(&keys);
}

static void send_queued(struct mixed_client *client, uint32_t number)
{
    send_command(client, MIXED_MULTI, 0, "MULTI");
    send_command(client, MIXED_QUEUED, 0, "ECHO %u", number);
    send_body(client, MIXED_QUEUED, number, "");
}

static void send_write(struct mixed_client *client, uint32_t number)
{
    const struct mixed_write *write = &client->mixed->writes[number];
    char prefix[64] = "";
    if (write->id_ms != 0) {
        (void)snprintf(prefix, sizeof prefix, "Q.WITH REQID %llu-mix%u ",
                       (unsigned long long)write->id_ms, number);
    }
    if (write->is_transaction) {
        send_queued(client, number);
        send_command(client, MIXED_WRITE, number, "%sEXEC", prefix);
    } else {
        send_body(client, MIXED_WRITE, number, prefix);
    }
    last_sent(client)->lists = write->lists;
    last_sent(client)->features |= feature_if(FEATURE_MULTI, write->is_transaction) |
                                   feature_if(FEATURE_SCRIPT, write->is_script) |
                                   feature_if(FEATURE_REQID, write->id_ms != 0);
    client->mixed->world->operations_done++;
}

static uint32_t add_write(struct mixed_client *client, struct mixed_write write)
{
    const uint32_t number = effects_send(&client->mixed->effects, write.lists, client->talk.number);
    client->mixed->writes[number] = write;
    return number;
}

static struct mixed_write draw_write(struct mixed_client *client)
{
    struct mixed_write write = {.lists = 1U << draw_below(client, 2)};
    if (one_in(client, 4)) {
        write.lists = 1U << (one_in(client, 3) ? EFFECT_SECRET : EFFECT_JOBS);
    }
    write.is_transaction = wants(client, FEATURE_MULTI) && one_in(client, 2);
    write.is_script = wants(client, FEATURE_SCRIPT) && one_in(client, 2);
    if (write.is_transaction || write.is_script) {
        write.lists |= one_in(client, 3) ? 0 : BOTH_LOGS;
        write.publishes = one_in(client, 3);
    }
    if (wants(client, FEATURE_REQID) && one_in(client, 2)) {
        write.id_ms = one_in(client, 5)
                          ? MIXED_EXPIRED_ID_MS
                          : SIM_WALL_BASE_MS + client->mixed->world->now_us / MILLISECOND;
    }
    return write;
}

static void step_write(struct mixed_client *client)
{
    const struct mixed_write write = draw_write(client);
    const uint32_t number = add_write(client, write);
    if (write.is_transaction && write.id_ms == 0 && one_in(client, 6)) {
        send_command(client, MIXED_WATCH, 0, "WATCH %s", KEYS[draw_below(client, 2)]);
    }
    if (write.is_transaction && one_in(client, 12)) {
        send_queued(client, number);
        send_command(client, MIXED_DISCARD, 0, "DISCARD");
        effects_refused(&client->mixed->effects, number);
        return;
    }
    send_write(client, number);
    client->repeatable = write.id_ms > MIXED_EXPIRED_ID_MS ? number : client->repeatable;
}

static void step_repeat(struct mixed_client *client)
{
    if (client->repeatable != 0) {
        effects_send_again(&client->mixed->effects, client->repeatable);
        send_write(client, client->repeatable);
        last_sent(client)->is_repeat = true;
    }
}

static void step_publish(struct mixed_client *client)
{
    send_write(client, add_write(client, (struct mixed_write){.publishes = true}));
}

/* ---- reads and blocking commands ---- */

static void step_length(struct mixed_client *client)
{
    const uint32_t list = one_in(client, 12) ? EFFECT_SECRET : draw_below(client, 2);
    send_command(client, MIXED_LENGTH, list, "LLEN %s", KEYS[list]);
    last_sent(client)->lists = 1U << list;
}

static void step_echo(struct mixed_client *client)
{
    const bool pings = one_in(client, 2);
    send_command(client, pings ? MIXED_PING : MIXED_ECHO, 0, "%s tag%u", pings ? "PING" : "ECHO",
                 next_number(client));
}

static void step_pop(struct mixed_client *client)
{
    const uint32_t bucket = draw_below(client, EFFECT_BUCKETS);
    effects_send_pop(&client->mixed->effects, bucket);
    send_command(client, MIXED_POP, bucket, "BLMOVE %s %s LEFT RIGHT 0.%03u", KEYS[EFFECT_JOBS],
                 KEYS[EFFECT_LISTS + bucket], (uint32_t)draw_log_uniform(&client->prng, 2, 500));
    last_sent(client)->lists = 1U << EFFECT_JOBS;
    last_sent(client)->features |= feature_if(FEATURE_BLOCKING, true);
}

static void step_read_stream(struct mixed_client *client)
{
    static const char *const ENDS[] = {"0", "$", "{a}mix:none 0 0", "{b}mix:none 0 0"};
    const uint32_t timeout_ms = 200 + draw_below(client, 400);
    const char *count = one_in(client, 3) ? "COUNT 1 " : "";
    send_command(client, MIXED_READ_STREAM, timeout_ms,
                 "XREAD %sBLOCK %u STREAMS " MIXED_STREAM_PREFIX "%u %s", count, timeout_ms,
                 next_number(client), ENDS[draw_below(client, 4)]);
    last_sent(client)->features |= feature_if(FEATURE_BLOCKING, true);
    last_sent(client)->disturbances = mixed_disturbances(client->mixed->world);
}

/* ---- the state of the connection ---- */

static void step_hello(struct mixed_client *client)
{
    const uint32_t protocol = one_in(client, 3) ? 2 : 3;
    send_command(client, MIXED_HELLO, protocol, "HELLO %u", protocol);
}

static void step_auth(struct mixed_client *client)
{
    if (one_in(client, 8)) {
        send_command(client, MIXED_WRONG_AUTH, 0, "AUTH app wrong");
        return;
    }
    client->talk.has_sent_login = true;
    client->repeatable = 0;
    if (one_in(client, 6)) {
        send_command(client, MIXED_AUTH, 0, "AUTH default any");
    } else {
        send_command(client, MIXED_AUTH, 1, "AUTH app right");
    }
}

/* Grants or revokes LINDEX at random. No client sends LINDEX, but a revocation still aborts the
 * user's transactions, blocking commands and subscriptions. */
static void step_set_user(struct mixed_client *client)
{
    if (client->mixed->has_users) {
        send_command(client, MIXED_SET_USER, 0,
                     "ACL SETUSER app on >right ~{a}mix:* ~{b}mix:* &* +@all -acl %clindex",
                     one_in(client, 2) ? '+' : '-');
    }
}

static void step_on_error(struct mixed_client *client)
{
    static const char *const NAMES[] = {
        [ON_ERROR_CONTINUE] = "CONTINUE", [ON_ERROR_HALT] = "HALT", [ON_ERROR_STRICT] = "STRICT"};
    const uint32_t mode = one_in(client, 4) ? draw_below(client, 3) : ON_ERROR_STRICT;
    send_command(client, MIXED_ON_ERROR, mode, "CLIENT ON-ERROR %s", NAMES[mode]);
}

static void step_tracking(struct mixed_client *client)
{
    send_command(client, MIXED_TRACKING, 0, "CLIENT TRACKING OFF");
    if (!one_in(client, 6)) {
        send_command(client, MIXED_TRACKING, 1, "CLIENT TRACKING ON%s",
                     one_in(client, 3) ? " BCAST PREFIX " MIXED_LEFT_KEY " PREFIX " MIXED_RIGHT_KEY
                                       : "");
    }
}

static void send_subscription(struct mixed_client *client, enum mixed_kind kind, uint32_t topic)
{
    send_command(client, kind, topic, "%s%sSUBSCRIBE %s", topic == MIXED_TOPIC_PATTERN ? "P" : "",
                 kind == MIXED_SUBSCRIBE ? "" : "UN", mixed_topic_name((enum mixed_topic)topic));
}

static void step_subscribe(struct mixed_client *client)
{
    send_subscription(client, MIXED_SUBSCRIBE, draw_below(client, MIXED_TOPICS));
}

static void step_unsubscribe(struct mixed_client *client)
{
    send_subscription(client, MIXED_UNSUBSCRIBE, draw_below(client, MIXED_TOPICS));
}

static void step_reset(struct mixed_client *client)
{
    client->repeatable = client->talk.has_sent_login ? 0 : client->repeatable;
    send_command(client, MIXED_RESET, 0, "RESET");
}

static void step_quit(struct mixed_client *client)
{
    send_command(client, MIXED_QUIT, 0, "QUIT");
}

/* ---- bursts ---- */

static const struct step {
    void (*send)(struct mixed_client *client);
    enum feature needs; /* FEATURE_RESP2 = available on every connection. */
    uint32_t weight;
    bool is_greeting;
} STEPS[] = {
    {step_hello, FEATURE_RESP3, 3, false},
    {step_auth, FEATURE_USER, 2, true},
    {step_on_error, FEATURE_STRICT, 2, true},
    {step_tracking, FEATURE_TRACKING, 2, true},
    {step_subscribe, FEATURE_SUBSCRIPTION, 3, true},
    {step_unsubscribe, FEATURE_SUBSCRIPTION, 3, false},
    {step_write, FEATURE_RESP2, 44, false},
    {step_repeat, FEATURE_REQID, 5, false},
    {step_publish, FEATURE_RESP2, 4, false},
    {step_length, FEATURE_RESP2, 12, false},
    {step_echo, FEATURE_RESP2, 8, false},
    {step_pop, FEATURE_BLOCKING, 12, false},
    {step_read_stream, FEATURE_BLOCKING, 7, false},
    {step_set_user, FEATURE_RESP2, 3, false},
    {step_reset, FEATURE_RESP2, 1, false},
    {step_quit, FEATURE_CLOSING, 1, false},
};

#define STEP_COUNT (sizeof STEPS / sizeof STEPS[0])

static const struct step *draw_step(struct mixed_client *client)
{
    const struct step *chosen = STEPS;
    uint32_t total = 0;
    for (const struct step *step = STEPS; step < STEPS + STEP_COUNT; step++) {
        if (wants(client, step->needs)) {
            total += step->weight;
            chosen = draw_below(client, total) < step->weight ? step : chosen;
        }
    }
    return chosen;
}

void mixed_send_greeting(struct mixed_client *client)
{
    client->talk.wanted = feature_if(FEATURE_RESP2, true);
    for (uint32_t feature = 0; feature < FEATURE_COUNT; feature++) {
        client->talk.wanted |= feature_if((enum feature)feature, draw_below(client, 5) < 3);
    }
    /* Most subscribers use RESP3, because RESP2 allows a subscriber few other commands. */
    client->talk.wanted |=
        feature_if(FEATURE_RESP3, wants(client, FEATURE_SUBSCRIPTION) && !one_in(client, 4));
    if (!client->mixed->has_created_user) {
        step_set_user(client);
    }
    if (wants(client, FEATURE_RESP3)) {
        send_command(client, MIXED_HELLO, 3, "HELLO 3");
    }
    for (const struct step *step = STEPS; step < STEPS + STEP_COUNT; step++) {
        if (step->is_greeting && wants(client, step->needs)) {
            step->send(client);
        }
    }
}

void mixed_send_burst(struct mixed_client *client)
{
    if (client->talk.model.halted_from != 0 && !one_in(client, 4)) {
        step_on_error(client);
    }
    uint32_t left = 1 + draw_below(client, wants(client, FEATURE_PIPELINE) ? BURST_STEPS_MAX : 2);
    for (; left > 0 && mixed_has_room(client); left--) {
        draw_step(client)->send(client);
    }
}

void mixed_send_stream_writes(struct mixed_client *client, uint32_t stream)
{
    const bool crosses_shards = one_in(client, 2);
    const uint32_t count = 2 + draw_below(client, 3);
    for (uint32_t entry = 1; entry <= count; entry++) {
        const uint32_t step = MIXED_XADD + draw_below(client, entry == 1 ? 1 : MIXED_DEL);
        const bool is_transaction = crosses_shards && !one_in(client, 5);
        send_write(client, add_write(client, (struct mixed_write){
                                                 .lists = is_transaction ? 1U << EFFECT_RIGHT : 0,
                                                 .stream_step = (enum mixed_stream_step)step,
                                                 .stream = stream,
                                                 .entry = entry,
                                                 .is_transaction = is_transaction}));
    }
}

void mixed_send_final_read(struct mixed_client *client)
{
    send_command(client, MIXED_MULTI, 0, "MULTI");
    for (size_t i = 0; i < sizeof KEYS / sizeof KEYS[0]; i++) {
        send_command(client, MIXED_QUEUED, 0, "LRANGE %s 0 -1", KEYS[i]);
    }
    send_command(client, MIXED_FINAL_READ, 0, "EXEC");
}
