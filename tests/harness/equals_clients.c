/* Clients of equals, and the nodes that coordinate what they ask; see equals.h.
 *
 * A client goes from node to node with its token, which travels as text. */
#include "harness/equals.h"
#include "harness/test.h"

#define TOKEN_KEY      42
#define DEADLINE_MS    400
#define EXPIRES_MAX_MS 3000

static void remember(struct equals_past *past, write_id write)
{
    past->words[write / 64] |= UINT64_C(1) << (write % 64);
}

static void take_past(struct equals_client *client, const struct equals_past *past)
{
    for (size_t i = 0; i < EQUALS_WRITES_MAX / 64; i++) {
        client->past.words[i] |= past->words[i];
    }
}

/* The client shows its token. False when the node takes it to be from the future. */
static bool show_token(struct equals *equals, struct equals_client *client, node_id at)
{
    char text[TOKEN_TEXT_MAX];
    struct token token;
    const size_t size = token_print(&client->token, TOKEN_KEY, text);
    EQUALS_CHECK(equals, token_parse(bytes_of(text, size), TOKEN_KEY, &token) == 0,
                 "a token is not understood");
    EQUALS_CHECK(equals, token_newest(&token) == token_newest(&client->token),
                 "a token has changed on its way");
    equals->tally.folded += token.others_count > 0;
    client->token = token;
    struct equals_node *node = &equals->nodes[at];
    return origin_clock_take(&node->clock, equals_wall(equals, node), token_newest(&token));
}

struct bytes equals_key(size_t key)
{
    static const uint8_t names[EQUALS_KEYS] = {0, 1, 2,  3,  4,  5,  6,  7,
                                               8, 9, 10, 11, 12, 13, 14, 15};
    return bytes_of(&names[key], 1);
}

static uint64_t request_of(const struct equals *equals, const struct equals_client *client)
{
    return (uint64_t)(client - equals->clients) << 32 | client->operation;
}

struct equals_client *equals_client_of(struct equals *equals, node_id node, uint64_t request)
{
    struct equals_client *client = &equals->clients[request >> 32];
    const bool waits =
        client->is_busy && client->at == node && client->operation == (uint32_t)request;
    return waits ? client : NULL;
}

/* ---- writes ---- */

static void encode(struct equals_write *write, write_id id)
{
    const uint8_t value[] = {(uint8_t)id, (uint8_t)(id >> 8)};
    uint8_t deps[DEPS_SIZE_MAX];
    const struct leaderless_record record = {
        .version = write->version,
        .deps = deps_encode(&write->deps, id % 2 == 0, deps),
        .key = equals_key(write->key),
        .value = bytes_of(value, write->version.is_tombstone ? 0 : sizeof value),
    };
    struct writer w = writer_of(write->record, sizeof write->record);
    leaderless_record_encode(&record, &w);
    REQUIRE(!w.failed);
    write->record_size = writer_size(&w);
}

/* Stamps and logs it. False when there is no stamp to be had now. */
static bool write_once(struct equals *equals, struct equals_client *client)
{
    struct equals_node *node = &equals->nodes[client->at];
    const size_t shard = client->key % EQUALS_SHARDS;
    struct leaderless *replica = &node->shards[shard];
    const hlc_time newest = token_newest(&client->token);
    const hlc_time other = client->before.newest;
    hlc_time time = 0;
    if (equals->write_count == EQUALS_WRITES_MAX ||
        origin_stream_room(leaderless_stream(replica, node->id)) == 0 ||
        origin_clock_stamp(&node->clock, equals_wall(equals, node), newest > other ? newest : other,
                           &time) != 0) {
        return false;
    }
    const write_id id = (write_id)equals->write_count++;
    struct equals_write *write = &equals->writes[id];
    *write = (struct equals_write){
        .key = client->key,
        .version = {.dot = {time, node->id},
                    .is_tombstone = client->is_tombstone,
                    .expires = client->expires},
        .deps = client->token,
        .past = client->past,
    };
    token_drop_stable(&write->deps, node->stable.time);
    equals_judge_stamped(equals, id);
    remember(&write->past, id);
    encode(write, id);
    const struct origin_operation operation = {time, bytes_of(write->record, write->record_size)};
    leaderless_write(replica, &operation);
    const struct equals_record record = {.kind = EQUALS_RECORD_WRITE, .write = id};
    equals_log(equals, node->id, &record);
    write_round_stamped(&client->write, write->version.dot);
    return true;
}

static void begin_write(struct equals *equals, struct equals_client *client)
{
    const struct holders holders = equals_holders(equals, client->at, client->key % EQUALS_SHARDS);
    const enum leaderless_level level = (enum leaderless_level)prng_below(&equals->prng, 4);
    client->is_write = true;
    client->is_tombstone = prng_chance(&equals->prng, 1, 3);
    const uint64_t wall_ms = equals_wall(equals, &equals->nodes[client->at]);
    client->expires = prng_chance(&equals->prng, 1, 6) && !client->is_tombstone
                          ? hlc_from_ms(wall_ms + prng_below(&equals->prng, EXPIRES_MAX_MS))
                          : 0;
    client->is_busy = write_round_begin(&client->write, level, &holders, client->token.map_version,
                                        equals->now_ms + DEADLINE_MS) == 0;
    query_phase_begin(&client->before, level, 0, client->write.deadline_ms);
    if (level < LEADERLESS_QUORUM) {
        client->is_busy = client->is_busy && write_once(equals, client);
    }
}

void equals_client_applied(struct equals *equals, node_id node, write_id write)
{
    const struct equals_write *applied = &equals->writes[write];
    const struct write_confirm confirm = {
        .node = node,
        .map_version = 1,
        .dot = applied->version.dot,
    };
    for (size_t i = 0; i < EQUALS_CLIENTS; i++) {
        struct equals_client *client = &equals->clients[i];
        if (client->is_busy && client->is_write && client->at == node) {
            write_round_confirmed(&client->write, &confirm);
        }
    }
}

static write_id find(const struct equals *equals, struct dot dot)
{
    write_id id = (write_id)(equals->write_count - 1);
    while (id > 0 && dot_compare(equals->writes[id].version.dot, dot) != 0) {
        id--;
    }
    return id;
}

/* What a reply does to the client's token and memory. */
static void reply(struct equals *equals, struct equals_client *client, write_id id)
{
    const struct equals_node *node = &equals->nodes[client->at];
    const struct equals_write *write = &equals->writes[id];
    if (id != 0) {
        const bool is_stable = write->version.dot.hlc <= node->stable.time;
        const group_id shard = (group_id)(client->key % EQUALS_SHARDS + 1);
        token_saw(&client->token, shard, write->version.dot, is_stable ? NULL : &write->deps);
        take_past(client, &write->past);
    }
    client->token.map_version = 1;
    token_drop_stable(&client->token, node->stable.time);
    client->is_busy = false;
}

static void ask_confirm(struct equals *equals,
                        const struct equals_client *client,
                        const struct holders *holders)
{
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_CONFIRM,
        .map_version = 1,
        .request = request_of(equals, client),
        .dot = client->write.dot,
        .key = equals_key(client->key),
    };
    for (size_t i = 0; i < holders->count; i++) {
        const node_id to = holders->members[i].node;
        if (to != client->at && !write_round_has(&client->write, to)) {
            equals_send(equals, client->at, to, client->key % EQUALS_SHARDS, &message);
        }
    }
}

/* Asks the replicas for the key's version, and stamps the write when enough have answered. */
static void learn_past(struct equals *equals,
                       struct equals_client *client,
                       const struct holders *holders)
{
    const enum query_phase_outcome outcome =
        query_phase_decide(&client->before, holders, true, equals->now_ms);
    if (outcome != QUERY_PHASE_WAITS) {
        client->is_busy = outcome == QUERY_PHASE_DONE && write_once(equals, client);
        return;
    }
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_ASK,
        .map_version = 1,
        .request = request_of(equals, client),
        .number = 1,
        .key = equals_key(client->key),
    };
    const bool is_due = query_phase_is_due(&client->before, equals->now_ms);
    for (size_t i = 0; i < holders->count && is_due; i++) {
        const node_id to = holders->members[i].node;
        if (!query_phase_has(&client->before, to)) {
            equals_send(equals, client->at, to, client->key % EQUALS_SHARDS, &message);
        }
    }
}

static void go_on_writing(struct equals *equals,
                          struct equals_client *client,
                          const struct holders *holders)
{
    switch (write_round_decide(&client->write, holders, equals->now_ms)) {
    case WRITE_WAITS:
        if (write_round_is_due(&client->write, equals->now_ms)) {
            ask_confirm(equals, client, holders);
        }
        return;
    case WRITE_UNKNOWN:
        equals->tally.unknown++;
        client->is_busy = false;
        return;
    case WRITE_DONE:
        equals->tally.writes++;
        equals_judge_written(equals, client, find(equals, client->write.dot));
        reply(equals, client, find(equals, client->write.dot));
        return;
    case WRITE_NEEDS_MAP: EQUALS_CHECK(equals, false, "there is no other map"); return;
    }
}

/* ---- reads ---- */

static void begin_read(struct equals *equals, struct equals_client *client)
{
    const size_t shard = client->key % EQUALS_SHARDS;
    const struct holders holders = equals_holders(equals, client->at, shard);
    const enum leaderless_level level = (enum leaderless_level)prng_below(&equals->prng, 4);
    client->is_write = false;
    client->is_busy = read_round_begin(&client->read, level, (group_id)(shard + 1), &client->token,
                                       &holders, equals->now_ms + DEADLINE_MS) == 0;
}

static void ask_on(struct equals *equals,
                   struct equals_client *client,
                   const struct holders *holders)
{
    struct read_ask ask;
    while (read_round_next(&client->read, holders, equals->now_ms, &ask)) {
        struct leaderless_message message = {
            .kind = LEADERLESS_MSG_ASK,
            .map_version = 1,
            .request = request_of(equals, client),
            .number = ask.number,
            .asks = ask.wants_value,
            .key = equals_key(client->key),
        };
        if (ask.is_writeback) {
            const struct equals_write *write =
                &equals->writes[find(equals, client->read.chosen.dot)];
            message.record = bytes_of(write->record, write->record_size);
        }
        equals_send(equals, client->at, ask.node, client->key % EQUALS_SHARDS, &message);
    }
}

static void go_on_reading(struct equals *equals,
                          struct equals_client *client,
                          const struct holders *holders)
{
    const enum read_outcome outcome = read_round_decide(&client->read, holders, equals->now_ms);
    if (outcome == READ_WAITS) {
        ask_on(equals, client, holders);
        return;
    }
    client->is_busy = false;
    equals->tally.unsatisfied += outcome == READ_UNSATISFIED;
    if (outcome == READ_DONE) {
        equals->tally.reads++;
        const write_id found = find(equals, client->read.chosen.dot);
        equals_judge_read(equals, client, found);
        reply(equals, client, found != 0 ? found : client->purged);
    }
}

/* ---- both ---- */

/* One client tells another what it has seen, and gives it its token. */
static void tell(const struct equals_client *from, struct equals_client *to)
{
    token_merge(&to->token, &from->token);
    take_past(to, &from->past);
}

void equals_client_begin(struct equals *equals)
{
    struct prng *prng = &equals->prng;
    struct equals_client *client = &equals->clients[prng_below(prng, EQUALS_CLIENTS)];
    const node_id at = (node_id)(1 + prng_below(prng, equals->node_count));
    if (client->is_busy || !equals->nodes[at].is_up) {
        return;
    }
    if (prng_chance(prng, 1, 8)) {
        tell(&equals->clients[prng_below(prng, EQUALS_CLIENTS)], client);
    }
    if (!show_token(equals, client, at)) {
        return;
    }
    client->at = at;
    client->operation++;
    client->key = prng_below(prng, equals->key_count);
    client->known = equals->known[client->key];
    client->purged = equals->purged[client->key];
    if (prng_chance(prng, 1, 2) && equals_holds(equals, at, client->key % EQUALS_SHARDS)) {
        begin_write(equals, client);
    } else {
        begin_read(equals, client);
    }
}

void equals_client_turn(struct equals *equals, node_id node)
{
    for (size_t i = 0; i < EQUALS_CLIENTS; i++) {
        struct equals_client *client = &equals->clients[i];
        if (!client->is_busy || client->at != node) {
            continue;
        }
        const struct holders holders = equals_holders(equals, node, client->key % EQUALS_SHARDS);
        if (client->is_write && client->write.dot.hlc == 0) {
            learn_past(equals, client, &holders);
        } else if (client->is_write) {
            go_on_writing(equals, client, &holders);
        } else {
            go_on_reading(equals, client, &holders);
        }
    }
}

void equals_client_crashed(struct equals *equals, node_id node)
{
    for (size_t i = 0; i < EQUALS_CLIENTS; i++) {
        struct equals_client *client = &equals->clients[i];
        client->is_busy = client->is_busy && client->at != node;
    }
}
