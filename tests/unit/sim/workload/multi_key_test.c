/* sim/workload/multi_key: commands on several keys as bytes, and what an answer says of each key.
 */
#include "harness/test.h"
#include "sim/workload/multi_key.h"

#include <string.h>

static struct multi_key many_of(enum multi_key_kind kind, size_t count)
{
    struct multi_key many = {.kind = kind, .count = count};
    for (size_t i = 0; i < count; i++) {
        many.parts[i].key[0] = 'r';
        many.parts[i].key[1] = (char)('0' + i);
        if (kind == MULTI_KEY_SET) {
            many.parts[i].value[0] = 'v';
            many.parts[i].value[1] = (char)('5' + i);
        }
    }
    return many;
}

static bool is_encoded(const struct multi_key *many, const char *wanted)
{
    struct buf out = {0};
    multi_key_encode(many, "", &out);
    const bool equal = bytes_equal(buf_bytes(&out), bytes_of_text(wanted));
    buf_deinit(&out);
    return equal;
}

static struct resp_reply reply_of(enum resp_kind kind, const char *text, int64_t integer)
{
    return (struct resp_reply){.kind = kind, .text = bytes_of_text(text), .integer = integer};
}

TEST(a_command_names_all_its_keys_and_values)
{
    const struct multi_key get = many_of(MULTI_KEY_GET, 2);
    const struct multi_key set = many_of(MULTI_KEY_SET, 2);
    const struct multi_key del = many_of(MULTI_KEY_DEL, 1);
    const struct multi_key exists = many_of(MULTI_KEY_EXISTS, 1);
    EXPECT(is_encoded(&get, "*3\r\n$4\r\nMGET\r\n$2\r\nr0\r\n$2\r\nr1\r\n"));
    EXPECT(
        is_encoded(&set, "*5\r\n$4\r\nMSET\r\n$2\r\nr0\r\n$2\r\nv5\r\n$2\r\nr1\r\n$2\r\nv6\r\n"));
    EXPECT(is_encoded(&del, "*2\r\n$3\r\nDEL\r\n$2\r\nr0\r\n"));
    EXPECT(is_encoded(&exists, "*2\r\n$6\r\nEXISTS\r\n$2\r\nr0\r\n"));
    struct buf keys = {0};
    multi_key_keys(&get, &keys);
    EXPECT(bytes_equal(buf_bytes(&keys), bytes_of_text("r0 r1")));
    buf_deinit(&keys);
    EXPECT(multi_key_writes(&set) && multi_key_writes(&del) && !multi_key_writes(&get) &&
           !multi_key_writes(&exists));
}

TEST(each_key_gets_its_element)
{
    const struct multi_key get = many_of(MULTI_KEY_GET, 3);
    const struct resp_reply reply = reply_of(RESP_ARRAY, "v1.x,(nil),7", 3);
    REQUIRE(multi_key_accepts(&get, &reply));
    EXPECT(bytes_equal(multi_key_answer(&get, &reply, 0).result, bytes_of_text("v1.x")));
    EXPECT(!multi_key_answer(&get, &reply, 0).absent);
    EXPECT(multi_key_answer(&get, &reply, 1).absent &&
           multi_key_answer(&get, &reply, 1).result.size == 0);
    EXPECT(bytes_equal(multi_key_answer(&get, &reply, 2).result, bytes_of_text("7")));
    EXPECT(multi_key_answer(&get, &reply, 2).outcome == HISTORY_OK);
}

TEST(answers_with_too_few_elements_or_too_large_counts_are_refused)
{
    const struct multi_key get = many_of(MULTI_KEY_GET, 3);
    const struct multi_key del = many_of(MULTI_KEY_DEL, 2);
    const struct multi_key set = many_of(MULTI_KEY_SET, 2);
    const struct resp_reply two = reply_of(RESP_ARRAY, "a,b", 2);
    const struct resp_reply four = reply_of(RESP_ARRAY, "a,b,c,d", 4);
    const struct resp_reply all = reply_of(RESP_INTEGER, "", 2);
    const struct resp_reply more = reply_of(RESP_INTEGER, "", 3);
    const struct resp_reply less = reply_of(RESP_INTEGER, "", -1);
    EXPECT(!multi_key_accepts(&get, &two) && !multi_key_accepts(&get, &four) &&
           !multi_key_accepts(&get, &all));
    EXPECT(multi_key_accepts(&del, &all) && !multi_key_accepts(&del, &more) &&
           !multi_key_accepts(&del, &less));
    EXPECT(!multi_key_accepts(&set, &all));
}

TEST(which_of_several_keys_a_del_has_removed_is_not_known)
{
    const struct multi_key del = many_of(MULTI_KEY_DEL, 3);
    const struct resp_reply none = reply_of(RESP_INTEGER, "", 0);
    const struct resp_reply some = reply_of(RESP_INTEGER, "", 2);
    const struct resp_reply all = reply_of(RESP_INTEGER, "", 3);
    EXPECT(multi_key_answer(&del, &none, 1).outcome == HISTORY_OK);
    EXPECT(bytes_equal(multi_key_answer(&del, &none, 1).result, bytes_of_text("0")));
    EXPECT(multi_key_answer(&del, &some, 1).outcome == HISTORY_UNKNOWN);
    EXPECT(multi_key_answer(&del, &all, 1).outcome == HISTORY_OK);
    EXPECT(bytes_equal(multi_key_answer(&del, &all, 1).result, bytes_of_text("1")));
    EXPECT(multi_key_part_kind(&del) == HISTORY_DELETE);
}

TEST(only_that_nothing_exists_says_something_of_each_key)
{
    const struct multi_key exists = many_of(MULTI_KEY_EXISTS, 2);
    const struct resp_reply none = reply_of(RESP_INTEGER, "", 0);
    const struct resp_reply all = reply_of(RESP_INTEGER, "", 2);
    EXPECT(multi_key_answer(&exists, &none, 0).outcome == HISTORY_OK);
    EXPECT(multi_key_answer(&exists, &none, 0).absent);
    EXPECT(multi_key_answer(&exists, &all, 0).outcome == HISTORY_FAILED);
}
