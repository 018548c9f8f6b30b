/* Fuzz: the links of an archive in format 2. The input is a sequence of them. A commit that is
 * accepted leaves a valid catalog, and one that is refused changes nothing. */
#include "base/check.h"
#include "cli/backup/archive/format/segment_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The number that the link claims for its segment. */
static uint64_t number_of(const struct segment_header *link)
{
    struct catalog catalog;
    if (link->kind != SEGMENT_HEADER_FULL || !catalog_read(link->catalog, &catalog)) {
        return link->end.segment;
    }
    const uint64_t number = catalog.end.segment;
    catalog_deinit(&catalog);
    return number;
}

static void check_next_commit(const struct catalog *catalog, enum segment_header_kind kind)
{
    struct buf body = {0};
    struct catalog next;
    struct segment_header link;
    catalog_copy(&next, catalog);
    segment_header_write(&body, kind, catalog);
    Q_CHECK(segment_header_read(buf_bytes(&body), &link) &&
            link.previous_hash == catalog->head_hash);
    Q_CHECK(segment_header_apply(&link, catalog->end.segment, 1, &next));
    Q_CHECK(segment_header_fingerprint(&next) == segment_header_fingerprint(catalog));
    Q_CHECK(catalog_latest_ms(&next) == catalog_latest_ms(catalog));
    catalog_add_void(&next, UINT64_MAX);
    Q_CHECK(next.end.segment == catalog->end.segment + 1 || catalog_is_void(&next, UINT64_MAX - 1));
    catalog_deinit(&next);
    buf_deinit(&body);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct catalog catalog = {0};
    struct segment_header link;
    for (struct bytes rest = bytes_of(data, size);
         segment_header_read(rest, &link) && link.kind != SEGMENT_HEADER_NONE;
         rest = segment_header_items(rest)) {
        const uint64_t end = catalog.end.segment;
        if (!segment_header_apply(&link, number_of(&link), segment_header_hash(rest), &catalog)) {
            Q_CHECK(catalog.end.segment == end);
        } else if (catalog.end.segment < UINT64_MAX) {
            check_next_commit(&catalog, SEGMENT_HEADER_FULL);
            check_next_commit(&catalog, SEGMENT_HEADER_PROGRESS);
        }
    }
    catalog_deinit(&catalog);
    return 0;
}
