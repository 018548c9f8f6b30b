/* Computes the CRDT delta of a client's write to a counter, set, hash or key with siblings.
 * storage/crdt_store.h declares the public functions. */
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/storage/crdt_scratch.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"

#include <stdlib.h>

/* Finds the keyspace through the shard, because a forwarded request does not name it. */
static const struct cluster_keyspace *keyspace_of(const struct round *round)
{
    const struct cluster_map *map = round->shards->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, round->request->group);
    return shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
}

static bool keeps_siblings(const struct round *round)
{
    const struct cluster_keyspace *keyspace = keyspace_of(round);
    return keyspace != NULL && keyspace->keeps_siblings;
}

/* Returns the context of a REPLACE, which lists the siblings to replace; NULL for any other
 * write. */
static const struct crdt_context *context_of(const struct round *round, struct crdt_context *out)
{
    const struct request *request = &round->request->request;
    if (!round->op->has_context) {
        return NULL;
    }
    if (!crdt_context_parse(request->args[1], out)) {
        out->count = 0; /* The forwarding node failed to reject it. */
    }
    return out;
}

void crdt_store_begin(struct round *round)
{
    struct crdt_context context;
    round->is_addition = round->op->merges || keeps_siblings(round);
    if (context_of(round, &context) != NULL && context.count > 0) {
        const hlc_time newest = context.dots[context.count - 1].hlc;
        round->after = newest > round->after ? newest : round->after;
    }
}

bool crdt_store_is_due(struct leaderless_replica *replica, const struct round *round)
{
    struct cover_gap gap;
    return round->is_addition || crdt_store_has_parts(replica, round->key) ||
           round_find_gap(round, replica, &gap);
}

static bool is_same_write(const struct round *round, bool is_deletion, struct bytes value)
{
    return is_deletion == round->is_deletion && (is_deletion || bytes_equal(value, round->value));
}

bool crdt_store_predict_version(struct leaderless_replica *replica,
                                const struct round *round,
                                struct version *out_version,
                                bool *out_is_same)
{
    const struct bytes key = round->key;
    struct stored_version stored;
    const int err = stored_read(&replica->machine, key, &stored);
    if (err != Q_OK) {
        node_check_read(replica->ctx, err);
        return false;
    }
    struct version newest = stored.record.version;
    bool is_merged = stored.record.is_merged;
    bool is_same = is_same_write(round, newest.is_tombstone, stored.record.value);
    stored_release(&replica->machine, &stored);
    struct leaderless_record record;
    raft_index at = replica->machine.meta.applied_index;
    while (!is_merged && leaderless_log_next_record(replica, key, &at, &record)) {
        is_merged = record.is_merged;
        if (version_replaces(&newest, &record.version, leaderless_replica_vector(replica))) {
            newest = record.version;
            is_same = is_same_write(round, newest.is_tombstone, record.value);
        }
    }
    if (is_merged) {
        struct crdt held;
        if (!crdt_scratch_predict(replica, key, &held)) {
            return false;
        }
        struct reader r = reader_of(held.bytes);
        struct crdt_entry first;
        is_same = crdt_next(&r, &first) && first.kind == CRDT_ENTRY_TEXT &&
                  is_same_write(round, first.is_gone, first.text);
        newest = crdt_text_version(&held);
        newest.dot.hlc += newest.dot.hlc == 0; /* The key exists even without a SET or DEL. */
        newest.had_value = true;               /* CRDT entries do not record this. */
        crdt_describe(&held, &newest);
    }
    *out_version = newest;
    *out_is_same = is_same;
    return true;
}

/* Orders by name, and then by position in the request, whose bytes the elements borrow. */
static int compare_elements(const void *left, const void *right)
{
    const struct bytes a = ((const struct crdt_element *)left)->name;
    const struct bytes b = ((const struct crdt_element *)right)->name;
    const int order = bytes_compare(a, b);
    return order != 0 ? order : (a.data > b.data) - (a.data < b.data);
}

/* Sorts a request's elements, keeping the last of each name. Returns their number. */
static size_t sort_elements(const struct request *request,
                            bool has_values,
                            struct crdt_element *out_elements)
{
    const size_t step = has_values ? 2 : 1;
    size_t count = 0;
    for (size_t i = 1; i < request->arg_count; i += step) {
        out_elements[count++] = (struct crdt_element){
            request->args[i], step == 2 ? request->args[i + 1] : bytes_of(NULL, 0)};
    }
    qsort(out_elements, count, sizeof *out_elements, compare_elements);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (i + 1 == count || !bytes_equal(out_elements[i].name, out_elements[i + 1].name)) {
            out_elements[kept++] = out_elements[i];
        }
    }
    return kept;
}

static bool refuse_round(struct round *round, enum error_code error, const char *text)
{
    round_refuse(round, error, "%s", text);
    return false;
}

static bool add_number(struct round *round,
                       const struct crdt *held,
                       const struct crdt_view *view,
                       struct dot dot,
                       struct writer *w)
{
    const int64_t by = round->request->request.a;
    const hlc_time now = leaderless_clock_expiry_at(round->shards, dot.hlc);
    if (view->kind == CRDT_STRING && !view->is_number) {
        return refuse_round(round, ERROR_ERR, "value is not an integer or out of range");
    }
    if (__builtin_add_overflow(view->number, by, &round->answer) ||
        !crdt_add(held, dot, now, by, keeps_siblings(round), w)) {
        return refuse_round(round, ERROR_ERR, "increment or decrement would overflow");
    }
    const struct holders holders = leaderless_holders(round->shards, round->request->group);
    const bool are_all_live = holders_live(&holders) == (1u << holders.count) - 1;
    cover_write_history(held, round->shards->stable.time,
                        are_all_live ? COVER_CHECKPOINTS_FEW : COVER_CHECKPOINTS_MAX, w);
    return true;
}

static struct crdt merge_delta(const struct round *round,
                               const struct crdt *held,
                               const struct writer *delta)
{
    const struct crdt news = read_sound(bytes_of(delta->start, writer_size(delta)));
    return crdt_scratch_merge(round_replica(round), held, &news);
}

/* Refuses the round and returns false if the write would take the value past `size_max` or past the
 * limit on tombstones. A value that a merge has taken past either limit may shrink, but not
 * grow. */
static bool check_size(struct round *round,
                       const struct crdt *held,
                       const struct writer *delta,
                       size_t size_max,
                       const char *too_big)
{
    const size_t most = held->bytes.size + writer_size(delta);
    if (most <= size_max && most <= CRDT_TOMBSTONES_SIZE_MAX) {
        return true;
    }
    const struct crdt merged = merge_delta(round, held, delta);
    const struct crdt_size after = crdt_size_of(&merged);
    if (after.living > size_max && after.living > crdt_size_of(held).living) {
        return refuse_round(round, ERROR_TOOBIG, too_big);
    }
    if (after.tombstones > CRDT_TOMBSTONES_SIZE_MAX && merged.bytes.size > held->bytes.size &&
        !round->is_deletion) {
        return refuse_round(
            round, ERROR_TOOBIG,
            "the key holds 16 MiB of tombstones, which are kept until every node has "
            "received them; bring back or remove the node that `quorate status` names");
    }
    return true;
}

/* A delta leaves out what it builds on. Returns whether `held` has a write that the round's level
 * needs on more replicas than are known to have it. This node's own writes precede the delta in its
 * stream, and any other is both here and at its origin. */
static bool has_unconfirmed_write(const struct round *round, const struct crdt *held)
{
    const node_id self = round->shards->ctx->self;
    const struct holders holders = leaderless_holders(round->shards, round->request->group);
    const uint32_t here = 1U << holders_place(&holders, self);
    struct vector known = round->past_stage == QUERY_DONE ? round->past.common : (struct vector){0};
    vector_raise_floor(&known, round->shards->stable.time);
    for (size_t i = 0; i < holders.count; i++) {
        const struct holder *holder = &holders.members[i];
        if (holder->node == self ||
            (holder->is_live && holders_suffice(&holders, round->level, here | 1U << i))) {
            (void)vector_raise(&known, (struct dot){UINT64_MAX, holder->origin});
        }
    }
    return !vector_dominates(&known, &held->seen);
}

static bool change_elements(struct round *round,
                            const struct crdt *held,
                            struct dot dot,
                            struct writer *w)
{
    const struct request request = round->request->request;
    struct crdt_element *elements = heap_alloc_raw(request.arg_count * sizeof *elements);
    struct cover_gap gap;
    const struct crdt_change change = {
        .kind = round->op->changes == CRDT_SET ? CRDT_ENTRY_MEMBER : CRDT_ENTRY_FIELD,
        .is_removal = round->op->removes_elements,
        .elements = elements,
        .count = sort_elements(
            &request, round->op->changes == CRDT_HASH && !round->op->removes_elements, elements),
    };
    round->answer = (int64_t)(round_find_gap(round, round_replica(round), &gap)
                                  ? crdt_change_unseen(held, dot, &change, w)
                                  : crdt_change(held, dot, &change, w));
    heap_free(elements);
    const struct cluster_keyspace *keyspace = keyspace_of(round);
    return check_size(round, held, w,
                      keyspace != NULL ? keyspace->value_size_max : VALUE_SIZE_DEFAULT,
                      "the set or hash would have more bytes than a value may have; spread it over "
                      "several keys, or use a raft keyspace");
}

/* A restored sibling is identified by its position in the backup, not by its write, so that
 * repeating the restore replaces it. That id has origin 0, which no node has, and is older than
 * every sibling that a client writes. */
static void restore_string(const struct round *round,
                           const struct crdt *held,
                           struct dot dot,
                           struct writer *w)
{
    const struct crdt_entry entry = {
        .kind = keeps_siblings(round) ? CRDT_ENTRY_SIBLING : CRDT_ENTRY_TEXT,
        .dot = dot,
        .born = {.hlc = keeps_siblings(round) ? (hlc_time)round->request->request.b : 0},
        .expires = round->expires,
        .text = round->value};
    (void)crdt_change(held, dot, &(struct crdt_change){0}, w); /* Begins the delta. */
    crdt_write(w, &entry);
}

/* Restores a value from a backup. Type and size are not checked, because merges can leave any mix
 * of types, of any size. */
static void restore_value(struct round *round,
                          const struct crdt *held,
                          struct dot dot,
                          struct writer *w)
{
    const struct request request = round->request->request;
    if (request.b > 0) {
        restore_string(round, held, dot, w);
        return;
    }
    struct crdt_element *elements = heap_alloc_raw(request.arg_count * sizeof *elements);
    const struct crdt_change change = {
        .kind = request.b == RESTORE_FIELDS ? CRDT_ENTRY_FIELD : CRDT_ENTRY_MEMBER,
        .elements = elements,
        .count = sort_elements(&request, request.b == RESTORE_FIELDS, elements),
    };
    (void)crdt_change(held, dot, &change, w); /* The count of new elements is not needed. */
    heap_free(elements);
}

/* Builds the delta of a write that adds to a CRDT value. */
static bool make_merge_delta(struct round *round,
                             const struct crdt *held,
                             struct dot dot,
                             struct writer *w)
{
    const enum crdt_kind kind = round->op->changes;
    if (kind == CRDT_NOTHING) {
        restore_value(round, held, dot, w);
        return true;
    }
    struct crdt_view view;
    crdt_view(held, leaderless_clock_expiry_at(round->shards, dot.hlc), &view);
    if (view.kind != CRDT_NOTHING && view.kind != kind) {
        return refuse_round(round, ERROR_WRONGTYPE,
                            "Operation against a key holding the wrong kind of value");
    }
    return kind == CRDT_STRING ? add_number(round, held, &view, dot, w)
                               : change_elements(round, held, dot, w);
}

/* Builds the delta of a SET, DEL or REPLACE in a keyspace that keeps siblings. */
static bool make_replace_delta(struct round *round,
                               const struct crdt *held,
                               const struct leaderless_record *record,
                               struct writer *w)
{
    struct crdt_context context;
    const hlc_time now = leaderless_clock_expiry_at(round->shards, record->version.dot.hlc);
    struct crdt_view before;
    crdt_replace_siblings(held, &record->version, now, record->value, context_of(round, &context),
                          w);
    crdt_view(held, now, &before);
    if (before.sibling_count >= CRDT_SIBLINGS_MAX) {
        const struct crdt merged = merge_delta(round, held, w);
        struct crdt_view after;
        crdt_view(&merged, now, &after);
        if (after.sibling_count > before.sibling_count) {
            return refuse_round(
                round, ERROR_ERR,
                "the key has 64 siblings: read them with Q.SIBLINGS, and put one in their "
                "place with Q.REPLACE");
        }
    }
    return check_size(
        round, held, w, CRDT_SIBLINGS_SIZE_MAX,
        "the siblings of the key would have too many bytes: read them with Q.SIBLINGS, and "
        "put one in their place with Q.REPLACE");
}

bool crdt_store_write(struct round *round,
                      struct leaderless_replica *replica,
                      struct leaderless_record *record)
{
    struct crdt_store *merging = replica->shards->merging;
    struct crdt held;
    if (!crdt_scratch_predict(replica, round->key, &held)) {
        return refuse_round(round, ERROR_ERR, "the storage failed");
    }
    /* An element takes up to 21 bytes of overhead in the delta, and at least 4 in the request. */
    const bool is_addition = round->op->merges;
    const size_t most =
        CRDT_HEAD_MAX + COVER_SIZE_MAX +
        (is_addition ? 6 * round->request->payload->size : held.bytes.size + record->value.size);
    struct writer w = writer_into(&merging->delta, most);
    if (!is_addition && keeps_siblings(round)) {
        if (!make_replace_delta(round, &held, record, &w)) {
            return false;
        }
    } else if (!is_addition) {
        crdt_replace(&held, &record->version, record->value, &w);
    } else if (!make_merge_delta(round, &held, record->version.dot, &w)) {
        return false;
    }
    round->writes_back = round->level >= LEADERLESS_QUORUM && has_unconfirmed_write(round, &held);
    struct cover_gap gap;
    if (!is_addition && round_find_gap(round, replica, &gap)) {
        Q_MARK(LEADERLESS_COVERED);
        cover_write(&gap, record->version.dot, round->op->has_context, &w);
    }
    /* The client depends on every write in the value: an addition's reply reflects them all, and
     * the delta of a SET or DEL leaves out what they have removed. */
    const bool depends = is_addition || held.covers.size > 0 || crdt_size_of(&held).tombstones > 0;
    for (size_t i = 0; depends && i < held.seen.count; i++) {
        token_need(&round->token, replica->group, held.seen.entries[i]);
    }
    record->is_merged = true;
    record->value = written_bytes(&merging->delta, &w);
    record->version.is_tombstone = false;
    record->version.expires = 0;
    return true;
}
