/* The simulated disk of one machine: implements struct files, and tracks which bytes are durable.
 *
 * Each file has two images, the page cache that reads see and the durable contents, plus the list
 * of writes between the two. A sync applies the list to the durable image. File names work the same
 * way: there are the names that open sees, the durable names, and the operations that are pending
 * until sync_directory.
 *
 * When the power fails, every unsynced write is independently kept, lost or torn, and a prefix of
 * the pending directory operations survives (journaling file systems keep their order). When only
 * the process dies, nothing is lost, but nothing becomes durable either: a later power failure may
 * still lose it. A failed sync treats its writes in one of the three ways of enum sync_failure, as
 * Linux file systems do.
 */
#ifndef Q_SIM_WORLD_STORAGE_DISK_H
#define Q_SIM_WORLD_STORAGE_DISK_H

#include "base/prng.h"
#include "store/file.h"

struct disk;

/* What becomes of the pages of a sync that failed ("Can applications recover from fsync failures?",
 * ATC'20). The error is reported once in each case. */
enum sync_failure {
    SYNC_FORGETS, /* The pages count as clean: never written, but reads see them (ext4). */
    SYNC_KEEPS,   /* The pages stay dirty: a later sync writes them. */
    SYNC_REVERTS, /* The pages revert to the old bytes on disk (Btrfs). */
    SYNC_FAILURES
};

enum read_failure {
    READ_WORKS,
    READ_FAILS_ONCE,   /* Q_EIO. */
    READ_FAILS_ALWAYS, /* Q_EIO, each time. */
    READ_FAILS_SHORT,  /* One read returns too few bytes, without an error. */
    READ_FAILURES
};

/* The currently active faults. */
struct disk_faults {
    bool sync_fails; /* The next sync fails with Q_EIO; once. */
    enum sync_failure sync_failure;
    bool write_fails; /* The next write is partial and fails with Q_EIO; once. */
    enum read_failure reads;
    uint32_t reads_before; /* Reads that succeed before `reads` takes effect. */
    bool full;             /* Writes and creations fail with Q_ENOSPC while set. */
};

static inline bool disk_faults_are_on(const struct disk_faults *faults)
{
    return faults->sync_fails || faults->write_fails || faults->reads != READ_WORKS || faults->full;
}

/* The caller frees the result with disk_free. */
struct disk *disk_new(uint64_t seed);
void disk_free(struct disk *disk);

/* Returns the file interface for a process on this machine. Valid as long as the disk exists. */
struct files *disk_files(struct disk *disk);
struct disk_faults *disk_faults(struct disk *disk);

/* Simulates the death of the process: its open files fail from now on, and all other operations
 * fail until disk_boot. */
void disk_kill(struct disk *disk);
/* As disk_kill, and a random part of the unsynced writes and directory operations is lost. */
void disk_power_loss(struct disk *disk);
void disk_boot(struct disk *disk);
/* Simulates a crash within a sequence of file operations: operation number `operations` (from 1)
 * and all later ones fail. The caller then continues with disk_kill or disk_power_loss. 0 cancels
 * the crash. */
void disk_die_after(struct disk *disk, uint64_t operations);
bool disk_is_down(const struct disk *disk);
/* Returns a copy of what processes currently see, all of it durable, like a snapshot of the volume.
 * The copy is down until disk_boot. The caller owns it. */
struct disk *disk_copy(const struct disk *disk);
/* True when a fault has made an operation fail since the last disk_boot: only then may the process
 * on this machine fail. */
bool disk_has_failed(const struct disk *disk);
/* Erases everything, as if the disk were replaced. */
void disk_wipe(struct disk *disk);

/* ---- damage, while no process runs (disk_damage.c) ---- */

/* Visits the paths of all regular files, sorted by name. Skips the log's spare segment files, whose
 * contents have no meaning. */
void disk_visit(const struct disk *disk, void (*visit)(void *, const char *path), void *context);
/* Flips one bit of a file, before the end of its last synced write. Returns false if the file is
 * empty. */
bool disk_rot(struct disk *disk, const char *path, struct prng *prng);
/* Flips one bit that reads see; allowed while a process runs. Returns false if the file is missing,
 * empty or already damaged in this way. */
bool disk_rot_in_use(struct disk *disk, const char *path, struct prng *prng);
/* Whether the file exists and disk_rot_in_use has damaged it. */
bool disk_is_rotten(const struct disk *disk, const char *path);
/* Undoes a recent synced write of the file (`back` = 0 is the newest), as if the device had
 * acknowledged but never performed it. Returns false if there is no such write, or a later write
 * overlaps it. */
bool disk_lose_write(struct disk *disk, const char *path, size_t back);
/* As disk_lose_write, and puts the written bytes elsewhere, in this file or another one. */
bool disk_misdirect_write(struct disk *disk, const char *path, size_t back, struct prng *prng);
/* Truncates the file durably to `size`. */
void disk_cut(struct disk *disk, const char *path, uint64_t size);
/* Durably deletes the file, or the directory and the files in it. */
void disk_delete(struct disk *disk, const char *path);
bool disk_has_file(const struct disk *disk, const char *path);
uint64_t disk_file_size(const struct disk *disk, const char *path);

/* Whether a power failure now would lose nothing in this directory, except zeros written ahead of
 * the data. Of a log's segment only the batches count, and not the trailer behind them. */
bool disk_is_clean(const struct disk *disk, const char *directory);
/* Syncs that succeeded so far. */
uint64_t disk_sync_count(const struct disk *disk);
/* Returns the number of open files, which must be 0 after a process has ended. */
uint64_t disk_open_count(const struct disk *disk);
uint64_t disk_written_bytes(const struct disk *disk);
uint64_t disk_used_bytes(const struct disk *disk);
/* Makes all directory operations durable if the files, including deleted ones that a power loss
 * could bring back, exceed `capacity`. A file system commits a deletion before it reuses the
 * blocks. */
void disk_reuse_space(struct disk *disk, uint64_t capacity);

#endif
