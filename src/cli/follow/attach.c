/* Attaches `quorate import redis --follow` to its source as a replica. The importer resumes the
 * masters' replication streams from the checkpoint in the target, or else loads new snapshots.
 *
 * The checkpoint's main key is called the head (checkpoint.h). While following, key expiry in the
 * target's keyspaces is suspended by a "hold".
 */
#include "base/err.h"
#include "cli/follow/follower.h"
#include "cli/follow/lock.h"
#include "cli/import/state.h"
#include "cli/text/plural.h"

/* A master with at most 1/NEARLY_EMPTY_DIVISOR of the keys copied from it has probably lost its
 * data. */
#define NEARLY_EMPTY_DIVISOR 10

static int source_failed(struct follower *follower)
{
    return target_fail(&follower->target, Q_EUNAVAILABLE, "%s", follower->masters.error);
}

static unsigned first_database(const struct checkpoint *checkpoint)
{
    return checkpoint->database >= 0 ? (unsigned)checkpoint->database : 0;
}

/* ---- keyspaces ---- */

/* Sends one command without arguments to the keyspace of a database. */
static int ask_keyspace(struct follower *follower,
                        unsigned database,
                        const char *command,
                        int64_t *out_number)
{
    char scratch[16];
    struct target *target = &follower->target;
    struct cluster_session reader = target_reader(
        target, checkpoint_keyspace(&follower->checkpoint, target, database, scratch));
    const int result = target_ask_number(target, &reader, command, out_number);
    cluster_session_close(&reader);
    return result;
}

static int check_keyspace(struct follower *follower, unsigned database)
{
    const struct checkpoint *checkpoint = &follower->checkpoint;
    struct target *target = &follower->target;
    const bool is_first = database == first_database(checkpoint);
    const bool has_head = checkpoint->phase != PHASE_NONE && is_first;
    char scratch[16];
    int64_t count = 0;
    int result = ask_keyspace(follower, database, "DBSIZE", &count);
    if (result == Q_OK && count > 0) {
        int64_t markers = 0;
        result = ask_keyspace(follower, database, IMPORT_COUNT_OWN_KEYS, &markers);
        count -= markers;
    }
    if (result == Q_OK && count > (has_head ? 1 : 0)) {
        return target_fail(
            target, Q_EEXIST,
            "keyspace %s has %lld %s, and --follow needs an empty one for database "
            "%u. %s, or empty it with FLUSHDB",
            checkpoint_keyspace(checkpoint, target, database, scratch), (long long)count,
            plural((uint64_t)count, "key", "keys"), database,
            is_first ? "Name another with --keyspace"
                     : "Give it another number with `quorate keyspace alter NAME --number N`");
    }
    if (result != Q_OK) {
        return result;
    }
    /* A probe: it changes no key. */
    result = ask_keyspace(follower, database, "Q.RESUMEEXPIRY", &count);
    return result != Q_EINVAL
               ? result
               : target_fail(target, result,
                             "--follow needs a Raft keyspace, and a user with +@all; %s",
                             target->error);
}

int attach_check_target(struct follower *follower)
{
    struct masters *masters = &follower->masters;
    int result = check_keyspace(follower, first_database(&follower->checkpoint));
    if (result != Q_OK) {
        return result;
    }
    if (masters_find(masters, "") != Q_OK ||
        masters_ask(masters, masters->items, "INFO keyspace") != Q_OK) {
        return source_failed(follower);
    }
    struct bytes info = redis_reply(masters->items[0].redis)->bytes;
    struct bytes statistics;
    int64_t database = 0;
    while (result == Q_OK && redis_next_database(&info, &database, &statistics)) {
        if (follower->request->is_all) {
            result = database > 0 ? check_keyspace(follower, (unsigned)database) : Q_OK;
        } else if (database != follower->checkpoint.database) {
            follower_print(follower,
                           "warning: database %lld has keys, and is not copied without --all",
                           (long long)database);
        }
    }
    return result;
}

/* Called after setting a hold on expiry. Removes the hold again if a cut-over has ended the import
 * meanwhile. If the import goes on, returns `hold_result` with its original error message. */
static int confirm_hold(struct follower *follower, struct space *space, int hold_result)
{
    char reason[TARGET_ERROR_SIZE];
    memcpy(reason, follower->target.error, sizeof reason);
    const int result = follower_save(follower);
    const enum phase phase = follower->checkpoint.phase;
    if (result == Q_ELOCKED && (phase == PHASE_NONE || phase == PHASE_CLOSED)) {
        int64_t shards = 0;
        (void)target_ask_number(&follower->target, &space->reader, "Q.RESUMEEXPIRY", &shards);
    }
    return result == Q_OK ? target_fail(&follower->target, hold_result, "%s", reason) : result;
}

/* Returns Q_ESTALE if the keyspace may have lost its hold on expiry, so that keys may have
 * expired. */
static int renew_hold(struct follower *follower, struct space *space)
{
    const int result = target_hold_expiry(&follower->target, &space->reader);
    return result == Q_ESTALE ? confirm_hold(follower, space, result) : result;
}

int attach_database(struct follower *follower, unsigned database, struct space **out_space)
{
    struct checkpoint *checkpoint = &follower->checkpoint;
    *out_space = lanes_find(&follower->lanes, database);
    if (*out_space != NULL || (checkpoint->database >= 0 && database != checkpoint->database)) {
        return Q_OK;
    }
    int result = check_keyspace(follower, database);
    result = result == Q_OK ? lanes_open(&follower->lanes, database, out_space) : result;
    if (result != Q_OK) {
        return result;
    }
    result = lanes_record_state(&follower->lanes, *out_space, IMPORT_UNFINISHED, 0);
    if (result != Q_OK) {
        return result;
    }
    checkpoint->databases[checkpoint->database_count++] = database;
    result = follower_save(follower);
    if (result != Q_OK) {
        return result;
    }
    int64_t shards = 0;
    result = target_ask_number(&follower->target, &(*out_space)->reader, "Q.HOLDEXPIRY", &shards);
    /* The hold may be set although the command has failed. */
    return confirm_hold(follower, *out_space, result);
}

/* ---- replication connections ---- */

void detach(struct follower *follower)
{
    for (size_t i = 0; i < follower->stream_count; i++) {
        psync_close(&follower->streams[i].link);
    }
    follower->stream_count = 0;
    lanes_clear(&follower->lanes);
    masters_close(&follower->masters);
}

static int report_refusal(struct follower *follower,
                          const struct replication_feed *stream,
                          struct bytes reply)
{
    struct bytes rest = reply;
    const struct bytes prefix = resp_info_take(&rest, ' ');
    const bool may_pass = bytes_equal_word(prefix, "LOADING") ||
                          bytes_equal_word(prefix, "NOMASTERLINK") ||
                          bytes_equal_word(prefix, "BUSY");
    return target_fail(
        &follower->target, may_pass ? Q_EUNAVAILABLE : Q_EINVAL, "%s refuses PSYNC: %.*s%s",
        stream->link.redis->address, (int)reply.size, (const char *)reply.data,
        may_pass ? ""
                 : ". --follow needs +psync and +replconf, which managed services "
                   "often deny. Without them, stop the writers and copy in one pass: "
                   "the same command without --follow");
}

/* Reads the answer to PSYNC. Returns Q_ESTALE if it is not of the wanted kind. */
static int await_answer(struct follower *follower,
                        struct replication_feed *stream,
                        enum replication_kind kind)
{
    struct replication_event event = {.kind = REPLICATION_IDLE};
    int result = Q_OK;
    while (result == Q_OK && event.kind == REPLICATION_IDLE) {
        result = follower_await(follower, stream, &event);
    }
    if (result != Q_OK || event.kind == REPLICATION_REFUSED) {
        return result != Q_OK ? result : report_refusal(follower, stream, event.bytes);
    }
    if (event.kind != kind) {
        return target_fail(&follower->target, Q_ESTALE, "%s cannot continue its stream",
                           stream->link.redis->address);
    }
    if (event.bytes.size > 0) {
        memcpy(stream->position.id, event.bytes.data, REPLICATION_ID_SIZE);
    }
    stream->position.offset = stream->link.parser.offset;
    return Q_OK;
}

/* Sends PSYNC to each master: to continue from `positions`, or for a full snapshot if that is
 * NULL. */
static int open_streams(struct follower *follower, const struct position *positions)
{
    const struct masters *masters = &follower->masters;
    int result = Q_OK;
    for (size_t i = 0; i < masters->count; i++) {
        struct replication_feed *stream = &follower->streams[i];
        struct import_redis_options options = *masters->options;
        options.address = masters->items[i].address;
        *stream = (struct replication_feed){0};
        if (positions != NULL) {
            stream->position = positions[i];
        }
        stream->database = stream->position.database;
        result = psync_open(&stream->link, &options, stream->position.id, stream->position.offset);
        if (result != Q_OK) {
            (void)follower_link_failed(follower, stream, result);
            psync_close(&stream->link);
            return result;
        }
        follower->stream_count++;
    }
    for (size_t i = 0; i < masters->count && result == Q_OK; i++) {
        result = await_answer(follower, &follower->streams[i],
                              positions != NULL ? REPLICATION_CONTINUE : REPLICATION_FULL);
    }
    return result;
}

/* ---- resuming ---- */

/* Refuses to reload from a master that has restarted without its data, which would wipe what may be
 * the only copy. Its clients may have written a few keys since the restart. */
static int check_not_empty(struct follower *follower, struct master *master)
{
    if (masters_ask(&follower->masters, master, "INFO keyspace") != Q_OK) {
        return source_failed(follower);
    }
    struct bytes info = redis_reply(master->redis)->bytes;
    struct bytes statistics;
    int64_t database = 0;
    int64_t key_count = 0;
    while (redis_next_database(&info, &database, &statistics)) {
        key_count += redis_statistic(statistics, "keys");
    }
    int64_t copied = 0;
    for (size_t i = 0; i < follower->checkpoint.database_count; i++) {
        int64_t count = 0;
        const int result =
            ask_keyspace(follower, follower->checkpoint.databases[i], "DBSIZE", &count);
        if (result != Q_OK) {
            return result;
        }
        copied += count;
    }
    if (key_count > copied / (int64_t)follower->masters.count / NEARLY_EMPTY_DIVISOR) {
        return Q_OK;
    }
    return target_fail(
        &follower->target, Q_EINVAL,
        "%s is %sempty and has another history than the copy, which is left as it is. "
        "Keep the copy with --cut-over --force, or drop it with FLUSHDB in each of "
        "its keyspaces",
        master->address, key_count > 0 ? "nearly " : "");
}

/* Checks that a master can continue the copy's stream. After a failover, the copy may have changes
 * that the new master never got. */
static int check_history(struct follower *follower, size_t index)
{
    const struct position *position = &follower->checkpoint.positions[index];
    struct master *master = &follower->masters.items[index];
    const uint64_t furthest = follower->lanes.furthest[index];
    if (!master_has_history(master, position->id, 0)) {
        const int result = check_not_empty(follower, master);
        return result != Q_OK
                   ? result
                   : target_fail(&follower->target, Q_ESTALE,
                                 "%s has another history than the copy", master->address);
    }
    if (!master_has_history(master, position->id,
                            furthest > position->offset ? furthest : position->offset)) {
        return target_fail(&follower->target, Q_ESTALE, "%s has lost changes that the copy has",
                           master->address);
    }
    if (position->offset < master->backlog_offset) {
        return target_fail(&follower->target, Q_ESTALE,
                           "%s no longer has the missed changes; raise its repl-backlog-size",
                           master->address);
    }
    return Q_OK;
}

static int reopen_keyspace(struct follower *follower, unsigned database)
{
    struct space *space = NULL;
    const int result = lanes_open(&follower->lanes, database, &space);
    return result == Q_OK ? renew_hold(follower, space) : result;
}

static int resume(struct follower *follower)
{
    struct checkpoint *checkpoint = &follower->checkpoint;
    struct masters *masters = &follower->masters;
    if (masters->slots_digest != checkpoint->slots_digest ||
        masters->count != checkpoint->position_count) {
        return target_fail(&follower->target, Q_ESTALE, "slots have moved in the source");
    }
    int result = Q_OK;
    for (size_t i = 0; i < checkpoint->database_count && result == Q_OK; i++) {
        result = reopen_keyspace(follower, checkpoint->databases[i]);
    }
    for (size_t i = 0; i < masters->count && result == Q_OK; i++) {
        result = check_history(follower, i);
    }
    result = result == Q_OK ? open_streams(follower, checkpoint->positions) : result;
    for (size_t i = 0; i < masters->count && result == Q_OK; i++) {
        if (strcmp(follower->streams[i].position.id, masters->items[i].id) != 0) {
            return target_fail(&follower->target, Q_EAGAIN, "%s has changed its history meanwhile",
                               masters->items[i].address);
        }
    }
    /* Save the new replication ids at once: the offsets stored in the lanes (lanes.h) refer to the
     * ids in the head. */
    for (size_t i = 0; i < masters->count && result == Q_OK; i++) {
        checkpoint->positions[i] = follower->streams[i].position;
    }
    return result == Q_OK ? follower_save(follower) : result;
}

/* ---- loading new snapshots ---- */

static int flush_keyspace(struct follower *follower, unsigned database)
{
    char scratch[16];
    int64_t count = 0;
    const int result = ask_keyspace(follower, database, "DBSIZE", &count);
    if (result != Q_OK) {
        return result;
    }
    follower_print(
        follower, "deleting the %lld %s of the earlier copy in keyspace %s", (long long)count,
        plural((uint64_t)count, "key", "keys"),
        checkpoint_keyspace(&follower->checkpoint, &follower->target, database, scratch));
    return ask_keyspace(follower, database, "FLUSHDB", &count);
}

/* Waits until any cut-over or comparison has noticed the new phase and released the import's lock,
 * which the flush would delete. */
static int await_lock(struct follower *follower)
{
    struct import_lock lock = {.target = &follower->target};
    int result = Q_OK;
    for (bool is_first = true; result == Q_OK; is_first = false) {
        const int tried = import_lock_try(&lock);
        if (tried != Q_EAGAIN && tried != Q_EBUSY) {
            break;
        }
        if (is_first) {
            follower_print(follower, "waiting for the lock of a cut-over or comparison");
        }
        follower_receive(follower, IMPORT_LOCK_POLL_MS);
        result = follower_beat(follower);
    }
    import_lock_release(&lock);
    return result;
}

/* Deletes the earlier copy. The first keyspace is flushed last, because the head in it lists the
 * others. */
static int flush_copy(struct follower *follower)
{
    struct checkpoint *checkpoint = &follower->checkpoint;
    const unsigned first = first_database(checkpoint);
    int result = follower_save(follower);
    for (size_t i = 0; i < checkpoint->database_count && result == Q_OK; i++) {
        if (checkpoint->databases[i] != first) {
            result = flush_keyspace(follower, checkpoint->databases[i]);
        }
    }
    result = result == Q_OK ? follower_save(follower) : result;
    result = result == Q_OK ? flush_keyspace(follower, first) : result;
    if (result == Q_OK) {
        buf_clear(&checkpoint->stored);
    }
    return result;
}

static int load(struct follower *follower)
{
    struct checkpoint *checkpoint = &follower->checkpoint;
    int result = checkpoint->phase != PHASE_NONE ? await_lock(follower) : Q_OK;
    result = result == Q_OK ? open_streams(follower, NULL) : result;
    result = result == Q_OK && checkpoint->phase != PHASE_NONE ? flush_copy(follower) : result;
    if (result != Q_OK) {
        return result;
    }
    checkpoint->phase = PHASE_LOADING;
    checkpoint->slots_digest = follower->masters.slots_digest;
    checkpoint->database_count = 0;
    checkpoint->position_count = follower->stream_count;
    for (size_t i = 0; i < follower->stream_count; i++) {
        checkpoint->positions[i] = follower->streams[i].position;
    }
    struct space *space = NULL;
    result = follower_save(follower);
    result =
        result == Q_OK ? attach_database(follower, first_database(checkpoint), &space) : result;
    for (size_t i = 0; i < follower->stream_count && result == Q_OK; i++) {
        result = snapshot_load(follower, &follower->streams[i]);
    }
    if (result != Q_OK) {
        return result;
    }
    checkpoint->phase = PHASE_FOLLOWING;
    return follower_save(follower);
}

int attach(struct follower *follower)
{
    const struct checkpoint *checkpoint = &follower->checkpoint;
    const struct masters *masters = &follower->masters;
    const char *id = checkpoint->position_count > 0 ? checkpoint->positions[0].id : "";
    if (masters_find(&follower->masters, id) != Q_OK) {
        return source_failed(follower);
    }
    const bool resumes = checkpoint->phase == PHASE_FOLLOWING;
    const int result = resumes ? resume(follower) : load(follower);
    for (size_t i = 0; i < masters->count && result == Q_OK; i++) {
        follower_print(follower, "following %s %s offset %llu", masters->items[i].address,
                       resumes ? "again, from" : "from",
                       (unsigned long long)checkpoint->positions[i].offset);
    }
    return result;
}
