/* Drops entries from a leaderless replica's log. An applied entry leaves memory as soon as no peer
 * needs it, or once it is flushed and the log exceeds its memory limit. It leaves the log on disk
 * only after the engine has flushed its effects. */
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page_reader.h"
#include "node/leaderless/storage/replica_log.h"

/* Minimum interval between engine flushes that are requested so that entries can be dropped. */
#define FLUSH_MS 1000
/* Replaces FLUSH_MS while the logs take over half of their memory budget. */
#define FLUSH_URGENT_MS 20
/* A log may grow to this multiple of its usual size to keep writes for a state transfer that it
 * serves. */
#define TRANSFER_KEEPS 3
/* Unflushed entries that have left memory may reach this multiple of the log's usual size. That
 * bounds what a restart replays. */
#define UNFLUSHED_KEEPS 2
/* Stable entries have left the CPU's caches, so a payload is prefetched this many entries early. */
#define PREFETCH_AHEAD 8

/* Whether no stream refers to the entry any more. */
static bool is_free(struct leaderless_replica *replica, const struct leaderless_entry *entry)
{
    return entry->kind != LEADERLESS_ENTRY_WRITE ||
           vector_place(&replica->core.applied, entry->dot.origin) == replica->core.applied.count ||
           leaderless_stream(&replica->core, entry->dot.origin)->start >= entry->dot.hlc;
}

static void drop_first(struct leaderless_replica *replica)
{
    const struct leaderless_entry *entry = leaderless_entry_at(replica, replica->first);
    if (entry->kind == LEADERLESS_ENTRY_WRITE) {
        (void)vector_raise(&replica->gone, entry->dot);
    } else if (entry->kind == LEADERLESS_ENTRY_JUMP) {
        const struct vector to = replica_log_decode_jump(entry);
        (void)vector_merge(&replica->gone, &to);
        vector_compact(&replica->gone);
    }
    replica->bytes -= entry->payload->size + REPLICA_LOG_ENTRY_OVERHEAD;
    replica->ctx->log_memory -= entry->payload->size + LOG_ENTRY_MEMORY;
    payload_unref(entry->payload);
    replica->first++;
}

void replica_log_force_drop(struct leaderless_replica *replica)
{
    const struct leaderless_entry *entry = leaderless_entry_at(replica, replica->first);
    if (!is_free(replica, entry)) {
        Q_MARK(LEADERLESS_STREAM_CUT);
        origin_stream_trim(leaderless_stream(&replica->core, entry->dot.origin), entry->dot.hlc);
    }
    drop_first(replica);
}

static void shrink_rings(struct leaderless_replica *replica)
{
    const size_t capacity =
        log_ring_shrunk(replica->capacity, (size_t)(replica->last + 1 - replica->first));
    if (capacity == replica->capacity) {
        return;
    }
    replica_log_resize(replica, capacity);
    for (size_t i = 0; i < replica->core.applied.count; i++) {
        struct origin_stream *stream = &replica->core.origins[i].stream;
        const size_t count = log_ring_shrunk(stream->capacity, stream->count);
        if (count < stream->capacity) {
            heap_free(
                origin_stream_grow(stream, heap_alloc_raw(count * sizeof *stream->slots), count));
        }
    }
}

static void flush(struct leaderless_shards *shards)
{
    const uint64_t gap_ms =
        replica_log_memory_exceeds(shards->ctx, 50) ? FLUSH_URGENT_MS : FLUSH_MS;
    if (shards->flushed_at_ms > 0 && shards->ctx->now_ms < shards->flushed_at_ms + gap_ms) {
        return;
    }
    shards->flushed_at_ms = shards->ctx->now_ms;
    const int err = shards->ctx->engine->ops->flush(shards->ctx->engine, false);
    shards->flush_count += err == Q_OK;
    if (err != Q_OK && err != Q_EBUSY) {
        node_fail_storage(shards->ctx, err, "flushing db/ failed");
    }
}

/* Whether to keep the entry for a running state transfer. If its receiver pauses for its disk and
 * misses a write, all scanned keys must be read again. */
static bool is_kept_for_transfer(struct leaderless_replica *replica,
                                 const struct leaderless_entry *entry,
                                 uint64_t keep)
{
    return replica->bytes / TRANSFER_KEEPS < keep &&
           !replica_log_memory_exceeds(replica->ctx, 75) &&
           page_readers_need_write(replica, entry->dot);
}

/* Whether a flush has begun since the first of the unflushed entries left memory. */
static bool is_being_flushed(const struct leaderless_replica *replica)
{
    return replica->unflushed != NULL &&
           replica->unflushed->flush_count != replica->shards->flush_count;
}

/* Drops the applied entries that are in no stream, without waiting for a flush. It pauses during
 * one, so that the flush covers all that have left, and the log on disk can catch up. */
static void drop_delivered(struct leaderless_replica *replica)
{
    const uint64_t most =
        UNFLUSHED_KEEPS * replica_log_keep_share(replica, log_memory_keep(replica->ctx));
    while (replica->first <= replica->machine.meta.applied_index &&
           replica->first != replica->delayed.first && !is_being_flushed(replica)) {
        const struct leaderless_entry *entry = leaderless_entry_at(replica, replica->first);
        if (!is_free(replica, entry)) {
            return;
        }
        if (replica->unflushed == NULL) {
            replica->unflushed = heap_alloc_raw(sizeof *replica->unflushed);
            *replica->unflushed = (struct unflushed){.released = replica->first - 1,
                                                     .gone = replica->gone,
                                                     .flush_count = replica->shards->flush_count};
        } else if (replica->unflushed->bytes >= most) {
            flush(replica->shards);
            return;
        }
        if (replica->first + PREFETCH_AHEAD <= replica->last) {
            __builtin_prefetch(
                leaderless_entry_at(replica, replica->first + PREFETCH_AHEAD)->payload, 1);
        }
        replica->unflushed->bytes += entry->payload->size + REPLICA_LOG_ENTRY_OVERHEAD;
        drop_first(replica);
    }
}

/* Drops entries from the front: those in no stream, and all up to `wanted` or beyond `keep` bytes.
 * Keeps those whose effects the engine has not flushed. */
static void drop_entries(struct leaderless_replica *replica, uint64_t keep, raft_index wanted)
{
    uint64_t persisted = 0;
    if (replica_log_releasable(replica) == replica->last) {
        return;
    }
    const int err = machine_persisted(&replica->machine, &persisted);
    if (err != Q_OK) {
        node_fail_storage(replica->ctx, err, "making db/ persistent failed");
        return;
    }
    if (replica->first - 1 <= persisted) {
        heap_free(replica->unflushed);
        replica->unflushed = NULL;
    }
    while (replica->first <= replica->last && replica->first <= persisted) {
        const struct leaderless_entry *entry = leaderless_entry_at(replica, replica->first);
        if (replica->first == replica->delayed.first) {
            return;
        }
        if (!is_free(replica, entry) && replica->first > wanted &&
            (replica->bytes <= keep || is_kept_for_transfer(replica, entry, keep))) {
            return;
        }
        replica_log_force_drop(replica);
    }
    const raft_index releasable = replica_log_releasable(replica);
    if (releasable < replica->last && (replica->bytes > keep || releasable < wanted)) {
        flush(replica->shards);
    }
}

void leaderless_log_trim(struct leaderless_replica *replica, uint64_t keep_bytes)
{
    const struct leaderless_shards *shards = replica->shards;
    leaderless_trim(&replica->core, shards->stable.time, SIZE_MAX);
    drop_delivered(replica);
    drop_entries(replica, replica_log_keep_share(replica, keep_bytes), 0);
    shrink_rings(replica);
    if (replica->released < replica_log_releasable(replica) &&
        shards->ctx->now_ms >= replica->release_at_ms) {
        leaderless_save_state(replica);
    }
}

void leaderless_shards_trim(struct leaderless_shards *shards, uint64_t keep_bytes)
{
    const struct list *all = &shards->all;
    for (struct list *link = all->next; link != all && shards->ctx->failure == Q_OK;
         link = link->next) {
        leaderless_log_trim(LIST_ITEM(link, struct leaderless_replica, link), keep_bytes);
    }
}

void leaderless_log_release(struct leaderless_replica *replica, raft_index index)
{
    drop_entries(replica, UINT64_MAX, index);
    if (replica->released < replica_log_releasable(replica)) {
        leaderless_save_state(replica);
    }
}
