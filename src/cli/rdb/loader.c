#include "cli/rdb/loader.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/backup/restore/writer.h"
#include "cli/import/source.h"
#include "cli/rdb/parts.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* The clock is read once per this many keys. */
#define CLOCK_KEYS 256

struct loading {
    struct rdb_loader *loader;
    struct rdb_input input;
    struct rdb_parts parts;
    struct cluster_session session;
    struct restore_writer writer;
    uint64_t key_count; /* Keys read so far. */
    uint64_t database;
    char keyspace[64]; /* The keyspace that `database` fills; empty if it is left out. */
    /* State of the current key. */
    uint64_t expires_ms;
    bool has_live_part;
};

static int fail_here(struct loading *loading, int err, const char *problem)
{
    rdb_input_describe(&loading->input, problem, loading->loader->error);
    return err;
}

/* ---- the cluster ---- */

/* A session_refusal_fn. Commands are sent long after their keys were read, so the key is taken from
 * the command. */
static bool note_refusal(void *context, struct bytes command, const char *reply)
{
    struct loading *loading = context;
    struct bytes name;
    struct bytes key;
    char printed[IMPORT_EXAMPLE_SIZE];
    restore_writer_parse(command, &name, &key);
    if (bytes_equal_word(name, "FUNCTION")) {
        struct bytes code = resp_word_of(command, 3);
        struct bytes line = resp_info_take(&code, '\n');
        (void)resp_info_take(&line, '=');
        import_print_key(line, printed);
        (void)snprintf(
            loading->loader->error, RDB_ERROR_SIZE, "the function library \"%s\" is refused: %s%s",
            printed, reply,
            strstr(reply, "already exists") != NULL
                ? ". FUNCTION LIST shows which library has that function here. If an earlier "
                  "import left it, remove it with FUNCTION DELETE and repeat the command"
                : "");
        return false;
    }
    import_print_key(key, printed);
    (void)snprintf(loading->loader->error, RDB_ERROR_SIZE, "keyspace %s refuses key \"%s\"%s: %s",
                   loading->keyspace, printed,
                   bytes_equal_word(name, "MSET") ? " or a string after it" : "", reply);
    return false;
}

/* Returns `err`, a result of the writer, and sets the loader's error if it has none yet. */
static int after_writing(struct loading *loading, int err)
{
    struct rdb_loader *loader = loading->loader;
    if (err != Q_OK && loader->error[0] == '\0') {
        (void)snprintf(loader->error, RDB_ERROR_SIZE, "writing to %.200s failed: %s",
                       loader->locator->address, loading->session.error);
    }
    return err;
}

static int select_database(struct loading *loading, uint64_t database)
{
    struct rdb_loader *loader = loading->loader;
    const int err = after_writing(loading, restore_writer_flush(&loading->writer));
    if (err != Q_OK) {
        return err;
    }
    const char *keyspace = loader->keyspace_of(loader->context, database);
    loading->database = database;
    (void)snprintf(loading->keyspace, sizeof loading->keyspace, "%s",
                   keyspace != NULL ? keyspace : "");
    cluster_session_select(&loading->session, keyspace != NULL ? keyspace : "0");
    return Q_OK;
}

static int load_function(struct loading *loading, struct bytes code)
{
    struct rdb_loader *loader = loading->loader;
    loader->functions++;
    if (loader->is_dry || loader->skips_functions) {
        return Q_OK;
    }
    if (loader->take_library != NULL) {
        loader->take_library(loader->context, code);
    }
    const struct bytes words[] = {bytes_of_text("FUNCTION"), bytes_of_text("LOAD"),
                                  bytes_of_text("REPLACE"), code};
    struct resp_batch batch = {0};
    resp_batch_add(&batch, words, 4);
    const int err = cluster_session_write(&loading->session, &batch, note_refusal, loading);
    resp_batch_deinit(&batch);
    return after_writing(loading, err);
}

/* ---- keys ---- */

static int read_input(void *context, uint8_t *out, size_t size)
{
    const struct rdb_loader *loader = ((struct loading *)context)->loader;
    return loader->read(loader->context, out, size);
}

static bool is_live(const struct loading *loading, uint64_t expires_ms)
{
    return expires_ms == 0 || expires_ms > loading->writer.now_ms;
}

static int take_item(void *context, const struct rdb_item *item)
{
    struct loading *loading = context;
    struct record_part part;
    if (loading->keyspace[0] == '\0' || !is_live(loading, loading->expires_ms)) {
        return Q_OK;
    }
    if (item->kind == RDB_ITEM_PIECE && item->piece.offset > BITMAP_SIZE_MAX) {
        return Q_ETOOBIG;
    }
    const int err = rdb_parts_take(&loading->parts, item, &part);
    if (err == Q_EIO) {
        char problem[200];
        (void)snprintf(problem, sizeof problem, "the temporary file in $TMPDIR failed: %s",
                       strerror(errno));
        return fail_here(loading, err, problem);
    }
    if (err != Q_OK) {
        return err == Q_EAGAIN ? Q_OK : err;
    }
    if (part.name.size > VALUE_SIZE_MAX || part.value.size > VALUE_SIZE_MAX ||
        buf_size(&loading->input.key) > KEY_SIZE_MAX) {
        return Q_ETOOBIG;
    }
    part.expires_ms = part.kind == RECORD_STRING ? loading->expires_ms : part.expires_ms;
    loading->has_live_part |= is_live(loading, part.expires_ms);
    return loading->loader->is_dry
               ? Q_OK
               : after_writing(loading, restore_writer_add_part(&loading->writer, &part));
}

static int load_value(struct loading *loading, const struct rdb_record *record)
{
    struct rdb_loader *loader = loading->loader;
    loading->expires_ms = record->expires_ms;
    loading->has_live_part = false;
    rdb_parts_begin(&loading->parts, record->value_kind);
    restore_writer_begin_key(&loading->writer, loading->parts.kind, record->name,
                             loading->expires_ms);
    const int err = rdb_file_read_value(&loading->input.file);
    if (err != Q_OK || loading->keyspace[0] == '\0') {
        return err;
    }
    if (!rdb_parts_are_complete(&loading->parts)) {
        return Q_EPROTO;
    }
    if (loading->has_live_part && loader->take_key != NULL) {
        loader->take_key(loader->context, loading->database, record->name);
    }
    loader->keys += loading->has_live_part;
    loader->expired += !loading->has_live_part;
    return loader->is_dry ? Q_OK : after_writing(loading, restore_writer_end_key(&loading->writer));
}

static int take_module_key(struct loading *loading, const struct rdb_record *record)
{
    char problem[100];
    if (loading->keyspace[0] == '\0' || !is_live(loading, record->expires_ms)) {
        return Q_OK;
    }
    loading->loader->module_keys++;
    (void)snprintf(problem, sizeof problem, "the module type %s is not supported", record->module);
    return loading->loader->skips_modules ? Q_OK : fail_here(loading, Q_EPROTO, problem);
}

static int take_key(struct loading *loading, const struct rdb_record *record)
{
    const bool changes_database = loading->key_count == 0 || record->database != loading->database;
    const int err = changes_database ? select_database(loading, record->database) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    if (loading->key_count++ % CLOCK_KEYS == 0 && !loading->loader->keeps_expired) {
        loading->writer.now_ms = clock_wall_ms();
    }
    return record->kind == RDB_RECORD_KEY ? load_value(loading, record)
                                          : take_module_key(loading, record);
}

/* ---- the file ---- */

static int take_record(struct loading *loading, const struct rdb_record *record)
{
    struct rdb_loader *loader = loading->loader;
    switch (record->kind) {
    case RDB_RECORD_KEY:
    case RDB_RECORD_MODULE_KEY: return take_key(loading, record);
    case RDB_RECORD_FUNCTION: return load_function(loading, record->value);
    case RDB_RECORD_AUX:
        loader->is_of_cluster |=
            bytes_equal(record->name, bytes_of_text("slot-info")); /* Written by Valkey. */
        if (loader->take_aux != NULL) {
            loader->take_aux(loader->context, record->name, record->value);
        }
        return Q_OK;
    case RDB_RECORD_MODULE_AUX: return Q_OK; /* Redis 8 writes some even if no module is used. */
    case RDB_RECORD_END: break;
    }
    loader->size = loading->input.file.offset;
    loader->is_of_cluster |= loading->input.file.has_slots;
    loader->has_checksum = loading->input.file.has_checksum;
    return after_writing(loading, restore_writer_flush(&loading->writer));
}

int rdb_loader_run(struct rdb_loader *loader)
{
    struct loading loading = {
        .loader = loader,
        .input = {.read = read_input, .visit = take_item, .context = &loading},
        .writer = {.session = &loading.session,
                   .refused = note_refusal,
                   .refused_context = &loading,
                   .is_repeated = loader->replaces,
                   .replaces_sets = true,
                   .joins_strings = true,
                   .id = clock_monotonic_us() ^ (uint64_t)getpid() << 44}};
    if (!loader->is_dry) {
        loading.session = cluster_session_for(loader->locator, "0");
    }
    loader->error[0] = '\0';
    struct rdb_record record = {0};
    int err = Q_OK;
    while (err == Q_OK && record.kind != RDB_RECORD_END) {
        err = rdb_input_next(&loading.input, &record);
        err = err == Q_OK ? take_record(&loading, &record) : err;
    }
    if (err != Q_OK && loader->error[0] == '\0') {
        loader->was_importing_slots = loading.input.file.fault == RDB_FAULT_SLOT_IMPORT;
        err = rdb_input_explain(&loading.input, err, loader->error);
    }
    cluster_session_close(&loading.session);
    restore_writer_deinit(&loading.writer);
    rdb_parts_deinit(&loading.parts);
    rdb_input_deinit(&loading.input);
    return err;
}
