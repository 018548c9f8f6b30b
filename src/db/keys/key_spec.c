#include "db/keys/key_spec.h"

#include "base/inline.h"

static const struct key_range no_keys = {.step = 1};

static bool word_is(const struct key_words *words, size_t index, const char *upper)
{
    return bytes_equal_word(words->at(words->list, index), upper);
}

static struct key_range locate_fixed(const struct key_spec *spec, size_t word_count)
{
    const int64_t count = (int64_t)word_count;
    const int64_t last = spec->last < 0 ? count + 1 + spec->last : spec->last;
    const int64_t end = last < count ? last : count;
    if (spec->first == 0 || end < spec->first) {
        return no_keys;
    }
    return (struct key_range){(size_t)spec->first - 1, (size_t)end, (size_t)spec->step};
}

static struct key_range locate_counted(const struct key_words *words, size_t from, size_t step)
{
    int64_t count = 0;
    if (from > words->count || !bytes_to_int64(words->at(words->list, from - 1), &count) ||
        count < 0 || (uint64_t)count > (words->count - from) / step) {
        return no_keys;
    }
    return (struct key_range){from, from + (size_t)count * step, step};
}

/* The values of options are skipped: a group may be called "streams". */
static struct key_range locate_streams(const struct key_words *words)
{
    for (size_t i = 0; i < words->count; i++) {
        if (word_is(words, i, "STREAMS")) {
            const size_t left = words->count - i - 1;
            return left % 2 == 0 ? (struct key_range){i + 1, i + 1 + left / 2, 1} : no_keys;
        }
        if (word_is(words, i, "GROUP")) {
            i += 2;
        } else if (word_is(words, i, "COUNT") || word_is(words, i, "BLOCK")) {
            i++;
        }
    }
    return no_keys;
}

static struct key_range locate_store(const struct key_words *words)
{
    struct key_range found = no_keys;
    for (size_t i = 1; i + 1 < words->count; i++) {
        if (word_is(words, i, "STORE")) {
            i++;
            found = (struct key_range){i, i + 1, 1};
        } else if (word_is(words, i, "LIMIT")) {
            i += 2;
        } else if (word_is(words, i, "BY") || word_is(words, i, "GET")) {
            i++;
        }
    }
    return found;
}

static struct key_range locate_geo_store(const struct key_words *words, size_t position)
{
    struct key_range found = no_keys;
    for (size_t i = position - 1; i + 1 < words->count; i++) {
        if (word_is(words, i, "STORE") || word_is(words, i, "STOREDIST")) {
            i++;
            found = (struct key_range){i, i + 1, 1};
        }
    }
    return found;
}

static struct key_range locate_searched(const struct key_spec *spec, const struct key_words *words)
{
    switch (spec->search) {
    case KEY_SEARCH_NONE: break;
    case KEY_SEARCH_COUNTED: return locate_counted(words, (size_t)spec->count_at, 1);
    case KEY_SEARCH_PAIRS: return locate_counted(words, (size_t)spec->count_at, 2);
    case KEY_SEARCH_STREAMS: return locate_streams(words);
    case KEY_SEARCH_STORE: return locate_store(words);
    case KEY_SEARCH_GEO_STORE: return locate_geo_store(words, (size_t)spec->count_at);
    }
    return no_keys;
}

struct key_ranges key_spec_locate(const struct key_spec *spec, const struct key_words *words)
{
    return (struct key_ranges){{locate_fixed(spec, words->count), locate_searched(spec, words)}};
}

static struct bytes arg_at(const void *list, size_t index)
{
    const struct bytes *args = list;
    return args[index];
}

/* Not inlined, so that key_spec_each can be. */
Q_FLATTEN Q_NOINLINE static struct key_range search_args(const struct key_spec *spec,
                                                         const struct bytes *args,
                                                         size_t arg_count)
{
    return locate_searched(spec, &(struct key_words){args, arg_count, arg_at});
}

static bool visit_range(struct key_range range,
                        const struct bytes *args,
                        key_visit_fn visit,
                        void *context)
{
    for (size_t at = range.from; at < range.end; at += range.step) {
        if (!visit(context, args[at])) {
            return false;
        }
    }
    return true;
}

Q_FLATTEN bool key_spec_each(const struct key_spec *spec,
                             const struct bytes *args,
                             size_t arg_count,
                             key_visit_fn visit,
                             void *context)
{
    if (spec->first > 0 && !key_spec_has_many(spec)) {
        return (size_t)spec->first > arg_count || visit(context, args[spec->first - 1]);
    }
    if (!visit_range(locate_fixed(spec, arg_count), args, visit, context)) {
        return false;
    }
    if (spec->search == KEY_SEARCH_NONE) {
        return true;
    }
    const struct key_words words = {args, arg_count, arg_at};
    const struct key_range searched = spec->search == KEY_SEARCH_COUNTED
                                          ? locate_counted(&words, (size_t)spec->count_at, 1)
                                          : search_args(spec, args, arg_count);
    return visit_range(searched, args, visit, context);
}
