#include "core/leaderless/crdt/cover.h"

#include "base/check.h"

/* The increments before `until` add up to `sum`. */
struct checkpoint {
    hlc_time until;
    int64_t sum;
};

static bool next_checkpoint(struct reader *r, struct checkpoint *out_checkpoint)
{
    if (reader_left(r) < COVER_CHECKPOINT_SIZE) {
        return false;
    }
    out_checkpoint->until = read_u64(r);
    out_checkpoint->sum = (int64_t)read_u64(r);
    return true;
}

/* The count or history of an origin; zeroed when there is none. */
static struct cell find(const struct cells *cells, enum cell_kind kind, origin_id origin)
{
    struct reader r = reader_of(cells->bytes);
    struct cell cell;
    while (cells_next(&r, &cell) && cell.kind <= kind) {
        if (cell.kind == kind && cell.dot.origin == origin) {
            return cell;
        }
    }
    return (struct cell){0};
}

/* ---- writing ---- */

void cover_write(const struct cover_gap *gap,
                 struct dot dot,
                 bool spares_siblings,
                 struct writer *w)
{
    struct cell covers[VECTOR_MAX];
    for (size_t i = 0; i < gap->wanted.count; i++) {
        const struct dot wanted = gap->wanted.entries[i];
        const struct dot from = {vector_time(&gap->had, wanted.origin), wanted.origin};
        size_t at = i;
        while (at > 0 && dot_compare(covers[at - 1].born, from) > 0) {
            covers[at] = covers[at - 1];
            at--;
        }
        covers[at] = (struct cell){.kind = CELL_COVER,
                                   .dot = dot,
                                   .born = from,
                                   .replaced = wanted.hlc,
                                   .spares_siblings = spares_siblings};
    }
    for (size_t i = 0; i < gap->wanted.count; i++) {
        cells_write(w, &covers[i]);
    }
}

/* Drops the checkpoint that was valid for the shortest time, but never the last one. */
static void drop_shortest(struct checkpoint *checkpoints, size_t count, hlc_time start)
{
    size_t shortest = 0;
    hlc_time least = UINT64_MAX;
    for (size_t i = 0; i + 1 < count; i++) {
        const hlc_time span = checkpoints[i].until - (i > 0 ? checkpoints[i - 1].until : start);
        if (span <= least) {
            least = span;
            shortest = i;
        }
    }
    memmove(&checkpoints[shortest], &checkpoints[shortest + 1],
            (count - shortest - 1) * sizeof *checkpoints);
}

/* Collects the earlier checkpoints that a cover may still need, and one for this increment. */
static size_t collect(const struct cells *held,
                      const struct cell *count,
                      hlc_time stable,
                      struct checkpoint *out_checkpoints)
{
    const struct cell before = find(held, CELL_COUNT, count->dot.origin);
    const struct cell history = find(held, CELL_HISTORY, count->dot.origin);
    struct reader r = reader_of(history.text);
    struct checkpoint checkpoint;
    size_t kept = 0;
    if (before.since != count->since) {
        return 0; /* The count begins anew. */
    }
    while (history.dot.hlc == before.dot.hlc && kept < COVER_CHECKPOINTS_MAX &&
           next_checkpoint(&r, &checkpoint)) {
        if (checkpoint.until > stable && checkpoint.until > count->replaced) {
            out_checkpoints[kept++] = checkpoint;
        }
    }
    out_checkpoints[kept] = (struct checkpoint){count->dot.hlc, before.sum};
    return kept + 1;
}

void cover_write_history(const struct cells *held,
                         hlc_time stable,
                         size_t checkpoints_max,
                         struct writer *w)
{
    struct cells delta;
    struct cell count;
    const bool is_sound = cells_read(bytes_of(w->start, writer_size(w)), &delta);
    struct reader r = reader_of(delta.bytes);
    const bool has_count = cells_next(&r, &count);
    Q_CHECK(is_sound && has_count && count.kind == CELL_COUNT);
    Q_CHECK(checkpoints_max > 0 && checkpoints_max <= COVER_CHECKPOINTS_MAX);
    struct checkpoint checkpoints[COVER_CHECKPOINTS_MAX + 1];
    size_t kept = collect(held, &count, stable, checkpoints);
    for (; kept > checkpoints_max; kept--) {
        drop_shortest(checkpoints, kept, count.since > stable ? count.since : stable);
    }
    uint8_t bytes[COVER_CHECKPOINT_SIZE * COVER_CHECKPOINTS_MAX];
    struct writer list = writer_of(bytes, sizeof bytes);
    for (size_t i = 0; i < kept; i++) {
        write_u64(&list, checkpoints[i].until);
        write_u64(&list, (uint64_t)checkpoints[i].sum);
    }
    const struct cell history = {.kind = CELL_HISTORY,
                                 .dot = count.dot,
                                 .replaced = count.replaced,
                                 .text = bytes_of(bytes, writer_size(&list))};
    cells_write(w, &history);
}

/* ---- merging ---- */

/* The end of the furthest cover that applies to the cell; 0 = none does. A count is covered from
 * its start: its replica had what lies before the cover, and has replaced that by name. */
static hlc_time covered_until(struct bytes covers, const struct cell *cell)
{
    struct reader r = reader_of(covers);
    struct cell cover;
    hlc_time until = 0;
    while (cells_next(&r, &cover)) {
        const bool applies = cover.born.origin == cell->dot.origin &&
                             (cell->kind == CELL_COUNT || cell->dot.hlc > cover.born.hlc) &&
                             !(cell->kind == CELL_SIBLING && cover.spares_siblings);
        until = applies && cover.replaced > until ? cover.replaced : until;
    }
    return until;
}

/* The history that was written with the count; zeroed when neither side has it. */
static struct cell history_of(const struct cells *held,
                              const struct cells *news,
                              const struct cell *count)
{
    const struct cell old = find(held, CELL_HISTORY, count->dot.origin);
    const struct cell new = find(news, CELL_HISTORY, count->dot.origin);
    return old.dot.hlc == count->dot.hlc   ? old
           : new.dot.hlc == count->dot.hlc ? new
                                           : (struct cell){0};
}

/* The count began within the cover, and its origin had not applied the cover when it wrote it. */
static bool is_open(const struct cell *count, const struct cell *history, hlc_time until)
{
    return count->dot.hlc != 0 && count->since <= until && history->replaced < until;
}

static void void_count(struct cell *count, const struct cell *history, hlc_time until)
{
    struct reader r = reader_of(history->text);
    struct checkpoint found = {count->dot.hlc + 1, count->sum};
    struct checkpoint checkpoint;
    while (next_checkpoint(&r, &checkpoint)) {
        if (checkpoint.until > until) {
            found = checkpoint;
            break;
        }
    }
    if (found.until - 1 > count->replaced) {
        count->replaced = found.until - 1;
        count->replaced_sum = found.sum;
    }
}

static bool is_needed(const struct cells *held, const struct cells *news, const struct cell *cover)
{
    const struct cell old = find(held, CELL_COUNT, cover->born.origin);
    const struct cell new = find(news, CELL_COUNT, cover->born.origin);
    const struct cell *count = old.dot.hlc > new.dot.hlc ? &old : &new;
    const struct cell history = history_of(held, news, count);
    return is_open(count, &history, cover->replaced);
}

bool cover_apply(const struct cells *held,
                 const struct cells *news,
                 hlc_time stable,
                 struct cell *cell)
{
    if (cell->kind == CELL_COVER) {
        return cell->dot.hlc > stable || is_needed(held, news, cell);
    }
    if (cell->kind == CELL_TEXT || cell->kind == CELL_HISTORY || cell->is_gone) {
        return true;
    }
    const hlc_time old = covered_until(held->covers, cell);
    const hlc_time new = covered_until(news->covers, cell);
    const hlc_time until = old > new ? old : new;
    if (cell->kind == CELL_COUNT) {
        const struct cell history = history_of(held, news, cell);
        if (is_open(cell, &history, until)) {
            void_count(cell, &history, until);
        }
    } else if (cell->dot.hlc <= until) {
        cell->is_gone = true;
        cell->text = bytes_of(NULL, 0);
        cell->expires = 0;
    }
    return true;
}
