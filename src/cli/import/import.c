#include "cli/import/import.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "cli/follow/observer.h"
#include "cli/import/state.h"
#include "cli/shell/shell.h"
#include "cli/text/plural.h"

void import_print_error(const struct import *import, const char *error)
{
    const struct import_request *request = import->request;
    if (import->source->error[0] != '\0') {
        cluster_error(&request->client, "%s", import->source->error);
    } else {
        cluster_error(&request->client, "%s: %s", request->resp, error);
    }
}

/* Sends the whole source to a sink. `error` is the buffer in which the sink reports its own
 * failure. */
static bool pass(struct import *import,
                 const char *what,
                 const struct import_sink *sink,
                 const char *error)
{
    const struct import_request *request = import->request;
    struct import_source *source = import->source;
    progress_begin(&import->progress, request->client.errors, what);
    const int result = source->read(source, sink);
    progress_end(&import->progress);
    if (result != Q_OK) {
        import_print_error(import, error);
    }
    return result == Q_OK;
}

/* ---- the target ---- */

static bool ask_size(struct import *import, uint64_t *out_count)
{
    int64_t count = 0;
    const int result = import_state_count_keys(&import->reader, &count);
    *out_count = (uint64_t)count;
    if (result != Q_OK) {
        cluster_error(&import->request->client, "%s: %s", import->request->resp,
                      import->reader.error);
    }
    return result == Q_OK;
}

/* A session_reply_fn that detects a leaderless keyspace, which does not support SMISMEMBER. */
static bool take_ability(void *context, size_t place, const struct resp_connection *connection)
{
    (void)place;
    *(bool *)context = connection->items[0].type == RESP_TYPE_ERROR &&
                       !resp_connection_failed(connection, "WRONGTYPE");
    return true;
}

/* Refuses a keyspace that is its own source. It would lose data, because an import deletes a
 * collection before it writes it, and reads a large one in parts. */
static bool is_source_distinct(struct import *import)
{
    const struct import_request *request = import->request;
    const struct import_source *source = import->source;
    const char *id = request->client.locator->cluster_id;
    if (source->cluster_id[0] == '\0' || source->keyspace != import->keyspace) {
        return true;
    }
    if (id[0] == '\0') {
        cluster_error(&request->client, "%s does not tell its cluster id: the user needs +info",
                      request->resp);
        return false;
    }
    if (strcmp(id, source->cluster_id) != 0) {
        return true;
    }
    cluster_error(&request->client,
                  "source and target are both keyspace %u of cluster %s, and nothing was done. "
                  "--url and --keyspace name the target",
                  import->keyspace, id);
    return false;
}

/* Returns CLI_OK if the import may begin, and otherwise prints the reason. */
static enum cli_exit may_begin(struct import *import)
{
    const struct import_request *request = import->request;
    uint64_t count = 0;
    if (cluster_session_open(&import->reader) != Q_OK) {
        cluster_error(&request->client, "%s: %s", request->resp, import->reader.error);
        return CLI_ERROR;
    }
    if (request->verify_only) {
        return CLI_OK;
    }
    if (!is_source_distinct(import)) {
        return CLI_ERROR;
    }
    /* Renaming a key to itself changes nothing. Any other failure shows again in the import. */
    if (request->skips &&
        cluster_session_ask(&import->reader, bytes_of_text("RENAMENX a a\r\n"), 1, NULL, NULL) ==
            Q_OK &&
        resp_connection_failed(import->reader.connection, "ERR this command needs an order")) {
        cluster_error(&request->client,
                      "keyspace %s is leaderless, so --skip could overwrite a key that a client "
                      "creates meanwhile. Nothing was done",
                      import->reader.label);
        return CLI_ERROR;
    }
    if (request->replaces || request->skips) {
        return CLI_OK;
    }
    if (!ask_size(import, &count)) {
        return CLI_ERROR;
    }
    if (count == 0) {
        return CLI_OK;
    }
    cluster_error(&request->client,
                  "keyspace %s has %llu %s, and nothing was done. To keep the source's keys "
                  "apart from them, name an empty one with --keyspace. --replace lets the "
                  "source's keys take the place of those of the same name, also to go on after "
                  "an interrupted import, and --prune then deletes the others; --skip leaves "
                  "every key that is there as it is",
                  import->reader.label, (unsigned long long)count, plural(count, "key", "keys"));
    return CLI_CONDITION_FAILED;
}

/* ---- the two passes ---- */

static bool write_all(struct import *import)
{
    const struct import_request *request = import->request;
    struct import_writer *writer = &import->writer;
    import_writer_init(writer, &import->reader);
    writer->skips = request->skips;
    const struct import_sink sink = {.context = writer,
                                     .choose = import_writer_choose,
                                     .take = import_writer_take,
                                     .end_page = import_writer_end_page,
                                     .progress = &import->progress};
    if (pass(import, "import", &sink, import->reader.error)) {
        return true;
    }
    cluster_error(&request->client,
                  "only some of the keys were imported. Repeat the command with "
                  "%s: it starts over, and duplicates nothing",
                  request->skips ? "--skip" : "--replace");
    return false;
}

static bool compare_all(struct import *import)
{
    struct import_check *check = &import->check;
    check->reader = &import->reader;
    check->expiry_slack_ms = import->source->expiry_slack_ms;
    const struct import_sink sink = {.context = check,
                                     .take = import_check_take,
                                     .end_page = import_check_end_page,
                                     .progress = &import->progress};
    (void)cluster_session_ask(&import->reader, bytes_of_text("SMISMEMBER a a\r\n"), 1, take_ability,
                              &check->has_whole_sets); /* The next query reports any failure. */
    return pass(import, "verify", &sink, import->reader.error) && ask_size(import, &import->others);
}

static bool looks_both_ways(const struct import *import)
{
    return import->source->find_keys != NULL && !import->request->skips;
}

/* Calls import_find_extra once for each keyspace. */
static bool find_all_extra(struct import *imports, size_t count, enum extra_action action)
{
    for (size_t i = 0; i < count && looks_both_ways(imports); i++) {
        bool is_first = true;
        for (size_t k = 0; k < i; k++) {
            is_first = is_first && imports[k].keyspace != imports[i].keyspace;
        }
        if (is_first && !import_find_extra(imports + i, count - i, action)) {
            return false;
        }
    }
    return true;
}

/* Reduces each import's `others`, which is the size of its keyspace on entry, to the keys that no
 * source has. */
static void count_others(struct import *imports, size_t count)
{
    for (struct import *import = imports; import < imports + count; import++) {
        uint64_t known = 0;
        for (size_t i = 0; i < count; i++) {
            if (imports[i].keyspace == import->keyspace) {
                known += imports[i].check.same + imports[i].check.different.count;
            }
        }
        import->others = import->others > known ? import->others - known : 0;
    }
}

/* Extra keys are searched only with --replace or --verify-only, because a keyspace that was empty
 * before the import has none. */
static bool compare_both_ways(struct import *imports, size_t count, struct observer *follower)
{
    const struct import_request *request = imports->request;
    for (size_t i = 0; i < count; i++) {
        imports[i].check.has_rough_groups =
            follower != NULL ||
            (request->verify_only && import_state_is_cut_over(&imports[i].reader));
        if (!compare_all(&imports[i])) {
            return false;
        }
    }
    count_others(imports, count);
    return !(request->replaces || request->verify_only) ||
           (find_all_extra(imports, count, request->prunes ? EXTRA_DELETE : EXTRA_LIST) &&
            (follower == NULL || import_recheck(imports, count, follower)));
}

/* Sets *out_observer, which the caller owns, if `--follow` is filling the first keyspace. Prints an
 * error and returns false on failure. */
static bool find_follower(const struct import *first, struct observer **out_observer)
{
    const struct import_request *request = first->request;
    struct observer *observer =
        observer_new(&request->client, first->reader.label, request->server);
    const int result = checkpoint_load(&observer->checkpoint, &observer->target);
    if (result == Q_OK && observer->checkpoint.phase != PHASE_NONE) {
        *out_observer = observer;
        return true;
    }
    /* Go on if the checkpoint key holds something else, which belongs to no import, or if the user
     * may not read that key. */
    const bool may_go_on = result == Q_OK || buf_size(&observer->checkpoint.stored) > 0 ||
                           strstr(observer->target.error, "NOPERM") != NULL;
    if (!may_go_on) {
        cluster_error(&request->client, "%s", observer->target.error);
    }
    observer_free(observer);
    return may_go_on;
}

static enum cli_exit check_pruning(struct import *imports, size_t count)
{
    if (!find_all_extra(imports, count, EXTRA_COUNT)) {
        return CLI_ERROR;
    }
    enum cli_exit code = CLI_OK;
    for (size_t i = 0; i < count; i++) {
        code = import_announce_pruning(&imports[i], imports->request->is_forced)
                   ? code
                   : CLI_CONDITION_FAILED;
    }
    return code;
}

/* Sets the import record of each keyspace. Prints an error and returns false on failure. */
static bool record_state(struct import *imports, size_t count, enum import_state state)
{
    const struct import_request *request = imports->request;
    for (size_t i = 0; i < count && request->server != NULL && !request->verify_only; i++) {
        const struct import_record record = {.database = (uint16_t)imports[i].source->keyspace,
                                             .state = (uint8_t)state,
                                             .is_all = request->is_of_many};
        if (import_state_set(&request->client, &imports[i].reader, record) != Q_OK) {
            import_print_error(&imports[i], imports[i].reader.error);
            return false;
        }
    }
    return true;
}

static enum import_state final_state(const struct import *imports, size_t count)
{
    enum import_state state = IMPORT_COPIED;
    for (const struct import *import = imports; import < imports + count; import++) {
        if (import->check.missing.count > 0 ||
            import->check.different.count > import->writer.kept) {
            return IMPORT_UNFINISHED;
        }
        state = import->source->left_count > 0 ? IMPORT_PARTIAL : state;
    }
    return state;
}

static enum cli_exit write_and_compare(struct import *imports, size_t count)
{
    const struct import_request *request = imports->request;
    struct observer *follower = NULL;
    enum cli_exit code = find_follower(imports, &follower) ? CLI_OK : CLI_ERROR;
    if (follower != NULL && !request->verify_only) {
        cluster_error(&request->client,
                      "keyspace %s belongs to an import with --follow, and nothing was done. End "
                      "that with --cut-over, or with FLUSHDB in each of its keyspaces",
                      imports->reader.label);
        code = CLI_CONDITION_FAILED;
    }
    if (code == CLI_OK && request->prunes) {
        code = check_pruning(imports, count);
    }
    if (code == CLI_OK && !record_state(imports, count, IMPORT_UNFINISHED)) {
        code = CLI_ERROR;
    }
    for (size_t i = 0; i < count && code == CLI_OK && !request->verify_only; i++) {
        code = write_all(&imports[i]) ? CLI_OK : CLI_ERROR;
    }
    if (code == CLI_OK &&
        !compare_both_ways(imports, count, request->server != NULL ? follower : NULL)) {
        code = CLI_ERROR;
    }
    if (code == CLI_OK && !record_state(imports, count, final_state(imports, count))) {
        code = CLI_ERROR;
    }
    if (follower != NULL) {
        observer_free(follower);
    }
    return code;
}

/* Names the likely cause of missing keys, if the keyspace has an eviction policy. */
static void explain_missing_keys(struct import *import)
{
    struct cluster_session *reader = &import->reader;
    if (import->check.missing.count > 0 &&
        cluster_session_ask(reader, bytes_of_text("INFO memory\r\n"), 1, NULL, NULL) == Q_OK &&
        resp_info_field(reader->connection->items[0].bytes, "keyspace_quota").size > 0) {
        cluster_error(&import->request->client,
                      "keyspace %s has an eviction policy, which deletes keys above its quota. For "
                      "a complete copy, first run `quorate keyspace alter %s --eviction noeviction "
                      "--quota 0`",
                      reader->label, reader->label);
    }
}

static enum cli_exit report_all(const struct import_request *request,
                                struct import *imports,
                                size_t count)
{
    enum cli_exit code = CLI_OK;
    json_t *reports = json_array();
    for (struct import *import = imports; import < imports + count; import++) {
        code = import_report(import, reports) != CLI_OK ? CLI_ERROR : code;
        explain_missing_keys(import);
        /* The databases of one server have one policy. */
        const char *eviction = import->source->eviction;
        if (eviction[0] != '\0' &&
            (import == imports || strcmp(eviction, import[-1].source->eviction) != 0)) {
            cluster_error(&request->client, "%s", eviction);
        }
        if (eviction[0] != '\0' && import->source->cluster_id[0] == '\0' &&
            import->source->bytes > 0) {
            cluster_error(
                &request->client,
                "in keyspace %s, about `--quota %llu` holds as much as the source does now",
                import->reader.label, (unsigned long long)import->source->bytes);
        }
    }
    if (request->client.output == CLI_JSON) {
        cluster_print_json(request->is_of_many ? reports : json_array_get(reports, 0),
                           request->client.out);
    }
    json_decref(reports);
    return code;
}

/* Opens a session whose last reply lists the keyspaces. Prints an error and returns false on
 * failure. */
static bool ask_keyspaces(const struct cluster_client *client, struct cluster_session *out_session)
{
    *out_session = cluster_session_for(client->locator, "0");
    if (cluster_session_open(out_session) == Q_OK &&
        cluster_session_ask(out_session, bytes_of_text("INFO keyspace keyspaces\r\n"), 1, NULL,
                            NULL) == Q_OK) {
        return true;
    }
    cluster_session_close(out_session);
    cluster_error(client, "%s: %s", client->locator->address, out_session->error);
    return false;
}

bool import_keyspace_number(const struct cluster_client *client,
                            const char *text,
                            uint16_t *out_number)
{
    int64_t number = IMPORT_UNNUMBERED;
    if (bytes_to_int64(bytes_of_text(text), &number)) {
        if (number >= IMPORT_UNNUMBERED) {
            cluster_error(client, "no keyspace has the number %s", text);
        }
        *out_number = (uint16_t)number;
        return number < IMPORT_UNNUMBERED;
    }
    struct cluster_session session;
    if (!ask_keyspaces(client, &session)) {
        return false;
    }
    struct bytes info = session.connection->items[0].bytes;
    struct bytes listed;
    struct bytes name;
    while (shell_next_keyspace(&info, &listed, &name)) {
        if (bytes_equal(name, bytes_of_text(text))) {
            (void)bytes_to_int64(listed, &number);
        }
    }
    cluster_session_close(&session);
    *out_number = (uint16_t)number;
    return true;
}

json_t *import_filled_keyspaces(const struct cluster_client *client)
{
    struct cluster_session session;
    if (!ask_keyspaces(client, &session)) {
        return NULL;
    }
    json_t *numbers = json_array();
    struct bytes info = session.connection->items[0].bytes;
    struct bytes listed;
    struct bytes name;
    while (shell_next_keyspace(&info, &listed, &name)) {
        struct cluster_session reader = cluster_session_for(client->locator, "");
        int64_t number = 0;
        int64_t size = 0;
        (void)bytes_to_int64(listed, &number);
        (void)snprintf(reader.label, sizeof reader.label, "%lld", (long long)number);
        /* A keyspace that the user may not access is left out. After other errors it is kept, and
         * the comparison reports them. */
        if (cluster_session_ask_number(&reader, "DBSIZE", &size) == Q_OK ? size > 0
                                                                         : !reader.is_refused) {
            (void)json_array_append_new(numbers, json_integer(number));
        }
        cluster_session_close(&reader);
    }
    cluster_session_close(&session);
    return numbers;
}

enum cli_exit import_run(const struct import_request *request,
                         const struct import_job *jobs,
                         size_t count)
{
    struct import *imports = heap_alloc(count * sizeof *imports);
    enum cli_exit code = CLI_OK;
    for (size_t i = 0; i < count; i++) {
        imports[i].request = request;
        imports[i].source = jobs[i].source;
        imports[i].reader = cluster_session_for(request->client.locator, "");
        imports[i].keyspace = jobs[i].keyspace;
        char *label = imports[i].reader.label;
        if (jobs[i].keyspace == IMPORT_UNNUMBERED) {
            (void)snprintf(label, sizeof imports[i].reader.label, "%s", request->keyspace_name);
        } else {
            (void)snprintf(label, sizeof imports[i].reader.label, "%u", jobs[i].keyspace);
        }
        code = code == CLI_OK ? may_begin(&imports[i]) : code;
    }
    code = code == CLI_OK ? write_and_compare(imports, count) : code;
    code = code == CLI_OK ? report_all(request, imports, count) : code;
    for (size_t i = 0; i < count; i++) {
        import_writer_deinit(&imports[i].writer);
        import_check_deinit(&imports[i].check);
        import_found_deinit(&imports[i].extra);
        import_found_deinit(&imports[i].changing);
        cluster_session_close(&imports[i].reader);
        jobs[i].source->close(jobs[i].source);
    }
    heap_free(imports);
    return code;
}
