/* The envelope of every object that an archive adds to its bases: format version, LZ4 and a
 * checksum (docs/formats/archive.md). The checksum also covers the object's place, so an object of
 * another archive or with another number is refused. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_ENVELOPE_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_ENVELOPE_H

#include "base/os/buf.h"

#define ARCHIVE_FORMAT 2

#define ENVELOPE_HEAD_SIZE ((size_t)14)
/* A full segment and the largest log entry fit. */
#define ENVELOPE_BODY_SIZE_MAX ((size_t)64 * 1024 * 1024)
#define ENVELOPE_SIZE_MAX      (ENVELOPE_BODY_SIZE_MAX + ENVELOPE_BODY_SIZE_MAX / 128)

enum envelope_kind { ENVELOPE_CATALOG = 1, ENVELOPE_SEGMENT = 2, ENVELOPE_EVENTS = 3 };

/* A catalog's id is 0. An envelope of format 2 holds its id, and is read with any if this is 0. */
struct envelope_place {
    enum envelope_kind kind;
    uint64_t archive_id;
    uint64_t number;
    bool is_format_2; /* For writing. */
};

void envelope_write(struct buf *out, struct envelope_place place, struct bytes body);

/* These two return Q_OK, Q_EPROTO for a later format, or Q_ECORRUPT. */

/* The size of the whole envelope that begins with `head`. */
int envelope_size(struct bytes head, size_t *out_size);
/* Replaces the contents of `out_body`. */
int envelope_read(struct bytes in, struct envelope_place place, struct buf *out_body);

#endif
