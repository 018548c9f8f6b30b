/* Fuzz: claims. Whatever is read is written again as the same bytes, and merging it settles. */
#include "base/check.h"
#include "core/cluster/boot/claim.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct claim claim;
    struct reader r = reader_of(bytes_of(data, size));
    claim_read(&r, &claim);
    if (r.failed) {
        return 0;
    }
    uint8_t back[CLAIM_SIZE_MAX];
    struct writer w = writer_of(back, sizeof back);
    claim_write(&w, &claim);
    Q_CHECK(!w.failed && bytes_equal(bytes_of(back, writer_size(&w)), bytes_of(data, size)));
    struct foreign_clusters merged = {0};
    for (size_t i = 0; i < claim.verdicts.count; i++) {
        Q_CHECK(foreign_clusters_note(&merged, &claim.verdicts.all[i]));
    }
    Q_CHECK(!foreign_clusters_are_ahead(&claim.verdicts, &merged));
    return 0;
}
