#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/pages.h"
#include "db/collection/rows.h"
#include "db/cross_shard/locks.h"
#include "db/eviction/accesses.h"
#include "db/machine/caches.h"
#include "db/machine/machine_private.h"
#include "db/machine/memory/long_entry.h"
#include "db/machine/migration/slot_copy.h"
#include "db/machine/notify.h"
#include "db/pubsub/logged_messages.h"

/* Before an SPOP, a batch with more operations than this is committed. */
#define POP_OPERATIONS_MAX 500

/* Under a memory budget, larger scratch memory is freed after its batch. */
#define KEPT_OPERATIONS_MAX 32768
#define KEPT_VALUE_MAX      ((size_t)1024 * 1024)

/* Longer storage keys are built in a struct storage_key, which takes pages of stack. */
#define SHORT_KEY_SIZE_MAX 256

#define META_SIZE_1   56 /* Size of the META row in format 1, which has no expiry fields. */
#define META_SIZE_2   72 /* Size in format 2, which has no members. */
#define META_SIZE_MAX (META_SIZE_2 + RAFT_CONFIGURATION_SIZE_MAX + LAYOUT_SIZE)

static void meta_write(const struct shard_meta *meta, struct writer *w)
{
    write_u64(w, meta->applied_index);
    write_u64(w, meta->applied_term);
    write_u64(w, meta->shard_time);
    write_u64(w, meta->list_count);
    write_u64(w, meta->id_rows);
    write_u64(w, meta->id_bytes);
    write_u64(w, meta->id_evicted_ms);
    write_u64(w, meta->expiring_count);
    write_u64(w, meta->expiring_from_ms);
    raft_configuration_encode(&meta->members, w);
    layout_write(&meta->layout, w);
}

static bool meta_read(struct bytes in, struct shard_meta *meta)
{
    struct reader r = reader_of(in);
    meta->applied_index = read_u64(&r);
    meta->applied_term = read_u64(&r);
    meta->shard_time = read_u64(&r);
    meta->list_count = read_u64(&r);
    meta->id_rows = read_u64(&r);
    meta->id_bytes = read_u64(&r);
    meta->id_evicted_ms = read_u64(&r);
    if (in.size == META_SIZE_1) {
        return true;
    }
    meta->expiring_count = read_u64(&r);
    meta->expiring_from_ms = read_u64(&r);
    if (in.size == META_SIZE_2) {
        return true;
    }
    const int err = raft_configuration_decode(&r, &meta->members);
    layout_read(&r, &meta->layout);
    return err == Q_OK && reader_is_done(&r);
}

/* Loads the shard's state from the engine. */
static int load_state(struct machine *machine)
{
    struct storage_key key;
    storage_key_meta(&key, machine->group);
    struct engine_value value;
    const int err = engine_get(machine->engine, storage_key_bytes(&key), &value);
    if (err == Q_OK) {
        const bool well_formed = meta_read(value.bytes, &machine->meta);
        engine_value_release(machine->engine, &value);
        if (!well_formed) {
            return Q_ECORRUPT;
        }
    } else if (err != Q_ENOTFOUND) {
        return err;
    }
    const int time_err = shard_time_load(machine);
    if (time_err != Q_OK) {
        return time_err;
    }
    if (machine->group == CLUSTER_GROUP_ROOT) {
        return map_load(machine);
    }
    int load_err = dependencies_load(machine);
    load_err = load_err == Q_OK ? message_stamp_load(machine) : load_err;
    load_err = load_err == Q_OK ? locks_load(machine) : load_err;
    load_err = load_err == Q_OK ? slot_ownership_load(machine) : load_err;
    if (load_err != Q_OK) {
        locks_free(machine);
        heap_free(machine->dependencies);
        machine->dependencies = NULL;
    }
    return load_err;
}

int machine_init_with(struct machine *machine,
                      struct engine *engine,
                      group_id group,
                      struct machine_shared *shared)
{
    *machine = (struct machine){.engine = engine,
                                .group = group,
                                .args = shared->args,
                                .caches = shared->caches,
                                .tables = &shared->tables,
                                .history = shared->history,
                                .work_max = shared->work_max,
                                .meter.node = shared->memory.limit != 0 ? &shared->memory : NULL};
    return load_state(machine);
}

int machine_init(struct machine *machine, struct engine *engine, group_id group)
{
    struct bytes *args = pages_new(REQUEST_ARGS_MAX * sizeof *args);
    *machine = (struct machine){.engine = engine, .group = group, .args = args};
    const int err = load_state(machine);
    if (err != Q_OK) {
        pages_free(args, REQUEST_ARGS_MAX * sizeof *args);
        machine->args = NULL;
    }
    machine->owns_args = err == Q_OK;
    machine->caches = err == Q_OK ? machine_caches_new(0) : NULL;
    return err;
}

void machine_deinit(struct machine *machine)
{
    if (machine->meter.long_entry != NULL) {
        long_entry_cancel(machine->meter.long_entry);
    }
    overlay_deinit(&machine->overlay);
    buf_deinit(&machine->value);
    buf_deinit(&machine->oldest_ids.rows);
    id_store_deinit(&machine->ids);
    heap_free(machine->map);
    heap_free(machine->dependencies);
    slot_ownership_deinit(&machine->ownership);
    locks_free(machine);
    accesses_release(machine->accesses);
    if (machine->owns_args) {
        machine_caches_free(machine->caches);
        pages_free(machine->args, REQUEST_ARGS_MAX * sizeof *machine->args);
    }
    *machine = (struct machine){0};
}

void machine_borrow(struct machine *machine, struct machine_scratch *scratch)
{
    Q_CHECK(machine->overlay.operation_count == 0 && scratch->overlay.operation_count == 0);
    overlay_deinit(&machine->overlay);
    buf_deinit(&machine->value);
    machine->overlay = scratch->overlay;
    machine->value = scratch->value;
    *scratch = (struct machine_scratch){0};
}

void machine_give_back(struct machine *machine, struct machine_scratch *scratch)
{
    Q_CHECK(machine->overlay.operation_count == 0);
    if (machine->meter.node != NULL && (machine->overlay.operation_capacity > KEPT_OPERATIONS_MAX ||
                                        machine->value.capacity > KEPT_VALUE_MAX)) {
        overlay_deinit(&machine->overlay);
        buf_deinit(&machine->value);
    }
    scratch->overlay = machine->overlay;
    scratch->value = machine->value;
    machine->overlay = (struct overlay){0};
    machine->value = (struct buf){0};
}

void machine_scratch_deinit(struct machine_scratch *scratch)
{
    overlay_deinit(&scratch->overlay);
    buf_deinit(&scratch->value);
}

void machine_set_members(struct machine *machine, const struct raft_configuration *members)
{
    if (raft_configuration_is_none(&machine->meta.members)) {
        machine->meta.members = *members;
    }
}

int row_read_stored(struct machine *machine, struct bytes storage_key, struct value *out_value)
{
    const int err = engine_get(machine->engine, storage_key, &out_value->pinned);
    if (err == Q_ENOTFOUND) {
        return Q_OK;
    }
    if (err != Q_OK) {
        machine->meter.engine_err = err;
        return err;
    }
    out_value->exists = true;
    out_value->is_pinned = true;
    out_value->contents = out_value->pinned.bytes;
    return Q_OK;
}

int row_read_marked(struct machine *machine,
                    struct bytes storage_key,
                    struct value *out_value,
                    struct overlay_mark *out_mark)
{
    *out_value = (struct value){0};
    machine->rows_read++;
    switch (overlay_get_marked(&machine->overlay, storage_key, &out_value->contents, out_mark)) {
    case OVERLAY_VALUE: out_value->exists = true; return Q_OK;
    case OVERLAY_DELETED: return Q_OK;
    case OVERLAY_UNKNOWN: break;
    }
    return row_read_stored(machine, storage_key, out_value);
}

int row_read(struct machine *machine, struct bytes storage_key, struct value *out_value)
{
    struct overlay_mark unused;
    return row_read_marked(machine, storage_key, out_value, &unused);
}

uint64_t machine_key_place(const struct machine *machine, struct bytes key)
{
    const struct placed_key *placed = &machine->placed;
    const bool is_known =
        placed->place != 0 && placed->key.data == key.data && placed->key.size == key.size;
    return is_known ? placed->place : key_place(key);
}

Q_NOINLINE static int read_long_key(struct machine *machine,
                                    struct bytes key,
                                    struct value *out_value)
{
    struct storage_key storage_key;
    storage_key_of(&storage_key, machine->group, key);
    return row_read(machine, storage_key_bytes(&storage_key), out_value);
}

struct value value_of_row(struct bytes row)
{
    struct reader r = reader_of(row);
    struct value_header header;
    value_header_read(&r, &header);
    return (struct value){.exists = !r.failed,
                          .type = header.type,
                          .contents = bytes_of(r.at, reader_left(&r)),
                          .hlc = header.hlc,
                          .expires_ms = header.expires_ms,
                          .field_times = header.field_times};
}

int value_read_stored(struct machine *machine, struct bytes key, struct value *out_value)
{
    if (!slice_spend(&machine->slice, slice_cost_of_row(key.size)) || !meter_fits(machine, 0)) {
        *out_value = (struct value){0};
        return machine->slice.is_interrupted ? SLICE_INTERRUPTED : Q_ENOMEM;
    }
    uint8_t room[SHORT_KEY_SIZE_MAX];
    const uint64_t place = machine_key_place(machine, key);
    const int err =
        key.size <= sizeof room - STORAGE_KEY_PREFIX_SIZE
            ? row_read(machine, storage_key_into(room, machine->group, place, key), out_value)
            : read_long_key(machine, key, out_value);
    machine->met_key = (struct met_key){key, place, err == Q_OK, out_value->exists};
    if (err != Q_OK || !out_value->exists) {
        return err;
    }
    slice_charge(&machine->slice, out_value->contents.size / 16);
    struct reader r = reader_of(out_value->contents);
    struct value_header header;
    value_header_read(&r, &header);
    if (r.failed) {
        value_release(machine, out_value);
        return Q_ECORRUPT;
    }
    out_value->type = header.type;
    out_value->hlc = header.hlc;
    out_value->expires_ms = header.expires_ms;
    out_value->field_times = header.field_times;
    out_value->contents = bytes_of(r.at, reader_left(&r));
    return Q_OK;
}

Q_FLATTEN int value_read(struct machine *machine, struct bytes key, struct value *out_value)
{
    int err = value_read_stored(machine, key, out_value);
    if (err != Q_OK || !out_value->exists || !expiry_is_over(machine, out_value->expires_ms)) {
        machine->met_hlc = out_value->hlc;
        if (machine->accesses != NULL) {
            accesses_note_read(machine, out_value);
        }
        return err;
    }
    machine->met_hlc = 0;
    Q_MARK(MACHINE_EXPIRED_MET);
    if (machine->is_applying) {
        machine->overlay.tag |= NOTIFY_TAG_EXPIRED;
        err = key_remove(machine, key, out_value);
        machine->overlay.tag &= (uint16_t)~NOTIFY_TAG_EXPIRED;
    }
    value_release(machine, out_value);
    return err;
}

void value_release(struct machine *machine, struct value *value)
{
    if (value->is_pinned) {
        engine_value_release(machine->engine, &value->pinned);
    }
    *value = (struct value){0};
}

void machine_fail(struct machine *machine, int err)
{
    machine->failure = machine->failure == Q_OK ? err : machine->failure;
}

void reply_wrong_type(struct buf *reply)
{
    Q_MARK(MACHINE_WRONG_TYPE);
    reply_error(reply, "WRONGTYPE", "Operation against a key holding the wrong kind of value");
}

/* An operation with no effect of its own. Applying any entry already advances shard time and
 * removes expired keys, and the node, not the state machine, computes what a checksum entry asks
 * for. */
int machine_tick(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)machine;
    (void)request;
    reply_status(reply, "OK");
    return Q_OK;
}

/* Stands for operations that the node answers itself, or refuses before they come here. */
int served_by_node(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)machine;
    (void)request;
    reply_error(reply, "ERR", "this operation cannot be replicated");
    return Q_OK;
}

static const operation_fn operations[OP_LIMIT] = {
#define OP(id, number, flags, least, most, keys, function, event) [number] = (function),
#include "db/ops.def"
};

static int run_operation(struct machine *machine, const struct request *request, struct buf *reply)
{
    const operation_fn operation = operations[request->op];
    Q_CHECK(operation != NULL && operation != served_by_node);
    return (request->flags & (REQUEST_IF_VERSION | REQUEST_SAY_VERSION)) != 0
               ? condition_operate(machine, operation, request, reply)
               : operation(machine, request, reply);
}

Q_FLATTEN int machine_operate(struct machine *machine,
                              const struct request *request,
                              struct buf *reply)
{
    machine->overlay.tag = (uint16_t)request->op;
    const size_t begun = notify_begin(machine);
    const uint16_t outer_op = slice_enter(&machine->slice, (uint16_t)request->op);
    machine->met_key.is_known = false;
    const int err = machine->meter.node != NULL || machine->meter.may_spill ||
                            (machine->meta.layout.memory_limit | machine->meter.caller_limit) != 0
                        ? meter_operate(machine, run_operation, request, reply)
                        : run_operation(machine, request, reply);
    machine->met_key.is_known = false;
    const int result = slice_leave(&machine->slice, outer_op, err);
    notify_end(machine, request, begun);
    return result;
}

bool machine_admits(const struct machine *machine, const struct request *request, struct buf *reply)
{
    return (machine->ownership.tables == NULL || machine_has_keys(machine, request, reply)) &&
           (!machine->has_locks || locks_admit(machine, request, reply));
}

static int apply_request(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (operations[request->op] == served_by_node || !op_writes(request->op)) {
        return served_by_node(machine, request, reply);
    }
    if (!machine_admits(machine, request, reply)) {
        return Q_OK;
    }
    machine->overlay.tag = (uint16_t)request->op;
    return request->request_id.size == 0 ? machine_operate(machine, request, reply)
                                         : ids_apply(machine, request, reply);
}

static bool begins_layout(const struct machine *machine, const struct request *request)
{
    return !machine_has_trees(machine) &&
           ((request->flags & REQUEST_USE_TREES) != 0 || request->op == OP_MAINTAIN ||
            request->op == OP_MEMORY_LIMIT || request->op == OP_EVICTION_POLICY);
}

/* Whether the entry walks the keys, or may walk rows that the batch has flushed. */
static bool walks_keys(const struct machine *machine, const struct request *request)
{
    return machine->overlay.hidden[0] > 0 ||
           (request != NULL &&
            ((op_only_moves_keys((uint16_t)request->op) && request->op != OP_TAKE) ||
             begins_layout(machine, request) || request->op == OP_EVICTION_POLICY ||
             (machine->meta.list_count > 0 && op_has(request->op, COMMAND_LOCKS))));
}

/* Commits the overlay if the entry needs that. Reading old request ids, and removing keys that have
 * expired or migrated, iterates over the engine, which must therefore hold the rows of every
 * earlier entry: batch boundaries differ between replicas and must not show in the state. `request`
 * is NULL when the entry has none. */
static int prepare_engine_walk(struct machine *machine, const struct request *request, bool purges)
{
    const size_t pending = machine->overlay.operation_count;
    const bool reads_ids =
        request != NULL && request->request_id.size > 0 && ids_must_read_ahead(machine);
    const bool forgets = reads_ids && machine->overlay_has_ids;
    const bool cleans = (pending > 0 || machine->overlay_has_ids) && walks_keys(machine, request);
    /* Each SPOP on a set in the old layout searches all of the batch's operations. */
    const bool pops = request != NULL && request->op == OP_SPOP && pending > POP_OPERATIONS_MAX &&
                      machine->meta.list_count > 0;
    const bool spills = request != NULL && !slice_is_first_try(&machine->slice) &&
                        meter_may_spill(request->op, machine->meta.layout.memory_limit);
    if (forgets || cleans || pops || spills || (purges && machine->overlay_has_expiry)) {
        Q_MARK_IF(MACHINE_COMMIT_BETWEEN, forgets);
        Q_MARK_IF(MACHINE_COMMIT_TO_PURGE, purges);
        const int err = machine_commit(machine);
        if (err != Q_OK) {
            return err;
        }
    }
    if (request != NULL && request->request_id.size > 0) {
        id_store_make_room(machine, request->request_id);
    }
    overlay_recycle(&machine->overlay, 0);
    const int err =
        request != NULL && begins_layout(machine, request) ? layout_begin(machine) : Q_OK;
    return err == Q_OK && reads_ids ? ids_read_ahead(machine) : err;
}

/* Skipping an entry that other replicas apply would make this one diverge. The exceptions are the
 * entries that release 0.1.0 committed and skipped on every replica. `request` is NULL when the
 * entry could not be decoded. */
static bool can_apply(struct machine *machine,
                      const struct raft_entry *entry,
                      const struct request *request)
{
    if (entry->kind != RAFT_ENTRY_COMMAND) {
        return true;
    }
    return request != NULL ? machine->map == NULL || map_can_apply(machine, request)
                           : request_is_void_transaction(entry->payload, machine->args);
}

/* `bound` is message_stamp_bound before the entry. */
Q_NOINLINE static void stamp_messages(struct machine *machine,
                                      const struct request *request,
                                      struct bytes reply,
                                      hlc_time bound)
{
    const bool is_stored = machine->message_stamp.is_stored;
    if (!is_stored && (request->flags & REQUEST_STAMP_MESSAGES) == 0) {
        return;
    }
    if (request_has_message_record(request, machine->meta.shard_time, reply)) {
        message_stamp_store(machine, machine->meta.shard_time);
    } else if (!is_stored) {
        message_stamp_store(machine, bound);
    }
}

static void apply_as_entry(struct machine *machine,
                           const struct request *request,
                           size_t entry_size,
                           struct buf *reply)
{
    machine->is_applying = true;
    machine->meter.is_in_entry = true;
    /* Without a memory limit, only an entry that gives way has a reason to spill. */
    machine->meter.may_spill = meter_may_spill(
        request->op,
        machine->meter.long_entry != NULL ? UINT64_MAX : machine->meta.layout.memory_limit);
    machine->meter.held = entry_size;
    machine_fail(machine, apply_request(machine, request, reply));
    machine->meter.held = 0;
    machine->meter.is_in_entry = false;
    machine->meter.may_spill = false;
    machine->is_applying = false;
}

Q_FLATTEN int machine_apply(struct machine *machine,
                            raft_index index,
                            const struct raft_entry *entry,
                            struct buf *reply)
{
    Q_CHECK(index == machine->meta.applied_index + 1);
    Q_CHECK(entry->hlc > machine->meta.shard_time);
    struct request request = {0};
    const bool understood = entry->kind == RAFT_ENTRY_COMMAND &&
                            request_decode(entry->payload, &request, machine->args) == Q_OK;
    if (!can_apply(machine, entry, understood ? &request : NULL)) {
        return Q_EPROTO;
    }
    const bool begins_stamps = (request.flags & REQUEST_STAMP_MESSAGES) != 0;
    const hlc_time message_bound = begins_stamps ? message_stamp_bound(machine) : 0;
    const size_t reply_start = buf_size(reply);
    const bool purges = expiry_is_due(machine, entry->hlc);
    const int prepared = prepare_engine_walk(machine, understood ? &request : NULL, purges);
    if (prepared != Q_OK) {
        return prepared;
    }
    machine->meta.applied_index = index;
    machine->meta.applied_term = entry->term;
    machine->meta.shard_time = entry->hlc;
    machine->entry_hlc = entry->hlc;
    machine->entry_start = machine->overlay.operation_count;
    machine->overlay.tag = OP_TICK;
    machine->rows_deleted = 0;
    machine->slowest.number = 0;
    machine->follows_version_3 = request.follows_version_3;
    machine->follows_version_4 = request.follows_version_4;
    if (purges) {
        const bool is_tick = understood && request.op == OP_TICK;
        const size_t most = is_tick ? PURGE_PER_TICK : PURGE_PER_ENTRY;
        const int err = expiry_purge(machine, machine_step_limit(machine, most));
        if (err != Q_OK) {
            return err;
        }
    }
    if (entry->kind != RAFT_ENTRY_COMMAND) {
        raft_configuration_apply(&machine->meta.members, entry);
        reply_status(reply, "OK");
        return machine->failure;
    }
    if (!understood) {
        reply_error(reply, "ERR", "a log entry could not be understood by this version");
        return Q_OK;
    }
    apply_as_entry(machine, &request, entry->payload.size, reply);
    if (request.token.size > 0 && machine->failure == Q_OK) {
        dependencies_add(machine, request.token);
    }
    if (machine->meta.layout.garbage_rows > 0 && machine->failure == Q_OK) {
        machine_fail(machine, garbage_sweep(machine, machine_step_limit(machine, SWEEP_PER_ENTRY)));
    }
    const int err = machine->failure;
    machine->failure = Q_OK;
    if (err == Q_OK && (begins_stamps || op_has_message_record(request.op))) {
        const struct bytes all = buf_bytes(reply);
        stamp_messages(machine, &request, bytes_of(all.data + reply_start, all.size - reply_start),
                       message_bound);
    }
    return err;
}

Q_FLATTEN bool machine_next_change(const struct machine *machine,
                                   size_t *at,
                                   struct machine_change *out_change)
{
    const struct overlay *overlay = &machine->overlay;
    for (size_t i = machine->entry_start + *at; i < overlay->operation_count; i++) {
        const struct engine_operation *operation = &overlay->operations[i];
        uint64_t place = 0;
        uint16_t op = 0;
        if (operation->kind == ENGINE_DELETE_RANGE ||
            !storage_key_split(operation->key, &place, &out_change->key) ||
            !overlay_tag(overlay, i, &op) || op_only_moves_keys(op)) {
            continue;
        }
        out_change->op = (enum op)(op & ~NOTIFY_TAG_EXPIRED);
        out_change->is_gone = operation->kind == ENGINE_DELETE;
        *at = i + 1 - machine->entry_start;
        return true;
    }
    return false;
}

static int write_overlay(struct machine *machine)
{
    struct overlay *overlay = &machine->overlay;
    overlay_compact(overlay);
    if (machine->slot_copy != NULL) {
        slot_copy_track(machine->slot_copy, overlay->operations, overlay->operation_count);
    }
    const int err =
        machine->engine->ops->write(machine->engine, overlay->operations, overlay->operation_count);
    overlay_clear(overlay);
    return err;
}

Q_NOINLINE int machine_commit(struct machine *machine)
{
    machine->overlay_has_ids = false;
    machine->overlay_has_expiry = false;
    if (machine->defers_own_rows) { /* Only load_state reads the omitted rows. */
        id_store_close_pages(machine);
        return write_overlay(machine);
    }
    struct storage_key key;
    storage_key_meta(&key, machine->group);
    uint8_t meta[META_SIZE_MAX];
    struct writer w = writer_of(meta, sizeof meta);
    meta_write(&machine->meta, &w);
    Q_CHECK(!w.failed);
    id_store_close_pages(machine);
    dependencies_store(machine);
    shard_time_store(machine);
    overlay_put(&machine->overlay, storage_key_bytes(&key), bytes_of(meta, writer_size(&w)));
    return write_overlay(machine);
}

Q_NOINLINE static int append_log_index(struct machine *machine, struct buf *reply)
{
    const int err = machine->read_now_ms > 0
                        ? machine_last_due(machine, machine->read_now_ms, &machine->read_due_ms)
                        : Q_OK;
    if (err == Q_OK) {
        reply_integer(reply, (int64_t)machine->meta.applied_index);
    } else {
        reply_error(reply, "ERR", "storage: %s", err_text(err));
    }
    return err;
}

int machine_read(struct machine *machine, const struct request *request, struct buf *reply)
{
    Q_CHECK(machine->overlay.operation_count == 0);
    Q_CHECK(!op_writes(request->op));
    const size_t before = buf_size(reply);
    machine->follows_version_3 = request->follows_version_3;
    machine->follows_version_4 = request->follows_version_4;
    if (request->op == OP_NOTHING && request->a == MACHINE_SAY_INDEX) {
        return append_log_index(machine, reply);
    }
    if (operations[request->op] == served_by_node) {
        reply_status(reply, "OK");
        return Q_OK;
    }
    if (!machine_admits(machine, request, reply)) {
        return Q_OK;
    }
    struct accesses *accesses = machine->accesses;
    machine->accesses = (request->flags & REQUEST_OBSERVES) != 0 ? NULL : accesses;
    const int err = machine_operate(machine, request, reply);
    machine->accesses = accesses;
    if (err != Q_OK && err != METER_WAITS) {
        buf_chop_to(reply, before);
        reply_error(reply, "ERR", "storage: %s", err_text(err));
    } else if (buf_size(reply) - before > REPLY_SIZE_MAX) {
        buf_chop_to(reply, before);
        reply_error(reply, "TOOBIG", "the reply would exceed 64 MiB; ask for a smaller range");
    }
    return err;
}

Q_FLATTEN int machine_read_at(struct machine *machine,
                              const struct request *request,
                              uint64_t now_ms,
                              struct buf *reply,
                              uint64_t *out_due_ms)
{
    machine->read_now_ms = now_ms;
    machine->read_due_ms = 0;
    machine->met_hlc = 0;
    const int err = machine_read(machine, request, reply);
    *out_due_ms = machine->read_due_ms;
    machine->read_now_ms = 0;
    machine->read_due_ms = 0;
    return err;
}

int machine_read_before(struct machine *machine,
                        const struct raft_entry *entry,
                        const struct request *request,
                        struct buf *reply)
{
    const hlc_time applied_time = machine->meta.shard_time;
    struct notifications *notifications = machine->notifications;
    machine->meta.shard_time = entry->hlc;
    machine->notifications = NULL;
    machine->met_hlc = 0;
    const int err = machine_read(machine, request, reply);
    machine->notifications = notifications;
    machine->meta.shard_time = applied_time;
    return err;
}

int machine_persisted(struct machine *machine, uint64_t *out_index)
{
    struct storage_key key;
    storage_key_meta(&key, machine->group);
    struct engine_value value;
    const int err =
        machine->engine->ops->get_persisted(machine->engine, storage_key_bytes(&key), &value);
    if (err == Q_ENOTFOUND) {
        *out_index = 0;
        return Q_OK;
    }
    if (err != Q_OK) {
        return err;
    }
    struct shard_meta meta;
    meta_read(value.bytes, &meta);
    engine_value_release(machine->engine, &value);
    *out_index = meta.applied_index;
    return Q_OK;
}

uint64_t machine_hash(struct machine *machine)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, machine->group, SPACE_META);
    storage_key_space(&to, machine->group, SPACE_END);
    struct engine_iterator *iterator = machine->engine->ops->iterator_new(
        machine->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    uint64_t hash = 0;
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    const struct page_range spilled = long_entry_pages(machine, rooms);
    while (machine->engine->ops->iterator_next(iterator)) {
        const struct bytes key = machine->engine->ops->iterator_key(iterator);
        if (spilled.to.size > 0 && bytes_compare(key, spilled.from) >= 0 &&
            bytes_compare(key, spilled.to) < 0) {
            continue;
        }
        hash = hash_bytes_seeded(key, hash);
        hash = hash_bytes_seeded(machine->engine->ops->iterator_value(iterator), hash);
    }
    machine->engine->ops->iterator_free(iterator);
    return hash;
}
