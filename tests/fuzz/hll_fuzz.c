/* libFuzzer target: stored HyperLogLogs. What is accepted can be counted, and is encoded so that it
 * decodes to the same registers. */
#include "base/check.h"
#include "db/types/hll.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hll hll = {0};
    if (!hll_has_header(bytes_of(data, size)) || !hll_merge(&hll, bytes_of(data, size))) {
        return 0;
    }
    Q_CHECK(size <= HLL_SIZE_MAX && hll_count(&hll) >= 0);
    struct buf stored = {0};
    struct hll again = {0};
    hll_encode(&hll, &stored);
    Q_CHECK(hll_has_header(buf_bytes(&stored)) && hll_merge(&again, buf_bytes(&stored)));
    Q_CHECK(memcmp(hll.registers, again.registers, HLL_REGISTERS) == 0);
    buf_deinit(&stored);
    return 0;
}
