#include "store/cache/skip_damage.h"

#include "base/err.h"
#include "base/min_max.h"

/* The search treats this many bytes of a key as one big-endian number. */
#define PREFIX_SIZE 32
/* A failing disk may take long for each failed read. Only seeks between the damage's first and last
 * key fail, about one for each two bits of precision. */
#define FAILURES_MAX 48

struct prefix {
    uint8_t bytes[PREFIX_SIZE];
};

static struct prefix prefix_of(struct bytes key)
{
    struct prefix prefix = {{0}};
    if (key.size > 0) {
        memcpy(prefix.bytes, key.data, min_u64(key.size, PREFIX_SIZE));
    }
    return prefix;
}

/* The mean, rounded down. */
static struct prefix middle_of(const struct prefix *low, const struct prefix *high)
{
    struct prefix middle;
    unsigned carry = 0;
    for (size_t i = PREFIX_SIZE; i > 0; i--) {
        const unsigned sum = low->bytes[i - 1] + high->bytes[i - 1] + carry;
        middle.bytes[i - 1] = (uint8_t)sum;
        carry = sum >> 8;
    }
    for (size_t i = 0; i < PREFIX_SIZE; i++) {
        const unsigned value = carry << 8 | middle.bytes[i];
        middle.bytes[i] = (uint8_t)(value >> 1);
        carry = value & 1;
    }
    return middle;
}

static bool can_seek(struct engine *engine, struct bytes key, struct bytes to)
{
    const struct engine_ops *ops = engine->ops;
    struct engine_iterator *iterator = ops->iterator_new(engine, NULL, key, to);
    const bool can = ops->iterator_next(iterator) || ops->iterator_error(iterator) == Q_OK;
    ops->iterator_free(iterator);
    return can;
}

void skip_damage(struct engine *engine, struct bytes from, struct bytes to, struct buf *out_key)
{
    struct prefix low = prefix_of(from);
    struct prefix high = prefix_of(to);
    if (to.size == 0) {
        memset(high.bytes, UINT8_MAX, PREFIX_SIZE);
    }
    buf_clear(out_key);
    for (size_t failures = 0; failures < FAILURES_MAX;) {
        const struct prefix middle = middle_of(&low, &high);
        const struct bytes key = bytes_of(middle.bytes, PREFIX_SIZE);
        if (memcmp(middle.bytes, low.bytes, PREFIX_SIZE) <= 0) {
            return;
        }
        if (can_seek(engine, key, to)) {
            high = middle;
            buf_clear(out_key);
            buf_append(out_key, key);
        } else {
            low = middle;
            failures++;
        }
    }
}
