/* The envelope that wraps an archive's catalogs, segments and event pages: a format version, LZ4
 * compression and a checksum (docs/formats/archive.md). The checksum also covers the object's place
 * (struct envelope_place), so an object of another archive or with another number is refused. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_ENVELOPE_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_ENVELOPE_H

#include "base/os/buf.h"

#define ARCHIVE_FORMAT 2

#define ENVELOPE_HEAD_SIZE ((size_t)14)
/* Large enough for a full segment plus the largest log entry. */
#define ENVELOPE_BODY_SIZE_MAX ((size_t)64 * 1024 * 1024)
#define ENVELOPE_SIZE_MAX      (ENVELOPE_BODY_SIZE_MAX + ENVELOPE_BODY_SIZE_MAX / 128)

enum envelope_kind { ENVELOPE_CATALOG = 1, ENVELOPE_SEGMENT = 2, ENVELOPE_EVENTS = 3 };

/* Where an object belongs. `archive_id` is 0 for a catalog. An envelope of format 2 stores its
 * archive id, and reading with an `archive_id` of 0 accepts any. */
struct envelope_place {
    enum envelope_kind kind;
    uint64_t archive_id;
    uint64_t number;
    bool is_format_2; /* Used only when writing. */
};

void envelope_write(struct buf *out, struct envelope_place place, struct bytes body);

/* envelope_size and envelope_read return Q_OK, Q_EPROTO for a later format, or Q_ECORRUPT. */

/* Computes the size of the whole envelope that begins with `head`. */
int envelope_size(struct bytes head, size_t *out_size);
/* Verifies and decompresses an envelope, replacing the contents of `out_body`. */
int envelope_read(struct bytes in, struct envelope_place place, struct buf *out_body);

#endif
