/* Messages around joining: what is written is read again, and nothing else. */
#include "base/err.h"
#include "core/cluster/map_codec.h"
#include "harness/test.h"
#include "node/links/join_message.h"

#include <string.h>

static struct join_request a_wish(void)
{
    struct join_request wish = {.lost_disk = true};
    wish.node.nonce = 4711;
    REQUIRE(cluster_address_set(&wish.node.peer, bytes_of_text("host:7004")) == Q_OK);
    REQUIRE(cluster_name_set(&wish.node.zone, bytes_of_text("east")) == Q_OK);
    return wish;
}

static bool wish_reads(const uint8_t *data, size_t size, struct join_request *out)
{
    struct reader r = reader_of(bytes_of(data, size));
    join_request_read(&r, out);
    return !r.failed;
}

TEST(a_wish_is_read_as_it_was_written)
{
    const struct join_request wish = a_wish();
    uint8_t data[JOIN_SIZE_MAX];
    struct writer w = writer_of(data, sizeof data);
    join_request_write(&w, &wish);
    REQUIRE(!w.failed);
    struct join_request back;
    REQUIRE(wish_reads(data, writer_size(&w), &back));
    EXPECT(!back.is_member && back.lost_disk && back.node.nonce == 4711);
    EXPECT(strcmp(back.node.peer.text, "host:7004") == 0);
    EXPECT(strcmp(back.node.zone.text, "east") == 0);
}

TEST(a_wish_that_is_cut_off_or_too_long_or_of_another_kind_is_none)
{
    const struct join_request wish = a_wish();
    uint8_t data[JOIN_SIZE_MAX + 1] = {0};
    struct writer w = writer_of(data, sizeof data);
    join_request_write(&w, &wish);
    const size_t size = writer_size(&w);
    struct join_request back;
    for (size_t i = 0; i < size; i++) {
        EXPECT(!wish_reads(data, i, &back));
    }
    EXPECT(!wish_reads(data, size + 1, &back));
    data[0] |= 8; /* A flag that nobody knows. */
    EXPECT(!wish_reads(data, size, &back));

    const struct cluster_command leave = {.kind = CLUSTER_COMMAND_STATE,
                                          .node = {.id = 1, .state = CLUSTER_NODE_LEFT}};
    w = writer_of(data, sizeof data);
    write_u8(&w, 0);
    cluster_command_write(&w, &leave);
    EXPECT(!wish_reads(data, writer_size(&w), &back));
}

TEST(an_invitation_is_read_as_it_was_written_and_names_a_node_and_a_directory)
{
    uint8_t data[64];
    const struct join_invitation invitation = {.id = 9, .nonce = 4711, .map = bytes_of_text("map")};
    struct writer w = writer_of(data, sizeof data);
    join_invitation_write(&w, &invitation);
    EXPECT(writer_size(&w) == INVITE_HEADER_SIZE + 3);
    struct join_invitation back;
    struct reader r = reader_of(bytes_of(data, writer_size(&w)));
    join_invitation_read(&r, &back);
    EXPECT(!r.failed && back.id == 9 && back.nonce == 4711);
    EXPECT(bytes_equal(back.map, bytes_of_text("map")));
    for (size_t i = 0; i < INVITE_HEADER_SIZE; i++) {
        r = reader_of(bytes_of(data, i));
        join_invitation_read(&r, &back);
        EXPECT(r.failed);
    }
    const struct join_invitation nobody[] = {{.id = 0, .nonce = 1}, {.id = 1, .nonce = 0}};
    for (size_t i = 0; i < 2; i++) {
        w = writer_of(data, sizeof data);
        join_invitation_write(&w, &nobody[i]);
        r = reader_of(bytes_of(data, writer_size(&w)));
        join_invitation_read(&r, &back);
        EXPECT(r.failed);
    }
}

static bool answer_reads(const uint8_t *data, size_t size, struct join_answer *out)
{
    struct reader r = reader_of(bytes_of(data, size));
    join_answer_read(&r, out);
    return !r.failed;
}

TEST(an_answer_is_a_printable_sentence_of_limited_length)
{
    uint8_t data[JOIN_ANSWER_MAX + 1] = {0};
    struct join_answer answer = {.nonce = 4711, .text = "no: start anew"};
    struct join_answer back;
    struct writer w = writer_of(data, sizeof data);
    join_answer_write(&w, &answer);
    const size_t size = writer_size(&w);
    EXPECT(answer_reads(data, size, &back) && back.nonce == 4711);
    EXPECT(strcmp(back.text, "no: start anew") == 0);
    for (size_t i = 0; i < size; i++) {
        EXPECT(!answer_reads(data, i, &back));
    }
    EXPECT(!answer_reads(data, size + 1, &back));
    data[12] = '\n';
    EXPECT(!answer_reads(data, size, &back));
    data[12] = 0x80;
    EXPECT(!answer_reads(data, size, &back));

    memset(answer.text, 'x', JOIN_TEXT_MAX - 1); /* The longest. */
    w = writer_of(data, sizeof data);
    join_answer_write(&w, &answer);
    EXPECT(answer_reads(data, writer_size(&w), &back));
    const size_t past = JOIN_TEXT_MAX; /* One more. */
    memset(data, 'x', sizeof data);
    data[8] = (uint8_t)past;
    data[9] = (uint8_t)(past >> 8);
    EXPECT(!answer_reads(data, 10 + past, &back));
    memset(data + 8, 0, 2); /* None. */
    EXPECT(!answer_reads(data, 10, &back));
}

TEST(a_question_who_is_there_names_an_address)
{
    uint8_t data[WHO_SIZE_MAX + 1] = {0};
    struct cluster_address address;
    struct cluster_address back;
    REQUIRE(cluster_address_set(&address, bytes_of_text("host:7001")) == Q_OK);
    struct writer w = writer_of(data, sizeof data);
    map_write_address(&w, &address);
    const size_t size = writer_size(&w);
    for (size_t i = 0; i <= size + 1; i++) {
        struct reader r = reader_of(bytes_of(data, i));
        join_who_read(&r, &back);
        EXPECT(r.failed == (i != size));
    }
    data[2] = ' ';
    struct reader r = reader_of(bytes_of(data, size));
    join_who_read(&r, &back);
    EXPECT(r.failed);
}

TEST(an_alias_goes_out_with_who_and_comes_back_with_a_wish)
{
    struct join_request wish = a_wish();
    uint8_t data[JOIN_SIZE_MAX];
    REQUIRE(cluster_address_set(&wish.alias, bytes_of_text("10.0.0.4:7004")) == Q_OK);
    struct writer w = writer_of(data, sizeof data);
    map_write_address(&w, &wish.node.peer);
    const size_t plain_size = writer_size(&w);
    map_write_address(&w, &wish.alias);
    for (size_t size = 0; size <= writer_size(&w); size++) {
        struct cluster_address member;
        struct cluster_address alias;
        struct reader r = reader_of(bytes_of(data, size));
        join_who_read_with_alias(&r, &member, &alias);
        EXPECT(r.failed == (size != plain_size && size != writer_size(&w)));
        EXPECT(r.failed || strcmp(alias.text, size == plain_size ? "" : wish.alias.text) == 0);
    }
    w = writer_of(data, sizeof data);
    join_request_write(&w, &wish);
    struct join_request back;
    for (size_t size = 0; size <= writer_size(&w); size++) {
        EXPECT(wish_reads(data, size, &back) == (size == writer_size(&w)));
    }
    EXPECT(strcmp(back.alias.text, wish.alias.text) == 0 && back.node.nonce == wish.node.nonce);
}
