#include "cli/import/writer.h"

#include "base/err.h"
#include "base/os/clock.h"

#include <stdio.h>
#include <unistd.h>

static void note_refusal(struct import_writer *writer, struct bytes key, const char *reason)
{
    /* A large key is written by several commands in a row, and counts once. */
    if (writer->refused > 0 && bytes_equal(key, buf_bytes(&writer->last_refused))) {
        return;
    }
    buf_clear(&writer->last_refused);
    buf_append(&writer->last_refused, key);
    if (writer->refused++ == 0) {
        import_print_key(key, writer->refused_key);
        (void)snprintf(writer->refusal, sizeof writer->refusal, "%s", reason);
    }
}

/* A session_refusal_fn. */
static bool take_refusal(void *context, struct bytes command, const char *reply)
{
    struct import_writer *writer = context;
    struct bytes name;
    struct bytes key;
    restore_writer_parse(command, &name, &key);
    note_refusal(writer, key, reply);
    if (!bytes_equal(name, bytes_of_text("SET")) && !bytes_equal(name, bytes_of_text("DEL"))) {
        restore_writer_give_up(&writer->writer, key);
    }
    return writer->refused < IMPORT_REFUSED_MAX;
}

void import_writer_init(struct import_writer *writer, struct cluster_session *reader)
{
    *writer = (struct import_writer){.reader = reader};
    /* SCAN sometimes returns a key twice, so a collection is deleted before each write. */
    writer->writer = (struct restore_writer){.session = reader,
                                             .refused = take_refusal,
                                             .refused_context = writer,
                                             .is_repeated = true,
                                             .replaces_sets = true,
                                             .id = clock_monotonic_us() ^ (uint64_t)getpid() << 44};
}

void import_writer_deinit(struct import_writer *writer)
{
    restore_writer_deinit(&writer->writer);
    resp_batch_deinit(&writer->renames);
    resp_batch_deinit(&writer->leftovers);
    buf_deinit(&writer->key);
    buf_deinit(&writer->last_refused);
}

/* A session_reply_fn for EXISTS. */
static bool take_existence(void *context, size_t place, const struct resp_connection *connection)
{
    struct import_writer *writer = context;
    const struct resp_reply_item *answer = &connection->items[0];
    /* A key that is too long counts as absent. Its refusal is reported when it is written. */
    const bool is_too_long = resp_connection_failed(connection, "TOOBIG");
    writer->choices[place].is_wanted =
        is_too_long || (answer->type == RESP_TYPE_INTEGER && answer->number == 0);
    return is_too_long || answer->type == RESP_TYPE_INTEGER;
}

/* Appends the temporary name of a key. That begins with the key, for the sake of access rules, and
 * has the same hash slot unless the key is very long or has stray braces. */
static void append_aside_name(struct buf *out, struct bytes key)
{
    buf_append(out, key);
    buf_append_text(out, "{");
    buf_append(out, bytes_of(key.data, key.size < KEY_SIZE_MAX / 4 ? key.size : 0));
    buf_append_text(out, "}quorate-import");
}

int import_writer_choose(void *context, struct import_key *keys, size_t count)
{
    struct import_writer *writer = context;
    struct buf commands = {0};
    writer->writer.now_ms = clock_wall_ms(); /* Data that has expired by now is skipped. */
    if (!writer->skips) {
        return Q_OK;
    }
    for (size_t i = 0; i < count; i++) {
        const struct bytes words[] = {bytes_of_text("EXISTS"), keys[i].key};
        resp_command(&commands, words, 2);
    }
    writer->choices = keys;
    const int result =
        cluster_session_ask(writer->reader, buf_bytes(&commands), count, take_existence, writer);
    buf_deinit(&commands);
    struct buf name = {0};
    for (size_t i = 0; i < count && result == Q_OK; i++) {
        writer->kept += keys[i].is_wanted ? 0 : 1;
        buf_clear(&name);
        append_aside_name(&name, keys[i].key);
        /* An interrupted import may have left its copy of a key that now exists. */
        if (!keys[i].is_wanted && buf_size(&name) <= KEY_SIZE_MAX) {
            const struct bytes words[] = {bytes_of_text("DEL"), buf_bytes(&name)};
            resp_batch_add(&writer->leftovers, words, 2);
        }
    }
    buf_deinit(&name);
    return result;
}

/* Writes a record under its key's temporary name. */
static int take_aside(struct import_writer *writer, struct record record)
{
    struct restore_writer *restore = &writer->writer;
    struct buf name = {0};
    if (record.kind != RECORD_ELEMENT) {
        buf_clear(&writer->key);
        buf_append(&writer->key, record.key);
        append_aside_name(&name, record.key);
        record.key = buf_bytes(&name);
    }
    const uint64_t written = restore->written;
    const int result = restore_writer_take(restore, &record);
    if (restore->written > written) {
        const struct bytes aside = buf_bytes(&restore->key);
        const struct bytes rename[] = {bytes_of_text("RENAMENX"), aside, buf_bytes(&writer->key)};
        resp_batch_add(&writer->renames, rename, 3);
        resp_batch_add(&writer->leftovers, (struct bytes[]){bytes_of_text("DEL"), aside}, 2);
    }
    buf_deinit(&name);
    return result;
}

int import_writer_take(void *context, const struct record *record)
{
    struct import_writer *writer = context;
    struct restore_writer *restore = &writer->writer;
    const char *limits = "a key may have 16 KiB, and a value 16 MiB";
    if (record->value.size <= VALUE_SIZE_MAX && record->key.size <= KEY_SIZE_MAX) {
        return writer->skips ? take_aside(writer, *record) : restore_writer_take(restore, record);
    }
    if (record->kind != RECORD_ELEMENT) {
        note_refusal(writer, record->key, limits);
        restore->is_given_up = true; /* Drops the key's elements. */
    } else if (!restore->is_given_up) {
        note_refusal(writer, buf_bytes(&restore->key), limits);
        restore_writer_give_up(restore, buf_bytes(&restore->key));
    }
    return Q_OK;
}

/* A session_reply_fn for RENAMENX. A missing key has expired, was given up, or was renamed by an
 * attempt whose reply was lost. */
static bool take_rename(void *context, size_t place, const struct resp_connection *connection)
{
    struct import_writer *writer = context;
    const struct resp_reply_item *answer = &connection->items[0];
    const bool is_taken = answer->type == RESP_TYPE_INTEGER && answer->number == 0;
    writer->overtaken = (place > 0 ? writer->overtaken : 0) + is_taken;
    return answer->type == RESP_TYPE_INTEGER ||
           bytes_starts_with(answer->bytes, "ERR no such key") ||
           resp_connection_failed(connection, "TOOBIG");
}

int import_writer_end_page(void *context)
{
    struct import_writer *writer = context;
    int result = restore_writer_flush(&writer->writer);
    if (result != Q_OK || writer->leftovers.count == 0) {
        return result;
    }
    if (writer->renames.count > 0) {
        result = cluster_session_ask(writer->reader, buf_bytes(&writer->renames.bytes),
                                     writer->renames.count, take_rename, writer);
        writer->kept += writer->overtaken;
        resp_batch_deinit(&writer->renames);
    }
    const int cleaned =
        cluster_session_write(writer->reader, &writer->leftovers, take_refusal, writer);
    return result != Q_OK ? result : cleaned;
}
