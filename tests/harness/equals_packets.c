/* What equals say to each other; see equals.h. */
#include "harness/equals.h"
#include "harness/test.h"

#define LATE_MAX_MS    3000
#define STRETCH_BYTES  1400 /* Or one operation: fits into a packet with all that is around it. */
#define OPERATIONS_MAX (STRETCH_BYTES / ORIGIN_OPERATION_OVERHEAD)

static struct equals_packet *new_packet(struct equals *equals, node_id from, node_id to)
{
    if (!equals->nodes[from].is_up || equals->packet_count == EQUALS_PACKETS_MAX) {
        return NULL;
    }
    struct prng *prng = &equals->prng;
    struct equals_packet *packet = &equals->packets[equals->packet_count++];
    packet->from = from;
    packet->to = to;
    packet->due_at_ms =
        equals->now_ms +
        prng_below(prng, prng_chance(prng, 1, 100) ? LATE_MAX_MS : equals->delay_max_ms);
    return packet;
}

void equals_send(struct equals *equals,
                 node_id from,
                 node_id to,
                 size_t shard,
                 const struct leaderless_message *message)
{
    struct equals_packet *packet = new_packet(equals, from, to);
    if (packet == NULL) {
        return;
    }
    struct writer w = writer_of(packet->bytes, sizeof packet->bytes);
    leaderless_message_encode(message, &w);
    if (message->kind == LEADERLESS_MSG_RANGE) {
        const struct origin_stream *stream =
            leaderless_stream(&equals->nodes[from].shards[shard], message->range.origin);
        for (size_t i = 0; i < message->range.count; i++) {
            leaderless_operation_encode(origin_stream_at(stream, message->range.first + i), &w);
        }
    }
    EQUALS_CHECK(equals, !w.failed, "a message is too large");
    packet->shard = shard;
    packet->size = writer_size(&w);
}

static void copy(struct equals_packet *to, const struct equals_packet *from)
{
    memcpy(to, from, offsetof(struct equals_packet, bytes) + from->size);
}

void equals_drop(struct equals *equals, size_t place)
{
    equals->packet_count--;
    if (place != equals->packet_count) {
        copy(&equals->packets[place], &equals->packets[equals->packet_count]);
    }
}

void equals_duplicate(struct equals *equals, size_t place)
{
    const struct equals_packet *packet = &equals->packets[place];
    struct equals_packet *again = new_packet(equals, packet->from, packet->to);
    if (again != NULL) {
        const uint64_t due_at_ms = again->due_at_ms;
        copy(again, packet);
        again->due_at_ms = due_at_ms;
    }
}

/* The write that a record is of. */
static write_id write_of(const struct equals *equals, struct bytes bytes)
{
    write_id id = (write_id)(equals->write_count - 1);
    const struct dot dot = leaderless_record_dot(bytes);
    while (id > 0 && dot_compare(equals->writes[id].version.dot, dot) != 0) {
        id--;
    }
    EQUALS_CHECK(equals, id != 0, "a record is of no write");
    return id;
}

/* ---- streams ---- */

static void send_stretch(
    struct equals *equals, node_id from, node_id to, size_t shard, const struct origin_range *range)
{
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_RANGE, .map_version = 1, .range = *range};
    equals_send(equals, from, to, shard, &message);
}

void equals_push(struct equals *equals, node_id id, size_t shard)
{
    struct leaderless *replica = &equals->nodes[id].shards[shard];
    for (size_t i = 0; i < replica->peer_count; i++) {
        struct origin_range range;
        enum origin_lookup found;
        while ((found = leaderless_push(replica, i, equals->now_ms, STRETCH_BYTES, &range)) ==
               ORIGIN_LOOKUP_RANGE) {
            send_stretch(equals, id, replica->peers[i].node, shard, &range);
        }
        EQUALS_CHECK(equals, found != ORIGIN_LOOKUP_GONE, "a stream was trimmed that a peer needs");
    }
}

static void take_stretch(struct equals *equals,
                         const struct equals_packet *packet,
                         const struct origin_range *range,
                         struct origin_operation *operations)
{
    struct equals_node *node = &equals->nodes[packet->to];
    write_id writes[OPERATIONS_MAX];
    for (size_t i = 0; i < range->count; i++) {
        writes[i] = write_of(equals, operations[i].payload);
        const struct equals_write *write = &equals->writes[writes[i]];
        const struct bytes payload = bytes_of(write->record, write->record_size);
        EQUALS_CHECK(equals, bytes_equal(payload, operations[i].payload), "a record has changed");
        operations[i].payload = payload; /* What the node keeps. */
    }
    size_t new = 0;
    if (leaderless_take(&node->shards[packet->shard], &node->clock, equals_wall(equals, node),
                        range, operations, &new) != LEADERLESS_TAKEN) {
        return;
    }
    for (size_t i = new; i < range->count; i++) {
        const struct equals_record record = {.kind = EQUALS_RECORD_WRITE, .write = writes[i]};
        equals_log(equals, node->id, &record);
    }
}

/* Whoever does not hear an origin asks the others for its operations. */
void equals_report(struct equals *equals, node_id from, node_id to, size_t shard)
{
    const struct holders holders = equals_holders(equals, from, shard);
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_REPORT,
        .map_version = 1,
        .asks = !holders_suffice(&holders, LEADERLESS_ALL, holders_live(&holders)) ||
                prng_chance(&equals->prng, 1, 10),
        .applied = equals->nodes[from].shards[shard].applied,
    };
    equals_send(equals, from, to, shard, &message);
}

static void take_report(struct equals *equals,
                        const struct equals_packet *packet,
                        const struct leaderless_message *message)
{
    struct leaderless *replica = &equals->nodes[packet->to].shards[packet->shard];
    leaderless_reported(replica, packet->from, vector_time(&message->applied, packet->to),
                        equals->now_ms);
    for (size_t i = 0; i < replica->applied.count && message->asks; i++) {
        const origin_id origin = replica->applied.entries[i].origin;
        struct origin_range range;
        if (origin != packet->to && origin != packet->from &&
            leaderless_relay(replica, origin, vector_time(&message->applied, origin), STRETCH_BYTES,
                             &range) == ORIGIN_LOOKUP_RANGE) {
            send_stretch(equals, packet->to, packet->from, packet->shard, &range);
        }
    }
}

/* ---- rounds ---- */

static void take_confirm(struct equals *equals,
                         const struct equals_packet *packet,
                         const struct leaderless_message *message)
{
    const struct equals_node *node = &equals->nodes[packet->to];
    if (!vector_covers(&node->shards[packet->shard].applied, message->dot)) {
        return; /* It will be asked again. */
    }
    const struct leaderless_message answer = {
        .kind = LEADERLESS_MSG_CONFIRMED,
        .map_version = 1,
        .request = message->request,
        .dot = message->dot,
    };
    equals_send(equals, packet->to, packet->from, packet->shard, &answer);
}

static void take_confirmed(struct equals *equals,
                           const struct equals_packet *packet,
                           const struct leaderless_message *message)
{
    struct equals_client *client = equals_client_of(equals, packet->to, message->request);
    if (client != NULL) {
        const struct write_confirm confirm = {
            .node = packet->from,
            .map_version = message->map_version,
            .dot = message->dot,
        };
        write_round_confirmed(&client->write, &confirm);
    }
}

void equals_answer(struct equals *equals,
                   node_id from,
                   size_t key,
                   bool with_value,
                   const struct equals_return *answer_to)
{
    const struct equals_node *node = &equals->nodes[from];
    const struct equals_write *write = &equals->writes[node->keys[key]];
    struct leaderless_message message = {
        .kind = LEADERLESS_MSG_ANSWER,
        .map_version = 1,
        .request = answer_to->request,
        .number = answer_to->number,
        .applied = node->shards[key % EQUALS_SHARDS].applied,
        .record = bytes_of(write->record, write->record_size),
    };
    uint8_t head[LEADERLESS_RECORD_HEAD_MAX];
    if (!with_value && version_exists(&write->version)) {
        const struct leaderless_record record = {.version = write->version, .is_head = true};
        struct writer w = writer_of(head, sizeof head);
        leaderless_record_encode(&record, &w);
        message.record = bytes_of(head, writer_size(&w));
    }
    equals_send(equals, from, answer_to->node, key % EQUALS_SHARDS, &message);
}

static void take_ask(struct equals *equals,
                     const struct equals_packet *packet,
                     const struct leaderless_message *message)
{
    struct equals_node *node = &equals->nodes[packet->to];
    const struct equals_return answer_to = {packet->from, message->request, message->number};
    hlc_time time = 0;
    if (message->record.size > 0) {
        const struct equals_record record = {.kind = EQUALS_RECORD_REPAIR,
                                             .write = write_of(equals, message->record),
                                             .answer_to = answer_to};
        time = leaderless_record_dot(message->record).hlc;
        if (origin_clock_take(&node->clock, equals_wall(equals, node), time)) {
            equals_log(equals, node->id, &record);
        }
        return;
    }
    /* Nothing is written here up to now: who asks may depend on that. */
    if (origin_clock_stamp(&node->clock, equals_wall(equals, node), 0, &time) == 0) {
        leaderless_heartbeat(&node->shards[packet->shard], time);
    }
    equals_answer(equals, packet->to, message->key.data[0], message->asks, &answer_to);
}

static void take_answer(struct equals *equals,
                        const struct equals_packet *packet,
                        const struct leaderless_message *message)
{
    struct equals_client *client = equals_client_of(equals, packet->to, message->request);
    if (client == NULL) {
        return;
    }
    struct leaderless_record record = {.is_head = true};
    if (message->record.size > 0) {
        EQUALS_CHECK(equals, leaderless_record_decode(message->record, &record) == 0,
                     "a record is malformed");
    }
    if (client->is_write) {
        const struct query_answer past = {packet->from, message->map_version, &message->applied,
                                          record.version.dot.hlc};
        query_phase_answered(&client->before, &past);
        return;
    }
    const struct read_answer answer = {
        .node = packet->from,
        .number = message->number,
        .map_version = message->map_version,
        .applied = &message->applied,
        .version = record.version,
        .has_value = !record.is_head,
    };
    read_round_answered(&client->read, &answer);
}

/* ---- delivery ---- */

static void take(struct equals *equals,
                 const struct equals_packet *packet,
                 const struct leaderless_message *message,
                 struct origin_operation *operations)
{
    struct stable *stable = &equals->nodes[packet->to].stable;
    const struct stable_report report = {packet->from, message->map_version, message->low};
    switch (message->kind) {
    case LEADERLESS_MSG_RANGE: take_stretch(equals, packet, &message->range, operations); return;
    case LEADERLESS_MSG_REPORT: take_report(equals, packet, message); return;
    case LEADERLESS_MSG_STABLE:
        stable_reported(stable, &report);
        stable_adopt(stable, message->stable);
        return;
    case LEADERLESS_MSG_CONFIRM: take_confirm(equals, packet, message); return;
    case LEADERLESS_MSG_CONFIRMED: take_confirmed(equals, packet, message); return;
    case LEADERLESS_MSG_ASK: take_ask(equals, packet, message); return;
    case LEADERLESS_MSG_ANSWER: take_answer(equals, packet, message); return;
    case LEADERLESS_MSG_GONE:
    case LEADERLESS_MSG_FETCH:
    case LEADERLESS_MSG_STATE: EQUALS_CHECK(equals, false, "nobody is that far behind"); return;
    case LEADERLESS_MSG_COMPARE:
    case LEADERLESS_MSG_COMPARED: EQUALS_CHECK(equals, false, "nobody compares"); return;
    case LEADERLESS_MSG_APPLIED: EQUALS_CHECK(equals, false, "nobody asks for receipts"); return;
    case LEADERLESS_MSG_DIGESTS:
    case LEADERLESS_MSG_VERDICTS: EQUALS_CHECK(equals, false, "every read is a full one"); return;
    }
}

void equals_deliver(struct equals *equals, size_t place)
{
    static struct equals_packet packet;
    copy(&packet, &equals->packets[place]);
    equals_drop(equals, place);
    if (!equals->nodes[packet.to].is_up || equals->cut[packet.from][packet.to]) {
        return;
    }
    struct leaderless_message message;
    struct origin_operation operations[OPERATIONS_MAX];
    EQUALS_CHECK(equals,
                 leaderless_message_decode(bytes_of(packet.bytes, packet.size), &message,
                                           operations, OPERATIONS_MAX) == 0,
                 "a message is malformed");
    take(equals, &packet, &message, operations);
}
