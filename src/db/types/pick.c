/* Random fields of a hash, and members of a set: those that follow a random place in their order.
 */
#include "base/err.h"
#include "base/hash.h"
#include "db/types/fields.h"

/* With a negative count: as many looks into the engine. */
#define PICKS_MAX 10000

struct pick {
    struct buf *out;
    size_t start; /* Size of `out` at the beginning. */
    bool has_values;
    uint64_t left;
};

/* The caller of the command replaces such a reply by an error. */
static bool is_too_large(const struct pick *pick)
{
    return buf_size(pick->out) - pick->start > REPLY_SIZE_MAX;
}

static bool pick_field(void *context, struct bytes name, struct bytes value)
{
    struct pick *pick = context;
    if (pick->left > 0) {
        reply_bulk(pick->out, name);
        if (pick->has_values) {
            reply_bulk(pick->out, value);
        }
        pick->left--;
    }
    return pick->left > 0 && !is_too_large(pick);
}

/* Appends pick->left fields that follow each other, from the place that this draw chooses. */
static int pick_run(struct machine *machine,
                    const struct fields *fields,
                    uint64_t seed,
                    uint64_t draw,
                    struct pick *pick)
{
    const uint64_t both[] = {seed, draw};
    const uint64_t from = hash_bytes(bytes_of(both, sizeof both)) % FIELD_HASH_END;
    uint64_t next = 0;
    int err = fields_walk(machine, fields, from, pick_field, pick, &next);
    if (err == Q_OK && pick->left > 0 && next == 0) {
        err = fields_walk(machine, fields, 0, pick_field, pick, &next);
    }
    return err == Q_OK && pick->left > 0 && !is_too_large(pick) ? Q_ECORRUPT : err;
}

int fields_pick_distinct(struct machine *machine,
                         const struct fields *fields,
                         uint64_t seed,
                         uint64_t count,
                         struct buf *reply)
{
    struct pick pick = {.out = reply, .start = buf_size(reply), .left = count};
    return pick_run(machine, fields, seed, 0, &pick);
}

int fields_pick(struct machine *machine,
                const struct fields *fields,
                uint64_t seed,
                int64_t wanted,
                int64_t parts,
                struct buf *reply)
{
    if (wanted == PICK_ONE && fields->count == 0) {
        reply_nil(reply);
        return Q_OK;
    }
    if (wanted == PICK_ONE) {
        return fields_pick_distinct(machine, fields, seed, 1, reply);
    }
    if (wanted < -PICKS_MAX) {
        reply_error(reply, "ERR", "at most %d %s can be had at a time that may repeat", PICKS_MAX,
                    fields->type == VALUE_HASH ? "fields" : "members");
        return Q_OK;
    }
    const bool repeats = wanted < 0 && fields->count > 0;
    const uint64_t most = (uint64_t)(wanted < 0 ? -wanted : wanted);
    const uint64_t count = repeats || most < fields->count ? most : fields->count;
    const bool has_values = (parts & LIST_VALUES) != 0;
    reply_write(reply, (struct reply_item){.kind = has_values ? REPLY_PAIRS : REPLY_ARRAY,
                                           .integer = (int64_t)count});
    struct pick pick = {.out = reply, .start = buf_size(reply), .has_values = has_values};
    int err = Q_OK;
    for (uint64_t i = 0; i < (repeats ? count : 1) && err == Q_OK && !is_too_large(&pick); i++) {
        pick.left = repeats ? 1 : count;
        err = pick_run(machine, fields, seed, i, &pick);
    }
    return err;
}
