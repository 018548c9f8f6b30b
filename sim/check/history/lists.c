/* The cheap history checks: a key's closing (final) read must hold all acknowledged elements, and
 * no read may see a failed write. These always catch a lost or duplicated element, whereas a search
 * over registers finds only what is read before it is overwritten. */
#include "base/os/heap.h"
#include "sim/check/history/checker.h"
#include "sim/check/history/history.h"

#include <stdlib.h>

#define TEXT_SIZE 400

static struct verdict report_violation(const struct key_history *key_history,
                                       const char *what,
                                       const struct timed_op *op)
{
    char text[TEXT_SIZE] = "";
    return verdict_bad("key %.*s: %s%s%s", (int)key_history->key.size,
                       (const char *)key_history->key.data, what, op == NULL ? "" : ": ",
                       op == NULL ? "" : timed_op_text(op, text, sizeof text));
}

/* Returns the last successful read that began after all updates had ended, or NULL. */
static const struct timed_op *closing_read(const struct key_history *key_history)
{
    uint64_t quiet = 0;
    const struct timed_op *closing = NULL;
    for (size_t i = 0; i < key_history->count; i++) {
        const struct timed_op *op = &key_history->ops[i];
        if (kind_is_read(op->of->kind)) {
            continue;
        }
        const uint64_t end = op->given_up == STAMP_NEVER ? op->started : op->given_up;
        quiet = end > quiet ? end : quiet;
    }
    for (size_t i = 0; i < key_history->count; i++) {
        const struct timed_op *op = &key_history->ops[i];
        if (kind_is_read(op->of->kind) && timed_op_is_ok(op) && op->started > quiet) {
            closing = op; /* Sorted by start, so the last one wins. */
        }
    }
    return closing;
}

/* `pieces` holds what the closing read saw, and must include all acknowledged updates. */
static struct verdict check_closing(const struct key_history *key_history,
                                    const struct timed_op *closing,
                                    const struct piece *pieces,
                                    size_t piece_count)
{
    bool *placed = heap_alloc(key_history->count * sizeof *placed);
    const enum growing_kind kind = growing_kind_of(key_history);
    struct verdict verdict = verdict_ok();
    for (size_t i = 0; verdict.ok && i < piece_count; i++) {
        int64_t result = 0;
        const struct timed_op *op = pieces[i].op;
        placed[op - key_history->ops] = true;
        if (timed_op_is_ok(op) &&
            (!bytes_to_int64(op->of->result, &result) || result != pieces[i].to)) {
            verdict = report_violation(key_history,
                                       "its result is not its place in the closing read", op);
        }
    }
    for (size_t i = 0; verdict.ok && i < key_history->count; i++) {
        const struct timed_op *op = &key_history->ops[i];
        if (!timed_op_is_ok(op)) {
            continue;
        }
        if (!kind_is_read(op->of->kind)) {
            if (!placed[i]) {
                verdict = report_violation(key_history,
                                           "acknowledged, but lost from the closing read", op);
            }
        } else if (!growing_is_prefix(kind, op->of->result, closing->of->result) &&
                   !growing_is_prefix(kind, closing->of->result, op->of->result)) {
            verdict =
                report_violation(key_history, "its order is not that of the closing read", op);
        }
    }
    heap_free(placed);
    return verdict;
}

static struct verdict check_suit(const struct key_history *key_history)
{
    const enum growing_kind kind = growing_kind_of(key_history);
    if (kind != GROWING_APPEND && kind != GROWING_LIST) {
        return verdict_ok();
    }
    const struct timed_op *closing = closing_read(key_history);
    if (closing == NULL) {
        return report_violation(key_history, "no closing read", NULL);
    }
    struct piece *pieces = heap_alloc(key_history->count * sizeof *pieces);
    size_t count = 0;
    struct verdict verdict = verdict_ok();
    if (growing_split(key_history, kind, closing, pieces, &count, &verdict) == SPLIT_OK) {
        verdict = check_closing(key_history, closing, pieces, count);
    }
    heap_free(pieces);
    return verdict;
}

struct verdict history_check_lists(const struct history *history)
{
    struct timeline timeline;
    timeline_init(&timeline, history);
    struct verdict verdict = verdict_ok();
    struct key_history key_history;
    size_t at = 0;
    while (verdict.ok && timeline_next(&timeline, &at, &key_history)) {
        verdict = check_suit(&key_history);
    }
    timeline_deinit(&timeline);
    return verdict;
}

/* A value some SET or SET IFEQ tried to write. */
struct attempt {
    struct bytes value;
    bool failed;
};

/* Sorts by value. Among equal values, attempts that did not fail come first, so that a search finds
 * them. */
static int by_value(const void *left, const void *right)
{
    const struct attempt *a = left;
    const struct attempt *b = right;
    const int order = bytes_compare(a->value, b->value);
    return order != 0 ? order : (int)a->failed - (int)b->failed;
}

/* True when only FAILED operations of the key tried to write `value`. */
static bool only_failed_wrote(const struct attempt *attempts, size_t count, struct bytes value)
{
    size_t low = 0;
    size_t high = count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (bytes_compare(attempts[middle].value, value) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < count && bytes_equal(attempts[low].value, value) && attempts[low].failed;
}

static struct verdict check_register_failures(const struct key_history *key_history)
{
    struct attempt *attempts = heap_alloc(key_history->count * sizeof *attempts);
    size_t count = 0;
    struct verdict verdict = verdict_ok();
    for (size_t i = 0; i < key_history->count; i++) {
        const struct operation *o = key_history->ops[i].of;
        if (o->kind == HISTORY_WRITE || o->kind == HISTORY_CAS || o->kind == HISTORY_ADD) {
            attempts[count++] =
                (struct attempt){.value = o->argument, .failed = o->outcome == HISTORY_FAILED};
        }
    }
    qsort(attempts, count, sizeof *attempts, by_value);
    for (size_t i = 0; verdict.ok && i < key_history->count; i++) {
        const struct timed_op *op = &key_history->ops[i];
        const struct operation *o = op->of;
        const bool reads = o->kind == HISTORY_READ && !o->absent;
        const bool swaps = o->kind == HISTORY_CAS && bytes_equal(o->result, bytes_of_text("1"));
        if (timed_op_is_ok(op) && (reads || swaps) &&
            only_failed_wrote(attempts, count, reads ? o->result : o->expected)) {
            verdict =
                report_violation(key_history, "saw the effect of an operation that FAILED", op);
        }
    }
    heap_free(attempts);
    return verdict;
}

/* The successful read with the longest contents. NULL without one. */
static const struct timed_op *longest_read(const struct key_history *key_history)
{
    const struct timed_op *longest = NULL;
    for (size_t i = 0; i < key_history->count; i++) {
        const struct timed_op *op = &key_history->ops[i];
        if (kind_is_read(op->of->kind) && timed_op_is_ok(op) &&
            (longest == NULL || op->of->result.size > longest->of->result.size)) {
            longest = op;
        }
    }
    return longest;
}

static struct verdict check_growing_failures(const struct key_history *key_history,
                                             enum growing_kind kind)
{
    struct piece *pieces = heap_alloc(key_history->count * sizeof *pieces);
    const struct timed_op *longest = longest_read(key_history);
    struct verdict verdict = verdict_ok();
    for (size_t i = 0; verdict.ok && i < key_history->count; i++) {
        const struct timed_op *op = &key_history->ops[i];
        size_t count = 0;
        if (!kind_is_read(op->of->kind) || !timed_op_is_ok(op) ||
            (op != longest && growing_is_prefix(kind, op->of->result, longest->of->result))) {
            continue; /* The longest read saw all that this read saw. */
        }
        if (growing_split(key_history, kind, op, pieces, &count, &verdict) != SPLIT_FAILED) {
            verdict = verdict_ok(); /* Other checkers report other errors. */
        }
    }
    heap_free(pieces);
    return verdict;
}

struct verdict history_check_failures(const struct history *history)
{
    struct timeline timeline;
    timeline_init(&timeline, history);
    struct verdict verdict = verdict_ok();
    struct key_history key_history;
    size_t at = 0;
    while (verdict.ok && timeline_next(&timeline, &at, &key_history)) {
        const enum growing_kind kind = growing_kind_of(&key_history);
        if (kind == GROWING_APPEND || kind == GROWING_LIST) {
            verdict = check_growing_failures(&key_history, kind);
        } else if (kind == GROWING_NONE) {
            verdict = check_register_failures(&key_history);
        }
    }
    timeline_deinit(&timeline);
    return verdict;
}

struct verdict history_check_all(const struct history *history)
{
    struct verdict verdict = history_check_failures(history);
    if (verdict.ok) {
        verdict = history_check_lists(history);
    }
    if (verdict.ok) {
        verdict = history_check_linearizable(history, 0);
    }
    return verdict;
}
