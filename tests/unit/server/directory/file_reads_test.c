/* server/directory/file_reads: evictions, misses and frequent scans end the deferral of merges. */
#include "harness/test.h"
#include "server/directory/file_reads.h"

#define MIB ((uint64_t)1024 * 1024)

TEST(rows_fit_again_half_a_minute_after_the_last_eviction)
{
    struct file_reads reads = {0};
    struct write_cache_stats stats = {0};
    EXPECT(file_reads_are_rare(&reads, stats, 1000));
    stats.evictions++;
    EXPECT(!file_reads_are_rare(&reads, stats, 2000));
    EXPECT(!file_reads_are_rare(&reads, stats, 31999));
    EXPECT(file_reads_are_rare(&reads, stats, 32000));
}

TEST(seeks_count_against_writes_and_a_short_burst_changes_nothing)
{
    struct file_reads reads = {0};
    struct write_cache_stats stats = {.seeks = 8000};
    EXPECT(file_reads_are_rare(&reads, stats, 0));
    for (int i = 0; i < 100; i++) {
        stats.seeks += 1000;
        stats.written += 32 * MIB;
        EXPECT(file_reads_are_rare(&reads, stats, 0));
    }
    stats.seeks += 1000000;
    EXPECT(!file_reads_are_rare(&reads, stats, 0));
    stats.written += 255 * MIB;
    EXPECT(!file_reads_are_rare(&reads, stats, 0));
    stats.written += MIB;
    EXPECT(file_reads_are_rare(&reads, stats, 0));
}

TEST(the_misses_of_a_cold_cache_count_although_it_evicts_nothing)
{
    struct file_reads reads = {0};
    struct write_cache_stats stats = {.misses = 1000};
    EXPECT(file_reads_are_rare(&reads, stats, 0));
    stats.misses += 1000000;
    stats.written += 64 * MIB;
    EXPECT(!file_reads_are_rare(&reads, stats, 1000));
    stats.written += 256 * MIB;
    EXPECT(file_reads_are_rare(&reads, stats, 2000));
}
