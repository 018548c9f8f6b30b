/* Restores the simulated archive to several times. Each time, the export must have the crossers'
 * accounts once each, and they must add up to 0. The whole log must give the replicas' rows. */
#include "base/check.h"
#include "base/err.h"
#include "base/record.h"
#include "core/hlc/hlc.h"
#include "db/machine/keys.h"
#include "node/offline/replay.h"
#include "sim/audit/digest.h"
#include "sim/check/archive.h"
#include "sim/world/world.h"

#define RESTORE_COUNT 6
/* Of the row META (docs/formats/storage.md). */
#define META_MEMBERS_OFFSET 72

struct logged {
    group_id group;
    raft_index index;
    struct raft_entry entry;
};

struct accounts {
    struct buf bytes; /* Of the shard that is being exported. */
    struct record_reader reader;
    int64_t sum;
    uint32_t exported_counts[CROSSER_ACCOUNTS];
    bool has_row[CROSSER_ACCOUNTS]; /* In some restored shard. No workload deletes an account. */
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
           key.data[2] < '0' + CROSSER_ACCOUNTS;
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

/* The time of a step of some transfer, where a cut could tear it. */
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
    for (uint8_t i = 0; i < CROSSER_ACCOUNTS; i++) {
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
    for (uint32_t i = 0; i < CROSSER_ACCOUNTS; i++) {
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

/* A replica stores its first members, which are in no entry, and of no use to a restore. */
static void add_founders(struct engine *engine, group_id group, const struct cluster_members *first)
{
    struct storage_key key;
    storage_key_meta(&key, group);
    if (has_row(engine, &key)) {
        return;
    }
    struct raft_configuration members = {0};
    for (node_id id = 1; members.voter_count < first->count; id++) {
        if (cluster_members_have(first, id)) {
            members.voters[members.voter_count++] = id;
        }
    }
    uint8_t row[META_MEMBERS_OFFSET + RAFT_CONFIGURATION_SIZE_MAX] = {0};
    struct writer w = writer_of(row + META_MEMBERS_OFFSET, RAFT_CONFIGURATION_SIZE_MAX);
    raft_configuration_encode(&members, &w);
    const struct engine_operation put = {.kind = ENGINE_PUT,
                                         .key = storage_key_bytes(&key),
                                         .value =
                                             bytes_of(row, META_MEMBERS_OFFSET + writer_size(&w))};
    const int err = engine->ops->write(engine, &put, 1);
    Q_CHECK(err == Q_OK);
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
                                           .purge_max = world->options.purge_max};
    for (group_id group = CLUSTER_GROUP_FIRST; group < world->group_end && compares_rows; group++) {
        add_founders(options.engine, group, &check->founders[group]);
    }
    struct replay *replay = replay_new(&options);
    int err = Q_OK;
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
    (void)base->rows->ops->flush(base->rows, true); /* In memory, it cannot fail. */
    for (int i = 0; i < RESTORE_COUNT; i++) {
        restore(check, base, draw_time(check, base->time_ms, &prng), false);
    }
    restore(check, base, REPLAY_ALL_TIMES,
            has_caught_up && buf_size(&check->log) < ARCHIVE_LOG_SIZE_MAX &&
                check->world->silent.row_count == 0);
}
