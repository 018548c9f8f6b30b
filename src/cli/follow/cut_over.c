/* `quorate import redis --cut-over`: closes the source to writes, waits until the running importer
 * has copied its last change, and turns the copy into ordinary keyspaces.
 *
 * The source is first paused for a limited time, so it reopens by itself if this process dies. The
 * pause becomes permanent only when the target has everything. A source that refuses writes instead
 * of pausing (write_block.h) stays closed until the command is repeated, or `--reopen` undoes it.
 * The import's lock (lock.h) keeps other commands from reopening the source meanwhile.
 *
 * This command and the importer communicate through the head, a key in the target that holds the
 * import's phase and positions (checkpoint.h).
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/connect/deadline.h"
#include "cli/follow/completeness.h"
#include "cli/follow/follow.h"
#include "cli/follow/lanes.h"
#include "cli/follow/observer.h"
#include "cli/follow/write_block.h"
#include "cli/import/redis/traits.h"
#include "cli/import/redis/write_digest.h"
#include "cli/import/state.h"
#include "cli/text/plural.h"

#define POLL_MS 5
/* How long to wait for the importer to exit. After a forced cut-over it may still be writing. */
#define LEAVE_MS        500
#define LEAVE_FORCED_MS 6000

#define LOCK_ADVICE "The source may be closed to writes. Repeat the command"

struct cut_over {
    const struct follow_request *request;
    struct observer *observer;
    struct import_lanes lanes;
    struct write_block write_block;
    json_t *left_out;      /* Owned: the databases that have keys and were not imported. */
    uint64_t closed_at_ms; /* When the source was asked to close; 0 = not yet. */
    uint32_t write_digest; /* A digest of the closed source's write counts. */
    char eviction[IMPORT_ERROR_SIZE]; /* Advice on the source's eviction policy; may be empty. */
};

/* ---- closing the source ---- */

/* Turns the outcome of a function of write_block.h into a result with target.error. */
static int result_of(struct cut_over *cut_over, bool is_done)
{
    return is_done ? Q_OK
                   : target_fail(&cut_over->observer->target, Q_EUNAVAILABLE, "%s",
                                 cut_over->write_block.error);
}

/* Waits until the importer's lag is so small that catching up takes at most half of the pause. */
static int await_small_lag(struct cut_over *cut_over)
{
    const struct follow_request *request = cut_over->request;
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)request->client->timeout_ms;
    for (;;) {
        const uint64_t began_ms = clock_monotonic_ms();
        const int result = observer_catch_up(cut_over->observer, until_ms);
        if (result != Q_OK || clock_monotonic_ms() - began_ms <= (uint64_t)request->pause_ms / 2) {
            return result;
        }
        if (clock_monotonic_ms() >= until_ms) {
            return target_fail(&cut_over->observer->target, Q_EUNAVAILABLE,
                               "the importer's lag stays above half of --pause-ms");
        }
    }
}

/* Records the digest of the source's writes, and reports its eviction policy. */
static int read_source_info(struct cut_over *cut_over)
{
    struct masters *masters = &cut_over->observer->masters;
    for (size_t i = 0; i < masters->count; i++) {
        if (masters_ask(masters, &masters->items[i], "INFO ALL") != Q_OK) {
            return target_fail(&cut_over->observer->target, Q_EUNAVAILABLE, "%s", masters->error);
        }
        const struct bytes info = redis_reply(masters->items[i].redis)->bytes;
        /* An export notices missing statistics by itself. */
        (void)write_digest_add(&cut_over->write_digest, info);
        if (i == 0) {
            (void)redis_describe_eviction(info, cut_over->eviction); /* Else it stays empty. */
        }
    }
    return Q_OK;
}

/* ---- the target ---- */

/* Changes the head's phase. The importer saves the head constantly, so the compare-and-set may take
 * several attempts. */
static int change_phase(struct observer *observer, enum phase phase)
{
    struct checkpoint *checkpoint = &observer->checkpoint;
    int result = Q_ELOCKED;
    while (result == Q_ELOCKED && checkpoint->phase == PHASE_FOLLOWING) {
        result = phase == PHASE_CLOSED ? import_lock_check(&observer->lock) : Q_OK;
        if (result != Q_OK) {
            return result;
        }
        checkpoint->phase = phase;
        result = checkpoint_save(checkpoint, &observer->target);
    }
    if (result == Q_ELOCKED && checkpoint->phase != phase) {
        return target_fail(&observer->target, Q_ESTALE, "the importer has dropped its copy");
    }
    return result == Q_ELOCKED ? Q_OK : result;
}

/* Opens the keyspaces that the head has gained since the last call. */
static int open_keyspaces(struct cut_over *cut_over)
{
    const struct checkpoint *checkpoint = &cut_over->observer->checkpoint;
    int result = Q_OK;
    for (size_t i = 0; i < checkpoint->database_count && result == Q_OK; i++) {
        struct space *space = lanes_find(&cut_over->lanes, checkpoint->databases[i]);
        result =
            space == NULL ? lanes_open(&cut_over->lanes, checkpoint->databases[i], &space) : Q_OK;
    }
    return result;
}

/* Tells the importer to replace a copy that failed a check, and appends the outcome to
 * target.error. Returns false if that could not be recorded, or another cut-over was faster. */
static bool reject_copy(struct observer *observer)
{
    struct target *target = &observer->target;
    char reason[TARGET_ERROR_SIZE];
    memcpy(reason, target->error, sizeof reason);
    const bool is_recorded = change_phase(observer, PHASE_LOADING) == Q_OK;
    (void)target_fail(target, Q_ESTALE, "%s, %s%s", reason,
                      is_recorded ? "so the importer has to load a new snapshot"
                                  : "and that could not be recorded: ",
                      is_recorded ? "" : target->error);
    return is_recorded;
}

/* Removes the hold on expiry that a failed check has set as a side effect, so that the next check
 * fails too. */
static int undo_hold(struct observer *observer, struct cluster_session *reader)
{
    struct target *target = &observer->target;
    char reason[TARGET_ERROR_SIZE];
    memcpy(reason, target->error, sizeof reason);
    int64_t shards = 0;
    const bool is_resumed = target_ask_number(target, reader, "Q.RESUMEEXPIRY", &shards) == Q_OK;
    if (observer->checkpoint.phase == PHASE_CLOSED || observer->checkpoint.phase == PHASE_NONE) {
        return target_fail(target, Q_ESTALE, "another cut-over or a flush has ended the import%s%s",
                           is_resumed ? "" : "; send Q.RESUMEEXPIRY to keyspace ",
                           is_resumed ? "" : reader->label);
    }
    return target_fail(target, Q_ESTALE, "%s. To have the copy replaced, %srepeat the cut-over",
                       reason, is_resumed ? "" : "send Q.RESUMEEXPIRY to that keyspace and ");
}

/* Checks that expiry is still suspended ("held") in every keyspace. If not, keys may have expired,
 * and the importer is told to replace the copy. */
static int check_holds(struct cut_over *cut_over)
{
    struct target *target = &cut_over->observer->target;
    int result = open_keyspaces(cut_over);
    for (size_t i = 0; i < cut_over->lanes.space_count && result == Q_OK; i++) {
        struct cluster_session *reader = &cut_over->lanes.spaces[i].reader;
        result = target_hold_expiry(target, reader);
        if (result == Q_ESTALE) {
            return reject_copy(cut_over->observer) ? result : undo_hold(cut_over->observer, reader);
        }
    }
    return result;
}

static int check_counts(struct cut_over *cut_over)
{
    int result = open_keyspaces(cut_over);
    result = result == Q_OK ? completeness_check_counts(cut_over->observer, &cut_over->lanes,
                                                        cut_over->left_out)
                            : result;
    if (result == Q_OK && json_array_size(cut_over->left_out) > 0 &&
        !cut_over->request->skips_databases) {
        return target_fail(&cut_over->observer->target, Q_EINVAL,
                           "database %lld has keys that were not imported. Import with --all, or "
                           "leave them behind with --skip-databases",
                           json_integer_value(json_array_get(cut_over->left_out, 0)));
    }
    return result;
}

/* Checks the key counts, and tells the importer to replace a copy that lacks keys. */
static int check_copy(struct cut_over *cut_over)
{
    const int result = check_counts(cut_over);
    if (result == Q_ESTALE) {
        (void)reject_copy(cut_over->observer);
    }
    return result;
}

/* Removes the import's state from the keyspaces, and resumes their expiry. The phase must be
 * PHASE_CLOSED. Each step may be repeated. */
static int finish_cut_over(struct cut_over *cut_over)
{
    struct observer *observer = cut_over->observer;
    struct import_lanes *lanes = &cut_over->lanes;
    const uint64_t until_ms =
        clock_monotonic_ms() + (cut_over->request->is_forced ? LEAVE_FORCED_MS : LEAVE_MS);
    int result = open_keyspaces(cut_over);
    while (result == Q_OK && observer->checkpoint.owner != 0 && deadline_pause(until_ms, POLL_MS)) {
        result = checkpoint_load(&observer->checkpoint, &observer->target);
    }
    for (size_t i = 0; i < lanes->space_count && result == Q_OK; i++) {
        int64_t shards = 0;
        result = lanes_delete_keys(lanes, &lanes->spaces[i]);
        result = result == Q_OK ? target_ask_number(&observer->target, &lanes->spaces[i].reader,
                                                    "Q.RESUMEEXPIRY", &shards)
                                : result;
        result = result == Q_OK ? lanes_record_state(lanes, &lanes->spaces[i], IMPORT_CUT_OVER,
                                                     cut_over->write_digest)
                                : result;
    }
    /* The head is deleted last, because without it no command would remove a leftover lock. */
    int64_t count = 0;
    struct target *target = &observer->target;
    result = result == Q_OK
                 ? target_ask_number(target, &target->first, "DEL " IMPORT_LOCK_KEY, &count)
                 : result;
    return result == Q_OK
               ? target_ask_number(target, &target->first, "DEL " CHECKPOINT_HEAD, &count)
               : result;
}

/* ---- the command ---- */

static enum cli_exit print_failure(const struct cut_over *cut_over, const char *consequence)
{
    cluster_error(cut_over->request->client, "%s. %s", cut_over->observer->target.error,
                  consequence);
    return CLI_ERROR;
}

static enum cli_exit fail_and_reopen(struct cut_over *cut_over)
{
    const struct cluster_client *client = cut_over->request->client;
    char reason[TARGET_ERROR_SIZE];
    memcpy(reason, cut_over->observer->target.error, sizeof reason);
    const bool is_open = write_block_undo(&cut_over->write_block, true);
    if (!is_open) {
        cluster_error(client,
                      "the source was not reopened: %s. Use --reopen, unless another cut-over "
                      "is running or has succeeded",
                      cut_over->write_block.error);
    }
    cluster_error(client, "%s. The cut-over has failed, and the source %s", reason,
                  is_open ? "takes writes again" : "may still be closed to writes");
    return CLI_ERROR;
}

/* On success, no write can reach the source any more, and the target has all writes that did. */
static int drain_and_check(struct cut_over *cut_over)
{
    struct observer *observer = cut_over->observer;
    const uint64_t pause_ms = (uint64_t)cut_over->request->pause_ms;
    cut_over->closed_at_ms = clock_monotonic_ms();
    const uint64_t until_ms = cut_over->closed_at_ms + pause_ms;
    int result = result_of(cut_over, write_block_begin(&cut_over->write_block, pause_ms));
    observer->target.limit_ms =
        pause_ms < IMPORT_LOCK_WAIT_MS ? (int)pause_ms : IMPORT_LOCK_WAIT_MS;
    result = result == Q_OK ? observer_catch_up(observer, until_ms) : result;
    observer->target.limit_ms = IMPORT_LOCK_WAIT_MS;
    result =
        result == Q_OK ? result_of(cut_over, write_block_complete(&cut_over->write_block)) : result;
    result = result == Q_OK ? read_source_info(cut_over) : result;
    /* The first pause may have ended or been lifted, and let writes in. */
    result = result == Q_OK ? observer_catch_up(observer, clock_monotonic_ms() + pause_ms) : result;
    result = result == Q_OK ? check_copy(cut_over) : result;
    observer->target.limit_ms = 0;
    return result;
}

static enum cli_exit close_source(struct cut_over *cut_over)
{
    int result = await_small_lag(cut_over);
    result = result == Q_OK ? check_holds(cut_over) : result;
    result = result == Q_OK ? await_small_lag(cut_over) : result;
    result =
        result == Q_OK ? result_of(cut_over, write_block_plan(&cut_over->write_block)) : result;
    result = result == Q_OK ? import_lock_renew(&cut_over->observer->lock) : result;
    if (result != Q_OK) {
        return print_failure(cut_over, "The source was not paused by this command");
    }
    result = drain_and_check(cut_over);
    result = result == Q_OK ? change_phase(cut_over->observer, PHASE_CLOSED) : result;
    if (result == Q_OK) {
        return CLI_OK;
    }
    /* The phase change may have been saved. */
    if (cut_over->observer->checkpoint.phase == PHASE_CLOSED) {
        return print_failure(cut_over, "The source stays closed to writes. Repeat the command");
    }
    return fail_and_reopen(cut_over);
}

/* Resumes an interrupted cut-over. The importer has exited, so this checks that the source has
 * taken no write since it was first closed. */
static int close_source_again(struct cut_over *cut_over)
{
    struct observer *observer = cut_over->observer;
    struct masters *masters = &observer->masters;
    const struct checkpoint *checkpoint = &observer->checkpoint;
    if (masters_find(masters, checkpoint->positions[0].id) != Q_OK) {
        return target_fail(&observer->target, Q_EUNAVAILABLE, "%s", masters->error);
    }
    for (size_t i = 0; i < masters->count; i++) {
        const struct position *position = &checkpoint->positions[i];
        if (masters->slots_digest != checkpoint->slots_digest ||
            !master_has_history(&masters->items[i], position->id, position->offset)) {
            return target_fail(&observer->target, Q_ESTALE, "%s has another history than the copy",
                               masters->items[i].address);
        }
    }
    cut_over->closed_at_ms = clock_monotonic_ms();
    int result = result_of(cut_over, write_block_plan(&cut_over->write_block) &&
                                         write_block_complete(&cut_over->write_block));
    result = result == Q_OK ? read_source_info(cut_over) : result;
    if (result == Q_OK && masters_refresh(masters) != Q_OK) {
        return target_fail(&observer->target, Q_EUNAVAILABLE, "%s", masters->error);
    }
    for (size_t i = 0; i < masters->count && result == Q_OK; i++) {
        result =
            completeness_check_stream(observer, i, cut_over->write_block.servers[i].was_refusing);
    }
    return result == Q_OK ? check_counts(cut_over) : result;
}

static void warn_of_exceptions(const struct cut_over *cut_over)
{
    const struct cluster_client *client = cut_over->request->client;
    for (size_t i = 0; i < json_array_size(cut_over->left_out); i++) {
        cluster_error(client, "warning: database %lld was not imported, and is closed too",
                      json_integer_value(json_array_get(cut_over->left_out, i)));
    }
    if (cut_over->eviction[0] != '\0') {
        cluster_error(client, "%s", cut_over->eviction);
    }
    if (cut_over->write_block.skips_replicas) {
        cluster_error(client,
                      "warning: the replicas were not closed, so a failover reopens the source");
    }
    if (write_block_leaves_scripts(&cut_over->write_block)) {
        cluster_error(client, "warning: this release of Redis cannot be closed to scripts. It "
                              "has counted none so far; stop it before a client sends one");
    }
}

static void print_sentence(const struct cut_over *cut_over, uint64_t paused_ms)
{
    const struct follow_request *request = cut_over->request;
    const size_t replicas = cut_over->write_block.count - cut_over->observer->masters.count;
    FILE *out = request->client->out;
    (void)fprintf(out, "cut over in %llu ms: Quorate has every change of ",
                  (unsigned long long)paused_ms);
    if (json_array_size(cut_over->left_out) > 0) {
        (void)fprintf(out, "database %u of ", cut_over->lanes.spaces[0].database);
    }
    (void)fprintf(out, "%s, which stays closed to writes%s", request->source->address,
                  write_block_leaves_scripts(&cut_over->write_block) ? " other than scripts" : "");
    if (replicas > 0) {
        (void)fprintf(out, ", with its %zu %s", replicas, plural(replicas, "replica", "replicas"));
    }
    (void)fprintf(out, " (--reopen undoes that%s). Point the clients at Quorate now\n",
                  replicas > 0 || write_block_refuses(&cut_over->write_block)
                      ? ", and CLIENT UNPAUSE alone does not"
                      : "");
}

static void print_report(const struct cut_over *cut_over)
{
    const struct follow_request *request = cut_over->request;
    FILE *out = request->client->out;
    const char *state = "unknown";
    uint64_t paused_ms = 0;
    if (cut_over->closed_at_ms > 0) {
        state = write_block_refuses(&cut_over->write_block) ? "refusing" : "paused";
        paused_ms = clock_monotonic_ms() - cut_over->closed_at_ms;
        warn_of_exceptions(cut_over);
    }
    if (request->client->output == CLI_JSON) {
        cluster_print_json_new(
            json_pack("{ss sI}", "source", state, "paused_ms", (json_int_t)paused_ms), out);
    } else if (request->client->output == CLI_PLAIN) {
        (void)fprintf(out, "source\t%s\npaused_ms\t%llu\n", state, (unsigned long long)paused_ms);
    } else if (cut_over->closed_at_ms == 0) {
        (void)fputs("the import has ended without the source, so its last changes may be missing. "
                    "Make sure that it takes no writes, and point the clients at Quorate\n",
                    out);
    } else {
        print_sentence(cut_over, paused_ms);
    }
}

static enum cli_exit run_cut_over(struct cut_over *cut_over)
{
    struct observer *observer = cut_over->observer;
    /* Forcing an interrupted cut-over takes no lock: it leaves the source alone, and must work on a
     * full disk. */
    int result = checkpoint_load(&observer->checkpoint, &observer->target);
    const bool needs_lock =
        !cut_over->request->is_forced || observer->checkpoint.phase != PHASE_CLOSED;
    if (result != Q_OK || (needs_lock && observer_lock(observer) != Q_OK)) {
        return print_failure(cut_over, "Nothing was done");
    }
    const enum phase phase = observer->checkpoint.phase;
    if (phase == PHASE_NONE && import_state_is_cut_over(&observer->target.first)) {
        cluster_error(cut_over->request->client,
                      "no import is following into keyspace %s: its last import has been cut "
                      "over already. Nothing was done",
                      observer->target.first.label);
        return CLI_ERROR;
    }
    if (phase == PHASE_CLOSED && !cut_over->request->is_forced) {
        result = close_source_again(cut_over);
        if (result == Q_ELOCKED || cut_over->write_block.lacks_lease) {
            return print_failure(cut_over, LOCK_ADVICE);
        }
        if (result != Q_OK) {
            return print_failure(cut_over,
                                 "Quorate may lack changes. --force finishes the cut-over anyway; "
                                 "--reopen and FLUSHDB in each keyspace give the move up");
        }
    }
    if (phase == PHASE_FOLLOWING && cut_over->request->is_forced) {
        if (change_phase(observer, PHASE_CLOSED) != Q_OK) {
            return print_failure(cut_over, "Repeat the command");
        }
    } else if (phase != PHASE_CLOSED && close_source(cut_over) != CLI_OK) {
        return CLI_ERROR;
    }
    /* Another holder of the lock could have reopened the source before the phase was recorded. */
    if (needs_lock && import_lock_check(&observer->lock) != Q_OK) {
        return print_failure(cut_over, LOCK_ADVICE);
    }
    if (finish_cut_over(cut_over) != Q_OK) {
        return print_failure(cut_over,
                             cut_over->closed_at_ms == 0
                                 ? "Repeat the command"
                                 : "The source stays closed to writes. Repeat the command");
    }
    print_report(cut_over);
    return CLI_OK;
}

enum cli_exit cut_over_run(const struct follow_request *request)
{
    struct cut_over *cut_over = heap_alloc(sizeof *cut_over);
    cut_over->request = request;
    cut_over->observer = observer_new(request->client, request->keyspace, request->source);
    cut_over->lanes.target = &cut_over->observer->target;
    cut_over->lanes.checkpoint = &cut_over->observer->checkpoint;
    cut_over->write_block.masters = &cut_over->observer->masters;
    cut_over->write_block.lock = &cut_over->observer->lock;
    cut_over->write_block.skips_replicas = request->skips_replicas;
    cut_over->left_out = json_array();
    const enum cli_exit code = run_cut_over(cut_over);
    json_decref(cut_over->left_out);
    write_block_deinit(&cut_over->write_block);
    lanes_clear(&cut_over->lanes);
    observer_free(cut_over->observer);
    heap_free(cut_over);
    return code;
}

enum cli_exit reopen_run(const struct follow_request *request)
{
    const struct cluster_client *client = request->client;
    struct masters *masters = heap_alloc(sizeof *masters);
    struct write_block write_block = {.masters = masters,
                                      .skips_replicas = request->skips_replicas};
    masters->options = request->source;
    const bool is_found = masters_find(masters, "") == Q_OK;
    const bool is_open = is_found && write_block_undo(&write_block, true);
    if (!is_open) {
        cluster_error(client, "%s. That server may still be closed to writes",
                      is_found ? write_block.error : masters->error);
    } else if (client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{sI}", "reopened", (json_int_t)write_block.count),
                               client->out);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "reopened\t%zu\n", write_block.count);
    } else {
        (void)fprintf(client->out,
                      "reopened %zu %s of %s. What clients wrote to Quorate is not there "
                      "until you export it; do that before they write to the source\n",
                      write_block.count, plural(write_block.count, "server", "servers"),
                      request->source->address);
    }
    write_block_deinit(&write_block);
    masters_close(masters);
    heap_free(masters);
    return is_open ? CLI_OK : CLI_ERROR;
}
