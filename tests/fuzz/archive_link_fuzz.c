/* Fuzz: the links of an archive in format 2. The input is a sequence of them. A commit that is
 * accepted leaves a valid catalog, and one that is refused changes nothing. */
#include "base/check.h"
#include "cli/backup/archive/format/segment_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The number that the link claims for its segment. */
static uint64_t number_of(const struct link *link)
{
    struct catalog catalog;
    if (link->kind != LINK_FULL || !catalog_read(link->catalog, &catalog)) {
        return link->end.segment;
    }
    const uint64_t number = catalog.end.segment;
    catalog_deinit(&catalog);
    return number;
}

static void check_next_commit(const struct catalog *catalog, enum link_kind kind)
{
    struct buf body = {0};
    struct catalog next;
    struct link link;
    catalog_copy(&next, catalog);
    link_write(&body, kind, catalog);
    Q_CHECK(link_read(buf_bytes(&body), &link) && link.previous_hash == catalog->head_hash);
    Q_CHECK(link_apply(&link, catalog->end.segment, 1, &next));
    Q_CHECK(link_fingerprint(&next) == link_fingerprint(catalog));
    Q_CHECK(catalog_latest_ms(&next) == catalog_latest_ms(catalog));
    catalog_add_void(&next, UINT64_MAX);
    Q_CHECK(next.end.segment == catalog->end.segment + 1 || catalog_is_void(&next, UINT64_MAX - 1));
    catalog_deinit(&next);
    buf_deinit(&body);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct catalog catalog = {0};
    struct link link;
    for (struct bytes rest = bytes_of(data, size); link_read(rest, &link) && link.kind != LINK_NONE;
         rest = link_items(rest)) {
        const uint64_t end = catalog.end.segment;
        if (!link_apply(&link, number_of(&link), link_hash(rest), &catalog)) {
            Q_CHECK(catalog.end.segment == end);
        } else if (catalog.end.segment < UINT64_MAX) {
            check_next_commit(&catalog, LINK_FULL);
            check_next_commit(&catalog, LINK_PROGRESS);
        }
    }
    catalog_deinit(&catalog);
    return 0;
}
