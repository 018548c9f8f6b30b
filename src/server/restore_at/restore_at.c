#include "server/restore_at/restore_at.h"

#include "base/err.h"
#include "base/hash.h"
#include "cli/backup/archive/bases.h"
#include "cli/backup/archive/end.h"
#include "cli/backup/folder.h"
#include "cli/backup/format/shard_reader.h"
#include "cli/backup/unfinished.h"
#include "server/memory/allocator.h"
#include "server/restore_at/fallback.h"
#include "server/restore_at/map_manifest.h"
#include "server/restore_at/source_report.h"

#define MEMORY_BUDGET ((uint64_t)256 * 1024 * 1024)
/* A running archiver has always read some shards a little further than others. `latest` leaves out
 * this time of writes without asking. */
#define OVERRUN_MS_MAX 1000

struct base {
    struct object_store *store;
    json_t *manifest;
};

struct archive_restore {
    const struct restore_request *request;
    struct object_store *store;
    struct fallback fallback; /* Has the plan. */
    char time[ARCHIVE_TIME_SIZE];
    struct base base;
    struct base leaderless;    /* Opened when it is needed. */
    struct archive_replay run; /* All steps write to its `error`. */
    keyspace_id keyspace;      /* The keyspace that was replayed. */
    struct restore_source source;
};

static void close_base(struct base *base)
{
    json_decref(base->manifest);
    object_store_close(base->store);
    *base = (struct base){0};
}

static bool open_base(struct archive_restore *restore, const char *folder, struct base *base)
{
    struct archive_replay *run = &restore->run;
    close_base(base);
    base->store = object_store_at(restore->store, folder);
    const int err = archive_load_manifest(run->archive, folder, &base->manifest);
    if (err != Q_OK) {
        (void)snprintf(run->error, sizeof run->error, "%s", archive_error(run->archive));
        archive_replay_blame(run, FAILED_BASE, err);
    }
    return err == Q_OK;
}

/* ---- the replay ---- */

static keyspace_id wanted_keyspace(const struct restore_request *request, const json_t *manifest)
{
    if (request->keyspace == NULL && request->name == NULL) {
        return request->only_users ? KEYSPACE_ONLY_ROOT : KEYSPACE_NONE;
    }
    const json_t *keyspace =
        restore_single_find(json_object_get(manifest, "keyspaces"), request->keyspace);
    return keyspace != NULL ? (keyspace_id)cluster_number(keyspace, "id") : KEYSPACE_ONLY_ROOT;
}

/* Replays the keyspace that the user has named. Names and numbers refer to the time being restored.
 * If they meant another keyspace, or none, at the time of the base, the log is replayed a second
 * time. */
static bool replay_wanted(struct archive_restore *restore)
{
    struct archive_replay *run = &restore->run;
    const keyspace_id guess = wanted_keyspace(restore->request, restore->base.manifest);
    run->base = restore->base.store;
    run->base_manifest = restore->base.manifest;
    if (!archive_replay_run(run, guess)) {
        return false;
    }
    (void)json_object_clear(restore->source.manifest); /* May be left from a failed plan. */
    const int err = map_manifest_fill(replay_root(run->replay), &restore->request->client,
                                      restore->source.manifest);
    if (err != Q_OK) {
        scratch_engine_explain(&run->scratch, err, run->error, sizeof run->error);
        return false;
    }
    restore->keyspace = wanted_keyspace(restore->request, restore->source.manifest);
    return restore->keyspace == guess || restore->keyspace == KEYSPACE_ONLY_ROOT ||
           archive_replay_run(run, restore->keyspace);
}

/* run.error says why some state is older than the time asked for. Returns whether the user has
 * allowed that; otherwise the error is completed. */
static bool accept_earlier(struct archive_restore *restore)
{
    struct archive_replay *run = &restore->run;
    if (!restore->fallback.options->allows_earlier) {
        const size_t used = strlen(run->error);
        (void)snprintf(run->error + used, sizeof run->error - used,
                       ", and --allow-earlier accepts the earlier state");
        return false;
    }
    cluster_error(run->client, "warning: %s. As --allow-earlier permits, the state is EARLIER",
                  run->error);
    restore->fallback.is_earlier = true;
    return true;
}

static bool accept_clocks(struct archive_restore *restore)
{
    struct archive_replay *run = &restore->run;
    const uint64_t held_back_ms = replay_held_back_ms(run->replay);
    char time[ARCHIVE_TIME_SIZE];
    if (run->was_clock_ahead) {
        (void)snprintf(run->error, sizeof run->error,
                       "the cluster's clock was ahead at %s, so writes before that time may be "
                       "left out. A time after the clock was corrected has them",
                       restore->time);
    } else if (held_back_ms < restore->fallback.plan.at_ms - CLOCK_ERROR_MS_MAX) {
        (void)snprintf(run->error, sizeof run->error,
                       "some writes from %s on are left out, because they depend on writes with a "
                       "time after %s. The nodes' clocks disagreed: a later time may restore more",
                       archive_time_text(held_back_ms, time), restore->time);
    } else {
        return true;
    }
    return accept_earlier(restore);
}

/* A rehearsal accepts an uneven end, because a running archiver may just be catching up. */
static bool accept_end(struct archive_restore *restore)
{
    struct archive_replay *run = &restore->run;
    if (run->overrun_ms <= OVERRUN_MS_MAX) {
        return true;
    }
    (void)snprintf(run->error, sizeof run->error,
                   "the archive has all shards only up to %s, and writes to some for %.1f s more, "
                   "because the archiver was behind or a shard had no leader. A running archiver "
                   "may still catch up. --allow-uneven-end keeps those writes, although they may "
                   "lack earlier ones",
                   restore->time, (double)run->overrun_ms / 1000);
    if (restore->request->verify_only) {
        cluster_error(run->client, "%s", run->error);
        return true;
    }
    return accept_earlier(restore);
}

/* ---- the shards of the manifest ---- */

static void add_replayed(struct archive_restore *restore, keyspace_id id, json_t *data)
{
    struct replay_position position;
    for (size_t at = 0; replay_next_shard(restore->run.replay, id, &at, &position);) {
        (void)json_array_append_new(data,
                                    json_pack("{sI}", "replayed", (json_int_t)position.group));
    }
}

static bool is_restored(const struct archive_restore *restore, const json_t *keyspace)
{
    return restore->keyspace == KEYSPACE_NONE ||
           restore->keyspace == cluster_number(keyspace, "id");
}

static bool is_leaderless(const json_t *keyspace)
{
    return strcmp(json_string_value(json_object_get(keyspace, "engine")), "leaderless") == 0;
}

/* Returns the keyspace's borrowed `data` in the leaderless base, or NULL if the keyspace is newer
 * than that base, or was still being restored then. */
static json_t *leaderless_data(const struct archive_restore *restore, const json_t *keyspace)
{
    const json_t *keyspaces = json_object_get(restore->leaderless.manifest, "keyspaces");
    const json_t *stored = cluster_find(keyspaces, "id", json_object_get(keyspace, "id"));
    return unfinished_covers(keyspaces, stored) ? NULL : json_object_get(stored, "data");
}

/* Opens the plan's leaderless base if a keyspace needs it, and checks the shards that will be
 * restored from it. */
static bool open_leaderless(struct archive_restore *restore)
{
    struct archive_replay *run = &restore->run;
    const json_t *keyspaces = json_object_get(restore->source.manifest, "keyspaces");
    int err = Q_OK;
    close_base(&restore->leaderless);
    for (size_t i = 0; err == Q_OK && i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (!is_restored(restore, keyspace) || !is_leaderless(keyspace)) {
            continue;
        }
        if (restore->leaderless.store == NULL &&
            !open_base(restore, restore->fallback.plan.leaderless_base, &restore->leaderless)) {
            return false;
        }
        const json_t *data = leaderless_data(restore, keyspace);
        for (size_t j = 0; err == Q_OK && j < json_array_size(data); j++) {
            err = restore_survey(&restore->source, json_array_get(data, j), run->error,
                                 sizeof run->error);
        }
    }
    if (err != Q_OK) {
        archive_replay_blame(run, FAILED_BASE, err);
    }
    return err == Q_OK;
}

/* A leaderless keyspace has no log, so it is exact only at the time of a base. A rehearsal accepts
 * that, because it checks the archive and restores nothing. */
static bool add_leaderless(struct archive_restore *restore, const json_t *keyspace, json_t *data)
{
    struct archive_replay *run = &restore->run;
    const struct archive_plan *plan = &restore->fallback.plan;
    json_t *stored = leaderless_data(restore, keyspace);
    if (stored != NULL) {
        (void)json_array_extend(data, stored);
    }
    if (run->archive == NULL) {
        return true; /* A base alone has all keyspaces as of its own time. */
    }
    char time[ARCHIVE_TIME_SIZE];
    (void)archive_time_text(plan->leaderless_ms, time);
    (void)json_object_set_new(restore->source.report, "leaderless_at", json_string(time));
    if ((stored != NULL && plan->leaderless_ms >= plan->at_ms) ||
        unfinished_covers(json_object_get(restore->source.manifest, "keyspaces"), keyspace)) {
        return true;
    }
    (void)snprintf(run->error, sizeof run->error,
                   "keyspace %s is leaderless, so the archive has no log of it: %s its last base, "
                   "of %s. `quorate backup --list` shows the bases, whose times restore exactly",
                   json_string_value(json_object_get(keyspace, "name")),
                   stored != NULL ? "it comes from" : "it is empty, because it is newer than",
                   time);
    if (restore->request->verify_only) {
        cluster_error(run->client, "%s", run->error);
        return true;
    }
    return accept_earlier(restore);
}

static bool add_shards(struct archive_restore *restore)
{
    const json_t *keyspaces = json_object_get(restore->source.manifest, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        json_t *data = json_object_get(keyspace, "data");
        if (!is_restored(restore, keyspace)) {
            continue;
        }
        if (!is_leaderless(keyspace)) {
            add_replayed(restore, (keyspace_id)cluster_number(keyspace, "id"), data);
        } else if (!add_leaderless(restore, keyspace, data)) {
            return false;
        }
    }
    return true;
}

static int scan_page(void *scan, struct bytes page)
{
    return shard_scan_add(scan, page);
}

static int read_shard(void *source_context,
                      const json_t *data,
                      record_visit_fn visit,
                      void *context,
                      char *error,
                      size_t error_size)
{
    const struct archive_restore *restore = source_context;
    if (json_object_get(data, "replayed") == NULL) {
        const int err =
            shard_read(restore->leaderless.store, data, visit, context, error, error_size);
        if (err != Q_OK && error[0] != '\0' && restore->run.archive != NULL) {
            (void)fallback_explain_expiry(restore->run.archive,
                                          restore->fallback.plan.leaderless_base, error,
                                          error_size); /* Else the error is kept. */
        }
        return err;
    }
    struct shard_scan scan = {.visit = visit, .context = context};
    const int err = replay_export(restore->run.replay, (group_id)cluster_number(data, "replayed"),
                                  scan_page, &scan);
    if (err != Q_OK && !scan.is_cancelled) {
        scratch_engine_explain(&restore->run.scratch, err, error, error_size);
    }
    shard_scan_deinit(&scan);
    return err;
}

/* ---- the command ---- */

static bool replay_plan(struct archive_restore *restore)
{
    struct archive_replay *run = &restore->run;
    const struct archive_plan *plan = &restore->fallback.plan;
    run->plan = plan;
    run->until_ms = restore->fallback.until_ms;
    return open_base(restore, plan->base, &restore->base) && replay_wanted(restore);
}

/* Whether the last replay may be used, given its comparison with the source. */
static bool accept_comparison(struct archive_restore *restore)
{
    struct archive_replay *run = &restore->run;
    const char *mismatch = source_check_mismatch(run->check);
    if (mismatch == NULL) {
        return true;
    }
    if (restore->fallback.options->ignores_mismatch) {
        cluster_error(run->client, "warning: %s", mismatch);
        return true;
    }
    (void)snprintf(run->error, sizeof run->error,
                   "%s. Choose a time after a later base, or accept this with --ignore-mismatch",
                   mismatch);
    return false;
}

/* For --verify-only: replays from the previous base up to the plan's base, and compares the result
 * with the plan's base. If an object of the older base or its log is unreadable, this only warns.
 * The plan does not need that object, and `backup --verify` checks it. */
static bool rehearse_previous_base(struct archive_restore *restore,
                                   struct source_result *out_result)
{
    struct archive_replay *run = &restore->run;
    const struct archive_plan *plan = &restore->fallback.plan;
    const struct archive_query query = {plan->base_ms, plan->span, plan->base_number};
    struct archive_plan older;
    if (archive_plan_query(run->archive, &query, &older) != Q_OK) {
        return true;
    }
    run->plan = &older;
    run->until_ms = older.at_ms;
    run->failed_part = FAILED_OTHER;
    const bool is_replayed =
        open_base(restore, older.base, &restore->base) && replay_wanted(restore);
    run->plan = plan;
    if (!is_replayed && run->failed_part == FAILED_OTHER) {
        return false;
    }
    if (!is_replayed) {
        cluster_error(run->client, "warning: %s is not compared with the log before it: %s",
                      plan->base, run->error);
        return true;
    }
    *out_result = run->compared;
    return accept_comparison(restore);
}

static void describe_source(struct archive_restore *restore)
{
    const struct archive_plan *plan = &restore->fallback.plan;
    const bool is_latest = restore->fallback.is_latest;
    const bool is_uneven =
        restore->run.until_ms == REPLAY_ALL_TIMES && restore->run.keeps_uneven_end;
    json_t *report = restore->source.report;
    (void)archive_time_text(plan->at_ms, restore->time);
    (void)json_object_set_new(report, "at", json_string(restore->time));
    (void)json_object_set_new(report, "exact", json_boolean(!is_latest));
    (void)json_object_set_new(report, "uneven", json_boolean(is_uneven));
    (void)json_object_set_new(report, "end_recorded",
                              json_boolean(archive_is_end_recorded(restore->run.archive)));
    (void)json_object_set_new(report, "span", json_integer((json_int_t)plan->span));
    (void)json_object_set_new(report, "base", json_string(plan->base));
    restore->source.time_ms = plan->at_ms;
    /* The id includes the span (a gapless period of the archive), because two spans may hold
     * different states for the same time. */
    const uint64_t cluster_id = replay_root(restore->run.replay)->map->cluster_id;
    const uint64_t uneven_bit = is_uneven ? UINT64_C(1) << 63 : 0;
    restore->source.id = hash_bytes_seeded(bytes_of_text(restore->time),
                                           cluster_id + is_latest + 2 * plan->span + uneven_bit);
}

static bool prepare_archive(struct archive_restore *restore)
{
    struct archive_replay *run = &restore->run;
    struct fallback *fallback = &restore->fallback;
    run->archive = archive_open(restore->store, run->error);
    if (run->archive == NULL) {
        return false;
    }
    if (archive_check_end(run->client, run->archive, fallback->options->at_ms) != Q_OK) {
        (void)snprintf(run->error, sizeof run->error, "%s", archive_error(run->archive));
        return false;
    }
    bool has_plan = fallback_begin(fallback);
    struct source_result previous = {0};
    has_plan =
        has_plan && (!restore->request->verify_only || rehearse_previous_base(restore, &previous));
    while (has_plan && !replay_plan(restore)) {
        has_plan = fallback_next(fallback);
    }
    has_plan = has_plan && accept_comparison(restore);
    run->compared.checksum_count += previous.checksum_count;
    run->compared.base_shard_count += previous.base_shard_count;
    run->compared.mismatch_count += previous.mismatch_count;
    while (has_plan && !open_leaderless(restore)) {
        has_plan = fallback_next_leaderless(fallback);
    }
    if (has_plan) {
        describe_source(restore);
    }
    return has_plan &&
           (restore->request->only_users || (accept_end(restore) && accept_clocks(restore)));
}

static bool prepare_base(struct archive_restore *restore)
{
    const struct restore_request *request = restore->request;
    struct archive_replay *run = &restore->run;
    struct base *base = &restore->base;
    base->store =
        backup_folder_open(request->directory, &request->storage, run->error, sizeof run->error);
    if (base->store != NULL) {
        base->manifest =
            manifest_load(base->store, &restore->source.id, run->error, sizeof run->error);
    }
    if (base->manifest == NULL) {
        return false;
    }
    restore->leaderless = (struct base){.store = object_store_at(base->store, ""),
                                        .manifest = json_incref(base->manifest)};
    restore->source.time_ms = restore_backup_time_ms(base->manifest);
    run->until_ms = REPLAY_ALL_TIMES;
    return replay_wanted(restore);
}

enum cli_exit restore_at(const struct restore_request *request,
                         struct object_store *store,
                         const struct restore_at_options *options)
{
    if (!restore_target_is_usable(request)) {
        return CLI_ERROR;
    }
    struct archive_restore restore = {
        .request = request,
        .store = store,
        .fallback = {.client = &request->client, .options = options, .run = &restore.run},
        .run = {.scratch_parent = options->scratch_parent,
                .client = &request->client,
                .keeps_uneven_end = options->allows_uneven_end},
        .source = {.manifest = json_object(),
                   .report = json_object(),
                   .read = read_shard,
                   .context = &restore}};
    allocator_configure(MEMORY_BUDGET);
    enum cli_exit code = CLI_ERROR;
    if ((store != NULL ? prepare_archive(&restore) : prepare_base(&restore)) &&
        add_shards(&restore)) {
        if (store != NULL) {
            (void)json_object_set_new(restore.source.report, "earlier",
                                      json_boolean(restore.fallback.is_earlier));
        }
        (void)json_object_set_new(restore.source.report, "compared",
                                  source_report_json(&restore.run.compared));
        if (restore.run.compared.mismatch_count > 0) {
            (void)json_object_set_new(restore.source.report, "verified", json_false());
        }
        code = restore_from(request, &restore.source);
        *options->out_compared = restore.run.compared;
        options->out_compared->is_earlier = restore.fallback.is_earlier;
        if (code == CLI_OK && store != NULL && !request->only_users) {
            source_report_print(&request->client, &restore.run.compared);
        }
    } else {
        cluster_error(&request->client, "%s. Nothing was changed", restore.run.error);
    }
    archive_replay_deinit(&restore.run);
    archive_close(restore.run.archive);
    close_base(&restore.base);
    close_base(&restore.leaderless);
    json_decref(restore.source.manifest);
    json_decref(restore.source.report);
    return code;
}
