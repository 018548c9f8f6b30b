/* Fuzz: the reads that a follower reports in PEER_ACCESSES. No report takes the leader's record
 * past its memory limit, or adds more keys than it names. */
#include "base/check.h"
#include "db/eviction/accesses.h"

#define LIMIT ((uint64_t)16 * 1024)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint64_t now_ms = size;
    struct accesses *accesses = accesses_new((struct accesses_options){
        .policy = size % 2 == 0 ? EVICTION_ALLKEYS_LRU : EVICTION_ALLKEYS_LFU, .now_ms = &now_ms});
    accesses_set_limit(accesses, LIMIT);
    accesses_merge_report(accesses, bytes_of(data, size));
    Q_CHECK(heat_table_size(&accesses->table) <= LIMIT);
    Q_CHECK(accesses->table.key_count <= size / sizeof(uint32_t));
    accesses_release(accesses);
    return 0;
}
