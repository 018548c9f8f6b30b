/* The link with which each segment of format 2 begins (docs/formats/archive.md). It names the
 * previous segment by a hash of its contents, and may commit the archive. This file does no I/O. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_SEGMENT_HEADER_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_SEGMENT_HEADER_H

#include "cli/backup/archive/format/catalog.h"

/* The tag of the link as a segment's item. Its sized fields follow. */
#define LINK_TAG 0x7FU

enum link_kind {
    LINK_NONE,     /* The segment is of format 1. */
    LINK_PART,     /* The segment counts only once a later one commits. */
    LINK_PROGRESS, /* Commits the catalog of an earlier full link, with a later end. */
    LINK_FULL      /* Commits the catalog that it holds. */
};

/* Borrows from the segment's body. */
struct link {
    enum link_kind kind;
    uint64_t previous_hash; /* 0 = the chain begins here. */
    uint64_t item_end;      /* From this segment up to the link's own, none has items. */
    bool has_items;         /* Behind the link. */
    struct bytes catalog;   /* Of LINK_FULL: encoded. */
    /* Of LINK_PROGRESS: */
    uint64_t full_link;
    struct catalog_position end;
    uint64_t complete_ms;
    struct bytes positions;
};

/* The name of a segment's body in the next link. Never 0. */
uint64_t link_hash(struct bytes body);
/* Changes with every part of the catalog that LINK_PROGRESS does not carry. */
uint64_t link_fingerprint(const struct catalog *catalog);

/* Appends the link of the segment that follows the catalog's end. `kind` is not LINK_NONE. */
void link_write(struct buf *out, enum link_kind kind, const struct catalog *catalog);
/* Advances the catalog's end over a segment with such a link. */
void link_advance(struct catalog *catalog, enum link_kind kind, uint64_t hash, bool has_items);

/* Reads the link at the start of a segment's body. False if it is malformed. */
bool link_read(struct bytes body, struct link *out_link);
/* The items behind the link. The body must have passed link_read. */
struct bytes link_items(struct bytes body);
/* Makes `catalog` the state that segment `number` commits. It is zeroed or valid, and for
 * LINK_PROGRESS it must be a state since the link's full link. False, with the catalog unchanged,
 * if the link commits nothing or does not fit. */
bool link_apply(const struct link *link, uint64_t number, uint64_t hash, struct catalog *catalog);

#endif
