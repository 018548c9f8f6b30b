/* wire/resp_reply: replies are found whole, in whatever pieces they come, and a server that lies
 * about sizes is found out without any memory. */
#include "base/err.h"
#include "base/os/heap.h"
#include "harness/test.h"
#include "wire/resp_reply.h"

#include <string.h>

/* Feeds `text` in pieces, each time from a freshly allocated buffer of just that size. */
static int scan_in_pieces(struct bytes text, size_t piece, struct resp_reply_scanner *scanner)
{
    int result = Q_EAGAIN;
    *scanner = (struct resp_reply_scanner){0};
    for (size_t given = 0; given < text.size && result == Q_EAGAIN;) {
        given = given + piece < text.size ? given + piece : text.size;
        uint8_t *copy = heap_alloc_raw(given);
        memcpy(copy, text.data, given);
        result = resp_reply_scan(scanner, bytes_of(copy, given));
        heap_free(copy);
    }
    return result;
}

/* The same in pieces of any size. */
static int scan(const char *text, struct resp_reply_scanner *out_scanner)
{
    const struct bytes bytes = bytes_of_text(text);
    const int result = scan_in_pieces(bytes, bytes.size, out_scanner);
    for (size_t piece = 1; piece < bytes.size && piece < 8; piece++) {
        struct resp_reply_scanner scanner;
        REQUIRE(scan_in_pieces(bytes, piece, &scanner) == result);
        REQUIRE(result != Q_OK || (scanner.size == out_scanner->size &&
                                   scanner.item_count == out_scanner->item_count));
    }
    return result;
}

TEST(a_reply_of_each_type_is_found_whole)
{
    static const struct {
        const char *text;
        size_t item_count;
    } replies[] = {{"+OK\r\n", 1},
                   {"+\r\n", 1},
                   {"-ERR no\r\n", 1},
                   {":-42\r\n", 1},
                   {"$5\r\na\r\nbc\r\n", 1},
                   {"$0\r\n\r\n", 1},
                   {"$-1\r\n", 1},
                   {"*-1\r\n", 1},
                   {"*0\r\n", 1},
                   {"*2\r\n*1\r\n:1\r\n*2\r\n$1\r\na\r\n*0\r\n", 6}};
    for (size_t i = 0; i < sizeof replies / sizeof replies[0]; i++) {
        struct resp_reply_scanner scanner;
        EXPECT(scan(replies[i].text, &scanner) == Q_OK);
        EXPECT(scanner.size == strlen(replies[i].text));
        EXPECT(scanner.item_count == replies[i].item_count);
    }
}

TEST(the_next_reply_is_left_alone)
{
    struct resp_reply_scanner scanner;
    EXPECT(scan_in_pieces(bytes_of_text("+OK\r\n:1\r\n"), 100, &scanner) == Q_OK);
    EXPECT(scanner.size == 5);
}

TEST(part_of_a_reply_is_no_reply)
{
    static const char text[] = "*2\r\n$3\r\nabc\r\n*1\r\n:7\r\n";
    for (size_t size = 1; size < sizeof text - 1; size++) {
        struct resp_reply_scanner scanner;
        EXPECT(scan_in_pieces(bytes_of(text, size), size, &scanner) == Q_EAGAIN);
    }
}

TEST(what_is_no_reply_is_refused)
{
    static const char *const texts[] = {"HTTP/1.1 400\r\n",
                                        "\r\n",
                                        ":\r\n",
                                        ":1x\r\n",
                                        ":1\rx",
                                        "$-2\r\n",
                                        "*-2\r\n",
                                        "$+1\r\na\r\n",
                                        "$1\r\nabc",
                                        "+OK\rx",
                                        ":99999999999999999999\r\n",
                                        "_\r\n",
                                        "%1\r\n+a\r\n:1\r\n"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct resp_reply_scanner scanner;
        EXPECT(scan(texts[i], &scanner) == Q_EPROTO);
    }
}

TEST(what_is_past_a_limit_is_refused_before_it_comes)
{
    char line[128];
    struct resp_reply_scanner scanner;
    (void)snprintf(line, sizeof line, "$%zu\r\n", RESP_REPLY_SIZE_MAX + 1);
    EXPECT(scan(line, &scanner) == Q_ETOOBIG);
    (void)snprintf(line, sizeof line, "$%zu\r\n", RESP_REPLY_SIZE_MAX);
    EXPECT(scan(line, &scanner) == Q_EAGAIN);
    EXPECT(scan("*9223372036854775807\r\n", &scanner) == Q_ETOOBIG);
    EXPECT(scan(":00000000000000000000000000000000000000", &scanner) == Q_ETOOBIG);
    char nested[4 * (RESP_DEPTH_MAX + 1) + 1] = "";
    for (size_t i = 0; i < RESP_DEPTH_MAX; i++) {
        memcpy(nested + 4 * i, "*1\r\n", 5);
    }
    EXPECT(scan(nested, &scanner) == Q_EAGAIN);
    memcpy(nested + sizeof nested - 5, "*1\r\n", 5);
    EXPECT(scan(nested, &scanner) == Q_ETOOBIG);
}
