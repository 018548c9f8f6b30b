#include "node/leaderless/storage/replica_log.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/cluster/map_codec.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"

#define RING_FIRST   16
#define STATE_FORMAT 0x83 /* Raft groups' STATE records begin with small numbers. */
/* Minimum interval between two reports of dropped entries to the log on disk. */
#define RELEASE_MS 1000
/* Flag of a STATE record that has the position of a state transfer. */
#define STATE_HAS_RESUME 8
/* The flag for leaderless_state.skips_stranded_scan. */
#define STATE_STRANDED_IN_LOG 16
/* Flags of a STATE record that has leaderless_state.newest, and leaderless_state.start. */
#define STATE_HAS_NEWEST 32
#define STATE_HAS_START  64
/* A replica with this many unsynced or unapplied bytes stops requesting pages. */
#define BACKLOG_SIZE_MAX ((uint64_t)4 << 20)

/* ---- records ---- */

struct bytes leaderless_scratch_record(struct node_context *ctx,
                                       const struct leaderless_record *record)
{
    const size_t most = LEADERLESS_RECORD_HEAD_MAX + record->key.size + record->value.size;
    buf_clear(&ctx->scratch);
    struct writer w = writer_of(buf_reserve(&ctx->scratch, most), most);
    leaderless_record_encode(record, &w);
    Q_CHECK(!w.failed);
    buf_added(&ctx->scratch, writer_size(&w));
    return buf_bytes(&ctx->scratch);
}

struct bytes leaderless_deps_of(const struct leaderless_shards *shards,
                                const struct token *token,
                                uint8_t room[DEPS_SIZE_MAX])
{
    struct token kept;
    if (token->floor < shards->stable.time) {
        kept = *token;
        token_drop_stable(&kept, shards->stable.time);
        token = &kept;
    }
    return token_is_kept(token, shards->stable.time)
               ? deps_encode(token, node_has_version(shards->ctx, CLUSTER_VERSION_8), room)
               : bytes_of(NULL, 0);
}

bool leaderless_trim_deps(const struct leaderless_shards *shards,
                          struct leaderless_record *record,
                          uint8_t room[DEPS_SIZE_MAX])
{
    struct token token;
    if (deps_are_stable(record->deps, shards->stable.time)) {
        record->deps = bytes_of(NULL, 0);
    } else if (deps_decode(record->deps, &token)) {
        record->deps = leaderless_deps_of(shards, &token, room);
    } else {
        node_check_read(shards->ctx, Q_ECORRUPT);
        return false;
    }
    return true;
}

/* ---- the STATE record ---- */

static void write_vector(struct writer *w, const struct vector *vector)
{
    write_u64(w, vector->floor);
    write_u8(w, (uint8_t)vector->count);
    for (size_t i = 0; i < vector->count; i++) {
        write_u32(w, vector->entries[i].origin);
        write_u64(w, vector->entries[i].hlc);
    }
}

static void read_vector(struct reader *r, struct vector *out_vector)
{
    out_vector->floor = read_u64(r);
    const size_t count = read_u8(r);
    for (size_t i = 0; i < count && !r->failed; i++) {
        const origin_id origin = read_u32(r);
        r->failed = !vector_add(out_vector, (struct dot){read_u64(r), origin}) || r->failed;
    }
}

void leaderless_state_write(struct writer *w, const struct leaderless_state *state)
{
    const bool has_resume = state->resume.place != 0;
    const bool has_start = state->start.earlier_until != 0 || state->start.passed_over.count > 0;
    write_u8(w, STATE_FORMAT);
    write_u64(w, state->released);
    write_u8(w, (uint8_t)(state->is_new | state->is_retired << 1 | state->needs_resync << 2 |
                          (has_resume ? STATE_HAS_RESUME : 0) | (has_start ? STATE_HAS_START : 0) |
                          (state->knows_newest ? STATE_HAS_NEWEST : 0) |
                          (state->skips_stranded_scan ? STATE_STRANDED_IN_LOG : 0)));
    write_u64(w, state->filled);
    write_vector(w, &state->gone);
    if (has_resume) {
        write_u64(w, state->resume.place);
        write_vector(w, &state->resume.upto);
    }
    if (state->knows_newest) {
        write_u64(w, state->newest);
    }
    if (has_start) {
        write_u64(w, state->start.earlier_until);
        map_write_members(w, &state->start.passed_over);
    }
}

struct leaderless_state leaderless_state_of(const struct leaderless_replica *replica)
{
    const struct transfer_resume *resume = &replica->resume;
    const bool has_version_8 = node_has_version(replica->ctx, CLUSTER_VERSION_8);
    return (struct leaderless_state){
        .released = replica_log_releasable(replica),
        .gone = replica->unflushed != NULL ? replica->unflushed->gone : replica->gone,
        .is_new = !leaderless_has_state(replica),
        .is_retired = replica_life_is_retired(&replica->life),
        .needs_resync = replica->life.needs_resync,
        .filled = replica->life.filled,
        /* A replica that is replayed before the node has its map cannot tell. */
        .skips_stranded_scan = replica->ctx->has_real_map && stranded_are_in_log(replica),
        .knows_newest = replica->knows_newest && has_version_8,
        .newest = replica->newest,
        .start = has_version_8 ? replica->life.start : (struct life_start){0},
        .resume = resume->earlier.place > resume->current.place ? resume->earlier : resume->current,
    };
}

void leaderless_save_state(struct leaderless_replica *replica)
{
    const struct leaderless_state state = leaderless_state_of(replica);
    uint8_t bytes[LEADERLESS_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    leaderless_state_write(&w, &state);
    Q_CHECK(!w.failed);
    (void)wal_append_state(replica->ctx->wal, replica->group, bytes_of(bytes, writer_size(&w)));
    replica->released = state.released;
    replica->release_at_ms = replica->ctx->now_ms + RELEASE_MS;
    wal_release(replica->ctx->wal, replica->group, replica->released);
}

bool leaderless_state_read(struct bytes in, struct leaderless_state *out_state)
{
    struct reader r = reader_of(in);
    *out_state = (struct leaderless_state){0};
    if (read_u8(&r) != STATE_FORMAT) {
        return false;
    }
    out_state->released = read_u64(&r);
    const uint8_t flags = read_u8(&r);
    out_state->is_new = (flags & 1) != 0;
    out_state->is_retired = (flags & 2) != 0;
    out_state->needs_resync = (flags & 4) != 0;
    out_state->skips_stranded_scan = (flags & STATE_STRANDED_IN_LOG) != 0;
    out_state->filled = read_u64(&r);
    read_vector(&r, &out_state->gone);
    if ((flags & STATE_HAS_RESUME) != 0) {
        out_state->resume.place = read_u64(&r);
        read_vector(&r, &out_state->resume.upto);
    }
    out_state->knows_newest = (flags & STATE_HAS_NEWEST) != 0;
    out_state->newest = out_state->knows_newest ? read_u64(&r) : 0;
    if ((flags & STATE_HAS_START) != 0) {
        out_state->start.earlier_until = read_u64(&r);
        map_read_members(&r, &out_state->start.passed_over);
    }
    return flags < 2 * STATE_HAS_START && reader_is_done(&r);
}

/* ---- entries ---- */

void replica_log_resize(struct leaderless_replica *replica, size_t capacity)
{
    struct leaderless_entry *entries = heap_alloc_raw(capacity * sizeof *entries);
    for (raft_index i = replica->first; i <= replica->last; i++) {
        entries[i & (capacity - 1)] = *leaderless_entry_at(replica, i);
    }
    heap_free(replica->entries);
    replica->entries = entries;
    replica->capacity = capacity;
}

static struct leaderless_entry *add_entry(struct leaderless_replica *replica,
                                          enum leaderless_entry_kind kind,
                                          struct payload *payload)
{
    if (replica->last + 1 - replica->first == replica->capacity) {
        replica_log_resize(replica, replica->capacity > 0 ? replica->capacity * 2 : RING_FIRST);
    }
    replica->last++;
    replica->bytes += payload->size + REPLICA_LOG_ENTRY_OVERHEAD;
    replica->ctx->log_memory += payload->size + LOG_ENTRY_MEMORY;
    struct leaderless_entry *entry = leaderless_entry_at(replica, replica->last);
    *entry = (struct leaderless_entry){.payload = payload, .kind = kind};
    if (kind == LEADERLESS_ENTRY_DELAYED && replica->delayed.first == 0) {
        replica->delayed.first = replica->last;
    }
    if (kind != LEADERLESS_ENTRY_JUMP) {
        entry->dot = leaderless_record_dot(payload_bytes(payload));
        replica->newest = max_u64(replica->newest, entry->dot.hlc);
        if (leaderless_record_merges(payload_bytes(payload))) {
            replica->merged_until = replica->last;
            replica->newest_merged = max_u64(replica->newest_merged, entry->dot.hlc);
        }
    }
    return entry;
}

void leaderless_log_append(struct leaderless_replica *replica,
                           enum leaderless_entry_kind kind,
                           struct payload *payload,
                           const struct leaderless_return *answer_to)
{
    struct leaderless_entry *entry = add_entry(replica, kind, payload);
    const struct wal_entry record = {
        .stream = replica->group,
        .index = replica->last,
        .term = 1,
        .hlc = entry->dot.hlc,
        .kind = (uint8_t)kind,
        .payload = payload_bytes(payload),
    };
    entry->ticket = wal_append_entry(replica->ctx->wal, &record);
    entry->answer_to = answer_to != NULL ? *answer_to : (struct leaderless_return){0};
    if (list_is_empty(&replica->log_link)) {
        list_append(&replica->shards->logging, &replica->log_link);
    }
}

void leaderless_log_jump(struct leaderless_replica *replica, const struct vector *to)
{
    const struct leaderless_state state = {.gone = *to};
    struct payload *payload = payload_new(LEADERLESS_STATE_SIZE_MAX);
    struct writer w = writer_of(payload->data, payload->size);
    leaderless_state_write(&w, &state);
    Q_CHECK(!w.failed);
    payload->size = writer_size(&w);
    leaderless_log_append(replica, LEADERLESS_ENTRY_JUMP, payload, NULL);
    replica->jump_index = replica->last;
}

void leaderless_log_restore(struct leaderless_replica *replica,
                            enum leaderless_entry_kind kind,
                            struct payload *payload)
{
    (void)add_entry(replica, kind, payload);
}

void leaderless_make_stream_room(struct leaderless_replica *replica, origin_id origin, size_t count)
{
    struct origin_stream *stream = leaderless_stream(&replica->core, origin);
    size_t capacity = stream->capacity > 0 ? stream->capacity : RING_FIRST;
    if (origin_stream_room(stream) >= count) {
        return;
    }
    while (capacity - stream->count < count || capacity <= stream->capacity) {
        capacity *= 2;
    }
    struct origin_operation *slots = heap_alloc_raw(capacity * sizeof *slots);
    heap_free(origin_stream_grow(stream, slots, capacity));
}

void leaderless_log_free_entries(struct leaderless_replica *replica)
{
    for (raft_index i = replica->first; i <= replica->last; i++) {
        struct payload *payload = leaderless_entry_at(replica, i)->payload;
        replica->ctx->log_memory -= payload->size + LOG_ENTRY_MEMORY;
        payload_unref(payload);
    }
    heap_free(replica->entries);
    heap_free(replica->unflushed);
}

/* ---- queries ---- */

struct vector replica_log_decode_jump(const struct leaderless_entry *entry)
{
    struct leaderless_state state;
    const bool is_sound = leaderless_state_read(payload_bytes(entry->payload), &state);
    Q_CHECK(is_sound);
    return state.gone;
}

const struct vector *leaderless_replica_vector(const struct leaderless_replica *replica)
{
    static const struct vector nothing;
    return !leaderless_has_state(replica) ? &nothing : &replica->core.applied;
}

static uint32_t key_tag_of(struct bytes key)
{
    return (uint32_t)hash_bytes(key) | 1;
}

bool leaderless_log_next_record(const struct leaderless_replica *replica,
                                struct bytes key,
                                raft_index *at,
                                struct leaderless_record *out_record)
{
    const uint32_t tag = key_tag_of(key);
    while (*at < replica->last) {
        struct leaderless_entry *entry = leaderless_entry_at(replica, ++*at);
        if (!leaderless_entry_writes_key(entry->kind) ||
            (entry->key_tag != 0 && entry->key_tag != tag)) {
            continue;
        }
        *out_record = leaderless_record_of(payload_bytes(entry->payload));
        entry->key_tag = key_tag_of(out_record->key);
        if (bytes_equal(out_record->key, key)) {
            return true;
        }
    }
    return false;
}

bool leaderless_replica_is_writing(const struct leaderless_replica *replica, struct bytes key)
{
    struct leaderless_record record;
    raft_index at = replica->machine.meta.applied_index;
    return leaderless_log_next_record(replica, key, &at, &record);
}

uint64_t replica_log_keep_share(const struct leaderless_replica *replica, uint64_t keep_bytes)
{
    const struct leaderless_shards *shards = replica->shards;
    const bool counts_all = !leaderless_has_state(replica) || shards->new_count >= shards->count;
    return keep_bytes / (counts_all ? shards->count : shards->count - shards->new_count);
}

bool replica_log_memory_exceeds(const struct node_context *ctx, uint64_t percent)
{
    return ctx->options.log_memory_max > 0 &&
           ctx->log_memory > ctx->options.log_memory_max / 100 * percent;
}

bool leaderless_replica_is_backlogged(const struct leaderless_replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    if (log_is_behind(ctx) || leaderless_shards_are_stalled(replica->shards)) {
        return true;
    }
    /* Pages must not fill the memory budget, because the streams of all replicas would be trimmed
     * to make room. */
    if (replica_log_memory_exceeds(ctx, 75) &&
        replica->bytes > replica_log_keep_share(replica, log_memory_keep(ctx))) {
        return true;
    }
    const raft_index next = replica->machine.meta.applied_index + 1;
    if (next > replica->last) {
        return false;
    }
    const wal_lsn done = min_u64(leaderless_entry_at(replica, next)->ticket, wal_durable(ctx->wal));
    return leaderless_entry_at(replica, replica->last)->ticket > done + BACKLOG_SIZE_MAX;
}
