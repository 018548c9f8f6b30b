/* Commands on a range of a sorted set. A range by rank, score or name becomes a span of ranks. */
#include "base/err.h"
#include "db/parse.h"
#include "db/text/double.h"
#include "db/types/zset/batch.h"

enum range_kind { BY_RANK, BY_SCORE, BY_LEX };

struct bound {
    int64_t rank;
    double score;
    struct bytes name;
    int infinity; /* BY_LEX only: -1 for "-", 1 for "+", else 0. */
    bool is_exclusive;
};

struct range {
    enum range_kind kind;
    bool is_reverse;
    struct bound min;
    struct bound max;
    /* The options of ZRANGE and its variants. */
    bool takes_kind;      /* BYSCORE or BYLEX is still allowed. */
    bool takes_direction; /* REV is still allowed. */
    bool takes_scores;
    bool with_scores;
    int64_t offset;
    int64_t limit; /* Negative = no limit. */
};

/* ---- parsing ---- */

static bool read_bound(enum range_kind kind, struct bytes text, struct bound *out_bound)
{
    const uint8_t first = text.size > 0 ? text.data[0] : 0;
    const struct bytes rest = text.size > 0 ? bytes_of(text.data + 1, text.size - 1) : text;
    *out_bound = (struct bound){.name = rest, .is_exclusive = first == '('};
    switch (kind) {
    case BY_RANK: return bytes_to_int64(text, &out_bound->rank);
    case BY_SCORE: return double_read_bound(first == '(' ? rest : text, &out_bound->score);
    case BY_LEX: break;
    }
    if (first == '+' || first == '-') {
        out_bound->infinity = first == '+' ? 1 : -1;
        return rest.size == 0;
    }
    return first == '(' || first == '[';
}

/* Parses the two bounds in `words`. A reverse range by score or name gives its maximum first. */
static bool parse_bounds(struct range *range, const struct bytes *words, struct buf *error)
{
    static const char *const refusals[] = {[BY_RANK] = "value is not an integer or out of range",
                                           [BY_SCORE] = "min or max is not a float",
                                           [BY_LEX] = "min or max not valid string range item"};
    const size_t min_at = range->is_reverse && range->kind != BY_RANK ? 1 : 0;
    return (read_bound(range->kind, words[min_at], &range->min) &&
            read_bound(range->kind, words[1 - min_at], &range->max)) ||
           parse_refuse(error, refusals[range->kind]);
}

/* Accepts a one-word option. Returns false if `word` is not an allowed one. */
static bool take_flag(struct range *range, struct bytes word)
{
    if (range->takes_scores && bytes_equal_word(word, "WITHSCORES")) {
        range->with_scores = true;
    } else if (range->takes_direction && bytes_equal_word(word, "REV")) {
        range->is_reverse = true;
        range->takes_direction = false;
    } else if (range->takes_kind &&
               (bytes_equal_word(word, "BYSCORE") || bytes_equal_word(word, "BYLEX"))) {
        range->kind = bytes_equal_word(word, "BYLEX") ? BY_LEX : BY_SCORE;
        range->takes_kind = false;
    } else {
        return false;
    }
    return true;
}

/* Parses the two bounds and the options after them. */
static bool parse_range(struct range *range,
                        const struct bytes *words,
                        size_t count,
                        struct buf *error)
{
    range->limit = -1;
    for (size_t i = 2; i < count; i++) {
        if (bytes_equal_word(words[i], "LIMIT") && i + 2 < count) {
            if (!parse_integer(words[i + 1], &range->offset, error) ||
                !parse_integer(words[i + 2], &range->limit, error)) {
                return false;
            }
            i += 2;
        } else if (!take_flag(range, words[i])) {
            return parse_syntax_error(error);
        }
    }
    if (range->kind == BY_RANK && range->limit != -1) {
        return parse_refuse(
            error,
            "syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
    }
    if (range->kind == BY_LEX && range->with_scores) {
        return parse_refuse(error,
                            "syntax error, WITHSCORES not supported in combination with BYLEX");
    }
    return parse_bounds(range, words, error);
}

/* ---- from a range to ranks ---- */

static struct zset_span span_by_rank(const struct range *range, uint64_t member_count)
{
    const int64_t count = (int64_t)member_count;
    int64_t first = range->min.rank < 0 ? range->min.rank + count : range->min.rank;
    int64_t last = range->max.rank < 0 ? range->max.rank + count : range->max.rank;
    first = first < 0 ? 0 : first;
    last = last >= count ? count - 1 : last;
    if (first > last) {
        return (struct zset_span){0};
    }
    return range->is_reverse
               ? (struct zset_span){(uint64_t)(count - 1 - last), (uint64_t)(count - first)}
               : (struct zset_span){(uint64_t)first, (uint64_t)last + 1};
}

/* Counts the members whose names sort below `bound`. As in Redis, this assumes that names ascend
 * with rank, which holds if all scores are equal. */
static uint64_t count_names_below(struct zset *zset, const struct bound *bound, bool or_equal)
{
    if (bound->infinity != 0) {
        return bound->infinity < 0 ? 0 : zset_count(zset);
    }
    uint64_t low = 0;
    uint64_t high = zset_count(zset);
    struct zset_member member;
    while (low < high && zset_at(zset, low + (high - low) / 2, &member)) {
        const uint64_t middle = low + (high - low) / 2;
        const int order = bytes_compare(member.name, bound->name);
        if (order < 0 || (order == 0 && or_equal)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static uint64_t count_below(struct zset *zset,
                            enum range_kind kind,
                            const struct bound *bound,
                            bool or_equal)
{
    return kind == BY_LEX ? count_names_below(zset, bound, or_equal)
                          : zset_count_below(zset, bound->score, or_equal);
}

static struct zset_span span_of(struct zset *zset, const struct range *range)
{
    if (range->kind == BY_RANK) {
        return span_by_rank(range, zset_count(zset));
    }
    const uint64_t from = count_below(zset, range->kind, &range->min, range->min.is_exclusive);
    const uint64_t end = count_below(zset, range->kind, &range->max, !range->max.is_exclusive);
    if (from >= end || (uint64_t)range->offset >= end - from) {
        return (struct zset_span){0}; /* Also for a negative offset. */
    }
    const uint64_t offset = (uint64_t)range->offset;
    const uint64_t left = end - from - offset;
    const uint64_t length =
        range->limit >= 0 && (uint64_t)range->limit < left ? (uint64_t)range->limit : left;
    return range->is_reverse ? (struct zset_span){end - offset - length, end - offset}
                             : (struct zset_span){from + offset, from + offset + length};
}

/* ---- listing ---- */

/* What the name of ZRANGE or one of its older variants says about the range. */
static struct range range_of_command(enum op op)
{
    if (op == command_rows[CMD_ZRANGE].op) {
        return (struct range){.takes_kind = true, .takes_direction = true};
    }
    if (op == command_rows[CMD_ZREVRANGE].op) {
        return (struct range){.is_reverse = true};
    }
    if (op == command_rows[CMD_ZRANGEBYLEX].op || op == command_rows[CMD_ZREVRANGEBYLEX].op) {
        return (struct range){.kind = BY_LEX,
                              .is_reverse = op == command_rows[CMD_ZREVRANGEBYLEX].op};
    }
    return (struct range){.kind = BY_SCORE,
                          .is_reverse = op == command_rows[CMD_ZREVRANGEBYSCORE].op};
}

int zset_list_range(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct range range = range_of_command(request->op);
    range.takes_scores = true;
    if (!parse_range(&range, request->args + 1, request->arg_count - 1, reply)) {
        return Q_OK;
    }
    struct zset zset;
    if (!zset_open(&zset, machine, request->args[0], reply)) {
        return zset_close(&zset);
    }
    const struct zset_span span = span_of(&zset, &range);
    const size_t size_max = buf_size(reply) + REPLY_SIZE_MAX; /* A larger reply is an error. */
    zset_reply_head(reply, span.end - span.from, range.with_scores);
    struct zset_member member;
    for (uint64_t i = 0;
         i < span.end - span.from && buf_size(reply) <= size_max &&
         zset_at(&zset, range.is_reverse ? span.end - 1 - i : span.from + i, &member);
         i++) {
        zset_reply_member(machine, reply, member, range.with_scores);
    }
    return zset_close(&zset);
}

/* ---- storing ---- */

static int store_span(struct zset *source,
                      struct zset_span span,
                      struct bytes key,
                      struct buf *reply)
{
    struct zset target;
    zset_open_new(&target, source->machine, key);
    struct work work = {.machine = source->machine};
    struct zset_member member;
    const uint64_t count = span.end - span.from;
    bool fits = count <= work_steps_max(source->machine) / ZSET_WORK_STORE &&
                zset_work_may_fit(&work, count * (ZSET_WORK_STORE + WORK_WRITE));
    const bool sorts_index = fits && span.from < span.end && source->machine->follows_version_3;
    struct zset_batch batch = {0};
    zset_batch_reset(&batch, sorts_index ? (size_t)count : 0);
    for (uint64_t rank = span.from; fits && rank < span.end && zset_at(source, rank, &member);
         rank++) {
        fits = zset_work_store(&work, member.name);
        if (sorts_index) {
            fits = meter_take(source->machine, ZSET_ITEM_COST + member.name.size) && fits;
            zset_batch_add(&batch, member);
        }
        (sorts_index ? zset_add_to_order : zset_add)(&target, member);
        collection_spill(&target.collection);
    }
    if (!fits) {
        work_refuse(&work, reply);
    } else if (source->collection.err == Q_OK) {
        zset_batch_sort_by_hash(&batch, &source->machine->slice);
        zset_batch_fill(&batch, &target, zset_add_to_index);
        reply_integer(reply, (int64_t)zset_count(&target));
        zset_save(&target);
    }
    zset_batch_deinit(&batch);
    return zset_close(&target);
}

int zset_zrangestore(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct range range = {.takes_kind = true, .takes_direction = true};
    if (!parse_range(&range, request->args + 2, request->arg_count - 2, reply)) {
        return Q_OK;
    }
    struct zset source;
    int err = Q_OK;
    if (zset_open(&source, machine, request->args[1], reply)) {
        err = store_span(&source, span_of(&source, &range), request->args[0], reply);
    }
    const int source_err = zset_close(&source);
    return err != Q_OK ? err : source_err;
}

/* ---- counting and removing ---- */

/* Replies with the number of members in the range. A write command also removes them. */
static int count_or_remove_range(struct machine *machine,
                                 const struct request *request,
                                 enum range_kind kind,
                                 struct buf *reply)
{
    struct range range = {.kind = kind};
    if (!parse_range(&range, request->args + 1, 2, reply)) {
        return Q_OK;
    }
    struct zset zset;
    if (!zset_open(&zset, machine, request->args[0], reply)) {
        return zset_close(&zset);
    }
    const struct zset_span span = span_of(&zset, &range);
    if (op_writes(request->op) && span.from < span.end) {
        zset_remove_span(&zset, span);
        zset_save(&zset);
    }
    reply_integer(reply, (int64_t)(span.end - span.from));
    return zset_close(&zset);
}

int zset_measure_by_rank(struct machine *machine, const struct request *request, struct buf *reply)
{
    return count_or_remove_range(machine, request, BY_RANK, reply);
}

int zset_measure_by_score(struct machine *machine, const struct request *request, struct buf *reply)
{
    return count_or_remove_range(machine, request, BY_SCORE, reply);
}

int zset_measure_by_lex(struct machine *machine, const struct request *request, struct buf *reply)
{
    return count_or_remove_range(machine, request, BY_LEX, reply);
}
