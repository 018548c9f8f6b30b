/* A copy's log: what it holds of it, and how entries get into the state. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "core/leaderless/write_round.h"
#include "db/machine/prefetch.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/leaderless/conflicts.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/merging.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/raft/disk_space.h"

#define RING_FIRST     16
#define STATE_FORMAT   0x83 /* Group states (replica.c) begin with small numbers. */
#define ENTRY_OVERHEAD 64
/* Entries that the log on disk may forget: it is told of them once a second at most, ... */
#define RELEASE_MS 1000
/* ... and as often the engine is asked to flush for it. */
#define FLUSH_MS 1000
/* The same while the logs take over half of their memory budget. */
#define FLUSH_URGENT_MS 20
/* How often a stalled engine is tried again. */
#define STALLED_POLL_MS 2
/* The flag of a STATE that ends with the position of a transfer. */
#define STATE_HAS_RESUME 8
/* The unsynced bytes of a copy at which it stops asking for pages. */
#define BACKLOG_SIZE_MAX ((uint64_t)4 << 20)
/* A log may grow to this multiple of its usual size for the receiver of a state transfer. */
#define TRANSFER_KEEPS 3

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

void copy_state_write(struct writer *w, const struct copy_state *state)
{
    const bool has_resume = state->resume.place != 0;
    write_u8(w, STATE_FORMAT);
    write_u64(w, state->released);
    write_u8(w, (uint8_t)(state->is_new | state->is_retired << 1 | state->is_apart << 2 |
                          (has_resume ? STATE_HAS_RESUME : 0)));
    write_u64(w, state->filled);
    write_vector(w, &state->gone);
    if (has_resume) {
        write_u64(w, state->resume.place);
        write_vector(w, &state->resume.upto);
    }
}

struct copy_state copy_state_of(const struct copy *copy)
{
    const struct transfer_resume *resume = &copy->resume;
    return (struct copy_state){
        .released = copy->first - 1,
        .gone = copy->gone,
        .is_new = copy->is_new,
        .is_retired = copy->drained_ticket != 0,
        .is_apart = copy->is_apart,
        .filled = copy->filled,
        .resume = resume->earlier.place > resume->current.place ? resume->earlier : resume->current,
    };
}

void copy_save_state(struct copy *copy)
{
    const struct copy_state state = copy_state_of(copy);
    uint8_t bytes[COPY_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    copy_state_write(&w, &state);
    Q_CHECK(!w.failed);
    (void)wal_append_state(copy->ctx->wal, copy->group, bytes_of(bytes, writer_size(&w)));
    copy->released = state.released;
}

void copy_save_drained(struct copy *copy)
{
    copy->drained_ticket = UINT64_MAX; /* For the STATE, which has no ticket yet. */
    copy_save_state(copy);
    copy->drained_ticket = wal_appended(copy->ctx->wal);
    copy->copies->drained_ticket = copy->drained_ticket;
}

void copy_fall_apart(struct copy *copy)
{
    Q_MARK(LEADERLESS_APART);
    copy->is_apart = true;
    copy->asked_count = 0;
    copy_save_state(copy);
}

void copy_came_together(struct copy *copy)
{
    copy->is_apart = false;
    copy_save_state(copy);
}

bool copy_state_read(struct bytes in, struct copy_state *out_state)
{
    struct reader r = reader_of(in);
    *out_state = (struct copy_state){0};
    if (read_u8(&r) != STATE_FORMAT) {
        return false;
    }
    out_state->released = read_u64(&r);
    const uint8_t flags = read_u8(&r);
    out_state->is_new = (flags & 1) != 0;
    out_state->is_retired = (flags & 2) != 0;
    out_state->is_apart = (flags & 4) != 0;
    out_state->filled = read_u64(&r);
    read_vector(&r, &out_state->gone);
    if ((flags & STATE_HAS_RESUME) != 0) {
        out_state->resume.place = read_u64(&r);
        read_vector(&r, &out_state->resume.upto);
    }
    return flags < 2 * STATE_HAS_RESUME && reader_is_done(&r);
}

/* ---- entries ---- */

static void resize_ring(struct copy *copy, size_t capacity)
{
    struct copy_entry *entries = heap_alloc_raw(capacity * sizeof *entries);
    for (raft_index i = copy->first; i <= copy->last; i++) {
        entries[i & (capacity - 1)] = *copy_entry_at(copy, i);
    }
    heap_free(copy->entries);
    copy->entries = entries;
    copy->capacity = capacity;
}

static struct copy_entry *add_entry(struct copy *copy,
                                    enum copy_entry_kind kind,
                                    struct payload *payload)
{
    if (copy->last + 1 - copy->first == copy->capacity) {
        resize_ring(copy, copy->capacity > 0 ? copy->capacity * 2 : RING_FIRST);
    }
    copy->last++;
    copy->bytes += payload->size + ENTRY_OVERHEAD;
    copy->ctx->log_memory += payload->size + LOG_ENTRY_MEMORY;
    struct copy_entry *entry = copy_entry_at(copy, copy->last);
    *entry = (struct copy_entry){.payload = payload, .kind = kind};
    if (kind != COPY_JUMP) {
        entry->dot = leaderless_record_dot(payload_bytes(payload));
        if (leaderless_record_merges(payload_bytes(payload))) {
            copy->merged_until = copy->last;
        }
    }
    return entry;
}

void copy_log(struct copy *copy,
              enum copy_entry_kind kind,
              struct payload *payload,
              const struct copy_return *answer_to)
{
    struct copy_entry *entry = add_entry(copy, kind, payload);
    const struct wal_entry record = {
        .stream = copy->group,
        .index = copy->last,
        .term = 1,
        .hlc = entry->dot.hlc,
        .kind = (uint8_t)kind,
        .payload = payload_bytes(payload),
    };
    entry->ticket = wal_append_entry(copy->ctx->wal, &record);
    entry->answer_to = answer_to != NULL ? *answer_to : (struct copy_return){0};
    if (list_is_empty(&copy->log_link)) {
        list_append(&copy->copies->logging, &copy->log_link);
    }
}

void copy_log_jump(struct copy *copy, const struct vector *to)
{
    const struct copy_state state = {.gone = *to};
    struct payload *payload = payload_new(COPY_STATE_SIZE_MAX);
    struct writer w = writer_of(payload->data, payload->size);
    copy_state_write(&w, &state);
    Q_CHECK(!w.failed);
    payload->size = writer_size(&w);
    copy_log(copy, COPY_JUMP, payload, NULL);
}

void copy_log_again(struct copy *copy, enum copy_entry_kind kind, struct payload *payload)
{
    (void)add_entry(copy, kind, payload);
}

void copy_make_stream_room(struct copy *copy, origin_id origin, size_t count)
{
    struct origin_stream *stream = leaderless_stream(&copy->core, origin);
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

/* ---- into the state ---- */

/* Of a JUMP: it is written as a STATE is. */
static struct vector vector_of(const struct copy_entry *entry)
{
    struct copy_state state;
    const bool is_sound = copy_state_read(payload_bytes(entry->payload), &state);
    Q_CHECK(is_sound);
    return state.gone;
}

const struct vector *copy_had(const struct copy *copy)
{
    static const struct vector nothing;
    return copy->is_new ? &nothing : &copy->core.applied;
}

static uint32_t key_tag_of(struct bytes key)
{
    return (uint32_t)hash_bytes(key) | 1;
}

bool copy_next_record(const struct copy *copy,
                      struct bytes key,
                      raft_index *at,
                      struct leaderless_record *out_record)
{
    const uint32_t tag = key_tag_of(key);
    while (*at < copy->last) {
        struct copy_entry *entry = copy_entry_at(copy, ++*at);
        if (entry->kind == COPY_JUMP || (entry->key_tag != 0 && entry->key_tag != tag)) {
            continue;
        }
        const int err = leaderless_record_decode(payload_bytes(entry->payload), out_record);
        Q_CHECK(err == Q_OK);
        entry->key_tag = key_tag_of(out_record->key);
        if (bytes_equal(out_record->key, key)) {
            return true;
        }
    }
    return false;
}

/* An operation comes once, whatever a vector of the state says; what else comes may be repeated. */
static void merge(struct copy *copy,
                  struct copy_entry *entry,
                  const struct leaderless_record *before,
                  const struct leaderless_record *news)
{
    if (entry->kind != COPY_WRITE || !vector_covers(copy_had(copy), news->version.dot)) {
        merging_store(copy, before, news);
    }
    entry->has_replaced = !version_is_gone(&before->version, copy->copies->clock.hlc.last);
    entry->was_merged = true;
    entry->newest = merging_newest(copy, news);
    if (version_exists(&before->version)) {
        const struct dot newest = merging_newest(copy, before);
        entry->newest = dot_compare(newest, entry->newest) > 0 ? newest : entry->newest;
    }
}

/* Decides by that, and by what the key is by now. */
static int store(struct copy *copy, struct copy_entry *entry)
{
    struct leaderless_record record;
    int err = leaderless_record_decode(payload_bytes(entry->payload), &record);
    Q_CHECK(err == Q_OK);
    struct stored_version before;
    err = stored_read(&copy->machine, record.key, &before);
    if (err != Q_OK) {
        return err;
    }
    const struct version current = before.record.version;
    if (entry->kind == COPY_WRITE) {
        conflicts_look(copy, &before.record, &record);
    }
    if ((record.is_merged || before.record.is_merged) && entry->kind != COPY_RESTORE) {
        merge(copy, entry, &before.record, &record);
        stored_release(&copy->machine, &before);
        return Q_OK;
    }
    const bool replaces =
        entry->kind == COPY_RESTORE || version_replaces(&current, &record.version, copy_had(copy));
    const struct version *stays = replaces ? &record.version : &current;
    if (replaces) {
        stored_write(&copy->machine, &record, &before.record);
        copy_feed_note(copy, &current, &record, &record.version);
    }
    entry->has_replaced = !version_is_gone(&current, copy->copies->clock.hlc.last);
    entry->newest = write_round_newest(stays, copy->copies->stable.time);
    stored_release(&copy->machine, &before);
    return Q_OK;
}

static int apply_entry(struct copy *copy, raft_index index)
{
    struct copy_entry *entry = copy_entry_at(copy, index);
    const int err = entry->kind == COPY_JUMP ? Q_OK : store(copy, entry);
    if (err != Q_OK) {
        return err;
    }
    copy->machine.meta.applied_index = index;
    copy->machine.meta.applied_term = 1;
    return Q_OK;
}

/* What the entry makes of V, while the log is read again. */
static void recover_entry(struct copy *copy, const struct copy_entry *entry)
{
    if (entry->kind == COPY_JUMP) {
        const struct vector to = vector_of(entry);
        parting_recover(copy, &to);
        leaderless_jump(&copy->core, &to);
        copy->is_new = false;
    } else if (entry->kind == COPY_WRITE && !vector_covers(&copy->core.applied, entry->dot)) {
        const origin_id origin = entry->dot.origin;
        if (vector_place(&copy->core.applied, origin) == copy->core.applied.count) {
            parting_recover(copy, &(struct vector){.count = 1, .entries = {entry->dot}});
            (void)leaderless_add_origin(&copy->core, origin, 0);
        }
        copy_make_stream_room(copy, origin, 1);
        const struct origin_operation operation = {entry->dot.hlc, payload_bytes(entry->payload)};
        leaderless_recover(&copy->core, origin, &operation);
    }
}

int copy_apply_recovered(struct copy *copy)
{
    const raft_index applied = copy->machine.meta.applied_index;
    int err = Q_OK;
    machine_borrow(&copy->machine, &copy->ctx->machine_scratch);
    for (raft_index i = copy->first; i <= copy->last && err == Q_OK; i++) {
        err = i > applied ? apply_entry(copy, i) : Q_OK;
        if (err == Q_OK) {
            recover_entry(copy, copy_entry_at(copy, i));
        }
        if (err == Q_OK && copy->machine.overlay.bytes > APPLY_BYTES_MAX) {
            err = machine_commit(&copy->machine);
        }
    }
    if (err == Q_OK && copy->machine.overlay.operation_count > 0) {
        err = machine_commit(&copy->machine);
    }
    if (err == Q_OK) {
        machine_give_back(&copy->machine, &copy->ctx->machine_scratch);
    }
    return err;
}

static bool is_durable(const struct copy *copy, raft_index index)
{
    return index <= copy->last && copy_entry_at(copy, index)->ticket <= wal_durable(copy->ctx->wal);
}

/* V is raised entry by entry: what comes behind in the same batch is judged by it. */
static void raise_vector(struct copy *copy, const struct copy_entry *entry)
{
    if (entry->kind == COPY_WRITE) {
        leaderless_applied(&copy->core, entry->dot);
    } else if (entry->kind == COPY_JUMP) {
        Q_MARK(LEADERLESS_JUMPED);
        const struct vector to = vector_of(entry);
        leaderless_jump(&copy->core, &to);
        copy->is_new = false;
        /* A new origin must stamp above every replica's floor, which may exceed the stable time. */
        for (size_t i = 0; i < to.count; i++) {
            hlc_observe(&copy->copies->clock.hlc, to.entries[i].hlc);
        }
    }
}

bool copy_is_writing(const struct copy *copy, struct bytes key)
{
    struct leaderless_record record;
    raft_index at = copy->machine.meta.applied_index;
    return copy_next_record(copy, key, &at, &record);
}

/* The copy's part of the node's `keep_bytes`. New copies have no streams, so they leave the other
 * copies' parts as they are. */
static uint64_t keep_share(const struct copy *copy, uint64_t keep_bytes)
{
    const struct copies *copies = copy->copies;
    const bool counts_all = copy->is_new || copies->new_count >= copies->count;
    return keep_bytes / (counts_all ? copies->count : copies->count - copies->new_count);
}

static bool log_memory_exceeds(const struct node_context *ctx, uint64_t percent)
{
    return ctx->options.log_memory_max > 0 &&
           ctx->log_memory > ctx->options.log_memory_max / 100 * percent;
}

bool copy_is_backlogged(const struct copy *copy)
{
    const struct node_context *ctx = copy->ctx;
    if (log_is_behind(ctx) || copies_are_stalled(copy->copies)) {
        return true;
    }
    /* Pages must not fill the budget, because the streams of all copies would be cut for them. */
    if (log_memory_exceeds(ctx, 75) &&
        copy->bytes > keep_share(copy, ctx->options.log_keep_bytes)) {
        return true;
    }
    return copy->first <= copy->last &&
           copy_entry_at(copy, copy->last)->ticket > wal_durable(ctx->wal) + BACKLOG_SIZE_MAX;
}

/* Each entry reads its key's version first: the cache misses of the next few overlap. */
static void prefetch_entries(const struct copy *copy,
                             raft_index first,
                             struct placed_key keys[PREFETCH_REQUESTS_MAX])
{
    size_t count = 0;
    for (; count < PREFETCH_REQUESTS_MAX && is_durable(copy, first + count); count++) {
        const struct copy_entry *entry = copy_entry_at(copy, first + count);
        keys[count] = (struct placed_key){0};
        if (entry->kind != COPY_JUMP) {
            keys[count].key = leaderless_record_key(payload_bytes(entry->payload));
        }
    }
    machine_prefetch(&copy->machine, keys, count);
}

/* Applies what is durable, up to a limit, as one batch. */
static int apply_batch(struct copy *copy, raft_index *out_last)
{
    size_t bytes = 0;
    const raft_index first = copy->machine.meta.applied_index + 1;
    raft_index next = first;
    struct placed_key keys[PREFETCH_REQUESTS_MAX] = {0};
    machine_borrow(&copy->machine, &copy->ctx->machine_scratch);
    while (is_durable(copy, next) && bytes < APPLY_BYTES_MAX) {
        if ((next - first) % PREFETCH_REQUESTS_MAX == 0) {
            prefetch_entries(copy, next, keys);
        }
        copy->machine.placed = keys[(next - first) % PREFETCH_REQUESTS_MAX];
        const int err = apply_entry(copy, next);
        copy->machine.placed = (struct placed_key){0};
        if (err != Q_OK) {
            return err;
        }
        bytes += copy_entry_at(copy, next)->payload->size;
        raise_vector(copy, copy_entry_at(copy, next));
        next++;
    }
    *out_last = next - 1;
    const int err = machine_commit(&copy->machine);
    machine_give_back(&copy->machine, &copy->ctx->machine_scratch);
    return err;
}

/* Those who wait hear of it, and so do the origins of operations: their streams go on from there.
 */
static void tell_of(struct copy *copy, raft_index first, raft_index last)
{
    node_id origins[VECTOR_MAX];
    size_t count = 0;
    for (raft_index i = first; i <= last; i++) {
        const struct copy_entry entry =
            *copy_entry_at(copy, i); /* Who is answered may ask for more. */
        size_t at = 0;
        while (at < count && origins[at] != entry.dot.origin) {
            at++;
        }
        if (entry.kind == COPY_WRITE && at == count && entry.dot.origin != copy->ctx->self) {
            origins[count++] = entry.dot.origin;
        }
        copy_answer_entry(copy, &entry);
    }
    for (size_t i = 0; i < count; i++) {
        copy_send_receipts(copy, origins[i], first, last);
        copy_report(copy, origins[i], false);
    }
    copy_answer_held(copy);
    copy_touch(copy);
}

/* Applied entries stay in memory until their effects are flushed. Over the budget, applying waits
 * for that flush, which slows the writers. */
static bool awaits_flush(struct copy *copy)
{
    const struct node_context *ctx = copy->ctx;
    if (!log_is_over_memory(ctx)) {
        return false;
    }
    const uint64_t keep_bytes = ctx->options.log_memory_max / 4;
    copy_trim(copy, keep_bytes);
    return log_is_over_memory(ctx) && copy->bytes > keep_share(copy, keep_bytes) &&
           copy->first <= copy->machine.meta.applied_index;
}

static void apply_durable(struct copy *copy)
{
    struct node_context *ctx = copy->ctx;
    const bool is_paused = awaits_flush(copy);
    while (ctx->failure == Q_OK && is_durable(copy, copy->machine.meta.applied_index + 1)) {
        if (is_paused || disk_is_stalled(copy->copies->groups)) {
            /* A write to a stalled engine would hold up the event loop until a flush ends. */
            copy->copies->apply_at_ms = ctx->now_ms + STALLED_POLL_MS;
            return;
        }
        const raft_index first = copy->machine.meta.applied_index + 1;
        raft_index last = first;
        const uint64_t began_us = apply_timer_begin(&ctx->apply_timer);
        const int err = apply_batch(copy, &last);
        if (err != Q_OK) {
            node_fail_storage(ctx, err, "writing applied entries to db/ failed");
            return;
        }
        apply_timer_end(&ctx->apply_timer, began_us);
        tell_of(copy, first, last);
        scrub_schedule(copy);
    }
}

void copies_log_done(struct copies *copies)
{
    copies_reserved(copies);
    copies->apply_at_ms = UINT64_MAX;
    struct list waiting;
    list_init(&waiting);
    struct list *link = list_first(&copies->logging);
    while (link != NULL) {
        list_remove(link);
        list_append(&waiting, link);
        link = list_first(&copies->logging);
    }
    link = list_first(&waiting);
    while (link != NULL) {
        struct copy *copy = LIST_ITEM(link, struct copy, log_link);
        list_remove(link);
        apply_durable(copy);
        if (copy->machine.meta.applied_index < copy->last && list_is_empty(&copy->log_link)) {
            list_append(&copies->logging, &copy->log_link);
        }
        link = list_first(&waiting);
    }
}

/* ---- letting go ---- */

/* No stream has it any more. */
static bool is_free(struct copy *copy, const struct copy_entry *entry)
{
    return entry->kind != COPY_WRITE ||
           vector_place(&copy->core.applied, entry->dot.origin) == copy->core.applied.count ||
           leaderless_stream(&copy->core, entry->dot.origin)->start >= entry->dot.hlc;
}

static void drop_first(struct copy *copy)
{
    const struct copy_entry *entry = copy_entry_at(copy, copy->first);
    if (entry->kind == COPY_WRITE) {
        (void)vector_raise(&copy->gone, entry->dot);
    } else if (entry->kind == COPY_JUMP) {
        const struct vector to = vector_of(entry);
        (void)vector_merge(&copy->gone, &to);
        vector_compact(&copy->gone);
    }
    copy->bytes -= entry->payload->size + ENTRY_OVERHEAD;
    copy->ctx->log_memory -= entry->payload->size + LOG_ENTRY_MEMORY;
    payload_unref(entry->payload);
    copy->first++;
}

/* As drop_first, even if a peer has yet to get it from a stream. */
static void force_first(struct copy *copy)
{
    const struct copy_entry *entry = copy_entry_at(copy, copy->first);
    if (!is_free(copy, entry)) {
        Q_MARK(LEADERLESS_STREAM_CUT);
        origin_stream_trim(leaderless_stream(&copy->core, entry->dot.origin), entry->dot.hlc);
    }
    drop_first(copy);
}

int copy_replay(struct copy *shadow, enum copy_entry_kind kind, struct bytes bytes)
{
    Q_CHECK(bytes.size > 0 && shadow->first > shadow->last);
    struct payload *payload = payload_new(bytes.size);
    memcpy(payload->data, bytes.data, bytes.size);
    const struct copy_entry *entry = add_entry(shadow, kind, payload);
    const bool is_applied = shadow->last <= shadow->machine.meta.applied_index;
    const int err = is_applied ? Q_OK : apply_entry(shadow, shadow->last);
    if (err == Q_OK) {
        recover_entry(shadow, entry);
        force_first(shadow);
    }
    return err;
}

void copy_free_entries(struct copy *copy)
{
    for (raft_index i = copy->first; i <= copy->last; i++) {
        struct payload *payload = copy_entry_at(copy, i)->payload;
        copy->ctx->log_memory -= payload->size + LOG_ENTRY_MEMORY;
        payload_unref(payload);
    }
    heap_free(copy->entries);
}

static void shrink_rings(struct copy *copy)
{
    const size_t capacity = log_ring_shrunk(copy->capacity, (size_t)(copy->last + 1 - copy->first));
    if (capacity == copy->capacity) {
        return;
    }
    resize_ring(copy, capacity);
    for (size_t i = 0; i < copy->core.applied.count; i++) {
        struct origin_stream *stream = &copy->core.origins[i].stream;
        const size_t count = log_ring_shrunk(stream->capacity, stream->count);
        if (count < stream->capacity) {
            heap_free(
                origin_stream_grow(stream, heap_alloc_raw(count * sizeof *stream->slots), count));
        }
    }
}

static void flush(struct copies *copies)
{
    const uint64_t gap_ms = log_memory_exceeds(copies->ctx, 50) ? FLUSH_URGENT_MS : FLUSH_MS;
    if (copies->flushed_at_ms > 0 && copies->ctx->now_ms < copies->flushed_at_ms + gap_ms) {
        return;
    }
    copies->flushed_at_ms = copies->ctx->now_ms;
    const int err = copies->ctx->engine->ops->flush(copies->ctx->engine, false);
    if (err != Q_OK && err != Q_EBUSY) {
        node_fail_storage(copies->ctx, err, "flushing db/ failed");
    }
}

/* A receiver that pauses for its disk and misses a write has all scanned keys read again. */
static bool is_kept_for_transfer(struct copy *copy, const struct copy_entry *entry, uint64_t keep)
{
    return copy->bytes / TRANSFER_KEEPS < keep && !log_memory_exceeds(copy->ctx, 75) &&
           transfer_needs_write(copy, entry->dot);
}

/* Drops entries from the front: those that nobody needs, and all up to `wanted` or while there are
 * more than `keep` bytes. None that a crash could still need. */
static void drop_entries(struct copy *copy, uint64_t keep, raft_index wanted)
{
    uint64_t persisted = 0;
    if (copy->first > copy->last) {
        return;
    }
    const int err = machine_persisted(&copy->machine, &persisted);
    if (err != Q_OK) {
        node_fail_storage(copy->ctx, err, "making db/ persistent failed");
        return;
    }
    while (copy->first <= copy->last && copy->first <= persisted) {
        const struct copy_entry *entry = copy_entry_at(copy, copy->first);
        if (!is_free(copy, entry) && copy->first > wanted &&
            (copy->bytes <= keep || is_kept_for_transfer(copy, entry, keep))) {
            return;
        }
        force_first(copy);
    }
    if (copy->first <= copy->last && (copy->bytes > keep || copy->first <= wanted)) {
        flush(copy->copies);
    }
}

void copy_release(struct copy *copy)
{
    copy_save_state(copy);
    wal_release(copy->ctx->wal, copy->group, copy->released);
    copy->release_at_ms = copy->ctx->now_ms + RELEASE_MS;
}

void copy_trim(struct copy *copy, uint64_t keep_bytes)
{
    const struct copies *copies = copy->copies;
    leaderless_trim(&copy->core, copies->stable.time, SIZE_MAX);
    drop_entries(copy, keep_share(copy, keep_bytes), 0);
    shrink_rings(copy);
    if (copy->released < copy->first - 1 && copies->ctx->now_ms >= copy->release_at_ms) {
        copy_release(copy);
    }
}

void copies_trim(struct copies *copies, uint64_t keep_bytes)
{
    const struct list *all = &copies->all;
    for (struct list *link = all->next; link != all && copies->ctx->failure == Q_OK;
         link = link->next) {
        copy_trim(LIST_ITEM(link, struct copy, link), keep_bytes);
    }
}

void copy_let_go(struct copy *copy, raft_index index)
{
    drop_entries(copy, UINT64_MAX, index);
    if (copy->released < copy->first - 1) {
        copy_release(copy);
    }
}
