/* The link with which each segment of format 2 begins (docs/formats/archive.md). It names the
 * previous segment by a hash of its contents, and may commit the archive. This file does no I/O. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_SEGMENT_HEADER_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_SEGMENT_HEADER_H

#include "cli/backup/archive/format/catalog.h"

/* The tag of the link as a segment's item. Its sized fields follow. */
#define SEGMENT_HEADER_TAG 0x7FU

enum segment_header_kind {
    SEGMENT_HEADER_NONE,     /* The segment is of format 1. */
    SEGMENT_HEADER_PART,     /* The segment counts only once a later one commits. */
    SEGMENT_HEADER_PROGRESS, /* Commits the catalog of an earlier full link, with a later end. */
    SEGMENT_HEADER_FULL      /* Commits the catalog that it holds. */
};

/* Borrows from the segment's body. */
struct segment_header {
    enum segment_header_kind kind;
    uint64_t previous_hash; /* 0 = the chain begins here. */
    uint64_t item_end;      /* From this segment up to the link's own, none has items. */
    bool has_items;         /* Behind the link. */
    struct bytes catalog;   /* Of SEGMENT_HEADER_FULL: encoded. */
    /* Of SEGMENT_HEADER_PROGRESS: */
    uint64_t full_link;
    struct catalog_position end;
    uint64_t complete_ms;
    struct bytes positions;
};

/* The name of a segment's body in the next link. Never 0. */
uint64_t segment_header_hash(struct bytes body);
/* Changes with every part of the catalog that SEGMENT_HEADER_PROGRESS does not carry. */
uint64_t segment_header_fingerprint(const struct catalog *catalog);

/* Appends the link of the segment that follows the catalog's end. `kind` is not
 * SEGMENT_HEADER_NONE. */
void segment_header_write(struct buf *out,
                          enum segment_header_kind kind,
                          const struct catalog *catalog);
/* Advances the catalog's end over a segment with such a link. */
void segment_header_advance(struct catalog *catalog,
                            enum segment_header_kind kind,
                            uint64_t hash,
                            bool has_items);

/* Reads the link at the start of a segment's body. False if it is malformed. */
bool segment_header_read(struct bytes body, struct segment_header *out_link);
/* The items behind the link. The body must have passed segment_header_read. */
struct bytes segment_header_items(struct bytes body);
/* Makes `catalog` the state that segment `number` commits. It is zeroed or valid, and for
 * SEGMENT_HEADER_PROGRESS it must be a state since the link's full link. False, with the catalog
 * unchanged, if the link commits nothing or does not fit. */
bool segment_header_apply(const struct segment_header *link,
                          uint64_t number,
                          uint64_t hash,
                          struct catalog *catalog);

#endif
