/* The model of a geo index (value_model.h): member i is on the equator, at i degrees east. */
#include "sim/check/models/value_model.h"

#define MEMBERS       64
#define KM_PER_DEGREE 111.226

/* Appends a search around a point a quarter of a degree east of member `center`, which reaches
 * `reach` members to either side. Returns how many it finds, and lists them if it is a read. */
static uint32_t search(const struct value_model *model,
                       int center,
                       int reach,
                       struct model_step *step)
{
    uint32_t count = 0;
    buf_append_format(&step->command, " %s FROMLONLAT %d.25 0 BYRADIUS %d km ASC", model->key,
                      center, (int)((reach + 0.5) * KM_PER_DEGREE));
    for (int i = 0; i <= 2 * reach; i++) {
        const int member = i % 2 == 1 ? center + (i + 1) / 2 : center - i / 2;
        const bool is_found = member >= 0 && member < MEMBERS && (model->bits >> member & 1) != 0;
        count += is_found;
        if (is_found && !step->writes) {
            model_expect(step, "place-%d", member);
        }
    }
    return count;
}

void geo_model_read_all(const struct value_model *model, struct model_step *step)
{
    buf_append_text(&step->command, "GEOSEARCH");
    (void)search(model, 0, MEMBERS, step);
}

void geo_model_draw(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint64_t kind = prng_below(prng, 8);
    const int member = (int)prng_below(prng, MEMBERS);
    const int reach = (int)prng_below(prng, 20);
    const uint64_t bit = UINT64_C(1) << member;
    step->writes = kind > 0;
    if (kind == 0) {
        buf_append_text(&step->command, "GEOSEARCH");
        (void)search(model, member, reach, step);
    } else if (kind == 1) {
        buf_append_format(&step->command, "GEOSEARCHSTORE %s-near", model->key);
        model_expect(step, "%u", search(model, member, reach, step));
        buf_append_text(&step->command, " STOREDIST");
    } else if (kind == 2) {
        buf_append_format(&step->command, "ZREM %s place-%d", model->key, member);
        model_expect(step, "%d", (model->bits & bit) != 0);
        model->bits &= ~bit;
    } else {
        buf_append_format(&step->command, "GEOADD %s %d 0 place-%d", model->key, member, member);
        model_expect(step, "%d", (model->bits & bit) == 0);
        model->bits |= bit;
    }
    model->exists = model->bits != 0;
}
