/* The records that log entries publish, and their pages. */
#include "base/prng.h"
#include "db/pubsub/logged_messages.h"
#include "db/reply.h"
#include "harness/seeds.h"
#include "harness/test.h"

TEST(a_page_is_read_back_unless_it_is_cut_within_a_record_or_reaches_less_than_its_records)
{
    static const uint8_t FILLER[48] = {1};
    for (uint64_t seed = 0; seed < seeds_count(50, 5000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct buf records = {0};
        struct message_page page = {.complete_after = seed, .reached = seed, .quiet_ms = ~seed};
        for (uint64_t left = prng_between(&prng, 1, 5); left > 0; left--) {
            page.reached += prng_between(&prng, 1, 1000);
            message_record_write(
                &records,
                &(struct message_record){page.reached, bytes_of(FILLER, 12 * prng_below(&prng, 5)),
                                         bytes_of(FILLER, prng_below(&prng, 49))});
        }
        page.records = buf_bytes(&records);
        struct buf out = {0};
        message_page_write(&out, &page);
        struct message_page read = {0};
        EXPECT(message_page_read(buf_bytes(&out), &read) &&
               bytes_equal(read.records, page.records));
        EXPECT(read.complete_after == seed && read.reached == page.reached &&
               read.quiet_ms == ~seed);
        buf_chop_to(&out, buf_size(&out) - prng_between(&prng, 1, 15));
        EXPECT(!message_page_read(buf_bytes(&out), &read));
        buf_clear(&out);
        page.reached--;
        message_page_write(&out, &page);
        EXPECT(!message_page_read(buf_bytes(&out), &read));
        buf_deinit(&out);
        buf_deinit(&records);
    }
}

static bool is_published(struct publication publication, bool follows_version_4)
{
    struct buf encoded = {0};
    struct buf reply = {0};
    struct buf record = {0};
    publication_encode(&publication, &encoded);
    reply_write(&reply,
                (struct reply_item){.kind = REPLY_PUBLICATION, .bytes = buf_bytes(&encoded)});
    uint8_t payload[16];
    struct writer w = writer_of(payload, sizeof payload);
    request_encode(&(struct request){.op = OP_EFFECTS, .follows_version_4 = follows_version_4}, &w);
    const struct raft_entry entry = {.hlc = 1, .payload = bytes_of(payload, writer_size(&w))};
    message_record_of_entry(&entry, buf_bytes(&reply), NULL, &record);
    const bool has_record = buf_size(&record) > 0;
    buf_deinit(&encoded);
    buf_deinit(&reply);
    buf_deinit(&record);
    return has_record;
}

TEST(only_older_entries_repeats_and_traces_publish_nothing_through_the_log)
{
    const struct bytes news = bytes_of_text("news");
    EXPECT(is_published((struct publication){.channel = news}, true));
    EXPECT(!is_published((struct publication){.channel = news}, false));
    EXPECT(!is_published((struct publication){.channel = news, .is_repeat = true}, true));
    EXPECT(!is_published((struct publication){.message = news, .is_trace = true}, true));
    EXPECT(is_published((struct publication){.channel = bytes_of_text("__keyspace@0__:k")}, true));
}

TEST(a_logged_message_has_the_sender_of_its_request)
{
    for (uint64_t seed = 0; seed < seeds_count(50, 5000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        const struct request request = {
            .op = OP_EFFECTS,
            .a = (int64_t)prng_below(&prng, 2),
            .origin.process = prng_below(&prng, 2),
            .sender = {(uint32_t)prng_between(&prng, 1, UINT32_MAX), (uint32_t)seed,
                       prng_below(&prng, INT64_MAX) & INT64_MAX, seed % 2 != 0}};
        uint8_t payload[64];
        struct writer w = writer_of(payload, sizeof payload);
        request_encode(&request, &w);
        EXPECT(writer_size(&w) == request_encoded_size(&request));
        struct buf text = {0};
        struct buf reply = {0};
        publication_encode(&(struct publication){.message = bytes_of_text("m")}, &text);
        reply_write(&reply,
                    (struct reply_item){.kind = REPLY_PUBLICATION, .bytes = buf_bytes(&text)});
        buf_clear(&text);
        messages_of_reply(bytes_of(payload, writer_size(&w)), buf_bytes(&reply), &text);
        struct reader r = reader_of(buf_bytes(&text));
        struct publication read = {0};
        EXPECT(publication_decode(read_sized(&r), &read) && reader_is_done(&r));
        EXPECT(memcmp(&read.sender, &request.sender, sizeof read.sender) == 0 &&
               read.message.size == 1);
        buf_deinit(&text);
        buf_deinit(&reply);
    }
}
