/* Commits the waiting commands of an import's lanes (lanes.h) exactly once, in waves of one
 * transaction per connection.
 *
 * Each lane has a key in the target that holds the offset of its last applied command. A
 * transaction watches that key and advances it. A "unit" is a lane's part of one transaction of the
 * source, and is never split. The head is the import's checkpoint key.
 */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/follow/lanes_private.h"
#include "cli/follow/lock.h"

/* A batch doubles while it is committed within this time, and halves when it fails. */
#define BATCH_QUICK_MS 500
/* If a single unit times out this many times, it counts as too large to ever succeed. */
#define TIMEOUTS_MAX 5
/* The longest wait for the reply to one unit. */
#define PATIENCE_MS_MAX (24 * 3600 * 1000)

/* One lane's transaction in a wave. */
struct attempt {
    struct import_lanes *lanes;
    struct lane *lane;
    struct cluster_session *reader;
    size_t reply_count; /* The number of replies expected. */
    bool is_active;     /* False once the lane has to wait for another wave, or is done. */
    bool has_advanced;
    uint64_t sent_at_ms;
    /* The import lock's value, to restore after a flush; empty = none. */
    char lock[IMPORT_LOCK_VALUE_SIZE];
};

static const struct lane_unit *unit_at(const struct lane *lane, size_t index)
{
    return (const struct lane_unit *)(const void *)buf_bytes(&lane->units).data + index;
}

static size_t unit_count(const struct lane *lane)
{
    return buf_size(&lane->units) / sizeof(struct lane_unit);
}

/* Returns the number of commands in the units before `index`. */
static size_t commands_before(const struct lane *lane, size_t index)
{
    return index > 0 ? unit_at(lane, index - 1)->end : 0;
}

static struct bytes command_bytes(const struct lane *lane, size_t from, size_t to)
{
    const size_t start = from > 0 ? lane->commands.ends[from - 1] : 0;
    return bytes_of(buf_bytes(&lane->commands.bytes).data + start,
                    lane->commands.ends[to - 1] - start);
}

static struct bytes value_at(const struct lane *lane, uint64_t offset, char out[LANE_TEXT_SIZE])
{
    (void)snprintf(out, LANE_TEXT_SIZE, "%zu %llu", lane->stream, (unsigned long long)offset);
    return bytes_of(out, offset > 0 ? strlen(out) : 0);
}

/* Records that the units before `end` are committed. */
static void mark_committed(struct attempt *attempt, size_t end)
{
    struct lane *lane = attempt->lane;
    lane->applied = unit_at(lane, end - 1)->offset;
    lane->done = end;
    lane->timeout_count = 0;
    lane->silence_count = 0;
    attempt->is_active = false;
    attempt->has_advanced = true;
}

/* Halves the lane's batch size after a failed transaction. Returns false if that had only one
 * unit. */
static bool halve_batch(struct lane *lane)
{
    const size_t half = (lane->sent - lane->done) / 2;
    lane->batch_count = half > 0 ? half : lane->batch_count;
    return half > 0;
}

/* ---- the connection ---- */

static void abort_attempt(struct attempt *attempt, const char *problem)
{
    (void)target_fail(attempt->lanes->target, Q_EUNAVAILABLE, "%s: %s",
                      attempt->reader->locator->address, problem);
    cluster_session_close(attempt->reader);
    attempt->is_active = false;
}

/* Takes ownership of `commands`. */
static void send_commands(struct attempt *attempt, struct buf *commands, size_t count)
{
    struct cluster_session *reader = attempt->reader;
    attempt->reply_count = count;
    if (cluster_session_send(reader, buf_bytes(commands)) != Q_OK) {
        abort_attempt(attempt, reader->error);
    }
    buf_deinit(commands);
}

/* Returns the connection with the next reply, or aborts the attempt and returns NULL. */
static const struct resp_connection *next_reply(struct attempt *attempt)
{
    struct cluster_session *reader = attempt->reader;
    if (cluster_session_next(reader) != Q_OK) {
        abort_attempt(attempt, reader->error);
    }
    return reader->connection;
}

/* ---- watching the lane's key ---- */

/* Returns the end (exclusive) of the units in the lane's next transaction. */
static size_t batch_end(const struct lane *lane)
{
    const size_t end = lane->done + lane->batch_count;
    return end < unit_count(lane) ? end : unit_count(lane);
}

/* Whether the next transaction flushes the keyspace of the head and the lock. */
static bool removes_head(const struct attempt *attempt)
{
    const struct lane *lane = attempt->lane;
    bool flushes = false;
    for (size_t i = lane->done; i < batch_end(lane); i++) {
        flushes = flushes || unit_at(lane, i)->flushes;
    }
    return flushes && strcmp(lane->space->reader.label, attempt->lanes->target->first.label) == 0;
}

static void send_watch(struct attempt *attempt)
{
    struct cluster_session *reader = attempt->reader;
    if (reader->connection == NULL) {
        *reader = target_reader(attempt->lanes->target, attempt->lane->space->reader.label);
    }
    if (cluster_session_open(reader) != Q_OK) {
        abort_attempt(attempt, reader->error);
        return;
    }
    char key[LANE_TEXT_SIZE];
    struct buf commands = {0};
    (void)lane_key(attempt->lanes, attempt->lane, key);
    const bool reads_lock = removes_head(attempt);
    buf_append_format(&commands, "UNWATCH\r\nSELECT %s\r\n", attempt->lane->space->reader.label);
    if (reads_lock) {
        buf_append_text(&commands, "WATCH " IMPORT_LOCK_KEY "\r\nGET " IMPORT_LOCK_KEY "\r\n");
    }
    buf_append_format(&commands, "WATCH %s\r\nGET %s\r\n", key, key);
    send_commands(attempt, &commands, reads_lock ? 6 : 4);
}

/* Reads the lane's key. It must hold the offset from before the transaction, or one that an earlier
 * attempt has committed. */
static int read_watch(struct attempt *attempt)
{
    struct lane *lane = attempt->lane;
    const struct resp_connection *reply = NULL;
    for (size_t i = 0; i < attempt->reply_count; i++) {
        reply = next_reply(attempt);
        if (reply != NULL && reply->items[0].type == RESP_TYPE_ERROR) {
            char problem[IMPORT_ERROR_SIZE];
            bytes_to_text(reply->items[0].bytes, problem, sizeof problem);
            abort_attempt(attempt, problem);
        }
        if (!attempt->is_active) {
            return Q_OK;
        }
        /* Before the last reply, only the lock's value is a bulk string. */
        if (reply != NULL && reply->items[0].type == RESP_TYPE_BULK &&
            i + 1 < attempt->reply_count) {
            bytes_to_text(reply->items[0].bytes, attempt->lock, sizeof attempt->lock);
        }
    }
    char text[LANE_TEXT_SIZE];
    const bool exists = reply != NULL && reply->items[0].type == RESP_TYPE_BULK;
    const struct bytes value = exists ? reply->items[0].bytes : bytes_of_text("");
    if (bytes_equal(value, value_at(lane, lane->applied, text))) {
        return Q_OK;
    }
    for (size_t i = lane->done; i < unit_count(lane); i++) {
        if (bytes_equal(value, value_at(lane, unit_at(lane, i)->offset, text))) {
            mark_committed(attempt, i + 1);
            return Q_OK;
        }
    }
    return target_fail(attempt->lanes->target, Q_EAGAIN,
                       "another client has changed the import's keys in keyspace %s",
                       lane->space->reader.label);
}

/* ---- the transaction ---- */

static void send_transaction(struct attempt *attempt)
{
    struct lane *lane = attempt->lane;
    lane->sent = batch_end(lane);
    attempt->sent_at_ms = clock_monotonic_ms();
    const size_t from = commands_before(lane, lane->done);
    const size_t to = commands_before(lane, lane->sent);
    char key[LANE_TEXT_SIZE];
    char value[LANE_TEXT_SIZE];
    const struct bytes mark[] = {bytes_of_text("SET"), lane_key(attempt->lanes, lane, key),
                                 value_at(lane, unit_at(lane, lane->sent - 1)->offset, value)};
    const struct bytes head[] = {bytes_of_text("SET"), bytes_of_text(CHECKPOINT_HEAD),
                                 buf_bytes(&attempt->lanes->checkpoint->stored)};
    const struct bytes lock[] = {bytes_of_text("SET"), bytes_of_text(IMPORT_LOCK_KEY),
                                 bytes_of_text(attempt->lock)};
    const bool restores_head = removes_head(attempt);
    const bool restores_lock = restores_head && attempt->lock[0] != '\0';
    struct buf commands = {0};
    buf_append_text(&commands, "MULTI\r\n");
    buf_append(&commands, command_bytes(lane, from, to));
    resp_command(&commands, mark, 3);
    if (restores_head) {
        resp_command(&commands, head, 3);
    }
    if (restores_lock) {
        resp_command(&commands, lock, 3);
    }
    buf_append_text(&commands, "EXEC\r\n");
    send_commands(attempt, &commands, to - from + 3 + restores_head + restores_lock);
}

/* Sets the error for a refused transaction. `index` is the command at fault; an index past the last
 * command blames the whole transaction. */
static int refuse_attempt(struct attempt *attempt, int result, size_t index, const char *problem)
{
    const struct lane *lane = attempt->lane;
    const size_t at = commands_before(lane, lane->done) + index;
    char name[IMPORT_EXAMPLE_SIZE] = "a";
    char key[IMPORT_EXAMPLE_SIZE] = "transaction";
    if (at < commands_before(lane, lane->sent)) {
        const struct bytes command = command_bytes(lane, at, at + 1);
        const bool has_argument = memcmp(command.data, "*1\r", 3) != 0;
        import_print_key(resp_word_of(command, 0), name);
        import_print_key(has_argument ? resp_word_of(command, 1) : bytes_of(NULL, 0), key);
    }
    return target_fail(
        attempt->lanes->target, result, "keyspace %s refuses %s %s: %s%s",
        lane->space->reader.label, name, key, problem,
        strstr(problem, " shards") != NULL
            ? ". Its client would fail here too; a keyspace with one shard has no such limit"
            : "");
}

/* Handles an error reply, after which the transaction has not taken effect, or may not have. */
static int check_error(struct attempt *attempt, size_t index)
{
    struct lane *lane = attempt->lane;
    const struct resp_connection *reply = attempt->reader->connection;
    char problem[IMPORT_ERROR_SIZE];
    bytes_to_text(reply->items[0].bytes, problem, sizeof problem);
    const bool may_pass = resp_connection_may_retry(reply) ||
                          resp_connection_failed(reply, "NOSPACE") ||
                          resp_connection_failed(reply, "OOM");
    const bool is_alone = !halve_batch(lane);
    lane->timeout_count += is_alone && resp_connection_failed(reply, "TRYAGAIN fetching");
    const bool is_too_big =
        resp_connection_failed(reply, "TOOBIG") || lane->timeout_count >= TIMEOUTS_MAX;
    const bool was_resharded =
        !lane->space->is_sharded &&
        (resp_connection_failed(reply, "CROSSSLOT") || resp_connection_failed(reply, "EXECABORT"));
    abort_attempt(attempt, problem);
    if (!is_alone || (may_pass && !is_too_big)) {
        return Q_OK;
    }
    const bool has_one_command =
        commands_before(lane, lane->sent) == commands_before(lane, lane->done) + 1;
    return refuse_attempt(attempt, is_too_big || was_resharded ? Q_ESTALE : Q_ECORRUPT,
                          has_one_command ? 0 : index, problem);
}

/* Checks the replies in EXEC. The master sends only commands that have succeeded, so an error means
 * that the copy differs from the source. */
static int check_replies(struct attempt *attempt, const struct resp_connection *reply)
{
    size_t index = 0;
    size_t nested = 0; /* Items that are left of the current command's reply. */
    for (size_t i = 1; i < reply->item_count; i++) {
        const struct resp_reply_item *item = &reply->items[i];
        index += nested == 0 && i > 1;
        nested += (item->type == RESP_TYPE_ARRAY ? (size_t)item->number : 0) - (nested > 0);
        if (item->type == RESP_TYPE_ERROR) {
            char problem[IMPORT_ERROR_SIZE];
            bytes_to_text(item->bytes, problem, sizeof problem);
            /* Redis 7.0 accepts such an XSETID, and only a snapshot can carry its result. */
            const bool needs_snapshot = strstr(problem, "current max_deleted_entry_id") != NULL;
            return refuse_attempt(attempt, needs_snapshot ? Q_ESTALE : Q_ECORRUPT, index, problem);
        }
    }
    struct lane *lane = attempt->lane;
    if (lane->sent - lane->done == lane->batch_count &&
        clock_monotonic_ms() < attempt->sent_at_ms + BATCH_QUICK_MS) {
        lane->batch_count *= 2;
    }
    mark_committed(attempt, lane->sent);
    return Q_OK;
}

/* A large RENAME or COPY across shards may take longer than --timeout-ms, and is aborted when its
 * connection closes. So each attempt at a single unit waits twice as long as the previous one that
 * timed out. */
static const struct resp_connection *await_reply(struct attempt *attempt)
{
    struct lane *lane = attempt->lane;
    const int usual_ms = attempt->reader->timeout_ms;
    const int patience_ms = usual_ms << lane->silence_count;
    attempt->reader->timeout_ms = patience_ms;
    const struct resp_connection *reply = next_reply(attempt);
    attempt->reader->timeout_ms = usual_ms;
    if (reply == NULL && !halve_batch(lane) && patience_ms <= PATIENCE_MS_MAX / 2 &&
        clock_monotonic_ms() >= attempt->sent_at_ms + (uint64_t)patience_ms) {
        lane->silence_count++;
    }
    return reply;
}

static int read_transaction(struct attempt *attempt)
{
    const struct resp_connection *reply = NULL;
    for (size_t i = 0; i < attempt->reply_count; i++) {
        reply = await_reply(attempt);
        if (reply == NULL) {
            return Q_OK;
        }
        if (reply->items[0].type == RESP_TYPE_ERROR) {
            return check_error(attempt, i > 0 ? i - 1 : attempt->reply_count);
        }
    }
    /* EXEC returns nil if an earlier attempt has landed, or the lock has changed. The next wave
     * reads both keys. */
    if (reply == NULL || reply->items[0].type != RESP_TYPE_ARRAY) {
        (void)halve_batch(attempt->lane);
        return Q_OK;
    }
    return check_replies(attempt, reply);
}

/* ---- waves ---- */

static int run_wave(struct attempt *attempts, size_t count)
{
    int result = Q_OK;
    for (size_t i = 0; i < count; i++) {
        /* A node that cannot be reached is not dialled again by the rest of the wave. */
        attempts[i].is_active = i == 0 || attempts[i - 1].is_active;
        if (attempts[i].is_active) {
            send_watch(&attempts[i]);
        }
    }
    for (size_t i = 0; i < count && result == Q_OK; i++) {
        result = attempts[i].is_active ? read_watch(&attempts[i]) : Q_OK;
        if (result == Q_OK && attempts[i].is_active) {
            send_transaction(&attempts[i]);
        }
    }
    for (size_t i = 0; i < count && result == Q_OK; i++) {
        result = attempts[i].is_active ? read_transaction(&attempts[i]) : Q_OK;
    }
    return result;
}

/* Takes the lanes of the next wave from the waiting ones. */
static size_t begin_wave(struct import_lanes *lanes, struct attempt attempts[LANE_CONNECTIONS])
{
    size_t count = 0;
    for (; count < LANE_CONNECTIONS && buf_size(&lanes->waiting) > 0; count++) {
        attempts[count] = (struct attempt){.lanes = lanes, .reader = &lanes->connections[count]};
        memcpy((void *)&attempts[count].lane, buf_bytes(&lanes->waiting).data,
               sizeof(struct lane *));
        buf_trim(&lanes->waiting, sizeof(struct lane *));
    }
    return count;
}

/* Puts unfinished lanes back in the queue. Returns whether any lane has advanced. */
static bool end_wave(struct import_lanes *lanes, const struct attempt *attempts, size_t count)
{
    bool has_advanced = false;
    for (size_t i = 0; i < count; i++) {
        struct lane *lane = attempts[i].lane;
        has_advanced = has_advanced || attempts[i].has_advanced;
        if (lane->done < unit_count(lane)) {
            buf_append(&lanes->waiting, bytes_of((const void *)&lane, sizeof(struct lane *)));
            continue;
        }
        resp_batch_deinit(&lane->commands);
        buf_deinit(&lane->units);
        lane->done = 0;
        lane->sent = 0;
    }
    return has_advanced;
}

int lanes_commit_some(struct import_lanes *lanes)
{
    struct attempt attempts[LANE_CONNECTIONS];
    if (!lanes->is_stalled) {
        lanes->retry =
            retry_begin(lanes->target->client->locator, lanes->target->client->timeout_ms);
    }
    const size_t count = begin_wave(lanes, attempts);
    const int result = run_wave(attempts, count);
    if (result != Q_OK) {
        return result;
    }
    lanes->is_stalled = count > 0 && !end_wave(lanes, attempts, count);
    if (lanes->is_stalled && attempts[0].reader->is_refused) {
        return Q_EINVAL;
    }
    if (lanes->is_stalled) {
        (void)retry_fail_over(&lanes->retry);
        lanes->target->wait(lanes->target->context);
    }
    if (buf_size(&lanes->waiting) == 0) {
        lanes->waiting_count = 0;
        lanes->waiting_size = 0;
        lanes->has_flush = false;
    }
    return Q_OK;
}

int lanes_commit(struct import_lanes *lanes)
{
    int result = Q_OK;
    while (result == Q_OK && lanes->waiting_count > 0) {
        result = lanes_commit_some(lanes);
    }
    return result;
}
