#include "core/cluster/version.h"

#include "base/check.h"

/* Bits 63..40 of a tagged nonce. A random nonce has them by chance once in 2^24. A later version
 * keeps this tag, so that 0.2.0 founders read it as version 2, and adds its own below it. */
#define TAG_VERSION_2 UINT64_C(0x517632)
#define TAG_SHIFT     40

uint64_t cluster_nonce_new(uint64_t random, uint16_t version)
{
    Q_CHECK(version >= CLUSTER_VERSION_1 && version <= CLUSTER_VERSION_MAX);
    if (version >= CLUSTER_VERSION_2) {
        return TAG_VERSION_2 << TAG_SHIFT | (random & ((UINT64_C(1) << TAG_SHIFT) - 1));
    }
    const uint64_t untagged = random >> TAG_SHIFT == TAG_VERSION_2 ? ~random : random;
    return untagged != 0 ? untagged : 1;
}

uint16_t cluster_nonce_version(uint64_t nonce)
{
    return nonce >> TAG_SHIFT == TAG_VERSION_2 ? CLUSTER_VERSION_2 : CLUSTER_VERSION_1;
}
