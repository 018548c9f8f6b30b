/* Commands of sorted sets that name members: ZADD, ZREM, ZSCORE, ZRANK and their variants. */
#include "base/err.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/text/double.h"
#include "db/types/zset/zset.h"

#include <math.h>

enum add_flag {
    ADD_NX = 1 << 0,
    ADD_XX = 1 << 1,
    ADD_GT = 1 << 2,
    ADD_LT = 1 << 3,
    ADD_CH = 1 << 4,
    ADD_INCR = 1 << 5
};

enum add_result { ADD_SKIPPED, ADD_SAME, ADD_NEW, ADD_UPDATED, ADD_NAN, ADD_RESULT_COUNT };

/* Returns the add_flag that `word` names, or 0 if it is not a flag. */
static unsigned add_flag_named(struct bytes word)
{
    static const char *const names[] = {"NX", "XX", "GT", "LT", "CH", "INCR"};
    if (word.size == 0 || word.data[0] <= '9') {
        return 0; /* Fast path for most scores. */
    }
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (bytes_equal_word(word, names[i])) {
            return 1U << i;
        }
    }
    return 0;
}

/* Adds the options of ZADD to *flags, and validates the score-member pairs, which begin at
 * *out_first. */
static bool parse_add(const struct request *request,
                      unsigned *flags,
                      size_t *out_first,
                      struct buf *error)
{
    size_t first = 1;
    for (; first < request->arg_count && add_flag_named(request->args[first]) != 0; first++) {
        *flags |= add_flag_named(request->args[first]);
    }
    const size_t left = request->arg_count - first;
    const unsigned exclusive = *flags & (ADD_NX | ADD_GT | ADD_LT);
    if (left == 0 || left % 2 != 0) {
        return parse_syntax_error(error);
    }
    if ((*flags & ADD_NX) != 0 && (*flags & ADD_XX) != 0) {
        return parse_refuse(error, "XX and NX options at the same time are not compatible");
    }
    if ((exclusive & (exclusive - 1)) != 0) {
        return parse_refuse(error, "GT, LT, and/or NX options at the same time are not compatible");
    }
    if ((*flags & ADD_INCR) != 0 && left > 2) {
        return parse_refuse(error, "INCR option supports a single increment-element pair");
    }
    double score = 0;
    for (size_t i = first; i < request->arg_count; i += 2) {
        if (!parse_double(request->args[i], &score, error)) {
            return false;
        }
    }
    *out_first = first;
    return true;
}

/* Adds or updates one member. With ADD_INCR, sets given->score to the sum. */
static enum add_result add_one(struct zset *zset, unsigned flags, struct zset_member *given)
{
    struct zset_member old = {.name = given->name};
    if (!zset_score(zset, old.name, &old.score)) {
        if ((flags & ADD_XX) != 0) {
            return ADD_SKIPPED;
        }
        zset_add(zset, *given);
        return ADD_NEW;
    }
    if ((flags & ADD_NX) != 0) {
        return ADD_SKIPPED;
    }
    if ((flags & ADD_INCR) != 0) {
        given->score += old.score;
    }
    if (isnan(given->score)) {
        return ADD_NAN;
    }
    if (((flags & ADD_GT) != 0 && given->score <= old.score) ||
        ((flags & ADD_LT) != 0 && given->score >= old.score)) {
        return ADD_SKIPPED;
    }
    if (given->score == old.score) {
        return ADD_SAME;
    }
    zset_rescore(zset, old, given->score);
    return ADD_UPDATED;
}

static int add_members(struct machine *machine,
                       const struct request *request,
                       unsigned flags,
                       struct buf *reply)
{
    size_t first = 0;
    struct zset zset;
    if (!parse_add(request, &flags, &first, reply)) {
        return Q_OK;
    }
    if (!zset_open(&zset, machine, request->args[0], reply)) {
        return zset_close(&zset);
    }
    int64_t results[ADD_RESULT_COUNT] = {0};
    struct zset_member given = {0};
    for (size_t i = first; i < request->arg_count; i += 2) {
        given.name = request->args[i + 1];
        (void)double_read(request->args[i], &given.score); /* parse_add has checked it. */
        results[add_one(&zset, flags, &given)]++;
    }
    if (results[ADD_NEW] + results[ADD_UPDATED] > 0) {
        notify_event(machine, (flags & ADD_INCR) != 0 ? "zincr" : "zadd", request->args[0]);
        zset_save(&zset);
    }
    if ((flags & ADD_INCR) == 0) {
        reply_integer(reply, results[ADD_NEW] + ((flags & ADD_CH) != 0 ? results[ADD_UPDATED] : 0));
    } else if (results[ADD_NAN] > 0) {
        reply_error(reply, "ERR", "resulting score is not a number (NaN)");
    } else if (results[ADD_SKIPPED] > 0) {
        reply_nil(reply);
    } else {
        reply_double(reply, given.score, machine->follows_version_4);
    }
    return zset_close(&zset);
}

int zset_zadd(struct machine *machine, const struct request *request, struct buf *reply)
{
    return add_members(machine, request, 0, reply);
}

int zset_zincrby(struct machine *machine, const struct request *request, struct buf *reply)
{
    return add_members(machine, request, ADD_INCR, reply);
}

int zset_zrem(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct zset zset;
    if (!zset_open(&zset, machine, request->args[0], reply)) {
        return zset_close(&zset);
    }
    int64_t removed = 0;
    for (size_t i = 1; i < request->arg_count; i++) {
        struct zset_member member = {.name = request->args[i]};
        if (zset_score(&zset, member.name, &member.score)) {
            zset_remove(&zset, member);
            removed++;
        }
    }
    if (removed > 0) {
        zset_save(&zset);
    }
    reply_integer(reply, removed);
    return zset_close(&zset);
}

int zset_zcard(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct zset zset;
    if (zset_open(&zset, machine, request->args[0], reply)) {
        reply_integer(reply, (int64_t)zset_count(&zset));
    }
    return zset_close(&zset);
}

static void reply_score(struct zset *zset, struct bytes name, struct buf *reply)
{
    double score = 0;
    if (zset_score(zset, name, &score)) {
        reply_double(reply, score, zset->machine->follows_version_4);
    } else {
        reply_nil(reply);
    }
}

int zset_zscore(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct zset zset;
    if (zset_open(&zset, machine, request->args[0], reply)) {
        reply_score(&zset, request->args[1], reply);
    }
    return zset_close(&zset);
}

int zset_zmscore(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct zset zset;
    if (zset_open(&zset, machine, request->args[0], reply)) {
        reply_array(reply, request->arg_count - 1);
        for (size_t i = 1; i < request->arg_count; i++) {
            reply_score(&zset, request->args[i], reply);
        }
    }
    return zset_close(&zset);
}

int zset_find_rank(struct machine *machine, const struct request *request, struct buf *reply)
{
    const bool is_reverse = request->op == command_rows[CMD_ZREVRANK].op;
    const bool has_score = request->arg_count > 2;
    if (request->arg_count > 3 || (has_score && !bytes_equal_word(request->args[2], "WITHSCORE"))) {
        (void)parse_syntax_error(reply);
        return Q_OK;
    }
    struct zset zset;
    if (!zset_open(&zset, machine, request->args[0], reply)) {
        return zset_close(&zset);
    }
    struct zset_member member = {.name = request->args[1]};
    if (zset_score(&zset, member.name, &member.score)) {
        const uint64_t rank = zset_rank(&zset, member);
        if (has_score) {
            reply_array(reply, 2);
        }
        reply_integer(reply, (int64_t)(is_reverse ? zset_count(&zset) - 1 - rank : rank));
        if (has_score) {
            reply_double(reply, member.score, machine->follows_version_4);
        }
    } else if (has_score) {
        reply_nil_array(reply);
    } else {
        reply_nil(reply);
    }
    return zset_close(&zset);
}
