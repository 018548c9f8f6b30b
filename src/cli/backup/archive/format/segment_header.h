/* The header, also called the "link", with which each log segment of an archive in format 2 begins
 * (docs/formats/archive.md). It identifies the previous segment by a hash of its contents, and may
 * commit a new state of the archive's catalog. A "full link" is a header of kind
 * SEGMENT_HEADER_FULL. This module does no I/O. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_SEGMENT_HEADER_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_SEGMENT_HEADER_H

#include "cli/backup/archive/format/catalog.h"

/* The header is the segment's first item and has this tag. Its fields follow, prefixed by their
 * size. */
#define SEGMENT_HEADER_TAG 0x7FU

enum segment_header_kind {
    SEGMENT_HEADER_NONE,     /* The segment is of format 1. */
    SEGMENT_HEADER_PART,     /* The segment counts only once a later one commits. */
    SEGMENT_HEADER_PROGRESS, /* Commits the catalog of an earlier full link, with a later end. */
    SEGMENT_HEADER_FULL      /* Commits the catalog that the header contains. */
};

/* Borrows from the segment's body. */
struct segment_header {
    enum segment_header_kind kind;
    uint64_t previous_hash; /* 0 = the chain begins here. */
    uint64_t item_end;      /* No segment from this number up to the header's own has items. */
    bool has_items;         /* Items follow the header in this segment. */
    struct bytes catalog;   /* For SEGMENT_HEADER_FULL: the encoded catalog. */
    /* For SEGMENT_HEADER_PROGRESS: */
    uint64_t full_link;
    struct catalog_position end;
    uint64_t complete_ms;
    struct bytes positions;
};

/* Returns the hash by which the next header identifies this segment's body. Never 0. */
uint64_t segment_header_hash(struct bytes body);
/* Returns a hash of the parts of the catalog that SEGMENT_HEADER_PROGRESS does not carry. */
uint64_t segment_header_fingerprint(const struct catalog *catalog);

/* Appends the header of the segment that follows the catalog's end. `kind` must not be
 * SEGMENT_HEADER_NONE. */
void segment_header_write(struct buf *out,
                          enum segment_header_kind kind,
                          const struct catalog *catalog);
/* Advances the catalog's end over a segment with a header of this kind. */
void segment_header_advance(struct catalog *catalog,
                            enum segment_header_kind kind,
                            uint64_t hash,
                            bool has_items);

/* Reads the header at the start of a segment's body. Returns false if it is malformed. */
bool segment_header_read(struct bytes body, struct segment_header *out_link);
/* Returns the items after the header. The body must have passed segment_header_read. */
struct bytes segment_header_items(struct bytes body);
/* Updates `catalog` to the state that segment `number` commits. `catalog` must be zeroed or valid.
 * For SEGMENT_HEADER_PROGRESS it must already include the full link that the header builds on.
 * Returns false, with the catalog unchanged, if the header commits nothing or does not fit. */
bool segment_header_apply(const struct segment_header *link,
                          uint64_t number,
                          uint64_t hash,
                          struct catalog *catalog);

#endif
