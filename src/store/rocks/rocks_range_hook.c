#include "store/rocks/rocks_range_hook.h"

#include "base/bytes.h"
#include "store/rocks/rocks_hook.h"

/* bool rocksdb::Compaction::KeyRangeNotExistsBeyondOutputLevel(const Slice &, const Slice &,
 *                                                              std::vector<size_t> *) const */
#define IS_UNUSED_BELOW                                                                            \
    "_ZNK7rocksdb10Compaction34KeyRangeNotExistsBeyondOutputLevelERKNS_5SliceES3_"                 \
    "PSt6vectorImSaImEE"

/* rocksdb::SyncPoint::GetInstance() exists only in a library with assertions. */
rocks_hook_fn rocks_sync_point __asm__("_ZN7rocksdb9SyncPoint11GetInstanceEv")
    __attribute__((weak));

/* A Slice is laid out as `bytes`. */
typedef bool range_test(const void *compaction,
                        const struct bytes *from,
                        const struct bytes *to,
                        void *positions);

static struct rocks_hook_callee original = {.symbol = IS_UNUSED_BELOW, .is_replaced = true};

/* Weak, so that a static RocksDB, which cannot be hooked, still links. */
range_test rocks_range_is_unused_below __asm__(IS_UNUSED_BELOW) __attribute__((weak));

/* False is always safe: the compaction then keeps the range deletion. */
bool rocks_range_is_unused_below(const void *compaction,
                                 const struct bytes *from,
                                 const struct bytes *to,
                                 void *positions)
{
    range_test *test = (range_test *)rocks_hook_find(&original);
    return test != NULL && bytes_compare(*from, *to) < 0 && test(compaction, from, to, positions);
}

bool rocks_range_hook_is_unproven(void)
{
#ifdef QUORATE_ROCKSDB_BEFORE_8_1
    return false;
#else
    return rocks_sync_point != NULL && !rocks_hook_has_run(&original);
#endif
}
