/* Applies the durable entries of a leaderless replica's log to its state, at startup and while it
 * runs, and notifies the requests, peers and transfers that wait for them. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/prefetch.h"
#include "db/machine/prefetch.h"
#include "db/machine/versions.h"
#include "node/background/pacer.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/groups/disk_space.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/storage/conflicts.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/replica_log.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/router/request/requests.h"

/* How often a stalled engine is tried again. */
#define STALLED_POLL_MS 2
/* So much of a payload holds its dependencies, its key and a small value. */
#define PAYLOAD_PREFETCH_SIZE 320

static bool has_value(const struct leaderless_shards *shards, const struct version *version)
{
    return !version_is_gone(version,
                            leaderless_clock_expiry_at(shards, shards->clock.stamps.hlc.last));
}

/* Merges the entry into a CRDT value. A write from a stream is merged only if the replica's version
 * vector does not cover it, whatever the value's own vector says. Merging other entries again is
 * harmless. */
static void merge_entry(struct leaderless_replica *replica,
                        struct leaderless_entry *entry,
                        const struct leaderless_record *before,
                        const struct leaderless_record *news)
{
    if (entry->kind != LEADERLESS_ENTRY_WRITE ||
        !vector_covers(leaderless_replica_vector(replica), news->version.dot)) {
        entry->has_changed = crdt_store_store(replica, before, news);
    }
    entry->has_replaced = has_value(replica->shards, &before->version);
}

/* Applies the entry's record to its key: merges it, overwrites the stored version, or loses against
 * it. */
static int store_entry(struct leaderless_replica *replica, struct leaderless_entry *entry)
{
    const struct leaderless_record record = leaderless_record_of(payload_bytes(entry->payload));
    struct stored_version before;
    const int err = stored_read(&replica->machine, record.key, &before);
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
    if (replaces) {
        stored_write(&replica->machine, &record, &before.record);
        leaderless_feed_note(replica, &current, &record, &record.version);
    }
    entry->has_replaced = has_value(replica->shards, &current);
    entry->has_changed = replaces;
    stored_release(&replica->machine, &before);
    return Q_OK;
}

static int apply_entry(struct leaderless_replica *replica, raft_index index)
{
    struct leaderless_entry *entry = leaderless_entry_at(replica, index);
    const int err = leaderless_entry_writes_key(entry->kind) ? store_entry(replica, entry) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    replica->machine.meta.applied_index = index;
    replica->machine.meta.applied_term = 1;
    return Q_OK;
}

/* Applies the entry to the version vector, the streams and the lists of stranded writes
 * (stranded.h) during log replay. */
static void recover_entry(struct leaderless_replica *replica, raft_index index)
{
    const struct leaderless_entry *entry = leaderless_entry_at(replica, index);
    if (entry->kind == LEADERLESS_ENTRY_REPAIR) {
        stranded_note(replica, index);
    } else if (entry->kind == LEADERLESS_ENTRY_JUMP) {
        const struct vector to = replica_log_decode_jump(entry);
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
    /* `quorate recover` needs only the version vector, and must not write to the engine. */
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
    /* Commit even if no key has changed: an entry stays in the log until the engine has its
     * index. */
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

/* Advances the version vector after each entry, because later entries of the same batch are checked
 * against it. */
static void raise_vector(struct leaderless_replica *replica, const struct leaderless_entry *entry)
{
    if (entry->kind == LEADERLESS_ENTRY_WRITE) {
        leaderless_applied(&replica->core, entry->dot);
    } else if (entry->kind == LEADERLESS_ENTRY_JUMP) {
        Q_MARK(LEADERLESS_JUMPED);
        scrub_schedule(replica);
        const struct vector to = replica_log_decode_jump(entry);
        leaderless_jump(&replica->core, &to);
        life_driver_notify(replica, (struct life_event){.kind = LIFE_VECTOR_ADOPTED});
        /* A new replica's timestamps must exceed the floor (the time covered for all origins) of
         * every replica's version vector, which may be above the stable time. */
        for (size_t i = 0; i < to.count; i++) {
            hlc_observe(&replica->shards->clock.stamps.hlc, to.entries[i].hlc);
        }
    }
}

/* Prefetches the keys of the next entries. Applying an entry first reads its key, and this overlaps
 * the cache misses. */
static void prefetch_entries(const struct leaderless_replica *replica,
                             raft_index first,
                             struct placed_key keys[PREFETCH_REQUESTS_MAX])
{
    size_t count = 0;
    for (; count < PREFETCH_REQUESTS_MAX && is_durable(replica, first + count); count++) {
        prefetch_memory(leaderless_entry_at(replica, first + count)->payload,
                        PAYLOAD_PREFETCH_SIZE);
    }
    for (size_t i = 0; i < count; i++) {
        const struct leaderless_entry *entry = leaderless_entry_at(replica, first + i);
        keys[i] = (struct placed_key){0};
        if (entry->kind != LEADERLESS_ENTRY_JUMP) {
            keys[i].key = leaderless_record_key(payload_bytes(entry->payload));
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
    return log_is_over_memory(ctx) &&
           replica->bytes > replica_log_keep_share(replica, keep_bytes) &&
           replica->first <= replica->machine.meta.applied_index;
}

/* Returns the last entry of the next part of a state transfer to apply. Writes from streams do not
 * count towards the part's limits. */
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
        scrub_note_write(replica);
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
    if (leaderless_clock_reserved(shards)) {
        rounds_wake(shards);
    }
    shards->apply_at_ms = UINT64_MAX;
    shards->applies_pages = false;
    struct list waiting;
    list_take_all(&waiting, &shards->logging);
    struct list *link = list_first(&waiting);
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

int leaderless_log_replay(struct leaderless_replica *shadow,
                          enum leaderless_entry_kind kind,
                          struct bytes bytes)
{
    Q_CHECK(bytes.size > 0 && shadow->first > shadow->last);
    struct payload *payload = payload_copy_of(bytes);
    leaderless_log_restore(shadow, kind, payload);
    const bool is_applied = shadow->last <= shadow->machine.meta.applied_index;
    const int err = is_applied ? Q_OK : apply_entry(shadow, shadow->last);
    if (err == Q_OK) {
        recover_entry(shadow, shadow->last);
        replica_log_force_drop(shadow);
    }
    return err;
}
