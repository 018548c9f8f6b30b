/* PFADD, PFCOUNT and PFMERGE, on strings that hold a HyperLogLog sketch (hll.h).
 *
 * PFCOUNT is a read here, so unlike in Redis it never stores its result in the sketch's header. The
 * node caches the result instead.
 */
#include "base/err.h"
#include "base/hash.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/machine/caches.h"
#include "db/types/hyperloglog/hll.h"
#include "db/types/string/string_value.h"
#include "db/types/work.h"

/* The most keys of one PFCOUNT or PFMERGE: each costs a pass over all registers. */
#define HLL_KEYS_MAX       65536
#define HLL_KEYS_VERSION_2 4096
/* A PFADD of more elements decodes a sparse sketch, which is then cheaper than editing it. Stored
 * bytes depend on this value. */
#define SPARSE_EDITS_MAX 8
/* A PFADD of more elements saves the whole dense sketch for a rollback, instead of each edited
 * part. */
#define DENSE_EDITS_MAX 256
#define CACHED_COUNTS   4096

/* The count of one version of a key. */
struct cached_count {
    uint64_t key_hash;
    hlc_time version; /* 0 = the slot is free. */
    int64_t count;
};

/* A key opened as a sketch. */
struct sketch {
    struct string string;
    struct bytes stored; /* Empty when there is no key. */
    bool is_refused;     /* An error was replied. */
};

/* The caller must call string_close, whatever the result is. */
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

static void reply_corrupt(struct buf *reply)
{
    reply_error(reply, "INVALIDOBJ", "Corrupted HLL object detected");
}

/* Returns false after an error reply, including an earlier one. */
static bool sketch_merge(struct sketch *sketch, struct hll *hll, struct buf *reply)
{
    work_add(sketch->string.machine, 0, HLL_REGISTERS);
    if (!sketch->is_refused && sketch->stored.size > 0 && !hll_merge(hll, sketch->stored)) {
        reply_corrupt(reply);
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

/* Adds elements to a dense sketch without decoding or copying it. Most additions change nothing. */
static int add_to_dense(struct sketch *sketch, const struct request *request, struct buf *reply)
{
    struct overlay *overlay = &sketch->string.machine->overlay;
    const bool edits_all = request->arg_count > DENSE_EDITS_MAX;
    struct bytes stored = sketch->stored;
    uint8_t *edited = NULL;
    for (size_t i = 1; i < request->arg_count; i++) {
        const struct hll_update update = hll_update_of(request->args[i]);
        if (update.rank <= hll_dense_register(stored, update.index)) {
            continue;
        }
        if (edited == NULL) {
            const int err = string_store_to_edit(&sketch->string, &stored);
            if (err != Q_OK) {
                return err;
            }
            edited =
                overlay_edit(overlay, edits_all ? stored : bytes_of(stored.data, HLL_HEADER_SIZE));
        }
        if (!edits_all) {
            (void)overlay_edit(overlay, hll_dense_part(stored, update.index)); /* For undo. */
        }
        hll_dense_set(edited, update);
    }
    reply_integer(reply, edited != NULL);
    return Q_OK;
}

Q_NOINLINE static int add_by_decoding(struct sketch *sketch,
                                      const struct request *request,
                                      struct buf *reply)
{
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

static int add_to_sparse(struct sketch *sketch, const struct request *request, struct buf *reply)
{
    struct machine *machine = sketch->string.machine;
    struct buf stored = {0};
    buf_append(&stored, sketch->stored);
    enum hll_edit result = HLL_UNCHANGED;
    for (size_t i = 1; i < request->arg_count && result != HLL_FAILED; i++) {
        const enum hll_edit edit = hll_sparse_raise(&stored, hll_update_of(request->args[i]));
        result = edit != HLL_UNCHANGED ? edit : result;
    }
    int err = Q_OK;
    /* Before cluster version 4 a change re-encodes all runs, which may give other bytes than an
     * edit. */
    if (result == HLL_FAILED || (result == HLL_CHANGED && !machine->follows_version_4)) {
        err = add_by_decoding(sketch, request, reply);
    } else {
        work_add(machine, 0, HLL_REGISTERS); /* The same work as decoding. */
        reply_integer(reply, result == HLL_CHANGED);
        err = result == HLL_CHANGED ? string_replace(&sketch->string, buf_bytes(&stored)) : Q_OK;
    }
    buf_deinit(&stored);
    return err;
}

static int add_elements(struct sketch *sketch, const struct request *request, struct buf *reply)
{
    if (sketch->stored.size > 0 && hll_is_dense(sketch->stored)) {
        return add_to_dense(sketch, request, reply);
    }
    const bool has_few = request->arg_count > 1 && request->arg_count <= 1 + SPARSE_EDITS_MAX;
    return (sketch->stored.size > 0 && has_few ? add_to_sparse : add_by_decoding)(sketch, request,
                                                                                  reply);
}

int hyperloglog_add(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct sketch sketch;
    int err = sketch_open(machine, request->args[0], &sketch, reply);
    if (err == Q_OK && !sketch.is_refused) {
        err = add_elements(&sketch, request, reply);
    }
    string_close(&sketch.string);
    return err;
}

/* The union of all keys of a request. */
struct sketch_union {
    struct hll hll;
    bool is_answered; /* An error was replied. */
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
    int err = Q_OK;
    for (size_t i = 0; i < request->arg_count && err == Q_OK && !all->is_answered; i++) {
        struct sketch sketch;
        err = sketch_open(machine, request->args[i], &sketch, reply);
        if (err == Q_OK) {
            all->is_answered = !sketch_merge(&sketch, &all->hll, reply);
        }
        string_close(&sketch.string);
    }
    return err;
}

Q_NOINLINE static int count_union(struct machine *machine,
                                  const struct request *request,
                                  struct buf *reply)
{
    struct sketch_union all = {0};
    const int err = merge_keys(machine, request, &all, reply);
    if (err == Q_OK && !all.is_answered) {
        reply_integer(reply, hll_count(&all.hll));
    }
    return err;
}

/* As hll_count_stored, through the node's cache. A version identifies a key's contents only in
 * committed state: a transaction may write a key twice, and a speculative write may be dropped. */
static bool count_with_cache(const struct sketch *sketch, int64_t *out_count)
{
    const struct string *string = &sketch->string;
    const struct machine *machine = string->machine;
    struct machine_caches *caches = machine->caches;
    if (caches == NULL || machine->is_speculative || machine->is_applying ||
        !string->value.is_pinned || string->value.hlc == 0) {
        return hll_count_stored(sketch->stored, out_count);
    }
    if (caches->counts == NULL) {
        caches->counts = heap_alloc(CACHED_COUNTS * sizeof *caches->counts);
    }
    const uint64_t key_hash = hash_bytes_seeded(string->key, machine->group);
    struct cached_count *cached = &caches->counts[key_hash % CACHED_COUNTS];
    if (cached->key_hash != key_hash || cached->version != string->value.hlc) {
        if (!hll_count_stored(sketch->stored, &cached->count)) {
            return false;
        }
        cached->key_hash = key_hash;
        cached->version = string->value.hlc;
    }
    *out_count = cached->count;
    return true;
}

static void count_one(const struct sketch *sketch, struct buf *reply)
{
    int64_t count = 0;
    if (!sketch->is_refused && sketch->stored.size > 0 &&
        hll_cached_count(sketch->stored, &count)) {
        reply_integer(reply, count);
        return;
    }
    work_add(sketch->string.machine, 0, HLL_REGISTERS);
    if (sketch->is_refused) {
        return;
    }
    if (sketch->stored.size == 0 || count_with_cache(sketch, &count)) {
        reply_integer(reply, count);
    } else {
        reply_corrupt(reply);
    }
}

int hyperloglog_count(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (request->arg_count != 1) {
        return count_union(machine, request, reply);
    }
    struct sketch sketch;
    const int err = sketch_open(machine, request->args[0], &sketch, reply);
    if (err == Q_OK) {
        count_one(&sketch, reply);
    }
    string_close(&sketch.string);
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
