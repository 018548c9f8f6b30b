/* libFuzzer target: a page of request ids. Whatever is accepted can be walked, searched, and
 * written back to the same bytes. */
#include "base/check.h"
#include "db/machine/request_ids/id_page.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct id_page page = {0};
    struct id_page copy = {0};
    struct buf written = {0};
    if (id_page_read(&page, bytes_of(data, size))) {
        id_page_write(&page, &written);
        Q_CHECK(bytes_equal(buf_bytes(&written), bytes_of(data, size)));
    }
    for (size_t i = 0; i < id_page_count(&page); i++) {
        const struct id_record record = id_page_at(&page, i);
        struct bytes contents;
        (void)id_page_find(&page, record.slot, record.name, &contents); /* Its tag may be wrong. */
        Q_CHECK(id_page_add(&copy, &record));
        Q_CHECK(id_page_find(&copy, record.slot, record.name, &contents));
    }
    Q_CHECK(id_page_size(&copy) == id_page_size(&page));
    id_page_deinit(&page);
    id_page_deinit(&copy);
    buf_deinit(&written);
    return 0;
}
