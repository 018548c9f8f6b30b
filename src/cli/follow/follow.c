#include "cli/follow/follow.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/follow/follower.h"
#include "cli/text/terminal.h"

#include <poll.h>
#include <stdarg.h>
#include <unistd.h>

/* The head (the checkpoint key in the target, see checkpoint.h) is saved every BEAT_MS while
 * nothing happens, and at most every SAVE_MS under load. */
#define BEAT_MS        100
#define SAVE_MS        20
#define ACKNOWLEDGE_MS 1000
#define WATCH_MS       1000
#define RETRY_MS       300
#define COMPLAIN_MS    5000
/* Intervals between progress reports on a terminal, and in a log. */
#define STATUS_MS 500
#define REPORT_MS 10000
/* A head that stays unchanged for this long counts as abandoned. The wait is longer during a
 * snapshot, whose writes are unconditional, so those of a dead importer must have time to land. */
#define TAKE_OVER_MS         600
#define TAKE_OVER_LOADING_MS 6000
/* A replication link that is silent for this long is given up if its master does not answer INFO
 * either. */
#define SUSPECT_MS 3000
/* Limits of one round of commits, unless a transaction of the source is larger. */
#define ROUND_COUNT 10000
#define ROUND_SIZE  ((size_t)2 * 1024 * 1024)
/* Rounds are this much larger in a sharded keyspace, where each hash slot costs a transaction: only
 * a far larger round has several commands per slot. */
#define ROUND_SCALE_SHARDED 20

/* ---- messages ---- */

void follower_print(struct follower *follower, const char *format, ...)
{
    const struct cluster_client *client = follower->request->client;
    char text[2 * TARGET_ERROR_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct buf line = {0};
    terminal_append(&line, bytes_of_text(text), TERMINAL_MESSAGE);
    if (follower->has_status_line) {
        (void)fputs("\r\033[K", client->errors);
        follower->has_status_line = false;
    }
    cluster_error(client, "%.*s", (int)buf_size(&line), (const char *)buf_bytes(&line).data);
    buf_deinit(&line);
}

static bool is_on_terminal(const struct follower *follower)
{
    return isatty(fileno(follower->request->client->errors)) != 0;
}

bool follower_should_report(const struct follower *follower)
{
    const uint64_t age_ms = clock_monotonic_ms() - follower->reported_at_ms;
    return age_ms >= REPORT_MS || (age_ms >= STATUS_MS && is_on_terminal(follower));
}

void follower_report(struct follower *follower, const char *text)
{
    follower->reported_at_ms = clock_monotonic_ms();
    if (!is_on_terminal(follower)) {
        follower_print(follower, "%s", text);
        return;
    }
    (void)fprintf(follower->request->client->errors, "\r\033[K%s", text);
    follower->has_status_line = true;
}

static void print_rate_limited(struct follower *follower, const char *what)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms >= follower->complained_at_ms + COMPLAIN_MS) {
        follower->complained_at_ms = now_ms;
        follower_print(follower, "%s: %s", what, follower->target.error);
    }
}

/* ---- keeping the links and the head alive ---- */

static void acknowledge(struct follower *follower, size_t index)
{
    const struct checkpoint *checkpoint = &follower->checkpoint;
    psync_acknowledge(&follower->streams[index].link, checkpoint->phase == PHASE_FOLLOWING
                                                          ? checkpoint->positions[index].offset
                                                          : 0);
}

void follower_receive(struct follower *follower, int wait_ms)
{
    struct pollfd watched[MASTERS_MAX];
    for (size_t i = 0; i < follower->stream_count; i++) {
        watched[i] = (struct pollfd){.fd = psync_fd(&follower->streams[i].link), .events = POLLIN};
    }
    if (wait_ms > 0) {
        (void)poll(watched, follower->stream_count, wait_ms);
    }
    const uint64_t now_ms = clock_monotonic_ms();
    for (size_t i = 0; i < follower->stream_count; i++) {
        struct psync_connection *link = &follower->streams[i].link;
        if (now_ms >= link->acknowledged_at_ms + ACKNOWLEDGE_MS &&
            link->parser.phase != REPLICATION_AT_ANSWER) {
            acknowledge(follower, i);
        }
        psync_receive(link);
    }
}

/* The callback target.wait. */
static void wait_for_target(void *context)
{
    struct follower *follower = context;
    if (clock_monotonic_ms() >= follower->saved_at_ms + WATCH_MS) {
        print_rate_limited(follower, "waiting for the cluster");
    }
    (void)poll(NULL, 0, SAVE_MS);
    follower_receive(follower, 0);
}

int follower_save(struct follower *follower)
{
    follower->checkpoint.owner = follower->owner;
    const int result = checkpoint_save(&follower->checkpoint, &follower->target);
    follower->saved_at_ms = clock_monotonic_ms();
    return result;
}

int follower_beat(struct follower *follower)
{
    const bool is_due = follower->checkpoint.phase != PHASE_NONE &&
                        clock_monotonic_ms() >= follower->saved_at_ms + BEAT_MS;
    return is_due ? follower_save(follower) : Q_OK;
}

int follower_link_failed(struct follower *follower,
                         const struct replication_feed *stream,
                         int result)
{
    return target_fail(&follower->target, result == Q_ETOOBIG ? Q_ESTALE : result, "%s",
                       stream->link.error);
}

int follower_await(struct follower *follower,
                   struct replication_feed *stream,
                   struct replication_event *out_event)
{
    for (;;) {
        int result = psync_next(&stream->link, out_event);
        if (result != Q_EAGAIN) {
            return result == Q_OK ? Q_OK : follower_link_failed(follower, stream, result);
        }
        follower_receive(follower, BEAT_MS);
        result = follower_beat(follower);
        if (result != Q_OK) {
            return result;
        }
    }
}

/* ---- following ---- */

/* Adds a stream's share of a round to the lanes (lanes.h), up to the end of a transaction.
 * Increments *out_taken for each command read. */
static int take_commands(struct follower *follower,
                         struct replication_feed *stream,
                         size_t *out_taken)
{
    const size_t size_before = follower->lanes.waiting_size;
    const size_t scale = follower->lanes.has_shards ? ROUND_SCALE_SHARDED : 1;
    const size_t count_max = scale * ROUND_COUNT / follower->stream_count;
    const size_t size_max = size_before + scale * ROUND_SIZE / follower->stream_count;
    for (size_t count = 0;; count++) {
        const bool is_full = count >= count_max || follower->lanes.waiting_size >= size_max;
        struct replication_event event;
        int result = Q_OK;
        if (stream->is_in_transaction) {
            result = follower_await(follower, stream, &event);
        } else if (is_full || psync_next(&stream->link, &event) != Q_OK) {
            return Q_OK; /* check_links reports any error after the commit. */
        }
        result = result == Q_OK ? replay_command(follower, stream, event.arg_count) : result;
        if (result != Q_OK) {
            return result;
        }
        (*out_taken)++;
    }
}

/* Saves the head between waves of transactions: a round in a sharded keyspace has many waves, and
 * the importer must not look dead meanwhile. */
static int commit_round(struct follower *follower)
{
    struct import_lanes *lanes = &follower->lanes;
    int result = lanes_commit_some(lanes);
    while (result == Q_OK && lanes->waiting_count > 0) {
        follower_receive(follower, 0);
        result = lanes->has_flush ? Q_OK : follower_beat(follower);
        result = result == Q_OK ? lanes_commit_some(lanes) : result;
    }
    return result;
}

/* Call it only when everything that was parsed is committed. */
static int save_positions(struct follower *follower)
{
    struct checkpoint *checkpoint = &follower->checkpoint;
    if (clock_monotonic_ms() < follower->saved_at_ms + SAVE_MS) {
        return Q_OK;
    }
    bool has_moved = false;
    for (size_t i = 0; i < follower->stream_count; i++) {
        has_moved |= checkpoint->positions[i].offset != follower->streams[i].position.offset;
        checkpoint->positions[i] = follower->streams[i].position;
    }
    const int result = has_moved ? follower_save(follower) : follower_beat(follower);
    for (size_t i = 0; i < follower->stream_count && has_moved && result == Q_OK; i++) {
        acknowledge(follower, i);
    }
    return result;
}

/* Reports a failed link. Call it only when no link has a complete command left. */
static int check_links(struct follower *follower)
{
    for (size_t i = 0; i < follower->stream_count; i++) {
        const struct replication_feed *stream = &follower->streams[i];
        if (stream->link.ending != Q_OK) {
            return follower_link_failed(follower, stream, stream->link.ending);
        }
    }
    return Q_OK;
}

/* Learns of new replicas, and notices moved slots and a master that has vanished. */
static int watch_masters(struct follower *follower)
{
    const int result = masters_refresh(&follower->masters);
    bool is_suspect = result == Q_ESTALE;
    follower_receive(follower, 0);
    for (size_t i = 0; i < follower->stream_count && result != Q_OK; i++) {
        is_suspect |= clock_monotonic_ms() > follower->streams[i].link.heard_at_ms + SUSPECT_MS;
    }
    return is_suspect
               ? target_fail(&follower->target, Q_EUNAVAILABLE, "%s", follower->masters.error)
               : Q_OK;
}

static void report_lag(struct follower *follower, uint64_t taken, uint64_t caught_up_at_ms)
{
    const uint64_t now_ms = clock_monotonic_ms();
    uint64_t backlog = 0;
    for (size_t i = 0; i < follower->stream_count; i++) {
        backlog += psync_backlog(&follower->streams[i].link);
    }
    char text[160];
    (void)snprintf(text, sizeof text, "following: %llu commands/s, lag %llu ms, %llu bytes waiting",
                   (unsigned long long)(taken * 1000 / (now_ms - follower->reported_at_ms)),
                   (unsigned long long)(now_ms - caught_up_at_ms), (unsigned long long)backlog);
    follower_report(follower, text);
}

static bool has_parsed_all(const struct follower *follower)
{
    bool is_drained = true;
    for (size_t i = 0; i < follower->stream_count; i++) {
        is_drained = is_drained && follower->streams[i].link.is_drained;
    }
    return is_drained;
}

/* Returns only with an error. */
static int follow_streams(struct follower *follower)
{
    uint64_t caught_up_at_ms = clock_monotonic_ms(); /* Everything received by then is applied. */
    uint64_t watched_at_ms = caught_up_at_ms;
    uint64_t unreported = 0;
    size_t taken = 0;
    int result = Q_OK;
    follower->reported_at_ms = caught_up_at_ms;
    while (result == Q_OK) {
        follower_receive(follower, taken > 0 ? 0 : SAVE_MS);
        const uint64_t began_ms = clock_monotonic_ms();
        taken = 0;
        for (size_t i = 0; i < follower->stream_count && result == Q_OK; i++) {
            result = take_commands(follower, &follower->streams[i], &taken);
        }
        const bool is_caught_up = has_parsed_all(follower);
        result = result == Q_OK ? commit_round(follower) : result;
        result = result == Q_OK ? save_positions(follower) : result;
        caught_up_at_ms = is_caught_up ? began_ms : caught_up_at_ms;
        /* Reattaching drops what was received, so links are checked only after all of that is
         * applied. */
        result = result == Q_OK && is_caught_up ? check_links(follower) : result;
        if (result == Q_OK && is_caught_up && began_ms >= watched_at_ms + WATCH_MS) {
            result = watch_masters(follower);
            watched_at_ms = clock_monotonic_ms();
        }
        unreported += taken;
        if (follower_should_report(follower)) {
            report_lag(follower, unreported, caught_up_at_ms);
            unreported = 0;
        }
    }
    return result;
}

/* ---- starting and ending ---- */

/* Makes this process the owner of the import. Returns Q_EBUSY if another importer is alive. */
static int take_over(struct follower *follower)
{
    struct checkpoint *checkpoint = &follower->checkpoint;
    struct target *target = &follower->target;
    const int64_t database =
        follower->request->is_all ? -1 : (int64_t)follower->request->source->database;
    int result = checkpoint_load(checkpoint, target);
    if (result != Q_OK || checkpoint->phase == PHASE_NONE) {
        checkpoint->database = database;
        return result == Q_OK ? attach_check_target(follower) : result;
    }
    if (checkpoint->phase == PHASE_CLOSED) {
        return target_fail(target, Q_EINVAL,
                           "a cut-over has begun. Repeat --cut-over to finish it");
    }
    if (checkpoint->database != database) {
        return target_fail(
            target, Q_EINVAL,
            "keyspace %s holds an import that was started with other databases. Give "
            "the same --all or --db",
            target->first.label);
    }
    if (checkpoint->owner != 0) {
        (void)poll(NULL, 0,
                   checkpoint->phase == PHASE_LOADING ? TAKE_OVER_LOADING_MS : TAKE_OVER_MS);
    }
    /* The last save of a dead importer may have landed after the first read. */
    const uint64_t beat = checkpoint->beat;
    result = follower_save(follower);
    if (result == Q_ELOCKED && checkpoint->beat == beat + 1 && checkpoint->phase != PHASE_CLOSED) {
        (void)poll(NULL, 0, TAKE_OVER_MS);
        result = follower_save(follower);
    }
    return result == Q_ELOCKED
               ? target_fail(target, Q_EBUSY, "another importer is following into keyspace %s",
                             target->first.label)
               : result;
}

/* Marks the copy as unusable, so that it is neither continued nor cut over to. */
static int discard_copy(struct follower *follower)
{
    follower->checkpoint.phase = PHASE_LOADING;
    return follower_save(follower);
}

static int wait_for_source(struct follower *follower)
{
    int result = Q_OK;
    print_rate_limited(follower, "reconnecting");
    for (int waited_ms = 0; waited_ms < RETRY_MS && result == Q_OK; waited_ms += BEAT_MS) {
        (void)poll(NULL, 0, BEAT_MS);
        result = follower_beat(follower);
    }
    return result;
}

/* Handles the error `result`. Returns Q_OK if the importer can attach to the source again. */
static int recover(struct follower *follower, int result)
{
    const struct checkpoint *checkpoint = &follower->checkpoint;
    if (result == Q_EUNAVAILABLE || result == Q_EAGAIN) {
        result = wait_for_source(follower);
    } else if (result == Q_ESTALE) {
        follower_print(follower, "a new snapshot is needed: %s", follower->target.error);
        result = discard_copy(follower);
    }
    if (result == Q_ELOCKED && checkpoint->phase == PHASE_LOADING &&
        checkpoint->owner == follower->owner) {
        follower_print(follower,
                       "a new snapshot is needed: a cut-over has found the copy unusable");
        return Q_OK;
    }
    return result;
}

static int follow_until_ended(struct follower *follower)
{
    bool has_attached = false;
    int result = Q_OK;
    while (result == Q_OK) {
        result = attach(follower);
        if (result == Q_EUNAVAILABLE && !has_attached && follower->stream_count == 0) {
            return result; /* Most likely a wrong address or password. */
        }
        has_attached = true;
        if (result == Q_OK) {
            follower->complained_at_ms = 0;
            result = follow_streams(follower);
            if (result == Q_ECORRUPT) {
                follower_print(follower, "%s", follower->target.error);
                result = discard_copy(follower);
                return result != Q_OK
                           ? result
                           : target_fail(&follower->target, Q_EINVAL,
                                         "the copy is incomplete. Remove the cause and "
                                         "repeat the command, which loads a new snapshot");
            }
        }
        detach(follower);
        result = recover(follower, result);
    }
    return result;
}

/* Clears the head's owner, so that a cut-over or the next importer need not wait for a sign of
 * life. */
static void leave(struct follower *follower)
{
    follower->owner = 0;
    (void)follower_save(follower);
}

/* Ends the importer after another process has changed or removed the head. */
static enum cli_exit step_down(struct follower *follower)
{
    const enum phase phase = follower->checkpoint.phase;
    if (phase == PHASE_CLOSED) {
        leave(follower);
        follower_print(follower, "the import has been cut over");
        return CLI_OK;
    }
    follower_print(follower,
                   phase == PHASE_NONE
                       ? "the import has ended: a cut-over or a flush has removed its state"
                       : "another importer has taken over");
    return phase == PHASE_NONE ? CLI_ERROR : CLI_LOCKED;
}

enum cli_exit follow_run(const struct follow_request *request)
{
    struct follower *follower = heap_alloc(sizeof *follower);
    follower->request = request;
    follower->owner = checkpoint_new_owner();
    follower->masters.options = request->source;
    follower->lanes.target = &follower->target;
    follower->lanes.checkpoint = &follower->checkpoint;
    target_init(&follower->target, request->client, request->keyspace);
    int result = take_over(follower);
    if (result == Q_OK) {
        follower->target.wait = wait_for_target;
        follower->target.context = follower;
        result = follow_until_ended(follower);
        follower->target.wait = NULL;
    }
    detach(follower);
    enum cli_exit code = result == Q_EBUSY    ? CLI_LOCKED
                         : result == Q_EEXIST ? CLI_CONDITION_FAILED
                                              : CLI_ERROR;
    if (result == Q_ELOCKED) {
        code = step_down(follower);
    } else {
        follower_print(follower, "%s", follower->target.error);
    }
    if (result != Q_ELOCKED && follower->checkpoint.owner == follower->owner) {
        leave(follower);
    }
    buf_deinit(&follower->checkpoint.stored);
    target_deinit(&follower->target);
    heap_free(follower);
    return code;
}
