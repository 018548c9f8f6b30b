/* cli/import/etcd_dump over what etcd prints, in one piece, in parts, and cut off anywhere. */
#include "base/err.h"
#include "cli/import/etcd_dump.h"
#include "harness/test.h"

#include <string.h>

/* As etcd 3.4 prints it. Numbers may be beyond 63 bits; an empty value is left out. */
#define HEADER                                                                                     \
    "{\"header\":{\"cluster_id\":14841639068965178418,\"member_id\":10276657743932975437,"         \
    "\"revision\":7,\"raft_term\":2}"
#define FIRST                                                                                      \
    "{\"key\":\"L2Jpbg==\",\"create_revision\":4,\"mod_revision\":4,\"version\":1,"                \
    "\"value\":\"AAH//g==\"}"
#define SECOND "{\"key\":\"L2E=\",\"version\":1,\"lease\":2324036173536533769}"
#define WHOLE  HEADER ",\"kvs\":[" FIRST "," SECOND "],\"count\":2}\n"

struct seen {
    char text[200]; /* key=value; of all, one after the other */
    size_t size;
    int answer;
};

static int visit(void *context, struct bytes key, struct bytes value)
{
    struct seen *seen = context;
    const struct bytes parts[] = {key, bytes_of_text("="), value, bytes_of_text(";")};
    for (size_t i = 0; i < 4; i++) {
        REQUIRE(seen->size + parts[i].size < sizeof seen->text);
        memcpy(seen->text + seen->size, parts[i].data, parts[i].size);
        seen->size += parts[i].size;
    }
    return seen->answer;
}

static int read_text(const char *text, size_t size, struct etcd_dump *dump, struct seen *seen)
{
    char error[300] = "";
    *dump = (struct etcd_dump){.visit = visit, .context = seen};
    FILE *in = tmpfile();
    REQUIRE(in != NULL && fwrite(text, 1, size, in) == size);
    rewind(in);
    const int result = etcd_dump_read(dump, in, error, sizeof error);
    REQUIRE((result == Q_EPROTO) == (error[0] != '\0'));
    (void)fclose(in);
    return result;
}

TEST(keys_and_values_come_as_they_were_put)
{
    struct etcd_dump dump;
    struct seen seen = {.answer = Q_OK};
    static const char wanted[] = "/bin=\0\1\xff\xfe;/a=;";
    EXPECT(read_text(WHOLE, strlen(WHOLE), &dump, &seen) == Q_OK);
    EXPECT(seen.size == sizeof wanted - 1 && memcmp(seen.text, wanted, seen.size) == 0);
    EXPECT(dump.keys == 2 && dump.values == 1 && dump.leased == 1 && !dump.has_more);
}

TEST(parts_follow_each_other_and_the_last_one_says_whether_there_is_more)
{
    static const char more[] = HEADER ",\"kvs\":[" FIRST "],\"more\":true,\"count\":2}";
    static const char both[] = HEADER ",\"kvs\":[" FIRST "],\"more\":true,\"count\":2}\n" WHOLE;
    static const char none[] = HEADER "}";
    struct etcd_dump dump;
    struct seen seen = {.answer = Q_OK};
    EXPECT(read_text(more, sizeof more - 1, &dump, &seen) == Q_OK && dump.has_more);
    EXPECT(read_text(both, sizeof both - 1, &dump, &seen) == Q_OK && !dump.has_more);
    EXPECT(dump.keys == 3);
    EXPECT(read_text(none, sizeof none - 1, &dump, &seen) == Q_OK && dump.keys == 0);
}

TEST(what_broke_off_anywhere_is_refused)
{
    for (size_t size = 0; size + 1 < strlen(WHOLE); size++) {
        struct etcd_dump dump;
        struct seen seen = {.answer = Q_OK};
        EXPECT(read_text(WHOLE, size, &dump, &seen) == Q_EPROTO);
    }
}

TEST(the_visitor_can_end_it)
{
    struct etcd_dump dump;
    struct seen seen = {.answer = Q_EUNAVAILABLE};
    EXPECT(read_text(WHOLE, strlen(WHOLE), &dump, &seen) == Q_EUNAVAILABLE && dump.keys == 1);
}

TEST(base64_is_taken_with_its_padding_and_nothing_else)
{
    static const struct {
        const char *text;
        const char *wanted; /* NULL: refused. */
    } cases[] = {{"", ""},           {"Zg==", "f"},        {"Zm8=", "fo"},
                 {"Zm9v", "foo"},    {"Zm9vYg==", "foob"}, {"Zm9", NULL},
                 {"Zg=v", NULL},     {"====", NULL},       {"Z===", NULL},
                 {"Zg==Zg==", NULL}, {"Zm-_", NULL},       {"Zm\n=", NULL}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf out = {0};
        const bool is_good = etcd_base64(bytes_of_text(cases[i].text), &out);
        EXPECT(is_good == (cases[i].wanted != NULL));
        EXPECT(!is_good || bytes_equal(buf_bytes(&out), bytes_of_text(cases[i].wanted)));
        buf_deinit(&out);
    }
}
