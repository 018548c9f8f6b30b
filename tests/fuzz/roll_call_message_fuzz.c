/* Fuzz: probes and their answers. Whatever is read is written again as the same bytes. */
#include "base/check.h"
#include "compat/common/node/member_probe_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes in = bytes_of(data, size);
    uint8_t back[PROBE_SIZE_MAX];
    struct probe probe;
    struct reader r = reader_of(in);
    probe_read(&r, &probe);
    if (!r.failed) {
        struct writer w = writer_of(back, PROBE_SIZE_MAX);
        probe_write(&w, &probe);
        Q_CHECK(!w.failed && bytes_equal(bytes_of(back, writer_size(&w)), in));
    }
    struct probe_answer answer;
    r = reader_of(in);
    probe_answer_read(&r, &answer);
    if (!r.failed) {
        struct writer w = writer_of(back, PROBE_ANSWER_SIZE_MAX);
        probe_answer_write(&w, &answer);
        Q_CHECK(!w.failed && bytes_equal(bytes_of(back, writer_size(&w)), in));
    }
    return 0;
}
