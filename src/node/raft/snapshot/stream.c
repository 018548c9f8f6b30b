#include "node/raft/snapshot/stream.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "core/raft/history.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/resend.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/private.h"

#define ASK_MS 300
/* Pause after the link has refused a chunk. */
#define LINK_FULL_MS 10
/* Up to this many chunks are read to measure the size even if there is an estimate, which is poor
 * for few rows. */
#define MEASURED_COUNT 4

#define WINDOW_COUNT_MIN 4
#define WINDOW_COUNT_MAX 512
#define WINDOW_SIZE_MIN  ((uint64_t)512 * 1024)

/* Group 0's window is small, because it shares the control channel with heartbeats. */
#define CONTROL_WINDOW_SIZE     ((uint64_t)64 * 1024)
#define CONTROL_FLIGHT_SIZE_MAX ((uint64_t)96 * 1024)

static bool prefers_control(const struct snapshot_stream *stream)
{
    return stream->header.group == CLUSTER_GROUP_ROOT &&
           link_channels_are_separate(stream->replica->ctx);
}

/* A chunk of group 0 with a large script uses the data channel. It fills the window, so no other
 * chunk overtakes it. */
static enum channel channel_of(const struct snapshot_stream *stream)
{
    const uint64_t flight_size = snapshot_source_head(&stream->source)->offset - stream->acked_size;
    return prefers_control(stream) && flight_size <= CONTROL_FLIGHT_SIZE_MAX ? CHANNEL_CONTROL
                                                                             : CHANNEL_DATA;
}

static bool send_data(struct links *links,
                      node_id to,
                      enum channel channel,
                      const struct snapshot_data *data)
{
    struct buf *out = links_send_begin_on(links, to, PEER_SNAPSHOT_DATA, channel);
    if (out != NULL) {
        snapshot_data_append(out, data);
        links_send_end(links, to);
    }
    return out != NULL;
}

static bool send_overtaking_chunk(struct links *links,
                                  node_id to,
                                  enum channel channel,
                                  const struct snapshot_data *data)
{
    const struct snapshot_chunk header = {
        .group = data->group,
        .term = data->term,
        .id = data->id,
        .index = data->index,
        .index_term = data->index_term,
        .sequence = data->sequence,
        .last = data->kind == SNAPSHOT_DATA_LAST,
        .checksum = data->checksum,
    };
    struct buf *out = links_send_begin_on(links, to, PEER_SNAPSHOT_CHUNK, channel);
    if (out == NULL) {
        return false;
    }
    struct writer w =
        writer_of(buf_reserve(out, SNAPSHOT_CHUNK_HEADER_SIZE), SNAPSHOT_CHUNK_HEADER_SIZE);
    snapshot_chunk_write(&w, &header);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    buf_append(out, data->packed);
    links_send_end(links, to);
    return true;
}

static struct snapshot_data offer_of(const struct snapshot_stream *stream)
{
    struct snapshot_data offer = stream->header;
    offer.sequence = snapshot_source_head(&stream->source)->sequence;
    offer.total = stream->source.total;
    offer.log_start = raft_history_start(&stream->replica->raft);
    return offer;
}

static void note_measured(struct snapshot_stream *stream)
{
    struct snapshot_source *source = &stream->source;
    const struct snapshot_source_position *head = snapshot_source_head(source);
    stream->progress_at_ms = stream->replica->ctx->now_ms;
    snapshot_source_forget(source, head->sequence, 0);
    if (!snapshot_source_is_at_end(source) &&
        (stream->is_exact || head->sequence < MEASURED_COUNT)) {
        return;
    }
    stream->is_exact = snapshot_source_is_at_end(source);
    if (stream->is_exact || head->offset > source->total) {
        source->total = head->offset;
    }
    const bool is_rewound = snapshot_source_rewind(source, 0);
    Q_CHECK(is_rewound);
    stream->phase = STREAM_OFFERING;
    stream->offered_at_ms = stream->progress_at_ms;
    stream->ask_at_ms = stream->progress_at_ms;
}

static void send_chunk(struct snapshot_stream *stream, const struct snapshot_data *chunk)
{
    struct links *links = stream->replica->groups->links;
    const uint64_t now_ms = stream->replica->ctx->now_ms;
    struct snapshot_source_position *after = snapshot_source_head(&stream->source);
    after->sent_at_ms = now_ms;
    after->flight_size = after->offset - stream->acked_size;
    if (stream->source.is_overtaking) {
        /* The timer resends a lost chunk. */
        (void)send_overtaking_chunk(links, stream->to, channel_of(stream), chunk);
    } else if (!send_data(links, stream->to, channel_of(stream), chunk)) {
        /* The link is full or down. The next reply opens the window again. */
        const bool is_rewound = snapshot_source_rewind(&stream->source, chunk->sequence);
        Q_CHECK(is_rewound);
        stream->room = 0;
        stream->link_full_until_ms = now_ms + LINK_FULL_MS;
        stream->ask_at_ms = now_ms + LINK_FULL_MS;
    }
}

/* Requests further chunks. If a very large chunk has overfilled the window, the next read waits,
 * which bounds the memory. */
static void read_ahead(struct snapshot_stream *stream)
{
    const struct pacer *pacer = stream->replica->ctx->pacer;
    const uint64_t flight_size = snapshot_source_head(&stream->source)->offset - stream->acked_size;
    if (stream->phase == STREAM_MEASURING || flight_size < stream->window_size + WINDOW_SIZE_MIN) {
        bulk_scan_set_urgency(stream->source.scan,
                              pacer_refill_urgency(pacer, stream->logged_at_start));
        snapshot_source_read_ahead(&stream->source);
    }
}

/* When the next chunk is to be sent; UINT64_MAX = not before a reply or a read. */
static uint64_t chunk_due_ms(const struct snapshot_stream *stream)
{
    const struct snapshot_source_position *head = snapshot_source_head(&stream->source);
    const uint64_t flight_size = head->offset - stream->acked_size;
    const uint64_t window_size =
        prefers_control(stream) ? CONTROL_WINDOW_SIZE : stream->window_size;
    const bool is_open = head->sequence - stream->header.acked < stream->window_count &&
                         flight_size < window_size && flight_size < stream->room;
    if (!snapshot_source_is_ready(&stream->source) ||
        wal_durable(stream->replica->ctx->wal) < stream->commit_ticket ||
        (stream->phase != STREAM_MEASURING && !is_open)) {
        return UINT64_MAX;
    }
    return max_u64(stream->link_full_until_ms, stream->replica->ctx->now_ms);
}

static bool go_back(struct snapshot_stream *stream, uint32_t sequence)
{
    if (!snapshot_source_rewind(&stream->source, sequence)) {
        return false;
    }
    stream->header.round++;
    stream->header.acked = sequence;
    stream->acked_size = snapshot_source_head(&stream->source)->offset;
    stream->window_count /= 2;
    stream->window_count += stream->window_count < WINDOW_COUNT_MIN ? WINDOW_COUNT_MIN / 2 : 0;
    return true;
}

static bool is_all_acked(const struct snapshot_stream *stream)
{
    return snapshot_source_is_at_end(&stream->source) &&
           stream->header.acked == snapshot_source_head(&stream->source)->sequence;
}

/* Rewinds an overtaking stream for retransmission. Once all chunks are acknowledged, the last one
 * is resent to ask whether the installation has ended. */
static void resend_overtaking(struct snapshot_stream *stream)
{
    const uint32_t first = stream->header.acked - is_all_acked(stream);
    const struct snapshot_source_position *after = snapshot_source_find(&stream->source, first + 1);
    if (after == NULL) {
        return;
    }
    if (resend_admit(stream->replica->groups->links, stream->to, after->sent_at_ms,
                     after->flight_size)) {
        const bool is_rewound = go_back(stream, first);
        Q_CHECK(is_rewound);
    } else {
        stream->ask_at_ms = stream->replica->ctx->now_ms + RESEND_POLL_MS;
    }
}

static void ask_for_ack(struct snapshot_stream *stream)
{
    stream->ask_at_ms = stream->replica->ctx->now_ms + ASK_MS;
    Q_MARK_IF(SNAPSHOT_SEND_ASKED_ON, is_all_acked(stream));
    snapshot_source_pause(&stream->source);
    if (stream->source.is_overtaking) {
        resend_overtaking(stream);
    } else {
        const struct snapshot_data offer = offer_of(stream);
        (void)send_data(stream->replica->groups->links, stream->to, channel_of(stream),
                        &offer); /* Retried later. */
    }
}

/* The chunk's delivery rate times the shortest round trip is the link's bandwidth-delay product. A
 * window of twice that keeps the link full and can double each round trip, without a long queue. */
static void adapt_window(struct snapshot_stream *stream,
                         const struct snapshot_source_position *after)
{
    const uint64_t took_ms = stream->replica->ctx->now_ms - after->sent_at_ms + 1;
    const uint32_t count = stream->window_count + after->sequence - stream->header.acked;
    stream->round_trip_ms = took_ms < stream->round_trip_ms ? took_ms : stream->round_trip_ms;
    stream->window_size =
        WINDOW_SIZE_MIN + 2 * after->flight_size * stream->round_trip_ms / took_ms;
    stream->window_count = count < WINDOW_COUNT_MAX ? count : WINDOW_COUNT_MAX;
}

static void advance_window(struct snapshot_stream *stream, const struct snapshot_reply *reply)
{
    struct snapshot_source *source = &stream->source;
    /* Late chunks from before a rewind may have taken the receiver beyond the sender's position. */
    const struct snapshot_source_position *head = snapshot_source_head(source);
    const uint32_t next = reply->next < head->sequence ? reply->next : head->sequence;
    if (next <= stream->header.acked) {
        Q_MARK(SNAPSHOT_ACK_REPEATED);
        return;
    }
    Q_MARK_IF(SNAPSHOT_SEND_LONG, next > WINDOW_COUNT_MIN);
    const struct snapshot_source_position *after = snapshot_source_find(source, next);
    Q_CHECK(after != NULL);
    if (!source->is_overtaking) {
        adapt_window(stream, after);
    }
    stream->header.acked = next;
    stream->acked_size = after->offset;
    stream->progress_at_ms = stream->replica->ctx->now_ms;
    stream->ask_at_ms = stream->progress_at_ms + ASK_MS;
    snapshot_source_forget(source, next - 1,
                           reply->durable); /* resend_overtaking may need the last chunk. */
}

static void start_sending(struct snapshot_stream *stream)
{
    stream->phase = STREAM_SENDING;
    log_event(LOG_INFO, "snapshot_send", "group=%u to=%u index=%llu bytes=%llu",
              stream->header.group, stream->to, (unsigned long long)stream->header.index,
              (unsigned long long)stream->source.total);
}

void snapshot_stream_init(struct snapshot_stream *stream,
                          struct replica *replica,
                          node_id to,
                          raft_term index_term,
                          uint64_t estimate,
                          bool is_overtaking)
{
    const struct node_context *ctx = replica->ctx;
    *stream = (struct snapshot_stream){
        .replica = replica,
        .to = to,
        .header = {.group = replica->group,
                   .id = ++replica->groups->last_stream_id,
                   .term = replica->raft.hard.term,
                   .index = replica->raft.applied_index,
                   .index_term = index_term},
        .window_count = WINDOW_COUNT_MIN,
        .window_size = WINDOW_SIZE_MIN,
        .logged_at_start = wal_appended(ctx->wal),
        .ask_at_ms = UINT64_MAX,
        .progress_at_ms = ctx->now_ms,
    };
    if (archive_holds_index(replica->groups, replica->group) < stream->header.index) {
        /* The receiver never gets the entries that the snapshot replaces, so the archive may depend
         * on this replica for them. It serves only what it knows to be committed, and no leader
         * tells it again if it is removed while it is down. */
        stream->commit_ticket = replica_save_state(replica, replica->raft.saved_hard);
    }
    snapshot_source_init(&stream->source, ctx, replica->group, is_overtaking);
    stream->source.total = estimate;
    stream->source.tally = key_tally_begin(&replica->machine);
    stream->is_exact = estimate == 0 && !is_overtaking;
    if (is_overtaking) {
        stream->window_size = UINT32_MAX;
        stream->room = UINT32_MAX;
        stream->ask_at_ms = ctx->now_ms + ASK_MS;
        start_sending(stream);
    }
    read_ahead(stream);
}

void snapshot_stream_deinit(struct snapshot_stream *stream)
{
    snapshot_source_deinit(&stream->source);
}

int snapshot_stream_tick(struct snapshot_stream *stream)
{
    const uint64_t now_ms = stream->replica->ctx->now_ms;
    if (stream->source.err != Q_OK) {
        return stream->source.err;
    }
    while (chunk_due_ms(stream) == now_ms) {
        struct snapshot_data chunk = offer_of(stream);
        snapshot_source_next(&stream->source, &chunk);
        if (stream->phase == STREAM_MEASURING) {
            note_measured(stream);
        } else {
            send_chunk(stream, &chunk);
        }
    }
    if (now_ms >= stream->ask_at_ms) {
        ask_for_ack(stream);
    }
    read_ahead(stream);
    return Q_OK;
}

uint64_t snapshot_stream_deadline(const struct snapshot_stream *stream)
{
    const uint64_t chunk_at_ms = chunk_due_ms(stream);
    return chunk_at_ms < stream->ask_at_ms ? chunk_at_ms : stream->ask_at_ms;
}

bool snapshot_stream_acknowledged(struct snapshot_stream *stream,
                                  const struct snapshot_reply *reply)
{
    if (stream->phase == STREAM_MEASURING || reply->round != stream->header.round) {
        return true;
    }
    if (stream->phase == STREAM_OFFERING) {
        stream->round_trip_ms = stream->replica->ctx->now_ms - stream->offered_at_ms + 1;
        start_sending(stream);
    }
    stream->room = reply->room;
    if (reply->kind == SNAPSHOT_REPLY_RESTARTED) {
        Q_MARK(SNAPSHOT_SEND_RESUMED);
        return go_back(stream, reply->next);
    }
    advance_window(stream, reply);
    Q_MARK_IF(SNAPSHOT_SEND_RESENT, reply->kind == SNAPSHOT_REPLY_GAP);
    return reply->kind != SNAPSHOT_REPLY_GAP || go_back(stream, stream->header.acked);
}

struct snapshot_transfer snapshot_stream_transfer(const struct snapshot_stream *stream)
{
    return (struct snapshot_transfer){
        .group = stream->header.group,
        .from = stream->replica->ctx->self,
        .to = stream->to,
        .phase = is_all_acked(stream) ? SNAPSHOT_PHASE_INSTALLING : SNAPSHOT_PHASE_COPYING,
        .index = stream->header.index,
        .bytes_done = stream->acked_size,
        .bytes_total = stream->source.total,
    };
}

void snapshot_stream_cancel(struct links *links, node_id to, group_id group, uint64_t id)
{
    const struct snapshot_data cancel = {.kind = SNAPSHOT_DATA_CANCEL, .group = group, .id = id};
    /* If this is lost, the receiver asks again when another stream is waiting. */
    (void)send_data(links, to, CHANNEL_DATA, &cancel);
}
