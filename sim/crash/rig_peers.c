#include "sim/crash/rig_peers.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/version.h"
#include "node/links/peer_message.h"
#include "node/raft/snapshot/message.h"

#include <stdio.h>

void rig_post(struct rig *rig, node_id from, node_id to, struct bytes body)
{
    struct letter *letter = heap_alloc_raw(sizeof *letter + body.size);
    *letter = (struct letter){.from = from, .to = to, .size = body.size};
    memcpy(letter->body, body.data, body.size);
    const bool is_held = rig->holds_mail && to == RIG_SELF;
    list_append(is_held ? &rig->held_mail : &rig->mail, &letter->link);
}

/* `addressee` is the only incarnation of the node that may accept the message; 0 = any. */
static void begin_body(struct buf *out,
                       enum peer_message_type type,
                       uint64_t incarnation,
                       uint64_t addressee)
{
    const struct peer_header header = {.type = type,
                                       .from_incarnation = incarnation,
                                       .to_incarnation = addressee,
                                       .cluster_version =
                                           type == PEER_HELLO ? 0 : CLUSTER_VERSION_MAX};
    struct writer w = writer_of(buf_reserve(out, PEER_HEADER_SIZE), PEER_HEADER_SIZE);
    peer_header_write(&w, &header);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

static void send_hello(struct rig *rig, node_id from, node_id to, bool asks)
{
    struct buf body = {.start = 0};
    begin_body(&body, PEER_HELLO, rig->peers[from].incarnation, 0);
    struct writer w = writer_of(buf_reserve(&body, BOOT_HELLO_SIZE_MAX), BOOT_HELLO_SIZE_MAX);
    boot_write_hello(&rig->peers[from].boot, asks, &w);
    Q_CHECK(!w.failed);
    buf_added(&body, writer_size(&w));
    rig_post(rig, from, to, buf_bytes(&body));
    buf_deinit(&body);
}

static void note_map(struct rig *rig, node_id peer)
{
    for (size_t i = 0; i < rig->options.group_count; i++) {
        ledger_peer_has_map(&rig->groups[i].ledger, peer, rig_at(rig));
    }
}

static void do_boot_effects(struct rig *rig,
                            node_id self,
                            node_id from,
                            const struct boot_effects *effects)
{
    struct boot *boot = &rig->peers[self].boot;
    if (effects->store_map) {
        boot_map_stored(boot);
        note_map(rig, self);
    }
    for (size_t i = 0; i < effects->send_count; i++) {
        send_hello(rig, self, effects->send[i], true);
    }
    if (effects->reply) {
        send_hello(rig, self, from, false);
    }
}

void rig_send(struct rig *rig, const struct raft_message *message, const struct raft_entry *entries)
{
    struct buf body = {.start = 0};
    begin_body(&body, PEER_RAFT, rig->peers[message->from].incarnation, 0);
    buf_append_uint(&body, rig_group_id(rig), 4);
    struct writer w = writer_of(buf_reserve(&body, RAFT_MESSAGE_SIZE_MAX), RAFT_MESSAGE_SIZE_MAX);
    raft_message_encode(message, &w);
    Q_CHECK(!w.failed);
    buf_added(&body, writer_size(&w));
    for (uint32_t i = 0; i < message->entry_count; i++) {
        w = writer_of(buf_reserve(&body, RAFT_ENTRY_HEADER_SIZE), RAFT_ENTRY_HEADER_SIZE);
        raft_entry_encode_header(&entries[i], &w);
        buf_added(&body, writer_size(&w));
        buf_append(&body, entries[i].payload);
    }
    rig_post(rig, message->from, message->to, buf_bytes(&body));
    buf_deinit(&body);
}

void rig_send_message(struct rig *rig, node_id from, enum peer_message_type type, struct bytes rest)
{
    struct buf body = {.start = 0};
    begin_body(&body, type, rig->peers[from].incarnation, 0);
    buf_append(&body, rest);
    rig_post(rig, from, RIG_SELF, buf_bytes(&body));
    buf_deinit(&body);
}

/* Answers an append as a follower would. The peer keeps no entries, only its log's end in
 * `held`. */
static struct raft_message answer_append(struct rig_held *held,
                                         const struct raft_message *message,
                                         const struct raft_entry *entries)
{
    struct raft_message reply = {.kind = RAFT_MSG_APPEND_REPLY};
    const raft_index last = message->prev_index + message->entry_count;
    if (message->prev_index > held->index) {
        reply.index = message->prev_index;
        reply.reject = true;
        reply.hint_index = held->index;
        reply.hint_term = held->term;
        return reply;
    }
    if (last > held->index) {
        held->index = last;
        held->term = entries[message->entry_count - 1].term;
    }
    reply.index = last;
    return reply;
}

static void peer_hears_raft(struct rig *rig, node_id self, struct bytes body)
{
    const size_t count = raft_message_entry_count(body);
    struct raft_entry *entries = heap_alloc_raw((count + 1) * sizeof *entries);
    struct raft_message message;
    const int err = raft_message_decode(body, &message, entries, count);
    Q_CHECK(err == Q_OK);
    struct raft_message reply = {.from = 0};
    switch (message.kind) {
    case RAFT_MSG_PRE_VOTE: reply.kind = RAFT_MSG_PRE_VOTE_REPLY; break;
    case RAFT_MSG_VOTE: reply.kind = RAFT_MSG_VOTE_REPLY; break;
    case RAFT_MSG_APPEND:
        reply = answer_append(&rig_group(rig)->held[self], &message, entries);
        break;
    case RAFT_MSG_HEARTBEAT: reply.kind = RAFT_MSG_HEARTBEAT_REPLY; break;
    case RAFT_MSG_APPEND_REPLY:
        rig_group(rig)->acked = message.reject ? rig_group(rig)->acked : message.index;
        break;
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_VOTE_REPLY:
    case RAFT_MSG_HEARTBEAT_REPLY:
    case RAFT_MSG_TIMEOUT_NOW: break;
    }
    heap_free(entries);
    if ((int)reply.kind != 0) {
        reply.from = self;
        reply.to = RIG_SELF;
        reply.term = message.term;
        reply.context = message.context;
        rig_send(rig, &reply, NULL);
    }
}

/* Acknowledges an offer or a chunk of a snapshot. The peer keeps no rows. */
static void peer_hears_snapshot(struct rig *rig, node_id self, struct reader *r)
{
    struct snapshot_data data;
    const bool is_valid = snapshot_data_read(r, &data);
    Q_CHECK(is_valid);
    if (data.kind == SNAPSHOT_DATA_CANCEL) {
        return;
    }
    const bool is_last = data.kind == SNAPSHOT_DATA_LAST;
    const struct snapshot_reply reply = {.kind = is_last ? SNAPSHOT_REPLY_INSTALLED
                                                         : SNAPSHOT_REPLY_CONTINUE,
                                         .group = data.group,
                                         .id = data.id,
                                         .round = data.round,
                                         .next = data.sequence + (data.kind != SNAPSHOT_DATA_OFFER),
                                         .room = UINT32_MAX,
                                         .index = data.index};
    if (is_last) {
        struct rig_held *held = &rig->groups[data.group - CRASH_GROUP].held[self];
        held->index = data.index;
        held->term = data.index_term;
    }
    struct buf body = {0};
    begin_body(&body, PEER_SNAPSHOT_REPLY, rig->peers[self].incarnation, rig->identity.incarnation);
    snapshot_reply_append(&body, &reply);
    rig_post(rig, self, RIG_SELF, buf_bytes(&body));
    buf_deinit(&body);
}

/* Answers a query for the peer's wall clock, without which a leader would hold back its writes. */
static void peer_tells_time(struct rig *rig, node_id self, struct reader *query)
{
    (void)read_u8(query);
    struct buf body = {0};
    begin_body(&body, PEER_CLOCK, rig->peers[self].incarnation, 0);
    buf_append_uint(&body, 1, 1); /* An answer, which repeats the asker's incarnation and time. */
    buf_append(&body, read_bytes(query, 16));
    buf_append_uint(&body, RIG_WALL_BASE_MS + rig->now_ms, 8);
    rig_post(rig, self, RIG_SELF, buf_bytes(&body));
    buf_deinit(&body);
}

/* Answers the node's rollback check as a production peer does. A valid crash state must never be
 * mistaken for an old copy of the disk. */
static void peer_testifies(struct rig *rig, node_id self, uint64_t asker)
{
    const struct peer_header header = {.type = PEER_RESUME_ANSWER,
                                       .from_incarnation = rig->peers[self].incarnation,
                                       .to_incarnation = asker,
                                       .cluster_version = CLUSTER_VERSION_MAX};
    uint8_t body[PEER_HEADER_SIZE + ROLLBACK_ANSWER_SIZE + CRASH_GROUPS_MAX * ROLLBACK_ROW_SIZE];
    struct writer w = writer_of(body, sizeof body);
    struct rollback_answer answer = {.asker = asker};
    struct high_water_mark said[CRASH_GROUPS_MAX];
    for (size_t i = 0; i < rig->options.group_count; i++) {
        said[i] = high_water_mark_for(&rig->groups[i].held[self].witness, asker);
        if (said[i].incarnation > answer.incarnation) {
            answer.incarnation = said[i].incarnation;
        }
    }
    peer_header_write(&w, &header);
    rollback_answer_write(&w, &answer);
    for (size_t i = 0; i < rig->options.group_count; i++) {
        const struct rollback_row row = {.group = CRASH_GROUP + (group_id)i,
                                         .term = said[i].promise.term,
                                         .index = said[i].promise.index};
        rollback_row_write(&w, &row);
    }
    Q_CHECK(!w.failed);
    rig_post(rig, self, RIG_SELF, bytes_of(body, writer_size(&w)));
}

static void peer_remembers(struct rig_held *held, uint64_t incarnation, struct bytes body)
{
    const size_t count = raft_message_entry_count(body);
    struct raft_entry *entries = heap_alloc_raw((count + 1) * sizeof *entries);
    struct raft_message message;
    struct high_water_promise promise;
    high_water_note_incarnation(&held->witness, incarnation);
    if (raft_message_decode(body, &message, entries, count) == Q_OK &&
        high_water_promise_of(&message, &promise)) {
        high_water_note_promise(&held->witness, promise);
    }
    heap_free(entries);
}

/* Handles each Raft message of a frame, with the message's group as the current one. */
static void peer_hears_parts(struct rig *rig,
                             node_id self,
                             const struct peer_header *header,
                             struct reader *r)
{
    const size_t current = rig->current;
    group_id group = 0;
    struct bytes message;
    while (peer_raft_next(r, header->type, &group, &message)) {
        rig->current = group - CRASH_GROUP;
        Q_CHECK(rig->current < rig->options.group_count);
        peer_remembers(&rig_group(rig)->held[self], header->from_incarnation, message);
        peer_hears_raft(rig, self, message);
    }
    rig->current = current;
}

void rig_peer_hears(struct rig *rig, const struct letter *letter)
{
    struct rig_peer *peer = &rig->peers[letter->to];
    struct reader r = reader_of(bytes_of(letter->body, letter->size));
    struct peer_header header;
    peer_header_read(&r, &header);
    Q_CHECK(!r.failed);
    struct boot_effects effects;
    if (peer->is_mute) {
        return;
    }
    if (header.type == PEER_HELLO) {
        if (boot_receive(&peer->boot, rig->now_ms, read_bytes(&r, reader_left(&r)), &effects) ==
            Q_OK) {
            do_boot_effects(rig, letter->to, letter->from, &effects);
        }
    } else if (header.type == PEER_RAFT || header.type == PEER_RAFT_BATCH) {
        peer_hears_parts(rig, letter->to, &header, &r);
    } else if (header.type == PEER_RESUME) {
        peer_testifies(rig, letter->to, header.from_incarnation);
    } else if (header.type == PEER_CLOCK) {
        peer_tells_time(rig, letter->to, &r);
    } else if (header.type == PEER_SNAPSHOT_DATA) {
        peer_hears_snapshot(rig, letter->to, &r);
    }
}

void rig_set_address(char out[NODE_ADDRESS_SIZE_MAX], node_id id)
{
    (void)snprintf(out, NODE_ADDRESS_SIZE_MAX, "10.0.0.%u:7482", id);
}

void rig_boot_peer(struct rig *rig, node_id id, const struct cluster_genesis *map)
{
    struct boot_config config = {
        .run = rig->options.seed * 100 + id,
        .nonce = cluster_nonce_new(rig->options.seed * 1000 + id + 1, CLUSTER_VERSION_MAX)};
    char text[NODE_ADDRESS_SIZE_MAX];
    for (node_id i = 1; i <= rig->options.node_count; i++) {
        rig_set_address(text, i);
        int err = cluster_address_set(&config.list.addresses[i - 1], bytes_of_text(text));
        Q_CHECK(err == Q_OK);
    }
    config.list.count = rig->options.node_count;
    config.list.shard_count = (uint16_t)rig->options.group_count;
    config.self = config.list.addresses[id - 1];
    if (map != NULL) {
        config.map = *map;
    }
    char error[256];
    const int err = boot_init(&rig->peers[id].boot, &config, rig->now_ms, error, sizeof error);
    Q_CHECK(err == Q_OK);
}

void rig_peer_knows(struct rig *rig, node_id peer, const struct cluster_genesis *map)
{
    rig_boot_peer(rig, peer, map);
    note_map(rig, peer);
}

void rig_tick_peers(struct rig *rig)
{
    for (node_id id = 2; id <= rig->options.node_count; id++) {
        struct boot *boot = &rig->peers[id].boot;
        if (!rig->peers[id].is_mute && boot_next_deadline(boot) <= rig->now_ms) {
            struct boot_effects effects;
            boot_tick(boot, rig->now_ms, &effects);
            do_boot_effects(rig, id, NODE_NONE, &effects);
        }
    }
}
