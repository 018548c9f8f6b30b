#include "cli/backup/restore/restore.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "cli/admin/user.h"
#include "cli/backup/backup.h"
#include "cli/backup/folder.h"
#include "cli/backup/restore/deadline_shift.h"
#include "cli/backup/restore/once.h"
#include "cli/backup/scripts.h"
#include "cli/backup/unfinished.h"
#include "cli/connect/credentials.h"
#include "cli/import/state.h"
#include "cli/text/plural.h"

#include <string.h>

/* A field that restore_survey adds to an entry in memory: the newest format that its records need.
 */
#define SURVEYED "surveyed"

static void print_json(const struct restore *restore, bool is_restored)
{
    const struct cluster_client *client = &restore->request->client;
    json_t *json = json_object();
    (void)json_object_set_new(json, "directory", json_string(restore->request->directory));
    (void)json_object_set_new(json, "keys", json_integer((json_int_t)restore->total_keys));
    (void)json_object_set_new(json, "bytes", json_integer((json_int_t)restore->total_bytes));
    if (is_restored) {
        (void)json_object_set_new(json, "restored",
                                  json_integer((json_int_t)restore->writer.written));
        (void)json_object_set_new(json, "expired",
                                  json_integer((json_int_t)restore->writer.skipped));
        (void)json_object_set_new(json, "ms",
                                  json_integer((json_int_t)progress_ms(&restore->progress)));
        (void)json_object_set_new(json, "users",
                                  json_integer((json_int_t)restore->users.added_count));
        (void)json_object_set_new(json, "open", json_boolean(restore->is_open));
    }
    if (is_restored && restore->request->shifts_deadlines) {
        (void)json_object_set_new(json, "shifted_ms", json_integer((json_int_t)restore->shift_ms));
    }
    if (is_restored && restore->name[0] != '\0') {
        (void)json_object_set_new(json, "keyspace", json_string(restore->name));
        (void)json_object_set_new(
            json, "number", restore->number >= 0 ? json_integer(restore->number) : json_null());
    }
    (void)json_object_set_new(json, "verified", json_true());
    (void)json_object_update(json, restore->source->report);
    cluster_print_json(json, client->out);
    json_decref(json);
}

static void print_notes(const struct restore *restore, bool is_restored)
{
    const struct restore_request *request = restore->request;
    FILE *out = request->client.out;
    const char *at = cluster_string(restore->source->report, "at");
    const bool has_keys = is_restored && !request->only_users;
    if (at != NULL) {
        (void)fprintf(
            out,
            cluster_truth(restore->source->report, "uneven")
                ? "this has every write up to %s, and some shards may have later ones%s\n"
                : "this is the state of %s%s\n",
            at,
            has_keys && !request->shifts_deadlines
                ? ". Keys keep their deadlines, so those that have expired since are left out"
                : "");
    }
    if (has_keys && request->shifts_deadlines) {
        (void)fprintf(out, "the deadlines of keys and fields are %.3f s later than they were\n",
                      (double)restore->shift_ms / 1000);
    } else if (restore->writer.skipped > 0) {
        (void)fprintf(out,
                      "a restore with --shift-deadlines keeps the keys that have expired since\n");
    }
    if (restore->users.added_count + restore->users.kept_count > 0) {
        (void)fprintf(out, "%zu %s added, %zu %s there already\n", restore->users.added_count,
                      plural(restore->users.added_count, "user was", "users were"),
                      restore->users.kept_count, plural(restore->users.kept_count, "was", "were"));
    }
}

static void print_result(const struct restore *restore, bool is_restored)
{
    const struct cluster_client *client = &restore->request->client;
    const char *directory = restore->request->directory;
    const unsigned long long keys = restore->total_keys;
    const unsigned long long written = restore->writer.written;
    const unsigned long long skipped = restore->writer.skipped;
    const char *at = cluster_string(restore->source->report, "at");
    const bool differs = json_is_false(json_object_get(restore->source->report, "verified"));
    const char *verdict = differs ? "differs" : "verified";
    const char *noun = plural(is_restored ? written : keys, "key", "keys");
    const char *and_verified = differs ? "" : " and verified";
    if (client->output == CLI_JSON) {
        print_json(restore, is_restored);
    } else if (client->output == CLI_PLAIN && is_restored) {
        (void)fprintf(client->out, "%s\t%llu\t%llu\t%s\n", directory, written, skipped, verdict);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%s\t%llu\t%s\n", directory, keys, verdict);
    } else if (is_restored && restore->name[0] != '\0') {
        char number[40] = "no number for SELECT";
        if (restore->number >= 0) {
            (void)snprintf(number, sizeof number, "number %lld", (long long)restore->number);
        }
        (void)fprintf(client->out,
                      "keyspace %s (%s) is restored from %s%s: it holds %llu %s; %llu "
                      "more had expired\n",
                      restore->name, number, directory, and_verified, written, noun, skipped);
    } else if (is_restored && restore->request->only_users) {
        (void)fprintf(client->out, "the users of %s are restored\n", directory);
    } else if (is_restored) {
        (void)fprintf(client->out,
                      "%s is restored%s: the cluster holds %llu %s, and their contents "
                      "are those of the backup; %llu more had expired\n",
                      directory, and_verified, written, noun, skipped);
    } else if (at != NULL) {
        (void)fprintf(client->out,
                      "%s replays to a state of %llu %s; `quorate backup --verify` also checks "
                      "the files of other times\n",
                      directory, keys, noun);
    } else {
        (void)fprintf(client->out,
                      "%s is a sound backup of %llu %s: all its files are what was "
                      "written\n",
                      directory, keys, noun);
    }
    if (client->output == CLI_TABLE) {
        print_notes(restore, is_restored);
    }
}

struct counted_visit {
    struct restore_pass *pass;
    record_visit_fn visit;
    void *context;
};

static int count_record(void *context, const struct record *record)
{
    const struct counted_visit *counted = context;
    struct restore_pass *pass = counted->pass;
    pass->keys += record->is_last;
    pass->bytes += record->value.size + (record->is_last ? record->key.size : 0);
    const double part = pass->total_bytes > 0 ? (double)pass->bytes / (double)pass->total_bytes
                                              : (double)pass->keys / (double)(pass->total_keys + 1);
    progress_update(&pass->progress, part, pass->bytes);
    return counted->visit(counted->context, record);
}

/* The `read` of a restore_source, with a struct restore. It reports the progress of the pass. */
static int read_counted(void *restore_context,
                        const json_t *data,
                        record_visit_fn visit,
                        void *context,
                        char *error,
                        size_t error_size)
{
    const struct restore *restore = restore_context;
    const struct restore_source *source = restore->source;
    if (restore->pass == NULL) {
        return source->read(source->context, data, visit, context, error, error_size);
    }
    struct counted_visit counted = {restore->pass, visit, context};
    return source->read(source->context, data, count_record, &counted, error, error_size);
}

/* Runs `work`, which reads all records once. */
static bool run_pass(struct restore *restore,
                     const char *what,
                     uint64_t key_count,
                     bool (*work)(struct restore *))
{
    struct restore_pass pass = {.total_keys = key_count, .total_bytes = restore->record_bytes};
    progress_begin_logged(&pass.progress, restore->request->client.errors, what);
    restore->pass = &pass;
    const bool is_done = work(restore);
    restore->pass = NULL;
    progress_end(&pass.progress);
    /* The first pass skips the shards that a replay has surveyed. */
    restore->record_bytes = pass.keys == restore->total_keys ? pass.bytes : 0;
    return is_done;
}

struct prefix_filter {
    struct bytes prefix;
    bool is_wanted; /* The key that is being read has the prefix. */
    record_visit_fn visit;
    void *context;
};

static int filter_record(void *context, const struct record *record)
{
    struct prefix_filter *filter = context;
    if (record->kind != RECORD_ELEMENT) {
        filter->is_wanted = bytes_has_prefix(record->key, filter->prefix);
    }
    return filter->is_wanted ? filter->visit(filter->context, record) : Q_OK;
}

int restore_read(const struct restore *restore,
                 const json_t *data,
                 record_visit_fn visit,
                 void *context,
                 char error[OBJECT_ERROR_SIZE])
{
    void *source = (void *)(uintptr_t)restore;
    struct prefix_filter filter = {.visit = visit, .context = context};
    if (restore->request->prefix != NULL) {
        filter.prefix = bytes_of_text(restore->request->prefix);
        visit = filter_record;
        context = &filter;
    }
    if (restore->shift_ms == 0) {
        return read_counted(source, data, visit, context, error, OBJECT_ERROR_SIZE);
    }
    struct deadline_shift shift = {.by_ms = restore->shift_ms, .visit = visit, .context = context};
    return read_counted(source, data, deadline_shift_visit, &shift, error, OBJECT_ERROR_SIZE);
}

static int take(void *context, const struct record *record)
{
    return restore_writer_take(&((struct restore *)context)->writer, record);
}

static void select_keyspace(struct restore *restore, const json_t *keyspace, uint16_t number)
{
    char scratch[24];
    (void)snprintf(scratch, sizeof scratch, "%u", number);
    cluster_session_select(&restore->session, scratch);
    restore->writer.merges = cluster_field_is(keyspace, "engine", "leaderless");
    restore->writer.keeps_siblings = cluster_field_is(keyspace, "conflicts", "siblings");
}

/* Restores the keyspace's import record, from which `quorate export` knows whether it may overwrite
 * the import's source with this keyspace. A part of a keyspace is no such copy. */
static int restore_import_state(struct restore *restore, const json_t *import)
{
    if (import == NULL || restore->request->prefix != NULL) {
        return Q_OK;
    }
    char scratch[24];
    uint8_t digest[20];
    struct resp_batch batch = {0};
    struct bytes words[6] = {
        bytes_of_text("Q.IMPORT"), bytes_of_text(cluster_text(import, "state")),
        bytes_of_text(cluster_field(import, "database", scratch)), bytes_of_text("ALL")};
    size_t count = cluster_truth(import, "all") ? 4 : 3;
    words[count++] = bytes_of_text("DIGEST");
    words[count++] = resp_number(cluster_number(import, "write_digest"), digest);
    resp_batch_add(&batch, words, count);
    const int result = cluster_session_write(&restore->session, &batch, NULL, NULL);
    resp_batch_deinit(&batch);
    return result;
}

static bool fill(struct restore *restore)
{
    const json_t *keyspaces = json_object_get(restore->manifest, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *data = json_object_get(json_array_get(keyspaces, i), "data");
        char error[OBJECT_ERROR_SIZE] = "";
        int result = Q_OK;
        select_keyspace(restore, json_array_get(keyspaces, i), restore->numbers[i]);
        for (size_t j = 0; j < json_array_size(data) && result == Q_OK; j++) {
            result = restore_read(restore, json_array_get(data, j), take, restore, error);
        }
        result = result == Q_OK ? restore_writer_flush(&restore->writer) : result;
        const json_t *import = json_object_get(json_array_get(keyspaces, i), "import");
        result = result == Q_OK ? restore_import_state(restore, import) : result;
        if (result != Q_OK) {
            cluster_error(&restore->request->client,
                          "writing to %s failed: %s. Fix that and repeat the command: it starts "
                          "over, and duplicates nothing",
                          restore->session.locator->address,
                          error[0] == '\0' ? restore->session.error : error);
            return false;
        }
    }
    return true;
}

/* Warns of replicas that lag. The data was verified only at the leaders, and writes need only a
 * majority. */
static void warn_of_lagging_replicas(const struct cluster_client *client)
{
    json_t *status = cluster_get(client, "/status", "nodes");
    const json_t *refills = json_object_get(status, "refills");
    for (size_t i = 0; i < json_array_size(refills); i++) {
        const json_t *refill = json_array_get(refills, i);
        cluster_error(client, "warning: shard %lld is not on all its replicas yet: %s",
                      (long long)cluster_number(refill, "shard"), cluster_text(refill, "text"));
    }
    json_decref(status);
}

/* Opens the RESP session and sets restore->cluster, or prints an error and leaves it NULL. The
 * session must be closed in either case. */
static void open_session(struct restore *restore)
{
    const struct restore_request *request = restore->request;
    struct locator *resp_nodes = heap_alloc(sizeof *resp_nodes);
    *resp_nodes = *request->client.locator;
    resp_nodes->protocol = URL_RESP;
    locator_start_at(resp_nodes, restore->endpoints.resp, restore->endpoints.cluster_id);
    cluster_learn_members(&request->client);
    restore->session = cluster_session_for(resp_nodes, "0");
    restore->session.is_restore = true;
    if (cluster_session_open(&restore->session) == Q_OK) {
        restore->cluster = restore_fetch_cluster(&request->client);
    } else {
        cluster_error(&request->client, "%s", restore->session.error);
    }
}

static void close_session(struct restore *restore)
{
    struct locator *resp_nodes = restore->session.locator;
    cluster_session_close(&restore->session);
    heap_free(resp_nodes);
    json_decref(restore->cluster);
}

/* An earlier cluster version lists small hashes in another order, so the comparison would fail. */
static bool is_finalized_enough(const struct restore *restore)
{
    const int64_t wanted = cluster_number(restore->manifest, "cluster_version");
    if (wanted <= cluster_number(restore->cluster, "cluster_version")) {
        return true;
    }
    cluster_error(&restore->request->client,
                  "the backup is of cluster version %lld, which this cluster has not reached. "
                  "Nothing was changed: upgrade it, and run `quorate upgrade finalize`",
                  (long long)wanted);
    return false;
}

/* The cluster's policy would evict restored keys, so only the operator can choose to lose it. */
static bool accepts_eviction(const struct restore *restore)
{
    const json_t *there = restore_find_first(json_object_get(restore->cluster, "keyspaces"));
    const json_t *wanted = restore_find_first(json_object_get(restore->manifest, "keyspaces"));
    if (restore->request->removes_eviction || json_object_get(there, "eviction") == NULL ||
        wanted == NULL || json_object_get(wanted, "eviction") != NULL) {
        return true;
    }
    cluster_error(&restore->request->client,
                  "keyspace 0 has an eviction policy, and the backup has none for it. Nothing was "
                  "changed: --remove-eviction removes the policy and its quota");
    return false;
}

/* Closes and creates the keyspaces. Changes nothing if the cluster's time is unknown. */
static bool begin_writing(struct restore *restore)
{
    const struct cluster_time time = cluster_time_ask(&restore->request->client, &restore->session);
    if (time.told_ms == 0 || !restore_close_first(restore) || !restore_make_keyspaces(restore)) {
        return false;
    }
    const uint64_t now_ms = cluster_time_now_ms(time);
    restore->writer = (struct restore_writer){.session = &restore->session,
                                              .time = time,
                                              .is_repeated = restore->is_repeated,
                                              .now_ms = now_ms,
                                              .id = restore->id};
    if (restore->request->shifts_deadlines) {
        restore->shift_ms = now_ms - min_u64(now_ms, restore->source->time_ms);
    }
    return true;
}

static bool restore_all(struct restore *restore)
{
    const struct restore_request *request = restore->request;
    const json_t *keyspaces = json_object_get(restore->manifest, "keyspaces");
    const bool is_single = restore->name[0] != '\0';
    restore->numbers = heap_alloc((json_array_size(keyspaces) + 1) * sizeof *restore->numbers);
    open_session(restore);
    restore_choose_marker(restore);
    bool is_done = restore->cluster != NULL && is_finalized_enough(restore) &&
                   (is_single ? restore_single_may_begin(restore) : restore_may_begin(restore)) &&
                   accepts_eviction(restore) && begin_writing(restore);
    progress_begin(&restore->progress, request->client.errors, "restore");
    is_done = is_done && run_pass(restore, "restore", restore->total_keys, fill) &&
              run_pass(restore, "compare", restore->total_keys, restore_check) &&
              restore_optional_settings(restore) &&
              (is_single ||
               backup_scripts_restore(&request->client, &restore->session, restore->manifest)) &&
              (is_single ? restore_single_name(restore) : restore_name_keyspaces(restore));
    if (is_done) {
        restore_await_nodes(restore);
        warn_of_lagging_replicas(&request->client);
    }
    restore_writer_deinit(&restore->writer);
    close_session(restore);
    heap_free(restore->numbers);
    return is_done;
}

/* The environment may name a user of the backup, whom a new cluster does not know yet. If the
 * cluster refuses that login and needs none, the restore continues without credentials. */
static bool connect_to_cluster(struct restore *restore, const struct cluster_client *client)
{
    char *said = NULL;
    size_t size = 0;
    struct cluster_client quiet = *client;
    quiet.errors = open_memstream(&said, &size);
    if (quiet.errors == NULL) {
        return endpoints_resolve(client, &restore->request->flags, &restore->endpoints);
    }
    struct bytes words[3];
    bool is_connected = endpoints_resolve(&quiet, &restore->request->flags, &restore->endpoints);
    (void)fflush(quiet.errors);
    size_t shown = size;
    if (!is_connected && credentials_command(words) && strstr(said, CREDENTIALS_HINT) != NULL) {
        credentials_suspend(true);
        is_connected = endpoints_resolve(&quiet, &restore->request->flags, &restore->endpoints);
        shown = is_connected ? 0 : shown;
    }
    (void)fclose(quiet.errors);
    (void)fwrite(said, 1, shown, client->errors);
    heap_free(said);
    return is_connected;
}

bool restore_connect(struct restore *restore)
{
    const struct cluster_client *client = &restore->request->client;
    if (!connect_to_cluster(restore, client)) {
        return false;
    }
    locator_start_at(client->locator, restore->endpoints.http, restore->endpoints.cluster_id);
    return true;
}

static bool restore_users(struct restore *restore)
{
    const struct restore_request *request = restore->request;
    const json_t *users = json_object_get(restore->manifest, "users");
    const bool is_single = restore->name[0] != '\0';
    if (!is_single && !request->skips_users &&
        !backup_users_restore(&request->client, users, &restore->users)) {
        return false;
    }
    restore->is_open = user_default_is_open(&request->client);
    if (restore->is_open) {
        cluster_error(&request->client,
                      "warning: the cluster is open to all: the user default needs no "
                      "password%s. `quorate user set` closes it (docs/guide/users.md)",
                      users == NULL && !is_single ? ", and the backup has no users" : "");
    }
    return true;
}

struct survey {
    struct record_totals totals;
    json_t *data;
};

static int survey_record(void *context, const struct record *record)
{
    struct survey *survey = context;
    record_totals_add(&survey->totals, record);
    if (bytes_equal(record->key, bytes_of_text(IMPORT_MARKER))) {
        (void)json_object_set_new(survey->data, IMPORT_MARKER, json_true());
    }
    return Q_OK;
}

int restore_survey(const struct restore_source *source,
                   json_t *data,
                   char *error,
                   size_t error_size)
{
    if (json_object_get(data, SURVEYED) != NULL) {
        return Q_OK;
    }
    struct survey survey = {.data = data};
    const int err = source->read(source->context, data, survey_record, &survey, error, error_size);
    if (err == Q_OK) {
        (void)json_object_set_new(data, "keys", json_integer((json_int_t)survey.totals.keys));
        (void)json_object_set_new(data, "digest", manifest_hex(survey.totals.digest));
        (void)json_object_set_new(data, SURVEYED, json_true());
    }
    return err;
}

static bool survey_shard(struct restore *restore, json_t *data)
{
    char error[OBJECT_ERROR_SIZE] = "";
    const struct restore_source counted = {.read = read_counted, .context = restore};
    if (restore_survey(&counted, data, error, sizeof error) != Q_OK) {
        cluster_error(&restore->request->client, "%s", error);
        return false;
    }
    struct shard_chain chain;
    manifest_get_chain(data, &chain);
    restore->total_keys += (uint64_t)cluster_number(data, "keys");
    restore->total_bytes += shard_chain_size(&chain);
    return true;
}

static bool survey_shards(struct restore *restore)
{
    json_t *entries = manifest_entries(restore->manifest);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        restore->pass->total_keys += (uint64_t)cluster_number(json_array_get(entries, i), "keys");
    }
    bool is_sound = true;
    for (size_t i = 0; i < json_array_size(entries) && is_sound; i++) {
        is_sound = survey_shard(restore, json_array_get(entries, i));
    }
    json_decref(entries);
    return is_sound;
}

/* Reads and verifies the whole backup before anything is written. */
static bool read_backup(struct restore *restore)
{
    const struct restore_request *request = restore->request;
    if (request->only_users) {
        const bool has_users = json_array_size(json_object_get(restore->manifest, "users")) > 0;
        if (!has_users) {
            cluster_error(&request->client, "%s has no users", request->directory);
        }
        return has_users;
    }
    const bool is_single = request->keyspace != NULL || request->name != NULL;
    return (is_single ? restore_single_choose(restore)
                      : unfinished_leave_out(&request->client, restore->manifest)) &&
           run_pass(restore, "verify", 0, survey_shards) &&
           backup_check_imports(&request->client, restore->manifest,
                                !request->allows_unfinished_import && !request->verify_only);
}

/* Warns of a backup without keys, or with --once refuses it. Such a backup is usually of a new
 * cluster, and not the one that was meant. */
static bool accepts_key_count(const struct restore *restore)
{
    const struct restore_request *request = restore->request;
    if (restore->total_keys > 0 || request->only_users || restore->name[0] != '\0') {
        return true;
    }
    const bool refuses = request->once_id != 0;
    cluster_error(&request->client,
                  "%s%s holds no keys, and may be of a new cluster: name an earlier backup or "
                  "time%s",
                  refuses ? "" : "warning: ", request->directory,
                  refuses ? ", or leave --once out. Nothing was changed" : " if you expect any");
    return !refuses;
}

bool restore_target_is_usable(const struct restore_request *request)
{
    struct restore restore = {.request = request};
    if (request->verify_only || !restore_connect(&restore)) {
        return request->verify_only;
    }
    if (request->only_users) {
        return true;
    }
    open_session(&restore);
    const json_t *first = restore_find_first(json_object_get(restore.cluster, "keyspaces"));
    const bool has_begun = restore_is_unfinished(first);
    const bool is_single = request->keyspace != NULL || request->name != NULL;
    const bool is_usable =
        restore.cluster != NULL && (is_single ? restore_single_name_is_free(&restore)
                                              : has_begun || restore_may_begin(&restore));
    close_session(&restore);
    return is_usable;
}

enum cli_exit restore_from(const struct restore_request *request,
                           const struct restore_source *source)
{
    /* --shift-deadlines changes the id, because a restore with other deadlines cannot complete an
     * interrupted one. */
    struct restore restore = {.request = request,
                              .source = source,
                              .manifest = source->manifest,
                              .id = source->id + request->shifts_deadlines};
    restore.backup_keyspaces = json_incref(json_object_get(restore.manifest, "keyspaces"));
    progress_begin(&restore.progress, request->client.errors, "restore");
    bool is_done = read_backup(&restore);
    if (is_done && !request->verify_only) {
        is_done = accepts_key_count(&restore) && restore_connect(&restore) &&
                  (request->only_users || restore_all(&restore)) && restore_users(&restore) &&
                  restore_once_record_users(&restore);
    }
    if (is_done) {
        print_result(&restore, !request->verify_only);
    }
    json_decref(restore.backup_keyspaces);
    return is_done ? CLI_OK : CLI_ERROR;
}

static int read_stored(void *store,
                       const json_t *data,
                       record_visit_fn visit,
                       void *context,
                       char *error,
                       size_t error_size)
{
    return shard_read(store, data, visit, context, error, error_size);
}

uint64_t restore_backup_time_ms(const json_t *manifest)
{
    json_t *entries = manifest_entries(manifest);
    uint64_t time_ms = 0;
    for (size_t i = 0; i < json_array_size(entries); i++) {
        time_ms = max_u64(time_ms, (uint64_t)cluster_number(json_array_get(entries, i), "time_ms"));
    }
    json_decref(entries);
    return time_ms;
}

static bool note_entry(void *has_entry, const struct object_entry *entry)
{
    (void)entry; /* Any entry will do. */
    *(bool *)has_entry = true;
    return false;
}

/* Also returns false for a directory that does not exist, and for a store that cannot be listed. */
static bool is_empty(struct object_store *store)
{
    bool has_entry = false;
    const int err = object_store_list(store, &(struct object_query){0}, note_entry, &has_entry);
    return err == Q_OK && !has_entry && !object_store_is_missing(store);
}

enum cli_exit restore_run(const struct restore_request *request, bool *out_is_base)
{
    char error[OBJECT_ERROR_SIZE];
    struct object_store *store =
        backup_folder_open(request->directory, &request->storage, error, sizeof error);
    store = restore_once_find_begun(request, store);
    struct restore_source source = {.read = read_stored, .context = store};
    const int err = store != NULL
                        ? manifest_read(store, &source.manifest, &source.id, error, sizeof error)
                        : Q_EIO;
    if (err == Q_ENOTFOUND && is_empty(store)) {
        cluster_error(
            &request->client,
            "%s is empty, so it holds neither a backup nor an archive: check the location",
            object_store_location(store));
    } else if (err != Q_OK) {
        cluster_error(&request->client, "%s", error);
    } else {
        source.time_ms = restore_backup_time_ms(source.manifest);
    }
    *out_is_base = json_object_get(source.manifest, "root") != NULL;
    const enum cli_exit code =
        source.manifest != NULL && !*out_is_base ? restore_from(request, &source) : CLI_ERROR;
    json_decref(source.manifest);
    object_store_close(store);
    return code;
}
