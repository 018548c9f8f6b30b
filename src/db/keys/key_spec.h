/* Where the keys of a command line are. Routing, the slot check, access control and libquorate all
 * go by it, so a command must touch no key that its spec does not find.
 *
 * libquorate compiles key_spec.c, so it may neither allocate nor end the process.
 */
#ifndef Q_DB_KEYS_KEY_SPEC_H
#define Q_DB_KEYS_KEY_SPEC_H

#include "base/bytes.h"

/* Keys whose positions depend on the arguments. A malformed line has none of them. */
enum key_search {
    KEY_SEARCH_NONE,
    KEY_SEARCH_COUNTED,  /* A count at `count_at`, and then so many keys. */
    KEY_SEARCH_PAIRS,    /* MSETEX: the same, with a value behind each key. */
    KEY_SEARCH_STREAMS,  /* XREAD: the first half of the words after STREAMS. */
    KEY_SEARCH_STORE,    /* SORT: the word after the last STORE. */
    KEY_SEARCH_GEO_STORE /* GEORADIUS: the same or after STOREDIST, from position `count_at` on. */
};

/* The name of the command is at position 0. All 0 without keys. */
struct key_spec {
    int first; /* Of the keys at fixed positions; 0 = there are none. */
    int last;  /* Negative from the end. */
    int step;
    enum key_search search;
    int count_at;
};

/* The words after the name, in whatever form their owner keeps them. */
struct key_words {
    const void *list;
    size_t count;
    struct bytes (*at)(const void *list, size_t index);
};

/* Indices into the words after the name: from, from + step ... below end. */
struct key_range {
    size_t from;
    size_t end;
    size_t step;
};

#define KEY_RANGE_COUNT 2

/* The fixed keys, and then those that were searched for. Either may be empty. */
struct key_ranges {
    struct key_range ranges[KEY_RANGE_COUNT];
};

struct key_ranges key_spec_locate(const struct key_spec *spec, const struct key_words *words);

typedef bool (*key_visit_fn)(void *context, struct bytes key);
/* Visits the keys among `args`, which are the words after the name, until `visit` returns false.
 * Returns whether it never did. */
bool key_spec_each(const struct key_spec *spec,
                   const struct bytes *args,
                   size_t arg_count,
                   key_visit_fn visit,
                   void *context);

/* Whether a line of that command can name a key. */
static inline bool key_spec_has_keys(const struct key_spec *spec)
{
    return spec->first > 0 || spec->search != KEY_SEARCH_NONE;
}

/* Whether it can name more than one. */
static inline bool key_spec_has_many(const struct key_spec *spec)
{
    return spec->last != spec->first || spec->search != KEY_SEARCH_NONE;
}

#endif
