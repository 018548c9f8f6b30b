#include "core/leaderless/crdt/late_delta.h"

static bool has_same_name(const struct crdt_entry *a, const struct crdt_entry *b)
{
    const bool is_by_origin = a->kind == CRDT_ENTRY_COUNTER || a->kind == CRDT_ENTRY_HISTORY;
    return a->kind == b->kind && bytes_equal(a->name, b->name) &&
           (!is_by_origin || a->dot.origin == b->dot.origin) &&
           (a->kind == CRDT_ENTRY_TEXT || dot_compare(a->born, b->born) == 0) &&
           a->spares_siblings == b->spares_siblings;
}

bool late_delta_write(struct dot dot,
                      const struct crdt *held,
                      const struct crdt *merged,
                      struct writer *w)
{
    crdt_write_head(w, dot);
    const size_t head_size = writer_size(w);
    struct reader olds = reader_of(held->bytes);
    struct reader news = reader_of(merged->bytes);
    struct crdt_entry old;
    struct crdt_entry entry;
    bool has_old = crdt_next(&olds, &old);
    while (crdt_next(&news, &entry)) {
        const bool is_held = has_old && has_same_name(&old, &entry);
        const bool is_new = !is_held || dot_compare(old.dot, entry.dot) != 0;
        if (is_new || old.is_gone != entry.is_gone || old.replaced != entry.replaced) {
            entry.adopted = dot;
            crdt_write(w, &entry);
        }
        has_old = is_held ? crdt_next(&olds, &old) : has_old;
    }
    return writer_size(w) > head_size;
}
