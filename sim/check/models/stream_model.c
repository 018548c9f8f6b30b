/* The model of a stream and its consumer group `g` (value_model.h). */
#include "sim/check/models/value_model.h"

#include <inttypes.h>

#define ID "%" PRId64 "-%" PRId64
/* The entry's number, padded so that five entries fill a page. */
#define VALUE     "%0180u"
#define CONSUMERS 3
#define RELEASED  (CONSUMERS + 1) /* The owner of an entry that XNACK has released. */

static void expect_id(const struct model_entry *entry, struct model_step *step)
{
    model_expect(step, ID, entry->ms, entry->sequence);
}

static void expect_entry(const struct stream_model *stream, uint32_t at, struct model_step *step)
{
    expect_id(&stream->entries[at], step);
    if (stream->entries[at].is_deleted) {
        model_expect(step, "(nil)");
    } else {
        model_expect(step, "field," VALUE, at);
    }
}

static uint32_t length_of(const struct stream_model *stream)
{
    uint32_t length = 0;
    for (uint32_t i = 0; i < stream->count; i++) {
        length += !stream->entries[i].is_deleted;
    }
    return length;
}

static uint8_t draw_consumer(struct prng *prng)
{
    return (uint8_t)prng_between(prng, 1, CONSUMERS);
}

/* ---- entries ---- */

static void add_entry(struct value_model *model, struct model_step *step)
{
    buf_append_format(&step->command, "XADD %s * field " VALUE, model->key, model->stream.count++);
    step->expectation = EXPECT_NEW_ID;
}

bool stream_model_take_id(struct stream_model *stream, struct bytes reply)
{
    struct model_entry *entry = &stream->entries[stream->count - 1];
    const struct model_entry before = stream->count > 1 ? entry[-1] : (struct model_entry){0};
    const uint8_t *dash = memchr(reply.data, '-', reply.size);
    if (dash == NULL) {
        return false;
    }
    const size_t ms_size = (size_t)(dash - reply.data);
    return bytes_to_int64(bytes_of(reply.data, ms_size), &entry->ms) &&
           bytes_to_int64(bytes_of(dash + 1, reply.size - ms_size - 1), &entry->sequence) &&
           (entry->ms > before.ms || (entry->ms == before.ms && entry->sequence > before.sequence));
}

enum policy { POLICY_NONE, POLICY_KEEPREF, POLICY_DELREF, POLICY_ACKED };

static const char *const POLICY_WORDS[] = {"", " KEEPREF", " DELREF", " ACKED"};

static enum policy draw_policy(struct prng *prng)
{
    return (enum policy)prng_between(prng, POLICY_NONE, POLICY_ACKED);
}

/* Deletes an entry if the policy allows it. Returns what XDELEX replies for that entry. */
static int delete_by(struct stream_model *stream, uint32_t at, enum policy policy)
{
    struct model_entry *entry = &stream->entries[at];
    if (policy == POLICY_ACKED && (at >= stream->read || entry->owner != 0)) {
        return 2;
    }
    const bool was_deleted = entry->is_deleted;
    entry->is_deleted = true;
    entry->owner = policy == POLICY_DELREF ? 0 : entry->owner;
    return was_deleted ? -1 : 1;
}

static void delete_entry(struct value_model *model, struct prng *prng, struct model_step *step)
{
    const uint32_t at = (uint32_t)prng_below(prng, model->stream.count);
    struct model_entry *entry = &model->stream.entries[at];
    const enum policy policy = draw_policy(prng);
    if (policy == POLICY_NONE) {
        buf_append_format(&step->command, "XDEL %s", model->key);
        model_expect(step, "%d", delete_by(&model->stream, at, policy) == 1);
    } else if (prng_chance(prng, 1, 2)) {
        buf_append_format(&step->command, "XDELEX %s%s IDS 1", model->key, POLICY_WORDS[policy]);
        model_expect(step, "%d", delete_by(&model->stream, at, policy));
    } else {
        buf_append_format(&step->command, "XACKDEL %s g%s IDS 1", model->key, POLICY_WORDS[policy]);
        model_expect(step, "%d", entry->owner != 0 ? 1 : -1);
        entry->is_deleted |= entry->owner != 0;
        entry->owner = 0;
    }
    buf_append_format(&step->command, " " ID, entry->ms, entry->sequence);
}

static void trim_entries(struct value_model *model, struct prng *prng, struct model_step *step)
{
    struct stream_model *stream = &model->stream;
    const uint32_t length = length_of(stream);
    const uint32_t count = (uint32_t)prng_below(prng, length / 3 + 1);
    const enum policy policy = draw_policy(prng);
    buf_append_format(&step->command, "XTRIM %s MAXLEN %u%s", model->key, length - count,
                      POLICY_WORDS[policy]);
    uint32_t removed = 0;
    for (uint32_t i = 0; i < stream->count && removed < count; i++) {
        removed += !stream->entries[i].is_deleted && delete_by(stream, i, policy) == 1;
    }
    model_expect(step, "%u", removed);
}

void stream_model_read_all(const struct value_model *model, struct model_step *step)
{
    buf_append_format(&step->command, "XRANGE %s - +", model->key);
    for (uint32_t i = 0; i < model->stream.count; i++) {
        if (!model->stream.entries[i].is_deleted) {
            expect_entry(&model->stream, i, step);
        }
    }
}

/* ---- the group ---- */

/* The entry that was released first, among those that still exist; NULL = none. */
static struct model_entry *first_released(struct stream_model *stream)
{
    struct model_entry *first = NULL;
    for (struct model_entry *entry = stream->entries; entry < stream->entries + stream->count;
         entry++) {
        if (entry->owner == RELEASED && !entry->is_deleted &&
            (first == NULL || entry->release < first->release)) {
            first = entry;
        }
    }
    return first;
}

/* With CLAIM, only released entries are idle for long enough. */
static void deliver_new(struct value_model *model, struct prng *prng, struct model_step *step)
{
    struct stream_model *stream = &model->stream;
    const uint8_t consumer = draw_consumer(prng);
    const uint32_t count = (uint32_t)prng_between(prng, 1, 6);
    const bool claims = prng_chance(prng, 1, 2);
    buf_append_format(&step->command, "XREADGROUP GROUP g c%u COUNT %u%s STREAMS %s >", consumer,
                      count, claims ? " CLAIM 99999999999" : "", model->key);
    uint32_t found = 0;
    for (struct model_entry *entry = first_released(stream);
         claims && entry != NULL && found < count; entry = first_released(stream)) {
        if (found++ == 0) {
            model_expect(step, "%s", model->key);
        }
        entry->owner = consumer;
        expect_entry(stream, (uint32_t)(entry - stream->entries), step);
        model_expect(step, "#,#");
    }
    for (; stream->delivered < stream->count && found < count; stream->delivered++) {
        if (stream->entries[stream->delivered].is_deleted) {
            continue;
        }
        if (found++ == 0) {
            model_expect(step, "%s", model->key);
        }
        stream->entries[stream->delivered].owner = consumer;
        stream->read = stream->delivered + 1;
        expect_entry(stream, stream->delivered, step);
        if (claims) {
            model_expect(step, "0,0");
        }
    }
    if (found == 0) {
        model_expect(step, "(nil)");
    }
}

static void deliver_pending(const struct value_model *model,
                            struct prng *prng,
                            struct model_step *step)
{
    const uint8_t consumer = draw_consumer(prng);
    buf_append_format(&step->command, "XREADGROUP GROUP g c%u COUNT 4 STREAMS %s 0", consumer,
                      model->key);
    model_expect(step, "%s", model->key);
    for (uint32_t i = 0, left = 4; i < model->stream.count && left > 0; i++) {
        if (model->stream.entries[i].owner == consumer) {
            expect_entry(&model->stream, i, step);
            left--;
        }
    }
}

static void acknowledge_or_release(struct value_model *model,
                                   struct prng *prng,
                                   struct model_step *step)
{
    uint32_t count = 0;
    const uint32_t id_count = (uint32_t)prng_between(prng, 1, 4);
    const bool releases = prng_chance(prng, 1, 2);
    if (releases) {
        buf_append_format(&step->command, "XNACK %s g FAIL IDS %u", model->key, id_count);
    } else {
        buf_append_format(&step->command, "XACK %s g", model->key);
    }
    for (uint32_t i = 0; i < id_count; i++) {
        struct model_entry *entry = &model->stream.entries[prng_below(prng, model->stream.count)];
        buf_append_format(&step->command, " " ID, entry->ms, entry->sequence);
        count += entry->owner != 0;
        entry->owner = releases && entry->owner != 0 ? RELEASED : 0;
        entry->release = model->stream.releases++;
    }
    model_expect(step, "%u", count);
}

/* Claiming a deleted entry removes it from the pending ones. */
static void claim(struct value_model *model, struct prng *prng, struct model_step *step)
{
    struct model_entry *entry = &model->stream.entries[prng_below(prng, model->stream.count)];
    const uint8_t consumer = draw_consumer(prng);
    buf_append_format(&step->command, "XCLAIM %s g c%u 0 " ID " JUSTID", model->key, consumer,
                      entry->ms, entry->sequence);
    entry->owner = entry->owner != 0 && !entry->is_deleted ? consumer : 0;
    if (entry->owner != 0) {
        expect_id(entry, step);
    }
}

static void count_pending(const struct value_model *model, struct model_step *step)
{
    uint32_t counts[RELEASED + 1] = {0};
    const struct model_entry *first = NULL;
    const struct model_entry *last = NULL;
    for (uint32_t i = 0; i < model->stream.count; i++) {
        const struct model_entry *entry = &model->stream.entries[i];
        counts[entry->owner]++;
        last = entry->owner != 0 ? entry : last;
        first = first == NULL ? last : first;
    }
    buf_append_format(&step->command, "XPENDING %s g", model->key);
    model_expect(step, "%u", model->stream.count - counts[0]);
    if (first == NULL || last == NULL) {
        model_expect(step, "(nil),(nil),(nil)");
        return;
    }
    expect_id(first, step);
    expect_id(last, step);
    for (uint32_t consumer = 1; consumer <= CONSUMERS; consumer++) {
        if (counts[consumer] > 0) {
            model_expect(step, "c%u,%u", consumer, counts[consumer]);
        }
    }
}

void stream_model_draw(struct value_model *model, struct prng *prng, struct model_step *step)
{
    step->writes = true;
    if (!model->exists) {
        buf_append_format(&step->command, "XGROUP CREATE %s g 0 MKSTREAM", model->key);
        model_expect(step, "OK");
        model->exists = true;
        return;
    }
    const bool is_full = model->stream.count == MODEL_ENTRIES_MAX;
    switch (model->stream.count == 0 ? UINT64_MAX : prng_below(prng, is_full ? 10 : 22)) {
    case 0:
    case 1:
        step->writes = false;
        count_pending(model, step);
        break;
    case 2: delete_entry(model, prng, step); break;
    case 3: trim_entries(model, prng, step); break;
    case 4: deliver_pending(model, prng, step); break;
    case 5: acknowledge_or_release(model, prng, step); break;
    case 6: claim(model, prng, step); break;
    case 7:
    case 8:
    case 9: deliver_new(model, prng, step); break;
    default: add_entry(model, step);
    }
}
