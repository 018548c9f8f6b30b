/* cli/text/text_file and base/text/text: a text reads the same however it was saved. glibc's iconv
 * is the encoder. */
#include "base/prng.h"
#include "cli/text/text_file.h"
#include "harness/seeds.h"
#include "harness/test.h"

#include <iconv.h>
#include <unistd.h>

#define LITERAL(text) bytes_of(text, sizeof(text) - 1)

static char error[300];

static void save(char path[32], struct bytes contents)
{
    (void)snprintf(path, 32, "/tmp/quorate-text-XXXXXX");
    const int fd = mkstemp(path);
    REQUIRE(fd >= 0 && write(fd, contents.data, contents.size) == (ssize_t)contents.size);
    REQUIRE(close(fd) == 0);
}

/* With `size_max` 0 it is read as a secret. `expected` is the text, or a part of the error. */
static bool reads_as(struct bytes contents, size_t size_max, bool succeeds, const char *expected)
{
    char path[32];
    struct buf text = {0};
    save(path, contents);
    const bool is_read = size_max == 0 ? text_file_read_secret(path, &text, error, sizeof error)
                                       : text_file_read(path, size_max, &text, error, sizeof error);
    const bool matches = is_read ? bytes_equal(buf_bytes(&text), bytes_of_text(expected))
                                 : strstr(error, expected) != NULL && strstr(error, path) != NULL;
    buf_deinit(&text);
    REQUIRE(unlink(path) == 0);
    return is_read == succeeds && matches;
}

static void append_encoded(struct buf *out, const char *encoding, uint32_t point)
{
    iconv_t converter = iconv_open(encoding, "WCHAR_T");
    char *from = (char *)&point;
    char *to = (char *)buf_reserve(out, 4);
    size_t left = sizeof point;
    size_t room = 4;
    REQUIRE(iconv(converter, &from, &left, &to, &room) == 0 && iconv_close(converter) == 0);
    buf_added(out, 4 - room);
}

static uint32_t draw_character(struct prng *prng)
{
    static const uint32_t ranges[][2] = {
        {' ', '~'}, {0x80, 0x7ff}, {0x800, 0xd7ff}, {0xfefe, 0xff00}, {0x10000, 0x10ffff}};
    const uint32_t *range = ranges[prng_below(prng, sizeof ranges / sizeof ranges[0])];
    return (uint32_t)prng_between(prng, range[0], range[1]);
}

static void check_random_text(struct prng *prng)
{
    static const char *const encodings[] = {"UTF-8", "UTF-16LE", "UTF-16BE"};
    static const char *const ends[] = {"\n", "\r\n", "\r"};
    const char *encoding = encodings[prng_below(prng, 3)];
    struct buf saved = {0};
    struct buf expected = {0};
    if (prng_chance(prng, 1, 2)) {
        append_encoded(&saved, encoding, 0xfeff);
    }
    for (uint64_t lines = prng_below(prng, 4); lines > 0; lines--) {
        const uint64_t length = prng_between(prng, 1, 6);
        for (uint64_t i = 0; i < length; i++) {
            const uint32_t point = buf_size(&saved) == 0 ? 'a' : draw_character(prng);
            append_encoded(&saved, encoding, point);
            append_encoded(&expected, "UTF-8", point);
        }
        const char *end = lines == 1 && prng_chance(prng, 1, 2) ? "" : ends[prng_below(prng, 3)];
        for (; *end != '\0'; end++) {
            append_encoded(&saved, encoding, (uint8_t)*end);
        }
        buf_append_text(&expected, "\n");
    }
    buf_append(&expected, bytes_of("", 1));
    REQUIRE(reads_as(buf_bytes(&saved), 1000, true, (const char *)buf_bytes(&expected).data));
    buf_deinit(&saved);
    buf_deinit(&expected);
}

TEST(random_texts_read_the_same_in_every_encoding_and_with_every_line_end)
{
    (void)state_;
    const struct seeds seeds = seeds_of("TEXT", seeds_count(300, 30000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        check_random_text(&prng);
    }
}

TEST(bytes_that_only_begin_like_a_mark_are_kept)
{
    EXPECT(reads_as(LITERAL("\xef\xbb"), 100, true, "\xef\xbb\n"));
    EXPECT(reads_as(LITERAL("\xef\xbb\xbe"), 100, true, "\xef\xbb\xbe\n"));
    EXPECT(reads_as(LITERAL("\xff"), 100, true, "\xff\n"));
    EXPECT(reads_as(LITERAL("caf\xe9\n\n"), 100, true, "caf\xe9\n\n"));
}

TEST(what_is_not_text_is_refused_with_the_cause)
{
    EXPECT(reads_as(LITERAL("\xff\xfex\0y"), 100, false, "middle of a character"));
    EXPECT(reads_as(LITERAL("\xff\xfe\0\xd8x\0"), 100, false, "surrogate"));
    EXPECT(reads_as(LITERAL("\xff\xfe\0\xdc"), 100, false, "surrogate"));
    EXPECT(reads_as(LITERAL("\xff\xfe\0\0x\0\0\0"), 100, false, "UTF-32"));
    EXPECT(reads_as(LITERAL("xy\0z"), 100, false, "NUL"));
    EXPECT(reads_as(LITERAL("xy\nz\n"), 5, true, "xy\nz\n"));
    EXPECT(reads_as(LITERAL("xy\nz\n"), 4, false, "too large"));
    EXPECT(reads_as(LITERAL("vwxyz"), 4, false, "too long"));
    struct buf text = {0};
    EXPECT(!text_file_read("/", 100, &text, error, sizeof error));
    EXPECT(strstr(error, "Is a directory") != NULL);
    EXPECT(!text_file_read_secret("/nowhere", &text, error, sizeof error));
    EXPECT(strstr(error, "No such file") != NULL);
}

TEST(a_secret_is_the_one_line_of_its_file_with_its_blanks)
{
    EXPECT(reads_as(LITERAL("\xef\xbb\xbf two words \r\n\r\n"), 0, true, " two words "));
    EXPECT(reads_as(LITERAL("\n \nsecret"), 0, true, "secret"));
    EXPECT(reads_as(LITERAL("\r\n"), 0, false, "empty"));
    EXPECT(reads_as(LITERAL("one\ntwo\n"), 0, false, "several lines"));
    EXPECT(reads_as(LITERAL("one\0two\n"), 0, false, "NUL"));
}

TEST(trimming_takes_invisible_blanks_from_the_ends_only)
{
    EXPECT(bytes_equal(text_trim(LITERAL("\xc2\xa0\t x\xc2\xa0y\xe2\x80\x8b\xe3\x80\x80\r")),
                       LITERAL("x\xc2\xa0y")));
    EXPECT(bytes_equal(text_trim(LITERAL("voil\xc3\xa0")), LITERAL("voil\xc3\xa0")));
    EXPECT(text_trim(LITERAL(" \xef\xbb\xbf ")).size == 0);
}
