/* Fuzz: PEER_FORWARD_CHECK and PEER_OUTCOMES. A body that is accepted has exactly one encoding. */
#include "base/check.h"
#include "node/router/forward/check_message.h"
#include "node/router/forward/outcome_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct reply_lookup rows[OUTCOME_ROWS_MAX];
    const struct bytes input = bytes_of(data, size);
    struct buf back = {0};
    struct reader r = reader_of(input);
    struct check_message check;
    if (check_message_read(&r, &check)) {
        check_message_write(&back, &check);
        Q_CHECK(bytes_equal(buf_bytes(&back), input));
    }
    buf_clear(&back);
    r = reader_of(input);
    struct outcome_message outcomes;
    if (outcome_message_read(&r, rows, &outcomes)) {
        outcome_message_write(&back, &outcomes);
        Q_CHECK(bytes_equal(buf_bytes(&back), input));
    }
    buf_deinit(&back);
    return 0;
}
