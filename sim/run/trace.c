#include "sim/run/trace.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "node/links/peer_message.h"
#include "node/raft/snapshot/message.h"
#include "node/router/request/request_times.h"
#include "sim/world/world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

/* ---- describing messages ---- */

static const char *raft_name(enum raft_message_kind kind)
{
    static const char *const NAMES[] = {
        [RAFT_MSG_PRE_VOTE] = "pre-vote",
        [RAFT_MSG_PRE_VOTE_REPLY] = "pre-vote reply",
        [RAFT_MSG_VOTE] = "vote",
        [RAFT_MSG_VOTE_REPLY] = "vote reply",
        [RAFT_MSG_APPEND] = "append",
        [RAFT_MSG_APPEND_REPLY] = "append reply",
        [RAFT_MSG_HEARTBEAT] = "heartbeat",
        [RAFT_MSG_HEARTBEAT_REPLY] = "heartbeat reply",
        [RAFT_MSG_TIMEOUT_NOW] = "hand-over: stand for election now",
    };
    const size_t number = (size_t)kind;
    const bool is_known = number < sizeof NAMES / sizeof NAMES[0] && NAMES[number] != NULL;
    return is_known ? NAMES[number] : "message of an unknown kind";
}

static void describe_request(const struct raft_message *m, struct buf *out)
{
    if (m->kind == RAFT_MSG_PRE_VOTE || m->kind == RAFT_MSG_VOTE) {
        buf_append_format(out, " log ends at %" PRIu64 "/%" PRIu64 "%s", m->prev_index,
                          m->prev_term, m->forced ? ", told to by the leader" : "");
    } else if (m->kind == RAFT_MSG_APPEND) {
        buf_append_format(out, " prev %" PRIu64 "/%" PRIu64 " entries %u commit %" PRIu64,
                          m->prev_index, m->prev_term, m->entry_count, m->commit);
    } else if (m->kind == RAFT_MSG_HEARTBEAT) {
        buf_append_format(out, " commit %" PRIu64 " (leader's %" PRIu64 ")", m->commit, m->index);
    }
}

static void describe_reply(const struct raft_message *m, struct buf *out)
{
    if (m->kind == RAFT_MSG_PRE_VOTE_REPLY || m->kind == RAFT_MSG_VOTE_REPLY) {
        buf_append_text(out, m->reject ? " no" : " yes");
    } else if (m->kind == RAFT_MSG_APPEND_REPLY && m->reject) {
        buf_append_format(out, " refused after %" PRIu64 ", try %" PRIu64 "/%" PRIu64, m->index,
                          m->hint_index, m->hint_term);
    } else if (m->kind == RAFT_MSG_APPEND_REPLY) {
        buf_append_format(out, " has up to %" PRIu64, m->index);
    } else if (m->kind == RAFT_MSG_HEARTBEAT_REPLY && m->reject) {
        buf_append_text(out, " no");
    }
}

static void describe_part(struct bytes body, struct buf *out)
{
    const size_t count = raft_message_entry_count(body);
    struct raft_entry *entries = heap_alloc_raw((count + 1) * sizeof *entries);
    struct raft_message m;
    if (raft_message_decode(body, &m, entries, count) != Q_OK) {
        buf_append_text(out, "malformed message of Raft");
    } else {
        buf_append_format(out, "%s term %" PRIu64, raft_name(m.kind), m.term);
        describe_request(&m, out);
        describe_reply(&m, out);
        if (m.context != 0) {
            buf_append_format(out, " read round %" PRIu64, m.context);
        }
    }
    heap_free(entries);
}

static void describe_raft(struct reader *r,
                          enum peer_message_type type,
                          bool names_groups,
                          struct buf *out)
{
    group_id group = 0;
    struct bytes message;
    bool is_first = true;
    while (peer_raft_next(r, type, &group, &message)) {
        buf_append_text(out, is_first ? "" : " + ");
        if (names_groups) {
            buf_append_format(out, "group %u ", group);
        }
        describe_part(message, out);
        is_first = false;
    }
    if (r->failed || is_first) {
        buf_append_text(out, "malformed message of Raft");
    }
}

static void describe_forward(struct reader *r, struct buf *out)
{
    const uint64_t id = read_u64(r);
    const uint32_t left_ms = read_u32(r);
    const group_id group = read_u32(r);
    buf_append_format(out, "forwards request %" PRIu64 " of %zu bytes to group %u, %u ms left", id,
                      reader_left(r), group, left_ms);
}

static void describe_forward_reply(struct reader *r, struct buf *out)
{
    static const char *const STATES[] = {"done", "not done, ask elsewhere", "refused"};
    const uint64_t id = read_u64(r);
    uint8_t status = read_u8(r);
    while (status == FORWARD_HEAVIEST || status == FORWARD_TIMED) {
        (void)read_bytes(r, sizeof(uint32_t) * (status == FORWARD_TIMED ? TIME_CAUSE_COUNT : 1));
        status = read_u8(r);
    }
    buf_append_format(out, "answers request %" PRIu64 ": %s, %zu bytes", id,
                      status < sizeof STATES / sizeof STATES[0] ? STATES[status] : "?",
                      reader_left(r));
}

static void describe_chunk(struct reader *r, struct buf *out)
{
    struct snapshot_chunk chunk;
    snapshot_chunk_read(r, &chunk);
    buf_append_format(out,
                      "snapshot %" PRIu64 " part %u%s term %" PRIu64 " up to %" PRIu64 "/%" PRIu64
                      ", %zu bytes",
                      chunk.id, chunk.sequence, chunk.last ? ", the last," : "", chunk.term,
                      chunk.index, chunk.index_term, chunk.data.size);
}

static void describe_snapshot_data(struct reader *r, struct buf *out)
{
    static const char *const KINDS[] = {"offer at", "chunk", "part ends with", "last chunk",
                                        "cancelled"};
    struct snapshot_data data;
    if (snapshot_data_read(r, &data)) {
        buf_append_format(
            out, "snapshot %" PRIu64 " of group %u up to %" PRIu64 ": %s %u, round %u, %zu bytes",
            data.id, data.group, data.index, KINDS[data.kind], data.sequence, data.round,
            data.packed.size);
    }
}

static void describe_snapshot_reply(struct reader *r, struct buf *out)
{
    static const char *const KINDS[] = {"continue",  "gap",  "restarted",
                                        "installed", "busy", "refused"};
    struct snapshot_reply reply;
    if (snapshot_reply_read(r, &reply)) {
        buf_append_format(out, "snapshot %" PRIu64 " reply: %s, next %u, durable %u, round %u",
                          reply.id, KINDS[reply.kind], reply.next, reply.durable, reply.round);
    }
}

static void describe_ack(struct reader *r, struct buf *out)
{
    struct snapshot_ack ack;
    snapshot_ack_read(r, &ack);
    buf_append_format(out, "snapshot %" PRIu64 " reply: ", ack.id);
    if (!r->failed && ack.status == SNAPSHOT_CONTINUE) {
        buf_append_format(out, "send part %u", ack.next_sequence);
    } else {
        static const char *const STATES[] = {[SNAPSHOT_INSTALLED] = "installed",
                                             [SNAPSHOT_REFUSED] = "refused",
                                             [SNAPSHOT_BUSY] = "busy with another group"};
        buf_append_text(out, r->failed ? "?" : STATES[ack.status]);
    }
}

static void describe_rows(struct reader *r, struct buf *out)
{
    struct rollback_row row;
    while (rollback_row_read(r, &row)) {
        buf_append_format(out, ", group %u term %" PRIu64 ", log to %" PRIu64, row.group, row.term,
                          row.index);
    }
}

static void describe_question(struct reader *r, struct buf *out)
{
    buf_append_text(out, "what do you know of me? I hold");
    describe_rows(r, out);
}

static void describe_answer(struct reader *r, struct buf *out)
{
    struct rollback_answer answer;
    rollback_answer_read(r, &answer);
    buf_append_format(out, "I know of your start %" PRIu64, incarnation_count(answer.incarnation));
    describe_rows(r, out);
}

static void describe_checksum(struct reader *r, struct buf *out)
{
    struct checksum_report report;
    checksum_report_read(r, &report);
    buf_append_format(out, "entry %" PRIu64 " of term %" PRIu64 " gives checksum %016" PRIx64,
                      report.index, report.term, report.hash);
}

static void describe_rebuild(struct reader *r, struct buf *out)
{
    struct rebuild_request request;
    rebuild_request_read(r, &request);
    buf_append_format(out, "give me a state later than entry %" PRIu64 ", mine is wrong",
                      request.applied);
}

static void describe_verdict(struct reader *r, struct buf *out)
{
    static const char *const WORDS[] = {"is right", "is wrong", "says nothing"};
    struct checksum_verdict verdict;
    checksum_verdict_read(r, &verdict);
    if (!r->failed) {
        buf_append_format(out, "your checksum of entry %" PRIu64 " %s", verdict.index,
                          WORDS[verdict.status]);
    }
}

void trace_describe(struct bytes body, bool names_groups, struct buf *out)
{
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    if (r.failed) {
        buf_append_format(out, "malformed message, %zu bytes", body.size);
    } else if (header.type == PEER_RAFT || header.type == PEER_RAFT_BATCH) {
        describe_raft(&r, header.type, names_groups, out);
    } else if (header.type == PEER_FORWARD || header.type == PEER_FORWARD_ORDERED) {
        describe_forward(&r, out);
    } else if (header.type == PEER_FORWARD_REPLY) {
        describe_forward_reply(&r, out);
    } else if (header.type == PEER_SNAPSHOT_CHUNK) {
        describe_chunk(&r, out);
    } else if (header.type == PEER_SNAPSHOT_DATA) {
        describe_snapshot_data(&r, out);
    } else if (header.type == PEER_SNAPSHOT_REPLY) {
        describe_snapshot_reply(&r, out);
    } else if (header.type == PEER_SNAPSHOT_ACK) {
        describe_ack(&r, out);
    } else if (header.type == PEER_RESUME) {
        describe_question(&r, out);
    } else if (header.type == PEER_RESUME_ANSWER) {
        describe_answer(&r, out);
    } else if (header.type == PEER_CHECKSUM) {
        describe_checksum(&r, out);
    } else if (header.type == PEER_CHECKSUM_VERDICT) {
        describe_verdict(&r, out);
    } else if (header.type == PEER_REBUILD) {
        describe_rebuild(&r, out);
    } else if (header.type == PEER_ABOUT) {
        buf_append_text(out, "addresses for clients");
    } else if (header.type == PEER_LEADERLESS) {
        trace_copies(&r, out);
    } else if (header.type == PEER_HELLO) {
        buf_append_text(out, "hello");
    } else {
        buf_append_format(out, "message of type %d, %zu bytes", (int)header.type, body.size);
    }
}

/* ---- the map ---- */

static void append_members(struct buf *out, const char *what, const struct cluster_members *members)
{
    buf_append_text(out, what);
    for (size_t i = 0; i < members->count; i++) {
        buf_append_format(out, "%s%u", i == 0 ? " " : ",", members->nodes[i]);
    }
}

void trace_moves(const struct cluster_map *map, struct buf *out)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (cluster_shard_is_moving(&map->shards[i])) {
            buf_append_format(out, "; shard %u moves from", map->shards[i].group);
            append_members(out, "", &map->shards[i].replicas);
            append_members(out, " to", &map->shards[i].target);
            append_members(out, ", left", &map->shards[i].abandoned);
        }
    }
}

/* ---- lines ---- */

static void print_time(uint64_t at_us)
{
    (void)printf("%12.3f ", (double)at_us / 1000.0);
}

void world_trace(const struct world *world, const char *format, ...)
{
    if (!world->options.verbose) {
        return;
    }
    print_time(world->now_us);
    va_list arguments;
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    (void)printf("\n");
}

void trace_message(const struct world *world,
                   node_id at,
                   const char *arrow,
                   node_id other,
                   struct bytes body,
                   const char *note)
{
    if (!world->options.verbose) {
        return;
    }
    struct buf text = {0};
    trace_describe(body, world->group_end > GROUP_FIRST + 1, &text);
    const struct bytes said = buf_bytes(&text);
    world_trace(world, "node %u %s %u: %.*s%s", at, arrow, other, (int)said.size,
                (const char *)said.data, note);
    buf_deinit(&text);
}

/* ---- lasting conditions ---- */

/* Returns when the first link from the node delivers again; 0 if one delivers now. */
static uint64_t clogged_until(const struct world *world, node_id id)
{
    uint64_t until_us = UINT64_MAX;
    for (node_id peer = 1; peer <= world->options.node_count; peer++) {
        const uint64_t at_us = network_clogged_until(&world->network, id, peer);
        if (peer != id && at_us < until_us) {
            until_us = at_us;
        }
    }
    return until_us == UINT64_MAX || until_us <= world->now_us ? 0 : until_us;
}

static void end_by_time(const struct world *world, uint64_t *until_us, node_id id, const char *what)
{
    if (*until_us != 0 && *until_us <= world->now_us) {
        print_time(*until_us);
        (void)printf("node %u: %s\n", id, what);
        *until_us = 0;
    }
}

static const char PAUSE_ENDS[] = "goes on after standing still";
static const char SLOW_ENDS[] = "its disk is as fast as before";
static const char CLOG_ENDS[] = "its links deliver again";

void trace_ends(struct world *world)
{
    if (!world->options.verbose) {
        return;
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct trace_host *said = &world->trace.hosts[id];
        end_by_time(world, &said->paused_until_us, id, PAUSE_ENDS);
        end_by_time(world, &said->slow_until_us, id, SLOW_ENDS);
        end_by_time(world, &said->clogged_until_us, id, CLOG_ENDS);
    }
}

/* Prints the start of a condition that lasts until a given time, and its end if that comes
 * early. */
static void print_span(const struct world *world,
                       uint64_t *said_us,
                       uint64_t until_us,
                       node_id id,
                       const char *begins,
                       const char *ends)
{
    if (until_us == *said_us) {
        return;
    }
    if (until_us > 0) {
        world_trace(world, "node %u: %s until %.3f", id, begins, (double)until_us / 1000.0);
    } else {
        world_trace(world, "node %u: %s", id, ends);
    }
    *said_us = until_us;
}

/* Prints a change of a condition that is on or off. */
static void print_flag(const struct world *world,
                       bool *said,
                       bool is_on,
                       node_id id,
                       const char *begins,
                       const char *ends)
{
    if (is_on != *said) {
        world_trace(world, "node %u: %s", id, is_on ? begins : ends);
        *said = is_on;
    }
}

static void print_disk(const struct world *world, const struct host *host, struct trace_host *said)
{
    const struct disk_faults *faults = disk_faults(host->disk);
    print_flag(world, &said->is_full, faults->full, host->id, "its disk is full",
               "its disk has space again");
    print_flag(world, &said->sync_fails, faults->sync_fails, host->id, "its next sync will fail",
               "no sync will fail any more");
    print_flag(world, &said->write_fails, faults->write_fails, host->id, "its next write will fail",
               "no write will fail any more");
    print_flag(world, &said->read_fails, faults->reads != READ_WORKS, host->id, "a read will fail",
               "no read will fail any more");
}

static void print_host(const struct world *world, const struct host *host, struct trace_host *said)
{
    const uint64_t now_us = world->now_us;
    const uint64_t slow_until_us = host->slow_until_us > now_us ? host->slow_until_us : 0;
    /* A starved node pauses constantly, which its fault has already traced once. */
    const bool pauses = host_is_paused(host) && host->starved_until_us <= now_us;
    print_span(world, &said->paused_until_us, pauses ? host->paused_until_us : 0, host->id,
               "stands still", PAUSE_ENDS);
    print_span(world, &said->slow_until_us, slow_until_us, host->id, "its disk is slow", SLOW_ENDS);
    print_span(world, &said->clogged_until_us, clogged_until(world, host->id), host->id,
               "its links hold everything back", CLOG_ENDS);
    print_disk(world, host, said);
    const int64_t wall_offset_ms = host->clock.wall_offset_ms + host->clock.wall_hour_ms;
    if (said->is_known && wall_offset_ms != said->wall_offset_ms) {
        world_trace(world, "node %u: its wall clock jumps by %lld ms", host->id,
                    (long long)(wall_offset_ms - said->wall_offset_ms));
    }
    said->wall_offset_ms = wall_offset_ms;
    said->is_known = true;
}

void trace_changes(struct world *world)
{
    if (!world->options.verbose) {
        return;
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        print_host(world, &world->hosts[id], &world->trace.hosts[id]);
        for (node_id to = 1; to <= world->options.node_count; to++) {
            bool *said = &world->trace.is_connected[id][to];
            if (to != id && network_is_connected(&world->network, id, to) != *said) {
                *said = !*said;
                world_trace(world, "connection of node %u to %u is %s", id, to,
                            *said ? "made" : "gone");
            }
        }
    }
}
