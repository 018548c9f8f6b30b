/* Fuzz: the head and the records of a STAGE entry. Whatever is read is written as the same bytes.
 */
#include "base/check.h"
#include "db/machine/migration/copy_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    struct copy_head head;
    if (size < COPY_HEAD_SIZE || !copy_head_read(read_bytes(&r, COPY_HEAD_SIZE), &head)) {
        return 0;
    }
    struct buf out = {0};
    struct writer w = writer_of(buf_reserve(&out, COPY_HEAD_SIZE), COPY_HEAD_SIZE);
    copy_head_write(&w, &head);
    buf_added(&out, COPY_HEAD_SIZE);
    struct copy_record record;
    while (copy_record_read(&r, &record)) {
        copy_record_append(&out, &record);
    }
    Q_CHECK(r.failed ? buf_size(&out) < size : buf_size(&out) == size);
    Q_CHECK(bytes_equal(buf_bytes(&out), bytes_of(data, buf_size(&out))));
    buf_deinit(&out);
    return 0;
}
