/* Fuzz: the ordering fields of a FORWARD_ORDERED, with its offer, and the prefixes of a
 * FORWARD_REPLY, with FORWARD_SAME. A decoder must take exactly the fields that are announced. */
#include "base/check.h"
#include "node/router/forward/forward_fields.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_order(struct bytes input)
{
    struct reader r = reader_of(input);
    const struct forward_order order = forward_order_read(&r);
    if (r.failed) {
        return;
    }
    struct reader head = reader_of(input);
    (void)read_u64(&head); /* The term. */
    const uint64_t flags = read_u64(&head) & (READ_HAS_SINCE | READ_HAS_OFFER);
    const uint64_t word = order.predecessor | order.skip_flags;
    Q_CHECK((order.predecessor == 0 || order.skip_flags == 0) && (word & flags) == 0);
    Q_CHECK(order.unchanged_since == 0 || (flags & READ_HAS_SINCE) != 0);
    Q_CHECK(order.offered == 0 || (flags & READ_HAS_OFFER) != 0);
    struct buf back = {0};
    buf_append_uint(&back, order.term, 8);
    buf_append_uint(&back, word | flags, 8);
    buf_append_uint(&back, order.stream, 1);
    if ((flags & READ_HAS_SINCE) != 0) {
        buf_append_uint(&back, order.unchanged_since, 8);
    }
    if ((flags & READ_HAS_OFFER) != 0) {
        buf_append_uint(&back, order.offered, 8);
    }
    if ((order.stream & STREAM_HAS_WAITED) != 0) {
        buf_append_uint(&back, order.waited_ms, 2);
    }
    Q_CHECK(bytes_equal(buf_bytes(&back), bytes_of(input.data, input.size - reader_left(&r))));
    buf_deinit(&back);
}

static void check_reply(struct bytes input)
{
    struct reader r = reader_of(input);
    struct reply_prefixes prefixes = {0};
    const uint8_t status = reply_status_read(&r, &prefixes);
    if (r.failed) {
        return;
    }
    const size_t size = input.size - reader_left(&r);
    Q_CHECK(status == input.data[size - 1]);
    Q_CHECK(prefixes.is_unchanged == (input.data[0] == FORWARD_UNCHANGED));
    Q_CHECK(prefixes.is_same == (input.data[prefixes.is_unchanged ? 1 : 0] == FORWARD_SAME));
    /* Times have several encodings, because short ones may be left out. */
    struct buf back = {0};
    reply_times_append(&prefixes.times, &back);
    if (buf_size(&back) > 0) {
        buf_append_uint(&back, FORWARD_DONE, 1);
        struct reader again = reader_of(buf_bytes(&back));
        struct reply_prefixes same = {0};
        Q_CHECK(reply_status_read(&again, &same) == FORWARD_DONE && reader_is_done(&again));
        Q_CHECK(same.times.slowest == prefixes.times.slowest);
        Q_CHECK(memcmp(same.times.ms, prefixes.times.ms, sizeof same.times.ms) == 0);
    }
    buf_deinit(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_order(bytes_of(data, size));
    check_reply(bytes_of(data, size));
    return 0;
}
