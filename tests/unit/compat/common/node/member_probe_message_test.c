/* compat/common/node/member_probe_message: seeded round trips, and what the readers refuse. */
#include "base/err.h"
#include "base/prng.h"
#include "compat/common/node/member_probe_message.h"
#include "harness/test.h"

static struct node_set random_set(struct prng *prng)
{
    struct node_set set = {0};
    const size_t count = prng_below(prng, CLUSTER_NODES_MAX + 1);
    while (set.count < count) {
        (void)node_set_add(&set, (node_id)prng_between(prng, 1, 1000));
    }
    return set;
}

static bool sets_equal(const struct node_set *a, const struct node_set *b)
{
    return a->count == b->count && memcmp(a->ids, b->ids, a->count * sizeof a->ids[0]) == 0;
}

TEST(a_probe_is_read_as_written_and_at_no_other_size)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int run = 0; run < 50; run++) {
        struct probe probe = {.asked_at_ms = prng_next(&prng), .is_leaving = run % 2 == 0};
        probe.member = (node_id)prng_between(&prng, 1, 1000);
        probe.member_nonce = prng_next(&prng);
        probe.fenced = random_set(&prng);
        EXPECT(cluster_address_set(&probe.sender, bytes_of_text("10.0.0.1:7482")) == Q_OK);
        uint8_t bytes[PROBE_SIZE_MAX + 1] = {0};
        struct writer w = writer_of(bytes, PROBE_SIZE_MAX);
        probe_write(&w, &probe);
        for (size_t size = 0; size <= writer_size(&w) + 1; size++) {
            struct probe got;
            struct reader r = reader_of(bytes_of(bytes, size));
            probe_read(&r, &got);
            EXPECT(r.failed == (size != writer_size(&w)));
            EXPECT(r.failed ||
                   (got.asked_at_ms == probe.asked_at_ms && got.member == probe.member &&
                    got.member_nonce == probe.member_nonce && got.is_leaving == probe.is_leaving &&
                    sets_equal(&got.fenced, &probe.fenced) &&
                    cluster_address_compare(&got.sender, &probe.sender) == 0));
        }
    }
}

TEST(an_answer_is_read_as_written_and_at_no_other_size)
{
    struct prng prng;
    prng_init(&prng, 2);
    for (int run = 0; run < 50; run++) {
        struct probe_answer answer = {.asked_at_ms = prng_next(&prng), .member = 7};
        answer.asker_incarnation = prng_next(&prng);
        answer.member_nonce = prng_next(&prng);
        answer.with_data = prng_next(&prng);
        answer.fenced = random_set(&prng);
        uint8_t bytes[PROBE_ANSWER_SIZE_MAX + 1] = {0};
        struct writer w = writer_of(bytes, PROBE_ANSWER_SIZE_MAX);
        probe_answer_write(&w, &answer);
        for (size_t size = 0; size <= writer_size(&w) + 1; size++) {
            struct probe_answer got;
            struct reader r = reader_of(bytes_of(bytes, size));
            probe_answer_read(&r, &got);
            EXPECT(r.failed == (size != writer_size(&w)));
            EXPECT(r.failed ||
                   (got.asked_at_ms == answer.asked_at_ms && got.member == answer.member &&
                    got.asker_incarnation == answer.asker_incarnation &&
                    got.member_nonce == answer.member_nonce && got.with_data == answer.with_data &&
                    sets_equal(&got.fenced, &answer.fenced)));
        }
    }
}

TEST(a_set_with_no_node_or_with_one_twice_is_refused)
{
    static const uint8_t wrong[][9] = {
        {2, 1, 0, 0, 0, 1, 0, 0, 0}, {2, 1, 0, 0, 0, 0, 0, 0, 0}, {129, 1, 0, 0, 0, 2, 0, 0, 0}};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct node_set set;
        struct reader r = reader_of(bytes_of(wrong[i], sizeof wrong[i]));
        node_set_read(&r, &set);
        EXPECT(r.failed);
    }
}
