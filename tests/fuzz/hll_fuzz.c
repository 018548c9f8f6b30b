/* libFuzzer target: stored HyperLogLogs. What is accepted can be counted, and is encoded so that it
 * decodes to the same registers. */
#include "base/check.h"
#include "db/types/hyperloglog/hll.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_edit(struct bytes sparse, struct hll hll, bool is_valid)
{
    const struct hll_update update = hll_update_of(sparse);
    struct buf edited = {0};
    buf_append(&edited, sparse);
    const enum hll_edit edit = hll_sparse_raise(&edited, update);
    if (edit != HLL_FAILED) {
        struct hll again = {0};
        uint8_t *rank = &hll.registers[update.index];
        Q_CHECK(is_valid && (edit == HLL_CHANGED) == (update.rank > *rank));
        *rank = edit == HLL_CHANGED ? update.rank : *rank;
        Q_CHECK(hll_merge(&again, buf_bytes(&edited)));
        Q_CHECK(memcmp(hll.registers, again.registers, HLL_REGISTERS) == 0);
    }
    buf_deinit(&edited);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hll hll = {0};
    if (!hll_has_header(bytes_of(data, size))) {
        return 0;
    }
    int64_t count = 0;
    const bool is_valid = hll_merge(&hll, bytes_of(data, size));
    Q_CHECK(hll_count_stored(bytes_of(data, size), &count) == is_valid);
    if (!hll_is_dense(bytes_of(data, size))) {
        check_edit(bytes_of(data, size), hll, is_valid);
    }
    if (!is_valid) {
        return 0;
    }
    Q_CHECK(size <= HLL_SIZE_MAX && count >= 0 && hll_count(&hll) == count);
    struct buf stored = {0};
    struct hll again = {0};
    hll_encode(&hll, &stored);
    Q_CHECK(hll_has_header(buf_bytes(&stored)) && hll_merge(&again, buf_bytes(&stored)));
    Q_CHECK(memcmp(hll.registers, again.registers, HLL_REGISTERS) == 0);
    buf_deinit(&stored);
    return 0;
}
