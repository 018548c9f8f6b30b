#include "cli/rdb/import.h"

#include "base/err.h"
#include "cli/import/import.h"
#include "cli/import/state.h"
#include "cli/rdb/loader.h"
#include "cli/rdb/prune.h"
#include "cli/text/plural.h"
#include "cli/text/progress.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

#define PROGRESS_BYTES ((uint64_t)1024 * 1024)

struct importing {
    const struct rdb_import_request *request;
    FILE *file;
    uint64_t file_size; /* 0 if the input is a pipe. */
    uint64_t offset;
    uint16_t first_number; /* The number of request->keyspace. */
    char keyspace[24];
    json_t *filled;   /* Owned: the databases seen so far that are imported. */
    json_t *left_out; /* Owned: the databases seen so far that are not. */
    /* If not CLI_OK, a callback has printed why the import ends. */
    enum cli_exit refusal;
    struct progress progress;
    struct rdb_loader loader;
    struct rdb_pruning pruning;
};

static int read_file(void *context, uint8_t *out, size_t size)
{
    struct importing *importing = context;
    if (importing->refusal != CLI_OK) {
        return Q_EINVAL;
    }
    /* The parentheses avoid glibc's macro, which fails -Wconversion at -O1. */
    if ((fread_unlocked)(out, 1, size, importing->file) != size) {
        if (ferror(importing->file) == 0) {
            return Q_EAGAIN;
        }
        cluster_error(&importing->request->client, "%s cannot be read: %s",
                      importing->request->path, strerror(errno));
        importing->refusal = CLI_ERROR;
        return Q_EIO;
    }
    importing->offset += size;
    if (importing->offset % PROGRESS_BYTES < size) {
        const double total = (double)importing->file_size;
        progress_update(&importing->progress, total > 0 ? (double)importing->offset / total : 0,
                        importing->offset);
    }
    return Q_OK;
}

static void take_aux(void *context, struct bytes name, struct bytes value)
{
    struct importing *importing = context;
    if (bytes_equal(name, bytes_of_text("aof-base")) && bytes_equal(value, bytes_of_text("1"))) {
        cluster_error(&importing->request->client,
                      "%s is the base of an append-only file, and lacks the writes since its last "
                      "rewrite. Let a Redis server load the whole directory, and SAVE",
                      importing->request->path);
        importing->refusal = CLI_ERROR;
    }
}

static void take_key(void *context, uint64_t database, struct bytes key)
{
    rdb_keys_add(&((struct importing *)context)->pruning.keys, database, key);
}

/* ---- keyspaces ---- */

static enum cli_exit check_keyspace(const struct importing *importing,
                                    uint64_t database,
                                    const char *keyspace)
{
    const struct rdb_import_request *request = importing->request;
    const struct cluster_client *client = &request->client;
    if (database != request->database && database == importing->first_number) {
        cluster_error(client, "databases %" PRIu64 " and %" PRIu64 " would both fill keyspace %s",
                      request->database, database, keyspace);
        return CLI_USAGE;
    }
    struct cluster_session session = cluster_session_for(client->locator, keyspace);
    int64_t count = 0;
    int err = cluster_session_open(&session); /* Fails at once for a missing keyspace. */
    if (err == Q_OK && !request->replaces) {
        err = import_state_count_keys(&session, &count);
    }
    cluster_session_close(&session);
    if (err != Q_OK) {
        cluster_error(client, "keyspace %s cannot take database %" PRIu64 ": %s", keyspace,
                      database, session.error);
        return CLI_ERROR;
    }
    if (count > 0) {
        cluster_error(client,
                      "keyspace %s has %" PRId64 " %s. Name an empty one with --keyspace, or "
                      "let --replace overwrite the keys that the file has too",
                      keyspace, count, plural((uint64_t)count, "key", "keys"));
        return CLI_CONDITION_FAILED;
    }
    return CLI_OK;
}

/* Records the state in the keyspace of each database that is known so far. */
static enum cli_exit record_state(const struct importing *importing, enum import_state state)
{
    const struct rdb_import_request *request = importing->request;
    int err = Q_OK;
    for (size_t i = 0; i < json_array_size(importing->filled) && err == Q_OK; i++) {
        const uint64_t database =
            (uint64_t)json_integer_value(json_array_get(importing->filled, i));
        char number[24];
        (void)snprintf(number, sizeof number, "%" PRIu64, database);
        struct cluster_session reader = cluster_session_for(
            request->client.locator, database == request->database ? request->keyspace : number);
        const struct import_record record = {
            .database = (uint16_t)database, .state = (uint8_t)state, .is_all = request->is_all};
        err = import_state_set(&request->client, &reader, record);
        if (err != Q_OK) {
            cluster_error(&request->client, "keyspace %s: %s", reader.label, reader.error);
        }
        cluster_session_close(&reader);
    }
    return err == Q_OK ? CLI_OK : CLI_ERROR;
}

static const char *keyspace_of(void *context, uint64_t database)
{
    struct importing *importing = context;
    const struct rdb_import_request *request = importing->request;
    const bool is_wanted = request->is_all || database == request->database;
    json_t *seen = is_wanted ? importing->filled : importing->left_out;
    (void)snprintf(importing->keyspace, sizeof importing->keyspace, "%" PRIu64, database);
    const char *keyspace = database == request->database ? request->keyspace : importing->keyspace;
    if (!cluster_list_has(seen, (int64_t)database)) {
        (void)json_array_append_new(seen, json_integer((json_int_t)database));
        importing->refusal = is_wanted ? check_keyspace(importing, database, keyspace) : CLI_OK;
    }
    if (is_wanted && importing->refusal == CLI_OK && !importing->loader.is_dry) {
        importing->refusal = record_state(importing, IMPORT_UNFINISHED);
    }
    return is_wanted && importing->refusal == CLI_OK ? keyspace : NULL;
}

/* ---- passes ---- */

static enum cli_exit run_pass(struct importing *importing, bool is_dry)
{
    const struct rdb_import_request *request = importing->request;
    struct rdb_loader *loader = &importing->loader;
    *loader = (struct rdb_loader){.read = read_file,
                                  .keyspace_of = keyspace_of,
                                  .take_aux = take_aux,
                                  .take_key = request->prunes ? take_key : NULL,
                                  .context = importing,
                                  .locator = request->client.locator,
                                  .replaces = request->replaces,
                                  .skips_modules = request->skips_modules,
                                  .skips_functions = request->skips_functions,
                                  .is_dry = is_dry};
    importing->offset = 0;
    rdb_keys_clear(&importing->pruning.keys);
    progress_begin(&importing->progress, request->client.errors, is_dry ? "check" : "import");
    const int err = rdb_loader_run(loader);
    progress_end(&importing->progress);
    const int next = err == Q_OK ? fgetc(importing->file) : EOF;
    if (next == '*' || next == '#') { /* An append-only file's command, or its timestamp. */
        (void)snprintf(loader->error, sizeof loader->error,
                       "it is an append-only file, whose commands after offset %" PRIu64
                       " cannot be read. Let a Redis server load it, and SAVE",
                       loader->size);
    } else if (err == Q_OK) {
        importing->pruning.is_of_cluster = loader->is_of_cluster;
        return request->prunes ? rdb_prune(&importing->pruning, is_dry) : CLI_OK;
    }
    if (importing->refusal == CLI_OK) {
        const bool is_module = loader->module_keys > 0 && !request->skips_modules;
        cluster_error(&request->client, "%s: %s%s", request->path, loader->error,
                      is_module ? "; --skip-modules leaves such keys out" : "");
    }
    cluster_error(&request->client, "%s",
                  is_dry || loader->keys + loader->functions == 0
                      ? "nothing was imported"
                      : "the import is incomplete; --replace repeats it from the beginning");
    return importing->refusal != CLI_OK ? importing->refusal : CLI_ERROR;
}

static void print_sentence(const struct importing *importing)
{
    const struct rdb_loader *loader = &importing->loader;
    FILE *out = importing->request->client.out;
    (void)fprintf(
        out, "imported %" PRIu64 " %s of %zu %s from %s in %.1f s; %" PRIu64 " more had expired",
        loader->keys, plural(loader->keys, "key", "keys"), json_array_size(importing->filled),
        plural(json_array_size(importing->filled), "database", "databases"),
        importing->request->path, (double)progress_ms(&importing->progress) / 1000,
        loader->expired);
    if (importing->pruning.pruned > 0) {
        (void)fprintf(out, "; deleted %" PRIu64 " %s that the file lacks",
                      importing->pruning.pruned, plural(importing->pruning.pruned, "key", "keys"));
    }
    if (loader->functions > 0) {
        (void)fprintf(out, "; %" PRIu64 " function %s %s", loader->functions,
                      plural(loader->functions, "library was", "libraries were"),
                      loader->skips_functions ? "left out" : "loaded");
    }
    if (loader->module_keys > 0) {
        (void)fprintf(out, "; %" PRIu64 " %s left out", loader->module_keys,
                      plural(loader->module_keys, "key of a module was", "keys of modules were"));
    }
    for (size_t i = 0; i < json_array_size(importing->left_out); i++) {
        (void)fprintf(out, "%s %lld", i == 0 ? "; not imported without --all: database" : ",",
                      json_integer_value(json_array_get(importing->left_out, i)));
    }
    (void)fputc('\n', out);
}

static void print_result(const struct importing *importing)
{
    const struct cluster_client *client = &importing->request->client;
    const struct rdb_loader *loader = &importing->loader;
    const uint64_t functions = loader->skips_functions ? 0 : loader->functions;
    if (!loader->has_checksum) {
        cluster_error(client, "warning: %s has no checksum, so damage may have gone unnoticed",
                      importing->request->path);
    }
    if (client->output == CLI_TABLE) {
        print_sentence(importing);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out,
                      "keys\t%" PRIu64 "\nexpired\t%" PRIu64 "\nfunctions\t%" PRIu64
                      "\nmodule_keys\t%" PRIu64 "\nnot_imported\t%zu\npruned\t%" PRIu64 "\n",
                      loader->keys, loader->expired, functions, loader->module_keys,
                      json_array_size(importing->left_out), importing->pruning.pruned);
    } else {
        cluster_print_json_new(json_pack("{sI sI sI sI sO sO sI}", "keys", (json_int_t)loader->keys,
                                         "expired", (json_int_t)loader->expired, "functions",
                                         (json_int_t)functions, "module_keys",
                                         (json_int_t)loader->module_keys, "databases",
                                         importing->filled, "not_imported", importing->left_out,
                                         "pruned", (json_int_t)importing->pruning.pruned),
                               client->out);
    }
}

static enum cli_exit import_file(struct importing *importing)
{
    const struct rdb_import_request *request = importing->request;
    const struct cluster_client *client = &request->client;
    struct cluster_session session = cluster_session_for(client->locator, "0");
    const int err = cluster_session_open(&session);
    cluster_session_close(&session);
    if (err != Q_OK) {
        cluster_error(client, "%s", session.error);
        return CLI_ERROR;
    }
    if (!import_keyspace_number(client, request->keyspace, &importing->first_number)) {
        return CLI_ERROR;
    }
    importing->pruning = (struct rdb_pruning){.request = request,
                                              .first_number = importing->first_number,
                                              .databases = importing->filled};
    struct stat status;
    const off_t start = ftello(importing->file);
    if (start >= 0 && fstat(fileno(importing->file), &status) == 0 && S_ISREG(status.st_mode)) {
        importing->file_size = (uint64_t)status.st_size;
        const enum cli_exit code = run_pass(importing, true);
        if (code != CLI_OK) {
            return code;
        }
        if (fseeko(importing->file, start, SEEK_SET) != 0) {
            cluster_error(client, "%s cannot be read again: %s", request->path, strerror(errno));
            return CLI_ERROR;
        }
    } else if (request->prunes && !request->is_forced) {
        cluster_error(client, "a pipe is read only once, so --prune cannot first check how much "
                              "it would delete. Name a file, or add --force");
        return CLI_USAGE;
    }
    const enum cli_exit code = run_pass(importing, false);
    const bool is_whole = importing->loader.module_keys == 0;
    return code == CLI_OK ? record_state(importing, is_whole ? IMPORT_COPIED : IMPORT_PARTIAL)
                          : code;
}

enum cli_exit rdb_import_run(const struct rdb_import_request *request)
{
    const bool is_stdin = strcmp(request->path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(request->path, "rbe");
    if (file == NULL) {
        cluster_error(&request->client, "%s cannot be opened: %s", request->path, strerror(errno));
        return CLI_ERROR;
    }
    struct importing importing = {
        .request = request, .file = file, .filled = json_array(), .left_out = json_array()};
    const enum cli_exit code = import_file(&importing);
    if (code == CLI_OK) {
        print_result(&importing);
    }
    rdb_keys_clear(&importing.pruning.keys);
    json_decref(importing.filled);
    json_decref(importing.left_out);
    if (!is_stdin) {
        (void)fclose(file);
    }
    return code;
}
