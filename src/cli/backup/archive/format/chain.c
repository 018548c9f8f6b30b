#include "cli/backup/archive/format/chain.h"

#include "base/err.h"
#include "base/min_max.h"
#include "cli/backup/archive/format/segment_header.h"

#include <stdio.h>

/* Loading is retried, because an archiver may delete an object after it was listed and before it is
 * read. */
#define LOAD_ATTEMPTS 5
/* The search for the last commit gives up after this many unreadable segments. */
#define DAMAGED_SEGMENTS_MAX 100
/* How many segments after an unreadable one are tried, to learn from a header whether it was
 * empty. */
#define EMPTY_SEARCH_MAX 16

static bool is_damage(int result)
{
    return result == Q_ENOTFOUND || result == Q_ECORRUPT;
}

/* ---- listings ---- */

/* Each field is one more than the highest number listed for that kind of object, or 0. */
struct listed {
    uint64_t packs;
    uint64_t folders;
    uint64_t segments;
    uint64_t catalogs;
};

static bool note_name(void *context, const struct object_entry *entry)
{
    struct listed *listed = context;
    char name[ARCHIVE_NAME_SIZE];
    const char *slash = entry->is_folder ? strchr(entry->name, '/') : strrchr(entry->name, '/');
    const uint64_t number = slash != NULL ? catalog_leading_number(slash + 1) : 0;
    if (number > UINT64_MAX / (2 * ARCHIVE_PACK_SEGMENTS)) {
        return true;
    }
    if (strcmp(entry->name, archive_pack_name(number, name)) == 0) {
        listed->packs = number + 1;
    } else if (strcmp(entry->name, archive_pack_folder(number, name)) == 0) {
        listed->folders = number + 1;
    } else if (strcmp(entry->name, archive_object_name(ENVELOPE_SEGMENT, number, name)) == 0) {
        listed->segments = number + 1;
    } else if (strcmp(entry->name, archive_object_name(ENVELOPE_CATALOG, number, name)) == 0) {
        listed->catalogs = number + 1;
    }
    return true;
}

static int list_names(struct archive *archive, const char *prefix, struct listed *listed)
{
    const struct object_query query = {.prefix = prefix};
    return archive_store_result(archive,
                                object_store_list(archive->store, &query, note_name, listed));
}

int chain_find_end(struct archive *archive, uint64_t *out_end)
{
    struct listed listed = {0};
    int result = list_names(archive, ARCHIVE_LOG, &listed);
    /* A directory may have empty folders. */
    for (uint64_t folder = listed.folders, tries = 0;
         result == Q_OK && listed.segments == 0 && folder > listed.packs && tries < 2;
         folder--, tries++) {
        char name[ARCHIVE_NAME_SIZE];
        result = list_names(archive, archive_pack_folder(folder - 1, name), &listed);
    }
    if (result == Q_OK) {
        *out_end = listed.segments > 0 ? listed.segments : listed.packs * ARCHIVE_PACK_SEGMENTS;
    }
    return result;
}

int chain_find_catalog(struct archive *archive, uint64_t *out_number)
{
    struct listed listed = {0};
    const int result = list_names(archive, ARCHIVE_CATALOGS, &listed);
    if (result == Q_OK) {
        *out_number = listed.catalogs > 0 ? listed.catalogs - 1 : 0;
    }
    return result;
}

/* ---- the last commit ---- */

/* Turns the archive's error into the warning that its end is unproven. */
static void warn_of_end(struct archive *archive)
{
    (void)snprintf(archive->end_warning, sizeof archive->end_warning,
                   "%.1000s, so the end of the archive is unproven: later objects may be lost",
                   archive->error);
    archive->is_damaged = true;
}

/* Applies the commit in segment `number`, if it has one. A SEGMENT_HEADER_PROGRESS builds on an
 * earlier SEGMENT_HEADER_FULL, its "full link". Returns Q_EAGAIN if that has not been applied to
 * the catalog yet. */
static int apply_segment(struct archive *archive, uint64_t number, struct segment_header *out_link)
{
    char name[ARCHIVE_NAME_SIZE];
    struct buf body = {0};
    int result = archive_get_segment(archive, number, &body);
    if (result != Q_OK) {
        buf_deinit(&body);
        return result;
    }
    const bool is_read = segment_header_read(buf_bytes(&body), out_link);
    if (is_read && out_link->kind == SEGMENT_HEADER_PROGRESS && out_link->full_link < number &&
        !catalog_has_full_link(&archive->catalog, out_link->full_link)) {
        result = Q_EAGAIN;
    } else if (!is_read ||
               (out_link->kind >= SEGMENT_HEADER_PROGRESS &&
                !segment_header_apply(out_link, number, segment_header_hash(buf_bytes(&body)),
                                      &archive->catalog))) {
        result = archive_decode_result(archive, archive_object_name(ENVELOPE_SEGMENT, number, name),
                                       Q_ECORRUPT);
    }
    buf_deinit(&body);
    return result;
}

/* Applies the commit in segment *number, after its full link if needed. On damage, sets *number to
 * the segment at fault. */
static int apply_with_full_link(struct archive *archive, uint64_t *number)
{
    struct segment_header link = {0};
    int result = apply_segment(archive, *number, &link);
    if (result != Q_EAGAIN) {
        return result;
    }
    const uint64_t full_link = link.full_link;
    /* Applying a full link replaces the catalog. One from before the catalog's end would undo later
     * commits, so a segment that builds on such a link counts as damaged. */
    result = full_link >= archive->catalog.end.segment ? apply_segment(archive, full_link, &link)
                                                       : Q_EAGAIN;
    if (is_damage(result)) {
        *number = full_link;
        return result;
    }
    result = result == Q_OK ? apply_segment(archive, *number, &link) : result;
    char name[ARCHIVE_NAME_SIZE];
    return result == Q_EAGAIN
               ? archive_decode_result(
                     archive, archive_object_name(ENVELOPE_SEGMENT, *number, name), Q_ECORRUPT)
               : result;
}

/* Searches for the last commit, backwards from the last stored segment to the end of the catalog,
 * which may be zeroed. */
static int find_last_commit(struct archive *archive)
{
    uint64_t number = 0;
    int result = chain_find_end(archive, &number);
    archive->stored_end = number;
    for (unsigned damaged = 0; result == Q_OK && number > archive->catalog.end.segment &&
                               damaged < DAMAGED_SEGMENTS_MAX;) {
        number--;
        result = apply_with_full_link(archive, &number);
        if (is_damage(result)) {
            warn_of_end(archive);
            archive->has_lost_end = true;
            damaged++;
            result = Q_OK;
        }
    }
    return result;
}

/* ---- catalogs ---- */

/* Loads catalog `number`. A numbered catalog is accepted only if it has the archive id of the one
 * loaded before. */
static int load_catalog(struct archive *archive, uint64_t number)
{
    char name[ARCHIVE_NAME_SIZE];
    struct buf body = {0};
    struct catalog read = {0};
    int result = archive_get(archive, ENVELOPE_CATALOG, number, &body);
    const uint64_t id = archive->catalog.archive_id;
    if (result == Q_OK && catalog_read(buf_bytes(&body), &read) &&
        (number == 0 || (read.format == 2 && (id == 0 || id == read.archive_id)))) {
        catalog_deinit(&archive->catalog);
        archive->catalog = read;
    } else if (result == Q_OK) {
        catalog_deinit(&read);
        result = archive_decode_result(archive, archive_object_name(ENVELOPE_CATALOG, number, name),
                                       Q_ECORRUPT);
    }
    buf_deinit(&body);
    return result;
}

static int load_chain(struct archive *archive, uint64_t catalog_number)
{
    if (archive->catalog.format == 1) { /* Overwritten by a late request of a format 1 archiver. */
        catalog_deinit(&archive->catalog);
        (void)archive_decode_result(archive, ARCHIVE_CATALOG, Q_ECORRUPT);
        warn_of_end(archive);
    }
    int result = catalog_number > 0 ? load_catalog(archive, catalog_number) : Q_OK;
    if (is_damage(result)) {
        warn_of_end(archive);
    } else if (result != Q_OK) {
        return result;
    }
    const uint64_t known_end = archive->catalog.end.segment;
    const uint64_t known_ms = catalog_latest_ms(&archive->catalog);
    const bool is_final = archive->catalog.is_final;
    archive->catalog.is_final = false;
    result = find_last_commit(archive);
    /* The first numbered catalog is written before the first segment of format 2, so one must
     * exist. */
    if (result == Q_OK && catalog_number == 0 && !archive->is_damaged &&
        archive->catalog.end.segment > known_end) {
        (void)snprintf(archive->error, sizeof archive->error,
                       "the catalog in %s/" ARCHIVE_CATALOGS " is missing",
                       object_store_location(archive->store));
        warn_of_end(archive);
    }
    if (!archive->is_damaged && !archive->catalog.is_rebuilt) {
        const uint64_t latest_ms = catalog_latest_ms(&archive->catalog);
        archive->proven_ms = catalog_needs_segments_from(&archive->catalog, known_end)
                                 ? min_u64(known_ms, latest_ms)
                                 : latest_ms;
        archive->is_end_recorded = is_final && archive->stored_end <= known_end;
    }
    return result;
}

static int load_once(struct archive *archive)
{
    struct object_store *store = archive->store;
    catalog_deinit(&archive->catalog);
    *archive = (struct archive){.store = store};
    const int root_result = load_catalog(archive, 0);
    char root_error[ARCHIVE_ERROR_SIZE];
    memcpy(root_error, archive->error, sizeof root_error);
    if (is_damage(root_result)) {
        warn_of_end(archive);
    } else if (root_result != Q_OK) {
        return root_result;
    }
    uint64_t number = 0;
    int result = chain_find_catalog(archive, &number);
    if (result != Q_OK) {
        return result;
    }
    /* In format 1, this catalog is the commit. */
    if (archive->catalog.format == 1 && number == 0) {
        archive->proven_ms = catalog_latest_ms(&archive->catalog);
        archive->is_end_recorded = true;
        return Q_OK;
    }
    result = load_chain(archive, number);
    if (result == Q_OK && archive->catalog.format == 0) {
        memcpy(archive->error, root_error, sizeof root_error);
        return root_result != Q_OK ? root_result
                                   : archive_decode_result(archive, ARCHIVE_CATALOG, Q_ECORRUPT);
    }
    return result;
}

int chain_load(struct archive *archive)
{
    int result = load_once(archive);
    for (unsigned i = 1; i < LOAD_ATTEMPTS && result == Q_OK && archive->is_damaged; i++) {
        result = load_once(archive);
    }
    if (result == Q_OK && !archive->is_damaged && archive->catalog.is_rebuilt) {
        (void)snprintf(archive->end_warning, sizeof archive->end_warning,
                       "the catalog was rebuilt, so the end of the archive is unproven: later "
                       "objects may be lost");
    }
    return result;
}

/* ---- reading the log ---- */

/* Reads `item_end` from a segment's header. Returns false if the segment cannot be read, or is
 * void. */
static bool read_item_end(struct archive *archive, uint64_t number, uint64_t *out_item_end)
{
    if (number >= archive->catalog.end.segment) {
        *out_item_end = archive->catalog.item_end;
        return true;
    }
    struct buf body = {0};
    struct segment_header link;
    const bool is_read = !catalog_is_void(&archive->catalog, number) &&
                         archive_get_segment(archive, number, &body) == Q_OK &&
                         segment_header_read(buf_bytes(&body), &link);
    if (is_read) {
        *out_item_end = link.kind != SEGMENT_HEADER_NONE ? link.item_end : UINT64_MAX;
    }
    buf_deinit(&body);
    return is_read;
}

uint64_t chain_find_empty_end(struct archive *archive, uint64_t number)
{
    if (archive->catalog.format == 1) {
        return number;
    }
    if (archive->catalog.item_end <= number) {
        return archive->catalog.end.segment;
    }
    char error[ARCHIVE_ERROR_SIZE];
    memcpy(error, archive->error, sizeof error);
    uint64_t item_end = UINT64_MAX;
    uint64_t later = number + 1;
    bool is_read = read_item_end(archive, later, &item_end);
    while (!is_read && later < number + EMPTY_SEARCH_MAX) {
        is_read = read_item_end(archive, ++later, &item_end);
    }
    if (!is_read) { /* The rest of a pack may be lost. */
        later = (later / ARCHIVE_PACK_SEGMENTS + 1) * ARCHIVE_PACK_SEGMENTS;
        is_read = read_item_end(archive, later, &item_end);
    }
    memcpy(archive->error, error, sizeof error);
    return is_read && item_end <= number ? later : number;
}

int chain_check_link(struct archive *archive, uint64_t number, struct bytes body, uint64_t *hash)
{
    const struct catalog *catalog = &archive->catalog;
    struct segment_header link = {0};
    const bool continues =
        segment_header_read(body, &link) && (*hash == 0 || link.previous_hash == *hash);
    *hash = link.kind != SEGMENT_HEADER_NONE ? segment_header_hash(body) : 0;
    const bool is_head = catalog->head_hash != 0 && number + 1 == catalog->end.segment;
    if (continues && (!is_head || *hash == catalog->head_hash)) {
        return Q_OK;
    }
    char name[ARCHIVE_NAME_SIZE];
    return archive_fail(
        archive, Q_ECORRUPT, "%s/%s %s: one of them is from another copy of the archive",
        object_store_location(archive->store), archive_object_name(ENVELOPE_SEGMENT, number, name),
        continues ? "is not the segment that the catalog names"
                  : "does not continue the segment before it");
}
