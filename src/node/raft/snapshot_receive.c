/* Follower's side of a snapshot: staged durably first, then installed, so that a crash at any
 * moment leaves either the old state or a file from which the installation is done again.
 *
 *   chunks -> snapshots/incoming --(complete, checksum right, synced)--> rename snapshots/install
 *   install: delete the group's range, write its records in batches, META (applied index) last;
 *   flush; only when the engine shows the index as persisted: reset the log, tell raft, remove
 * file.
 *
 * At start a file `snapshots/install` newer than the engine's applied index is installed again from
 * its beginning, once all of it proved right: docs/formats/storage.md has its form.
 */
#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/hlc/hlc.h"
#include "node/context/context.h"
#include "node/context/throttle.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/checksum.h"
#include "node/raft/disk_space.h"
#include "node/raft/fence.h"
#include "node/raft/groups.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

#include <stdio.h>

#define DIRECTORY       "snapshots"
#define PATH_INCOMING   "snapshots/incoming"
#define PATH_INSTALL    "snapshots/install"
#define FILE_MAGIC      UINT64_C(0x33504e5355514f51)
#define FILE_HEADER     40 /* Magic, index, term, group, checksum of these. */
#define PIECE_HEADER    16 /* Size, is_last, checksum. */
#define BYTES_PER_TURN  ((size_t)4 * 1024 * 1024)
#define PERSIST_POLL_MS 10
/* Nothing for so long, ten times what a sender takes to repeat itself: the stream is no more. */
#define PATIENCE_MS 3000

#define ADVICE                                                                                     \
    "do not delete it: leave this node stopped and let the others go on; started on an empty "     \
    "data directory it comes back as a new member"

enum receive_phase {
    RECEIVE_CHUNKS,
    RECEIVE_INSTALL, /* Writing records into the engine. */
    RECEIVE_PERSIST  /* All written; waiting for the engine's flush. */
};

struct snapshot_receiver {
    struct replica *replica; /* Borrowed: whose state it becomes; at a start NULL. */
    group_id group;
    enum receive_phase phase;
    node_id from;
    uint64_t from_incarnation;
    uint64_t id;
    raft_index index;
    raft_term index_term;
    uint32_t next_sequence;
    uint64_t checksum;      /* Of the chunks so far, as the leader counts. */
    uint64_t file_checksum; /* Of the pieces written, or read, so far. */
    struct file *file;      /* Owned. */
    uint64_t file_size;     /* Once it is read. */
    uint64_t offset;        /* Written so far; in INSTALL: read so far. */
    struct buf rest;        /* Owned: records read, not yet parsed. */
    struct buf meta;        /* Owned: the META record's value, written last. */
    bool flush_started;
    bool keeps_log; /* It replaces the state of a fenced replica whose log goes further. */
    uint64_t poll_at_ms;
    uint64_t heard_at_ms;
};

static void close_file(struct node_context *ctx, struct snapshot_receiver *receiver)
{
    if (receiver->file != NULL) {
        ctx->files->close(ctx->files->context, receiver->file);
        receiver->file = NULL;
    }
}

static void receiver_free(struct node_context *ctx, struct snapshot_receiver *receiver)
{
    if (receiver == NULL) {
        return;
    }
    close_file(ctx, receiver);
    buf_deinit(&receiver->rest);
    buf_deinit(&receiver->meta);
    heap_free(receiver);
}

void snapshot_receive_stop(struct groups *groups)
{
    receiver_free(groups->ctx, groups->receiver);
    groups->receiver = NULL;
}

bool snapshot_installs_any(const struct groups *groups)
{
    return groups->receiver != NULL && groups->receiver->phase != RECEIVE_CHUNKS;
}

bool snapshot_is_installing(const struct replica *replica)
{
    return snapshot_installs_any(replica->groups) && replica->groups->receiver->replica == replica;
}

bool snapshot_is_deaf(const struct replica *replica)
{
    return snapshot_is_installing(replica) && !replica->groups->receiver->keeps_log;
}

void snapshot_receive_leave(const struct replica *replica)
{
    if (replica->groups->receiver != NULL && replica->groups->receiver->replica == replica) {
        snapshot_receive_stop(replica->groups);
    }
}

static void send_ack(const struct replica *replica,
                     node_id to,
                     uint64_t id,
                     uint32_t next_sequence,
                     enum snapshot_status status)
{
    struct groups *groups = replica->groups;
    struct buf *out = links_send_begin(groups->links, to, PEER_SNAPSHOT_ACK);
    if (out == NULL) {
        return;
    }
    const struct snapshot_ack ack = {
        .group = replica->group, .id = id, .next_sequence = next_sequence, .status = status};
    struct writer w = writer_of(buf_reserve(out, SNAPSHOT_ACK_SIZE), SNAPSHOT_ACK_SIZE);
    snapshot_ack_write(&w, &ack);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    links_send_end(groups->links, to);
}

/* ---- installation ---- */

/* One engine batch: what was parsed of the file so far. */
struct install_batch {
    struct overlay overlay;
    size_t bytes;
};

static int put_record(struct snapshot_receiver *receiver,
                      struct install_batch *batch,
                      struct bytes key,
                      struct bytes value)
{
    struct storage_key full;
    if (key.size == 0 || key.size + 4 > sizeof full.data) {
        return Q_ECORRUPT;
    }
    struct storage_key meta;
    storage_key_meta(&meta, receiver->group);
    if (bytes_equal(key, bytes_of(meta.data + 4, meta.size - 4))) {
        buf_clear(&receiver->meta);
        buf_append(&receiver->meta, value);
        return Q_OK;
    }
    storage_key_space(&full, receiver->group, SPACE_META);
    memcpy(full.data + 4, key.data, key.size);
    full.size = 4 + key.size;
    overlay_put(&batch->overlay, storage_key_bytes(&full), value);
    batch->bytes += full.size + value.size;
    return Q_OK;
}

/* Takes the records of a piece, which has only whole ones. */
static int parse_records(struct snapshot_receiver *receiver, struct install_batch *batch)
{
    for (;;) {
        struct reader r = reader_of(buf_bytes(&receiver->rest));
        const uint32_t key_size = read_u32(&r);
        const uint32_t value_size = read_u32(&r);
        const struct bytes key = read_bytes(&r, key_size);
        const struct bytes value = read_bytes(&r, value_size);
        if (r.failed) {
            return buf_size(&receiver->rest) == 0 ? Q_OK : Q_ECORRUPT;
        }
        const int err = put_record(receiver, batch, key, value);
        if (err != Q_OK) {
            return err;
        }
        buf_trim(&receiver->rest, 8 + (size_t)key_size + value_size);
    }
}

static int write_batch(struct node_context *ctx, struct install_batch *batch)
{
    const int err = ctx->engine->ops->write(ctx->engine, batch->overlay.operations,
                                            batch->overlay.operation_count);
    overlay_clear(&batch->overlay);
    return err;
}

/* Fewer bytes than `size` mean that the file ends there: what cannot be read is told from what is
 * not there, for the first may pass. */
static int read_file(struct node_context *ctx,
                     struct snapshot_receiver *receiver,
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

/* Reads the next piece of the file into `rest`; *out_last when it is the last one. */
static int read_piece(struct node_context *ctx, struct snapshot_receiver *receiver, bool *out_last)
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
    const size_t before = buf_size(&receiver->rest); /* Of a record that goes on in this piece. */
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

/* Reads and writes about `limit` bytes; *out_done when that was the end of the file. */
static int install_some(struct node_context *ctx,
                        struct snapshot_receiver *receiver,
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
    if (err == Q_OK && *out_done && buf_size(&receiver->rest) > 0) {
        err = Q_ECORRUPT; /* The last record is not whole. */
    }
    if (err == Q_OK && batch.overlay.operation_count > 0) {
        err = write_batch(ctx, &batch);
    }
    overlay_deinit(&batch.overlay);
    return err;
}

/* The record that makes the new state valid, and the request to persist it all. */
static int write_meta(struct node_context *ctx, struct snapshot_receiver *receiver)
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

/* The header, without its checksum. */
static void write_header(struct writer *w, const struct snapshot_receiver *receiver)
{
    write_u64(w, FILE_MAGIC);
    write_u64(w, receiver->index);
    write_u64(w, receiver->index_term);
    write_u64(w, receiver->group);
}

/* To the first piece, whose checksum continues that of the header. */
static void rewind_file(struct snapshot_receiver *receiver)
{
    uint8_t header[FILE_HEADER];
    struct writer w = writer_of(header, sizeof header);
    write_header(&w, receiver);
    receiver->file_checksum = hash_bytes(bytes_of(header, writer_size(&w)));
    receiver->offset = FILE_HEADER;
}

static int install_begin(struct node_context *ctx, struct snapshot_receiver *receiver)
{
    receiver->phase = RECEIVE_INSTALL;
    receiver->keeps_log = receiver->replica != NULL && receiver->replica->fence.is_up &&
                          receiver->index <= receiver->replica->raft.commit_index;
    rewind_file(receiver);
    buf_clear(&receiver->rest);
    buf_clear(&receiver->meta);
    return groups_delete_rows(ctx, receiver->group);
}

/* The log on disk follows raft's, which begins behind the snapshot. */
static void log_begins_anew(struct replica *replica, raft_index index)
{
    struct node_context *ctx = replica->ctx;
    replica_sync_payloads(replica);
    (void)wal_append_reset(ctx->wal, replica->group);
    (void)replica_save_state(replica, replica->raft.hard);
    /* What the log still holds behind the snapshot was voided with the rest: once more. */
    replica_log_entries(replica, index + 1, replica->raft.log.last_index);
    wal_release(ctx->wal, replica->group, index);
}

static void install_end(struct groups *groups)
{
    struct snapshot_receiver *receiver = groups->receiver;
    struct replica *replica = receiver->replica;
    const raft_index index = receiver->index;
    machine_deinit(&replica->machine);
    const int err = machine_init_with(&replica->machine, groups->ctx->engine, replica->group,
                                      &groups->ctx->shared);
    if (err != Q_OK || replica->machine.meta.applied_index != index) {
        node_fail_storage(groups->ctx, err != Q_OK ? err : Q_ECORRUPT,
                          "a snapshot installed into db/ does not read back");
        return;
    }
    Q_MARK(SNAPSHOT_INSTALLED);
    replica->machine.purge_max = groups->ctx->options.purge_max;
    /* A sender of an older version tells no members: they cannot have changed. */
    machine_set_members(&replica->machine, &replica->raft.base);
    if (receiver->keeps_log) {
        Q_MARK(FENCE_KEEPS_LOG);
        raft_rebuilt(&replica->raft, index);
    } else {
        const bool restored = raft_restore(&replica->raft, index, receiver->index_term,
                                           &replica->machine.meta.members);
        Q_CHECK(restored);
    }
    fence_lift(replica);
    const hlc_time shard_time = replica->machine.meta.shard_time;
    hlc_observe(&replica->clock, shard_time);
    if (shard_time > replica->raft.last_hlc) {
        replica->raft.last_hlc = shard_time;
    }
    if (receiver->keeps_log) {
        (void)replica_save_state(replica, replica->raft.hard);
    } else {
        log_begins_anew(replica, index);
    }
    send_ack(replica, receiver->from, receiver->id, receiver->next_sequence, SNAPSHOT_INSTALLED);
    log_event(LOG_INFO, "snapshot_installed", "group=%u index=%llu", replica->group,
              (unsigned long long)index);
    snapshot_receive_stop(groups);
    /* Not synced: a file that comes back after a crash is seen to be older than the state. */
    (void)groups->ctx->files->remove(groups->ctx->files->context, PATH_INSTALL);
    checksum_written(replica, index);
    replica_touch(replica);
    groups->events.snapshot_installed(groups->events.owner, replica, index);
}

static int install_step(struct node_context *ctx, struct snapshot_receiver *receiver)
{
    /* As little as one piece a turn, so that other groups are served in between; but every turn:
     * the leader has to keep its log until this is done. */
    const size_t slice = throttle_slice(ctx->options.background_rate, BYTES_PER_TURN);
    bool done = false;
    int err = install_some(ctx, receiver, slice, &done);
    if (err == Q_OK && done) {
        err = write_meta(ctx, receiver);
        receiver->phase = RECEIVE_PERSIST;
    }
    return err;
}

/* Sees to it that the engine flushes; *out_done when it has. */
static int persist_step(struct node_context *ctx,
                        struct snapshot_receiver *receiver,
                        bool *out_done)
{
    if (!receiver->flush_started) {
        const int err = ctx->engine->ops->flush(ctx->engine, false);
        receiver->flush_started = err == Q_OK;
        if (err != Q_OK) {
            return err == Q_EBUSY ? Q_OK : err; /* Busy: the next poll asks again. */
        }
    }
    uint64_t persisted = 0;
    const int err = machine_persisted(&receiver->replica->machine, &persisted);
    /* Nothing is applied that the log on disk lacks. */
    const struct raft *raft = &receiver->replica->raft;
    const bool log_is_there = !receiver->keeps_log || raft->stable_index >= receiver->index;
    *out_done = err == Q_OK && log_is_there && persisted == receiver->index;
    return err;
}

void snapshot_receive_tick(struct groups *groups)
{
    struct snapshot_receiver *receiver = groups->receiver;
    if (receiver == NULL || receiver->phase == RECEIVE_CHUNKS) {
        return;
    }
    int err = Q_OK;
    if (receiver->phase == RECEIVE_INSTALL) {
        err = disk_is_stalled(groups) ? Q_OK : install_step(groups->ctx, receiver);
    } else if (groups->ctx->now_ms >= receiver->poll_at_ms) {
        bool done = false;
        receiver->poll_at_ms = groups->ctx->now_ms + PERSIST_POLL_MS;
        err = persist_step(groups->ctx, receiver, &done);
        if (done) {
            install_end(groups);
            return;
        }
        Q_MARK(SNAPSHOT_PERSIST_WAITS);
    }
    if (err != Q_OK) {
        node_fail_storage(groups->ctx, err, "installing snapshots/install into db/ failed");
    }
}

/* ---- chunks ---- */

static int open_incoming(struct node_context *ctx, struct snapshot_receiver *receiver)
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
    Q_MARK_IF(SNAPSHOT_STREAM_REPLACED, groups->receiver != NULL);
    snapshot_receive_stop(groups);
    struct snapshot_receiver *receiver = heap_alloc(sizeof *receiver);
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
    groups->receiver = receiver;
    return Q_OK;
}

int snapshot_sync_names(struct node_context *ctx)
{
    const struct files *files = ctx->files;
    const int err = files->sync_directory(files->context, DIRECTORY);
    return err == Q_OK ? files->sync_directory(files->context, "") : err;
}

static int receive_complete(struct groups *groups)
{
    struct snapshot_receiver *receiver = groups->receiver;
    const struct files *files = groups->ctx->files;
    receiver->file_size = receiver->offset;
    int err = files->sync(files->context, receiver->file);
    if (err == Q_OK) {
        err = files->rename(files->context, PATH_INCOMING, PATH_INSTALL);
    }
    if (err == Q_OK) {
        err = snapshot_sync_names(groups->ctx);
    }
    if (err == Q_OK) {
        err = install_begin(groups->ctx, receiver);
    }
    return err;
}

static int write_piece(struct node_context *ctx,
                       struct snapshot_receiver *receiver,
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
    struct snapshot_receiver *receiver = groups->receiver;
    /* What is staged is stored once more when it is installed. */
    if (receiver->group != CLUSTER_GROUP_ROOT &&
        !disk_space_fits(groups, receiver->offset + 2 * chunk->data.size)) {
        return Q_ENOSPC;
    }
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

/* Does the stream under way come from this process of that node? */
static bool is_same_sender(struct groups *groups, node_id from)
{
    const struct snapshot_receiver *receiver = groups->receiver;
    return receiver != NULL && receiver->from == from &&
           receiver->from_incarnation == links_peer(groups->links, from)->incarnation;
}

/* One stream comes in at a time. Another group's goes on until it is installed, or nothing has come
 * of it for so long that it must have been given up; a sender has one stream at a time to a node,
 * so that another one of its own says so as well. */
static bool must_wait(const struct replica *replica, node_id from)
{
    struct groups *groups = replica->groups;
    const struct snapshot_receiver *receiver = groups->receiver;
    if (receiver == NULL || receiver->replica == replica) {
        return false;
    }
    return receiver->phase != RECEIVE_CHUNKS ||
           (!is_same_sender(groups, from) &&
            groups->ctx->now_ms < receiver->heard_at_ms + PATIENCE_MS);
}

enum need {
    NEED_NONE,  /* The state is there. */
    NEED_LATER, /* Not before something is durable: the chunk comes again. */
    NEED_NOW
};

static enum need need_of(const struct replica *replica, const struct snapshot_chunk *chunk)
{
    const struct raft *raft = &replica->raft;
    if (!replica->state_durable || raft->durable_term < chunk->term) {
        /* A state without any term in the log looks like a lost log, and no start would accept it.
         * And with an earlier term than the stream's it would look as if the entries had been lost
         * that this replica has acknowledged in it and the snapshot takes away (cluster/resume). */
        return NEED_LATER;
    }
    if (!replica->fence.is_up) {
        return chunk->index <= raft->commit_index ? NEED_NONE : NEED_NOW;
    }
    /* Of the state of a fenced replica nothing counts; but only a later one tells after a crash
     * that it has been replaced, and only if the fence is known then. */
    if (chunk->index <= replica->fence.at) {
        return NEED_NONE;
    }
    return fence_is_durable(replica) ? NEED_NOW : NEED_LATER;
}

/* Nothing can be done with the stream. */
static void give_up(struct replica *replica, node_id from, uint64_t id, int err)
{
    Q_MARK(SNAPSHOT_STAGING_FAILED);
    log_event(LOG_WARN, "snapshot_refused", "from=%u reason=\"%s\"", from, err_text(err));
    send_ack(replica, from, id, 0, SNAPSHOT_REFUSED);
    if (snapshot_is_installing(replica)) {
        node_fail_storage(replica->ctx, err, "installing snapshots/install into db/ failed");
    } else {
        snapshot_receive_stop(replica->groups);
    }
}

void snapshot_receive_chunk(struct replica *replica,
                            node_id from,
                            const struct snapshot_chunk *chunk)
{
    struct groups *groups = replica->groups;
    const struct raft *raft = &replica->raft;
    struct snapshot_receiver *receiver = groups->receiver;
    if (chunk->term < raft->hard.term || raft->role == RAFT_LEADER) {
        Q_MARK(SNAPSHOT_CHUNK_OF_OLD_TERM);
        send_ack(replica, from, chunk->id, 0, SNAPSHOT_REFUSED);
        return;
    }
    const bool same =
        is_same_sender(groups, from) && receiver->replica == replica && receiver->id == chunk->id;
    if (snapshot_is_installing(replica)) {
        Q_MARK_IF(SNAPSHOT_CHUNK_INSTALLING, same);
        if (same) {
            send_ack(replica, from, chunk->id, receiver->next_sequence, SNAPSHOT_CONTINUE);
        }
        return;
    }
    const enum need need = need_of(replica, chunk);
    if (need == NEED_NONE) {
        Q_MARK(SNAPSHOT_CHUNK_NOT_NEEDED);
        send_ack(replica, from, chunk->id, 0, SNAPSHOT_INSTALLED);
    }
    if (need != NEED_NOW) {
        return;
    }
    int err = Q_OK;
    if (!same) {
        if (chunk->sequence != 0) {
            Q_MARK(SNAPSHOT_CHUNK_NO_START);
            send_ack(replica, from, chunk->id, 0, SNAPSHOT_REFUSED);
            return;
        }
        if (must_wait(replica, from)) {
            Q_MARK(SNAPSHOT_RECEIVE_BUSY);
            send_ack(replica, from, chunk->id, 0, SNAPSHOT_BUSY);
            return;
        }
        err = receive_begin(replica, from, chunk);
    }
    if (err == Q_OK) {
        groups->receiver->heard_at_ms = groups->ctx->now_ms;
        Q_MARK_IF(SNAPSHOT_CHUNK_REPEATED, chunk->sequence < groups->receiver->next_sequence);
        Q_MARK_IF(SNAPSHOT_CHUNK_AHEAD, chunk->sequence > groups->receiver->next_sequence);
    }
    if (err == Q_OK && chunk->sequence == groups->receiver->next_sequence) {
        err = receive_data(groups, chunk);
    }
    if (err == Q_OK) {
        send_ack(replica, from, chunk->id, groups->receiver->next_sequence, SNAPSHOT_CONTINUE);
        return;
    }
    give_up(replica, from, chunk->id, err);
}

/* ---- start ---- */

static int read_header(struct node_context *ctx, struct snapshot_receiver *receiver)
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

/* Reads the whole file before anything is done by it. */
static int verify_file(struct node_context *ctx, struct snapshot_receiver *receiver)
{
    int err = read_header(ctx, receiver);
    bool is_last = false;
    while (err == Q_OK && !is_last) {
        err = read_piece(ctx, receiver, &is_last);
        buf_clear(&receiver->rest);
    }
    return err;
}

/* Replaces the state by the staged one. If only the process was killed, right after the rename, the
 * file may be there in the page cache alone: were it gone after a power failure, the state that is
 * deleted here would be gone with it. Hence its name is made durable first, as when it was staged.
 */
static int install_all(struct node_context *ctx, struct snapshot_receiver *receiver)
{
    struct machine machine;
    int err = machine_init_with(&machine, ctx->engine, receiver->group, &ctx->shared);
    const raft_index applied = machine.meta.applied_index;
    if (err == Q_OK) {
        machine_deinit(&machine);
    }
    if (err != Q_OK || applied >= receiver->index) {
        Q_MARK_IF(SNAPSHOT_STAGED_IS_OLD, err == Q_OK);
        return err;
    }
    Q_MARK(SNAPSHOT_INSTALLED_AGAIN);
    err = snapshot_sync_names(ctx);
    if (err == Q_OK) {
        err = install_begin(ctx, receiver);
    }
    bool done = false;
    while (err == Q_OK && !done) {
        err = install_some(ctx, receiver, BYTES_PER_TURN, &done);
    }
    if (err == Q_OK) {
        err = write_meta(ctx, receiver);
    }
    return err != Q_OK ? err : ctx->engine->ops->flush(ctx->engine, true);
}

int snapshot_recover(struct node_context *ctx, char *error, size_t error_size)
{
    const struct files *files = ctx->files;
    struct snapshot_receiver *receiver = heap_alloc(sizeof *receiver);
    int err = files->make_directory(files->context, DIRECTORY);
    if (err == Q_OK) {
        const int removed = files->remove(files->context, PATH_INCOMING); /* Never complete. */
        Q_MARK_IF(SNAPSHOT_INCOMING_LEFT, removed == Q_OK);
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
        err = verify_file(ctx, receiver);
    }
    if (err == Q_OK) {
        err = install_all(ctx, receiver);
    }
    receiver_free(ctx, receiver);
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the staged snapshot %s cannot be installed into db/: %s%s", PATH_INSTALL,
                       err_text(err), err == Q_ECORRUPT ? "; " ADVICE : "");
        return err;
    }
    (void)files->remove(files->context, PATH_INSTALL);
    return Q_OK;
}

uint64_t snapshot_receive_deadline(const struct groups *groups)
{
    return snapshot_installs_any(groups) ? groups->ctx->now_ms + 1 : UINT64_MAX;
}
