/* Locates the keys in a command line. Routing, the slot check, access control and libquorate all
 * rely on it, so a command must touch no key that its spec does not find.
 *
 * libquorate compiles key_spec.c, so it may neither allocate nor end the process.
 */
#ifndef Q_DB_KEYS_KEY_SPEC_H
#define Q_DB_KEYS_KEY_SPEC_H

#include "base/bytes.h"

/* How to find keys whose positions depend on the arguments. In a malformed line none are found. */
enum key_search {
    KEY_SEARCH_NONE,
    KEY_SEARCH_COUNTED,  /* A count at `count_at`, followed by that many keys. */
    KEY_SEARCH_PAIRS,    /* MSETEX: a count at `count_at`, then that many key-value pairs. */
    KEY_SEARCH_STREAMS,  /* XREAD: the first half of the words after STREAMS. */
    KEY_SEARCH_STORE,    /* SORT: the word after the last STORE. */
    KEY_SEARCH_GEO_STORE /* GEORADIUS: after the last STORE or STOREDIST from `count_at` on. */
};

/* Positions count the command's name as 0. All fields are 0 for a command without keys. */
struct key_spec {
    int first; /* The first key at a fixed position; 0 = there is none. */
    int last;  /* The last one; negative counts from the end. */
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
/* Visits the keys among `args`, which are the words after the name. Stops and returns false as soon
 * as `visit` returns false. */
bool key_spec_each(const struct key_spec *spec,
                   const struct bytes *args,
                   size_t arg_count,
                   key_visit_fn visit,
                   void *context);

/* Whether a command with this spec can name a key. */
static inline bool key_spec_has_keys(const struct key_spec *spec)
{
    return spec->first > 0 || spec->search != KEY_SEARCH_NONE;
}

/* Whether a command with this spec can name more than one key. */
static inline bool key_spec_has_many(const struct key_spec *spec)
{
    return spec->last != spec->first || spec->search != KEY_SEARCH_NONE;
}

#endif
