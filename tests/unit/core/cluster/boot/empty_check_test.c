/* core/cluster/boot/empty_check and known_members: when a known cluster counts as gone. */
#include "base/prng.h"
#include "core/cluster/boot/empty_check.h"
#include "core/cluster/boot/founding.h"
#include "harness/test.h"

#include <stdio.h>

/* Hosts are letters. This node is `a`. */
static const struct cluster_list list = {.addresses = {{"a:1"}, {"b:1"}}, .count = 2};
static const struct known_members nothing;
static struct empty_check check;
static uint64_t now_ms;

static void hear_of(uint64_t cluster_id, uint64_t version, const char *hosts)
{
    struct known_members known = {.maps = {{cluster_id, version}}, .map_count = 1};
    for (; *hosts != '\0'; hosts++) {
        (void)known_members_add_address(&known, &(struct cluster_address){{*hosts, ':', '1'}});
    }
    empty_check_receive(&check, now_ms, &(struct members_report){.kind = MEMBERS_QUESTION}, &known);
}

static void start(const char *members)
{
    empty_check_init(&check, &list.addresses[0], &list, 99, 0);
    now_ms = EMPTY_CHECK_QUIET_MS;
    hear_of(7, 5, members);
}

static bool answer(char host, uint64_t nonce, uint64_t round)
{
    const struct members_report report = {
        .kind = MEMBERS_EMPTY, .nonce = nonce, .round = round, .sender = {{host, ':', '1'}}};
    empty_check_receive(&check, now_ms, &report, &nothing);
    return empty_check_tick(&check, now_ms);
}

static bool passes_after(const char *hosts)
{
    bool passes = false;
    for (; *hosts != '\0'; hosts++) {
        passes = answer(*hosts, 1, check.round);
    }
    return passes;
}

static bool says(const char *words)
{
    char memory[512];
    struct text text = text_of(memory, sizeof memory);
    empty_check_explain(&check, now_ms, &text);
    return strstr(memory, words) != NULL;
}

TEST(every_listed_address_and_every_member_must_answer)
{
    start("ac");
    EXPECT(!passes_after("ccc") && says("their data: b:1"));
    start("ac");
    EXPECT(!passes_after("bbb") && says("their data: c:1"));
    EXPECT(passes_after("cbc"));
}

TEST(answers_from_different_rounds_prove_nothing)
{
    start("abc");
    EXPECT(!passes_after("bcb"));
    const uint64_t earlier = check.round;
    EXPECT(!answer('c', 2, check.round));
    EXPECT(!answer('c', 2, check.round));
    EXPECT(!answer('b', 1, earlier));
    now_ms += EMPTY_CHECK_ROUND_MS;
    EXPECT(!empty_check_tick(&check, now_ms) && !passes_after("b"));
    EXPECT(answer('c', 2, check.round));
}

TEST(a_member_that_is_heard_or_a_cluster_of_unknown_members_blocks)
{
    start("ab");
    empty_check_note_cluster(&check, now_ms, &(struct known_cluster){7, {"b:1"}}, true);
    EXPECT(!passes_after("bb"));
    now_ms += EMPTY_CHECK_QUIET_MS;
    EXPECT(passes_after("b"));
    empty_check_note_cluster(&check, now_ms, &(struct known_cluster){8, {"b:1"}}, false);
    EXPECT(!check.has_passed && !passes_after("bb") && says("members are unknown"));
}

TEST(the_newest_map_counts_and_another_cluster_adds_its_members)
{
    start("abc");
    hear_of(7, 6, "abd");
    hear_of(7, 4, "abe");
    EXPECT(!passes_after("bcebce") && passes_after("dbd"));
    hear_of(8, 9, "f");
    EXPECT(!passes_after("bfbf") && passes_after("dbdf"));
    for (uint64_t id = 9; id < 8 + KNOWN_MAPS_MAX; id++) {
        EXPECT(passes_after("bdfbdf"));
        hear_of(id, 1, "a");
    }
    EXPECT(!passes_after("bdfbdf"));
}

TEST(a_member_that_was_heard_must_answer_though_no_reported_map_has_it)
{
    start("abe");
    empty_check_note_cluster(&check, now_ms, &(struct known_cluster){7, {"d:1"}}, false);
    hear_of(7, 6, "abc");
    EXPECT(!passes_after("bcbc") && says("their data: d:1"));

    /* Another empty node learns of it, even from an older map than its own. */
    const struct known_members relayed = check.known;
    start("ab");
    hear_of(7, 9, "ab");
    empty_check_receive(&check, now_ms, &(struct members_report){.kind = MEMBERS_QUESTION},
                        &relayed);
    EXPECT(!passes_after("bb") && passes_after("dbd"));
}

TEST(a_vote_is_dropped_only_if_most_of_its_directories_are_gone)
{
    static struct founding founding;
    const struct founding_vote vote = {.promised = 9, .accepted = 9, .nonces = {1, 2, 3}};
    founding_init(&founding, 3, 1, &vote);
    EXPECT(!founding_restart(&founding, (const uint64_t[]){1, 2, 4}));
    EXPECT(founding_own(&founding)->accepted == 9);
    EXPECT(founding_restart(&founding, (const uint64_t[]){1, 5, 4}));
    EXPECT(founding_own(&founding)->accepted == 0 && founding_own(&founding)->promised == 9);
}

TEST(random_reports_are_read_back_and_truncated_ones_are_refused)
{
    static struct known_members known;
    static struct known_members back;
    static uint8_t body[MEMBERS_REPORT_SIZE_MAX];
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t count = 0; count <= CLUSTER_NODES_MAX + 1; count++) {
        struct members_report report = {.kind = (enum members_report_kind)prng_below(&prng, 3),
                                        .nonce = prng_next(&prng) | 1,
                                        .round = prng_next(&prng)};
        (void)snprintf(report.sender.text, sizeof report.sender.text, "%0255llu:65535",
                       (unsigned long long)prng_next(&prng));
        struct writer w = writer_of(body, sizeof body);
        members_report_write(&w, &report, &known);
        struct members_report read;
        REQUIRE(!w.failed && members_report_read(bytes_of(body, writer_size(&w)), &read, &back));
        EXPECT(read.kind == report.kind && read.nonce == report.nonce &&
               read.round == report.round);
        EXPECT(cluster_list_equal(&back.addresses, &known.addresses) &&
               memcmp(back.maps, known.maps, sizeof back.maps) == 0);
        EXPECT(memcmp(back.is_pinned, known.is_pinned, sizeof back.is_pinned) == 0);
        EXPECT(back.has_overflowed == (count > CLUSTER_NODES_MAX));
        EXPECT(
            !members_report_read(bytes_of(body, prng_below(&prng, writer_size(&w))), &read, &back));
        (void)known_members_add_address(&known, &report.sender);
        if (prng_chance(&prng, 1, 2)) {
            (void)known_members_pin_address(&known, &report.sender);
        }
        (void)known_members_add_map(
            &known, (struct known_map){1 + count % KNOWN_MAPS_MAX, prng_next(&prng)});
    }
}
