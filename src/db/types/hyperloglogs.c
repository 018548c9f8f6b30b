/* PFADD, PFCOUNT and PFMERGE, on strings that hold a sketch (hll.h).
 *
 * PFCOUNT is a read here, so unlike in Redis it never stores its result in the header.
 */
#include "base/err.h"
#include "db/types/hll.h"
#include "db/types/string_value.h"
#include "db/types/work.h"

/* Keys of one PFCOUNT or PFMERGE: each costs a pass over all registers. */
#define HLL_KEYS_MAX       65536
#define HLL_KEYS_VERSION_2 4096
/* Looking up more elements in a sparse sketch costs more than decoding it. */
#define LOOKUPS_MAX 8

/* A key opened as a sketch. */
struct sketch {
    struct string string;
    struct bytes stored; /* Empty when there is no key. */
    bool is_refused;     /* An error was replied. */
};

/* string_close follows whatever the result is. */
static int sketch_open(struct machine *machine,
                       struct bytes key,
                       struct sketch *out_sketch,
                       struct buf *reply)
{
    *out_sketch = (struct sketch){0};
    struct string *string = &out_sketch->string;
    int err = string_open(machine, key, string);
    if (err != Q_OK || !string->value.exists) {
        return err;
    }
    if (string->is_wrong_type) {
        reply_wrong_type(reply);
        out_sketch->is_refused = true;
        return Q_OK;
    }
    /* One byte more than any sketch has is enough to see that it is corrupt. */
    err = string_view(string, 0, HLL_SIZE_MAX + 1, &out_sketch->stored);
    if (err == Q_OK && !hll_has_header(out_sketch->stored)) {
        reply_error(reply, "WRONGTYPE", "Key is not a valid HyperLogLog string value.");
        out_sketch->is_refused = true;
    }
    return err;
}

/* False after an error reply, also an earlier one. */
static bool sketch_merge(struct sketch *sketch, struct hll *hll, struct buf *reply)
{
    work_add(sketch->string.machine, 0, HLL_REGISTERS);
    if (!sketch->is_refused && sketch->stored.size > 0 && !hll_merge(hll, sketch->stored)) {
        reply_error(reply, "INVALIDOBJ", "Corrupted HLL object detected");
        sketch->is_refused = true;
    }
    return !sketch->is_refused;
}

static int sketch_store(struct sketch *sketch, const struct hll *hll)
{
    struct buf stored = {0};
    hll_encode(hll, &stored);
    const int err = string_replace(&sketch->string, buf_bytes(&stored));
    buf_deinit(&stored);
    return err;
}

/* Without decoding it. Most additions change nothing. */
static int add_to_dense(struct sketch *sketch, const struct request *request, struct buf *reply)
{
    struct bytes stored = sketch->stored;
    struct buf changed = {0};
    for (size_t i = 1; i < request->arg_count; i++) {
        const struct hll_update update = hll_update_of(request->args[i]);
        if (update.rank <= hll_dense_register(stored, update.index)) {
            continue;
        }
        if (buf_size(&changed) == 0) {
            buf_append(&changed, stored);
            stored = buf_bytes(&changed);
        }
        hll_dense_set(changed.data, update);
    }
    reply_integer(reply, buf_size(&changed) > 0);
    const int err = buf_size(&changed) > 0 ? string_replace(&sketch->string, stored) : Q_OK;
    buf_deinit(&changed);
    return err;
}

static bool changes_nothing(struct bytes sparse, const struct request *request)
{
    bool is_covered = request->arg_count > 1 && request->arg_count <= 1 + LOOKUPS_MAX;
    for (size_t i = 1; i < request->arg_count && is_covered; i++) {
        is_covered = hll_sparse_covers(sparse, hll_update_of(request->args[i]));
    }
    return is_covered;
}

static int add(struct sketch *sketch, const struct request *request, struct buf *reply)
{
    if (sketch->stored.size > 0 && hll_is_dense(sketch->stored)) {
        return add_to_dense(sketch, request, reply);
    }
    if (sketch->stored.size > 0 && changes_nothing(sketch->stored, request)) {
        work_add(sketch->string.machine, 0, HLL_REGISTERS); /* The same as for decoding it. */
        reply_integer(reply, 0);
        return Q_OK;
    }
    struct hll hll = {0};
    if (!sketch_merge(sketch, &hll, reply)) {
        return Q_OK;
    }
    bool is_changed = sketch->stored.size == 0;
    for (size_t i = 1; i < request->arg_count; i++) {
        const struct hll_update update = hll_update_of(request->args[i]);
        if (update.rank > hll.registers[update.index]) {
            hll.registers[update.index] = update.rank;
            is_changed = true;
        }
    }
    reply_integer(reply, is_changed);
    return is_changed ? sketch_store(sketch, &hll) : Q_OK;
}

int hyperloglog_add(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct sketch sketch;
    int err = sketch_open(machine, request->args[0], &sketch, reply);
    if (err == Q_OK && !sketch.is_refused) {
        err = add(&sketch, request, reply);
    }
    string_close(&sketch.string);
    return err;
}

/* The union of all keys of a request. */
struct sketch_union {
    struct hll hll;
    bool is_answered; /* By an error, or by a cached count. */
};

static int merge_keys(struct machine *machine,
                      const struct request *request,
                      struct sketch_union *all,
                      struct buf *reply)
{
    const size_t keys_max = machine->follows_version_3 ? HLL_KEYS_MAX : HLL_KEYS_VERSION_2;
    if (request->arg_count > keys_max) {
        reply_error(reply, "TOOBIG", "at most %zu HyperLogLogs can be merged at a time", keys_max);
        all->is_answered = true;
    }
    const bool takes_cache = !op_writes(request->op) && request->arg_count == 1;
    int err = Q_OK;
    for (size_t i = 0; i < request->arg_count && err == Q_OK && !all->is_answered; i++) {
        struct sketch sketch;
        int64_t count = 0;
        err = sketch_open(machine, request->args[i], &sketch, reply);
        if (err == Q_OK && takes_cache && !sketch.is_refused && sketch.stored.size > 0 &&
            hll_cached_count(sketch.stored, &count)) {
            reply_integer(reply, count);
            all->is_answered = true;
        } else if (err == Q_OK) {
            all->is_answered = !sketch_merge(&sketch, &all->hll, reply);
        }
        string_close(&sketch.string);
    }
    return err;
}

int hyperloglog_count(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct sketch_union all = {0};
    const int err = merge_keys(machine, request, &all, reply);
    if (err == Q_OK && !all.is_answered) {
        reply_integer(reply, hll_count(&all.hll));
    }
    return err;
}

int hyperloglog_merge(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct sketch_union all = {0};
    int err = merge_keys(machine, request, &all, reply);
    if (err != Q_OK || all.is_answered) {
        return err;
    }
    struct sketch target;
    err = sketch_open(machine, request->args[0], &target, reply);
    if (err == Q_OK) {
        err = sketch_store(&target, &all.hll);
        reply_status(reply, "OK");
    }
    string_close(&target.string);
    return err;
}
