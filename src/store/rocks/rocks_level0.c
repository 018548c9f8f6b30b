#include "store/rocks/rocks_level0.h"

#include "base/min_max.h"

#include <string.h>

#define MIB ((uint64_t)1024 * 1024)

/* For each policy, the number of files in level 0 (the "trigger") at which a compaction begins.
 * Each file adds a block read to every seek of a scan. */
#define PROMPT_FILES   4
#define BATCHED_FILES  12
#define DEFERRED_FILES 36

/* The backlog is late, behind or full when level 0 has this many files more than its trigger. For a
 * trigger above BATCHED_FILES, these numbers are scaled up in proportion. Level 0 can also be late
 * or behind by its size in bytes, if it has this many files more than PROMPT_FILES. */
#define LATE_FILES   1
#define BEHIND_FILES 3
#define FULL_FILES   8
/* Level 0 is full when its size exceeds the trigger size by the "slack": SLACK_MIB_MIN, or a third
 * of the trigger size if that is more. It is late after a quarter of the slack, and behind after
 * half. RocksDB lets the base level grow with level 0, so these limits bound the size of a
 * compaction. */
#define SLACK_MIB_MIN 128
/* Level 0 is full by size only with this many files, since one flush may be that large. */
#define FULL_FILES_MIN 8

/* Limits of the bytes that wait for compaction in all levels. */
#define BEHIND_PENDING ((uint64_t)1 << 30)
#define LATE_PENDING   (BEHIND_PENDING / 2)

/* A deferred merge compacts level 0 straight into the last level, and rewrites all of that level.
 * It is used only if the last level is at most this many times what level 0 can collect. Otherwise
 * RocksDB's leveled compaction writes less, because it leaves cold rows alone. */
#define MERGE_COST_MAX 3

/* Besides its rows, a compaction holds a data block, an index block and iterators for each input
 * file. Its output has a write buffer, an index and a filter. */
#define INPUT_FILE_BYTES ((uint64_t)16 * 1024)
#define OUTPUT_BYTES     (2 * MIB)

/* ---- the files of level 0 ---- */

void rocks_level0_note_file(struct level0_history *history, struct level0_file file)
{
    memmove(history->files + 1, history->files, sizeof history->files - sizeof *history->files);
    history->files[0] = file;
}

size_t rocks_level0_note_compaction(struct level0_history *history,
                                    uint64_t old_count,
                                    const uint64_t *sizes,
                                    size_t count)
{
    count = min_u64(count, LEVEL0_REMEMBERED_FILES);
    size_t flushes = 0;
    while (flushes < count && sizes[flushes] == history->files[flushes].size) {
        flushes++;
    }
    uint64_t largest_row = 0;
    for (size_t i = flushes; i < old_count && i < LEVEL0_REMEMBERED_FILES; i++) {
        largest_row = max_u64(largest_row, history->files[i].largest_row);
    }
    for (size_t i = flushes; i < count; i++) {
        history->files[i] = (struct level0_file){.size = sizes[i], .largest_row = largest_row};
    }
    return flushes;
}

/* Files that are no longer remembered count as the mean of the others. */
static uint64_t row_bytes(const struct level0_history *history, uint64_t files)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < files && i < LEVEL0_REMEMBERED_FILES; i++) {
        sum += history->files[i].largest_row;
    }
    sum *= history->readahead > 0 ? 2 : 1;
    return files > LEVEL0_REMEMBERED_FILES ? sum * files / LEVEL0_REMEMBERED_FILES : sum;
}

uint64_t rocks_level0_compaction_bytes(const struct level0_history *history, uint64_t files)
{
    return row_bytes(history, files) + files * INPUT_FILE_BYTES + OUTPUT_BYTES +
           (files + 1) * history->readahead; /* One is for the level below. */
}

static bool reaches_limit(const struct level0_history *history, uint64_t files)
{
    return history->row_bytes_max != 0 && row_bytes(history, files) >= history->row_bytes_max;
}

bool rocks_level0_is_crowded(const struct level0_history *history, uint64_t files)
{
    return files >= PROMPT_FILES && reaches_limit(history, files);
}

bool rocks_level0_may_batch(const struct level0_history *history)
{
    return !reaches_limit(history, BATCHED_FILES);
}

/* Returns the mean size of the latest flushes; 0 if there were none. */
static uint64_t mean_file_size(const struct level0_history *history)
{
    uint64_t sum = 0;
    size_t count = 0;
    for (; count < DEFERRED_FILES && history->files[count].size > 0; count++) {
        sum += history->files[count].size;
    }
    return count > 0 ? sum / count : 0;
}

/* ---- when they are compacted ---- */

static uint64_t slack_mib(uint64_t trigger_mib)
{
    return max_u64(SLACK_MIB_MIN, trigger_mib / 3);
}

/* The most bytes that a deferred level 0 may collect. If the deferral ends early, RocksDB may
 * rewrite all of level 0 in one compaction. So level 0 and its slack must fit into the `need_max`
 * bytes that the disk reserve keeps for a compaction. */
static uint64_t deferred_size_max(uint64_t need_max)
{
    return need_max / 4 * 3;
}

static uint64_t deferred_size(struct rocks_layout layout, struct reclaim_order order)
{
    return min_u64(layout.size - layout.unmerged, deferred_size_max(order.need_max));
}

/* The size of the database when level 0 is full, which also bounds the output of the merge. */
static uint64_t peak_size(struct rocks_layout layout, struct reclaim_order order)
{
    const uint64_t trigger = deferred_size(layout, order);
    const uint64_t full = trigger + slack_mib(trigger / MIB) * MIB;
    return layout.size + minus_u64(full, layout.unmerged);
}

uint64_t rocks_level0_free_min(struct rocks_layout layout, struct reclaim_order order)
{
    /* Keep the disk reserve free, and more if a compaction of the database at its peak size needs
     * more: the automatic reserve grows with the database, and a configured one may be too
     * small. */
    const uint64_t need = min_u64(peak_size(layout, order), order.need_max);
    return max_u64(order.reserve, need + minus_u64(order.reserve, order.need));
}

static bool may_defer(const struct level0_history *history,
                      struct rocks_layout layout,
                      struct reclaim_order order)
{
    const uint64_t size_max = deferred_size_max(order.need_max);
    const uint64_t collected = min_u64(size_max, DEFERRED_FILES * mean_file_size(history));
    const uint64_t peak = peak_size(layout, order);
    const uint64_t room = peak - layout.size + peak; /* For level 0, and for the output. */
    /* After an earlier deferral has ended early, the levels between level 0 and the last hold its
     * data. Do not defer again until RocksDB has moved most of that down. */
    const bool is_drained = layout.unmerged - layout.level0.size <= size_max / 2;
    return layout.size - layout.unmerged <= MERGE_COST_MAX * collected && is_drained &&
           minus_u64(order.free, rocks_level0_free_min(layout, order)) >= room &&
           !reaches_limit(history, DEFERRED_FILES);
}

struct level0_plan rocks_level0_default_plan(enum level0_policy policy)
{
    struct level0_size trigger = {.files = PROMPT_FILES, .mib = ROCKS_BASE_LEVEL_SIZE / MIB};
    switch (policy) {
    case LEVEL0_PROMPT: break;
    case LEVEL0_BATCHED: trigger.files = BATCHED_FILES; break;
    case LEVEL0_DEFERRED:
        trigger.files = DEFERRED_FILES;
        trigger.mib = deferred_size_max(ROCKS_COMPACTION_NEED) / MIB;
        break;
    }
    return (struct level0_plan){.policy = policy, .trigger = trigger};
}

struct level0_plan rocks_level0_plan(const struct level0_history *history,
                                     struct rocks_layout layout,
                                     struct reclaim_order order)
{
    if (!order.may_defer || !may_defer(history, layout, order)) {
        const bool is_batched = order.may_batch && rocks_level0_may_batch(history);
        return rocks_level0_default_plan(is_batched ? LEVEL0_BATCHED : LEVEL0_PROMPT);
    }
    return (struct level0_plan){
        .policy = LEVEL0_DEFERRED,
        .trigger = {.files = DEFERRED_FILES, .mib = deferred_size(layout, order) / MIB},
        .last_level_size = layout.size - layout.unmerged};
}

bool rocks_level0_is_merge_due(struct level0_plan plan, struct rocks_layout layout)
{
    return plan.policy == LEVEL0_DEFERRED && layout.level0.files >= PROMPT_FILES &&
           (layout.level0.files >= plan.trigger.files || layout.unmerged >= plan.trigger.mib * MIB);
}

static bool exceeds_trigger(struct level0_size level,
                            struct level0_size trigger,
                            uint64_t extra_files,
                            uint64_t extra_mib)
{
    const uint64_t scale = max_u64(1, trigger.files / BATCHED_FILES);
    return level.files >= trigger.files + scale * extra_files ||
           (level.mib >= trigger.mib + extra_mib && level.files >= PROMPT_FILES + extra_files);
}

enum compaction_backlog rocks_level0_backlog(struct level0_size level,
                                             struct level0_size trigger,
                                             uint64_t pending)
{
    const uint64_t slack = slack_mib(trigger.mib);
    const uint64_t files = max_u64(trigger.files, BATCHED_FILES);
    if (level.files >= files + files / BATCHED_FILES * FULL_FILES ||
        (level.mib >= trigger.mib + slack && level.files >= FULL_FILES_MIN)) {
        return BACKLOG_FULL;
    }
    if (pending >= BEHIND_PENDING || exceeds_trigger(level, trigger, BEHIND_FILES, slack / 2)) {
        return BACKLOG_BEHIND;
    }
    const bool is_late =
        pending >= LATE_PENDING || exceeds_trigger(level, trigger, LATE_FILES, slack / 4);
    return is_late ? BACKLOG_LATE : BACKLOG_NONE;
}
