/* The model of a hash whose fields expire (value_model.h).
 *
 * Lasting fields have no expiry time or one far ahead, and are known exactly. Brief ones expire
 * within a second, so the model only knows which may exist. Brief fields make the shard remove
 * fields all the time, which must not disturb the lasting ones.
 */
#include "sim/check/models/value_model.h"

#define LASTING "lasting-field-%02u-of-a-hash"
#define BRIEF   "brief-field-%02u-of-a-hash"
/* In the year 2100. */
#define FAR_MS 4102444800000LL

static uint32_t draw_field(struct prng *prng)
{
    return (uint32_t)prng_below(prng, MODEL_FIELDS);
}

static int64_t count_lasting(const struct hash_model *hash)
{
    int64_t count = 0;
    for (uint32_t i = 0; i < MODEL_FIELDS; i++) {
        count += hash->values[i] != 0;
    }
    return count;
}

static void set_brief(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint32_t count = (uint32_t)prng_between(prng, 1, MODEL_FIELDS);
    buf_append_format(&step->command, "HSETEX %s PX %u FIELDS %u", model->key,
                      (unsigned)prng_between(prng, 1, 1000), count);
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t field = draw_field(prng);
        model->hash.brief |= UINT64_C(1) << field;
        buf_append_format(&step->command, " " BRIEF " value", field);
    }
    model_expect(step, "1");
}

static void set_lasting(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint32_t count = (uint32_t)prng_between(prng, 1, 12);
    const uint16_t time = (uint16_t)prng_below(prng, 4);
    buf_append_format(&step->command, "HSETEX %s", model->key);
    if (time != 0) {
        buf_append_format(&step->command, " PXAT %lld", FAR_MS + time);
    }
    buf_append_format(&step->command, " FIELDS %u", count);
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t field = draw_field(prng);
        model->hash.values[field] = (uint16_t)prng_between(prng, 1, 1000);
        model->hash.times[field] = time;
        buf_append_format(&step->command, " " LASTING " %u", field, model->hash.values[field]);
    }
    model_expect(step, "1");
}

static void change_time(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint32_t field = draw_field(prng);
    const uint16_t time = (uint16_t)prng_below(prng, 4);
    const bool exists = model->hash.values[field] != 0;
    if (time == 0) {
        buf_append_format(&step->command, "HPERSIST %s", model->key);
    } else {
        buf_append_format(&step->command, "HPEXPIREAT %s %lld", model->key, FAR_MS + time);
    }
    buf_append_format(&step->command, " FIELDS 1 " LASTING, field);
    const bool is_changed = time != 0 || model->hash.times[field] != 0;
    model_expect(step, "%d", !exists ? -2 : is_changed ? 1 : -1);
    model->hash.times[field] = exists ? time : 0;
}

/* HGETDEL or HMGET. */
static void get_field(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint32_t field = draw_field(prng);
    buf_append_format(&step->command,
                      step->writes ? "HGETDEL %s FIELDS 1 " LASTING : "HMGET %s " LASTING,
                      model->key, field);
    if (model->hash.values[field] == 0) {
        model_expect(step, "(nil)");
    } else {
        model_expect(step, "%u", model->hash.values[field]);
    }
    if (step->writes) {
        model->hash.values[field] = 0;
        model->hash.times[field] = 0;
    }
}

void hash_model_read_all(const struct value_model *model, struct model_step *step)
{
    buf_append_format(&step->command, "HPEXPIRETIME %s FIELDS %u", model->key, MODEL_FIELDS);
    for (uint32_t i = 0; i < MODEL_FIELDS; i++) {
        const long long time = model->hash.times[i] != 0 ? FAR_MS + model->hash.times[i] : -1;
        buf_append_format(&step->command, " " LASTING, i);
        model_expect(step, "%lld", model->hash.values[i] != 0 ? time : -2);
    }
}

void hash_model_draw(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint64_t kind = prng_below(prng, 12);
    const int64_t count = count_lasting(&model->hash);
    step->writes = kind > 1;
    switch (kind) {
    case 0:
        buf_append_format(&step->command, "HLEN %s", model->key);
        model_expect_range(step, count, count + __builtin_popcountll(model->hash.brief));
        break;
    case 1:
    case 2:
    case 3: get_field(model, prng, step); break;
    case 4:
    case 5: change_time(model, prng, step); break;
    case 6:
    case 7: set_lasting(model, prng, step); break;
    default: set_brief(model, prng, step);
    }
    model->exists = count_lasting(&model->hash) > 0;
}
