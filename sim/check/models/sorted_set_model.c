/* The model of a sorted set (value_model.h). Members sort as their numbers; many scores tie. */
#include "sim/check/models/value_model.h"

#define MEMBER    "member-%03u-of-a-sorted-set"
#define SCORE_MAX 40

/* The members by rank. */
struct ranking {
    uint32_t members[MODEL_MEMBERS];
    uint32_t count;
};

static struct ranking rank_members(const struct sorted_set_model *set)
{
    struct ranking ranking = {.count = 0};
    for (uint32_t member = 0; member < MODEL_MEMBERS; member++) {
        if (!set->has[member]) {
            continue;
        }
        uint32_t at = ranking.count++;
        for (; at > 0 && set->scores[ranking.members[at - 1]] > set->scores[member]; at--) {
            ranking.members[at] = ranking.members[at - 1];
        }
        ranking.members[at] = member;
    }
    return ranking;
}

static uint32_t draw_member(struct prng *prng)
{
    return (uint32_t)prng_below(prng, MODEL_MEMBERS);
}

static int32_t draw_score(struct prng *prng)
{
    return (int32_t)prng_below(prng, 2 * SCORE_MAX + 1) - SCORE_MAX;
}

static void expect_member(const struct sorted_set_model *set,
                          uint32_t member,
                          struct model_step *step)
{
    model_expect(step, MEMBER ",%d", member, set->scores[member]);
}

/* ---- writes ---- */

static void add_members(struct value_model *model, struct prng *prng, struct model_step *step)
{
    struct sorted_set_model *set = &model->sorted_set;
    uint32_t added = 0;
    buf_append_format(&step->command, "ZADD %s", model->key);
    for (uint64_t left = prng_between(prng, 1, 24); left > 0; left--) {
        const uint32_t member = draw_member(prng);
        added += !set->has[member];
        set->has[member] = true;
        set->scores[member] = draw_score(prng);
        buf_append_format(&step->command, " %d " MEMBER, set->scores[member], member);
    }
    model_expect(step, "%u", added);
}

static void add_to_score(struct value_model *model, struct prng *prng, struct model_step *step)
{
    struct sorted_set_model *set = &model->sorted_set;
    const uint32_t member = draw_member(prng);
    const int32_t increment = draw_score(prng);
    set->scores[member] = increment + (set->has[member] ? set->scores[member] : 0);
    set->has[member] = true;
    buf_append_format(&step->command, "ZINCRBY %s %d " MEMBER, model->key, increment, member);
    model_expect(step, "%d", set->scores[member]);
}

static void remove_members(struct value_model *model, struct prng *prng, struct model_step *step)
{
    uint32_t removed = 0;
    buf_append_format(&step->command, "ZREM %s", model->key);
    for (uint64_t left = prng_between(prng, 1, 8); left > 0; left--) {
        const uint32_t member = draw_member(prng);
        removed += model->sorted_set.has[member];
        model->sorted_set.has[member] = false;
        buf_append_format(&step->command, " " MEMBER, member);
    }
    model_expect(step, "%u", removed);
}

static void pop_members(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const struct ranking ranking = rank_members(&model->sorted_set);
    const uint32_t count = (uint32_t)prng_between(prng, 1, 8);
    const bool takes_max = prng_chance(prng, 1, 2);
    buf_append_format(&step->command, "ZPOP%s %s %u", takes_max ? "MAX" : "MIN", model->key, count);
    for (uint32_t i = 0; i < count && i < ranking.count; i++) {
        const uint32_t member = ranking.members[takes_max ? ranking.count - 1 - i : i];
        expect_member(&model->sorted_set, member, step);
        model->sorted_set.has[member] = false;
    }
}

/* ZREMRANGEBYSCORE or ZCOUNT. */
static void count_scores(struct value_model *model, struct prng *prng, struct model_step *step)
{
    struct sorted_set_model *set = &model->sorted_set;
    const int32_t min = draw_score(prng);
    const int32_t end = min + (int32_t)prng_below(prng, SCORE_MAX);
    uint32_t count = 0;
    for (uint32_t member = 0; member < MODEL_MEMBERS; member++) {
        if (set->has[member] && set->scores[member] >= min && set->scores[member] < end) {
            set->has[member] = !step->writes;
            count++;
        }
    }
    buf_append_format(&step->command, "%s %s %d (%d", step->writes ? "ZREMRANGEBYSCORE" : "ZCOUNT",
                      model->key, min, end);
    model_expect(step, "%u", count);
}

/* ---- reads ---- */

static void read_member(const struct value_model *model, struct prng *prng, struct model_step *step)
{
    const struct sorted_set_model *set = &model->sorted_set;
    const struct ranking ranking = rank_members(set);
    const uint32_t member = draw_member(prng);
    const bool wants_rank = prng_chance(prng, 1, 2);
    buf_append_format(&step->command, "%s %s " MEMBER, wants_rank ? "ZRANK" : "ZSCORE", model->key,
                      member);
    for (uint32_t rank = 0; rank < ranking.count; rank++) {
        if (ranking.members[rank] == member) {
            model_expect(step, "%d", wants_rank ? (int32_t)rank : set->scores[member]);
            return;
        }
    }
    model_expect(step, "(nil)");
}

static void read_ranks(const struct value_model *model,
                       uint32_t first,
                       uint32_t count,
                       struct model_step *step)
{
    const struct ranking ranking = rank_members(&model->sorted_set);
    buf_append_format(&step->command, "ZRANGE %s %u %u WITHSCORES", model->key, first,
                      first + count - 1);
    for (uint32_t rank = first; rank < first + count && rank < ranking.count; rank++) {
        expect_member(&model->sorted_set, ranking.members[rank], step);
    }
}

void sorted_set_model_read_all(const struct value_model *model, struct model_step *step)
{
    read_ranks(model, 0, MODEL_MEMBERS + 1, step);
}

void sorted_set_model_draw(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint64_t kind = prng_below(prng, 14);
    step->writes = kind > 3;
    switch (kind) {
    case 0:
    case 1: read_member(model, prng, step); break;
    case 2: read_ranks(model, draw_member(prng) / 2, 8, step); break;
    case 3:
    case 4: count_scores(model, prng, step); break;
    case 5: add_to_score(model, prng, step); break;
    case 6: remove_members(model, prng, step); break;
    case 7: pop_members(model, prng, step); break;
    default: add_members(model, prng, step);
    }
    model->exists = memchr(model->sorted_set.has, true, MODEL_MEMBERS) != NULL;
}
