#include "cli/backup/archive/archiver/boot_clock.h"

#include "base/hash.h"

#include <stdio.h>

/* Returns `seed` if the file cannot be read. */
static uint64_t hash_file(const char *path, uint64_t seed)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return seed;
    }
    uint8_t contents[256];
    const size_t size = fread(contents, 1, sizeof contents, file);
    (void)fclose(file); /* Read-only, so no data can be lost. */
    return size > 0 ? hash_bytes_seeded(bytes_of(contents, size), seed) : seed;
}

uint64_t boot_clock_id(void)
{
    const uint64_t boot = hash_file("/proc/sys/kernel/random/boot_id", 0);
    return boot != 0 ? hash_file("/proc/self/timens_offsets", boot) : 0;
}
