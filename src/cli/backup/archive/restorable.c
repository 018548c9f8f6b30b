#include "cli/backup/archive/restorable.h"

#include "base/err.h"
#include "base/min_max.h"
#include "cli/backup/archive/bases.h"
#include "cli/backup/archive/format/objects.h"
#include "cli/backup/format/manifest.h"
#include "cli/connect/cluster_client.h"
#include "db/archive/log_page.h"

json_t *archive_base_rows(const json_t *manifest, keyspace_id keyspace)
{
    json_t *rows = json_pack("[O*]", json_object_get(manifest, "root"));
    const json_t *keyspaces = json_object_get(manifest, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *stored = json_array_get(keyspaces, i);
        json_t *data = json_object_get(stored, "data");
        if ((keyspace == KEYSPACE_NONE || cluster_number(stored, "id") == keyspace) &&
            cluster_truth(json_array_get(data, 0), "rows")) {
            (void)json_array_extend(rows, data);
        }
    }
    return rows;
}

uint64_t archive_log_size(const struct archive *archive, const struct archive_plan *plan)
{
    const struct catalog *catalog = &archive->catalog;
    uint64_t from = 0;
    uint64_t to = catalog->end.log_size;
    /* A base's start in the log is earlier than the base's time, but not earlier than the previous
     * base's time. */
    for (size_t i = catalog->base_count; i > 0; i--) {
        const struct catalog_base *base = &catalog->bases[i - 1];
        if (base->number == plan->base_number) {
            from = base->start.log_size;
            break;
        }
        if (base->span != plan->span || (i > 1 && catalog->bases[i - 2].time_ms > plan->at_ms)) {
            to = base->start.log_size;
        }
    }
    return to - min_u64(from, to);
}

bool archive_span_has_ended(const struct archive *archive, const struct archive_plan *plan)
{
    return catalog_last_span(&archive->catalog)->number != plan->span;
}

uint64_t archive_last_watermark_ms(const struct archive *archive, const struct archive_plan *plan)
{
    struct log_positions positions;
    return !archive_span_has_ended(archive, plan) &&
                   log_positions_read(buf_bytes(&archive->catalog.positions), &positions)
               ? max_u64(positions.complete_ms, plan->complete_ms)
               : plan->complete_ms;
}

bool archive_base_has_expired(const struct archive *archive,
                              const char *folder,
                              uint64_t *out_first_ms)
{
    char error[ARCHIVE_ERROR_SIZE];
    struct archive *now = archive_open(archive->store, error);
    bool has_expired = now != NULL && now->catalog.base_count > 0 &&
                       now->catalog.archive_id == archive->catalog.archive_id;
    for (size_t i = 0; has_expired && i < now->catalog.base_count; i++) {
        char name[ARCHIVE_FOLDER_SIZE];
        has_expired = strcmp(archive_base_folder(now->catalog.bases[i].number, name), folder) != 0;
    }
    if (has_expired) {
        *out_first_ms = now->catalog.bases[0].time_ms;
    }
    archive_close(now);
    return has_expired;
}

/* ---- the nearest restorable times ---- */

static int verify_rows(struct archive *archive, const char *folder, keyspace_id keyspace)
{
    json_t *manifest = NULL;
    int err = archive_load_manifest(archive, folder, &manifest);
    if (err != Q_OK) {
        return err;
    }
    json_t *rows = archive_base_rows(manifest, keyspace);
    struct object_store *base = object_store_at(archive->store, folder);
    for (size_t i = 0; err == Q_OK && i < json_array_size(rows); i++) {
        err = manifest_verify_entry(base, json_array_get(rows, i), archive->error,
                                    sizeof archive->error);
    }
    object_store_close(base);
    json_decref(rows);
    json_decref(manifest);
    return err;
}

/* Reads the log as a restore would, up to the first watermark after the plan's time.
 * *out_watermark_ms is the last watermark that was read, also after an error. */
static int verify_log(struct archive *archive,
                      const struct archive_plan *plan,
                      uint64_t *out_watermark_ms)
{
    struct archive_cursor *cursor = archive_cursor_new(archive, plan);
    struct archive_item item = {.kind = ARCHIVE_ENTRY};
    int err = Q_OK;
    *out_watermark_ms = 0;
    while (err == Q_OK && item.kind != ARCHIVE_END && *out_watermark_ms <= plan->at_ms) {
        err = archive_cursor_next(cursor, &item);
        if (err == Q_OK && item.kind == ARCHIVE_WATERMARK) {
            *out_watermark_ms = item.time_ms;
        }
    }
    archive_cursor_free(cursor);
    return err;
}

/* Plans the last time up to `at_ms` that this base and its log can restore. Returns the same
 * results as archive_find_earlier. */
static int plan_from_base(struct archive *archive,
                          const struct catalog_base *base,
                          uint64_t at_ms,
                          keyspace_id keyspace,
                          struct archive_plan *out_plan)
{
    const uint64_t end_ms = catalog_find_span(&archive->catalog, base->span)->complete_ms;
    struct archive_query query = {min_u64(at_ms, end_ms), base->span, base->number + 1};
    struct archive_plan plan;
    uint64_t watermark_ms = 0;
    if (!base->is_full || base->time_ms > query.at_ms ||
        archive_plan_query(archive, &query, &plan) != Q_OK) {
        return Q_ENOTFOUND;
    }
    int err = verify_rows(archive, plan.base, keyspace);
    err = err == Q_OK ? verify_log(archive, &plan, &watermark_ms) : err;
    if (err != Q_OK && (err == Q_EUNAVAILABLE || watermark_ms <= base->time_ms)) {
        return err == Q_EUNAVAILABLE ? err : Q_ENOTFOUND;
    }
    query.at_ms = err == Q_OK ? query.at_ms : watermark_ms - 1;
    return archive_plan_query(archive, &query, out_plan);
}

static bool is_in_span(const struct catalog_base *base, const struct archive_query *query)
{
    return query->span == ARCHIVE_ANY_SPAN || query->span == base->span;
}

int archive_find_earlier(struct archive *archive,
                         const struct archive_query *query,
                         keyspace_id keyspace,
                         struct archive_plan *out_plan)
{
    int err = Q_ENOTFOUND;
    for (size_t i = archive->catalog.base_count; err == Q_ENOTFOUND && i > 0; i--) {
        const struct catalog_base *base = &archive->catalog.bases[i - 1];
        if (is_in_span(base, query) &&
            (query->below_base == 0 || base->number < query->below_base)) {
            err = plan_from_base(archive, base, query->at_ms, keyspace, out_plan);
        }
    }
    return err;
}

int archive_find_later(struct archive *archive,
                       const struct archive_query *query,
                       keyspace_id keyspace,
                       struct archive_plan *out_plan)
{
    int err = Q_ENOTFOUND;
    for (size_t i = 0; err == Q_ENOTFOUND && i < archive->catalog.base_count; i++) {
        const struct catalog_base *base = &archive->catalog.bases[i];
        if (is_in_span(base, query) && base->time_ms > query->at_ms) {
            err = plan_from_base(archive, base, base->time_ms, keyspace, out_plan);
        }
    }
    return err;
}
