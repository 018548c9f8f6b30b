/* db/keys/key_spec: the keys that each kind of spec finds in a command line. */
#include "base/os/buf.h"
#include "db/keys/key_spec.h"
#include "harness/test.h"

static bool append_key(void *out, struct bytes key)
{
    buf_append(out, key);
    return true;
}

/* `line` has the words after the name; `keys` those that are keys, without spaces. */
static bool finds(struct key_spec spec, const char *line, const char *keys)
{
    struct bytes args[16];
    size_t count = 0;
    while (*line != '\0') {
        const size_t size = strcspn(line, " ");
        args[count++] = bytes_of(line, size);
        line += size + (line[size] == ' ' ? 1 : 0);
    }
    struct buf found = {0};
    (void)key_spec_each(&spec, args, count, append_key, &found);
    const bool is_same = bytes_equal(buf_bytes(&found), bytes_of_text(keys));
    buf_deinit(&found);
    return is_same;
}

TEST(fixed_keys_are_counted_from_either_end)
{
    EXPECT(finds((struct key_spec){.first = 1, .last = -2, .step = 1}, "a b 0", "ab"));
    EXPECT(finds((struct key_spec){.first = 1, .last = -2, .step = 1}, "", ""));
    EXPECT(finds((struct key_spec){.first = 1, .last = -1, .step = 2}, "a 1 b 2", "ab"));
    EXPECT(finds((struct key_spec){.first = 2, .last = 2, .step = 1}, "CREATE", ""));
    EXPECT(finds((struct key_spec){0}, "a", ""));
}

TEST(a_count_that_does_not_fit_finds_no_keys)
{
    struct key_spec spec = {.search = KEY_SEARCH_COUNTED, .count_at = 2};
    EXPECT(finds(spec, "s 2 a b c", "ab") && finds(spec, "s 3 a b c", "abc"));
    EXPECT(finds(spec, "s 0 a", "") && finds(spec, "s", ""));
    EXPECT(finds(spec, "s 4 a b c", "") && finds(spec, "s -1 a", "") && finds(spec, "s x a", ""));
    EXPECT(finds(spec, "s 9223372036854775807 a", ""));
    spec.first = spec.last = spec.step = 1;
    EXPECT(finds(spec, "d 2 a b WEIGHTS", "dab"));
}

TEST(values_of_options_are_not_taken_for_keywords)
{
    const struct key_spec streams = {.search = KEY_SEARCH_STREAMS};
    EXPECT(finds(streams, "COUNT 1 streams a b 0 0", "ab"));
    EXPECT(finds(streams, "NOACK GROUP streams streams STREAMS a >", "a"));
    EXPECT(finds(streams, "STREAMS a b 0", "") && finds(streams, "GROUP g", ""));
    const struct key_spec sort = {.first = 1, .last = 1, .step = 1, .search = KEY_SEARCH_STORE};
    EXPECT(finds(sort, "a STORE b LIMIT 0 1 store c", "ac"));
    EXPECT(finds(sort, "store BY store GET store ALPHA", "store"));
    EXPECT(finds(sort, "a STORE store ALPHA", "astore") && finds(sort, "a STORE", "a"));
}
