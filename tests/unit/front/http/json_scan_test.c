/* front/http/json_scan: known texts, and random ones against jansson. */
#include "base/prng.h"
#include "harness/json_oracle.h"
#include "harness/seeds.h"
#include "harness/test.h"

static bool holds(const struct buf *buf, const char *text)
{
    return bytes_equal(buf_bytes(buf), bytes_of_text(text));
}

TEST(a_member_is_found_as_its_original_bytes)
{
    const char *const values[] = {"19.99",  "1.10",        "12345678901234567890.5",
                                  "1e-400", "\"\\ud800\"", "18446744073709551615",
                                  "[ ]",    "null",        "{\"value\": 1, \"\\u0000\": [2]}"};
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        struct buf text = {0};
        buf_append_format(&text, "{\"value\":0, \"v\\u0061lue\" : %s , \"values\":3}", values[i]);
        struct json_member members[] = {{.name = "value"}, {.name = "absent"}};
        struct json_fault fault;
        EXPECT(json_scan(buf_bytes(&text), members, 2, &fault));
        EXPECT(bytes_equal(members[0].value, bytes_of_text(values[i])));
        EXPECT(members[1].value.size == 0);
        buf_deinit(&text);
    }
}

TEST(a_syntax_error_is_named_with_its_place)
{
    const char *const cases[][2] = {{"", "expected a value at byte 0"},
                                    {"{\"a\" 1}", "expected ':' at byte 5"},
                                    {"{\"a\":1,}", "expected a member name at byte 7"},
                                    {"[01]", "expected ',' or ']' at byte 2"},
                                    {"{\"a\":1]", "expected ',' or '}' at byte 6"},
                                    {"1.", "expected a digit at byte 2"},
                                    {"\"a", "unterminated string at byte 2"},
                                    {"\"\n\"", "control character in a string at byte 1"},
                                    {"\"\\u12\"", "invalid escape at byte 1"},
                                    {"\"\xff\"", "invalid UTF-8 at byte 1"},
                                    {"{} {}", "text after the value at byte 3"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct json_fault fault;
        EXPECT(!json_scan(bytes_of_text(cases[i][0]), NULL, 0, &fault) && !fault.is_limit);
        assert_string_equal(fault.text, cases[i][1]);
    }
}

TEST(a_limit_is_named)
{
    char nested[2 * (JSON_DEPTH_MAX + 1)];
    memset(nested, '[', JSON_DEPTH_MAX + 1);
    memset(nested + JSON_DEPTH_MAX + 1, ']', JSON_DEPTH_MAX + 1);
    struct json_fault fault;
    EXPECT(json_scan(bytes_of(nested + 1, sizeof nested - 2), NULL, 0, &fault));
    EXPECT(!json_scan(bytes_of(nested, sizeof nested), NULL, 0, &fault) && fault.is_limit);
    assert_string_equal(fault.text, "more than 2048 levels of nesting");

    struct buf list = {0};
    for (size_t i = 0; i < JSON_TEXT_VALUES_MAX; i++) {
        buf_append_text(&list, i == 0 ? "[0" : ",0");
    }
    buf_append_text(&list, "]");
    EXPECT(json_scan_array_size(buf_bytes(&list)) == JSON_TEXT_VALUES_MAX);
    EXPECT(json_text_parse(buf_bytes(&list), 0, &fault) == NULL && fault.is_limit);
    assert_string_equal(fault.text, "more than 200000 JSON values");
    buf_deinit(&list);

    const struct bytes twice = bytes_of_text("{\"a\":1,\"a\":2}");
    EXPECT(json_text_parse(twice, JSON_REJECT_DUPLICATES, &fault) == NULL && !fault.is_limit);
    assert_string_equal(fault.text, "duplicate member name before byte 10");
}

TEST(a_value_is_compacted_only_when_it_would_not_fit)
{
    const char *const compact = "[1.10,\"\xc3\xa9 /\\\"\\n\\u0001\"]";
    const char *const spaced = "[ 1.10, \"\\u00e9 \\/\\u0022\\u000a\\u0001\" ]";
    struct buf out = {0};
    EXPECT(!json_scan_fit(bytes_of_text(spaced), strlen(compact) - 1, &out) && holds(&out, ""));
    EXPECT(json_scan_fit(bytes_of_text(spaced), strlen(compact), &out) && holds(&out, compact));
    buf_clear(&out);
    EXPECT(json_scan_fit(bytes_of_text(spaced), strlen(spaced), &out) && holds(&out, spaced));
    buf_deinit(&out);
}

TEST(a_stored_value_is_printed_whole_or_not_at_all)
{
    struct buf out = {0};
    EXPECT(!json_text_print_stored(&out, bytes_of_text("a\xff")) && holds(&out, ""));
    EXPECT(!json_scan_string(bytes_of_text("\"a\\ud800\""), &out) && holds(&out, ""));
    EXPECT(json_text_print_stored(&out, bytes_of_text("0.10")) && holds(&out, "0.10"));
    buf_clear(&out);
    EXPECT(json_text_print_stored(&out, bytes_of_text("a\nb")) && holds(&out, "\"a\\nb\""));
    buf_deinit(&out);
}

#define PICK(prng, list) ((list)[prng_below(prng, sizeof(list) / sizeof((list)[0]))])

static void append_random_object(struct buf *out, struct prng *prng)
{
    static const char *const names[] = {"\"a\":", "\"value\" : ", "\"\\u0061\":", "\"\":"};
    static const char *const scalars[] = {"0",           "-1.50e+3",
                                          "true",        "null",
                                          "\"\"",        "\"\\ud83d\\ude00 \\\\\"",
                                          "{}",          "[ ]",
                                          "\"a, b\"",    "\"\xc3\xa9\\/\"",
                                          "\"\\u0000\"", "\"\\u20ac\\\" \\u0009\""};
    char closers[8] = "}";
    size_t depth = 1;
    buf_append_text(out, "{");
    while (depth > 0) {
        buf_append_text(out, closers[depth - 1] == '}' ? PICK(prng, names) : " ");
        if (depth < sizeof closers && prng_below(prng, 4) == 0) {
            closers[depth] = prng_below(prng, 2) == 0 ? '}' : ']';
            buf_append_text(out, closers[depth++] == '}' ? "{" : "[");
            continue;
        }
        buf_append_text(out, PICK(prng, scalars));
        while (depth > 0 && prng_below(prng, 2) == 0) {
            buf_append(out, bytes_of(&closers[--depth], 1));
        }
        buf_append_text(out, depth > 0 ? ",\n" : "");
    }
}

TEST(random_texts_are_judged_as_jansson_judges_them)
{
    static const char damage[] = "\"\\{}[],:0-.eEu d\n\x80";
    const struct seeds seeds = seeds_of("JSON", seeds_count(5000, 500000));
    size_t refused = 0;
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        struct buf text = {0};
        append_random_object(&text, &prng);
        REQUIRE(json_oracle_check(buf_bytes(&text)));
        const size_t size = buf_size(&text);
        REQUIRE(!json_oracle_check(bytes_of(text.data, prng_below(&prng, size))));
        text.data[prng_below(&prng, size)] = (uint8_t)PICK(&prng, damage);
        refused += !json_oracle_check(buf_bytes(&text));
        buf_deinit(&text);
    }
    EXPECT(refused >= seeds.count / 2);
}
