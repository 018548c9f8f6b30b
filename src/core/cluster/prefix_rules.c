#include "core/cluster/prefix_rules.h"

#include "core/cluster/slot.h"

static bool is_valid(struct bytes prefix)
{
    bool is_fine = prefix.size > 0 && prefix.size <= PREFIX_SIZE_MAX;
    for (size_t i = 0; is_fine && i < prefix.size; i++) {
        is_fine = prefix.data[i] >= ' ' && prefix.data[i] <= '~' && prefix.data[i] != '{';
    }
    return is_fine;
}

bool prefix_rules_add(struct prefix_rules *rules, struct bytes prefix)
{
    if (!is_valid(prefix)) {
        return false;
    }
    if (prefix_rules_match(rules, prefix).size > 0) {
        return true;
    }
    /* The prefix takes the place of the bytes [from, to). */
    size_t from = 0;
    size_t to = 0;
    struct bytes other;
    for (size_t at = 0; prefix_rules_next(rules, &at, &other);) {
        from = bytes_compare(other, prefix) < 0 ? at : from;
        to = from == at || bytes_has_prefix(other, prefix) ? at : to;
    }
    struct prefix_rules next = {0};
    struct writer w = writer_of(next.bytes, sizeof next.bytes);
    write_bytes(&w, bytes_of(rules->bytes, from));
    write_u8(&w, (uint8_t)prefix.size);
    write_bytes(&w, prefix);
    write_bytes(&w, bytes_of(rules->bytes + to, rules->size - to));
    if (w.failed) {
        return false;
    }
    next.size = (uint16_t)writer_size(&w);
    *rules = next;
    return true;
}

bool prefix_rules_next(const struct prefix_rules *rules, size_t *at, struct bytes *out_prefix)
{
    if (rules == NULL || *at >= rules->size) {
        return false;
    }
    *out_prefix = bytes_of(rules->bytes + *at + 1, rules->bytes[*at]);
    *at += 1 + out_prefix->size;
    return true;
}

struct bytes prefix_rules_match(const struct prefix_rules *rules, struct bytes key)
{
    struct bytes prefix;
    for (size_t at = 0; prefix_rules_next(rules, &at, &prefix);) {
        if (bytes_has_prefix(key, prefix) && slot_hashed_part(key).size == key.size) {
            return prefix;
        }
    }
    return bytes_of(NULL, 0);
}

bool prefix_rules_equal(const struct prefix_rules *a, const struct prefix_rules *b)
{
    return bytes_equal(bytes_of(a->bytes, a->size), bytes_of(b->bytes, b->size));
}

void prefix_rules_write(struct writer *w, const struct prefix_rules *rules)
{
    write_u16(w, rules->size);
    write_bytes(w, bytes_of(rules->bytes, rules->size));
}

void prefix_rules_read(struct reader *r, struct prefix_rules *out_rules)
{
    const struct bytes encoded = read_bytes(r, read_u16(r));
    *out_rules = (struct prefix_rules){0};
    if (r->failed || encoded.size > PREFIX_RULES_SIZE_MAX) {
        r->failed = true;
        return;
    }
    for (struct reader list = reader_of(encoded); !r->failed && reader_left(&list) > 0;) {
        r->failed = !prefix_rules_add(out_rules, read_bytes(&list, read_u8(&list)));
    }
    r->failed = r->failed || !bytes_equal(bytes_of(out_rules->bytes, out_rules->size), encoded);
}
