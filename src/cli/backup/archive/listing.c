/* Implements `quorate backup DEST --list` for an archive: prints the restorable times, the base
 * backups, and the events (flushes and drops of keyspaces). Reads the catalog and the pages of
 * events, and on S3 probes the oldest base, but reads no log segment. A span is a period that the
 * log covers without a gap. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/archive/base_files.h"
#include "cli/backup/archive/end.h"
#include "cli/backup/archive/format/objects.h"
#include "cli/backup/archive/inspect.h"
#include "cli/backup/archive/retention_store.h"

#include <inttypes.h>
#include <stdlib.h>

/* At most this many events are listed, the newest ones. */
#define EVENTS_MAX ((size_t)100000)
/* Each shard has its own entry of a flush. Those within this time are listed as one. */
#define SAME_FLUSH_MS 1000
/* A warning is given if the latest restorable time before an event precedes it by more than
 * this. */
#define UNDO_LOSS_MS_MAX 1000

struct listed_event {
    struct catalog_event event;
    uint64_t span_end; /* The event belongs to a span with a lower number than this. */
};

struct event_list {
    struct listed_event *items; /* A ring buffer of EVENTS_MAX entries. */
    size_t seen_count;
    size_t marked_count; /* The number of events before the last span marker. */
};

static json_t *time_json(uint64_t time_ms)
{
    char text[ARCHIVE_TIME_SIZE];
    return json_string(archive_time_text(time_ms, text));
}

static void set_time(json_t *object, const char *name, uint64_t time_ms)
{
    char name_ms[24];
    (void)snprintf(name_ms, sizeof name_ms, "%s_ms", name);
    (void)json_object_set_new(object, name, time_ms != 0 ? time_json(time_ms) : json_null());
    (void)json_object_set_new(object, name_ms,
                              time_ms != 0 ? json_integer((json_int_t)time_ms) : json_null());
}

/* The result is borrowed from `array`. */
static json_t *add_interval(json_t *array, uint64_t from_ms, uint64_t to_ms)
{
    json_t *interval = json_object();
    set_time(interval, "from", from_ms);
    set_time(interval, "to", to_ms);
    (void)json_array_append_new(array, interval);
    return interval;
}

static void add_ranges(const struct catalog *catalog, json_t *ranges, json_t *gaps)
{
    json_t *gap = NULL;
    const char *began = catalog->spans[0].number == 0 ? "the archive was created"
                                                      : "what preceded it is no longer kept";
    for (size_t i = 0; i < catalog->span_count; i++) {
        struct catalog_range range;
        if (!catalog_range_of(catalog, &catalog->spans[i], &range)) {
            began = gap == NULL ? catalog->spans[i].reason : began;
            continue;
        }
        if (gap != NULL) {
            set_time(gap, "to", range.from_ms);
        }
        json_t *listed = add_interval(ranges, range.from_ms, range.to_ms);
        (void)json_object_set_new(listed, "span",
                                  json_integer((json_int_t)catalog->spans[i].number));
        (void)json_object_set_new(listed, "began", json_string(began));
        const uint64_t repeated_ms = catalog_repeated_from(catalog, &catalog->spans[i]);
        set_time(listed, "repeated_from",
                 repeated_ms == UINT64_MAX     ? 0
                 : repeated_ms > range.from_ms ? repeated_ms
                                               : range.from_ms);
        began = catalog->spans[i].reason;
        if (i + 1 < catalog->span_count) {
            gap = add_interval(gaps, range.to_ms, 0);
            (void)json_object_set_new(gap, "reason", json_string(catalog->spans[i].reason));
        }
    }
}

static void add_bases(const struct catalog *catalog, json_t *bases)
{
    for (size_t i = 0; i < catalog->base_count; i++) {
        const struct catalog_base *base = &catalog->bases[i];
        char folder[ARCHIVE_FOLDER_SIZE];
        json_t *json = json_pack("{ss ss}", "folder", archive_base_folder(base->number, folder),
                                 "kind", base->is_full ? "full" : "leaderless");
        set_time(json, "time", base->time_ms);
        (void)json_array_append_new(bases, json);
    }
}

/* ---- events ---- */

static void collect_event(void *context, const struct catalog_event *event)
{
    struct event_list *list = context;
    if (!catalog_event_is_marker(event)) {
        list->items[list->seen_count++ % EVENTS_MAX] = (struct listed_event){*event, UINT64_MAX};
        return;
    }
    for (; list->marked_count < list->seen_count; list->marked_count++) {
        list->items[list->marked_count % EVENTS_MAX].span_end = event->group;
    }
}

static int compare_times(const void *left, const void *right)
{
    const struct listed_event *a = left;
    const struct listed_event *b = right;
    if (a->span_end != b->span_end) {
        return a->span_end > b->span_end ? 1 : -1;
    }
    return (a->event.time_ms > b->event.time_ms) - (a->event.time_ms < b->event.time_ms);
}

/* Returns whether `item` is another shard's part of a flush that is among the `count` events in
 * `listed`. */
static bool continues_flush(const struct listed_event *listed,
                            size_t count,
                            const struct listed_event *item)
{
    const struct catalog_event *event = &item->event;
    for (size_t i = count; i > 0 && listed[i - 1].span_end == item->span_end &&
                           listed[i - 1].event.time_ms + SAME_FLUSH_MS > event->time_ms;
         i--) {
        if (listed[i - 1].event.keyspace == event->keyspace) {
            return event->kind == CATALOG_FLUSH && listed[i - 1].event.group != event->group;
        }
    }
    return false;
}

/* Returns the keyspace name for items[0]. If that event has none, a later event of the keyspace,
 * such as its drop, supplies it. */
static const char *name_of(const struct listed_event *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (items[i].event.keyspace == items[0].event.keyspace && items[i].event.name[0] != '\0') {
            return items[i].event.name;
        }
    }
    return "?";
}

static uint64_t number_of(const json_t *object, const char *name)
{
    return (uint64_t)cluster_number(object, name);
}

/* Returns the last restorable range that has a time before the event, or NULL. */
static const json_t *range_before(const json_t *ranges, const struct listed_event *item)
{
    for (size_t i = json_array_size(ranges); i > 0; i--) {
        const json_t *range = json_array_get(ranges, i - 1);
        if (number_of(range, "span") < item->span_end &&
            number_of(range, "from_ms") < item->event.time_ms) {
            return range;
        }
    }
    return NULL;
}

static void add_events(const struct archive *archive,
                       struct event_list *list,
                       const json_t *ranges,
                       json_t *events)
{
    const size_t count = list->seen_count < EVENTS_MAX ? list->seen_count : EVENTS_MAX;
    size_t listed_count = 0;
    qsort(list->items, count, sizeof *list->items, compare_times);
    for (size_t i = 0; i < count; i++) {
        const struct listed_event item = list->items[i];
        const json_t *range = range_before(ranges, &item);
        if (range == NULL || continues_flush(list->items, listed_count, &item)) {
            continue;
        }
        const uint64_t to_ms = number_of(range, "to_ms");
        const uint64_t before_ms = to_ms < item.event.time_ms ? to_ms : item.event.time_ms - 1;
        json_t *json =
            json_pack("{ss ss sI sb}", "kind", item.event.kind == CATALOG_FLUSH ? "flush" : "drop",
                      "keyspace", name_of(&list->items[i], count - i), "span",
                      (json_int_t)number_of(range, "span"), "needs_span",
                      archive_needs_span(archive, before_ms));
        set_time(json, "time", item.event.time_ms);
        set_time(json, "before", before_ms);
        (void)json_array_append_new(events, json);
        list->items[listed_count++] = item;
    }
}

/* ---- text ---- */

static void print_ranges(FILE *out, const json_t *listing, bool is_plain)
{
    const json_t *ranges = json_object_get(listing, "ranges");
    for (size_t i = 0; i < json_array_size(ranges); i++) {
        const json_t *range = json_array_get(ranges, i);
        const json_t *gap = json_array_get(json_object_get(listing, "gaps"), i);
        if (json_array_size(ranges) > 1) {
            (void)fprintf(
                out, is_plain ? "span\t%" PRIu64 "\t%s\n" : "span        %" PRIu64 " began: %s\n",
                number_of(range, "span"), cluster_text(range, "began"));
        }
        (void)fprintf(out, is_plain ? "restorable\t%s\t%s\n" : "restorable  %s to %s\n",
                      cluster_text(range, "from"), cluster_text(range, "to"));
        const bool overlaps =
            number_of(gap, "to_ms") != 0 && number_of(gap, "to_ms") <= number_of(gap, "from_ms");
        if (overlaps && !is_plain) {
            (void)fprintf(out, "overlap     %s to %s: a time in two spans needs --span\n",
                          cluster_text(gap, "to"), cluster_text(gap, "from"));
        } else if (gap != NULL) {
            (void)fprintf(out, is_plain ? "gap\t%s\t%s\t%s\n" : "gap         %s to %s: %s\n",
                          cluster_text(gap, "from"), cluster_text(gap, "to"),
                          cluster_text(gap, "reason"));
        }
    }
    if (json_array_size(ranges) == 0 && !is_plain) {
        (void)fprintf(out, "no time can be restored yet: no base is complete and readable\n");
    }
}

static void print_listing(FILE *out, const json_t *listing, enum archive_end end, bool is_plain)
{
    const json_t *bases = json_object_get(listing, "bases");
    const json_t *events = json_object_get(listing, "events");
    const size_t base_count = json_array_size(bases);
    if (!is_plain) {
        (void)fprintf(out, "archive     %s of cluster %s\n", cluster_text(listing, "archive"),
                      cluster_text(listing, "cluster"));
    }
    if (!is_plain && base_count > 0) {
        (void)fprintf(out, "bases       %zu, the last at %s\n", base_count,
                      cluster_text(json_array_get(bases, base_count - 1), "time"));
    }
    if (!is_plain && end == ARCHIVE_END_PARTLY_PROVEN) {
        (void)fprintf(out, "end         proven up to %s; the archiver is running or was killed\n",
                      cluster_text(listing, "proven"));
    } else if (!is_plain && end == ARCHIVE_END_UNPROVEN) {
        (void)fprintf(
            out, "end         no part of it is proven; the archiver is running or was killed\n");
    }
    print_ranges(out, listing, is_plain);
    for (size_t i = 0; i < json_array_size(events); i++) {
        const json_t *event = json_array_get(events, i);
        (void)fprintf(out,
                      is_plain ? "%s\t%s\t%s\t%s" : "%-11s %s of keyspace %s; undo it with --at %s",
                      cluster_text(event, "kind"), cluster_text(event, "time"),
                      cluster_text(event, "keyspace"), cluster_text(event, "before"));
        if (cluster_truth(event, "needs_span")) {
            (void)fprintf(out, is_plain ? "\t%" PRIu64 : " --span %" PRIu64,
                          number_of(event, "span"));
        }
        (void)fputc('\n', out);
    }
}

/* Warns of events whose undoing loses earlier writes. One shard's flush may be archived long before
 * the other shards' earlier writes. */
static void warn_of_early_undo(const struct cluster_client *client,
                               const json_t *events,
                               uint64_t latest_ms)
{
    for (size_t i = 0; i < json_array_size(events); i++) {
        const json_t *event = json_array_get(events, i);
        const uint64_t before_ms = (uint64_t)cluster_number(event, "before_ms");
        const uint64_t loss_ms = (uint64_t)cluster_number(event, "time_ms") - before_ms;
        if (loss_ms > UNDO_LOSS_MS_MAX) {
            cluster_error(client,
                          "warning: undoing the %s of keyspace %s at %s loses the %" PRIu64
                          " s before it, which %s",
                          cluster_text(event, "kind"), cluster_text(event, "keyspace"),
                          cluster_text(event, "time"), loss_ms / 1000,
                          before_ms == latest_ms
                              ? "are not archived yet: list again when the archiver has caught up"
                              : "are in a gap");
        }
    }
}

/* The listing is useful without the retention, so its fields are null if it cannot be read. */
static void add_retention(const struct cluster_client *client,
                          struct archive *archive,
                          json_t *listing)
{
    struct retention retention = {.retain_ms = RETENTION_UNKNOWN};
    uint64_t number = 0;
    if (retention_store_find(archive, &number) == Q_OK && number != 0) {
        (void)retention_store_load(archive, number, &retention); /* On failure it stays unknown. */
    }
    const json_int_t pending_s = (json_int_t)(retention.pending_ms / 1000);
    (void)json_object_set_new(listing, "retain_s",
                              retention.retain_ms != RETENTION_UNKNOWN
                                  ? json_integer((json_int_t)(retention.retain_ms / 1000))
                                  : json_null());
    (void)json_object_set_new(listing, "pending_retain_s",
                              pending_s != 0 ? json_integer(pending_s) : json_null());
    if (pending_s != 0) {
        cluster_error(client,
                      "warning: history older than %lld s will be deleted: see the archiver's log",
                      (long long)pending_s);
    }
}

/* Takes the bases that S3 has moved to a cold storage class out of the catalog in memory. Lifecycle
 * rules go by age, so the search ends at the first full base that is not cold. */
static void omit_cold_bases(const struct cluster_client *client, struct archive *archive)
{
    struct catalog *catalog = &archive->catalog;
    json_t *known = json_object();
    size_t count = 0;
    for (; count < catalog->base_count; count++) {
        if (!catalog->bases[count].is_full) {
            continue;
        }
        if (base_files_stat(archive, catalog->bases[count].number, known) != Q_EGONE) {
            break;
        }
        cluster_error(client, "warning: the times that need this object are left out: %s",
                      archive->error);
    }
    json_decref(known);
    if (count > 0) {
        catalog->base_count -= count;
        memmove(catalog->bases, catalog->bases + count,
                catalog->base_count * sizeof *catalog->bases);
    }
}

enum cli_exit archive_list(const struct cluster_client *client, struct archive *archive)
{
    const struct catalog *catalog = &archive->catalog;
    struct event_list list = {.items = heap_alloc_raw(EVENTS_MAX * sizeof *list.items)};
    const int result = archive_read_events(archive, collect_event, &list);
    char error[ARCHIVE_ERROR_SIZE];
    memcpy(error, archive->error, sizeof error);
    if (!object_store_is_directory(archive->store)) {
        omit_cold_bases(client, archive);
    }
    json_t *listing = json_pack("{so so s[] s[] s[] s[]}", "archive",
                                json_sprintf("%016" PRIx64, catalog->archive_id), "cluster",
                                json_sprintf("%016" PRIx64, catalog->cluster_id), "ranges", "gaps",
                                "bases", "events");
    (void)json_object_set_new(listing, "format", json_integer(catalog->format));
    (void)json_object_set_new(listing, "end_unproven",
                              json_boolean(archive_end_warning(archive) != NULL));
    (void)json_object_set_new(listing, "end_recorded", json_boolean(archive->is_end_recorded));
    set_time(listing, "proven", archive->proven_ms);
    json_t *ranges = json_object_get(listing, "ranges");
    add_ranges(catalog, ranges, json_object_get(listing, "gaps"));
    add_bases(catalog, json_object_get(listing, "bases"));
    add_events(archive, &list, ranges, json_object_get(listing, "events"));
    add_retention(client, archive, listing);
    if (client->output == CLI_JSON) {
        cluster_print_json(listing, client->out);
    } else {
        print_listing(client->out, listing, archive_end_of(archive), client->output == CLI_PLAIN);
    }
    warn_of_early_undo(client, json_object_get(listing, "events"), catalog_latest_ms(catalog));
    if (archive_end_warning(archive) != NULL) {
        cluster_error(client, "warning: %s", archive_end_warning(archive));
    }
    if (list.seen_count > EVENTS_MAX) {
        cluster_error(client, "warning: the %zu oldest flushes and drops are left out",
                      list.seen_count - EVENTS_MAX);
    }
    if (result != Q_OK) {
        cluster_error(client, "not all flushes and drops are listed: %s", error);
    }
    json_decref(listing);
    heap_free(list.items);
    return result == Q_OK ? CLI_OK : CLI_ERROR;
}
