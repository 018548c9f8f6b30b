#include "store/rocks/rocks_range_hook.h"

#include "base/bytes.h"
#include "base/check.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

/* bool rocksdb::Compaction::KeyRangeNotExistsBeyondOutputLevel(const Slice &, const Slice &,
 *                                                              std::vector<size_t> *) const */
#define IS_UNUSED_BELOW                                                                            \
    "_ZNK7rocksdb10Compaction34KeyRangeNotExistsBeyondOutputLevelERKNS_5SliceES3_"                 \
    "PSt6vectorImSaImEE"

/* A Slice is laid out as `bytes`. */
typedef bool range_test(const void *compaction,
                        const struct bytes *from,
                        const struct bytes *to,
                        void *positions);

static range_test *original;

/* Weak, so that a static RocksDB, which cannot be hooked, still links. */
range_test rocks_range_is_unused_below __asm__(IS_UNUSED_BELOW) __attribute__((weak));

/* False is always safe: the compaction then keeps the range deletion. */
bool rocks_range_is_unused_below(const void *compaction,
                                 const struct bytes *from,
                                 const struct bytes *to,
                                 void *positions)
{
    return original != NULL && bytes_compare(*from, *to) < 0 &&
           original(compaction, from, to, positions);
}

static void find_original(void)
{
    const void *address = dlsym(RTLD_NEXT, IS_UNUSED_BELOW);
    memcpy((void *)&original, (const void *)&address, sizeof original);
}

void rocks_range_hook_install(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    Q_CHECK(pthread_once(&once, find_original) == 0);
}
