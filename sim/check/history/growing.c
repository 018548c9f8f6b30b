/* Checks the linearizability of keys whose contents only grow: appends, lists and counters with
 * positive steps.
 *
 * A search over orders would explode, because an UNKNOWN operation stays concurrent with everything
 * after it, and a key may have hundreds of them. Here the contents reveal the order instead. The
 * result of an acknowledged update says where it ended, a read says how far it saw, and the longest
 * read gives the position of each UNKNOWN update that it contains. So each of these operations has
 * a "rung" on a "ladder": an update that ends at position p is on (p, update), and a read of extent
 * p is on (p, read), just above. A linearization must follow the rungs upwards; operations on the
 * same rung (only reads) may be in any order. Hence a linearization exists if and only if no
 * operation ended before an operation on a lower rung started: any cycle between rung order and
 * real time needs such a pair.
 *
 * Positions that no known update fills (beyond the longest read, or anywhere in a counter) must be
 * filled by unseen UNKNOWN updates. Each of those must have started before the first end among the
 * operations on higher rungs. The positions between two neighbouring rungs form a gap with one such
 * deadline, and filling.c decides whether the gaps can be filled.
 */
#include "base/check.h"
#include "base/os/heap.h"
#include "sim/check/history/checker.h"

#include <stdlib.h>

/* Size of one operation's description; two fit in a verdict's reason. */
#define TEXT_SIZE 400

struct token {
    struct bytes text;
    size_t op; /* Index in the key's history. */
    bool placed;
};

static bool is_update(const struct timed_op *op)
{
    return !kind_is_read(op->of->kind);
}

/* Returns how many units an update adds, or 0 if that is unknown. */
static int64_t size_of(enum growing_kind kind, const struct timed_op *op)
{
    int64_t size = 0;
    switch (kind) {
    case GROWING_APPEND: return (int64_t)op->of->argument.size;
    case GROWING_LIST: return op->of->argument.size > 0 ? 1 : 0;
    case GROWING_COUNTER: return bytes_to_int64(op->of->argument, &size) && size > 0 ? size : 0;
    case GROWING_NONE: return 0;
    }
    return 0;
}

enum growing_kind growing_kind_of(const struct key_history *key_history)
{
    bool has[HISTORY_KINDS] = {false};
    for (size_t i = 0; i < key_history->count; i++) {
        has[key_history->ops[i].of->kind] = true;
    }
    if (has[HISTORY_WRITE] || has[HISTORY_CAS] || has[HISTORY_DELETE] || has[HISTORY_ADD] ||
        has[HISTORY_EXPIRY]) {
        return GROWING_NONE;
    }
    enum growing_kind kind = GROWING_NONE;
    if (has[HISTORY_APPEND]) {
        kind = GROWING_APPEND;
    } else if (has[HISTORY_PUSH] || has[HISTORY_RANGE]) {
        kind = GROWING_LIST;
    } else if (has[HISTORY_INCR]) {
        kind = GROWING_COUNTER;
    }
    const bool foreign[] = {[GROWING_NONE] = true,
                            [GROWING_APPEND] =
                                has[HISTORY_PUSH] || has[HISTORY_RANGE] || has[HISTORY_INCR],
                            [GROWING_LIST] = has[HISTORY_READ] || has[HISTORY_INCR],
                            [GROWING_COUNTER] = false};
    if (foreign[kind]) {
        return GROWING_NONE;
    }
    for (size_t i = 0; i < key_history->count; i++) {
        if (is_update(&key_history->ops[i]) && size_of(kind, &key_history->ops[i]) == 0) {
            return GROWING_NONE;
        }
    }
    return kind;
}

bool growing_extent(enum growing_kind kind, const struct timed_op *read, int64_t *out_extent)
{
    const struct bytes result = read->of->result;
    if (read->of->absent || (kind == GROWING_LIST && result.size == 0)) {
        *out_extent = 0;
        return true;
    }
    if (result.size == 0) {
        return false; /* An existing key has had an update, and no update is empty. */
    }
    if (kind == GROWING_COUNTER) {
        return bytes_to_int64(result, out_extent) && *out_extent >= 0;
    }
    int64_t extent = (int64_t)result.size;
    if (kind == GROWING_LIST) {
        extent = 1;
        for (size_t i = 0; i < result.size; i++) {
            extent += result.data[i] == ',';
        }
    }
    *out_extent = extent;
    return true;
}

bool growing_is_prefix(enum growing_kind kind, struct bytes a, struct bytes b)
{
    if (a.size > b.size || !bytes_equal(a, bytes_of(b.data, a.size))) {
        return false;
    }
    return kind != GROWING_LIST || a.size == 0 || a.size == b.size || b.data[a.size] == ',';
}

static int by_text(const void *left, const void *right)
{
    const struct token *a = left;
    const struct token *b = right;
    return bytes_compare(a->text, b->text);
}

/* The token at the front of `rest`, NULL when there is none. No token is a prefix of another, so
 * the only candidate is the greatest one that is not greater than `rest`. */
static struct token *token_at(struct token *tokens, size_t count, struct bytes rest)
{
    size_t low = 0;
    size_t high = count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (bytes_compare(tokens[middle].text, rest) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == 0 || tokens[low - 1].text.size > rest.size ||
        !bytes_equal(tokens[low - 1].text, bytes_of(rest.data, tokens[low - 1].text.size))) {
        return NULL;
    }
    return &tokens[low - 1];
}

static struct bytes up_to_comma(struct bytes rest)
{
    const uint8_t *comma = rest.size == 0 ? NULL : memchr(rest.data, ',', rest.size);
    return comma == NULL ? rest : bytes_of(rest.data, (size_t)(comma - rest.data));
}

static struct token *tokens_of(const struct key_history *key_history, size_t *out_count)
{
    struct token *tokens = heap_alloc(key_history->count * sizeof *tokens);
    size_t count = 0;
    for (size_t i = 0; i < key_history->count; i++) {
        if (is_update(&key_history->ops[i])) {
            tokens[count++] = (struct token){.text = key_history->ops[i].of->argument, .op = i};
        }
    }
    qsort(tokens, count, sizeof *tokens, by_text);
    *out_count = count;
    return tokens;
}

static enum split check_element(const struct key_history *key_history, const struct token *found)
{
    if (found == NULL) {
        return SPLIT_STRANGE;
    }
    if (key_history->ops[found->op].of->outcome == HISTORY_FAILED) {
        return SPLIT_FAILED;
    }
    return found->placed ? SPLIT_TWICE : SPLIT_OK;
}

static struct verdict wrong_element(const struct key_history *key_history,
                                    enum split wrong,
                                    struct bytes element,
                                    const struct timed_op *whole)
{
    static const char *const texts[] = {[SPLIT_OK] = "",
                                        [SPLIT_STRANGE] = "written by nobody",
                                        [SPLIT_FAILED] = "written by an operation that FAILED",
                                        [SPLIT_TWICE] = "there for the second time"};
    char text[TEXT_SIZE];
    return verdict_bad("key %.*s: element %.*s, %s, is seen by %s", (int)key_history->key.size,
                       (const char *)key_history->key.data,
                       (int)(element.size < 60 ? element.size : 60), (const char *)element.data,
                       texts[wrong], timed_op_text(whole, text, sizeof text));
}

/* The element that `rest` begins with. */
static struct token *element_at(enum growing_kind kind,
                                struct token *tokens,
                                size_t count,
                                struct bytes rest)
{
    if (kind != GROWING_LIST) {
        return token_at(tokens, count, rest);
    }
    const struct bytes element = up_to_comma(rest);
    struct token *found = token_at(tokens, count, element);
    return found != NULL && found->text.size == element.size ? found : NULL;
}

enum split growing_split(const struct key_history *key_history,
                         enum growing_kind kind,
                         const struct timed_op *whole,
                         struct piece *out_pieces,
                         size_t *out_count,
                         struct verdict *out_verdict)
{
    Q_CHECK(kind == GROWING_APPEND || kind == GROWING_LIST);
    size_t token_count = 0;
    struct token *tokens = tokens_of(key_history, &token_count);
    struct bytes rest = whole->of->absent ? bytes_of(NULL, 0) : whole->of->result;
    int64_t at = 0;
    size_t count = 0;
    enum split answer = SPLIT_OK;
    while (rest.size > 0) {
        struct token *found = element_at(kind, tokens, token_count, rest);
        answer = check_element(key_history, found);
        if (answer != SPLIT_OK) {
            const struct bytes element = found == NULL ? up_to_comma(rest) : found->text;
            *out_verdict = wrong_element(key_history, answer, element, whole);
            break;
        }
        found->placed = true;
        const struct timed_op *op = &key_history->ops[found->op];
        const int64_t size = size_of(kind, op);
        out_pieces[count++] = (struct piece){.op = op, .from = at, .to = at + size};
        at += size;
        const size_t comma = kind == GROWING_LIST && found->text.size < rest.size ? 1 : 0;
        rest = bytes_of(rest.data + found->text.size + comma, rest.size - found->text.size - comma);
    }
    *out_count = count;
    heap_free(tokens);
    return answer;
}

/* One operation's position in the order of a key's contents. */
struct rung {
    int64_t at;   /* The length of the contents after the operation. */
    int64_t from; /* The length before an update. */
    bool is_read;
    const struct timed_op *op;
    uint64_t first_end; /* Earliest end stamp on this rung and those above. */
};

struct ladder {
    const struct key_history *key_history;
    enum growing_kind kind;
    const struct timed_op *longest; /* The read that saw most; NULL if none, and for counters. */
    int64_t extent;                 /* Units that `longest` saw. */
    /* Owned. */
    bool *placed;         /* By operation: it has a piece. */
    struct piece *pieces; /* Updates whose position is known. */
    struct spare *spares; /* Unseen UNKNOWN updates. */
    struct rung *rungs;   /* From top to bottom, once sorted. */
    struct gap *gaps;     /* From bottom to top. */
    size_t *gap_rungs;    /* By gap: the rung just above it. */
    size_t piece_count;
    size_t spare_count;
    size_t rung_count;
    size_t gap_count;
    struct verdict verdict;
};

static enum growing_answer report_violation(struct ladder *l,
                                            const char *what,
                                            const struct timed_op *op)
{
    char text[TEXT_SIZE];
    l->verdict = verdict_bad("key %.*s: %s: %s", (int)l->key_history->key.size,
                             (const char *)l->key_history->key.data, what,
                             timed_op_text(op, text, sizeof text));
    return GROWING_BAD;
}

static enum growing_answer find_longest(struct ladder *l)
{
    for (size_t i = 0; i < l->key_history->count; i++) {
        const struct timed_op *op = &l->key_history->ops[i];
        if (is_update(op) || !timed_op_is_ok(op)) {
            continue;
        }
        int64_t extent = 0;
        if (!growing_extent(l->kind, op, &extent)) {
            return report_violation(l, "malformed result", op);
        }
        if (l->kind != GROWING_COUNTER && (l->longest == NULL || extent > l->extent)) {
            l->longest = op;
            l->extent = extent;
        }
    }
    return GROWING_OK;
}

/* Gives a piece to every update the longest read holds, and a rung to every read. */
static enum growing_answer place_seen(struct ladder *l)
{
    if (l->longest != NULL) {
        const enum split answer = growing_split(l->key_history, l->kind, l->longest, l->pieces,
                                                &l->piece_count, &l->verdict);
        if (answer != SPLIT_OK) {
            return GROWING_BAD;
        }
    }
    for (size_t i = 0; i < l->piece_count; i++) {
        l->placed[l->pieces[i].op - l->key_history->ops] = true;
    }
    for (size_t i = 0; i < l->key_history->count; i++) {
        const struct timed_op *op = &l->key_history->ops[i];
        if (is_update(op) || !timed_op_is_ok(op)) {
            continue;
        }
        if (l->longest != NULL &&
            !growing_is_prefix(l->kind, op->of->result, l->longest->of->result)) {
            return report_violation(l, "not the beginning of the longest read", op);
        }
        struct rung *rung = &l->rungs[l->rung_count++];
        *rung = (struct rung){.is_read = true, .op = op};
        Q_CHECK(growing_extent(l->kind, op, &rung->at));
    }
    return GROWING_OK;
}

/* Gives a piece to every acknowledged update according to its result, and collects the unseen
 * UNKNOWN updates. */
static enum growing_answer place_acknowledged(struct ladder *l)
{
    for (size_t i = 0; i < l->piece_count; i++) {
        int64_t result = 0;
        const struct timed_op *op = l->pieces[i].op;
        if (timed_op_is_ok(op) &&
            (!bytes_to_int64(op->of->result, &result) || result != l->pieces[i].to)) {
            return report_violation(l, "its result is not its place in the longest read", op);
        }
    }
    for (size_t i = 0; i < l->key_history->count; i++) {
        const struct timed_op *op = &l->key_history->ops[i];
        if (!is_update(op) || l->placed[i]) {
            continue;
        }
        const int64_t size = size_of(l->kind, op);
        if (timed_op_is_unsure(op)) {
            l->spares[l->spare_count++] = (struct spare){.size = size, .started = op->started};
            continue;
        }
        int64_t to = 0;
        if (!timed_op_is_ok(op)) {
            continue;
        }
        if (!bytes_to_int64(op->of->result, &to) || to < size) {
            return report_violation(l, "malformed result", op);
        }
        if (to <= l->extent) {
            return report_violation(
                l, "acknowledged, but another one has its place in the longest read", op);
        }
        l->pieces[l->piece_count++] = (struct piece){.op = op, .from = to - size, .to = to};
    }
    return GROWING_OK;
}

/* Sorts from the top of the ladder to the bottom. */
static int by_rung(const void *left, const void *right)
{
    const struct rung *a = left;
    const struct rung *b = right;
    if (a->at != b->at) {
        return a->at > b->at ? -1 : 1;
    }
    return (int)b->is_read - (int)a->is_read;
}

/* Makes a rung of every piece and puts the ladder in order. */
static enum growing_answer build(struct ladder *l)
{
    for (size_t i = 0; i < l->piece_count; i++) {
        const struct piece *piece = &l->pieces[i];
        l->rungs[l->rung_count++] =
            (struct rung){.at = piece->to, .from = piece->from, .op = piece->op};
    }
    qsort(l->rungs, l->rung_count, sizeof *l->rungs, by_rung);
    uint64_t first_end = STAMP_NEVER;
    for (size_t i = 0; i < l->rung_count; i++) {
        const uint64_t end = l->rungs[i].op->ended;
        first_end = end < first_end ? end : first_end;
        l->rungs[i].first_end = first_end;
    }
    return GROWING_OK;
}

/* Walks up the ladder. Checks that no two updates overlap and that no read ends inside an update,
 * and records a gap wherever no known update is. */
static enum growing_answer check_sequence(struct ladder *l)
{
    int64_t at = 0;
    const struct rung *below = NULL;
    for (size_t i = l->rung_count; i-- > 0;) {
        const struct rung *rung = &l->rungs[i];
        const int64_t from = rung->is_read ? rung->at : rung->from;
        if (from < at && below != NULL && below->is_read) {
            return report_violation(l, "saw a part of an update", below->op);
        }
        if (from < at) {
            return report_violation(l, "its result puts it into the place of another", rung->op);
        }
        if (from > at) {
            l->gaps[l->gap_count] = (struct gap){.size = from - at, .deadline = rung->first_end};
            l->gap_rungs[l->gap_count++] = i;
        }
        at = rung->at;
        below = rung;
    }
    return GROWING_OK;
}

static enum growing_answer fill(struct ladder *l)
{
    size_t gap = 0;
    switch (filling_find(l->gaps, l->gap_count, l->spares, l->spare_count, &gap)) {
    case FILLING_FOUND: return GROWING_OK;
    case FILLING_UNDECIDED: return GROWING_UNDECIDED;
    case FILLING_NONE: break;
    }
    return report_violation(l, "counts what nobody can have written by then",
                            l->rungs[l->gap_rungs[gap]].op);
}

/* Reports that `rung` started after an operation above it had ended. */
static enum growing_answer bad_pair(struct ladder *l, const struct rung *rung)
{
    char text[TEXT_SIZE];
    char before[TEXT_SIZE];
    const struct timed_op *earlier = NULL;
    for (size_t i = 0; earlier == NULL; i++) {
        Q_CHECK(i < l->rung_count && by_rung(&l->rungs[i], rung) < 0);
        earlier = l->rungs[i].op->ended < rung->op->started ? l->rungs[i].op : NULL;
    }
    l->verdict = verdict_bad("key %.*s: %s ended before %s began, but saw more",
                             (int)l->key_history->key.size, (const char *)l->key_history->key.data,
                             timed_op_text(earlier, before, sizeof before),
                             timed_op_text(rung->op, text, sizeof text));
    return GROWING_BAD;
}

/* Checks that no operation ended before an operation on a lower rung started. */
static enum growing_answer check_order(struct ladder *l)
{
    uint64_t deadline = STAMP_NEVER; /* The first end on the rungs above. */
    for (size_t i = 0; i < l->rung_count; i++) {
        const struct rung *rung = &l->rungs[i];
        if (i > 0 && by_rung(&l->rungs[i - 1], rung) != 0) {
            deadline = l->rungs[i - 1].first_end;
        }
        if (rung->op->started > deadline) {
            return bad_pair(l, rung);
        }
    }
    return GROWING_OK;
}

static enum growing_answer check_key(struct ladder *l)
{
    enum growing_answer (*const steps[])(struct ladder *) = {
        find_longest, place_seen, place_acknowledged, build, check_sequence, check_order, fill};
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        const enum growing_answer answer = steps[i](l);
        if (answer != GROWING_OK) {
            return answer;
        }
    }
    return GROWING_OK;
}

enum growing_answer growing_check(const struct key_history *key_history,
                                  struct verdict *out_verdict)
{
    struct ladder l = {
        .key_history = key_history, .kind = growing_kind_of(key_history), .verdict = verdict_ok()};
    if (l.kind == GROWING_NONE) {
        return GROWING_UNFIT;
    }
    l.placed = heap_alloc(key_history->count * sizeof *l.placed);
    l.pieces = heap_alloc(key_history->count * sizeof *l.pieces);
    l.spares = heap_alloc(key_history->count * sizeof *l.spares);
    l.rungs = heap_alloc(key_history->count * sizeof *l.rungs);
    l.gaps = heap_alloc(key_history->count * sizeof *l.gaps);
    l.gap_rungs = heap_alloc(key_history->count * sizeof *l.gap_rungs);
    const enum growing_answer answer = check_key(&l);
    heap_free(l.placed);
    heap_free(l.pieces);
    heap_free(l.spares);
    heap_free(l.rungs);
    heap_free(l.gaps);
    heap_free(l.gap_rungs);
    Q_CHECK((answer == GROWING_BAD) == !l.verdict.ok);
    *out_verdict = l.verdict;
    return answer;
}
