/* A replica's log: appending entries, applying them to the state, and trimming them. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/leaderless/rounds/write_round.h"
#include "db/machine/prefetch.h"
#include "db/machine/versions.h"
#include "node/background/pacer.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/groups/disk_space.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page_reader.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/storage/conflicts.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/router/request/requests.h"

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
/* The flag for leaderless_state.skips_stranded_scan. */
#define STATE_STRANDED_IN_LOG 16
/* The unsynced or unapplied bytes of a replica at which it stops asking for pages. */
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

void leaderless_state_write(struct writer *w, const struct leaderless_state *state)
{
    const bool has_resume = state->resume.place != 0;
    write_u8(w, STATE_FORMAT);
    write_u64(w, state->released);
    write_u8(w, (uint8_t)(state->is_new | state->is_retired << 1 | state->needs_resync << 2 |
                          (has_resume ? STATE_HAS_RESUME : 0) |
                          (state->skips_stranded_scan ? STATE_STRANDED_IN_LOG : 0)));
    write_u64(w, state->filled);
    write_vector(w, &state->gone);
    if (has_resume) {
        write_u64(w, state->resume.place);
        write_vector(w, &state->resume.upto);
    }
}

struct leaderless_state leaderless_state_of(const struct leaderless_replica *replica)
{
    const struct transfer_resume *resume = &replica->resume;
    return (struct leaderless_state){
        .released = replica->first - 1,
        .gone = replica->gone,
        .is_new = !leaderless_has_state(replica),
        .is_retired = replica_life_is_retired(&replica->life),
        .needs_resync = replica->life.needs_resync,
        .filled = replica->life.filled,
        .skips_stranded_scan =
            node_has_version(replica->ctx, CLUSTER_VERSION_4) && stranded_are_in_log(replica),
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
    return flags < 2 * STATE_STRANDED_IN_LOG && reader_is_done(&r);
}

/* ---- entries ---- */

static void resize_ring(struct leaderless_replica *replica, size_t capacity)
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
        resize_ring(replica, replica->capacity > 0 ? replica->capacity * 2 : RING_FIRST);
    }
    replica->last++;
    replica->bytes += payload->size + ENTRY_OVERHEAD;
    replica->ctx->log_memory += payload->size + LOG_ENTRY_MEMORY;
    struct leaderless_entry *entry = leaderless_entry_at(replica, replica->last);
    *entry = (struct leaderless_entry){.payload = payload, .kind = kind};
    if (kind != LEADERLESS_ENTRY_JUMP) {
        entry->dot = leaderless_record_dot(payload_bytes(payload));
        if (leaderless_record_merges(payload_bytes(payload))) {
            replica->merged_until = replica->last;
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

/* ---- into the state ---- */

/* Decodes a JUMP, which has the format of a STATE. */
static struct vector vector_of(const struct leaderless_entry *entry)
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
        if (entry->kind == LEADERLESS_ENTRY_JUMP ||
            (entry->key_tag != 0 && entry->key_tag != tag)) {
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
static void merge_entry(struct leaderless_replica *replica,
                        struct leaderless_entry *entry,
                        const struct leaderless_record *before,
                        const struct leaderless_record *news)
{
    if (entry->kind != LEADERLESS_ENTRY_WRITE ||
        !vector_covers(leaderless_replica_vector(replica), news->version.dot)) {
        entry->has_changed = crdt_store_store(replica, before, news);
    }
    entry->has_replaced =
        !version_is_gone(&before->version, replica->shards->clock.stamps.hlc.last);
    entry->was_merged = true;
    entry->newest = crdt_store_newest(replica, news);
    if (version_exists(&before->version)) {
        const struct dot newest = crdt_store_newest(replica, before);
        entry->newest = dot_compare(newest, entry->newest) > 0 ? newest : entry->newest;
    }
}

/* Decides by that, and by what the key is by now. */
static int store_entry(struct leaderless_replica *replica, struct leaderless_entry *entry)
{
    struct leaderless_record record;
    int err = leaderless_record_decode(payload_bytes(entry->payload), &record);
    Q_CHECK(err == Q_OK);
    struct stored_version before;
    err = stored_read(&replica->machine, record.key, &before);
    if (err != Q_OK) {
        return err;
    }
    const struct version current = before.record.version;
    if (entry->kind == LEADERLESS_ENTRY_WRITE) {
        conflicts_detect(replica, &before.record, &record);
    }
    if ((record.is_merged || before.record.is_merged) && entry->kind != LEADERLESS_ENTRY_RESTORE) {
        merge_entry(replica, entry, &before.record, &record);
        stored_release(&replica->machine, &before);
        return Q_OK;
    }
    const bool replaces =
        entry->kind == LEADERLESS_ENTRY_RESTORE ||
        version_replaces(&current, &record.version, leaderless_replica_vector(replica));
    const struct version *stays = replaces ? &record.version : &current;
    if (replaces) {
        stored_write(&replica->machine, &record, &before.record);
        leaderless_feed_note(replica, &current, &record, &record.version);
    }
    entry->has_replaced = !version_is_gone(&current, replica->shards->clock.stamps.hlc.last);
    entry->newest = write_round_newest(stays, replica->shards->stable.time);
    entry->has_changed = replaces;
    stored_release(&replica->machine, &before);
    return Q_OK;
}

static int apply_entry(struct leaderless_replica *replica, raft_index index)
{
    struct leaderless_entry *entry = leaderless_entry_at(replica, index);
    const int err = entry->kind == LEADERLESS_ENTRY_JUMP ? Q_OK : store_entry(replica, entry);
    if (err != Q_OK) {
        return err;
    }
    replica->machine.meta.applied_index = index;
    replica->machine.meta.applied_term = 1;
    return Q_OK;
}

/* Applies the entry to V and the lists of stranded writes during log replay. */
static void recover_entry(struct leaderless_replica *replica, raft_index index)
{
    const struct leaderless_entry *entry = leaderless_entry_at(replica, index);
    if (entry->kind == LEADERLESS_ENTRY_REPAIR) {
        stranded_note(replica, index);
    } else if (entry->kind == LEADERLESS_ENTRY_JUMP) {
        const struct vector to = vector_of(entry);
        life_driver_make_room(replica, &to);
        leaderless_jump(&replica->core, &to);
        life_driver_notify(replica, (struct life_event){.kind = LIFE_VECTOR_ADOPTED});
    } else if (entry->kind == LEADERLESS_ENTRY_WRITE &&
               !vector_covers(&replica->core.applied, entry->dot)) {
        const origin_id origin = entry->dot.origin;
        if (vector_place(&replica->core.applied, origin) == replica->core.applied.count) {
            life_driver_make_room(replica, &(struct vector){.count = 1, .entries = {entry->dot}});
            (void)leaderless_add_origin(&replica->core, origin, 0);
        }
        leaderless_make_stream_room(replica, origin, 1);
        const struct origin_operation operation = {entry->dot.hlc, payload_bytes(entry->payload)};
        leaderless_recover(&replica->core, origin, &operation);
    }
}

int leaderless_log_apply_recovered(struct leaderless_replica *replica)
{
    /* `quorate recover` needs only V, and may not write to the engine. */
    const raft_index applied =
        replica->ctx->options.is_in_jar ? replica->last : replica->machine.meta.applied_index;
    int err = Q_OK;
    machine_borrow(&replica->machine, &replica->ctx->machine_scratch);
    for (raft_index i = replica->first; i <= replica->last && err == Q_OK; i++) {
        err = i > applied ? apply_entry(replica, i) : Q_OK;
        if (err == Q_OK) {
            recover_entry(replica, i);
        }
        if (err == Q_OK && replica->machine.overlay.bytes > APPLY_BYTES_MAX) {
            err = machine_commit(&replica->machine);
        }
    }
    /* Also if no key has changed: an entry stays in the log until the engine has its index. */
    if (err == Q_OK && replica->last > applied) {
        err = machine_commit(&replica->machine);
    }
    if (err == Q_OK) {
        machine_give_back(&replica->machine, &replica->ctx->machine_scratch);
    }
    return err;
}

static bool is_durable(const struct leaderless_replica *replica, raft_index index)
{
    return index <= replica->last &&
           leaderless_entry_at(replica, index)->ticket <= wal_durable(replica->ctx->wal);
}

/* V is raised entry by entry: what comes behind in the same batch is judged by it. */
static void raise_vector(struct leaderless_replica *replica, const struct leaderless_entry *entry)
{
    if (entry->kind == LEADERLESS_ENTRY_WRITE) {
        leaderless_applied(&replica->core, entry->dot);
    } else if (entry->kind == LEADERLESS_ENTRY_JUMP) {
        Q_MARK(LEADERLESS_JUMPED);
        const struct vector to = vector_of(entry);
        leaderless_jump(&replica->core, &to);
        life_driver_notify(replica, (struct life_event){.kind = LIFE_VECTOR_ADOPTED});
        /* A new origin must stamp above every replica's floor, which may exceed the stable time. */
        for (size_t i = 0; i < to.count; i++) {
            hlc_observe(&replica->shards->clock.stamps.hlc, to.entries[i].hlc);
        }
    }
}

bool leaderless_replica_is_writing(const struct leaderless_replica *replica, struct bytes key)
{
    struct leaderless_record record;
    raft_index at = replica->machine.meta.applied_index;
    return leaderless_log_next_record(replica, key, &at, &record);
}

/* The replica's part of the node's `keep_bytes`. New replicas have no streams, so they leave the
 * other replicas' parts as they are. */
static uint64_t keep_share(const struct leaderless_replica *replica, uint64_t keep_bytes)
{
    const struct leaderless_shards *shards = replica->shards;
    const bool counts_all = !leaderless_has_state(replica) || shards->new_count >= shards->count;
    return keep_bytes / (counts_all ? shards->count : shards->count - shards->new_count);
}

static bool log_memory_exceeds(const struct node_context *ctx, uint64_t percent)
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
    /* Pages must not fill the budget, because the streams of all replicas would be cut for them. */
    if (log_memory_exceeds(ctx, 75) && replica->bytes > keep_share(replica, log_memory_keep(ctx))) {
        return true;
    }
    const raft_index next = replica->machine.meta.applied_index + 1;
    if (next > replica->last) {
        return false;
    }
    const wal_lsn done = min_u64(leaderless_entry_at(replica, next)->ticket, wal_durable(ctx->wal));
    return leaderless_entry_at(replica, replica->last)->ticket > done + BACKLOG_SIZE_MAX;
}

/* Each entry reads its key's version first: the cache misses of the next few overlap. */
static void prefetch_entries(const struct leaderless_replica *replica,
                             raft_index first,
                             struct placed_key keys[PREFETCH_REQUESTS_MAX])
{
    size_t count = 0;
    for (; count < PREFETCH_REQUESTS_MAX && is_durable(replica, first + count); count++) {
        const struct leaderless_entry *entry = leaderless_entry_at(replica, first + count);
        keys[count] = (struct placed_key){0};
        if (entry->kind != LEADERLESS_ENTRY_JUMP) {
            keys[count].key = leaderless_record_key(payload_bytes(entry->payload));
        }
    }
    machine_prefetch(&replica->machine, keys, count);
}

/* Applies what is durable, up to `limit` and APPLY_BYTES_MAX, as one batch. */
static int apply_batch(struct leaderless_replica *replica, raft_index limit, raft_index *out_last)
{
    size_t bytes = 0;
    const raft_index first = replica->machine.meta.applied_index + 1;
    raft_index next = first;
    struct placed_key keys[PREFETCH_REQUESTS_MAX] = {0};
    machine_borrow(&replica->machine, &replica->ctx->machine_scratch);
    while (next <= limit && is_durable(replica, next) && bytes < APPLY_BYTES_MAX) {
        if ((next - first) % PREFETCH_REQUESTS_MAX == 0) {
            prefetch_entries(replica, next, keys);
        }
        replica->machine.placed = keys[(next - first) % PREFETCH_REQUESTS_MAX];
        const int err = apply_entry(replica, next);
        replica->machine.placed = (struct placed_key){0};
        if (err != Q_OK) {
            return err;
        }
        const struct leaderless_entry *entry = leaderless_entry_at(replica, next);
        bytes += entry->payload->size;
        raise_vector(replica, entry);
        if (entry->kind == LEADERLESS_ENTRY_REPAIR && entry->has_changed) {
            stranded_note(replica, next);
        }
        next++;
    }
    *out_last = next - 1;
    const int err = machine_commit(&replica->machine);
    machine_give_back(&replica->machine, &replica->ctx->machine_scratch);
    return err;
}

/* Answers the requests that wait for these entries, and reports to their origins, so that their
 * streams continue. */
static void acknowledge_entries(struct leaderless_replica *replica,
                                raft_index first,
                                raft_index last)
{
    node_id origins[VECTOR_MAX];
    size_t count = 0;
    for (raft_index i = first; i <= last; i++) {
        const struct leaderless_entry entry =
            *leaderless_entry_at(replica, i); /* By value: an answer may grow the ring. */
        size_t at = 0;
        while (at < count && origins[at] != entry.dot.origin) {
            at++;
        }
        if (entry.kind == LEADERLESS_ENTRY_WRITE && at == count &&
            entry.dot.origin != replica->ctx->self) {
            origins[count++] = entry.dot.origin;
        }
        leaderless_answer_entry(replica, &entry);
    }
    for (size_t i = 0; i < count; i++) {
        leaderless_send_receipts(replica, origins[i], first, last);
        leaderless_replica_report(replica, origins[i], false);
    }
    leaderless_answer_held(replica);
    leaderless_replica_touch(replica);
}

/* Applied entries stay in memory until their effects are flushed. Over the budget, applying waits
 * for that flush, which slows the writers. */
static bool awaits_flush(struct leaderless_replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    if (!log_is_over_memory(ctx)) {
        return false;
    }
    const uint64_t keep_bytes = ctx->options.log_memory_max / 4;
    leaderless_log_trim(replica, keep_bytes);
    return log_is_over_memory(ctx) && replica->bytes > keep_share(replica, keep_bytes) &&
           replica->first <= replica->machine.meta.applied_index;
}

/* The last entry of the next part of a state transfer. Writes from streams do not count. */
static raft_index end_of_part(const struct leaderless_replica *replica, uint64_t waited_ms)
{
    const struct transfer_part max = transfer_next_part(replica, waited_ms);
    raft_index last = replica->machine.meta.applied_index;
    size_t count = 0;
    size_t size = 0;
    while (count < max.count && size < max.size && is_durable(replica, last + 1)) {
        const struct leaderless_entry *entry = leaderless_entry_at(replica, ++last);
        if (entry->kind == LEADERLESS_ENTRY_REPAIR) {
            count++;
            size += entry->payload->size;
        }
    }
    return last;
}

static void apply_up_to(struct leaderless_replica *replica, raft_index limit)
{
    struct node_context *ctx = replica->ctx;
    const bool is_paused = awaits_flush(replica);
    while (ctx->failure == Q_OK && replica->machine.meta.applied_index < limit &&
           is_durable(replica, replica->machine.meta.applied_index + 1)) {
        if (is_paused || disk_is_stalled(replica->shards->groups)) {
            /* A write to a stalled engine would hold up the event loop until a flush ends. */
            replica->shards->apply_at_ms = ctx->now_ms + STALLED_POLL_MS;
            return;
        }
        const raft_index first = replica->machine.meta.applied_index + 1;
        raft_index last = first;
        const uint64_t began_us = apply_timer_begin(&ctx->apply_timer);
        const int err = apply_batch(replica, limit, &last);
        if (err != Q_OK) {
            node_fail_storage(ctx, err, "writing applied entries to db/ failed");
            return;
        }
        apply_timer_end(&ctx->apply_timer, began_us);
        acknowledge_entries(replica, first, last);
        scrub_schedule(replica);
    }
}

static void apply_part(struct leaderless_replica *replica, uint64_t waited_ms)
{
    struct pacer *pacer = replica->ctx->pacer;
    const raft_index before = replica->machine.meta.applied_index;
    const raft_index last = end_of_part(replica, waited_ms);
    const uint64_t began = pacer_begin_intake(pacer);
    apply_up_to(replica, last);
    if (last > before && replica->machine.meta.applied_index == last) {
        pacer_charge_intake(pacer, began);
        replica->shards->applies_pages |= is_durable(replica, last + 1);
        transfer_acknowledge_if_due(replica);
    }
}

static void apply_durable(struct leaderless_replica *replica, uint64_t waited_ms)
{
    const bool had_state = leaderless_has_state(replica);
    if (transfer_has_pending_pages(replica)) {
        apply_part(replica, waited_ms);
    } else {
        apply_up_to(replica, UINT64_MAX);
    }
    if (!had_state && leaderless_has_state(replica)) {
        requests_retry_parked(replica->shards->router);
    }
}

void leaderless_shards_log_done(struct leaderless_shards *shards)
{
    const uint64_t waited_ms =
        shards->applies_pages ? minus_u64(shards->ctx->now_ms, shards->part_ended_ms) : 0;
    leaderless_clock_reserved(shards);
    shards->apply_at_ms = UINT64_MAX;
    shards->applies_pages = false;
    struct list waiting;
    list_init(&waiting);
    struct list *link = list_first(&shards->logging);
    while (link != NULL) {
        list_remove(link);
        list_append(&waiting, link);
        link = list_first(&shards->logging);
    }
    link = list_first(&waiting);
    while (link != NULL) {
        struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, log_link);
        list_remove(link);
        apply_durable(replica, waited_ms);
        if (replica->machine.meta.applied_index < replica->last &&
            list_is_empty(&replica->log_link)) {
            list_append(&shards->logging, &replica->log_link);
        }
        link = list_first(&waiting);
    }
    if (shards->applies_pages) {
        shards->part_ended_ms = shards->ctx->env->monotonic_ms(shards->ctx->env->context);
    }
}

/* ---- letting go ---- */

/* No stream has it any more. */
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
        const struct vector to = vector_of(entry);
        (void)vector_merge(&replica->gone, &to);
        vector_compact(&replica->gone);
    }
    replica->bytes -= entry->payload->size + ENTRY_OVERHEAD;
    replica->ctx->log_memory -= entry->payload->size + LOG_ENTRY_MEMORY;
    payload_unref(entry->payload);
    replica->first++;
}

/* As drop_first, even if a peer has yet to get it from a stream. */
static void force_first(struct leaderless_replica *replica)
{
    const struct leaderless_entry *entry = leaderless_entry_at(replica, replica->first);
    if (!is_free(replica, entry)) {
        Q_MARK(LEADERLESS_STREAM_CUT);
        origin_stream_trim(leaderless_stream(&replica->core, entry->dot.origin), entry->dot.hlc);
    }
    drop_first(replica);
}

int leaderless_log_replay(struct leaderless_replica *shadow,
                          enum leaderless_entry_kind kind,
                          struct bytes bytes)
{
    Q_CHECK(bytes.size > 0 && shadow->first > shadow->last);
    struct payload *payload = payload_new(bytes.size);
    memcpy(payload->data, bytes.data, bytes.size);
    leaderless_log_restore(shadow, kind, payload);
    const bool is_applied = shadow->last <= shadow->machine.meta.applied_index;
    const int err = is_applied ? Q_OK : apply_entry(shadow, shadow->last);
    if (err == Q_OK) {
        recover_entry(shadow, shadow->last);
        force_first(shadow);
    }
    return err;
}

void leaderless_log_free_entries(struct leaderless_replica *replica)
{
    for (raft_index i = replica->first; i <= replica->last; i++) {
        struct payload *payload = leaderless_entry_at(replica, i)->payload;
        replica->ctx->log_memory -= payload->size + LOG_ENTRY_MEMORY;
        payload_unref(payload);
    }
    heap_free(replica->entries);
}

static void shrink_rings(struct leaderless_replica *replica)
{
    const size_t capacity =
        log_ring_shrunk(replica->capacity, (size_t)(replica->last + 1 - replica->first));
    if (capacity == replica->capacity) {
        return;
    }
    resize_ring(replica, capacity);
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
    const uint64_t gap_ms = log_memory_exceeds(shards->ctx, 50) ? FLUSH_URGENT_MS : FLUSH_MS;
    if (shards->flushed_at_ms > 0 && shards->ctx->now_ms < shards->flushed_at_ms + gap_ms) {
        return;
    }
    shards->flushed_at_ms = shards->ctx->now_ms;
    const int err = shards->ctx->engine->ops->flush(shards->ctx->engine, false);
    if (err != Q_OK && err != Q_EBUSY) {
        node_fail_storage(shards->ctx, err, "flushing db/ failed");
    }
}

/* A receiver that pauses for its disk and misses a write has all scanned keys read again. */
static bool is_kept_for_transfer(struct leaderless_replica *replica,
                                 const struct leaderless_entry *entry,
                                 uint64_t keep)
{
    return replica->bytes / TRANSFER_KEEPS < keep && !log_memory_exceeds(replica->ctx, 75) &&
           page_readers_need_write(replica, entry->dot);
}

/* Drops entries from the front: those in no stream, and all up to `wanted` or beyond `keep` bytes.
 * Keeps those that recovery would need. */
static void drop_entries(struct leaderless_replica *replica, uint64_t keep, raft_index wanted)
{
    uint64_t persisted = 0;
    if (replica->first > replica->last) {
        return;
    }
    const int err = machine_persisted(&replica->machine, &persisted);
    if (err != Q_OK) {
        node_fail_storage(replica->ctx, err, "making db/ persistent failed");
        return;
    }
    while (replica->first <= replica->last && replica->first <= persisted) {
        const struct leaderless_entry *entry = leaderless_entry_at(replica, replica->first);
        if (!is_free(replica, entry) && replica->first > wanted &&
            (replica->bytes <= keep || is_kept_for_transfer(replica, entry, keep))) {
            return;
        }
        force_first(replica);
    }
    if (replica->first <= replica->last && (replica->bytes > keep || replica->first <= wanted)) {
        flush(replica->shards);
    }
}

void leaderless_log_trim(struct leaderless_replica *replica, uint64_t keep_bytes)
{
    const struct leaderless_shards *shards = replica->shards;
    leaderless_trim(&replica->core, shards->stable.time, SIZE_MAX);
    drop_entries(replica, keep_share(replica, keep_bytes), 0);
    shrink_rings(replica);
    if (replica->released < replica->first - 1 && shards->ctx->now_ms >= replica->release_at_ms) {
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
    if (replica->released < replica->first - 1) {
        leaderless_save_state(replica);
    }
}
