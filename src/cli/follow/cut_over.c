/* `quorate import redis --cut-over`: closes the source to writes, waits for its last change, and
 * turns the copy into ordinary keyspaces.
 *
 * The source is first paused for a limited time, so it reopens by itself if this process dies. The
 * pause becomes permanent only when the target has everything. A source that cannot pause writes
 * alone (before Redis 6.2) is made to refuse them, with a min-replicas-to-write that it cannot
 * meet.
 */
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/follow/follow.h"
#include "cli/follow/lanes.h"
#include "cli/follow/observer.h"

#include <poll.h>

#define FOREVER_MS     (UINT64_C(10) * 365 * 24 * 3600 * 1000)
#define UNMET_REPLICAS "1000000"
#define SETTING_SIZE   24
#define POLL_MS        5
/* How long the importer has to leave. After a forced cut-over it may still be writing. */
#define LEAVE_MS        500
#define LEAVE_FORCED_MS 6000

static const char *const SETTINGS[] = {"min-replicas-max-lag", "min-replicas-to-write"};

struct cut_over {
    const struct follow_request *request;
    struct observer *observer;
    struct lanes lanes;
    bool refuses;                                /* The source refuses writes instead of pausing. */
    char settings[MASTERS_MAX][2][SETTING_SIZE]; /* What SETTINGS were; empty = unchanged. */
    uint64_t closed_at_ms;
};

/* ---- closing the source ---- */

static int set_setting(struct masters *masters, size_t index, size_t setting, const char *value)
{
    const struct bytes words[] = {bytes_of_text("CONFIG"), bytes_of_text("SET"),
                                  bytes_of_text(SETTINGS[setting]), bytes_of_text(value)};
    return masters_ask(masters, &masters->items[index], words, 4);
}

static int refuse_writes(struct cut_over *cut_over)
{
    struct masters *masters = &cut_over->observer->masters;
    cut_over->refuses = true;
    for (size_t i = 0; i < 2 * masters->count; i++) {
        struct master *master = &masters->items[i / 2];
        const struct bytes words[] = {bytes_of_text("CONFIG"), bytes_of_text("GET"),
                                      bytes_of_text(SETTINGS[i % 2])};
        int result = masters_ask(masters, master, words, 3);
        if (result == Q_OK && master->redis->connection->item_count == 3) {
            struct bytes old = master->redis->connection->items[2].bytes;
            if (bytes_equal(old, bytes_of_text(UNMET_REPLICAS))) {
                old = bytes_of_text("0"); /* An interrupted cut-over has set it. */
            }
            (void)snprintf(cut_over->settings[i / 2][i % 2], SETTING_SIZE, "%.*s", (int)old.size,
                           (const char *)old.data);
        }
        /* A lag of 0 would turn the rule off. */
        result = result == Q_OK ? set_setting(masters, i / 2, i % 2, i % 2 ? UNMET_REPLICAS : "10")
                                : result;
        if (result != Q_OK) {
            struct target *target = &cut_over->observer->target;
            return target_fail(target, result, "writes cannot be stopped: %s; and %s",
                               target->error, masters->error);
        }
    }
    return Q_OK;
}

/* False if a master may still be closed; the user has been told what to do. */
static bool reopen_source(struct cut_over *cut_over)
{
    struct masters *masters = &cut_over->observer->masters;
    bool is_open = cut_over->refuses || observer_unpause(cut_over->observer);
    if (!is_open) {
        cluster_complain(cut_over->request->client, "run CLIENT UNPAUSE yourself: %s",
                         masters->error);
    }
    for (size_t i = 0; i < 2 * masters->count; i++) {
        const char *old = cut_over->settings[i / 2][i % 2];
        if (old[0] != '\0' && set_setting(masters, i / 2, i % 2, old) != Q_OK) {
            cluster_complain(cut_over->request->client, "set %s back to %s yourself: %s",
                             SETTINGS[i % 2], old, masters->error);
            is_open = false;
        }
    }
    return is_open;
}

/* Waits until the importer is so close behind that the rest fits well into the pause. */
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

/* On success no write can reach the source any more, and the target has all that did. */
static int drain_source(struct cut_over *cut_over)
{
    struct observer *observer = cut_over->observer;
    const uint64_t pause_ms = (uint64_t)cut_over->request->pause_ms;
    const int timeout_ms = observer->target.first.timeout_ms;
    cut_over->closed_at_ms = clock_monotonic_ms();
    const uint64_t until_ms = cut_over->closed_at_ms + pause_ms;
    int result = observer_pause(observer, pause_ms);
    result = result == Q_EINVAL ? refuse_writes(cut_over) : result;
    observer->target.first.timeout_ms = (int)pause_ms;
    result = result == Q_OK ? observer_catch_up(observer, until_ms) : result;
    observer->target.first.timeout_ms = timeout_ms;
    if (result != Q_OK || cut_over->refuses) {
        return result;
    }
    result = observer_pause(observer, FOREVER_MS);
    if (result == Q_OK && clock_monotonic_ms() >= until_ms) {
        return target_fail(&observer->target, Q_EUNAVAILABLE, "the pause ended too early");
    }
    /* Another command may have lifted the first pause, and let writes in. */
    return result == Q_OK ? observer_catch_up(observer, clock_monotonic_ms() + pause_ms) : result;
}

/* ---- the target ---- */

/* The importer saves the head all the time, so it may take several attempts. */
static int change_phase(struct observer *observer, enum phase phase)
{
    struct checkpoint *checkpoint = &observer->checkpoint;
    int result = Q_ELOCKED;
    while (result == Q_ELOCKED && checkpoint->phase == PHASE_FOLLOWING) {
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

/* A shard without a hold was flushed or is new, so keys may have vanished from it. */
static int check_holds(struct cut_over *cut_over)
{
    struct target *target = &cut_over->observer->target;
    int result = open_keyspaces(cut_over);
    for (size_t i = 0; i < cut_over->lanes.space_count && result == Q_OK; i++) {
        struct cluster_session *reader = &cut_over->lanes.spaces[i].reader;
        int64_t shards = 0;
        result = target_ask_number(target, reader, "Q.HOLDEXPIRY", &shards);
        if (result == Q_OK && shards > 0) {
            result = change_phase(cut_over->observer, PHASE_LOADING);
            if (result != Q_OK && cut_over->observer->checkpoint.phase != PHASE_LOADING) {
                /* Another cut-over has been faster. */
                (void)target_ask_number(target, reader, "Q.RESUMEEXPIRY", &shards);
            }
            return target_fail(
                target, Q_ESTALE,
                "keyspace %s was flushed or resharded, so the importer has to load a "
                "new snapshot",
                reader->label);
        }
    }
    return result;
}

/* The phase is PHASE_CLOSED. Each step may be repeated. */
static int finish(struct cut_over *cut_over)
{
    struct observer *observer = cut_over->observer;
    struct lanes *lanes = &cut_over->lanes;
    const uint64_t until_ms =
        clock_monotonic_ms() + (cut_over->request->is_forced ? LEAVE_FORCED_MS : LEAVE_MS);
    int result = open_keyspaces(cut_over);
    while (result == Q_OK && observer->checkpoint.owner != 0 && clock_monotonic_ms() < until_ms) {
        (void)poll(NULL, 0, POLL_MS);
        result = checkpoint_load(&observer->checkpoint, &observer->target);
    }
    for (size_t i = 0; i < lanes->space_count && result == Q_OK; i++) {
        int64_t shards = 0;
        result = lanes_delete_keys(lanes, &lanes->spaces[i]);
        result = result == Q_OK ? target_ask_number(&observer->target, &lanes->spaces[i].reader,
                                                    "Q.RESUMEEXPIRY", &shards)
                                : result;
    }
    return result == Q_OK ? target_ask(&observer->target, &observer->target.first,
                                       bytes_of_text("DEL " CHECKPOINT_HEAD "\r\n"), 1)
                          : result;
}

/* ---- the command ---- */

static enum cli_exit fail(const struct cut_over *cut_over, const char *consequence)
{
    cluster_complain(cut_over->request->client, "%s. %s", cut_over->observer->target.error,
                     consequence);
    return CLI_ERROR;
}

static enum cli_exit close_source(struct cut_over *cut_over)
{
    int result = await_small_lag(cut_over);
    result = result == Q_OK ? check_holds(cut_over) : result;
    result = result == Q_OK ? await_small_lag(cut_over) : result;
    if (result != Q_OK) {
        return fail(cut_over, "The source was not paused");
    }
    result = drain_source(cut_over);
    result = result == Q_OK ? change_phase(cut_over->observer, PHASE_CLOSED) : result;
    if (result == Q_OK) {
        return CLI_OK;
    }
    if (cut_over->observer->checkpoint.phase == PHASE_CLOSED) { /* The write is in doubt. */
        return fail(cut_over, "The source stays closed to writes. Repeat the command");
    }
    return fail(cut_over,
                reopen_source(cut_over)
                    ? "The cut-over has failed, and the source takes writes again"
                    : "The cut-over has failed, and the source may still be closed to writes");
}

static void report(const struct cut_over *cut_over)
{
    const struct follow_request *request = cut_over->request;
    FILE *out = request->client->out;
    const uint64_t paused_ms =
        cut_over->closed_at_ms > 0 ? clock_monotonic_ms() - cut_over->closed_at_ms : 0;
    /* The head does not say whether an interrupted cut-over was forced. */
    const bool has_closed = cut_over->closed_at_ms > 0;
    const char *state = !has_closed ? "unknown" : cut_over->refuses ? "refusing" : "paused";
    if (request->client->output == CLI_JSON) {
        json_t *json = json_pack("{ss sI}", "source", state, "paused_ms", (json_int_t)paused_ms);
        cluster_print_json(json, out);
        json_decref(json);
    } else if (request->client->output == CLI_PLAIN) {
        (void)fprintf(out, "source\t%s\npaused_ms\t%llu\n", state, (unsigned long long)paused_ms);
    } else if (request->is_forced) {
        (void)fputs("the import has ended without the source, so its last changes may be missing. "
                    "Make sure that it takes no writes, and point the clients at Quorate\n",
                    out);
    } else if (!has_closed) {
        (void)fputs(
            "an interrupted cut-over is finished now. Unless it was forced, the source is closed "
            "to writes and no change is missing. Point the clients at Quorate\n",
            out);
    } else {
        (void)fprintf(out,
                      "cut over in %llu ms: Quorate has every change of %s, which stays closed to "
                      "writes (%s reopens it). Point the clients at Quorate now\n",
                      (unsigned long long)paused_ms, request->source->address,
                      cut_over->refuses ? "CONFIG SET min-replicas-to-write 0" : "CLIENT UNPAUSE");
    }
}

static enum cli_exit run(struct cut_over *cut_over)
{
    struct observer *observer = cut_over->observer;
    if (checkpoint_load(&observer->checkpoint, &observer->target) != Q_OK) {
        return fail(cut_over, "Nothing was done");
    }
    const enum phase phase = observer->checkpoint.phase;
    if (phase == PHASE_FOLLOWING && cut_over->request->is_forced) {
        if (change_phase(observer, PHASE_CLOSED) != Q_OK) {
            return fail(cut_over, "Repeat the command");
        }
    } else if (phase != PHASE_CLOSED && close_source(cut_over) != CLI_OK) {
        return CLI_ERROR;
    }
    if (finish(cut_over) != Q_OK) {
        return fail(cut_over, "The source stays closed to writes. Repeat the command");
    }
    report(cut_over);
    return CLI_OK;
}

enum cli_exit cut_over_run(const struct follow_request *request)
{
    struct cut_over *cut_over = heap_alloc(sizeof *cut_over);
    cut_over->request = request;
    cut_over->observer = observer_new(request->client, request->keyspace, request->source);
    cut_over->lanes.target = &cut_over->observer->target;
    cut_over->lanes.checkpoint = &cut_over->observer->checkpoint;
    const enum cli_exit code = run(cut_over);
    lanes_clear(&cut_over->lanes);
    observer_free(cut_over->observer);
    heap_free(cut_over);
    return code;
}
