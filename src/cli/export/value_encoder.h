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

/* Where the values go. */
struct value_sink {
    struct rdb_writer *writer;
    /* Before a value is written to `writer`. `key` is borrowed until `end_key` returns. */
    void (*begin_key)(void *context, enum rdb_type type, struct bytes key, uint64_t expires_ms);
    /* After it. Q_OK, or an error that ends the export. */
    int (*end_key)(void *context);
    void *context;
    /* May be NULL. Takes a large bitmap in pieces, in place of `writer`; bytes outside them are
     * zero. The first piece is the last byte. Results as for `end_key`. */
    int (*put_piece)(void *context, uint64_t offset, struct bytes bytes);
};

/* The caller sets the first three members and zeroes the rest. */
struct value_encoder {
    struct value_sink sink;
    const struct export_server *server;
    uint64_t now_ms; /* Keys that expire up to then are left out. */
    /* Out. */
    uint64_t keys;
    uint64_t expired;
    uint64_t with_siblings; /* Keys that had concurrent values, of which one was kept. */
    struct buf key;         /* The current one. */
    char problem[200];      /* With it; empty if the sink failed. */
    /* Private. */
    struct part_reader parts;
    bool is_expired;
    struct stream_encoder stream;
    uint64_t bitmap_size; /* 0 until the first part of a large bitmap. */
    uint64_t bitmap_done; /* Bytes of it that are written. */
    /* Of a leaderless key: the kind of its visible parts, or 0, and these. */
    enum record_kind visible;
    bool has_hidden_parts;
    struct buf string;
    uint64_t string_expires_ms;
    struct counted_items items;
};

/* Visits a record; `context` is the encoder. Q_OK, or an error with `problem`. */
int value_encoder_take(void *context, const struct record *record);
void value_encoder_deinit(struct value_encoder *encoder);

#endif
