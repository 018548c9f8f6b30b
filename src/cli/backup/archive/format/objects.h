/* The objects of an archive: their names, and how they are read. Private to this folder. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_OBJECTS_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_OBJECTS_H

#include "cli/backup/archive/archive.h"
#include "cli/backup/archive/format/catalog.h"
#include "cli/backup/archive/format/envelope.h"
#include "cli/backup/store/object_store.h"

#define ARCHIVE_CATALOG  "archive.catalog"
#define ARCHIVE_CATALOGS "catalogs/"
#define ARCHIVE_BASES    "bases"
#define ARCHIVE_EVENTS   "events/"
#define ARCHIVE_LOG      "log/"

#define ARCHIVE_NAME_SIZE 64
/* Segments in a folder, and in the pack that may replace it. */
#define ARCHIVE_PACK_SEGMENTS UINT64_C(1000)
/* The longest time between the commits of an idle cluster. */
#define ARCHIVE_IDLE_MS_MAX UINT64_C(10000)

struct archive {
    struct object_store *store; /* Borrowed. */
    struct catalog catalog;
    char error[ARCHIVE_ERROR_SIZE];
    char end_warning[ARCHIVE_ERROR_SIZE]; /* Empty = none. */
    bool is_damaged;     /* The warning names a catalog or a segment that cannot be read. */
    bool has_lost_end;   /* That is a segment behind the last commit that could be read. */
    uint64_t stored_end; /* Of format 2: behind the last segment that the store had at opening. */
    /* At opening: the last time for which a stored catalog vouches, so that the loss of any entry
     * up to it would show; 0 = none. */
    uint64_t proven_ms;
    bool
        is_end_recorded; /* At opening: that catalog also shows that nothing was committed later. */
};

/* All four return `out`. Names sort by their numbers. Catalog 0 is ARCHIVE_CATALOG. */
const char *archive_object_name(enum envelope_kind kind,
                                uint64_t number,
                                char out[ARCHIVE_NAME_SIZE]);
const char *archive_pack_name(uint64_t pack, char out[ARCHIVE_NAME_SIZE]);
const char *archive_pack_folder(uint64_t pack, char out[ARCHIVE_NAME_SIZE]); /* With a slash. */
const char *archive_base_folder(uint64_t number, char out[ARCHIVE_FOLDER_SIZE]);

struct envelope_place archive_place(const struct archive *archive,
                                    enum envelope_kind kind,
                                    uint64_t number);

/* Both return `result`, and set the archive's error unless that is Q_OK. The first is for a call of
 * the store, and the second for the decoding of an object. */
int archive_store_result(struct archive *archive, int result);
int archive_decode_result(struct archive *archive, const char *name, int result);

/* Replaces the contents of `out_body` with those of a verified object. */
int archive_get(struct archive *archive,
                enum envelope_kind kind,
                uint64_t number,
                struct buf *out_body);

/* Replaces the contents of `out_stored` with the next envelope of the pack `name`, unverified. */
int archive_take_envelope(struct archive *archive,
                          const char *name,
                          struct object_reader *pack,
                          struct buf *out_stored);
/* Like archive_get, for one segment, which may be in a pack. A cursor reads many of them faster. */
int archive_get_segment(struct archive *archive, uint64_t number, struct buf *out_body);
/* Stores the archive's catalog. Only number 0 may replace an object. */
int archive_put_catalog(struct archive *archive, uint64_t number);

/* Visits the events from the first base on, in the order in which they were archived. */
typedef void (*archive_event_fn)(void *context, const struct catalog_event *event);
int archive_read_events(struct archive *archive, archive_event_fn visit, void *context);

#endif
