#include "sim/check/history/zones.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "sim/check/history/values.h"

#include <stdlib.h>

#define TEXT_SIZE 400

/* One value of the register, with its writer and readers. */
struct reign {
    const struct timed_op *writer; /* NULL = nobody wrote it. */
    uint32_t from;                 /* The value that a CAS writer replaced; else VALUE_ABSENT. */
    uint32_t next;                 /* The value that replaced this one by CAS; else VALUE_ABSENT. */
    bool is_needed;                /* The key certainly had this value at some time. */
    uint64_t first_end;            /* The first end among the value's readers. */
    uint64_t last_start;
    const struct timed_op *first_reader; /* The reader that ended first. */
};

struct builder {
    const struct key_history *key_history;
    struct zones *zones;
    struct verdict *verdict;
    struct values values;
    struct reign *reigns; /* Owned; by value. */
    uint32_t *needed;     /* Owned: the values with `is_needed`. */
    size_t needed_count;
    size_t *forward; /* Owned: blocks with a forward zone, in order. */
    size_t forward_count;
    bool has_refused;            /* A refused SET IFEQ expected a value that the key once had. */
    bool has_delete;             /* A DEL has removed a value. */
    bool may_have_delete;        /* A DEL may have removed a value. */
    const struct timed_op *gone; /* The last operation to start that found no key. */
};

static bool is_done(const struct timed_op *op)
{
    return timed_op_is_unsure(op) || bytes_equal(op->of->result, bytes_of_text("1"));
}

static bool is_sure_read(const struct timed_op *op)
{
    return kind_is_read(op->of->kind) && timed_op_is_ok(op);
}

static bool finds_nothing(const struct timed_op *op)
{
    if (!timed_op_is_ok(op)) {
        return false;
    }
    return (kind_is_read(op->of->kind) && op->of->absent) ||
           (op->of->kind == HISTORY_DELETE && !is_done(op));
}

static enum zones_answer report_violation(struct builder *b,
                                          const char *what,
                                          const struct timed_op *op)
{
    char text[TEXT_SIZE];
    *b->verdict = verdict_bad("key %.*s: not linearizable: %s: %s", (int)b->key_history->key.size,
                              (const char *)b->key_history->key.data, what,
                              timed_op_text(op, text, sizeof text));
    return ZONES_BAD;
}

static enum zones_answer bad_two(struct builder *b,
                                 const char *what,
                                 const struct timed_op *one,
                                 const struct timed_op *two)
{
    char text[TEXT_SIZE];
    char other[TEXT_SIZE];
    *b->verdict =
        verdict_bad("key %.*s: not linearizable: %s: %s and %s", (int)b->key_history->key.size,
                    (const char *)b->key_history->key.data, what,
                    timed_op_text(one, text, sizeof text), timed_op_text(two, other, sizeof other));
    return ZONES_BAD;
}

/* ---- values ---- */

static void need(struct builder *b, uint32_t value)
{
    if (!b->reigns[value].is_needed) {
        b->reigns[value].is_needed = true;
        b->needed[b->needed_count++] = value;
    }
}

/* Numbers all values and records the writer of each. Returns false if the key is not a register
 * with unique values. */
static bool find_writers(struct builder *b)
{
    for (size_t i = 0; i < b->key_history->count; i++) {
        const struct timed_op *op = &b->key_history->ops[i];
        const struct operation *o = op->of;
        const bool writes = o->kind == HISTORY_WRITE || (o->kind == HISTORY_CAS && is_done(op));
        if (o->kind != HISTORY_READ && o->kind != HISTORY_WRITE && o->kind != HISTORY_CAS &&
            o->kind != HISTORY_DELETE) {
            return false;
        }
        if (!writes || o->outcome == HISTORY_FAILED) {
            continue;
        }
        struct reign *reign = &b->reigns[values_number(&b->values, o->argument)];
        if (reign->writer != NULL) {
            return false;
        }
        reign->writer = op;
        if (o->kind == HISTORY_CAS) {
            reign->from = values_number(&b->values, o->expected);
        }
    }
    return true;
}

/* Records a read of `value`, or the CAS that replaced it. */
static void note_reader(struct builder *b, uint32_t value, const struct timed_op *op)
{
    struct reign *reign = &b->reigns[value];
    if (op->ended < reign->first_end) {
        reign->first_end = op->ended;
        reign->first_reader = op;
    }
    if (op->started > reign->last_start) {
        reign->last_start = op->started;
    }
}

static void check_absence(struct builder *b, const struct timed_op *op)
{
    const struct operation *o = op->of;
    if (o->kind == HISTORY_DELETE && o->outcome != HISTORY_FAILED && is_done(op)) {
        b->may_have_delete = true;
        b->has_delete = b->has_delete || timed_op_is_ok(op);
    }
    if (finds_nothing(op)) {
        b->gone = op; /* Operations are sorted by start. */
    }
}

/* Marks the values that acknowledged operations have read or written. */
static void find_needs(struct builder *b)
{
    for (size_t i = 0; i < b->key_history->count; i++) {
        const struct timed_op *op = &b->key_history->ops[i];
        const struct operation *o = op->of;
        check_absence(b, op);
        if (is_sure_read(op) && !o->absent) {
            const uint32_t value = values_number(&b->values, o->result);
            need(b, value);
            note_reader(b, value, op);
        }
        if (timed_op_is_ok(op) &&
            (o->kind == HISTORY_WRITE || (o->kind == HISTORY_CAS && is_done(op)))) {
            need(b, values_number(&b->values, o->argument));
        }
    }
}

/* An example of an operation that shows that `value` was there. */
static const struct timed_op *find_example(const struct builder *b, uint32_t value)
{
    const struct reign *reign = &b->reigns[value];
    if (reign->first_reader != NULL) {
        return reign->first_reader;
    }
    return reign->next == VALUE_ABSENT ? reign->writer : b->reigns[reign->next].writer;
}

/* Checks that each needed value has a writer. If the writer is a CAS, the value that it replaced is
 * needed too, and no other CAS may have replaced that value. */
static enum zones_answer follow_needs(struct builder *b)
{
    for (size_t i = 0; i < b->needed_count; i++) {
        const uint32_t value = b->needed[i];
        const struct reign *reign = &b->reigns[value];
        if (reign->writer == NULL) {
            return report_violation(b, "nobody can have written what it found",
                                    find_example(b, value));
        }
        if (reign->writer->of->kind != HISTORY_CAS) {
            continue;
        }
        struct reign *before = &b->reigns[reign->from];
        if (before->next != VALUE_ABSENT) {
            return bad_two(b, "both replaced the same value", reign->writer,
                           b->reigns[before->next].writer);
        }
        before->next = value;
        need(b, reign->from);
        note_reader(b, reign->from, reign->writer);
    }
    return ZONES_OPEN;
}

/* ---- blocks ---- */

static void widen(struct block *block, uint64_t first_end, const struct timed_op *op)
{
    if (first_end < block->first_end) {
        block->first_end = first_end;
        block->example = op;
    }
}

/* Makes one block of the value that a SET wrote and the values that successively replaced it by
 * CAS. No operation may have ended before the start of one that comes earlier in the chain. */
static enum zones_answer add_chain(struct builder *b, uint32_t root, size_t *out_links)
{
    struct block block = {.first_end = STAMP_NEVER, .example = b->reigns[root].writer};
    const struct timed_op *last = b->reigns[root].writer; /* The last to start so far. */
    for (uint32_t value = root; value != VALUE_ABSENT; value = b->reigns[value].next) {
        const struct reign *reign = &b->reigns[value];
        if (reign->writer->ended < block.last_start) {
            return bad_two(b, "the first wrote over a value before the second saw it",
                           reign->writer, last);
        }
        widen(&block, reign->writer->ended, reign->writer);
        if (reign->writer->started > block.last_start) {
            block.last_start = reign->writer->started;
            last = reign->writer;
        }
        if (reign->first_end < block.last_start) {
            return bad_two(b, "the first saw what the second began to write only later",
                           reign->first_reader, last);
        }
        if (reign->first_reader != NULL) {
            widen(&block, reign->first_end, reign->first_reader);
        }
        block.last_start =
            reign->last_start > block.last_start ? reign->last_start : block.last_start;
        (*out_links)++;
    }
    b->zones->block_of[b->reigns[root].writer - b->key_history->ops] = b->zones->block_count;
    b->zones->blocks[b->zones->block_count++] = block;
    return ZONES_OPEN;
}

static enum zones_answer build_blocks(struct builder *b)
{
    size_t links = 0;
    for (size_t i = 0; i < b->key_history->count; i++) {
        const struct timed_op *op = &b->key_history->ops[i];
        struct zones *zones = b->zones;
        if (op->of->kind == HISTORY_DELETE && timed_op_is_ok(op) && is_done(op)) {
            zones->block_of[i] = zones->block_count;
            zones->blocks[zones->block_count++] =
                (struct block){.first_end = op->ended, .last_start = op->started, .example = op};
        }
        if (op->of->kind != HISTORY_WRITE || op->of->outcome == HISTORY_FAILED) {
            continue;
        }
        const uint32_t value = values_number(&b->values, op->of->argument);
        if (b->reigns[value].is_needed) {
            const enum zones_answer answer = add_chain(b, value, &links);
            if (answer == ZONES_BAD) {
                return answer;
            }
        }
    }
    for (size_t i = 0; i < b->needed_count && links < b->needed_count; i++) {
        const struct timed_op *writer = b->reigns[b->needed[i]].writer;
        if (writer->of->kind == HISTORY_CAS) {
            return report_violation(b, "values replaced each other in a circle", writer);
        }
    }
    return ZONES_OPEN;
}

/* ---- zones ---- */

struct zone_order {
    uint64_t first_end;
    size_t block;
};

static int by_first_end(const void *left, const void *right)
{
    const struct zone_order *a = left;
    const struct zone_order *b = right;
    return a->first_end < b->first_end ? -1 : a->first_end > b->first_end;
}

static enum zones_answer sort_forward(struct builder *b)
{
    const struct zones *zones = b->zones;
    struct zone_order *order = heap_alloc(zones->block_count * sizeof *order);
    for (size_t i = 0; i < zones->block_count; i++) {
        const struct block *block = &zones->blocks[i];
        if (block->first_end < block->last_start) {
            order[b->forward_count++] =
                (struct zone_order){.first_end = block->first_end, .block = i};
        }
    }
    qsort(order, b->forward_count, sizeof *order, by_first_end);
    enum zones_answer answer = ZONES_OPEN;
    for (size_t i = 0; i < b->forward_count; i++) {
        b->forward[i] = order[i].block;
        const struct block *block = &zones->blocks[order[i].block];
        const struct block *before = i == 0 ? NULL : &zones->blocks[order[i - 1].block];
        if (answer != ZONES_BAD && before != NULL && block->first_end < before->last_start) {
            answer = bad_two(b, "two values are seen alternately, among others by", before->example,
                             block->example);
        }
    }
    heap_free(order);
    return answer;
}

/* Returns the block whose values are certainly current from before `from` until after `to`, or
 * NULL. */
static const struct block *block_around(const struct builder *b, uint64_t from, uint64_t to)
{
    size_t low = 0;
    size_t high = b->forward_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (b->zones->blocks[b->forward[middle]].first_end < from) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    const struct block *before = low == 0 ? NULL : &b->zones->blocks[b->forward[low - 1]];
    return before != NULL && to < before->last_start ? before : NULL;
}

static enum zones_answer check_backward(struct builder *b)
{
    for (size_t i = 0; i < b->zones->block_count; i++) {
        const struct block *block = &b->zones->blocks[i];
        if (block->first_end < block->last_start) {
            continue;
        }
        const struct block *around = block_around(b, block->last_start, block->first_end);
        if (around != NULL) {
            return bad_two(b, "the second falls between two operations that saw one value",
                           around->example, block->example);
        }
    }
    return ZONES_OPEN;
}

/* Checks that there is a possible moment for each operation that found no key, and for each refused
 * SET IFEQ. */
static enum zones_answer check_others(struct builder *b)
{
    for (size_t i = 0; i < b->key_history->count; i++) {
        const struct timed_op *op = &b->key_history->ops[i];
        const struct block *around =
            finds_nothing(op) ? block_around(b, op->started, op->ended) : NULL;
        if (around != NULL) {
            return bad_two(b, "the second falls between two operations that saw one value",
                           around->example, op);
        }
        if (op->of->kind != HISTORY_CAS || !timed_op_is_ok(op) || is_done(op)) {
            continue;
        }
        const struct reign *reign = &b->reigns[values_number(&b->values, op->of->expected)];
        if (!reign->is_needed) {
            continue; /* The key may never have had that value. */
        }
        b->has_refused = true;
        const uint64_t end =
            reign->writer->ended < reign->first_end ? reign->writer->ended : reign->first_end;
        if (end < op->started && op->ended < reign->last_start) {
            return report_violation(
                b, "it was refused between two operations that saw the value it names", op);
        }
    }
    for (size_t i = 0; b->gone != NULL && !b->may_have_delete && i < b->zones->block_count; i++) {
        const struct block *block = &b->zones->blocks[i];
        if (block->first_end < b->gone->started) {
            return bad_two(b, "the second found no key though nothing removes it", block->example,
                           b->gone);
        }
    }
    return ZONES_OPEN;
}

/* Whether the blocks alone decide the key. An unknown DEL can be ignored unless some operation
 * found no key. */
static bool is_decided(const struct builder *b)
{
    return !b->has_refused && !b->has_delete && (b->gone == NULL || !b->may_have_delete);
}

static enum zones_answer check_zones(struct builder *b)
{
    if (!find_writers(b)) {
        return ZONES_UNFIT;
    }
    find_needs(b);
    enum zones_answer (*const steps[])(struct builder *) = {
        follow_needs, build_blocks, sort_forward, check_backward, check_others};
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        if (steps[i](b) == ZONES_BAD) {
            return ZONES_BAD;
        }
    }
    return is_decided(b) ? ZONES_OK : ZONES_OPEN;
}

enum zones_answer zones_init(struct zones *zones,
                             const struct key_history *key_history,
                             struct verdict *verdict)
{
    *zones = (struct zones){0};
    zones->blocks = heap_alloc(key_history->count * sizeof *zones->blocks);
    zones->block_of = heap_alloc(key_history->count * sizeof *zones->block_of);
    for (size_t i = 0; i < key_history->count; i++) {
        zones->block_of[i] = BLOCK_NONE;
    }
    struct builder b = {.key_history = key_history, .zones = zones, .verdict = verdict};
    values_init(&b.values);
    /* An operation names at most two values. */
    b.reigns = heap_alloc((2 * key_history->count + 1) * sizeof *b.reigns);
    for (size_t i = 0; i < 2 * key_history->count + 1; i++) {
        b.reigns[i].first_end = STAMP_NEVER;
    }
    b.needed = heap_alloc((2 * key_history->count + 1) * sizeof *b.needed);
    b.forward = heap_alloc(key_history->count * sizeof *b.forward);
    const enum zones_answer answer = check_zones(&b);
    values_deinit(&b.values);
    heap_free(b.reigns);
    heap_free(b.needed);
    heap_free(b.forward);
    Q_CHECK((answer == ZONES_BAD) == !verdict->ok);
    return answer;
}

void zones_deinit(struct zones *zones)
{
    heap_free(zones->blocks);
    heap_free(zones->block_of);
    *zones = (struct zones){0};
}
