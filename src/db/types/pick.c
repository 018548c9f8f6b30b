/* Picks random elements of a hash, set or sorted set.
 *
 * In a tree, elements are drawn by rank, so every sample and every order of it is equally likely.
 * The row layout of release 0.1.0 has no ranks: there a pick takes the fields that follow a random
 * hash, because that release's log entries must replay as they did.
 */
#include "db/types/pick.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "db/machine/trial.h"
#include "db/parse.h"

#include <stdlib.h>

/* Tag and size of a reply item. */
#define ITEM_SIZE_MIN 5
/* A sample of at least 1/DENSE_ONE_IN of the fields is drawn by going through all ranks. */
#define DENSE_ONE_IN 8

struct pick {
    struct buf *out;
    size_t start; /* Size of `out` at the beginning. */
    uint64_t left;
    bool has_values;
    bool repeats;
};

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

/* ---- rows ---- */

static void pick_from_rows(struct fields *fields, uint64_t seed, struct pick *pick)
{
    const uint64_t count = pick->left;
    for (uint64_t draw = 0; draw < (pick->repeats ? count : 1) && !is_too_large(pick); draw++) {
        const uint64_t both[] = {seed, draw};
        const uint64_t from = hash_bytes(bytes_of(both, sizeof both)) % FIELD_HASH_END;
        pick->left = pick->repeats ? 1 : count;
        if (fields_walk(fields, from, pick_field, pick) == 0 && pick->left > 0) {
            (void)fields_walk(fields, 0, pick_field, pick);
        }
        if (pick->left > 0 && !is_too_large(pick) && fields->collection.err == Q_OK) {
            fields->collection.err = Q_ECORRUPT;
        }
    }
}

/* ---- trees ---- */

void pick_ranks(struct time_slice *slice,
                struct prng *prng,
                uint64_t total,
                bool repeats,
                uint64_t *ranks,
                size_t count)
{
    size_t drawn = 0;
    if (!repeats && count > 1 && count >= total / DENSE_ONE_IN) {
        for (uint64_t rank = 0; drawn < count; rank++) {
            (void)slice_spend(slice, 1); /* The caller checks. */
            ranks[drawn] = rank;
            drawn += prng_chance(prng, count - drawn, total - rank) ? 1 : 0;
        }
    }
    while (drawn < count && !slice->is_interrupted) {
        for (size_t i = drawn; i < count; i++) {
            (void)slice_spend(slice, 1); /* The caller checks. */
            ranks[i] = prng_below(prng, total);
        }
        slice_sort(slice, ranks, count, sizeof *ranks, NULL);
        drawn = 1;
        for (size_t i = 1; i < count; i++) {
            if (repeats || ranks[i] != ranks[drawn - 1]) {
                ranks[drawn++] = ranks[i];
            }
        }
    }
}

/* Reads in the order of ranks, so that no page is loaded twice, and shuffles afterwards. */
static void pick_from_ranks(const struct pick_source *source, uint64_t seed, struct pick *pick)
{
    const size_t count = (size_t)pick->left;
    if (!meter_take(source->machine, count * sizeof(uint64_t))) {
        return;
    }
    struct prng prng;
    prng_init(&prng, seed);
    uint64_t *slots = heap_alloc_raw(count * sizeof *slots);
    pick_ranks(&source->machine->slice, &prng, source->total, pick->repeats, slots, count);
    if (source->machine->slice.is_interrupted) {
        heap_free(slots); /* Not all ranks are drawn. */
        return;
    }
    struct buf items = {0};
    size_t read = 0;
    uint64_t offset = 0;
    while (read < count && offset <= REPLY_SIZE_MAX && meter_fits_reply(source->machine, offset) &&
           source->append(source->context, slots[read], pick->has_values, &items)) {
        /* From now on the slot says where the items are: offset << 32 | size. */
        slots[read++] = offset << 32 | (buf_size(&items) - offset);
        offset = buf_size(&items);
    }
    /* After a missing page in a trial run, read the other ranks too: they fail, but report their
     * pages for fetching. */
    for (size_t i = read + 1; i < count && trial_has_missed(source->machine->engine); i++) {
        if (source->append(source->context, slots[i], false, &items)) {
            break;
        }
    }
    for (; read > 0 && slice_spend(&source->machine->slice, SLICE_COST_LOOKUP); read--) {
        uint64_t *slot = &slots[prng_below(&prng, read)];
        buf_append(pick->out, bytes_of(buf_bytes(&items).data + (*slot >> 32), (uint32_t)*slot));
        *slot = slots[read - 1];
    }
    buf_deinit(&items);
    heap_free(slots);
}

static bool append_field(void *fields, uint64_t rank, bool has_value, struct buf *out)
{
    struct tree_entry field;
    if (!fields_at(fields, rank, &field)) {
        return false;
    }
    reply_bulk(out, field.key);
    if (has_value) {
        reply_bulk(out, field.value);
    }
    return true;
}

/* ---- both layouts ---- */

/* Writes the part of the reply before the picks, and sets pick->left to their number: 0 after an
 * error. */
static void begin_reply(const struct pick_source *source,
                        bool has_rows,
                        int64_t wanted,
                        struct pick *pick)
{
    const uint64_t total = source->total;
    const bool is_one = wanted == PICK_ONE;
    const int repeats_max = has_rows ? PICKS_ROWS_MAX : PICKS_MAX;
    if (is_one && total == 0) {
        reply_nil(pick->out);
        return;
    }
    if (!is_one && wanted < -repeats_max && (total > 0 || has_rows)) {
        reply_error(pick->out, "ERR", "at most %d %s can be had at a time that may repeat",
                    repeats_max, source->noun);
        return;
    }
    pick->repeats = !is_one && wanted < 0 && total > 0;
    const uint64_t most = is_one ? 1 : (uint64_t)(wanted < 0 ? -wanted : wanted);
    const uint64_t count = pick->repeats || most < total ? most : total;
    if (!has_rows && count > REPLY_SIZE_MAX / ITEM_SIZE_MIN) {
        reply_error(pick->out, "TOOBIG", "the reply would exceed 64 MiB; ask for fewer");
        return;
    }
    if (!is_one) {
        (pick->has_values ? reply_pairs : reply_array)(pick->out, count);
    }
    pick->start = buf_size(pick->out);
    pick->left = count;
}

bool pick_read_count(struct bytes text, int64_t *out_count, struct buf *error)
{
    return parse_integer(text, out_count, error) &&
           (*out_count != PICK_ONE ||
            parse_refuse(error, "value is out of range, value must between "
                                "-9223372036854775807 and 9223372036854775807"));
}

bool pick_read_options(const struct request *request,
                       const char *word,
                       int64_t *out_count,
                       struct buf *error)
{
    const bool has_values = request->arg_count > 2;
    *out_count = PICK_ONE;
    if (request->arg_count > 1 && !pick_read_count(request->args[1], out_count, error)) {
        return false;
    }
    if (request->arg_count > 3 || (has_values && !bytes_equal_word(request->args[2], word))) {
        return parse_syntax_error(error);
    }
    return !has_values || (*out_count >= -(INT64_MAX / 2) && *out_count <= INT64_MAX / 2) ||
           parse_refuse(error, "value is out of range");
}

void pick_reply(
    struct fields *fields, uint64_t seed, int64_t wanted, bool has_values, struct buf *reply)
{
    const struct pick_source source = {.machine = fields->machine,
                                       .total = fields_count(fields),
                                       .noun = fields->type == &type_hash ? "fields" : "members",
                                       .append = append_field,
                                       .context = fields};
    if (!fields->has_rows) {
        pick_by_rank(&source, seed, wanted, has_values, reply);
        return;
    }
    struct pick pick = {.out = reply, .has_values = has_values};
    begin_reply(&source, true, wanted, &pick);
    if (pick.left > 0) {
        pick_from_rows(fields, seed, &pick);
    }
}

void pick_by_rank(const struct pick_source *source,
                  uint64_t seed,
                  int64_t wanted,
                  bool has_values,
                  struct buf *reply)
{
    struct pick pick = {.out = reply, .has_values = has_values};
    begin_reply(source, false, wanted, &pick);
    if (pick.left > 0) {
        pick_from_ranks(source, seed, &pick);
    }
}
