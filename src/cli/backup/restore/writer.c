#include "cli/backup/restore/writer.h"

#include "base/err.h"
#include "db/types/type.h"

#include <stdio.h>

/* A node reads 1,000 commands of a connection at a time. With a batch of several times that, it
 * applies some while it syncs the next, and idles only between batches. */
#define COMMANDS_MAX 16000
#define BATCH_SIZE   ((size_t)4 * 1024 * 1024)
/* Limits of one RPUSH or similar command, far below those of a request. */
#define ELEMENTS_MAX  1000
#define ELEMENTS_SIZE ((size_t)512 * 1024)
/* A hash or set of up to this many elements keeps its insertion order. */
#define ORDERED_MAX 128
/* Limits of one MSET, and of a value in it. */
#define STRINGS_SIZE    ((size_t)64 * 1024)
#define STRINGS_MAX     1000
#define JOINED_SIZE_MAX 4096
/* The number of words in "Q.WITH REQID id". */
#define PREFIX_COUNT 3
/* REQIDs are backdated by this much, because clocks may differ: a REQID's time may be up to 10
 * minutes behind the leader's, but only one minute ahead. */
#define ID_BEHIND_MS (UINT64_C(4) * 60 * 1000)

void restore_writer_deinit(struct restore_writer *writer)
{
    resp_batch_deinit(&writer->removals);
    resp_batch_deinit(&writer->writes);
    resp_batch_deinit(&writer->expiries);
    part_reader_deinit(&writer->parts);
    buf_deinit(&writer->strings);
    buf_deinit(&writer->key);
    buf_deinit(&writer->elements);
}

static int write_batch(struct restore_writer *writer, struct resp_batch *batch)
{
    return cluster_session_write(writer->session, batch, writer->refused, writer->refused_context);
}

static void push_strings(struct restore_writer *writer)
{
    const struct bytes name = bytes_of_text("MSET");
    const struct resp_pieces pieces = {.first = &name,
                                       .first_count = 1,
                                       .rest = buf_bytes(&writer->strings),
                                       .rest_count = 2 * writer->string_count};
    if (writer->string_count > 0) {
        resp_batch_add_pieces(&writer->writes, &pieces);
    }
    buf_clear(&writer->strings);
    writer->string_count = 0;
}

static bool is_over(const struct restore_writer *writer, uint64_t expires_ms)
{
    return expires_ms != 0 && expires_ms <= writer->now_ms;
}

/* RPUSH is the one command that must not take effect twice. */
static void push_list(struct restore_writer *writer, struct resp_pieces pieces)
{
    char id[64];
    (void)snprintf(id, sizeof id, "%llu-%016llx_%llu",
                   (unsigned long long)(cluster_time_now_ms(writer->time) - ID_BEHIND_MS),
                   (unsigned long long)writer->id, (unsigned long long)++writer->last_push);
    const struct bytes first[PREFIX_COUNT + 2] = {
        bytes_of_text("Q.WITH"), bytes_of_text("REQID"), bytes_of_text(id),
        bytes_of_text(type_list.restore), buf_bytes(&writer->key)};
    pieces.first = first;
    pieces.first_count = PREFIX_COUNT + 2;
    resp_batch_add_pieces(&writer->writes, &pieces);
}

/* Turns the waiting elements, if any, into a command. */
static void push(struct restore_writer *writer)
{
    if (writer->element_count == 0) {
        return;
    }
    const bool is_hash = writer->kind == RECORD_HASH;
    const char *name = writer->merges ? "Q.RESTORE" : type_of_record(writer->kind)->restore;
    const struct bytes first[] = {bytes_of_text(name), buf_bytes(&writer->key),
                                  bytes_of_text(is_hash ? "HASH" : "SET")};
    const struct resp_pieces pieces = {.first = first,
                                       .first_count = writer->merges ? 3 : 2,
                                       .rest = buf_bytes(&writer->elements),
                                       .rest_count = writer->element_count};
    if (writer->kind == RECORD_LIST) {
        push_list(writer, pieces);
    } else {
        resp_batch_add_pieces(&writer->writes, &pieces);
    }
    buf_clear(&writer->elements);
    writer->element_count = 0;
}

int restore_writer_flush(struct restore_writer *writer)
{
    push_strings(writer);
    push(writer);
    int result = write_batch(writer, &writer->removals);
    result = result == Q_OK ? write_batch(writer, &writer->writes) : result;
    result = result == Q_OK ? write_batch(writer, &writer->expiries) : result;
    /* Delete the keys that were given up during the writes. */
    return result == Q_OK ? write_batch(writer, &writer->removals) : result;
}

static int flush_if_full(struct restore_writer *writer)
{
    const bool is_full = writer->writes.count + writer->expiries.count >= COMMANDS_MAX ||
                         buf_size(&writer->writes.bytes) >= BATCH_SIZE;
    return is_full ? restore_writer_flush(writer) : Q_OK;
}

/* ---- strings ---- */

static int take_string(struct restore_writer *writer, const struct record_part *part)
{
    uint8_t expiry_text[20];
    uint8_t position_text[20];
    const struct bytes key = buf_bytes(&writer->key);
    const struct bytes expiry = resp_number((int64_t)part->expires_ms, expiry_text);
    const bool is_alone = writer->parts.kind == RECORD_STRING;
    if (writer->merges && (writer->keeps_siblings || !is_alone)) {
        const struct bytes words[] = {bytes_of_text("Q.RESTORE"),
                                      key,
                                      bytes_of_text("STRING"),
                                      resp_number((int64_t)writer->position, position_text),
                                      expiry,
                                      part->value};
        resp_batch_add(&writer->writes, words, 6);
        return flush_if_full(writer);
    }
    if (is_alone && writer->joins_strings && part->expires_ms == 0 &&
        part->value.size <= JOINED_SIZE_MAX) {
        resp_word(&writer->strings, key);
        resp_word(&writer->strings, part->value);
        if (++writer->string_count >= STRINGS_MAX || buf_size(&writer->strings) >= STRINGS_SIZE) {
            push_strings(writer);
        }
        return flush_if_full(writer);
    }
    const struct bytes words[] = {bytes_of_text("SET"), key, part->value, bytes_of_text("PXAT"),
                                  expiry};
    resp_batch_add(&writer->writes, words, part->expires_ms != 0 ? 5 : 3);
    return flush_if_full(writer);
}

/* ---- collections ---- */

/* Like push, when more of the collection follows. A list is flushed to keep its order, and so is a
 * hash or set that may be small enough to have one. */
static int push_partial(struct restore_writer *writer)
{
    push(writer);
    const bool has_order = writer->kind == RECORD_LIST || writer->parts_taken <= ORDERED_MAX;
    return has_order ? restore_writer_flush(writer) : flush_if_full(writer);
}

static int take_element(struct restore_writer *writer, const struct record_part *part)
{
    const bool has_name = part_has_name(part->kind);
    const size_t size = buf_size(&writer->elements) + part->name.size + part->value.size;
    const bool begins_command =
        part->kind != writer->kind || size > ELEMENTS_SIZE || writer->element_count >= ELEMENTS_MAX;
    const int result = begins_command && writer->element_count > 0 ? push_partial(writer) : Q_OK;
    if (result != Q_OK || writer->is_given_up) {
        return result;
    }
    writer->kind = part->kind;
    if (has_name) {
        resp_word(&writer->elements, part->name);
    }
    resp_word(&writer->elements, part->value);
    writer->element_count += has_name ? 2 : 1;
    if (part->expires_ms != 0) {
        uint8_t text[20];
        const struct bytes words[] = {bytes_of_text("HPEXPIREAT"),
                                      buf_bytes(&writer->key),
                                      resp_number((int64_t)part->expires_ms, text),
                                      bytes_of_text("FIELDS"),
                                      bytes_of_text("1"),
                                      part->name};
        resp_batch_add(&writer->expiries, words, sizeof words / sizeof words[0]);
    }
    return Q_OK;
}

void restore_writer_give_up(struct restore_writer *writer, struct bytes key)
{
    const struct bytes words[] = {bytes_of_text("DEL"), key};
    resp_batch_add(&writer->removals, words, 2);
    if (bytes_equal(key, buf_bytes(&writer->key))) {
        writer->is_given_up = true;
        writer->element_count = 0;
        buf_clear(&writer->elements);
    }
}

void restore_writer_parse(struct bytes command, struct bytes *out_name, struct bytes *out_key)
{
    const bool has_prefix = bytes_equal(resp_word_of(command, 0), bytes_of_text("Q.WITH"));
    const size_t place = has_prefix ? PREFIX_COUNT : 0;
    *out_name = resp_word_of(command, place);
    *out_key = resp_word_of(command, place + 1);
}

/* ---- keys ---- */

/* Returns the key's expiry time if it is a collection, and otherwise 0: the parts of strings carry
 * their own. */
static uint64_t collection_expiry(const struct restore_writer *writer)
{
    const enum record_kind kind = writer->parts.kind;
    return kind == RECORD_STRING || kind == RECORD_SIBLINGS ? 0 : writer->parts.expires_ms;
}

void restore_writer_begin_key(struct restore_writer *writer,
                              enum record_kind kind,
                              struct bytes key,
                              uint64_t expires_ms)
{
    writer->parts.kind = kind;
    writer->parts.expires_ms = expires_ms;
    writer->is_given_up = false;
    writer->position = 0;
    writer->parts_taken = 0;
    buf_clear(&writer->key);
    buf_append(&writer->key, key);
    writer->bytes += key.size;
}

/* Deletes what an earlier run has left of the key, unless the write replaces it anyway. */
static void clear_key(struct restore_writer *writer)
{
    const enum record_kind kind = writer->parts.kind;
    const bool is_replaced = kind == RECORD_STRING ? writer->keeps_siblings
                                                   : kind != RECORD_SET || writer->replaces_sets;
    if (writer->is_repeated && is_replaced) {
        const struct bytes words[] = {bytes_of_text("DEL"), buf_bytes(&writer->key)};
        resp_batch_add(&writer->removals, words, 2);
    }
}

static int take_part(struct restore_writer *writer, const struct record_part *part)
{
    writer->position++;
    writer->expiring += part->expires_ms != 0;
    if (is_over(writer, part->expires_ms) || is_over(writer, collection_expiry(writer))) {
        return Q_OK;
    }
    if (writer->parts_taken++ == 0) {
        clear_key(writer);
    }
    writer->bytes += part->name.size + part->value.size;
    if (part->kind == RECORD_STRING) {
        return take_string(writer, part);
    }
    return take_element(writer, part);
}

int restore_writer_add_part(struct restore_writer *writer, const struct record_part *part)
{
    if (part->kind == RECORD_BITMAP) {
        writer->parts.kind = RECORD_BITMAP;
    }
    return take_part(writer, part);
}

int restore_writer_end_key(struct restore_writer *writer)
{
    if (writer->parts_taken == 0) {
        writer->skipped++;
        return Q_OK;
    }
    push(writer);
    writer->written++;
    if (collection_expiry(writer) != 0) {
        uint8_t text[20];
        const struct bytes words[] = {bytes_of_text("PEXPIREAT"), buf_bytes(&writer->key),
                                      resp_number((int64_t)collection_expiry(writer), text)};
        resp_batch_add(&writer->expiries, words, 3);
        writer->expiring++;
    }
    return flush_if_full(writer);
}

int restore_writer_take(void *context, const struct record *record)
{
    struct restore_writer *writer = context;
    struct record_part part;
    if (record->kind != RECORD_ELEMENT) {
        restore_writer_begin_key(writer, record->kind, record->key, record->expires_ms);
    }
    if (writer->is_given_up || !part_reader_take(&writer->parts, record, &part)) {
        return Q_OK;
    }
    const int result = take_part(writer, &part);
    return result == Q_OK && record->is_last && !writer->is_given_up
               ? restore_writer_end_key(writer)
               : result;
}
