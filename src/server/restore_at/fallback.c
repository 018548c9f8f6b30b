#include "server/restore_at/fallback.h"

#include "base/err.h"
#include "cli/backup/archive/restorable.h"

#include <inttypes.h>
#include <stdarg.h>

#define CHOICE_SIZE 80

__attribute__((format(printf, 2, 3))) static void add_to_error(struct archive_replay *run,
                                                               const char *format,
                                                               ...)
{
    const size_t used = strlen(run->error);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(run->error + used, sizeof run->error - used, format, arguments);
    va_end(arguments);
}

/* Writes the flags that select a plan's time. Returns `out`. */
static const char *choice_text(const struct archive *archive,
                               const struct archive_plan *plan,
                               char out[CHOICE_SIZE])
{
    char time[ARCHIVE_TIME_SIZE];
    const size_t size =
        (size_t)snprintf(out, CHOICE_SIZE, "--at %s", archive_time_text(plan->at_ms, time));
    if (archive_needs_span(archive, plan->at_ms)) {
        (void)snprintf(out + size, CHOICE_SIZE - size, " --span %" PRIu64, plan->span);
    }
    return out;
}

static void use_earlier(struct fallback *fallback, const struct archive_plan *earlier)
{
    char choice[CHOICE_SIZE];
    cluster_error(fallback->client,
                  "warning: %s. As --allow-earlier permits, this restores an EARLIER state: %s",
                  fallback->run->error, choice_text(fallback->run->archive, earlier, choice));
    fallback->plan = *earlier;
    fallback->until_ms = earlier->at_ms;
    fallback->is_latest = false;
    fallback->is_earlier = true;
}

/* Handles `--at latest`. A span is a period that the archive covers without a gap. Returns false if
 * the plan is not of the newest span and the user has not allowed that. */
static bool use_latest(struct fallback *fallback)
{
    struct archive_replay *run = fallback->run;
    const struct archive_plan *plan = &fallback->plan;
    char time[ARCHIVE_TIME_SIZE];
    fallback->is_latest = true;
    if (!archive_span_has_ended(run->archive, plan)) {
        /* The replay may admit entries after the last watermark (the time up to which the log is
         * known to be complete). In a span that has ended they can belong to a diverged history. */
        fallback->until_ms = REPLAY_ALL_TIMES;
        return true;
    }
    if (fallback->options->span != ARCHIVE_ANY_SPAN) {
        return true;
    }
    (void)snprintf(run->error, sizeof run->error,
                   "the newest span has no base yet; the nearest time that can be restored is %s, "
                   "the end of span %" PRIu64 ", and `quorate backup --list` says why that ended",
                   archive_time_text(plan->at_ms, time), plan->span);
    if (!fallback->options->allows_earlier) {
        add_to_error(run, ". --allow-earlier or --span %" PRIu64 " restores it", plan->span);
        return false;
    }
    cluster_error(fallback->client,
                  "warning: %s. As --allow-earlier permits, this restores that EARLIER state",
                  run->error);
    fallback->is_earlier = true;
    return true;
}

bool fallback_begin(struct fallback *fallback)
{
    struct archive_replay *run = fallback->run;
    const struct archive_query query = {fallback->options->at_ms, fallback->options->span, 0};
    const int err = archive_plan_query(run->archive, &query, &fallback->plan);
    if (err == Q_OK) {
        fallback->until_ms = fallback->plan.at_ms;
        return query.at_ms != ARCHIVE_LATEST || use_latest(fallback);
    }
    (void)snprintf(run->error, sizeof run->error, "%s", archive_error(run->archive));
    if (query.at_ms == ARCHIVE_LATEST && archive_end_warning(run->archive) != NULL &&
        !fallback->options->allows_earlier) {
        add_to_error(run, ", and --allow-earlier chooses that");
    }
    struct archive_plan earlier;
    /* Only group 0's rows are checked here. The replay will find any damage in other groups. */
    if (err != Q_ENOTFOUND || !fallback->options->allows_earlier ||
        archive_find_earlier(run->archive, &query, KEYSPACE_ONLY_ROOT, &earlier) != Q_OK) {
        return false;
    }
    use_earlier(fallback, &earlier);
    return true;
}

/* Returns the same results as archive_find_earlier. */
static int find_earlier(const struct fallback *fallback, struct archive_plan *out_plan)
{
    const struct archive_replay *run = fallback->run;
    const struct archive_plan *plan = &fallback->plan;
    if (run->failed_part == FAILED_LOG && run->watermark_ms > plan->base_ms) {
        const struct archive_query query = {run->watermark_ms - 1, plan->span,
                                            plan->base_number + 1};
        return archive_plan_query(run->archive, &query, out_plan);
    }
    const struct archive_query query = {plan->at_ms, fallback->options->span, plan->base_number};
    return archive_find_earlier(run->archive, &query, run->keyspace, out_plan);
}

static bool use_nearest_time(struct fallback *fallback)
{
    struct archive_replay *run = fallback->run;
    struct archive_plan nearest;
    char choice[CHOICE_SIZE];
    const int err = find_earlier(fallback, &nearest);
    if (err == Q_OK && fallback->options->allows_earlier) {
        use_earlier(fallback, &nearest);
        return true;
    }
    if (err == Q_OK) {
        add_to_error(run, "; a restore with %s does not need it, and --allow-earlier chooses that",
                     choice_text(run->archive, &nearest, choice));
    } else if (err == Q_ENOTFOUND) {
        add_to_error(run, "; no earlier time can be restored");
    }
    const struct archive_query query = {fallback->plan.at_ms, fallback->options->span, 0};
    if (err != Q_EUNAVAILABLE && fallback->options->at_ms != ARCHIVE_LATEST &&
        archive_find_later(run->archive, &query, run->keyspace, &nearest) == Q_OK) {
        add_to_error(run, "; the nearest later time that can be restored is %s",
                     choice_text(run->archive, &nearest, choice));
    }
    if (run->failed_part == FAILED_LOG && run->watermark_ms <= fallback->plan.base_ms) {
        add_to_error(run, "; the folder %s can be restored alone", fallback->plan.base);
    }
    return false;
}

bool fallback_next(struct fallback *fallback)
{
    struct archive_replay *run = fallback->run;
    struct archive_plan *plan = &fallback->plan;
    if (run->failed_part == FAILED_OTHER ||
        fallback_explain_expiry(run->archive, plan->base, run->error, sizeof run->error)) {
        return false;
    }
    const struct archive_query query = {plan->at_ms, plan->span, plan->base_number};
    struct archive_plan older;
    if (run->failed_part != FAILED_BASE ||
        archive_plan_query(run->archive, &query, &older) != Q_OK) {
        return use_nearest_time(fallback);
    }
    cluster_error(fallback->client, "warning: %s. The same time is restored from the older base %s",
                  run->error, older.base);
    *plan = older;
    return true;
}

bool fallback_next_leaderless(struct fallback *fallback)
{
    struct archive_replay *run = fallback->run;
    struct archive_plan *plan = &fallback->plan;
    const struct archive_query query = {plan->leaderless_ms - 1, plan->span, 0};
    struct archive_plan older;
    char time[ARCHIVE_TIME_SIZE];
    if (run->failed_part == FAILED_OTHER ||
        fallback_explain_expiry(run->archive, plan->leaderless_base, run->error,
                                sizeof run->error)) {
        return false;
    }
    if (archive_plan_query(run->archive, &query, &older) != Q_OK) {
        add_to_error(run, "; the leaderless keyspaces have no older base, but --keyspace can "
                          "restore the others");
        return false;
    }
    (void)archive_time_text(older.leaderless_ms, time);
    if (!fallback->options->allows_earlier) {
        add_to_error(run,
                     "; --allow-earlier takes the leaderless keyspaces from their base of %s, "
                     "or from an older one",
                     time);
        return false;
    }
    cluster_error(fallback->client,
                  "warning: %s. As --allow-earlier permits, the leaderless keyspaces get an "
                  "EARLIER state, of %s",
                  run->error, time);
    memcpy(plan->leaderless_base, older.leaderless_base, sizeof plan->leaderless_base);
    plan->leaderless_ms = older.leaderless_ms;
    fallback->is_earlier = true;
    return true;
}

bool fallback_explain_expiry(const struct archive *archive,
                             const char *folder,
                             char *error,
                             size_t error_size)
{
    uint64_t first_ms = 0;
    char time[ARCHIVE_TIME_SIZE];
    if (!archive_base_has_expired(archive, folder, &first_ms)) {
        return false;
    }
    (void)snprintf(
        error, error_size,
        "the archiver's retention has deleted %s while this restore ran, and the archive "
        "now begins at %s. Stop the archiver, or raise its --retain-s, before you "
        "restore one of the oldest times",
        folder, archive_time_text(first_ms, time));
    return true;
}
