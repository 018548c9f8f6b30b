/* What all types share, and the models of bitmaps and HyperLogLogs. */
#include "sim/check/models/value_model.h"

#include "base/check.h"
#include "base/limits.h"

#include <stdarg.h>
#include <stdio.h>

#define BITS 64
/* The bits span 32 KiB, and a string of more than 16 KiB is stored in chunks. */
#define BIT_STRIDE      4093U
#define WIDE_BIT_STRIDE (UINT32_MAX / (BITS - 1))
/* A sketch turns dense at about 1,700 elements. */
#define ELEMENTS_MAX 2500
#define ELEMENTS_ADD 200

void model_step_deinit(struct model_step *step)
{
    buf_deinit(&step->command);
    buf_deinit(&step->expected);
}

static void clear_step(struct model_step *step)
{
    buf_clear(&step->command);
    buf_clear(&step->expected);
    step->expectation = EXPECT_TEXT;
    step->row_size = 0;
    step->writes = false;
}

void model_expect(struct model_step *step, const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    Q_CHECK(size > 0 && (size_t)size < sizeof text);
    buf_append_text(&step->expected, buf_size(&step->expected) > 0 ? "," : "");
    buf_append_text(&step->expected, text);
}

void model_expect_range(struct model_step *step, int64_t min, int64_t max)
{
    step->expectation = EXPECT_RANGE;
    step->min = min;
    step->max = max;
}

/* ---- bitmaps ---- */

static uint32_t bit_offset(const struct value_model *model, uint32_t i)
{
    return i * (model->is_wide ? WIDE_BIT_STRIDE : BIT_STRIDE);
}

static void read_bits(const struct value_model *model, struct model_step *step)
{
    buf_append_format(&step->command, "BITFIELD_RO %s", model->key);
    for (uint32_t i = 0; i < BITS; i++) {
        buf_append_format(&step->command, " GET u1 %u", bit_offset(model, i));
        model_expect(step, "%u", (unsigned)(model->bits >> i & 1));
    }
}

static void set_bit(struct value_model *model, struct prng *prng, struct model_step *step)
{
    if (!model->exists) {
        model->is_wide = prng_chance(prng, 1, 2);
    }
    const uint32_t i = (uint32_t)prng_below(prng, BITS);
    const bool is_set = prng_chance(prng, 3, 4);
    const uint32_t size = bit_offset(model, i) / 8 + 1;
    buf_append_format(&step->command, "SETBIT %s %u %d", model->key, bit_offset(model, i), is_set);
    model_expect(step, "%u", (unsigned)(model->bits >> i & 1));
    step->writes = true;
    model->bits = (model->bits & ~(UINT64_C(1) << i)) | (uint64_t)is_set << i;
    model->size = size > model->size ? size : model->size;
    model->exists = true;
}

/* Combines the bitmap with itself, in place. */
static void combine_bits(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const bool clears = prng_chance(prng, 1, 8);
    const char *keeping = prng_chance(prng, 1, 2) ? "AND" : "OR";
    buf_append_format(&step->command, "BITOP %s %s %s %s", clears ? "XOR" : keeping, model->key,
                      model->key, model->key);
    model_expect(step, "%u", model->size);
    step->writes = true;
    /* Up to this size the result is one row, with all its zeros. */
    step->row_size = model->size <= VALUE_SIZE_MAX ? model->size : 0;
    model->bits = clears ? 0 : model->bits;
}

static void draw_bitmap(struct value_model *model, struct prng *prng, struct model_step *step)
{
    switch (prng_below(prng, 8)) {
    case 0:
        buf_append_format(&step->command, "BITCOUNT %s", model->key);
        model_expect(step, "%d", __builtin_popcountll(model->bits));
        break;
    case 1:
        buf_append_format(&step->command, "BITPOS %s 1", model->key);
        model_expect(step, "%lld",
                     model->bits == 0 ? -1LL
                                      : bit_offset(model, (uint32_t)__builtin_ctzll(model->bits)));
        break;
    case 2:
        buf_append_format(&step->command, "STRLEN %s", model->key);
        model_expect(step, "%u", model->size);
        break;
    case 3: (model->is_wide ? combine_bits : set_bit)(model, prng, step); break;
    default: set_bit(model, prng, step);
    }
}

/* ---- HyperLogLogs ---- */

/* The standard error is 0.81 %. */
static void count_elements(const struct value_model *model, struct model_step *step)
{
    const int64_t error = model->elements == 0 ? 0 : model->elements / 32 + 1;
    buf_append_format(&step->command, "PFCOUNT %s", model->key);
    model_expect_range(step, model->elements - error, model->elements + error);
}

/* Adding elements that the HyperLogLog already has must not change it. */
static void add_elements(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint32_t had = model->elements;
    const bool are_new = had == 0 || (had < ELEMENTS_MAX && prng_chance(prng, 1, 2));
    const uint32_t first = are_new ? had : (uint32_t)prng_below(prng, had);
    const uint32_t wanted = first + (uint32_t)prng_between(prng, 1, ELEMENTS_ADD);
    const uint32_t end = are_new || wanted < had ? wanted : had;
    buf_append_format(&step->command, "PFADD %s", model->key);
    for (uint32_t i = first; i < end; i++) {
        buf_append_format(&step->command, " %u", i);
    }
    model_expect_range(step, 0, are_new);
    step->writes = true;
    model->elements = are_new ? end : had;
    model->exists = true;
}

/* ---- any type ---- */

void value_model_init(struct value_model *model, enum model_type type, const char *tag)
{
    *model = (struct value_model){.type = type};
    (void)snprintf(model->key, sizeof model->key, "{%s}a", tag);
}

static void delete_key(struct value_model *model, struct model_step *step)
{
    struct value_model empty = {.type = model->type};
    buf_append_format(&step->command, "DEL %s", model->key);
    model_expect_range(step, model->exists, model->exists || model->hash.brief != 0);
    step->writes = true;
    memcpy(empty.key, model->key, sizeof empty.key);
    *model = empty;
}

static void change_key(struct value_model *model, bool copies, struct model_step *step)
{
    char *last = &model->key[strlen(model->key) - 1];
    buf_append_format(&step->command, "%s %s", copies ? "COPY" : "RENAME", model->key);
    *last = *last == 'a' ? 'b' : 'a';
    buf_append_format(&step->command, " %s%s", model->key, copies ? " REPLACE" : "");
    model_expect(step, "%s", copies ? "1" : "OK");
    step->writes = true;
}

/* Uses a script, because the client cannot keep a DUMP payload. */
static void dump_and_restore(struct value_model *model, struct model_step *step)
{
    char *last = &model->key[strlen(model->key) - 1];
    buf_append_format(&step->command,
                      "EVAL return(redis.call('restore',KEYS[2],0,redis.call('dump',KEYS[1]),"
                      "'replace')) 2 %s",
                      model->key);
    *last = *last == 'a' ? 'b' : 'a';
    buf_append_format(&step->command, " %s", model->key);
    model_expect(step, "OK");
    step->writes = true;
}

/* Sets two short-lived keys with MSETEX. If the modelled key exists, it is one of the two, and NX
 * must prevent the write. */
static void set_neighbors(const struct value_model *model, struct model_step *step)
{
    buf_append_format(&step->command, "MSETEX 2 %s-brief 1 %s%s 2 PX 200%s", model->key, model->key,
                      model->exists ? "" : "-other", model->exists ? " NX" : "");
    model_expect(step, "%d", !model->exists);
    step->writes = true;
}

void value_model_draw(struct value_model *model, struct prng *prng, struct model_step *out_step)
{
    const uint64_t kind = prng_below(prng, 128);
    clear_step(out_step);
    if (kind == 0) {
        delete_key(model, out_step);
    } else if (kind <= 6 && model->exists) {
        change_key(model, kind % 2 == 0, out_step);
    } else if (kind <= 8 && model->exists && !model->is_wide) {
        dump_and_restore(model, out_step);
    } else if (kind == 9) {
        set_neighbors(model, out_step);
    } else if (kind <= 16) {
        value_model_read_all(model, out_step);
    } else if (model->type == MODEL_SORTED_SET) {
        sorted_set_model_draw(model, prng, out_step);
    } else if (model->type == MODEL_STREAM) {
        stream_model_draw(model, prng, out_step);
    } else if (model->type == MODEL_HASH) {
        hash_model_draw(model, prng, out_step);
    } else if (model->type == MODEL_GEO) {
        geo_model_draw(model, prng, out_step);
    } else if (model->type == MODEL_BITMAP) {
        draw_bitmap(model, prng, out_step);
    } else if (kind <= 64) {
        count_elements(model, out_step);
    } else {
        add_elements(model, prng, out_step);
    }
}

void value_model_read_all(const struct value_model *model, struct model_step *out_step)
{
    clear_step(out_step);
    switch (model->type) {
    case MODEL_SORTED_SET: sorted_set_model_read_all(model, out_step); break;
    case MODEL_STREAM: stream_model_read_all(model, out_step); break;
    case MODEL_HASH: hash_model_read_all(model, out_step); break;
    case MODEL_GEO: geo_model_read_all(model, out_step); break;
    case MODEL_BITMAP: read_bits(model, out_step); break;
    case MODEL_HYPERLOGLOG: count_elements(model, out_step); break;
    }
}

static bool matches(struct bytes reply, struct bytes expected)
{
    size_t at = 0;
    for (size_t i = 0; i < expected.size; i++) {
        if (expected.data[i] != '#' && (at == reply.size || reply.data[at++] != expected.data[i])) {
            return false;
        }
        while (expected.data[i] == '#' && at < reply.size && reply.data[at] >= '0' &&
               reply.data[at] <= '9') {
            at++;
        }
    }
    return at == reply.size;
}

bool value_model_accepts(struct value_model *model,
                         const struct model_step *step,
                         struct bytes reply)
{
    int64_t number = 0;
    switch (step->expectation) {
    case EXPECT_RANGE:
        return bytes_to_int64(reply, &number) && number >= step->min && number <= step->max;
    case EXPECT_NEW_ID: return stream_model_take_id(&model->stream, reply);
    case EXPECT_TEXT: break;
    }
    return matches(reply, buf_bytes(&step->expected));
}
