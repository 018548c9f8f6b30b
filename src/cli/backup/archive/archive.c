#include "cli/backup/archive/archive.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/archive/format/chain.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

static bool note_base(void *is_found, const struct object_entry *entry)
{
    *(bool *)is_found = entry->is_folder;
    return false;
}

/* An archive that has lost its catalog counts too, so that opening it gives an error that names the
 * catalog. */
bool archive_exists(struct object_store *store)
{
    const int result = object_store_stat(store, ARCHIVE_CATALOG, NULL);
    bool is_found = result == Q_OK;
    if (result == Q_ENOTFOUND) {
        const struct object_query query = {.prefix = ARCHIVE_BASES "/00"};
        /* Later calls report errors. */
        (void)object_store_list(store, &query, note_base, &is_found);
    }
    return is_found;
}

struct archive *archive_open(struct object_store *store, char error[ARCHIVE_ERROR_SIZE])
{
    struct archive *archive = heap_alloc(sizeof *archive);
    archive->store = store;
    const int result = chain_load(archive);
    if (result == Q_OK) {
        return archive;
    }
    if (result == Q_ENOTFOUND) {
        (void)snprintf(
            error, ARCHIVE_ERROR_SIZE,
            "%s is not an archive of `quorate backup --follow`: it has no " ARCHIVE_CATALOG,
            object_store_location(store));
    } else {
        memcpy(error, archive->error, ARCHIVE_ERROR_SIZE);
    }
    archive_close(archive);
    return NULL;
}

void archive_close(struct archive *archive)
{
    if (archive != NULL) {
        catalog_deinit(&archive->catalog);
        heap_free(archive);
    }
}

const char *archive_error(const struct archive *archive)
{
    return archive->error;
}

const char *archive_end_warning(const struct archive *archive)
{
    return archive->end_warning[0] != '\0' ? archive->end_warning : NULL;
}

const char *archive_time_text(uint64_t time_ms, char out[ARCHIVE_TIME_SIZE])
{
    const time_t seconds = (time_t)(time_ms / 1000);
    struct tm parts = {0};
    (void)gmtime_r(&seconds, &parts); /* The year of any such time fits. */
    const size_t size = strftime(out, ARCHIVE_TIME_SIZE, "%Y-%m-%dT%H:%M:%S", &parts);
    (void)snprintf(out + size, ARCHIVE_TIME_SIZE - size, ".%03uZ", (unsigned)(time_ms % 1000));
    return out;
}

/* Sets the error for a time that cannot be restored. `before_ms` and `after_ms` are the nearest
 * times that can; 0 = none. */
static int refuse_time(struct archive *archive,
                       const struct archive_query *query,
                       uint64_t before_ms,
                       uint64_t after_ms)
{
    char at[ARCHIVE_TIME_SIZE];
    char before[ARCHIVE_TIME_SIZE];
    char after[ARCHIVE_TIME_SIZE];
    (void)archive_time_text(query->at_ms, at);
    (void)archive_time_text(before_ms, before);
    (void)archive_time_text(after_ms, after);
    if (before_ms == 0 && after_ms == 0) {
        return archive_fail(archive, Q_ENOTFOUND,
                            "no time can be restored yet: the first base of %s is not complete",
                            object_store_location(archive->store));
    }
    if (before_ms != 0 && after_ms != 0) {
        return archive_fail(
            archive, Q_ENOTFOUND,
            "%s is in a gap of the archive; the nearest times that can be restored are "
            "%s and %s",
            at, before, after);
    }
    return archive_fail(archive, Q_ENOTFOUND,
                        "%s is %s of %s; the nearest time that can be restored is %s", at,
                        before_ms != 0 ? "after the end" : "before the start",
                        query->span == ARCHIVE_ANY_SPAN ? "the archive" : "that span",
                        before_ms != 0 ? before : after);
}

static void find_next_base(const struct catalog *catalog, struct archive_plan *plan)
{
    for (size_t i = 0; i < catalog->base_count && plan->next_base_ms == 0; i++) {
        const struct catalog_base *base = &catalog->bases[i];
        if (base->is_full && base->number > plan->base_number && base->time_ms > plan->at_ms &&
            base->time_ms <= catalog_find_span(catalog, base->span)->complete_ms) {
            plan->next_base_ms = base->time_ms;
        }
    }
}

static int plan_in_span(struct archive *archive,
                        const struct catalog_span *span,
                        const struct archive_query *query,
                        struct archive_plan *out_plan)
{
    const struct catalog *catalog = &archive->catalog;
    struct catalog older = *catalog; /* A view with fewer bases. */
    while (query->below_base != 0 && older.base_count > 0 &&
           older.bases[older.base_count - 1].number >= query->below_base) {
        older.base_count--;
    }
    const struct catalog_base *full = catalog_base_at(&older, span, query->at_ms, true);
    const struct catalog_base *last = catalog_base_at(catalog, span, query->at_ms, false);
    if (full == NULL) {
        return archive_fail(archive, Q_ENOTFOUND, "span %" PRIu64 " has no older base",
                            span->number);
    }
    Q_CHECK(last != NULL);
    *out_plan = (struct archive_plan){.at_ms = query->at_ms,
                                      .leaderless_ms = last->time_ms,
                                      .complete_ms = span->complete_ms,
                                      .first_segment = full->start.segment,
                                      .end_segment = span->end_segment,
                                      .span = span->number,
                                      .base_number = full->number,
                                      .base_ms = full->time_ms,
                                      .skips_empty = true};
    (void)archive_base_folder(full->number, out_plan->base);
    (void)archive_base_folder(last->number, out_plan->leaderless_base);
    find_next_base(catalog, out_plan);
    return Q_OK;
}

/* Refuses ARCHIVE_LATEST when the archive's end is lost. Restoring an earlier time silently would
 * not be what was asked for. */
static int refuse_latest(struct archive *archive, uint64_t readable_ms)
{
    char time[ARCHIVE_TIME_SIZE];
    return archive_fail(archive, Q_ENOTFOUND,
                        "%.1100s; the nearest time that can be restored is %s",
                        archive->end_warning, archive_time_text(readable_ms, time));
}

static int refuse_overlap(struct archive *archive, uint64_t at_ms)
{
    const struct catalog *catalog = &archive->catalog;
    char from[ARCHIVE_TIME_SIZE];
    char to[ARCHIVE_TIME_SIZE];
    (void)snprintf(archive->error, sizeof archive->error,
                   "%s is in several spans of the archive, because time went back; "
                   "`quorate backup --list` says why each began. Choose one",
                   archive_time_text(at_ms, from));
    const char *separator = ":";
    for (size_t i = 0; i < catalog->span_count; i++) {
        struct catalog_range range;
        if (catalog_range_of(catalog, &catalog->spans[i], &range) && range.from_ms <= at_ms &&
            at_ms <= range.to_ms) {
            const size_t used = strlen(archive->error);
            (void)snprintf(archive->error + used, sizeof archive->error - used,
                           "%s --span %" PRIu64 " (%s to %s)", separator, catalog->spans[i].number,
                           archive_time_text(range.from_ms, from),
                           archive_time_text(range.to_ms, to));
            separator = ", or the later";
        }
    }
    return Q_EINVAL;
}

static int refuse_repeated(struct archive *archive,
                           const struct catalog_span *span,
                           uint64_t at_ms,
                           uint64_t after_ms)
{
    char at[ARCHIVE_TIME_SIZE];
    char after[ARCHIVE_TIME_SIZE];
    return archive_fail(
        archive, Q_EINVAL,
        "the cluster's clock went back, and may have shown %s again before the next span "
        "began%s%s. --span %" PRIu64 " restores the state from before it went back",
        archive_time_text(at_ms, at), after_ms != 0 ? " at " : "",
        after_ms != 0 ? archive_time_text(after_ms, after) : "", span->number);
}

/* Whether the cluster's clock was beyond the time before `span` began. It may then have shown the
 * time in a gap, or before the archive began. */
static bool was_passed_earlier(const struct catalog *catalog,
                               const struct catalog_span *span,
                               uint64_t at_ms)
{
    for (const struct catalog_span *earlier = catalog->spans; earlier < span; earlier++) {
        struct catalog_range range;
        if ((catalog_range_of(catalog, earlier, &range) && range.from_ms > at_ms) ||
            catalog_stepped_back_from(earlier) > at_ms) {
            return true;
        }
    }
    return false;
}

static int refuse_passed_earlier(struct archive *archive,
                                 const struct catalog_span *span,
                                 uint64_t at_ms)
{
    char at[ARCHIVE_TIME_SIZE];
    return archive_fail(
        archive, Q_EINVAL,
        "%s is in a gap of the archive, or before its first span. The cluster's clock "
        "went back later, and --span %" PRIu64
        " restores the state from when it then passed that time",
        archive_time_text(at_ms, at), span->number);
}

int archive_plan_query(struct archive *archive,
                       const struct archive_query *query,
                       struct archive_plan *out_plan)
{
    const struct catalog *catalog = &archive->catalog;
    const struct catalog_span *found = NULL;
    uint64_t before_ms = 0;
    uint64_t after_ms = 0;
    for (size_t i = catalog->span_count; i > 0; i--) {
        const struct catalog_span *span = &catalog->spans[i - 1];
        struct catalog_range range;
        if ((query->span != ARCHIVE_ANY_SPAN && query->span != span->number) ||
            !catalog_range_of(catalog, span, &range)) {
            continue;
        }
        if (query->at_ms == ARCHIVE_LATEST && archive->has_lost_end) {
            return refuse_latest(archive, range.to_ms);
        }
        if (query->at_ms == ARCHIVE_LATEST) {
            const struct archive_query latest = {range.to_ms, span->number, query->below_base};
            return plan_in_span(archive, span, &latest, out_plan);
        }
        if (query->at_ms < range.from_ms) {
            after_ms = after_ms == 0 || range.from_ms < after_ms ? range.from_ms : after_ms;
        } else if (query->at_ms > range.to_ms) {
            before_ms = range.to_ms > before_ms ? range.to_ms : before_ms;
        } else if (found != NULL) {
            return refuse_overlap(archive, query->at_ms);
        } else {
            found = span;
        }
    }
    if (found != NULL && query->span == ARCHIVE_ANY_SPAN &&
        query->at_ms >= catalog_repeated_from(catalog, found)) {
        return refuse_repeated(archive, found, query->at_ms, after_ms);
    }
    if (found != NULL && query->span == ARCHIVE_ANY_SPAN &&
        was_passed_earlier(catalog, found, query->at_ms)) {
        return refuse_passed_earlier(archive, found, query->at_ms);
    }
    if (found != NULL) {
        return plan_in_span(archive, found, query, out_plan);
    }
    if (query->span != ARCHIVE_ANY_SPAN && before_ms == 0 && after_ms == 0) {
        return archive_fail(archive, Q_ENOTFOUND,
                            "the archive has no span %" PRIu64
                            " that can be restored: see `quorate backup --list`",
                            query->span);
    }
    return refuse_time(archive, query, before_ms, after_ms);
}

int archive_plan(struct archive *archive, uint64_t at_ms, struct archive_plan *out_plan)
{
    return archive_plan_query(
        archive, &(struct archive_query){.at_ms = at_ms, .span = ARCHIVE_ANY_SPAN}, out_plan);
}

bool archive_needs_span(const struct archive *archive, uint64_t at_ms)
{
    struct archive view = *archive; /* The refusal's message goes into this copy. */
    struct archive_plan plan;
    return archive_plan(&view, at_ms, &plan) == Q_EINVAL;
}
