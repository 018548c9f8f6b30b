/* Names, reads and writes the objects of an archive in its object store. Private to
 * cli/backup/archive. */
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
/* The number of segments in a folder, and in the pack object that may replace the folder. */
#define ARCHIVE_PACK_SEGMENTS UINT64_C(1000)
/* The longest time between the commits of an idle cluster. */
#define ARCHIVE_IDLE_MS_MAX UINT64_C(10000)

struct archive {
    struct object_store *store; /* Borrowed. */
    struct catalog catalog;
    char error[ARCHIVE_ERROR_SIZE];
    /* Why the archive's end is unproven; empty if no doubt. */
    char end_warning[ARCHIVE_ERROR_SIZE];
    bool is_damaged;     /* `end_warning` names a catalog or a segment that cannot be read. */
    bool has_lost_end;   /* The unreadable object is a segment after the last readable commit. */
    uint64_t stored_end; /* In format 2: one past the last segment that the store had at opening. */
    /* As of opening: the last time that a stored catalog covers, so that the loss of any entry up
     * to it would be detected; 0 = none. */
    uint64_t proven_ms;
    bool is_end_recorded; /* As of opening: a stored catalog shows that nothing was committed later.
                           */
};

/* These four functions write an object's or folder's name, and return `out`. Names sort by their
 * numbers. Catalog 0 is ARCHIVE_CATALOG. */
const char *archive_object_name(enum envelope_kind kind,
                                uint64_t number,
                                char out[ARCHIVE_NAME_SIZE]);
const char *archive_pack_name(uint64_t pack, char out[ARCHIVE_NAME_SIZE]);
const char *archive_pack_folder(uint64_t pack, char out[ARCHIVE_NAME_SIZE]); /* Ends in a slash. */
const char *archive_base_folder(uint64_t number, char out[ARCHIVE_FOLDER_SIZE]);

struct envelope_place archive_place(const struct archive *archive,
                                    enum envelope_kind kind,
                                    uint64_t number);

/* Both return `result`, and set the archive's error unless it is Q_OK. Use archive_store_result
 * after a call of the store, and archive_decode_result after decoding an object. */
int archive_store_result(struct archive *archive, int result);
int archive_decode_result(struct archive *archive, const char *name, int result);
/* Sets the archive's error, and returns `result`. */
int archive_fail(struct archive *archive, int result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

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
