/* Fuzz: the body of the file `removed`, and notices of data set aside. */
#include "base/check.h"
#include "node/control/map/removal.h"
#include "node/control/membership/set_aside.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct removal removal;
    if (removal_decode(bytes_of(data, size), &removal)) {
        Q_CHECK(removal.cluster_id != 0 && removal.member_count <= REMOVAL_MEMBERS_MAX);
    }
    struct set_aside notice;
    struct reader r = reader_of(bytes_of(data, size));
    if (set_aside_read(&r, &notice)) {
        uint8_t back[SET_ASIDE_ENCODED_MAX];
        struct writer w = writer_of(back, sizeof back);
        set_aside_write(&w, &notice);
        Q_CHECK(!w.failed && bytes_equal(bytes_of(back, writer_size(&w)), bytes_of(data, size)));
    }
    return 0;
}
