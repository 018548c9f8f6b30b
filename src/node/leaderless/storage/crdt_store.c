#include "node/leaderless/storage/crdt_store.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"

#include <stdlib.h>

struct merging {
    struct buf held;
    struct buf news;
    struct buf merged;
    struct buf delta;
    /* The most bytes of tombstones in one value, and when that value was written. */
    size_t tombstones_size;
    hlc_time tombstones_time;
};

struct merging *merging_new(void)
{
    return heap_alloc(sizeof(struct merging));
}

void merging_free(struct merging *merging)
{
    buf_deinit(&merging->held);
    buf_deinit(&merging->news);
    buf_deinit(&merging->merged);
    buf_deinit(&merging->delta);
    heap_free(merging);
}

static struct writer writer_into(struct buf *buf, size_t most)
{
    buf_clear(buf);
    return writer_of(buf_reserve(buf, most), most);
}

static struct bytes written(struct buf *buf, const struct writer *w)
{
    Q_CHECK(!w->failed);
    buf_added(buf, writer_size(w));
    return buf_bytes(buf);
}

static struct cells read_sound(struct bytes bytes)
{
    struct cells cells;
    const bool is_sound = cells_read(bytes, &cells); /* Looked at when it came in. */
    Q_CHECK(is_sound);
    return cells;
}

/* What a record holds; a plain version is written into `scratch`. */
static struct cells cells_of(const struct leaderless_record *record, struct buf *scratch)
{
    if (record->is_merged || !version_exists(&record->version)) {
        return read_sound(record->value);
    }
    struct writer w = writer_into(scratch, CELLS_HEAD_MAX + record->value.size);
    cells_of_version(&record->version, record->value, &w);
    return read_sound(written(scratch, &w));
}

/* Nothing older than this can come any more. While the log is read again the state is older than
 * what the node knows to be stable. */
static hlc_time settled_time(const struct leaderless_replica *replica)
{
    const struct vector *applied = leaderless_replica_vector(replica);
    hlc_time time = replica->shards->stable.time;
    for (size_t i = 0; i < applied->count; i++) {
        time = applied->entries[i].hlc < time ? applied->entries[i].hlc : time;
    }
    return applied->count > 0 ? time : 0;
}

static struct cells merge(struct leaderless_replica *replica,
                          const struct cells *held,
                          const struct cells *news)
{
    struct buf *out = &replica->shards->merging->merged;
    struct writer w = writer_into(out, CELLS_HEAD_MAX + held->bytes.size + news->bytes.size);
    cells_merge(held, news, leaderless_replica_vector(replica),
                leaderless_purge_time(replica->shards, settled_time(replica)), &w);
    return read_sound(written(out, &w));
}

/* ---- in the state ---- */

/* Merges the dependencies of both versions that are not yet stable. */
static void merge_tokens(const struct leaderless_replica *replica,
                         const struct leaderless_record *before,
                         const struct leaderless_record *news,
                         struct leaderless_record *out)
{
    out->deps = before->has_deps ? before->deps : (struct token){0};
    if (news->has_deps) {
        token_merge(&out->deps, &news->deps);
    }
    token_settle(&out->deps, replica->shards->stable.time);
    out->has_deps = token_is_kept(&out->deps, replica->shards->stable.time);
}

size_t merging_tombstones_size(const struct leaderless_shards *shards)
{
    const struct merging *merging = shards->merging;
    return merging->tombstones_time > shards->stable.time ? merging->tombstones_size : 0;
}

static void note_tombstones(struct leaderless_shards *shards,
                            const struct cells *cells,
                            hlc_time time)
{
    const size_t most = merging_tombstones_size(shards);
    const size_t size = cells->bytes.size > most ? cells_size_of(cells).tombstones : 0;
    if (size > most) {
        shards->merging->tombstones_size = size;
        shards->merging->tombstones_time = time;
    }
}

bool merging_store(struct leaderless_replica *replica,
                   const struct leaderless_record *before,
                   const struct leaderless_record *news)
{
    struct merging *merging = replica->shards->merging;
    const struct cells held = cells_of(before, &merging->held);
    const struct cells added = cells_of(news, &merging->news);
    const struct cells cells = merge(replica, &held, &added);
    struct leaderless_record record = {
        .is_merged = true, .key = news->key, .value = buf_bytes(&merging->merged)};
    record.version.dot = dot_compare(news->version.dot, before->version.dot) > 0
                             ? news->version.dot
                             : before->version.dot;
    cells_describe(&cells, &record.version);
    merge_tokens(replica, before, news, &record);
    note_tombstones(replica->shards, &cells, record.version.dot.hlc);
    Q_MARK(LEADERLESS_MERGED);
    const bool has_changed = !bytes_equal(cells.bytes, held.bytes);
    if (has_changed) {
        leaderless_feed_note(replica, &before->version, news, &record.version);
    }
    stored_write(&replica->machine, &record, before);
    return has_changed || !vector_dominates(&held.seen, &cells.seen);
}

struct dot merging_newest(const struct leaderless_replica *replica,
                          const struct leaderless_record *record)
{
    if (!record->is_merged) {
        return write_round_newest(&record->version, replica->shards->stable.time);
    }
    const struct cells cells = read_sound(record->value);
    return cells_text_dot(&cells);
}

bool merging_is_used(const struct leaderless_replica *replica)
{
    return replica->machine.meta.list_count > 0 ||
           replica->merged_until > replica->machine.meta.applied_index;
}

bool merging_newest_is_set_or_del(const struct leaderless_record *record)
{
    if (!record->is_merged) {
        return true;
    }
    const struct cells cells = read_sound(record->value);
    return dot_compare(cells_text_dot(&cells), record->version.dot) == 0;
}

bool merging_record_has_parts(const struct leaderless_record *record)
{
    if (!record->is_merged) {
        return false;
    }
    const struct cells cells = read_sound(record->value);
    return cells_have_parts(&cells);
}

bool merging_has_parts(struct leaderless_replica *replica, struct bytes key)
{
    struct stored_version stored;
    if (replica->machine.meta.list_count == 0) {
        return false;
    }
    const int err = stored_read(&replica->machine, key, &stored);
    if (err != Q_OK) {
        node_judge_read(replica->ctx, err);
        return true;
    }
    const bool has_parts = merging_record_has_parts(&stored.record);
    stored_release(&replica->machine, &stored);
    return has_parts;
}

struct merging_stored merging_stored_of(struct leaderless_replica *replica, struct bytes key)
{
    struct stored_version stored;
    struct merging_stored found = {0};
    const int err = stored_read(&replica->machine, key, &stored);
    if (err == Q_OK) {
        found = (struct merging_stored){stored.record.version.dot.hlc, stored.record.value.size};
        stored_release(&replica->machine, &stored);
    }
    node_judge_read(replica->ctx, err);
    return found;
}

/* ---- writes ---- */

/* By the shard: a request of another node names no keyspace. */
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

/* The context of a REPLACE; NULL of any other write. */
static const struct cells_context *context_of(const struct round *round, struct cells_context *out)
{
    const struct request *request = &round->request->request;
    if (!round->op->has_context) {
        return NULL;
    }
    if (!cells_context_parse(request->args[1], out)) {
        out->count = 0; /* Another node has let it pass. */
    }
    return out;
}

void merging_begin(struct round *round)
{
    struct cells_context context;
    round->is_addition = round->op->merges || keeps_siblings(round);
    if (context_of(round, &context) != NULL && context.count > 0) {
        const hlc_time newest = context.dots[context.count - 1].hlc;
        round->after = newest > round->after ? newest : round->after;
    }
}

bool merging_is_due(const struct leaderless_replica *replica, const struct round *round)
{
    struct cover_gap gap;
    return round->is_addition || merging_is_used(replica) ||
           (round_find_gap(round, replica, &gap) &&
            node_has_version(replica->ctx, CLUSTER_VERSION_2));
}

/* The key as it will be when everything that the log has is applied. In shards->merging.held.
 */
static bool foresee(struct leaderless_replica *replica, struct bytes key, struct cells *out_cells)
{
    struct merging *merging = replica->shards->merging;
    struct stored_version stored;
    const int err = stored_read(&replica->machine, key, &stored);
    if (err != Q_OK) {
        node_judge_read(replica->ctx, err);
        return false;
    }
    *out_cells = cells_of(&stored.record, &merging->held);
    if (stored.record.is_merged) {
        buf_clear(&merging->held);
        buf_append(&merging->held, stored.record.value);
        *out_cells = read_sound(buf_bytes(&merging->held));
    }
    stored_release(&replica->machine, &stored);
    struct leaderless_record record;
    raft_index at = replica->machine.meta.applied_index;
    while (leaderless_log_next_record(replica, key, &at, &record)) {
        Q_MARK(LEADERLESS_FORESEEN);
        const struct cells news = cells_of(&record, &merging->news);
        (void)merge(replica, out_cells, &news);
        const struct buf held = merging->held;
        merging->held = merging->merged;
        merging->merged = held;
        *out_cells = read_sound(buf_bytes(&merging->held));
    }
    return true;
}

static bool is_same_write(const struct round *round, bool is_deletion, struct bytes value)
{
    return is_deletion == round->is_deletion && (is_deletion || bytes_equal(value, round->value));
}

bool merging_foresee_version(struct leaderless_replica *replica,
                             const struct round *round,
                             struct version *out_version,
                             bool *out_is_same)
{
    const struct bytes key = round->key;
    struct stored_version stored;
    const int err = stored_read(&replica->machine, key, &stored);
    if (err != Q_OK) {
        node_judge_read(replica->ctx, err);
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
        struct cells held;
        if (!foresee(replica, key, &held)) {
            return false;
        }
        struct reader r = reader_of(held.bytes);
        struct cell first;
        is_same = cells_next(&r, &first) && first.kind == CELL_TEXT &&
                  is_same_write(round, first.is_gone, first.text);
        newest = cells_text_version(&held);
        newest.dot.hlc += newest.dot.hlc == 0; /* Without a SET or DEL, it exists all the same. */
        newest.had_value = true;               /* Cells do not record it. */
        cells_describe(&held, &newest);
    }
    *out_version = newest;
    *out_is_same = is_same;
    return true;
}

bool merging_is_news(struct leaderless_replica *replica, const struct leaderless_record *record)
{
    struct cells held;
    if (leaderless_record_is_covered(record, leaderless_replica_vector(replica)) ||
        !foresee(replica, record->key, &held)) {
        return false;
    }
    if (!record->is_merged) {
        const struct version text = cells_text_version(&held);
        return version_compare(&record->version, &text) > 0;
    }
    const struct cells news = read_sound(record->value);
    return !vector_dominates(&held.seen, &news.seen);
}

/* By name, and then as they stand in the request, whose bytes they borrow. */
static int compare_elements(const void *left, const void *right)
{
    const struct bytes a = ((const struct cells_element *)left)->name;
    const struct bytes b = ((const struct cells_element *)right)->name;
    const int order = bytes_compare(a, b);
    return order != 0 ? order : (a.data > b.data) - (a.data < b.data);
}

/* Sorts a request's elements, keeping the last of each name. Returns their number. */
static size_t sort_elements(const struct request *request,
                            bool has_values,
                            struct cells_element *out_elements)
{
    const size_t step = has_values ? 2 : 1;
    size_t count = 0;
    for (size_t i = 1; i < request->arg_count; i += step) {
        out_elements[count++] = (struct cells_element){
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

static bool refuse(struct round *round, const char *prefix, const char *text)
{
    round_refuse(round, prefix, "%s", text);
    return false;
}

static bool add_number(struct round *round,
                       const struct cells *held,
                       const struct cells_view *view,
                       struct dot dot,
                       struct writer *w)
{
    const int64_t by = round->request->request.a;
    if (view->kind == CELLS_STRING && !view->is_number) {
        return refuse(round, "ERR", "value is not an integer or out of range");
    }
    const bool follows_sibling =
        keeps_siblings(round) && node_has_version(round->shards->ctx, CLUSTER_VERSION_2);
    if (__builtin_add_overflow(view->number, by, &round->answer) ||
        !cells_add(held, dot, by, follows_sibling, w)) {
        return refuse(round, "ERR", "increment or decrement would overflow");
    }
    if (node_has_version(round->shards->ctx, CLUSTER_VERSION_2)) {
        const struct holders holders = leaderless_holders(round->shards, round->request->group);
        const bool are_all_live = holders_live(&holders) == (1u << holders.count) - 1;
        cover_write_history(held, round->shards->stable.time,
                            are_all_live ? COVER_CHECKPOINTS_FEW : COVER_CHECKPOINTS_MAX, w);
    }
    return true;
}

static struct cells merge_delta(const struct round *round,
                                const struct cells *held,
                                const struct writer *delta)
{
    const struct cells news = read_sound(bytes_of(delta->start, writer_size(delta)));
    return merge(round_replica(round), held, &news);
}

/* False, and the round is over, when the write would take the value past `size_max` or past the
 * bound on tombstones. What a merge has taken past either can shrink, but not grow. */
static bool fits(struct round *round,
                 const struct cells *held,
                 const struct writer *delta,
                 size_t size_max,
                 const char *too_big)
{
    const size_t most = held->bytes.size + writer_size(delta);
    if (most <= size_max && most <= CELLS_TOMBSTONES_SIZE_MAX) {
        return true;
    }
    const struct cells merged = merge_delta(round, held, delta);
    const struct cells_size after = cells_size_of(&merged);
    if (after.living > size_max && after.living > cells_size_of(held).living) {
        return refuse(round, "TOOBIG", too_big);
    }
    if (after.tombstones > CELLS_TOMBSTONES_SIZE_MAX && merged.bytes.size > held->bytes.size &&
        !round->is_deletion) {
        return refuse(round, "TOOBIG",
                      "the key holds 16 MiB of tombstones, which are kept until every node has "
                      "received them; bring back or remove the node that `quorate status` names");
    }
    return true;
}

static bool change_elements(struct round *round,
                            const struct cells *held,
                            struct dot dot,
                            struct writer *w)
{
    const struct request request = round->request->request;
    struct cells_element *elements = heap_alloc_raw(request.arg_count * sizeof *elements);
    struct cover_gap gap;
    const struct cells_change change = {
        .kind = round->op->changes == CELLS_SET ? CELL_MEMBER : CELL_FIELD,
        .is_removal = round->op->removes_elements,
        .elements = elements,
        .count = sort_elements(
            &request, round->op->changes == CELLS_HASH && !round->op->removes_elements, elements),
    };
    round->answer = (int64_t)(round_find_gap(round, round_replica(round), &gap)
                                  ? cells_change_unseen(held, dot, &change, w)
                                  : cells_change(held, dot, &change, w));
    heap_free(elements);
    const struct cluster_keyspace *keyspace = keyspace_of(round);
    return fits(round, held, w, keyspace != NULL ? keyspace->value_size_max : VALUE_SIZE_DEFAULT,
                "the set or hash would have more bytes than a value may have; spread it over "
                "several keys, or use a raft keyspace");
}

/* A restored sibling is named by its position and not by its write, so that a repeat replaces it.
 * No node has origin 0, and it is older than every sibling that a client writes. */
static void restore_string(const struct round *round,
                           const struct cells *held,
                           struct dot dot,
                           struct writer *w)
{
    const struct cell cell = {
        .kind = keeps_siblings(round) ? CELL_SIBLING : CELL_TEXT,
        .dot = dot,
        .born = {.hlc = keeps_siblings(round) ? (hlc_time)round->request->request.b : 0},
        .expires = round->expires,
        .text = round->value};
    (void)cells_change(held, dot, &(struct cells_change){0}, w); /* Begins the delta. */
    cells_write(w, &cell);
}

/* Puts back what a backup holds: merges can leave any mix of types, of any size. */
static void restore(struct round *round, const struct cells *held, struct dot dot, struct writer *w)
{
    const struct request request = round->request->request;
    if (request.b > 0) {
        restore_string(round, held, dot, w);
        return;
    }
    struct cells_element *elements = heap_alloc_raw(request.arg_count * sizeof *elements);
    const struct cells_change change = {
        .kind = request.b == RESTORE_FIELDS ? CELL_FIELD : CELL_MEMBER,
        .elements = elements,
        .count = sort_elements(&request, request.b == RESTORE_FIELDS, elements),
    };
    (void)cells_change(held, dot, &change, w); /* How many were new is of no interest. */
    heap_free(elements);
}

/* Makes the delta of a write that merges. */
static bool add(struct round *round, const struct cells *held, struct dot dot, struct writer *w)
{
    const enum cells_kind kind = round->op->changes;
    if (kind == CELLS_NOTHING) {
        restore(round, held, dot, w);
        return true;
    }
    struct cells_view view;
    cells_view(held, dot.hlc, &view);
    if (view.kind != CELLS_NOTHING && view.kind != kind) {
        return refuse(round, "WRONGTYPE",
                      "Operation against a key holding the wrong kind of value");
    }
    return kind == CELLS_STRING ? add_number(round, held, &view, dot, w)
                                : change_elements(round, held, dot, w);
}

/* SET, DEL or REPLACE where siblings are kept. */
static bool replace(struct round *round,
                    const struct cells *held,
                    const struct leaderless_record *record,
                    struct writer *w)
{
    struct cells_context context;
    const hlc_time now = record->version.dot.hlc;
    struct cells_view before;
    cells_replace_siblings(held, &record->version, record->value, context_of(round, &context), w);
    cells_view(held, now, &before);
    if (before.sibling_count >= CELLS_SIBLINGS_MAX) {
        const struct cells merged = merge_delta(round, held, w);
        struct cells_view after;
        cells_view(&merged, now, &after);
        if (after.sibling_count > before.sibling_count) {
            return refuse(
                round, "ERR",
                "the key has 64 siblings: read them with Q.SIBLINGS, and put one in their "
                "place with Q.REPLACE");
        }
    }
    /* Until values can go in pieces, they have to fit a frame. */
    const bool has_pieces = node_has_version(round->shards->ctx, CLUSTER_VERSION_2);
    return fits(round, held, w,
                has_pieces ? CELLS_SIBLINGS_SIZE_MAX : FRAME_SIZE_MAX - (size_t)1024 * 1024,
                "the siblings of the key would have too many bytes: read them with Q.SIBLINGS, and "
                "put one in their place with Q.REPLACE");
}

bool merging_write(struct round *round,
                   struct leaderless_replica *replica,
                   struct leaderless_record *record)
{
    struct merging *merging = replica->shards->merging;
    struct cells held;
    if (!foresee(replica, round->key, &held)) {
        return refuse(round, "ERR", "the storage failed");
    }
    /* An element takes up to 21 bytes besides itself, and in the request at least 4. */
    const bool is_addition = round->op->merges;
    const size_t most =
        CELLS_HEAD_MAX + COVER_SIZE_MAX +
        (is_addition ? 6 * round->request->payload->size : held.bytes.size + record->value.size);
    struct writer w = writer_into(&merging->delta, most);
    if (!is_addition && keeps_siblings(round)) {
        if (!replace(round, &held, record, &w)) {
            return false;
        }
    } else if (!is_addition) {
        cells_replace(&held, &record->version, record->value, &w);
    } else if (!add(round, &held, record->version.dot, &w)) {
        return false;
    }
    struct cover_gap gap;
    if (!is_addition && round_find_gap(round, replica, &gap) &&
        node_has_version(replica->ctx, CLUSTER_VERSION_2)) {
        Q_MARK(LEADERLESS_COVERED);
        cover_write(&gap, record->version.dot, round->op->has_context, &w);
    }
    /* The answer tells of all that is in the value. */
    for (size_t i = 0; is_addition && i < held.seen.count; i++) {
        token_need(&round->token, replica->group, held.seen.entries[i]);
    }
    record->is_merged = true;
    record->value = written(&merging->delta, &w);
    record->version.is_tombstone = false;
    record->version.expires = 0;
    return true;
}

/* ---- reads ---- */

void merging_view(const struct leaderless_record *record, hlc_time now, struct cells_view *out_view)
{
    if (record->is_merged) {
        const struct cells cells = read_sound(record->value);
        cells_view(&cells, now, out_view);
        return;
    }
    const bool is_gone = version_is_gone(&record->version, now);
    *out_view = (struct cells_view){.kind = is_gone ? CELLS_NOTHING : CELLS_STRING,
                                    .text = record->value,
                                    .expires = record->version.expires};
}
