#include "core/cluster/version.h"

#include "base/check.h"

#define TAG_SHIFT 40

/* Bits 63..40 of a tagged nonce: "Qv" and the version's digit. A random nonce has them by chance
 * once in 2^24. */
static uint64_t tag_of(uint16_t version)
{
    return UINT64_C(0x517630) + version;
}

uint64_t cluster_nonce_new(uint64_t random, uint16_t version)
{
    Q_CHECK(version >= CLUSTER_VERSION_1 && version <= CLUSTER_VERSION_MAX);
    if (version >= CLUSTER_VERSION_2) {
        return tag_of(version) << TAG_SHIFT | (random & ((UINT64_C(1) << TAG_SHIFT) - 1));
    }
    const uint64_t untagged = cluster_nonce_version(random) != version ? ~random : random;
    return untagged != 0 ? untagged : 1;
}

uint16_t cluster_nonce_version(uint64_t nonce)
{
    for (uint16_t version = CLUSTER_VERSION_2; version <= CLUSTER_VERSION_MAX; version++) {
        if (nonce >> TAG_SHIFT == tag_of(version)) {
            return version;
        }
    }
    return CLUSTER_VERSION_1;
}
