/* One file of the simulated disk: its page cache, its durable image and the writes in between. */
#ifndef Q_SIM_WORLD_STORAGE_DISK_IMAGE_H
#define Q_SIM_WORLD_STORAGE_DISK_IMAGE_H

#include "base/bytes.h"
#include "base/prng.h"
#include "sim/world/storage/disk.h"

#define SECTOR_SIZE 512

struct disk_write {
    uint64_t offset; /* For a truncation: the new size. */
    uint8_t *data;   /* Owned; NULL for a truncation. */
    size_t size;
};

struct disk_bytes {
    uint8_t *data; /* Owned. */
    size_t size;
    size_t capacity;
};

#define DISK_SYNCED_KEPT 6

/* A synced write of data (not of zeros), with the bytes that it replaced. */
struct disk_synced {
    uint64_t offset;
    size_t size;
    uint8_t *data;   /* Owned, as is `before`. */
    uint8_t *before; /* `size` bytes, with zeros beyond the old end of the file. */
};

struct disk_image {
    struct disk_bytes cached;
    struct disk_bytes durable;
    struct disk_write *writes; /* Owned. The unsynced writes, in order. */
    size_t write_count;
    size_t write_capacity;
    struct disk_synced synced[DISK_SYNCED_KEPT]; /* Newest last. */
    size_t synced_count;
    uint64_t data_end; /* End offset of the newest write in `synced`. */
};

void disk_image_deinit(struct disk_image *image);
void disk_image_write(struct disk_image *image, uint64_t offset, struct bytes bytes);
void disk_image_truncate(struct disk_image *image, uint64_t size);
void disk_image_sync(struct disk_image *image);
void disk_image_sync_failed(struct disk_image *image, enum sync_failure failure);
/* Initializes `out` with the cached contents of `image`, all of them durable. */
void disk_image_copy(struct disk_image *out, const struct disk_image *image);
/* Undoes a synced write (`back` = 0 is the newest) in both images, and returns it, borrowed until
 * the next sync. Returns NULL if there is no such write or a later one overlaps it. */
const struct disk_synced *disk_image_lose(struct disk_image *image, size_t back);
/* Writes to the durable image, and resets the cache to that image. */
void disk_image_put(struct disk_image *image, uint64_t offset, struct bytes bytes);
void disk_image_cut(struct disk_image *image, uint64_t size);
/* Whether the cache and the durable image hold the same bytes, apart from trailing zeros. */
bool disk_image_is_clean(const struct disk_image *image);
/* Simulates a power failure: each unsynced write is kept, lost or torn, and the cache is reset to
 * the result. */
void disk_image_power_loss(struct disk_image *image, struct prng *prng);

#endif
