#include "db/types/zset/input.h"

#include "base/err.h"

struct set_visit {
    zset_visit_fn visit;
    void *context;
};

bool zset_input_open(struct zset_input *input, struct machine *machine, struct bytes key)
{
    struct value value = {0};
    input->count = 0;
    input->type = NULL;
    input->err = value_read(machine, key, &value);
    if (input->err != Q_OK) {
        return true;
    }
    input->type = value.exists ? type_of(value.type) : NULL;
    if (input->type == &type_zset) {
        zset_open_value(&input->zset, machine, key, &value);
        input->count = zset_count(&input->zset);
        return true;
    }
    value_release(machine, &value);
    if (input->type == &type_set) {
        struct buf unused = {0};
        input->count = fields_open(&input->set, machine, key, &type_set, &unused)
                           ? fields_count(&input->set)
                           : 0;
        buf_deinit(&unused);
    }
    return input->type == NULL || input->type == &type_set;
}

int zset_input_close(struct zset_input *input)
{
    if (input->type == &type_zset) {
        return zset_close(&input->zset);
    }
    return input->type == &type_set ? fields_close(&input->set) : input->err;
}

static bool visit_set_member(void *context, struct bytes name, struct bytes value)
{
    (void)value;
    const struct set_visit *set = context;
    return set->visit(set->context, (struct zset_member){name, 1});
}

void zset_input_each(struct zset_input *input, zset_visit_fn visit, void *context)
{
    if (input->count > 0 && input->type == &type_set) {
        struct set_visit set = {visit, context};
        (void)fields_walk(&input->set, 0, visit_set_member, &set);
        return;
    }
    struct zset_member member;
    uint64_t rank = 0;
    while (rank < input->count && zset_at(&input->zset, rank, &member) && visit(context, member)) {
        rank++;
    }
}

bool zset_input_score(struct zset_input *input, struct bytes name, double *out_score)
{
    if (input->count > 0 && input->type == &type_zset) {
        return zset_score(&input->zset, name, out_score);
    }
    struct bytes value;
    const bool is_member = input->count > 0 && fields_get(&input->set, name, &value);
    if (is_member) {
        *out_score = 1;
    }
    return is_member;
}
