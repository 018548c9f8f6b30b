/* front/http/form: the values are those that Werkzeug 2.2 reads, and any text survives both
 * encodings.
 */
#include "base/prng.h"
#include "front/http/form.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define URLENCODED "application/x-www-form-urlencoded"
#define MULTIPART  "multipart/form-data; boundary=b"
#define NAMED      "Content-Disposition: form-data; name=\"value\""
#define MARK       "\xef\xbf\xbd"

/* `expected` NULL: the field is absent. */
static bool has_value(const char *type, struct bytes body, const struct bytes *expected)
{
    const struct form form = form_of(bytes_of_text(type), body);
    struct buf value = {0};
    const enum form_result result = form_get(&form, "value", 1000, &value);
    const bool has = expected == NULL
                         ? result == FORM_ABSENT
                         : result == FORM_FOUND && bytes_equal(buf_bytes(&value), *expected);
    buf_deinit(&value);
    return has && form_problem(&form) == NULL;
}

TEST(known_forms_have_their_values)
{
    const char *const cases[][3] = {
        {URLENCODED, "key=f&value=100%", "100%"},
        {URLENCODED, "value=%zz%4+%41%", "%zz%4 A%"},
        {URLENCODED, "&&v%61lue=a=b&value=2", "a=b"},
        {URLENCODED, "value&value=2", ""},
        {URLENCODED, "values=1&avalue=2", NULL},
        {URLENCODED, "value=%e2%82a%ff%f0%9f%90%ed%a0", MARK "a" MARK MARK MARK MARK},
        {"", "value=unlabelled", "unlabelled"},
        {"application/json", "{\"a\": \"&value=9&\"}", NULL},
        {MULTIPART, "--b\r\n" NAMED "\r\n\r\nsee /p?a=1&value=9&b\r\n--b--\r\n",
         "see /p?a=1&value=9&b"},
        {MULTIPART, "text\n--b \n" NAMED "\n\n%41+\n--bb\n\n--b--", "%41+\n--bb\n"},
        {MULTIPART, "--b\r\n" NAMED "\r\n\r\n\r\n--b--", ""},
        {MULTIPART, "--b\r\n" NAMED "; filename=\"f\"\r\n\r\nfile\r\n--b--", NULL},
        {MULTIPART,
         "--b\r\nContent-Disposition: form-data; name=\"a;name=value\"\r\n\r\n1\r\n--b--", NULL},
        {"Multipart/Form-Data; charset=utf-8; Boundary=\"a;b\"",
         "--a;b\r\ncontent-disposition: form-data;\r\n name=value\r\n"
         "Content-Type: text/plain; charset=ISO-8859-1\r\n\r\n\xe9\r\n--a;b--",
         "\xc3\xa9"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct bytes expected = bytes_of_text(cases[i][2] != NULL ? cases[i][2] : "");
        EXPECT(has_value(cases[i][0], bytes_of_text(cases[i][1]),
                         cases[i][2] != NULL ? &expected : NULL));
    }
}

TEST(a_malformed_multipart_body_is_refused_with_the_reason)
{
    const char *const cases[][3] = {
        {"multipart/form-data", "--b--", "has no boundary"},
        {MULTIPART, "value=1", "does not contain its boundary"},
        {MULTIPART, "--b\r\n" NAMED "\r\n\r\ncut off", "no closing boundary"},
        {MULTIPART, "--b\r\nA: b\r\n\r\n1\r\n--b--", "no Content-Disposition"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct form form = form_of(bytes_of_text(cases[i][0]), bytes_of_text(cases[i][1]));
        const char *problem = form_problem(&form);
        EXPECT(problem != NULL && strstr(problem, cases[i][2]) != NULL);
    }
}

TEST(the_limit_counts_decoded_bytes)
{
    const struct form form = form_of(bytes_of(NULL, 0), bytes_of_text("value=%41%42%43"));
    struct buf value = {0};
    EXPECT(form_get(&form, "value", 2, &value) == FORM_TOO_LARGE && buf_size(&value) == 0);
    EXPECT(form_get(&form, "value", 3, &value) == FORM_FOUND && buf_size(&value) == 3);
    buf_deinit(&value);
}

TEST(random_values_survive_both_encodings)
{
    static const char *const pieces[] = {"\r\n", "\n",       "\r",       "--bx",
                                         "-",    "&value=9", "%41",      "+",
                                         NAMED,  " ",        "\xc3\xa9", "\xf0\x9f\x90\x88"};
    const struct seeds seeds = seeds_of("FORM", seeds_count(3000, 300000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        struct buf text = {0};
        struct buf body = {0};
        for (uint64_t left = prng_below(&prng, 12); left > 0; left--) {
            buf_append_text(&text, pieces[prng_below(&prng, sizeof pieces / sizeof pieces[0])]);
        }
        const struct bytes value = buf_bytes(&text);
        buf_append_text(&body, "key=k&value=");
        for (size_t i = 0; i < value.size; i++) {
            const uint8_t c = value.data[i];
            const bool is_escaped = strchr("&%+", c) != NULL || prng_below(&prng, 2) == 0;
            buf_append_format(&body, is_escaped ? "%%%02X" : "%c", c);
        }
        REQUIRE(has_value(URLENCODED, buf_bytes(&body), &value));
        buf_clear(&body);
        buf_append_text(&body, "--b\r\nContent-Disposition: form-data; name=other\r\n\r\n");
        buf_append(&body, value);
        buf_append_text(&body, "\r\n--b\r\n" NAMED "\r\n\r\n");
        buf_append(&body, value);
        buf_append_text(&body, "\r\n--b--");
        REQUIRE(has_value(MULTIPART, buf_bytes(&body), &value));
        const struct form cut =
            form_of(bytes_of_text(MULTIPART),
                    bytes_of(body.data, 1 + prng_below(&prng, buf_size(&body) - 1)));
        EXPECT(form_problem(&cut) != NULL);
        buf_deinit(&text);
        buf_deinit(&body);
    }
}
