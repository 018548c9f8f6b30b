/* Restores the simulated archive to several points in time. The cross-shard clients transfer
 * amounts between accounts. So an export of the restored state must contain every account once, and
 * the balances must add up to 0. Replaying the whole log must give the replicas' rows and
 * checksums. */
#include "base/backup/record.h"
#include "base/check.h"
#include "base/err.h"
#include "core/hlc/hlc.h"
#include "db/machine/keys.h"
#include "node/offline/replay/checksum.h"
#include "sim/audit/digest.h"
#include "sim/check/archive.h"
#include "sim/world/world.h"

#define RESTORE_COUNT 6

struct logged {
    group_id group;
    raft_index index;
    struct raft_entry entry;
};

struct accounts {
    struct buf bytes; /* Unparsed export data of the current shard. */
    struct record_reader reader;
    int64_t sum;
    uint32_t exported_counts[CROSS_SHARD_ACCOUNTS];
    bool has_row[CROSS_SHARD_ACCOUNTS]; /* Some restored shard has the account; none is ever
                                           deleted. */
};

static bool take_logged(struct bytes *log, struct logged *out_logged)
{
    struct reader r = reader_of(*log);
    out_logged->group = read_u32(&r);
    out_logged->index = read_u64(&r);
    *log = read_bytes(&r, reader_left(&r));
    return !r.failed && log_entry_take(log, &out_logged->entry);
}

static bool is_account(struct bytes key)
{
    return key.size == 3 && memcmp(key.data, "xa", 2) == 0 && key.data[2] >= '0' &&
           key.data[2] < '0' + CROSS_SHARD_ACCOUNTS;
}

static bool names_account(struct bytes payload)
{
    for (size_t i = 0; i + 3 <= payload.size; i++) {
        if (is_account(bytes_of(payload.data + i, 3))) {
            return true;
        }
    }
    return false;
}

/* Returns the time of a random log entry that belongs to a transfer between accounts. A restore to
 * that time is the most likely to include only half of a transfer. */
static uint64_t draw_time(const struct archive_check *check, uint64_t least_ms, struct prng *prng)
{
    uint64_t drawn_ms = least_ms;
    uint64_t count = 0;
    struct logged logged;
    for (struct bytes log = buf_bytes(&check->log); take_logged(&log, &logged);) {
        const uint64_t ms = hlc_to_ms(logged.entry.hlc);
        if (ms >= least_ms && names_account(logged.entry.payload) &&
            prng_below(prng, ++count) == 0) {
            drawn_ms = ms;
        }
    }
    return drawn_ms;
}

static int add_accounts(void *context, struct bytes page)
{
    struct accounts *accounts = context;
    buf_append(&accounts->bytes, page);
    while (buf_size(&accounts->bytes) > 0) {
        struct record record;
        size_t size = 0;
        int64_t amount = 0;
        const int err = record_read(&accounts->reader, buf_bytes(&accounts->bytes), &record, &size);
        if (err != Q_OK) {
            return err == Q_EAGAIN ? Q_OK : err;
        }
        if (record.kind == RECORD_STRING && is_account(record.key) &&
            bytes_to_int64(record.value, &amount)) {
            accounts->sum += amount;
            accounts->exported_counts[record.key.data[2] - '0']++;
        }
        buf_trim(&accounts->bytes, size);
    }
    return Q_OK;
}

static bool has_row(struct engine *engine, const struct storage_key *key)
{
    struct engine_value value;
    if (engine_get(engine, storage_key_bytes(key), &value) != Q_OK) {
        return false;
    }
    engine_value_release(engine, &value);
    return true;
}

static void find_account_rows(struct engine *engine, group_id group, struct accounts *accounts)
{
    for (uint8_t i = 0; i < CROSS_SHARD_ACCOUNTS; i++) {
        const uint8_t name[] = {'x', 'a', (uint8_t)('0' + i)};
        struct storage_key key;
        storage_key_of(&key, group, bytes_of(name, sizeof name));
        accounts->has_row[i] |= has_row(engine, &key);
    }
}

static int export_accounts(struct replay *replay,
                           const struct replay_options *options,
                           struct accounts *accounts)
{
    struct replay_position shard;
    int err = Q_OK;
    for (size_t at = 0; err == Q_OK && replay_next_shard(replay, options->keyspace, &at, &shard);) {
        find_account_rows(options->engine, shard.group, accounts);
        accounts->reader = (struct record_reader){0};
        err = replay_export(replay, shard.group, add_accounts, accounts);
        buf_clear(&accounts->bytes);
    }
    buf_deinit(&accounts->bytes);
    return err;
}

static void check_accounts(struct world *world, const struct accounts *accounts, uint64_t until_ms)
{
    for (uint32_t i = 0; i < CROSS_SHARD_ACCOUNTS; i++) {
        if (accounts->exported_counts[i] != (accounts->has_row[i] ? 1 : 0)) {
            violation_report(&world->violation, "archive",
                             "restored to %llu ms, account %u is exported %u times",
                             (unsigned long long)until_ms, i, accounts->exported_counts[i]);
        }
    }
    if (accounts->sum != 0) {
        violation_report(&world->violation, "archive",
                         "restored to %llu ms, the accounts add up to %lld",
                         (unsigned long long)until_ms, (long long)accounts->sum);
    }
}

static struct log_checksum checksum_at(const struct archive_check *check, size_t place)
{
    struct log_checksum checksum;
    memcpy(&checksum, buf_bytes(&check->checksums).data + place * sizeof checksum, sizeof checksum);
    return checksum;
}

static int compare_checksum(void *context, const struct replay_stop *stop)
{
    const struct archive_check *check = *(const struct archive_check **)context;
    const struct log_checksum expected = checksum_at(check, stop->tag);
    struct replay_checksum replayed;
    const int err = replay_checksum_step(stop, &replayed, NULL);
    world_trace(check->world, "archiver: compares the checksum of group %u at entry %llu",
                expected.group, (unsigned long long)expected.index);
    if (err == Q_OK && (replayed.hash != expected.hash || stop->entry->term != expected.term)) {
        oracle_report(&check->world->oracles[expected.group], "archive",
                      "the replay differs from the archived checksum of entry %llu",
                      (unsigned long long)expected.index);
    }
    return err;
}

/* Makes the replay verify each archived checksum. Skipped if the run has silently corrupted a row:
 * the base backup or the checksums of a sole replica may include that row, so they could rightly
 * differ. */
static int expect_checksums(const struct archive_check *check, struct replay *replay)
{
    const size_t count = buf_size(&check->checksums) / sizeof(struct log_checksum);
    int err = Q_OK;
    for (size_t i = 0; err == Q_OK && i < count && check->world->silent.row_count == 0; i++) {
        err = replay_add_stop(replay, checksum_at(check, i).group, checksum_at(check, i).index, i);
    }
    return err;
}

static void compare_rows(const struct archive_check *check,
                         const struct replay *replay,
                         const struct replay_options *options)
{
    struct digest digest;
    digest_of(options->engine, &digest);
    struct replay_position shard;
    for (size_t at = 0; replay_next_shard(replay, options->keyspace, &at, &shard);) {
        struct oracle *oracle = &check->world->oracles[shard.group];
        const struct index_record *record = oracle_index(oracle, shard.index);
        if (shard.index > 0 && !shard.is_rolled_forward && record->digest_from != NODE_NONE &&
            record->digest != digest.of[shard.group]) {
            oracle_report(oracle, "archive",
                          "the restored rows differ from node %u's after entry %llu",
                          record->digest_from, (unsigned long long)shard.index);
        }
    }
}

static void restore(const struct archive_check *check,
                    const struct archive_base *base,
                    uint64_t until_ms,
                    bool compares_rows)
{
    struct world *world = check->world;
    const struct replay_options options = {.engine = memory_engine_branch(base->rows),
                                           .until_ms = until_ms,
                                           .keyspace = base->keyspace,
                                           .queue_size_max =
                                               until_ms % 2 == 0 ? 1024 : ARCHIVE_LOG_SIZE_MAX,
                                           .purge_max = world->options.purge_max,
                                           .work_max = world->options.work_max,
                                           .on_stop = compare_checksum,
                                           .context = &check};
    struct replay *replay = replay_new(&options);
    int err = until_ms == REPLAY_ALL_TIMES ? expect_checksums(check, replay) : Q_OK;
    struct logged logged;
    for (struct bytes log = buf_bytes(&check->log); err == Q_OK && take_logged(&log, &logged);) {
        err = replay_add(replay, logged.group, logged.index, &logged.entry);
    }
    err = err == Q_OK ? replay_finish(replay) : err;
    if (err == Q_OK && compares_rows) {
        compare_rows(check, replay, &options);
    }
    struct accounts accounts = {0};
    err = err == Q_OK ? export_accounts(replay, &options, &accounts) : err;
    world_trace(world, "archiver: a restore to %llu ms: %s", (unsigned long long)until_ms,
                err_text(err));
    if (err != Q_OK && (err != Q_ESTALE || compares_rows)) {
        violation_report(&world->violation, "archive", "a restore to %llu ms fails: %s %s",
                         (unsigned long long)until_ms, err_text(err), replay_error(replay));
    } else {
        check_accounts(world, &accounts, until_ms);
    }
    replay_free(replay);
    options.engine->ops->close(options.engine);
}

void archive_check_restores(const struct archive_check *check,
                            const struct archive_base *base,
                            bool has_caught_up)
{
    struct prng prng;
    prng_init(&prng, check->world->options.seed);
    (void)base->rows->ops->flush(base->rows, true); /* An in-memory flush cannot fail. */
    for (int i = 0; i < RESTORE_COUNT; i++) {
        restore(check, base, draw_time(check, base->time_ms, &prng), false);
    }
    restore(check, base, REPLAY_ALL_TIMES,
            has_caught_up && buf_size(&check->log) < ARCHIVE_LOG_SIZE_MAX &&
                check->world->silent.row_count == 0);
}
