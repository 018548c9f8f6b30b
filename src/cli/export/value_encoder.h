/* Writes the records of a backup as RDB values, for a file or for RESTORE.
 *
 * A leaderless key becomes what a client reads: its newest string, or else its hash, or else its
 * set.
 */
#ifndef Q_CLI_EXPORT_VALUE_ENCODER_H
#define Q_CLI_EXPORT_VALUE_ENCODER_H

#include "cli/backup/format/part_reader.h"
#include "cli/export/server.h"
#include "cli/export/stream_encoder.h"

/* The destination of the encoded values. */
struct value_sink {
    struct rdb_writer *writer;
    /* Called before a value is written to `writer`. `key` is valid until `end_key` returns. */
    void (*begin_key)(void *context, enum rdb_type type, struct bytes key, uint64_t expires_ms);
    /* Called after a value is written. Returns Q_OK, or an error that ends the export. */
    int (*end_key)(void *context);
    void *context;
    /* May be NULL. If set, receives a large bitmap in pieces, instead of `writer`; bytes outside
     * the pieces are zero. The first piece is the bitmap's last byte. Results are as for
     * `end_key`. */
    int (*put_piece)(void *context, uint64_t offset, struct bytes bytes);
};

/* The caller sets the first three members and zeroes the rest. */
struct value_encoder {
    struct value_sink sink;
    const struct export_server *server;
    uint64_t now_ms; /* Keys that expire by this time are left out. */
    /* Output. */
    uint64_t keys;
    uint64_t expired;
    uint64_t with_siblings; /* Keys that had concurrent values, of which one was kept. */
    struct buf key;         /* The current key. */
    char problem[200];      /* Why that key cannot be exported; empty if the sink failed. */
    /* Private. */
    struct part_reader parts;
    bool is_expired;
    struct stream_encoder stream;
    uint64_t bitmap_size; /* 0 until the first part of a large bitmap. */
    uint64_t bitmap_done; /* Bytes of the bitmap written so far. */
    /* For a leaderless key: the kind of the parts that a client would read, or 0, followed by those
     * parts. */
    enum record_kind visible;
    bool has_hidden_parts;
    struct buf string;
    uint64_t string_expires_ms;
    struct counted_items items;
};

/* Encodes a record; `context` is the encoder. Returns Q_OK, or an error that `problem`
 * describes. */
int value_encoder_take(void *context, const struct record *record);
void value_encoder_deinit(struct value_encoder *encoder);

#endif
