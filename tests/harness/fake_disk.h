/* A disk probe (node/groups/disk_space.h) that reports what a test sets. */
#ifndef Q_TESTS_HARNESS_FAKE_DISK_H
#define Q_TESTS_HARNESS_FAKE_DISK_H

#include "node/groups/disk_space.h"

struct fake_disk {
    struct disk_usage usage;
    bool is_stalled;
    bool compactions_are_behind;
};

static inline struct disk_usage fake_disk_measure(void *context)
{
    return ((const struct fake_disk *)context)->usage;
}

static inline bool fake_disk_is_stalled(void *context)
{
    return ((const struct fake_disk *)context)->is_stalled;
}

static inline bool fake_disk_compactions_are_behind(void *context)
{
    return ((const struct fake_disk *)context)->compactions_are_behind;
}

/* `disk` must outlive the node. The node leaves its log alone, unless the test lowers
 * `log_shrink_min`. */
static inline struct disk_probe fake_disk_probe(struct fake_disk *disk)
{
    return (struct disk_probe){.context = disk,
                               .measure = fake_disk_measure,
                               .is_stalled = fake_disk_is_stalled,
                               .compactions_are_behind = fake_disk_compactions_are_behind,
                               .log_shrink_min = UINT32_MAX};
}

#endif
