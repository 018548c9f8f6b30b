/* ZUNION, ZINTER, ZDIFF and their other forms. Inputs are sorted sets, or sets, whose members
 * score 1. One input is open at a time; the result is built in memory. */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/parse.h"
#include "db/text/double.h"
#include "db/types/zset/batch.h"
#include "db/types/zset/input.h"

#include <math.h>
#include <stdlib.h>

/* In the work limit, a copied byte counts as this many bytes read, which keeps the copies within 64
 * MiB. */
#define COPY_WEIGHT 8

#define SAMPLE_SIZE_FIRST 256
#define SAMPLE_GROWTH     8

enum algebra { UNION, INTERSECTION, DIFFERENCE };
enum output { OUTPUT_LIST, OUTPUT_STORE, OUTPUT_COUNT };
enum aggregate { AGGREGATE_SUM, AGGREGATE_MIN, AGGREGATE_MAX, AGGREGATE_COUNT, AGGREGATE_UNKNOWN };

static const struct form {
    enum command_id command;
    enum algebra algebra;
    enum output output;
} FORMS[] = {
    {CMD_ZUNION, UNION, OUTPUT_LIST},
    {CMD_ZUNIONSTORE, UNION, OUTPUT_STORE},
    {CMD_ZINTER, INTERSECTION, OUTPUT_LIST},
    {CMD_ZINTERSTORE, INTERSECTION, OUTPUT_STORE},
    {CMD_ZINTERCARD, INTERSECTION, OUTPUT_COUNT},
    {CMD_ZDIFF, DIFFERENCE, OUTPUT_LIST},
    {CMD_ZDIFFSTORE, DIFFERENCE, OUTPUT_STORE},
};

struct source {
    struct bytes key;
    double weight;
    uint64_t count;
    size_t position; /* Index among the command's input keys. */
};

struct combination {
    struct machine *machine;
    enum algebra algebra;
    enum output output;
    enum aggregate aggregate;
    bool with_scores;
    int64_t limit; /* The LIMIT of ZINTERCARD; 0 = none. */
    struct source *sources;
    size_t source_count;

    struct zset_batch batch; /* Scores of one member are aggregated in the order of loading. */
    size_t sample_size;      /* With a LIMIT: how many members of the smallest source to try. */
    double weight;           /* Weight of the source being loaded. */
    struct work work;
    bool is_cut_short; /* A limit was hit: the batch is only part of the result. */
};

/* ---- parsing ---- */

static enum aggregate aggregate_named(struct bytes word)
{
    static const char *const names[] = {"SUM", "MIN", "MAX", "COUNT"};
    size_t i = 0;
    while (i < AGGREGATE_UNKNOWN && !bytes_equal_word(word, names[i])) {
        i++;
    }
    return (enum aggregate)i;
}

static bool parse_weights(struct combination *c, const struct bytes *words, struct buf *error)
{
    for (size_t i = 0; i < c->source_count; i++) {
        if (!double_read(words[i], &c->sources[i].weight)) {
            return parse_refuse(error, "weight value is not a float");
        }
    }
    return true;
}

static bool parse_options(struct combination *c,
                          const struct bytes *words,
                          size_t count,
                          struct buf *error)
{
    const bool has_weights = c->algebra != DIFFERENCE && c->output != OUTPUT_COUNT;
    bool is_good = true;
    for (size_t i = 0; i < count && is_good; i++) {
        const size_t left = count - i - 1;
        if (has_weights && left >= c->source_count && bytes_equal_word(words[i], "WEIGHTS")) {
            is_good = parse_weights(c, words + i + 1, error);
            i += c->source_count;
        } else if (has_weights && left > 0 && bytes_equal_word(words[i], "AGGREGATE")) {
            c->aggregate = aggregate_named(words[++i]);
            is_good = c->aggregate != AGGREGATE_UNKNOWN || parse_syntax_error(error);
        } else if (c->output == OUTPUT_LIST && bytes_equal_word(words[i], "WITHSCORES")) {
            c->with_scores = true;
        } else if (c->output == OUTPUT_COUNT && left > 0 && bytes_equal_word(words[i], "LIMIT")) {
            is_good = parse_count(words[++i], "LIMIT can't be negative", &c->limit, error);
        } else {
            is_good = parse_syntax_error(error);
        }
    }
    return is_good;
}

static bool parse_combination(struct combination *c,
                              const struct request *request,
                              struct buf *error)
{
    const size_t at = c->output == OUTPUT_STORE ? 1 : 0;
    int64_t count = 0;
    if (!parse_integer(request->args[at], &count, error)) {
        return false;
    }
    if (count < 1) {
        reply_error(error, "ERR", "at least 1 input key is needed for '%s' command",
                    op_infos[request->op].event);
        return false;
    }
    if ((uint64_t)count >= request->arg_count - at) {
        return parse_syntax_error(error);
    }
    c->source_count = (size_t)count;
    c->sources = heap_alloc(c->source_count * sizeof *c->sources);
    for (size_t i = 0; i < c->source_count; i++) {
        c->sources[i] =
            (struct source){.key = request->args[at + 1 + i], .weight = 1, .position = i};
    }
    const size_t used = at + 1 + c->source_count;
    return parse_options(c, request->args + used, request->arg_count - used, error);
}

/* ---- comparisons ---- */

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int compare_sources(const void *left, const void *right)
{
    const struct source *a = left;
    const struct source *b = right;
    return a->count != b->count ? compare_numbers(a->count, b->count)
                                : compare_numbers(a->position, b->position);
}

/* ---- computing ---- */

/* AGGREGATE COUNT is the sum in which every score counts as 1. */
static double weigh_score(const struct combination *c, double score, double weight)
{
    return c->aggregate == AGGREGATE_COUNT ? weight : score * weight;
}

static double aggregate_scores(enum aggregate aggregate, double kept, double next)
{
    if (aggregate == AGGREGATE_SUM || aggregate == AGGREGATE_COUNT) {
        return isnan(kept + next) ? 0 : kept + next;
    }
    return (aggregate == AGGREGATE_MIN ? next < kept : next > kept) ? next : kept;
}

/* Reads the size of each source. If one has the wrong type, replies WRONGTYPE and sets
 * *out_are_usable to false. */
static int measure_sources(struct combination *c, struct buf *reply, bool *out_are_usable)
{
    int err = Q_OK;
    *out_are_usable = true;
    for (size_t i = 0; i < c->source_count && err == Q_OK && *out_are_usable; i++) {
        struct zset_input input;
        *out_are_usable = zset_input_open(&input, c->machine, c->sources[i].key);
        c->sources[i].count = input.count;
        (void)work_read(&c->work, input.count > 0 ? WORK_OPEN : 0, 0); /* Checked later. */
        err = zset_input_close(&input);
    }
    if (err == Q_OK && !*out_are_usable) {
        reply_wrong_type(reply);
    }
    return err;
}

/* The fewest steps that the command takes if it loads `loaded` members. */
static uint64_t least_steps(const struct combination *c, uint64_t loaded)
{
    uint64_t steps = loaded * ZSET_WORK_MEMBER;
    uint64_t kept = c->algebra == UNION ? c->sources[c->source_count - 1].count : loaded;
    for (size_t i = 1; i < c->source_count && c->algebra != UNION; i++) {
        const uint64_t count = c->sources[i].count;
        if (count > 0) {
            steps += kept * ZSET_WORK_MEMBER;
            kept = c->algebra == DIFFERENCE && kept > count ? kept - count : 0;
        }
    }
    if (c->output == OUTPUT_STORE) {
        return steps + kept * (ZSET_WORK_STORE + WORK_WRITE);
    }
    return steps + (c->output == OUTPUT_LIST ? kept * ZSET_WORK_MEMBER : 0);
}

static bool load_item(void *context, struct zset_member member)
{
    struct combination *c = context;
    if (c->batch.count == c->batch.capacity ||
        !meter_take(c->machine, ZSET_ITEM_COST + member.name.size) ||
        !work_read(&c->work, ZSET_WORK_MEMBER, COPY_WEIGHT * member.name.size)) {
        c->is_cut_short = true;
        return false;
    }
    const double score = weigh_score(c, member.score, c->weight);
    zset_batch_add(&c->batch, (struct zset_member){member.name, isnan(score) ? 0 : score});
    return true;
}

/* Reads the members of the first `source_count` sources, and sorts them by hash: lookups in that
 * order read each page of an index once. */
static int load_sources(struct combination *c, size_t source_count)
{
    uint64_t total = 0;
    c->batch.count = 0;
    for (size_t i = 0; i < source_count; i++) {
        total += c->sources[i].count;
    }
    const size_t most =
        c->limit > 0 ? c->sample_size : work_steps_max(c->machine) / ZSET_WORK_MEMBER;
    if (c->limit == 0 && (total > most || !zset_work_may_fit(&c->work, least_steps(c, total)))) {
        c->is_cut_short = true;
        return Q_OK;
    }
    zset_batch_reset(&c->batch, total < most ? (size_t)total : most);
    c->is_cut_short = false;
    int err = Q_OK;
    for (size_t i = 0; i < source_count && err == Q_OK && !c->is_cut_short; i++) {
        struct zset_input input;
        (void)zset_input_open(&input, c->machine, c->sources[i].key); /* Type already checked. */
        c->weight = c->sources[i].weight;
        zset_input_each(&input, load_item, c);
        err = zset_input_close(&input);
    }
    zset_batch_sort_by_hash(&c->batch, &c->machine->slice);
    return err;
}

static void merge_equal_items(struct combination *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->batch.count; i++) {
        const struct zset_member next = c->batch.items[i].member;
        if (kept > 0 && c->batch.items[kept - 1].prefix == c->batch.items[i].prefix &&
            bytes_equal(c->batch.items[kept - 1].member.name, next.name)) {
            double *score = &c->batch.items[kept - 1].member.score;
            *score = aggregate_scores(c->aggregate, *score, next.score);
        } else {
            c->batch.items[kept++] = c->batch.items[i];
        }
    }
    c->batch.count = kept;
}

/* Keeps the items that are in `source`; for a difference, keeps those that are not. */
static int filter_items(struct combination *c, const struct source *source)
{
    struct zset_input input;
    (void)zset_input_open(&input, c->machine, source->key); /* Type already checked. */
    size_t kept = 0;
    for (size_t i = 0; i < c->batch.count; i++) {
        struct zset_item item = c->batch.items[i];
        double score = 0;
        if (!work_read(&c->work, ZSET_WORK_MEMBER, item.member.name.size)) {
            c->is_cut_short = true;
            break;
        }
        const bool is_there = zset_input_score(&input, item.member.name, &score);
        if (is_there) {
            item.member.score = aggregate_scores(c->aggregate, item.member.score,
                                                 weigh_score(c, score, source->weight));
        }
        if (is_there == (c->algebra == INTERSECTION)) {
            c->batch.items[kept++] = item;
        }
    }
    c->batch.count = kept;
    return zset_input_close(&input);
}

static int compute_result(struct combination *c)
{
    Q_CHECK(c->source_count > 0);
    /* Redis aggregates from the smallest input to the largest, and sums depend on their order. */
    if (c->algebra != DIFFERENCE) {
        qsort(c->sources, c->source_count, sizeof *c->sources, compare_sources);
    }
    const uint64_t largest = c->sources[c->source_count - 1].count;
    if (c->algebra == UNION && c->output == OUTPUT_STORE &&
        !work_expect(&c->work, largest, ZSET_WORK_MEMBER + ZSET_WORK_STORE + WORK_WRITE)) {
        c->is_cut_short = true;
        return Q_OK;
    }
    int err = load_sources(c, c->algebra == UNION ? c->source_count : 1);
    if (c->algebra == UNION) {
        merge_equal_items(c);
        return err;
    }
    for (size_t i = 1; i < c->source_count && c->batch.count > 0 && err == Q_OK; i++) {
        err = c->sources[i].count > 0 ? filter_items(c, &c->sources[i]) : Q_OK;
    }
    return err;
}

/* ZINTERCARD may reach its LIMIT with the first few members, so try growing samples of the smallest
 * source. */
static int compute_up_to_limit(struct combination *c)
{
    for (c->sample_size = SAMPLE_SIZE_FIRST;; c->sample_size *= SAMPLE_GROWTH) {
        const int err = compute_result(c);
        if (err != Q_OK || !c->is_cut_short || work_is_spent(&c->work) ||
            !meter_fits(c->machine, 0) || c->batch.count >= (uint64_t)c->limit) {
            return err;
        }
    }
}

/* ---- results ---- */

/* Stores the result under `key`. The batch must be sorted by hash. */
static int store_result(struct combination *c, struct bytes key)
{
    struct zset target;
    zset_open_new(&target, c->machine, key);
    if (c->machine->follows_version_3 && c->batch.count > 1) {
        zset_batch_fill(&c->batch, &target, zset_add_to_index);
        zset_batch_sort_by_score(&c->batch, &c->machine->slice);
        zset_batch_fill(&c->batch, &target, zset_add_to_order);
    } else {
        zset_batch_fill(&c->batch, &target, zset_add);
    }
    zset_save(&target);
    return zset_close(&target);
}

static int deliver_result(struct combination *c, const struct request *request, struct buf *reply)
{
    if (c->limit > 0 && c->batch.count >= (uint64_t)c->limit) {
        reply_integer(reply, c->limit);
        return Q_OK;
    }
    for (size_t i = 0; i < c->batch.count && c->output != OUTPUT_COUNT && !c->is_cut_short; i++) {
        c->is_cut_short =
            !(c->output == OUTPUT_STORE ? zset_work_store(&c->work, c->batch.items[i].member.name)
                                        : work_read(&c->work, ZSET_WORK_MEMBER, 0));
    }
    if (c->is_cut_short) {
        work_refuse(&c->work, reply);
        return Q_OK;
    }
    if (c->output != OUTPUT_LIST) {
        reply_integer(reply, (int64_t)c->batch.count);
        return c->output == OUTPUT_STORE ? store_result(c, request->args[0]) : Q_OK;
    }
    zset_batch_sort_by_score(&c->batch, &c->machine->slice);
    zset_reply_head(reply, c->batch.count, c->with_scores);
    for (size_t i = 0; i < c->batch.count && meter_fits(c->machine, 0); i++) {
        zset_reply_member(c->machine, reply, c->batch.items[i].member, c->with_scores);
    }
    return Q_OK;
}

int zset_combine(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct form *form = FORMS;
    while (command_rows[form->command].op != request->op) {
        form++;
        Q_CHECK(form < FORMS + sizeof FORMS / sizeof FORMS[0]);
    }
    struct combination c = {.machine = machine,
                            .work.machine = machine,
                            .algebra = form->algebra,
                            .output = form->output};
    bool are_usable = false;
    int err =
        parse_combination(&c, request, reply) ? measure_sources(&c, reply, &are_usable) : Q_OK;
    if (err == Q_OK && are_usable) {
        err = c.limit > 0 ? compute_up_to_limit(&c) : compute_result(&c);
    }
    if (err == Q_OK && are_usable) {
        err = deliver_result(&c, request, reply);
    }
    heap_free(c.sources);
    zset_batch_deinit(&c.batch);
    return err;
}
