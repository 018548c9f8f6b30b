/* Fuzz: a page of logged messages. Whatever is read is written as the same bytes. */
#include "base/check.h"
#include "db/pubsub/logged_messages.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct message_page page;
    if (!message_page_read(bytes_of(data, size), &page)) {
        return 0;
    }
    struct reader r = reader_of(page.records);
    struct buf out = {0};
    page.records.size = 0;
    message_page_write(&out, &page);
    struct message_record record;
    while (message_record_read(&r, &record)) {
        message_record_write(&out, &record);
    }
    Q_CHECK(bytes_equal(buf_bytes(&out), bytes_of(data, size)));
    buf_deinit(&out);
    return 0;
}
