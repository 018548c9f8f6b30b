/* Makes a DEL or MSET of several keys safe to retry with its request id.
 *
 * Between two tries, a reshard may separate the keys or bring them together, because it moves hash
 * slots. So each hash slot has its own row for the request id, which says what was done to the keys
 * of that slot alone: how many DEL has removed, or what MSET has replied. A retry adds up what is
 * remembered, and handles the remaining keys, if any.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/keys/slot_set.h"
#include "db/machine/machine_private.h"
#include "db/reply.h"

struct tries {
    struct slot_set seen; /* The hash slots that were looked up. */
    struct slot_set done; /* The hash slots that have a row. */
    bool is_withdrawn;    /* Q.OUTCOME has answered that the request never runs. */
    bool is_reused;       /* A row belongs to a different request. */
    int64_t removed;      /* DEL: keys removed by all tries. */
    struct buf reply;     /* MSET: the reply in the first row found. */
    struct bytes *left;   /* The arguments for slots that have no row. */
    uint16_t *left_slots; /* The hash slot of each of those arguments. */
    size_t left_count;
};

static size_t stride_of(const struct request *request)
{
    return request->op == OP_MSET ? 2 : 1;
}

bool ids_are_many(const struct request *request)
{
    return (request->op == OP_MSET || request->op == OP_DEL) &&
           request->arg_count > stride_of(request);
}

static int64_t count_in(struct bytes row)
{
    struct reader r = reader_of(row);
    struct reply_item item;
    return reply_read(&r, &item) && item.kind == REPLY_INTEGER ? item.integer : 0;
}

static int find_try_in_slot(struct machine *machine,
                            const struct request *request,
                            uint16_t slot,
                            struct tries *tries)
{
    const struct id_key id = id_key_of(slot, request->request_id);
    struct value row;
    const int err = id_store_find(machine, &id, &row);
    if (err == Q_OK && row.exists) {
        slot_set_add_range(&tries->done, slot, slot);
        const struct id_row first = id_row_read(row.contents);
        tries->is_withdrawn |= ids_is_withdrawn(first.reply);
        tries->is_reused |= ids_is_reused(&first, request);
        tries->removed += count_in(first.reply);
        if (buf_size(&tries->reply) == 0) {
            buf_append(&tries->reply, first.reply);
        }
    }
    value_release(machine, &row);
    return err;
}

static int find_earlier_tries(struct machine *machine,
                              const struct request *request,
                              struct tries *tries)
{
    const size_t stride = stride_of(request);
    for (size_t i = 0; i < request->arg_count; i += stride) {
        const uint16_t slot = slot_of_key(request->args[i]);
        if (!slot_set_has(&tries->seen, slot)) {
            slot_set_add_range(&tries->seen, slot, slot);
            const int err = find_try_in_slot(machine, request, slot, tries);
            if (err != Q_OK) {
                return err;
            }
        }
        for (size_t part = 0; part < stride && !slot_set_has(&tries->done, slot); part++) {
            tries->left_slots[tries->left_count] = slot;
            tries->left[tries->left_count++] = request->args[i + part];
        }
    }
    return Q_OK;
}

/* Removes the keys that are left, and counts them by hash slot. Only the counts of their slots are
 * written. The command may give way here, so no request id is stored yet. */
static int delete_keys(struct machine *machine, const struct tries *tries, uint32_t *out_counts)
{
    for (size_t i = 0; i < tries->left_count; i++) {
        out_counts[tries->left_slots[i]] = 0;
    }
    int err = Q_OK;
    const uint16_t outer_op = slice_enter(&machine->slice, OP_DEL);
    for (size_t i = 0; i < tries->left_count && err == Q_OK; i++) {
        int64_t removed = 0;
        err = key_delete_one(machine, tries->left[i], &removed);
        out_counts[tries->left_slots[i]] += (uint32_t)removed;
    }
    return slice_leave(&machine->slice, outer_op, err);
}

static void remember_in_slot(struct machine *machine,
                             const struct request *request,
                             uint16_t slot,
                             struct bytes reply,
                             struct tries *tries)
{
    const struct id_key id = id_key_of(slot, request->request_id);
    const struct id_row row = {.fingerprint = request->fingerprint, .reply = reply};
    ids_remember(machine, &id, &row, false);
    slot_set_add_range(&tries->done, slot, slot);
}

static int delete_left(struct machine *machine,
                       const struct request *request,
                       struct tries *tries,
                       struct buf *reply)
{
    uint32_t *counts = heap_alloc_raw(SLOT_COUNT * sizeof *counts);
    struct buf count = {0};
    const int err = delete_keys(machine, tries, counts);
    for (size_t i = 0; i < tries->left_count && err == Q_OK; i++) {
        const uint16_t slot = tries->left_slots[i];
        if (!slot_set_has(&tries->done, slot)) {
            buf_clear(&count);
            reply_integer(&count, counts[slot]);
            remember_in_slot(machine, request, slot, buf_bytes(&count), tries);
            tries->removed += counts[slot];
        }
    }
    reply_integer(reply, tries->removed);
    buf_deinit(&count);
    heap_free(counts);
    return err;
}

static int set_left(struct machine *machine,
                    const struct request *request,
                    struct tries *tries,
                    struct buf *reply)
{
    struct request rest = *request;
    rest.args = tries->left;
    rest.arg_count = (uint32_t)tries->left_count;
    const size_t before = buf_size(reply);
    const int err = machine_operate(machine, &rest, reply);
    const struct bytes all = buf_bytes(reply);
    const struct bytes answer = bytes_of(all.data + before, all.size - before);
    for (size_t i = 0; i < tries->left_count && err == Q_OK; i += 2) {
        const uint16_t slot = tries->left_slots[i];
        if (!slot_set_has(&tries->done, slot)) {
            remember_in_slot(machine, request, slot, answer, tries);
        }
    }
    return err;
}

static int do_left(struct machine *machine,
                   const struct request *request,
                   struct tries *tries,
                   struct buf *reply)
{
    const bool is_delete = request->op == OP_DEL;
    const bool is_repeat = buf_size(&tries->reply) > 0;
    /* MSETNX sets all keys or none, and its first try has decided that. */
    if (tries->left_count == 0 || (is_repeat && (request->flags & REQUEST_NX) != 0)) {
        if (is_delete) {
            reply_integer(reply, tries->removed);
        } else {
            buf_append(reply, buf_bytes(&tries->reply));
        }
        return Q_OK;
    }
    const struct id_key id = id_key_of(0, request->request_id);
    if (!ids_admit(machine, &id, is_repeat, reply)) {
        return Q_OK;
    }
    return is_delete ? delete_left(machine, request, tries, reply)
                     : set_left(machine, request, tries, reply);
}

int ids_apply_many(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct tries tries = {.left = heap_alloc_raw(request->arg_count * sizeof *tries.left),
                          .left_slots = heap_alloc_raw(request->arg_count * sizeof(uint16_t))};
    int err = find_earlier_tries(machine, request, &tries);
    if (tries.is_withdrawn) {
        ids_reply_withdrawn(reply);
    } else if (tries.is_reused) {
        ids_reply_reused(reply);
    } else if (err == Q_OK) {
        err = do_left(machine, request, &tries, reply);
    }
    heap_free(tries.left);
    heap_free(tries.left_slots);
    buf_deinit(&tries.reply);
    return err;
}
