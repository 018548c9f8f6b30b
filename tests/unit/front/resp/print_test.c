/* front/resp/print: each value in both protocols, and nothing a client could mistake for two
 * replies. */
#include "db/reply.h"
#include "front/resp/print.h"
#include "harness/test.h"

#include <string.h>

static bool took(struct buf *out, const char *text)
{
    const bool same = bytes_equal(buf_bytes(out), bytes_of_text(text));
    buf_deinit(out);
    return same;
}

TEST(values_differ_between_the_protocols_where_they_should)
{
    struct buf out = {0};
    resp_print_nil(&out, RESP2);
    resp_print_nil(&out, RESP3);
    resp_print_nil_array(&out, RESP2);
    resp_print_nil_array(&out, RESP3);
    EXPECT(took(&out, "$-1\r\n_\r\n*-1\r\n_\r\n"));
    resp_print_map(&out, RESP2, 2);
    resp_print_map(&out, RESP3, 2);
    resp_print_set(&out, RESP2, 2);
    resp_print_set(&out, RESP3, 2);
    EXPECT(took(&out, "*4\r\n%2\r\n*2\r\n~2\r\n"));
    resp_print_boolean(&out, RESP2, true);
    resp_print_boolean(&out, RESP3, true);
    resp_print_boolean(&out, RESP2, false);
    resp_print_boolean(&out, RESP3, false);
    EXPECT(took(&out, ":1\r\n#t\r\n:0\r\n#f\r\n"));
}

TEST(plain_values_are_exact)
{
    struct buf out = {0};
    resp_print_integer(&out, INT64_MIN);
    resp_print_bulk(&out, bytes_of("\r\n", 2));
    resp_print_bulk(&out, bytes_of(NULL, 0));
    resp_print_array(&out, 0);
    EXPECT(took(&out, ":-9223372036854775808\r\n$2\r\n\r\n\r\n$0\r\n\r\n*0\r\n"));
}

TEST(a_line_end_in_a_text_cannot_begin_another_reply)
{
    struct buf out = {0};
    resp_print_error(&out, bytes_of_text("ERR a\r\n+OK"));
    resp_print_status(&out, bytes_of_text("b\n"));
    resp_print_error_format(&out, "WRONGTYPE", "%s %d", "x\ry", 3);
    EXPECT(took(&out, "-ERR a\\r\\n+OK\r\n+b\\n\r\n-WRONGTYPE x\\ry 3\r\n"));
}

TEST(a_nested_reply_is_printed_whole)
{
    struct buf reply = {0};
    reply_array(&reply, 2);
    reply_array(&reply, 1);
    reply_integer(&reply, 5);
    reply_nil(&reply);
    struct buf out = {0};
    resp_print_reply(&out, RESP3, NULL, buf_bytes(&reply));
    EXPECT(took(&out, "*2\r\n*1\r\n:5\r\n_\r\n"));
    buf_deinit(&reply);
}

static void write_counted(struct buf *reply, enum reply_kind kind, int64_t count)
{
    reply_write(reply, (struct reply_item){.kind = kind, .integer = count});
}

TEST(typed_replies_take_the_form_of_each_protocol)
{
    struct buf reply = {0};
    write_counted(&reply, REPLY_MAP, 2);
    write_counted(&reply, REPLY_INTEGER, 1);
    write_counted(&reply, REPLY_PAIRS, 2);
    for (int i = 0; i < 2; i++) {
        reply_bulk(&reply, bytes_of_text("m"));
        reply_write(&reply,
                    (struct reply_item){.kind = REPLY_DOUBLE, .bytes = bytes_of_text("1.5")});
    }
    reply_integer(&reply, 2);
    write_counted(&reply, REPLY_SET, 1);
    write_counted(&reply, REPLY_NIL_ARRAY, 0);
    struct buf out = {0};
    resp_print_reply(&out, RESP2, NULL, buf_bytes(&reply));
    EXPECT(took(
        &out,
        "*4\r\n:1\r\n*4\r\n$1\r\nm\r\n$3\r\n1.5\r\n$1\r\nm\r\n$3\r\n1.5\r\n:2\r\n*1\r\n*-1\r\n"));
    resp_print_reply(&out, RESP3, NULL, buf_bytes(&reply));
    EXPECT(took(
        &out,
        "%2\r\n:1\r\n*2\r\n*2\r\n$1\r\nm\r\n,1.5\r\n*2\r\n$1\r\nm\r\n,1.5\r\n:2\r\n~1\r\n_\r\n"));
    for (size_t size = 0; size < buf_size(&reply); size++) {
        resp_print_reply(&out, RESP3, NULL, bytes_of(buf_bytes(&reply).data, size));
        EXPECT(took(&out, "-ERR internal error: malformed reply\r\n"));
    }
    buf_deinit(&reply);
}

TEST(entries_are_a_map_in_resp3_and_arrays_of_two_in_resp2)
{
    struct buf reply = {0};
    reply_entries(&reply, 2);
    reply_entry(&reply);
    reply_verbatim(&reply, bytes_of_text("txt:a"));
    reply_array(&reply, 1);
    reply_boolean(&reply, true);
    reply_entry(&reply);
    reply_write(&reply, (struct reply_item){.kind = REPLY_BIG_NUMBER, .bytes = bytes_of_text("7")});
    reply_nil_array(&reply);
    struct buf out = {0};
    resp_print_reply(&out, RESP2, NULL, buf_bytes(&reply));
    EXPECT(took(&out, "*2\r\n*2\r\n$1\r\na\r\n*1\r\n:1\r\n*2\r\n$1\r\n7\r\n*-1\r\n"));
    resp_print_reply(&out, RESP3, NULL, buf_bytes(&reply));
    EXPECT(took(&out, "%2\r\n=5\r\ntxt:a\r\n*1\r\n#t\r\n(7\r\n_\r\n"));
    buf_deinit(&reply);
}

/* Whatever a peer sends, the client gets one reply: neither half of one nor one and a half. */
TEST(a_malformed_reply_becomes_one_error)
{
    struct buf reply = {0};
    struct buf out = {0};
    reply_array(&reply, 2);
    reply_integer(&reply, 5);
    const char *error = "-ERR internal error: malformed reply\r\n";
    resp_print_reply(&out, RESP2, NULL, buf_bytes(&reply));
    EXPECT(took(&out, error));
    reply_integer(&reply, 6);
    reply_integer(&reply, 7);
    resp_print_reply(&out, RESP2, NULL, buf_bytes(&reply));
    EXPECT(took(&out, error));
    resp_print_reply(&out, RESP2, NULL, bytes_of(NULL, 0));
    EXPECT(took(&out, error));
    resp_print_reply(&out, RESP2, NULL, bytes_of("B\xff\xff\xff\xff", 5));
    EXPECT(took(&out, error));
    buf_deinit(&reply);
}

TEST(a_run_of_bulks_is_printed_up_to_its_count_and_never_in_part)
{
    static const char TEXT[] = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFG";
    struct buf reply = {0};
    struct buf expected = {0};
    struct buf out = {0};
    const char *error = "-ERR internal error: malformed reply\r\n";
    reply_array(&reply, sizeof TEXT);
    buf_append_format(&expected, "*%zu\r\n", sizeof TEXT);
    for (size_t size = 0; size < sizeof TEXT; size++) {
        reply_bulk(&reply, bytes_of(TEXT, size));
        buf_append_format(&expected, "$%zu\r\n%.*s\r\n", size, (int)size, TEXT);
    }
    buf_append_uint(&expected, 0, 1);
    const size_t whole = buf_size(&reply);
    reply_bulk(&reply, bytes_of_text("too many"));
    for (size_t size = 0; size <= buf_size(&reply); size++) {
        resp_print_reply(&out, RESP2, NULL, bytes_of(reply.data, size));
        EXPECT(took(&out, size == whole ? (const char *)expected.data : error));
    }
    buf_deinit(&reply);
    buf_deinit(&expected);
}
