/* Loads and stores the archiver's retention settings, announces changes to them, and drops the base
 * backups that have expired. */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/backup/archive/archiver/boot_clock.h"
#include "cli/backup/archive/archiver/private.h"
#include "cli/backup/archive/retention_store.h"
#include "cli/text/plural.h"

#include <inttypes.h>

#define MINUTE_MS          (UINT64_C(60) * 1000)
#define HOUR_MS            (60 * MINUTE_MS)
#define DURATION_TEXT_SIZE 40
/* A crash of the machine loses the ages since the last save, which delays expiry by as much. */
#define SAVES_PER_RETENTION 16
#define SAVE_RETRY_MS       UINT64_C(10000)

/* Formats a duration in the largest unit that is exact, such as "7 days". */
static const char *duration_text(uint64_t duration_ms, char out[DURATION_TEXT_SIZE])
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"day", 24 * HOUR_MS}, {"hour", HOUR_MS}, {"minute", MINUTE_MS}, {"second", 1000}};
    size_t unit = 0;
    while (unit + 1 < sizeof units / sizeof *units && duration_ms % units[unit].ms != 0) {
        unit++;
    }
    const uint64_t count = duration_ms / units[unit].ms;
    (void)snprintf(out, DURATION_TEXT_SIZE, "%" PRIu64 " %s%s", count, units[unit].name,
                   plural(count, "", "s"));
    return out;
}

static struct retention_clock read_clock(const struct archiver *archiver)
{
    return (struct retention_clock){.boot = archiver->boot, .now_ms = clock_monotonic_ms()};
}

static void announce(struct archiver *archiver)
{
    const struct retention *retention = &archiver->retention;
    char old[DURATION_TEXT_SIZE];
    char next[DURATION_TEXT_SIZE];
    char left[DURATION_TEXT_SIZE];
    archiver->remind_at_ms = clock_monotonic_ms() + HOUR_MS;
    if (retention->pending_ms == 0) {
        cluster_error(archiver->client, "the retention is %s",
                      duration_text(retention->retain_ms, old));
        return;
    }
    const uint64_t step_ms = retention->grace_left_ms > 2 * HOUR_MS ? HOUR_MS : 1000;
    const bool is_known = retention->retain_ms != RETENTION_UNKNOWN;
    cluster_error(
        archiver->client,
        "warning: the retention changes from %s to %s in about %s, and older history is then "
        "deleted; restart with a longer --retain-s to keep it, or with --confirm-retention to "
        "delete it now",
        is_known ? duration_text(retention->retain_ms, old) : "one that is not stored",
        duration_text(retention->pending_ms, next),
        duration_text((retention->grace_left_ms + step_ms - 1) / step_ms * step_ms, left));
}

static void advance_retention(struct archiver *archiver)
{
    struct retention *retention = &archiver->retention;
    const bool was_pending = retention->pending_ms != 0;
    archiver->is_retention_unsaved |=
        retention_advance(retention, archiver->catalog, read_clock(archiver));
    if (was_pending &&
        (retention->pending_ms == 0 || clock_monotonic_ms() >= archiver->remind_at_ms)) {
        announce(archiver);
    }
}

/* Falls back to the retention object before a damaged one. That object may be outdated, so its
 * period serves only as the default, and takes effect after a grace period. Returns that period, or
 * 0. */
static uint64_t load_previous(struct archiver *archiver)
{
    struct retention previous;
    if (retention_store_load(archiver->writer.archive, archiver->retention_number - 1, &previous) !=
        Q_OK) {
        return 0;
    }
    previous.pending_ms = 0;
    const uint64_t retain_ms = previous.retain_ms;
    archiver->retention = previous;
    archiver->retention.retain_ms = RETENTION_UNKNOWN;
    return retain_ms != RETENTION_UNKNOWN ? retain_ms : 0;
}

bool archiver_open_retention(struct archiver *archiver)
{
    struct archive *archive = archiver->writer.archive;
    struct retention *retention = &archiver->retention;
    const uint64_t boot = boot_clock_id();
    /* Without a boot id, use a unique value, so that no earlier process's clock is comparable. */
    archiver->boot = boot != 0 ? boot : clock_monotonic_us() | 1;
    retention_init(retention, archiver->catalog, read_clock(archiver));
    uint64_t wanted_ms = archiver->options.retain_ms;
    int result = retention_store_find(archive, &archiver->retention_number);
    if (result == Q_OK && archiver->retention_number != 0) {
        result = retention_store_load(archive, archiver->retention_number, retention);
    }
    if (result == Q_ECORRUPT) {
        cluster_error(archiver->client, "warning: %s", archive_error(archive));
        const uint64_t previous_ms = load_previous(archiver);
        wanted_ms = wanted_ms != 0 ? wanted_ms : previous_ms;
    } else if (result != Q_OK) {
        cluster_error(archiver->client, "%s", archive_error(archive));
        return false;
    }
    retention_resume(retention, archiver->catalog, read_clock(archiver));
    retention_request(retention, wanted_ms, archiver->options.confirms_retention);
    announce(archiver);
    archiver->is_retention_unsaved = true;
    archiver_save_retention(archiver, true);
    return true;
}

void archiver_save_retention(struct archiver *archiver, bool is_urgent)
{
    if (archiver->has_failed) {
        return;
    }
    advance_retention(archiver);
    const struct retention *retention = &archiver->retention;
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t share_ms = retention->retain_ms / SAVES_PER_RETENTION;
    const uint64_t interval_ms = share_ms < HOUR_MS ? share_ms : HOUR_MS;
    /* The age of the first base decides nothing, so an archive with one base need not store
     * ages. */
    const bool has_ages = retention->mark_count > 1 || retention->pending_ms != 0;
    const bool is_due = is_urgent || now_ms >= archiver->retention_saved_at_ms + interval_ms;
    if (!(archiver->is_retention_unsaved || (has_ages && is_due)) ||
        (!is_urgent && now_ms < archiver->retention_retry_at_ms)) {
        return;
    }
    struct archive *archive = archiver->writer.archive;
    int result = retention_store_save(archive, retention, &archiver->retention_number);
    /* Store a change twice. The loss of the newest object would go unnoticed, so the one before it
     * must agree with it. */
    if (result == Q_OK && archiver->is_retention_unsaved) {
        result = retention_store_save(archive, retention, &archiver->retention_number);
    }
    if (result == Q_OK) {
        archiver->is_retention_unsaved = false;
        archiver->retention_saved_at_ms = now_ms;
        archiver->retention_retry_at_ms = 0;
        return;
    }
    if (archiver->retention_retry_at_ms == 0) {
        cluster_error(archiver->client, "warning: cannot store the retention: %s; trying again",
                      archive_error(archive));
    }
    archiver->retention_retry_at_ms = clock_monotonic_ms() + SAVE_RETRY_MS;
}

static void drop_bases(struct archiver *archiver, size_t count, const char *cause)
{
    const struct catalog_base *bases = archiver->catalog->bases;
    for (size_t i = 0; i < count; i++) {
        char folder[ARCHIVE_FOLDER_SIZE];
        char from[ARCHIVE_TIME_SIZE];
        char to[ARCHIVE_TIME_SIZE];
        cluster_error(archiver->client, "deleting %s and the history from %s to %s: %s",
                      archive_base_folder(bases[i].number, folder),
                      archive_time_text(bases[i].time_ms, from),
                      archive_time_text(bases[i + 1].time_ms, to), cause);
    }
    catalog_drop_bases(archiver->catalog, count);
    archiver->has_garbage |= count > 0;
}

void archiver_expire(struct archiver *archiver)
{
    char duration[DURATION_TEXT_SIZE];
    char cause[2 * DURATION_TEXT_SIZE];
    if (archiver->has_failed) {
        return; /* The retention may not be loaded. */
    }
    advance_retention(archiver);
    (void)snprintf(cause, sizeof cause, "it is older than %s",
                   duration_text(archiver->retention.retain_ms, duration));
    drop_bases(archiver, retention_expired_count(&archiver->retention, archiver->catalog), cause);
}

size_t archiver_spare_bases(struct archiver *archiver)
{
    advance_retention(archiver);
    return retention_spare_count(&archiver->retention, archiver->catalog);
}

void archiver_drop_spare_bases(struct archiver *archiver)
{
    drop_bases(archiver, retention_spare_count(&archiver->retention, archiver->catalog),
               "the destination is full, and this is the oldest expired data");
}

void archiver_explain_full_store(struct archiver *archiver)
{
    if (clock_monotonic_ms() < archiver->explain_at_ms) {
        return;
    }
    archiver->explain_at_ms = clock_monotonic_ms() + HOUR_MS;
    const uint64_t pending_ms = archiver->retention.pending_ms;
    if (pending_ms == 0) {
        cluster_error(archiver->client,
                      "warning: the destination is full, and nothing has expired: add space, or "
                      "restart with a shorter --retain-s and --confirm-retention");
        return;
    }
    cluster_error(archiver->client,
                  "warning: the destination is full, and the shorter retention is not in force "
                  "yet: add space, or restart with --retain-s %" PRIu64
                  " --confirm-retention to delete older history now",
                  pending_ms / 1000);
}
