/* Fuzz: the body of the file `removed`, notices of data set aside, and handovers. */
#include "base/check.h"
#include "node/control/map/handover_message.h"
#include "node/control/map/removal.h"
#include "node/control/membership/set_aside.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Whatever is read is written back as it was. */
static void read_handover(struct bytes in)
{
    struct handover_head head;
    struct handover_batch batch;
    struct handover_offer offer;
    struct handover_answer answer;
    struct reader as_offer = reader_of(in);
    struct reader as_answer = reader_of(in);
    struct buf back = {0};
    if (handover_head_read(in, &head)) {
        handover_head_write(&back, &head);
    } else if (handover_offer_read(&as_offer, &offer)) {
        handover_offer_write(&back, &offer);
    } else if (handover_answer_read(&as_answer, &answer)) {
        handover_answer_write(&back, &answer);
    } else if (handover_batch_read(in, &batch)) {
        Q_CHECK(batch.records.size + HANDOVER_BATCH_HEAD_SIZE == in.size);
    }
    Q_CHECK(buf_size(&back) == 0 || bytes_equal(buf_bytes(&back), in));
    buf_deinit(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_handover(bytes_of(data, size));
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
