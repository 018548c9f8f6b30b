/* Translates each command of a Redis master's replication stream into commands for the target, and
 * adds them to the lanes that apply them exactly once (lanes.h).
 *
 * A master sends the effects of scripts and of random commands, and a DEL for each key that
 * expires, so most commands are repeated unchanged. This file handles the exceptions.
 */
#include "base/err.h"
#include "cli/connect/resp_batch.h"
#include "cli/follow/follower.h"
#include "db/command.h"

struct replay {
    struct follower *follower;
    struct replication_feed *stream;
    struct origin origin;
    struct bytes *words;
    size_t count;
    struct space *space; /* The selected database's keyspace; NULL if it is not imported. */
};

static bool word_is(const struct replay *replay, size_t index, const char *upper)
{
    return index < replay->count && bytes_equal_word(replay->words[index], upper);
}

static int need_snapshot(const struct replay *replay, const char *reason)
{
    return target_fail(&replay->follower->target, Q_ESTALE, "%s", reason);
}

static int read_database(const struct replay *replay, size_t index, unsigned *out_database)
{
    int64_t number = 0;
    if (index >= replay->count || !bytes_to_int64(replay->words[index], &number) || number < 0 ||
        number > INT32_MAX) {
        return target_fail(&replay->follower->target, Q_EPROTO,
                           "the replication stream names no valid database");
    }
    *out_database = (unsigned)number;
    return Q_OK;
}

static void drop_words(struct replay *replay, size_t index, size_t count)
{
    memmove(replay->words + index, replay->words + index + count,
            (replay->count - index - count) * sizeof *replay->words);
    replay->count -= count;
}

/* ---- commands on keys of one database ---- */

static void add_command(const struct replay *replay,
                        struct space *space,
                        struct bytes key,
                        const struct bytes *words,
                        size_t count)
{
    lanes_add(&replay->follower->lanes, lane_of(space, &replay->origin, key), &replay->origin,
              words, count);
}

/* A key_visit_fn that keeps the first key. The node refuses keys of other slots. */
static bool take_first_key(void *context, struct bytes key)
{
    *(struct bytes *)context = key;
    return false;
}

static void add_by_slot(const struct replay *replay)
{
    const bool deletes = word_is(replay, 0, "DEL") || word_is(replay, 0, "UNLINK");
    const bool sets = word_is(replay, 0, "MSET") || word_is(replay, 0, "MSETNX");
    const size_t step = sets ? 2 : 1;
    for (size_t i = 1; (deletes || sets) && i + step <= replay->count; i += step) {
        const struct bytes words[] = {bytes_of_text(sets ? "SET" : "DEL"), replay->words[i],
                                      replay->words[i + step - 1]};
        add_command(replay, replay->space, words[1], words, step + 1);
    }
    if (deletes || sets) {
        return;
    }
    const struct command *command = commands_find_line(replay->words, replay->count);
    struct bytes key = bytes_of_text("");
    if (command != NULL && command_arity_fits(command, replay->count)) {
        (void)command_each_key(command, replay->words, replay->count, take_first_key, &key);
    }
    add_command(replay, replay->space, key, replay->words, replay->count);
}

static int repeat(struct replay *replay)
{
    if (replay->space != NULL && replay->space->is_sharded) {
        add_by_slot(replay);
    } else if (replay->space != NULL) {
        add_command(replay, replay->space, bytes_of_text(""), replay->words, replay->count);
    }
    return Q_OK;
}

/* ---- options that the replay drops or reorders ---- */

enum newer_form { FORM_IDEMPOTENCE, FORM_ORDER };

/* Warns once per form of command. The copy is correct, but the client that sent the command would
 * fail after the cut-over. */
static void warn_once(const struct replay *replay, enum newer_form form)
{
    static const char *const TEXTS[] = {[FORM_IDEMPOTENCE] =
                                            "XCFGSET, or XADD with IDMP or IDMPAUTO",
                                        [FORM_ORDER] = "options after the FIELDS of a hash"};
    if ((replay->follower->warned_forms & 1U << form) == 0) {
        replay->follower->warned_forms |= 1U << form;
        follower_print(
            replay->follower,
            "warning: a client sends %s, which Quorate refuses. Change it before the cut-over",
            TEXTS[form]);
    }
}

/* Returns the number of words at `at` that have no effect on the copy. A master makes an
 * approximate trim exact but leaves its LIMIT. */
static size_t needless_stream_words(const struct replay *replay, size_t at)
{
    if (word_is(replay, at, "IDMP") || word_is(replay, at, "IDMPAUTO")) {
        warn_once(replay, FORM_IDEMPOTENCE);
        return word_is(replay, at, "IDMP") ? 3 : 2;
    }
    return word_is(replay, at, "LIMIT") ? 2 : 0;
}

static int repeat_stream_write(struct replay *replay)
{
    size_t at = 2;
    while (at < replay->count) {
        const size_t needless = needless_stream_words(replay, at);
        if (needless > 0 && at + needless <= replay->count) {
            drop_words(replay, at, needless);
        } else if (word_is(replay, at, "MAXLEN") || word_is(replay, at, "MINID")) {
            at += word_is(replay, at + 1, "=") || word_is(replay, at + 1, "~") ? 3 : 2;
        } else if (word_is(replay, at, "NOMKSTREAM") || word_is(replay, at, "DELREF") ||
                   word_is(replay, at, "KEEPREF") || word_is(replay, at, "ACKED")) {
            at++;
        } else {
            break;
        }
    }
    /* A master replaces the id `*`, unless it has added nothing because IDMP found a duplicate. */
    return word_is(replay, at, "*") ? Q_OK : repeat(replay);
}

/* XCFGSET and XIDMPRECORD change only how the source detects duplicates of XADD. */
static int skip_idempotence(struct replay *replay)
{
    if (replay->space != NULL) {
        warn_once(replay, FORM_IDEMPOTENCE);
    }
    return Q_OK;
}

/* A master sends SET only if its condition has held, so the copy needs no comparison. */
static int repeat_set(struct replay *replay)
{
    for (size_t at = 3; at + 1 < replay->count;) {
        if (word_is(replay, at, "IFEQ") || word_is(replay, at, "IFNE") ||
            word_is(replay, at, "IFDEQ") || word_is(replay, at, "IFDNE")) {
            drop_words(replay, at, 2);
        } else {
            at++;
        }
    }
    return repeat(replay);
}

/* Keeps only the last expiry time among the options that begin at `at`. Of a repeated option, a
 * master turns only the last into PXAT, and no server accepts that mixture. */
static void drop_earlier_times(struct replay *replay, size_t at)
{
    for (size_t earlier = 0; at + 1 < replay->count && !word_is(replay, at, "FIELDS"); at++) {
        if (word_is(replay, at, "EX") || word_is(replay, at, "PX") || word_is(replay, at, "EXAT") ||
            word_is(replay, at, "PXAT")) {
            if (earlier > 0) {
                drop_words(replay, earlier, 2);
                at -= 2;
            }
            earlier = at++;
        }
    }
}

static int repeat_msetex(struct replay *replay)
{
    int64_t count = 0;
    if (bytes_to_int64(replay->words[1], &count) && (uint64_t)count < replay->count) {
        drop_earlier_times(replay, 2 + 2 * (size_t)count);
    }
    return repeat(replay);
}

/* Moves the options that follow the fields in front of FIELDS. */
static int repeat_fields_last(struct replay *replay)
{
    size_t at = 2;
    int64_t count = 0;
    drop_earlier_times(replay, at);
    while (at + 2 < replay->count && !word_is(replay, at, "FIELDS")) {
        at++;
    }
    if (!bytes_to_int64(replay->words[at + 1], &count) || (uint64_t)count > replay->count) {
        return repeat(replay);
    }
    const size_t length = 2 + (size_t)count * (word_is(replay, 0, "HSETEX") ? 2 : 1);
    for (; at + length < replay->count; at++) {
        const struct bytes option = replay->words[at + length];
        memmove(replay->words + at + 1, replay->words + at, length * sizeof *replay->words);
        replay->words[at] = option;
        warn_once(replay, FORM_ORDER);
    }
    return repeat(replay);
}

/* ---- commands on whole databases ---- */

static int flush_space(const struct replay *replay, struct space *space)
{
    if (space->is_sharded || replay->follower->stream_count > 1) {
        return need_snapshot(replay, "the source was flushed");
    }
    lanes_add_flush(&replay->follower->lanes, space, &replay->origin);
    return Q_OK;
}

static int flush_database(struct replay *replay)
{
    return replay->space != NULL ? flush_space(replay, replay->space) : Q_OK;
}

static int flush_all(struct replay *replay)
{
    struct import_lanes *lanes = &replay->follower->lanes;
    int result = Q_OK;
    for (size_t i = 0; i < lanes->space_count && result == Q_OK; i++) {
        result = flush_space(replay, &lanes->spaces[i]);
    }
    return result;
}

static int swap_databases(struct replay *replay)
{
    const int64_t imported = replay->follower->checkpoint.database;
    unsigned first = 0;
    unsigned second = 0;
    int result = read_database(replay, 1, &first);
    result = result == Q_OK ? read_database(replay, 2, &second) : result;
    const bool matters =
        first != second && (imported < 0 || imported == first || imported == second);
    return result == Q_OK && matters ? need_snapshot(replay, "the source ran SWAPDB") : result;
}

/* A migrated key needs a new snapshot: the masters' streams have no common order, so the old
 * owner's DEL could be applied last. */
static int migrate_key(struct replay *replay)
{
    return need_snapshot(replay, "slots are moving in the source");
}

/* ---- commands between databases ---- */

/* Adds a RESTORE of the key as it is in the selected database now. */
static int add_restore(const struct replay *replay, struct space *to, struct bytes name)
{
    struct target *target = &replay->follower->target;
    struct cluster_session *reader = &replay->space->reader;
    const struct bytes expiry[] = {bytes_of_text("PEXPIRETIME"), replay->words[1]};
    const struct bytes dump[] = {bytes_of_text("DUMP"), replay->words[1]};
    int result = target_ask_words(target, reader, expiry, 2);
    const int64_t expires_ms = result == Q_OK ? reader->connection->items[0].number : 0;
    result = result == Q_OK ? target_ask_words(target, reader, dump, 2) : result;
    if (result != Q_OK || reader->connection->items[0].type != RESP_TYPE_BULK) {
        return need_snapshot(replay, "a key that changed its database could not be read here");
    }
    uint8_t text[20];
    const struct bytes words[] = {bytes_of_text("RESTORE"),
                                  name,
                                  resp_number(expires_ms > 0 ? expires_ms : 0, text),
                                  reader->connection->items[0].bytes,
                                  bytes_of_text("REPLACE"),
                                  bytes_of_text("ABSTTL")};
    add_command(replay, to, name, words, 6);
    return Q_OK;
}

/* Copies the key words[1] to another database. The copy is committed before any later command of
 * the selected database, so a repeated replay finds either the copy done or the original
 * unchanged. */
static int transfer(struct replay *replay, unsigned database, struct bytes name)
{
    struct import_lanes *lanes = &replay->follower->lanes;
    struct space *to = NULL;
    int result = attach_database(replay->follower, database, &to);
    if (result != Q_OK || to == NULL ||
        lane_has_applied(lane_of(to, &replay->origin, name), &replay->origin)) {
        return result;
    }
    if (replay->space == NULL) {
        return need_snapshot(replay, "a key came from a database that is not imported");
    }
    result = lanes_commit(lanes);
    result = result == Q_OK ? add_restore(replay, to, name) : result;
    return result == Q_OK ? lanes_commit(lanes) : result;
}

static int move_key(struct replay *replay)
{
    unsigned database = 0;
    int result = read_database(replay, 2, &database);
    result = result == Q_OK ? transfer(replay, database, replay->words[1]) : result;
    replay->words[0] = bytes_of_text("DEL");
    replay->count = 2;
    return result == Q_OK ? repeat(replay) : result;
}

static int copy_key(struct replay *replay)
{
    unsigned database = replay->stream->database;
    for (size_t at = 3; at < replay->count;) {
        if (!word_is(replay, at, "DB")) {
            at++;
            continue;
        }
        const int result = read_database(replay, at + 1, &database);
        if (result != Q_OK) {
            return result;
        }
        drop_words(replay, at, 2);
    }
    return database == replay->stream->database ? repeat(replay)
                                                : transfer(replay, database, replay->words[2]);
}

/* ---- commands about the server ---- */

/* Scripts and functions belong to no keyspace, so no lane can cover them. They are sent at once, in
 * a form that is safe to repeat. */
static int send_now(const struct replay *replay, const struct bytes *words, size_t count)
{
    struct target *target = &replay->follower->target;
    const int result = target_ask_words(target, &target->first, words, count);
    return result == Q_EINVAL ? Q_ECORRUPT : result;
}

static int replay_script(struct replay *replay)
{
    return word_is(replay, 1, "LOAD") ? send_now(replay, replay->words, replay->count) : Q_OK;
}

static int replay_function(struct replay *replay)
{
    if (word_is(replay, 1, "LOAD")) {
        const struct bytes words[] = {replay->words[0], replay->words[1], bytes_of_text("REPLACE"),
                                      replay->words[replay->count - 1]};
        return send_now(replay, words, 4);
    }
    if (word_is(replay, 1, "RESTORE")) {
        return need_snapshot(replay, "the source ran FUNCTION RESTORE");
    }
    if (word_is(replay, 1, "FLUSH") && !replay->follower->request->is_all) {
        return Q_OK; /* Other keyspaces may have libraries of their own. */
    }
    const int result = send_now(replay, replay->words, replay->count);
    const bool is_repeated = strstr(replay->follower->target.error, "not found") != NULL;
    return result == Q_ECORRUPT && is_repeated ? Q_OK : result;
}

static int select_database(struct replay *replay)
{
    return read_database(replay, 1, &replay->stream->database);
}

static int mark_transaction(struct replay *replay)
{
    replay->stream->is_in_transaction = word_is(replay, 0, "MULTI");
    return Q_OK;
}

static int ignore(struct replay *replay)
{
    (void)replay;
    return Q_OK;
}

static const struct {
    const char *name;
    int (*replay)(struct replay *replay);
    size_t count_min;
    bool uses_database;
} EXCEPTIONS[] = {
    {"MULTI", mark_transaction, 1, false},
    {"EXEC", mark_transaction, 1, false},
    {"SELECT", select_database, 1, false},
    {"PING", ignore, 1, false},
    {"REPLCONF", ignore, 1, false}, /* GETACK: each save is acknowledged anyway. */
    {"PUBLISH", ignore, 1, false},  /* The subscribers are still at the source. */
    {"SPUBLISH", ignore, 1, false},
    {"SCRIPT", replay_script, 2, false},
    {"FUNCTION", replay_function, 2, false},
    {"FLUSHALL", flush_all, 1, false},
    {"SWAPDB", swap_databases, 3, false},
    {"RESTORE-ASKING", migrate_key, 1, false},
    {"CLUSTER", migrate_key, 1, false}, /* SYNCSLOTS and FLUSHSLOT. */
    {"TRIMSLOTS", migrate_key, 1, false},
    {"FLUSHDB", flush_database, 1, true},
    {"XADD", repeat_stream_write, 3, true},
    {"XTRIM", repeat_stream_write, 3, true},
    {"XCFGSET", skip_idempotence, 2, true},
    {"XIDMPRECORD", skip_idempotence, 2, true},
    {"SET", repeat_set, 5, true},
    {"MSETEX", repeat_msetex, 8, true},
    {"HPEXPIREAT", repeat_fields_last, 6, true},
    {"HSETEX", repeat_fields_last, 6, true},
    {"MOVE", move_key, 3, true},
    {"COPY", copy_key, 3, true},
};

int replay_command(struct follower *follower, struct replication_feed *stream, size_t count)
{
    struct replay replay = {.follower = follower,
                            .stream = stream,
                            .origin = {.stream = (size_t)(stream - follower->streams),
                                       .offset = stream->link.parser.offset,
                                       .transaction = stream->position.offset},
                            .words = stream->link.args,
                            .count = count};
    int (*handle)(struct replay *) = repeat;
    bool uses_database = true;
    for (size_t i = 0; i < sizeof EXCEPTIONS / sizeof EXCEPTIONS[0] && handle == repeat; i++) {
        if (count >= EXCEPTIONS[i].count_min && word_is(&replay, 0, EXCEPTIONS[i].name)) {
            handle = EXCEPTIONS[i].replay;
            uses_database = EXCEPTIONS[i].uses_database;
        }
    }
    int result = uses_database ? attach_database(follower, stream->database, &replay.space) : Q_OK;
    result = result == Q_OK ? handle(&replay) : result;
    if (result == Q_OK && replay.origin.offset - stream->position.offset > 2 * REQUEST_SIZE_MAX) {
        return need_snapshot(&replay, "a transaction of the source is too large");
    }
    if (!stream->is_in_transaction) {
        stream->position.offset = replay.origin.offset;
        stream->position.database = stream->database;
    }
    return result;
}
