/* Implements `quorate backup DEST --verify` for an archive. The log is read in stretches from one
 * full base backup to the next, so that damage in one stretch does not hide the state of the
 * others. */
#include "base/err.h"
#include "cli/backup/archive/base_files.h"
#include "cli/backup/archive/bases.h"
#include "cli/backup/archive/format/objects.h"
#include "cli/backup/archive/inspect.h"
#include "cli/backup/format/manifest.h"
#include "cli/text/plural.h"

#include <inttypes.h>

#define GROUP_KEY_SIZE 24

struct verification {
    const struct cluster_client *client;
    struct archive *archive;
    json_t *errors;
    /* Group to log index in the stretch's base; NULL if its manifest is lost. */
    json_t *base_indexes;
    json_t *log_indexes; /* Group to the index of the last entry read in this span. */
    uint64_t segment_count;
    uint64_t entry_count;
};

/* Returns whether `base` has expired since the archive was opened. Retention may delete a base, and
 * the log after it, while they are read. */
static bool has_expired(const struct archive *archive, const struct catalog_base *base)
{
    char error[ARCHIVE_ERROR_SIZE];
    struct archive *now = archive_open(archive->store, error);
    const bool is_gone =
        now != NULL && now->catalog.base_count > 0 && now->catalog.bases[0].number > base->number;
    archive_close(now);
    return is_gone;
}

static void record_result(struct verification *check, const struct catalog_base *base, int result)
{
    if (result != Q_OK && !has_expired(check->archive, base)) {
        json_t *error = json_string(check->archive->error); /* A path need not be UTF-8. */
        cluster_error(check->client, "%s", check->archive->error);
        (void)json_array_append_new(check->errors,
                                    error != NULL ? error : json_string(err_text(result)));
    }
}

static json_t *indexes_of(const json_t *manifest)
{
    json_t *indexes = json_object();
    json_t *entries = manifest_entries(manifest);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        char key[GROUP_KEY_SIZE];
        const json_t *entry = json_array_get(entries, i);
        (void)json_object_set(indexes, cluster_field(entry, "shard", key),
                              json_object_get(entry, "log_index"));
    }
    json_decref(entries);
    return indexes;
}

/* Verifies the newest base first. Its shards include the files of earlier bases, which then need
 * not be read again. */
static void verify_bases(struct verification *check)
{
    const struct catalog *catalog = &check->archive->catalog;
    json_t *known = json_object();
    for (size_t i = catalog->base_count; i > 0; i--) {
        const struct catalog_base *base = &catalog->bases[i - 1];
        record_result(check, base, base_files_verify(check->archive, base->number, known));
    }
    json_decref(known);
}

static int load_indexes(struct verification *check, const struct catalog_base *base)
{
    char folder[ARCHIVE_FOLDER_SIZE];
    json_t *manifest = NULL;
    const int result =
        archive_load_manifest(check->archive, archive_base_folder(base->number, folder), &manifest);
    json_decref(check->base_indexes);
    check->base_indexes = result == Q_OK ? indexes_of(manifest) : NULL;
    json_decref(manifest);
    return result;
}

static int verify_entry(struct verification *check, const struct archive_entry *entry)
{
    char key[GROUP_KEY_SIZE] = "";
    (void)bytes_from_int64(entry->shard, (uint8_t *)key);
    const json_t *last = json_object_get(check->log_indexes, key);
    const uint64_t expected =
        (uint64_t)cluster_number(last != NULL ? check->log_indexes : check->base_indexes, key) + 1;
    /* A shard that was removed before the base was taken appears only in the log. */
    const bool is_in_base = json_object_get(check->base_indexes, key) != NULL;
    if (last != NULL ? entry->index != expected : is_in_base && entry->index > expected) {
        return archive_fail(check->archive, Q_ECORRUPT,
                            "the log of shard %u has entry %" PRIu64 " where %" PRIu64 " should be",
                            entry->shard, entry->index, expected);
    }
    (void)json_object_set_new(check->log_indexes, key, json_integer((json_int_t)entry->index));
    check->entry_count++;
    return Q_OK;
}

static int verify_log(struct verification *check, uint64_t first_segment, uint64_t end_segment)
{
    const struct archive_plan plan = {.first_segment = first_segment, .end_segment = end_segment};
    struct archive_cursor *cursor = archive_cursor_new(check->archive, &plan);
    struct archive_item item = {0};
    int result = Q_OK;
    while (result == Q_OK && item.kind != ARCHIVE_END) {
        result = archive_cursor_next(cursor, &item);
        if (result == Q_OK && item.kind == ARCHIVE_ENTRY) {
            result = verify_entry(check, &item.entry);
        }
    }
    if (result != Q_OK) {
        (void)json_object_clear(check->log_indexes);
    }
    check->segment_count += end_segment - first_segment;
    archive_cursor_free(cursor);
    return result;
}

static uint64_t end_of_stretch(const struct catalog *catalog,
                               const struct catalog_span *span,
                               size_t at)
{
    for (size_t i = at + 1; i < catalog->base_count; i++) {
        if (catalog->bases[i].is_full && catalog->bases[i].span == span->number) {
            return catalog->bases[i].start.segment;
        }
    }
    return span->end_segment;
}

static void verify_span(struct verification *check, const struct catalog_span *span)
{
    const struct catalog *catalog = &check->archive->catalog;
    (void)json_object_clear(check->log_indexes);
    for (size_t i = 0; i < catalog->base_count; i++) {
        const struct catalog_base *base = &catalog->bases[i];
        if (base->span != span->number || !base->is_full) {
            continue;
        }
        const int result = load_indexes(check, base);
        if (json_array_size(check->errors) == 0) { /* verify_bases may have reported this error. */
            record_result(check, base, result);
        }
        record_result(check, base,
                      verify_log(check, base->start.segment, end_of_stretch(catalog, span, i)));
    }
}

static void ignore_event(void *context, const struct catalog_event *event)
{
    (void)context;
    (void)event;
}

static void print_result(const struct verification *check, bool is_verified)
{
    const struct cluster_client *client = check->client;
    const struct catalog *catalog = &check->archive->catalog;
    const char *location = object_store_location(check->archive->store);
    char time[ARCHIVE_TIME_SIZE];
    if (client->output == CLI_JSON) {
        cluster_print_json_new(
            json_pack("[{so? sb sI sI sI sI sO}]", "directory", json_string(location), "verified",
                      is_verified, "cut_ms", (json_int_t)catalog_latest_ms(catalog), "bases",
                      (json_int_t)catalog->base_count, "segments", (json_int_t)check->segment_count,
                      "entries", (json_int_t)check->entry_count, "errors", check->errors),
            client->out);
    } else if (is_verified) {
        (void)fprintf(client->out,
                      "%s is a sound archive up to %s: %zu %s, and %" PRIu64 " log %s\n", location,
                      archive_time_text(catalog_latest_ms(catalog), time), catalog->base_count,
                      plural(catalog->base_count, "base", "bases"), check->entry_count,
                      plural(check->entry_count, "entry", "entries"));
    }
}

enum cli_exit archive_verify(const struct cluster_client *client, struct archive *archive)
{
    const struct catalog *catalog = &archive->catalog;
    struct verification check = {
        .client = client, .archive = archive, .errors = json_array(), .log_indexes = json_object()};
    struct archive_plan plan;
    /* For a lost end, archive_plan reports it. */
    if (archive->is_damaged && !archive->has_lost_end) {
        (void)snprintf(archive->error, sizeof archive->error,
                       "%.1100s; `quorate backup --rebuild-catalog` repairs it",
                       archive->end_warning);
        record_result(&check, &(struct catalog_base){.number = UINT64_MAX}, Q_ECORRUPT);
    } else if (!archive->is_damaged && archive_end_warning(archive) != NULL) {
        cluster_error(client, "warning: %s", archive_end_warning(archive));
    }
    if (archive_plan(archive, ARCHIVE_LATEST, &plan) != Q_OK) {
        record_result(&check, &(struct catalog_base){.number = UINT64_MAX}, Q_ENOTFOUND);
    } else {
        record_result(&check, &catalog->bases[0], archive_read_events(archive, ignore_event, NULL));
    }
    verify_bases(&check);
    for (size_t i = 0; i < catalog->span_count; i++) {
        verify_span(&check, &catalog->spans[i]);
    }
    const bool is_verified = json_array_size(check.errors) == 0;
    print_result(&check, is_verified);
    json_decref(check.errors);
    json_decref(check.base_indexes);
    json_decref(check.log_indexes);
    return is_verified ? CLI_OK : CLI_ERROR;
}
