#include "cli/export/export.h"

#include "base/err.h"
#include "base/os/binary_text.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/scratch.h"
#include "cli/backup/backup.h"
#include "cli/backup/folder.h"
#include "cli/backup/restore/restore.h"
#include "cli/backup/target.h"
#include "cli/backup/unfinished.h"
#include "cli/export/guard.h"
#include "cli/follow/lock.h"
#include "cli/import/source.h"
#include "cli/text/plural.h"
#include "wire/rdb/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAYLOAD_FOOTER_SIZE 10

/* ---- the temporary backup ---- */

/* Starts a child process that deletes `directory` when this process closes the pipe, even by being
 * killed. */
static bool start_cleaner(struct exporting *exporting, const char *directory)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    exporting->cleaner_pid = fork();
    if (exporting->cleaner_pid == 0) {
        char unused = 0;
        (void)setsid();
        (void)signal(SIGTERM, SIG_IGN);
        (void)close(ends[1]);
        while (read(ends[0], &unused, 1) < 0 && errno == EINTR) {
        }
        _exit(backup_remove(directory) ? 0 : 1);
    }
    (void)close(ends[0]);
    exporting->cleaner_fd = ends[1];
    return exporting->cleaner_pid > 0;
}

static bool take_backup(struct exporting *exporting, const char *parent, char directory[PATH_MAX])
{
    const struct export_request *request = exporting->request;
    char name[KEYSPACE_NAME_SIZE];
    if (request->keyspace != NULL &&
        !cluster_keyspace_name(&request->client, request->keyspace, name)) {
        return false;
    }
    (void)snprintf(directory, PATH_MAX, "%.4000s/quorate-export-XXXXXX", parent);
    if (mkdtemp(directory) == NULL || !start_cleaner(exporting, directory)) {
        cluster_error(&request->client, "no temporary backup can be made in %s: %s", parent,
                      strerror(errno));
        return false;
    }
    const struct backup_request backup = {.client = request->client,
                                          .directory = directory,
                                          .storage = request->storage,
                                          .keyspace = request->keyspace != NULL ? name : NULL,
                                          .skips_users = true};
    return backup_take(&backup, NULL);
}

/* ---- choosing keyspaces ---- */

static uint64_t sum_of(const json_t *keyspace, const char *field)
{
    const json_t *data = json_object_get(keyspace, "data");
    uint64_t sum = 0;
    for (size_t i = 0; i < json_array_size(data); i++) {
        sum += (uint64_t)cluster_number(json_array_get(data, i), field);
    }
    return sum;
}

static void add_job(struct exporting *exporting, const json_t *keyspace, int64_t database)
{
    const struct export_job job = {keyspace, (uint64_t)database, sum_of(keyspace, "keys")};
    if (job.keys > 0) {
        exporting->jobs[exporting->job_count++] = job;
        exporting->total_bytes += sum_of(keyspace, "size");
    }
}

static bool choose_jobs(struct exporting *exporting)
{
    const struct export_request *request = exporting->request;
    const json_t *keyspaces = json_object_get(exporting->manifest, "keyspaces");
    exporting->jobs = heap_alloc((json_array_size(keyspaces) + 1) * sizeof *exporting->jobs);
    if (request->keyspace == NULL) {
        if (!unfinished_leave_out(&request->client, exporting->manifest)) {
            return false;
        }
        keyspaces = json_object_get(exporting->manifest, "keyspaces");
        for (size_t i = 0; i < json_array_size(keyspaces); i++) {
            const json_t *keyspace = json_array_get(keyspaces, i);
            if (json_is_integer(json_object_get(keyspace, "number"))) {
                add_job(exporting, keyspace, cluster_number(keyspace, "number"));
            } else if (sum_of(keyspace, "keys") > 0) {
                (void)json_array_append(exporting->unnumbered, json_object_get(keyspace, "name"));
            }
        }
        return true;
    }
    const json_t *keyspace = restore_single_find(keyspaces, request->keyspace);
    if (keyspace == NULL) {
        cluster_error(&request->client, "the backup has no keyspace %s", request->keyspace);
        return false;
    }
    if (!unfinished_check(&request->client, keyspaces, keyspace)) {
        return false;
    }
    const int64_t database =
        request->database >= 0 ? request->database : cluster_number(keyspace, "number");
    exporting->keyspace = keyspace;
    exporting->database = (uint64_t)database;
    add_job(exporting, keyspace, database);
    return true;
}

/* ---- functions ---- */

struct payload {
    struct reader input;
    struct scratch rooms;
};

static int read_payload(void *context, uint8_t *out, size_t size)
{
    struct payload *payload = context;
    const struct bytes next = read_bytes(&payload->input, size);
    memcpy(out, next.data, next.size);
    return payload->input.failed ? Q_EPROTO : Q_OK;
}

/* The manifest has the payload of FUNCTION DUMP: a record for each library, and a footer. */
static bool read_functions(struct exporting *exporting)
{
    const json_t *json = json_object_get(exporting->manifest, "functions");
    const struct bytes text = bytes_of(json_string_value(json), json_string_length(json));
    uint8_t *decoded = heap_alloc(text.size + 1);
    size_t size = 0;
    struct payload payload = {.rooms = {.size_max = VALUE_SIZE_MAX}};
    struct rdb_reader reader = {.read = read_payload,
                                .room = scratch_lend,
                                .room_context = &payload.rooms,
                                .context = &payload};
    bool is_sound = text.size == 0 || base64_decode(text, decoded, &size);
    payload.input = reader_of(bytes_of(decoded, size));
    while (is_sound && reader_left(&payload.input) > PAYLOAD_FOOTER_SIZE) {
        is_sound = rdb_read_uint(&reader, 1) == RDB_OPCODE_FUNCTION;
        const struct bytes code = rdb_read_string(&reader, RDB_ROOM_FIRST);
        is_sound = is_sound && reader.err == Q_OK;
        buf_append_sized(&exporting->functions, code);
        exporting->function_count++;
    }
    scratch_deinit(&payload.rooms);
    heap_free(decoded);
    if (!is_sound) {
        cluster_error(&exporting->request->client, "the functions of the backup are malformed");
    }
    return is_sound;
}

/* ---- opening ---- */

bool export_open(struct exporting *exporting,
                 const struct export_request *request,
                 const char *parent)
{
    *exporting =
        (struct exporting){.request = request, .unnumbered = json_array(), .cleaner_fd = -1};
    char temporary[PATH_MAX];
    char error[600];
    uint64_t id = 0;
    if (request->backup == NULL && !take_backup(exporting, parent, temporary)) {
        return false;
    }
    exporting->store = backup_folder_open(request->backup != NULL ? request->backup : temporary,
                                          &request->storage, error, sizeof error);
    if (exporting->store != NULL) {
        exporting->manifest = manifest_load(exporting->store, &id, error, sizeof error);
    }
    if (exporting->manifest == NULL) {
        cluster_error(&request->client, "%s", error);
        return false;
    }
    const bool has_functions = request->keyspace == NULL && !request->skips_functions;
    return choose_jobs(exporting) && (!has_functions || read_functions(exporting));
}

void export_close(struct exporting *exporting)
{
    value_encoder_deinit(&exporting->encoder);
    buf_deinit(&exporting->functions);
    heap_free(exporting->jobs);
    json_decref(exporting->unnumbered);
    json_decref(exporting->manifest);
    object_store_close(exporting->store);
    if (exporting->cleaner_fd >= 0) {
        (void)close(exporting->cleaner_fd);
    }
    if (exporting->cleaner_pid > 0) {
        (void)waitpid(exporting->cleaner_pid, NULL, 0);
    }
}

/* ---- reading ---- */

struct walk {
    struct exporting *exporting;
    int err; /* An error of the encoder or its sink, as opposed to the backup's files. */
};

static int take_record(void *context, const struct record *record)
{
    struct walk *walk = context;
    struct exporting *exporting = walk->exporting;
    exporting->bytes += record->key.size + record->value.size;
    if (record->is_last && exporting->encoder.keys % 1024 == 0) {
        progress_update(&exporting->progress,
                        (double)exporting->bytes / (double)exporting->total_bytes,
                        exporting->bytes);
    }
    if (record->kind == RECORD_STRING && checkpoint_owns_key(record->key)) {
        exporting->has_import_keys |= !bytes_equal(record->key, bytes_of_text(IMPORT_LOCK_KEY));
        return Q_OK;
    }
    walk->err = value_encoder_take(&exporting->encoder, record);
    return walk->err;
}

static bool walk_job(struct exporting *exporting, const struct export_job *job)
{
    const struct cluster_client *client = &exporting->request->client;
    const json_t *data = json_object_get(job->keyspace, "data");
    struct walk walk = {.exporting = exporting};
    char error[600] = "";
    int err = Q_OK;
    for (size_t i = 0; i < json_array_size(data) && err == Q_OK; i++) {
        err = shard_read(exporting->store, json_array_get(data, i), take_record, &walk, error,
                         sizeof error);
    }
    if (exporting->encoder.problem[0] != '\0') {
        char key[IMPORT_EXAMPLE_SIZE];
        import_print_key(buf_bytes(&exporting->encoder.key), key);
        cluster_error(client, "key \"%s\" of keyspace %s cannot be exported: %s", key,
                      cluster_text(job->keyspace, "name"), exporting->encoder.problem);
    } else if (err != Q_OK && walk.err == Q_OK) {
        cluster_error(client, "the backup cannot be read: %s", error);
    }
    return err == Q_OK;
}

static bool accepts_imports(struct exporting *exporting)
{
    const struct export_request *request = exporting->request;
    exporting->is_refused = !request->allows_unfinished_import && !request->is_forced &&
                            export_has_unfinished_import(exporting);
    if (exporting->is_refused) {
        cluster_error(&request->client,
                      EXPORT_UNFINISHED ". Finish it, or accept that keys may "
                                        "be missing with --allow-unfinished-import");
    }
    return !exporting->is_refused;
}

bool export_walk(struct exporting *exporting,
                 const struct export_server *server,
                 const struct value_sink *sink,
                 int (*select)(void *context, const struct export_job *job))
{
    if (exporting->function_count > 0 && server->version < RDB_VERSION_REDIS_7_0) {
        cluster_error(&exporting->request->client,
                      "%s has no functions; --skip-functions leaves them out", server->name);
        return false;
    }
    value_encoder_deinit(&exporting->encoder);
    exporting->encoder =
        (struct value_encoder){.sink = *sink, .server = server, .now_ms = clock_wall_ms()};
    exporting->bytes = 0;
    progress_begin(&exporting->progress, exporting->request->client.errors, "export");
    bool is_done = accepts_imports(exporting);
    for (size_t i = 0; i < exporting->job_count && is_done; i++) {
        is_done = select(sink->context, &exporting->jobs[i]) == Q_OK &&
                  walk_job(exporting, &exporting->jobs[i]);
    }
    progress_end(&exporting->progress);
    return is_done && accepts_imports(exporting); /* The walk may have met an import's keys. */
}

enum cli_exit export_report(const struct exporting *exporting, const char *target, FILE *out)
{
    const struct cluster_client *client = &exporting->request->client;
    const struct value_encoder *encoder = &exporting->encoder;
    const bool lacks_siblings = encoder->with_siblings > 0 && !exporting->request->skips_siblings;
    if (encoder->with_siblings > 0) {
        cluster_error(client,
                      "%" PRIu64
                      " %s had concurrent values; each has only the one that a read returns%s",
                      encoder->with_siblings, plural(encoder->with_siblings, "key", "keys"),
                      lacks_siblings ? ". Resolve them, or accept that with --skip-siblings" : "");
    }
    for (size_t i = 0; i < json_array_size(exporting->unnumbered); i++) {
        const char *name = json_string_value(json_array_get(exporting->unnumbered, i));
        cluster_error(client,
                      "keyspace %s has no number, and was not exported; use --keyspace %s --db N",
                      name, name);
    }
    if (client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{sI sI sI sI sO}", "keys", (json_int_t)encoder->keys,
                                         "expired", (json_int_t)encoder->expired, "keyspaces",
                                         (json_int_t)exporting->job_count, "functions",
                                         (json_int_t)exporting->function_count, "not_exported",
                                         exporting->unnumbered),
                               out);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(
            out, "keys\t%" PRIu64 "\nexpired\t%" PRIu64 "\nkeyspaces\t%zu\nfunctions\t%zu\n",
            encoder->keys, encoder->expired, exporting->job_count, exporting->function_count);
    } else {
        (void)fprintf(out,
                      "exported %" PRIu64 " %s of %zu %s and %zu function %s to %s; %" PRIu64
                      " more %s had expired\n",
                      encoder->keys, plural(encoder->keys, "key", "keys"), exporting->job_count,
                      plural(exporting->job_count, "keyspace", "keyspaces"),
                      exporting->function_count,
                      plural(exporting->function_count, "library", "libraries"), target,
                      encoder->expired, plural(encoder->expired, "key", "keys"));
    }
    return json_array_size(exporting->unnumbered) == 0 && !lacks_siblings ? CLI_OK : CLI_ERROR;
}
