/* db/machine/versions: purging tombstones when a row has been damaged. */
#include "db/machine/versions.h"
#include "unit/db/bench.h"

static void count_purged(void *context, const struct leaderless_record *record)
{
    (void)record;
    ++*(size_t *)context;
}

/* Writes as if the key were new, so that an earlier row of the expiry index stays. */
static void put(struct bench *bench, const char *key, bool is_tombstone)
{
    const struct leaderless_record none = {0};
    const struct leaderless_record record = {
        .version = {.dot = {hlc_from_ms(MS0), 1}, .is_tombstone = is_tombstone}, .key = T(key)};
    stored_write(&bench->machine, &record, &none);
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
}

TEST(a_stale_index_row_is_removed_and_counted_and_its_key_is_left_to_the_scrub)
{
    struct bench bench;
    bench_open(&bench);
    put(&bench, "damaged", true);
    put(&bench, "damaged", false);
    put(&bench, "sound", true);
    size_t purged = 0;
    struct stored_purge purge = {.stable = hlc_from_ms(MS0 + 10),
                                 .now = hlc_from_ms(MS0 + 10),
                                 .limit = 10,
                                 .tell = count_purged,
                                 .context = &purged};
    EXPECT(stored_purge(&bench.machine, &purge) == Q_OK);
    EXPECT(purged == 1 && purge.stale_count == 1 && bench.machine.meta.expiring_count == 0);
    struct stored_version stored;
    REQUIRE(stored_read(&bench.machine, T("damaged"), &stored) == Q_OK);
    EXPECT(version_exists(&stored.record.version));
    stored_release(&bench.machine, &stored);
    bench_close(&bench);
}
