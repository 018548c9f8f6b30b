/* Fuzz: the messages of blocking commands. One that is accepted has exactly one encoding. */
#include "base/check.h"
#include "node/router/blocking/wait_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    struct wait_message message;
    if (wait_message_read(&r, &message)) {
        struct buf back = {0};
        wait_message_write(&back, &message);
        Q_CHECK(bytes_equal(buf_bytes(&back), bytes_of(data, size)));
        buf_deinit(&back);
    }
    return 0;
}
