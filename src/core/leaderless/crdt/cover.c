/* Covers let a SET or DEL of a CRDT void writes that its replica has not received yet (cover.h). A
 * cover names a time range of one origin's writes. A history holds checkpoints of an origin's count
 * (its sum of increments), so that a part of it can be voided. */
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
static struct crdt_entry find_entry(const struct crdt *crdt,
                                    enum crdt_entry_kind kind,
                                    origin_id origin)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    while (crdt_next(&r, &entry) && entry.kind <= kind) {
        if (entry.kind == kind && entry.dot.origin == origin) {
            return entry;
        }
    }
    return (struct crdt_entry){0};
}

/* ---- writing ---- */

void cover_write(const struct cover_gap *gap,
                 struct dot dot,
                 bool spares_siblings,
                 struct writer *w)
{
    struct crdt_entry covers[VECTOR_MAX];
    for (size_t i = 0; i < gap->wanted.count; i++) {
        const struct dot wanted = gap->wanted.entries[i];
        const struct dot from = {vector_time(&gap->had, wanted.origin), wanted.origin};
        size_t at = i;
        while (at > 0 && dot_compare(covers[at - 1].born, from) > 0) {
            covers[at] = covers[at - 1];
            at--;
        }
        covers[at] = (struct crdt_entry){.kind = CRDT_ENTRY_COVER,
                                         .dot = dot,
                                         .born = from,
                                         .replaced = wanted.hlc,
                                         .spares_siblings = spares_siblings};
    }
    for (size_t i = 0; i < gap->wanted.count; i++) {
        crdt_write(w, &covers[i]);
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
static size_t collect_checkpoints(const struct crdt *held,
                                  const struct crdt_entry *count,
                                  hlc_time stable,
                                  struct checkpoint *out_checkpoints)
{
    const struct crdt_entry before = find_entry(held, CRDT_ENTRY_COUNTER, count->dot.origin);
    const struct crdt_entry history = find_entry(held, CRDT_ENTRY_HISTORY, count->dot.origin);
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

void cover_write_history(const struct crdt *held,
                         hlc_time stable,
                         size_t checkpoints_max,
                         struct writer *w)
{
    struct crdt delta;
    struct crdt_entry count;
    const bool is_sound = crdt_read(bytes_of(w->start, writer_size(w)), &delta);
    struct reader r = reader_of(delta.bytes);
    const bool has_count = crdt_next(&r, &count);
    Q_CHECK(is_sound && has_count && count.kind == CRDT_ENTRY_COUNTER);
    Q_CHECK(checkpoints_max > 0 && checkpoints_max <= COVER_CHECKPOINTS_MAX);
    struct checkpoint checkpoints[COVER_CHECKPOINTS_MAX + 1];
    size_t kept = collect_checkpoints(held, &count, stable, checkpoints);
    for (; kept > checkpoints_max; kept--) {
        drop_shortest(checkpoints, kept, count.since > stable ? count.since : stable);
    }
    uint8_t bytes[COVER_CHECKPOINT_SIZE * COVER_CHECKPOINTS_MAX];
    struct writer list = writer_of(bytes, sizeof bytes);
    for (size_t i = 0; i < kept; i++) {
        write_u64(&list, checkpoints[i].until);
        write_u64(&list, (uint64_t)checkpoints[i].sum);
    }
    const struct crdt_entry history = {.kind = CRDT_ENTRY_HISTORY,
                                       .dot = count.dot,
                                       .replaced = count.replaced,
                                       .text = bytes_of(bytes, writer_size(&list))};
    crdt_write(w, &history);
}

/* ---- merging ---- */

/* Returns the end of the furthest cover that applies to the entry, or 0. For a counter entry, the
 * start of the cover's time range is ignored, so all increments up to its end are void. That is
 * safe: the replica that ran the SET or DEL had received the increments before that range, and its
 * write removes them anyway. */
static hlc_time covered_until(struct bytes covers, const struct crdt_entry *entry)
{
    struct reader r = reader_of(covers);
    struct crdt_entry cover;
    hlc_time until = 0;
    while (crdt_next(&r, &cover)) {
        const bool applies =
            cover.born.origin == entry->dot.origin &&
            (entry->kind == CRDT_ENTRY_COUNTER || entry->dot.hlc > cover.born.hlc) &&
            !(entry->kind == CRDT_ENTRY_SIBLING && cover.spares_siblings);
        until = applies && cover.replaced > until ? cover.replaced : until;
    }
    return until;
}

/* The history that was written with the count; zeroed when neither side has it. */
static struct crdt_entry history_of(const struct crdt *held,
                                    const struct crdt *news,
                                    const struct crdt_entry *count)
{
    const struct crdt_entry old = find_entry(held, CRDT_ENTRY_HISTORY, count->dot.origin);
    const struct crdt_entry new = find_entry(news, CRDT_ENTRY_HISTORY, count->dot.origin);
    return old.dot.hlc == count->dot.hlc   ? old
           : new.dot.hlc == count->dot.hlc ? new
                                           : (struct crdt_entry){0};
}

/* Whether the count began within the cover, and its origin wrote it before applying the cover. */
static bool is_open(const struct crdt_entry *count,
                    const struct crdt_entry *history,
                    hlc_time until)
{
    return count->dot.hlc != 0 && count->since <= until && history->replaced < until;
}

static void void_count(struct crdt_entry *count, const struct crdt_entry *history, hlc_time until)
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

static bool is_needed(const struct crdt *held,
                      const struct crdt *news,
                      const struct crdt_entry *cover)
{
    const struct crdt_entry old = find_entry(held, CRDT_ENTRY_COUNTER, cover->born.origin);
    const struct crdt_entry new = find_entry(news, CRDT_ENTRY_COUNTER, cover->born.origin);
    const struct crdt_entry *count = old.dot.hlc > new.dot.hlc ? &old : &new;
    const struct crdt_entry history = history_of(held, news, count);
    return is_open(count, &history, cover->replaced);
}

bool cover_apply(const struct crdt *held,
                 const struct crdt *news,
                 hlc_time stable,
                 struct crdt_entry *entry)
{
    if (entry->kind == CRDT_ENTRY_COVER) {
        return crdt_arrival(entry).hlc > stable || is_needed(held, news, entry);
    }
    if (entry->kind == CRDT_ENTRY_TEXT || entry->kind == CRDT_ENTRY_HISTORY || entry->is_gone) {
        return true;
    }
    const hlc_time old = covered_until(held->covers, entry);
    const hlc_time new = covered_until(news->covers, entry);
    const hlc_time until = old > new ? old : new;
    if (entry->kind == CRDT_ENTRY_COUNTER) {
        const struct crdt_entry history = history_of(held, news, entry);
        if (is_open(entry, &history, until)) {
            void_count(entry, &history, until);
        }
    } else if (entry->dot.hlc <= until) {
        entry->is_gone = true;
        entry->text = bytes_of(NULL, 0);
        entry->expires = 0;
    }
    return true;
}
