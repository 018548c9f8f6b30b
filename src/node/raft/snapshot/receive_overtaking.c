/* Receives the overtaking stream: a snapshot of group 0 that does not wait for its turn (send.c).
 * It is not compressed, cannot be resumed, and is staged in a file of its own, so it can arrive
 * while receive.c is busy with a shard.
 *
 *   chunks -> snapshots/incoming --(complete, synced, read back)--> rename snapshots/install
 *   install: delete the group's range, write its records in batches, META (applied index) last;
 *   flush; once the engine shows the index as persisted: reset the log, tell Raft, remove the file
 *
 * At startup, a file `snapshots/install` that is newer than the engine's applied index is verified,
 * and then installed again from its beginning. In an old data directory it may be of any group. The
 * file holds each chunk as a *piece*; docs/formats/storage.md has the format.
 */
#include "base/check.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/groups/disk_space.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/snapshot/snapshot_private.h"

#define DIRECTORY      "snapshots"
#define PATH_INCOMING  "snapshots/incoming"
#define PATH_INSTALL   "snapshots/install"
#define FILE_MAGIC     UINT64_C(0x33504e5355514f51)
#define FILE_HEADER    40 /* Magic, index, term, group, checksum of these. */
#define PIECE_HEADER   16 /* Size, is_last, checksum. */
#define BYTES_PER_TURN ((size_t)4 * 1024 * 1024)
/* A stream that is silent for this long, ten times the sender's retransmission interval, counts as
 * abandoned. */
#define PATIENCE_MS 3000

enum receive_phase {
    RECEIVE_CHUNKS,
    RECEIVE_VERIFY,  /* The file is complete, and is read back in slices. */
    RECEIVE_CLEAR,   /* The old rows are to be deleted. */
    RECEIVE_INSTALL, /* Writing records into the engine. */
    RECEIVE_META,    /* Only the applied index is missing. */
    RECEIVE_PERSIST  /* All written; waiting for the engine's flush. */
};

struct overtaking_receiver {
    struct replica *replica; /* Borrowed: the replica that gets the state; NULL at startup. */
    group_id group;
    enum receive_phase phase;
    node_id from;
    uint64_t from_incarnation;
    uint64_t id;
    raft_index index;
    raft_term index_term;
    uint32_t next_sequence;
    uint64_t checksum;      /* Checksum of the chunks so far, as the sender computes it. */
    uint64_t file_checksum; /* Checksum of the pieces written, or read, so far. */
    struct file *file;      /* Owned. */
    uint64_t file_size;     /* Set once the file is complete. */
    uint64_t offset;        /* Written so far; in INSTALL: read so far. */
    struct buf rest;        /* Owned: records read, not yet parsed. */
    struct buf meta;        /* Owned: the META record's value, written last. */
    uint64_t heard_at_ms;
};

static void close_file(struct node_context *ctx, struct overtaking_receiver *receiver)
{
    if (receiver->file != NULL) {
        ctx->files->close(ctx->files->context, receiver->file);
        receiver->file = NULL;
    }
}

static void receiver_free(struct node_context *ctx, struct overtaking_receiver *receiver)
{
    if (receiver == NULL) {
        return;
    }
    close_file(ctx, receiver);
    buf_deinit(&receiver->rest);
    buf_deinit(&receiver->meta);
    heap_free(receiver);
}

void overtaking_receive_stop(struct groups *groups)
{
    receiver_free(groups->ctx, groups->snapshots->overtaking);
    groups->snapshots->overtaking = NULL;
}

static struct snapshot_transfer transfer_of(const struct overtaking_receiver *receiver)
{
    return (struct snapshot_transfer){
        .group = receiver->group,
        .from = receiver->from,
        .to = receiver->replica->ctx->self,
        .phase =
            receiver->phase == RECEIVE_CHUNKS ? SNAPSHOT_PHASE_COPYING : SNAPSHOT_PHASE_INSTALLING,
        .index = receiver->index,
        .bytes_done = receiver->phase == RECEIVE_CHUNKS ? receiver->offset : receiver->file_size,
    };
}

static void discard_staged(struct groups *groups)
{
    overtaking_receive_stop(groups);
    (void)groups->ctx->files->remove(groups->ctx->files->context,
                                     PATH_INCOMING); /* Startup retries. */
}

void overtaking_receive_leave(const struct replica *replica)
{
    if (replica->groups->snapshots->overtaking != NULL &&
        replica->groups->snapshots->overtaking->replica == replica) {
        discard_staged(replica->groups);
    }
}

bool overtaking_receive_yields(struct groups *groups)
{
    const struct overtaking_receiver *receiver = groups->snapshots->overtaking;
    if (receiver != NULL && receiver->phase == RECEIVE_CHUNKS &&
        groups->ctx->now_ms >= receiver->heard_at_ms + PATIENCE_MS) {
        discard_staged(groups);
    }
    return groups->snapshots->overtaking == NULL;
}

static void send_ack(const struct replica *replica,
                     node_id to,
                     uint64_t id,
                     uint32_t next_sequence,
                     enum snapshot_status status)
{
    const struct snapshot_ack ack = {
        .group = replica->group, .id = id, .next_sequence = next_sequence, .status = status};
    uint8_t body[SNAPSHOT_ACK_SIZE];
    struct writer w = writer_of(body, sizeof body);
    snapshot_ack_write(&w, &ack);
    Q_CHECK(!w.failed);
    links_send(replica->groups->links, to, PEER_SNAPSHOT_ACK, bytes_of(body, writer_size(&w)));
}

/* Refuses the stream `id`, and discards what is staged. */
static void abort_stream(
    struct replica *replica, node_id from, uint64_t id, raft_index index, int err)
{
    const struct snapshot_transfer attempt = {
        .group = replica->group, .from = from, .to = replica->ctx->self, .index = index};
    (void)snapshot_note_refusal(replica->groups, &attempt, err); /* The ack cannot carry it. */
    send_ack(replica, from, id, 0, SNAPSHOT_REFUSED);
    discard_staged(replica->groups);
}

/* ---- installation ---- */

/* One engine batch: what was parsed of the file so far. */
struct install_batch {
    struct overlay overlay;
    size_t bytes;
};

/* Adds the records of a piece to the batch. A piece holds only whole records. */
static int parse_records(struct overtaking_receiver *receiver, struct install_batch *batch)
{
    struct storage_key meta;
    storage_key_meta(&meta, receiver->group);
    struct reader r = reader_of(buf_bytes(&receiver->rest));
    while (reader_left(&r) > 0) {
        struct storage_key key;
        struct bytes value;
        if (!snapshot_row_read(&r, receiver->group, &key, &value)) {
            return Q_ECORRUPT;
        }
        if (bytes_equal(storage_key_bytes(&key), storage_key_bytes(&meta))) {
            buf_clear(&receiver->meta);
            buf_append(&receiver->meta, value);
        } else {
            overlay_put(&batch->overlay, storage_key_bytes(&key), value);
            batch->bytes += key.size + value.size;
        }
    }
    buf_clear(&receiver->rest);
    return Q_OK;
}

/* Reads fewer than `size` bytes only at the end of the file. Any other short read is Q_EIO, which
 * may be transient, and must not be mistaken for a truncated file. */
static int read_file(struct node_context *ctx,
                     struct overtaking_receiver *receiver,
                     uint64_t offset,
                     uint8_t *out,
                     size_t size,
                     size_t *out_got)
{
    const struct files *files = ctx->files;
    const int err = files->read(files->context, receiver->file, offset, out, size, out_got);
    const bool is_short = *out_got < size && offset + *out_got < receiver->file_size;
    return err == Q_OK && is_short ? Q_EIO : err;
}

/* Reads the next piece of the file into `rest`, and sets *out_last if it is the last one. */
static int read_piece(struct node_context *ctx,
                      struct overtaking_receiver *receiver,
                      bool *out_last)
{
    uint8_t header[PIECE_HEADER];
    size_t got = 0;
    int err = read_file(ctx, receiver, receiver->offset, header, sizeof header, &got);
    if (err != Q_OK) {
        return err;
    }
    struct reader r = reader_of(bytes_of(header, got));
    const size_t size = read_u32(&r);
    const uint32_t is_last = read_u32(&r);
    const uint64_t checksum = read_u64(&r);
    if (r.failed || size > FRAME_SIZE_MAX || is_last > 1) {
        return Q_ECORRUPT;
    }
    const size_t before = buf_size(&receiver->rest); /* Bytes not yet parsed. */
    err = read_file(ctx, receiver, receiver->offset + sizeof header,
                    buf_reserve(&receiver->rest, size), size, &got);
    if (err != Q_OK) {
        return err;
    }
    buf_added(&receiver->rest, got);
    const struct bytes data = bytes_of(buf_bytes(&receiver->rest).data + before, got);
    receiver->file_checksum = hash_bytes_seeded(data, receiver->file_checksum + is_last);
    if (got < size || receiver->file_checksum != checksum) {
        return Q_ECORRUPT;
    }
    receiver->offset += sizeof header + size;
    *out_last = is_last == 1;
    return Q_OK;
}

/* Installs about `limit` bytes, and sets *out_done at the end of the file. */
static int install_some(struct node_context *ctx,
                        struct overtaking_receiver *receiver,
                        size_t limit,
                        bool *out_done)
{
    struct install_batch batch = {0};
    int err = Q_OK;
    *out_done = false;
    while (err == Q_OK && batch.bytes < limit && !*out_done) {
        err = read_piece(ctx, receiver, out_done);
        if (err == Q_OK) {
            err = parse_records(receiver, &batch);
        }
    }
    if (err == Q_OK && batch.overlay.operation_count > 0) {
        err = ctx->engine->ops->write(ctx->engine, batch.overlay.operations,
                                      batch.overlay.operation_count);
    }
    overlay_deinit(&batch.overlay);
    return err;
}

/* Writes the META record, which makes the new state valid. */
static int write_meta(struct node_context *ctx, struct overtaking_receiver *receiver)
{
    if (buf_size(&receiver->meta) == 0) {
        return Q_ECORRUPT;
    }
    struct storage_key key;
    storage_key_meta(&key, receiver->group);
    const struct engine_operation operation = {
        .kind = ENGINE_PUT,
        .key = storage_key_bytes(&key),
        .value = buf_bytes(&receiver->meta),
    };
    return ctx->engine->ops->write(ctx->engine, &operation, 1);
}

/* Writes the file's header, without its checksum. */
static void write_header(struct writer *w, const struct overtaking_receiver *receiver)
{
    write_u64(w, FILE_MAGIC);
    write_u64(w, receiver->index);
    write_u64(w, receiver->index_term);
    write_u64(w, receiver->group);
}

/* Moves to the first piece, whose checksum continues that of the header. */
static void rewind_file(struct overtaking_receiver *receiver)
{
    uint8_t header[FILE_HEADER];
    struct writer w = writer_of(header, sizeof header);
    write_header(&w, receiver);
    receiver->file_checksum = hash_bytes(bytes_of(header, writer_size(&w)));
    receiver->offset = FILE_HEADER;
}

static int read_header(struct node_context *ctx, struct overtaking_receiver *receiver)
{
    uint8_t header[FILE_HEADER];
    size_t got = 0;
    const int err = read_file(ctx, receiver, 0, header, sizeof header, &got);
    if (err != Q_OK) {
        return err;
    }
    struct reader r = reader_of(bytes_of(header, got));
    const uint64_t magic = read_u64(&r);
    receiver->index = read_u64(&r);
    receiver->index_term = read_u64(&r);
    const uint64_t group = read_u64(&r);
    receiver->group = (group_id)group;
    const uint64_t checksum = read_u64(&r);
    rewind_file(receiver);
    const bool is_ours = !r.failed && magic == FILE_MAGIC && group <= UINT32_MAX;
    return is_ours && checksum == receiver->file_checksum ? Q_OK : Q_ECORRUPT;
}

/* The bytes to read in one turn: a millisecond's worth of the background rate. */
static size_t slice_size(const struct node_context *ctx)
{
    const uint64_t rate = ctx->options.background_rate;
    return rate > 0 ? min_u64(rate / 1000 + 1, BYTES_PER_TURN) : BYTES_PER_TURN;
}

/* Verifies about `limit` more bytes of pieces, and sets *out_done at the end of the file. */
static int verify_some(struct node_context *ctx,
                       struct overtaking_receiver *receiver,
                       uint64_t limit,
                       bool *out_done)
{
    const uint64_t start = receiver->offset;
    int err = Q_OK;
    *out_done = false;
    while (err == Q_OK && !*out_done && receiver->offset - start < limit) {
        err = read_piece(ctx, receiver, out_done);
        buf_clear(&receiver->rest);
    }
    return err;
}

/* Commits the file for installation once all of it has been read back. */
static void verify_step(struct groups *groups, struct overtaking_receiver *receiver)
{
    struct node_context *ctx = groups->ctx;
    bool is_done = false;
    int err = verify_some(ctx, receiver, slice_size(ctx), &is_done);
    if (err != Q_OK) {
        snapshot_note_damage(receiver->group, PATH_INCOMING, err);
    } else if (is_done) {
        err = ctx->files->rename(ctx->files->context, PATH_INCOMING, PATH_INSTALL);
        err = err == Q_OK ? snapshot_sync_names(ctx) : err;
        receiver->phase = RECEIVE_CLEAR;
    }
    if (err != Q_OK) {
        installation_cancel(groups);
        abort_stream(receiver->replica, receiver->from, receiver->id, receiver->index, err);
    }
}

static int install_begin(struct node_context *ctx, struct overtaking_receiver *receiver)
{
    receiver->phase = RECEIVE_INSTALL;
    rewind_file(receiver);
    buf_clear(&receiver->rest);
    buf_clear(&receiver->meta);
    return groups_delete_rows(ctx, receiver->group);
}

/* Makes one write, because a second one could have to wait for a flush. */
static int install_step(struct node_context *ctx, struct overtaking_receiver *receiver)
{
    if (receiver->phase == RECEIVE_CLEAR) {
        return install_begin(ctx, receiver);
    }
    if (receiver->phase == RECEIVE_META) {
        receiver->phase = RECEIVE_PERSIST;
        return write_meta(ctx, receiver);
    }
    /* Install little in each turn, so that other groups are served in between. But do not skip a
     * turn: the leader has to keep its log until this is done. */
    bool done = false;
    const int err = install_some(ctx, receiver, slice_size(ctx), &done);
    if (err == Q_OK && done) {
        receiver->phase = RECEIVE_META;
    }
    return err;
}

void overtaking_receive_tick(struct groups *groups)
{
    struct overtaking_receiver *receiver = groups->snapshots->overtaking;
    if (receiver == NULL || receiver->phase == RECEIVE_CHUNKS) {
        return;
    }
    int err = Q_OK;
    if (receiver->phase == RECEIVE_VERIFY) {
        verify_step(groups, receiver);
    } else if (receiver->phase != RECEIVE_PERSIST) {
        err = disk_is_stalled(groups) ? Q_OK : install_step(groups->ctx, receiver);
    } else if (installation_complete(groups)) {
        send_ack(receiver->replica, receiver->from, receiver->id, receiver->next_sequence,
                 SNAPSHOT_INSTALLED);
        overtaking_receive_stop(groups);
        /* The removal is not synced: if a crash brings the file back, startup sees that it is not
         * newer than the state. */
        (void)groups->ctx->files->remove(groups->ctx->files->context, PATH_INSTALL);
    }
    if (err != Q_OK) {
        node_fail_storage(groups->ctx, err, "installing snapshots/install into db/ failed");
    }
}

/* ---- chunks ---- */

static int open_incoming(struct node_context *ctx, struct overtaking_receiver *receiver)
{
    const struct files *files = ctx->files;
    int err = files->make_directory(files->context, DIRECTORY);
    if (err != Q_OK) {
        return err;
    }
    (void)files->remove(files->context, PATH_INCOMING); /* Usually not there. */
    err = files->open(files->context, PATH_INCOMING, true, &receiver->file);
    if (err != Q_OK) {
        return err;
    }
    rewind_file(receiver);
    uint8_t header[FILE_HEADER];
    struct writer w = writer_of(header, sizeof header);
    write_header(&w, receiver);
    write_u64(&w, receiver->file_checksum);
    Q_CHECK(!w.failed && writer_size(&w) == sizeof header);
    return files->write(files->context, receiver->file, 0, bytes_of(header, sizeof header));
}

static int receive_begin(struct replica *replica, node_id from, const struct snapshot_chunk *chunk)
{
    struct groups *groups = replica->groups;
    overtaking_receive_stop(groups);
    struct overtaking_receiver *receiver = heap_alloc(sizeof *receiver);
    receiver->replica = replica;
    receiver->group = replica->group;
    receiver->from = from;
    receiver->from_incarnation = links_peer(groups->links, from)->incarnation;
    receiver->id = chunk->id;
    receiver->index = chunk->index;
    receiver->index_term = chunk->index_term;
    const int err = open_incoming(groups->ctx, receiver);
    if (err != Q_OK) {
        receiver_free(groups->ctx, receiver);
        return err;
    }
    groups->snapshots->overtaking = receiver;
    return Q_OK;
}

static int receive_complete(struct groups *groups)
{
    struct overtaking_receiver *receiver = groups->snapshots->overtaking;
    const struct files *files = groups->ctx->files;
    receiver->file_size = receiver->offset;
    int err = files->sync(files->context, receiver->file);
    if (err == Q_OK) {
        err = read_header(groups->ctx, receiver);
    }
    if (err == Q_OK) {
        installation_begin(receiver->replica, receiver->index, receiver->index_term);
        receiver->phase = RECEIVE_VERIFY;
    }
    return err;
}

static int write_piece(struct node_context *ctx,
                       struct overtaking_receiver *receiver,
                       struct bytes data,
                       bool is_last)
{
    const struct files *files = ctx->files;
    receiver->file_checksum = hash_bytes_seeded(data, receiver->file_checksum + is_last);
    uint8_t header[PIECE_HEADER];
    struct writer w = writer_of(header, sizeof header);
    write_u32(&w, (uint32_t)data.size);
    write_u32(&w, is_last);
    write_u64(&w, receiver->file_checksum);
    Q_CHECK(!w.failed && data.size <= FRAME_SIZE_MAX);
    int err = files->write(files->context, receiver->file, receiver->offset,
                           bytes_of(header, sizeof header));
    if (err == Q_OK) {
        err = files->write(files->context, receiver->file, receiver->offset + sizeof header, data);
    }
    receiver->offset += sizeof header + data.size;
    return err;
}

static int receive_data(struct groups *groups, const struct snapshot_chunk *chunk)
{
    struct overtaking_receiver *receiver = groups->snapshots->overtaking;
    const uint64_t checksum = hash_bytes_seeded(chunk->data, receiver->checksum);
    if (checksum != chunk->checksum) {
        return Q_ECORRUPT;
    }
    const int err = write_piece(groups->ctx, receiver, chunk->data, chunk->last);
    if (err != Q_OK) {
        return err;
    }
    receiver->checksum = checksum;
    receiver->next_sequence++;
    return chunk->last ? receive_complete(groups) : Q_OK;
}

/* Whether the current stream comes from the current incarnation of node `from`. */
static bool is_same_sender(struct groups *groups, node_id from)
{
    const struct overtaking_receiver *receiver = groups->snapshots->overtaking;
    return receiver != NULL && receiver->from == from &&
           receiver->from_incarnation == links_peer(groups->links, from)->incarnation;
}

void snapshot_receive_chunk(struct replica *replica,
                            node_id from,
                            const struct snapshot_chunk *chunk)
{
    struct groups *groups = replica->groups;
    const struct raft *raft = &replica->raft;
    struct overtaking_receiver *receiver = groups->snapshots->overtaking;
    if (chunk->term < raft->hard.term || raft->role == RAFT_LEADER) {
        send_ack(replica, from, chunk->id, 0, SNAPSHOT_REFUSED);
        return;
    }
    const bool same =
        is_same_sender(groups, from) && receiver->replica == replica && receiver->id == chunk->id;
    if (replica_is_installing(replica)) {
        if (same) {
            send_ack(replica, from, chunk->id, receiver->next_sequence, SNAPSHOT_CONTINUE);
        }
        return;
    }
    const enum snapshot_need need = snapshot_need_of(replica, chunk->term, chunk->index);
    if (need == SNAPSHOT_NEED_NONE) {
        send_ack(replica, from, chunk->id, 0, SNAPSHOT_INSTALLED);
    }
    if (need != SNAPSHOT_NEED_NOW) {
        return;
    }
    int err = Q_OK;
    if (!same) {
        if (chunk->sequence != 0) {
            send_ack(replica, from, chunk->id, 0, SNAPSHOT_REFUSED);
            return;
        }
        if (receiver != NULL && receiver->replica != replica &&
            !overtaking_receive_yields(groups)) {
            send_ack(replica, from, chunk->id, 0, SNAPSHOT_BUSY);
            return;
        }
        err = receive_begin(replica, from, chunk);
    }
    if (err == Q_OK) {
        groups->snapshots->overtaking->heard_at_ms = groups->ctx->now_ms;
    }
    /* One snapshot is installed at a time. The sender repeats a chunk that is not taken. */
    const bool is_early = chunk->last && groups->snapshots->incoming.is_complete;
    if (err == Q_OK && !is_early &&
        chunk->sequence == groups->snapshots->overtaking->next_sequence) {
        err = receive_data(groups, chunk);
    }
    if (err == Q_OK) {
        const struct snapshot_transfer transfer = transfer_of(groups->snapshots->overtaking);
        /* The sender does not say when it gives up. */
        transfer_update(groups, &transfer)->expires_at_ms =
            replica_is_installing(replica) ? UINT64_MAX : groups->ctx->now_ms + PATIENCE_MS;
        send_ack(replica, from, chunk->id, groups->snapshots->overtaking->next_sequence,
                 SNAPSHOT_CONTINUE);
        return;
    }
    abort_stream(replica, from, chunk->id, chunk->index, err);
}

/* ---- startup ---- */

/* Replaces the state by the staged one, unless that is older or damaged. */
static int install_all(struct node_context *ctx, struct overtaking_receiver *receiver)
{
    bool done = false;
    int err = verify_some(ctx, receiver, UINT64_MAX, &done);
    if (err == Q_ECORRUPT && snapshot_may_abandon(ctx, receiver->group)) {
        snapshot_note_damage(receiver->group, PATH_INSTALL, err);
        return ctx->engine->ops->flush(ctx->engine, true);
    }
    bool is_newer = false;
    err =
        err != Q_OK ? err : snapshot_prepare_redo(ctx, receiver->group, receiver->index, &is_newer);
    if (err != Q_OK || !is_newer) {
        return err;
    }
    err = install_begin(ctx, receiver);
    done = false;
    while (err == Q_OK && !done) {
        err = install_some(ctx, receiver, BYTES_PER_TURN, &done);
    }
    if (err == Q_OK) {
        err = write_meta(ctx, receiver);
    }
    return err != Q_OK ? err : ctx->engine->ops->flush(ctx->engine, true);
}

int overtaking_recover(struct node_context *ctx)
{
    const struct files *files = ctx->files;
    struct overtaking_receiver *receiver = heap_alloc(sizeof *receiver);
    int err = files->make_directory(files->context, DIRECTORY);
    if (err == Q_OK) {
        (void)files->remove(files->context, PATH_INCOMING); /* Never resumed. */
        err = files->open(files->context, PATH_INSTALL, false, &receiver->file);
        if (err == Q_ENOTFOUND) {
            receiver_free(ctx, receiver);
            return Q_OK;
        }
    }
    if (err == Q_OK) {
        err = files->size(files->context, receiver->file, &receiver->file_size);
    }
    if (err == Q_OK) {
        err = read_header(ctx, receiver);
    }
    if (err == Q_OK) {
        err = install_all(ctx, receiver);
    }
    receiver_free(ctx, receiver);
    if (err != Q_OK) {
        return err;
    }
    (void)files->remove(files->context, PATH_INSTALL);
    return Q_OK;
}
