/* Applies a disaster recovery plan to one data directory, making it a member of the recovered
 * cluster.
 *
 *   write order file -> change log and state -> write map -> write identity -> remove order file
 *
 * The order file holds the plan's hash. It exists from before the first change until after the
 * last, and no node starts while it exists. So after a crash in between, the only way on is to
 * apply the plan again. Each step is idempotent. All log records are written in one atomic batch.
 * The new map is stored only when they are durable, so at a second try it proves that they are.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/context/data_version.h"
#include "node/context/whole_file.h"
#include "node/control/disaster/excluded_nodes.h"
#include "node/control/disaster/recover.h"
#include "node/groups/groups.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/offline/offline_node.h"
#include "node/offline/recover/proof.h"
#include "node/raft/replica.h"
#include "node/raft/snapshot/snapshot.h"

#include <stdio.h>

#define KEPT_PATH_MAX 48

static const struct whole_file order_kind = {.path = RECOVER_ORDER_PATH,
                                             .path_new = RECOVER_ORDER_PATH_NEW,
                                             .magic = "QRTORDER",
                                             .version = 1,
                                             .body_max = 8};

/* The state of applying a plan to one directory. */
struct recover_job {
    const struct recover_disk *disk;
    const struct recover_plan *plan;
    const struct recover_survey *survey; /* The plan's survey (inventory) of this directory. */
    struct identity identity;
    bool has_begun; /* An earlier try was interrupted. */
    char *error;
    size_t error_size;
};

static int set_error(const struct recover_job *rescue, const char *what, int err)
{
    (void)snprintf(rescue->error, rescue->error_size,
                   "%s failed: %s; when that is mended, apply the same plan again", what,
                   err_text(err));
    return err;
}

/* ---- the order file ---- */

static int load_order(struct recover_job *rescue)
{
    struct buf body = {0};
    int err = whole_file_load(&order_kind, rescue->disk->files, &body);
    struct reader r = reader_of(buf_bytes(&body));
    const uint64_t hash = read_u64(&r);
    buf_deinit(&body);
    if (err == Q_ENOTFOUND) {
        return Q_OK;
    }
    if (err != Q_OK) {
        return set_error(rescue, "reading the file " RECOVER_ORDER_PATH, err);
    }
    if (r.failed || hash != rescue->plan->hash) {
        (void)snprintf(rescue->error, rescue->error_size,
                       "another plan (%016llx) has been applied to a part of this directory: apply "
                       "that one to its end, here and everywhere",
                       (unsigned long long)hash);
        return Q_ESTALE;
    }
    Q_MARK(RESCUE_AGAIN);
    rescue->has_begun = true;
    return Q_OK;
}

static int store_order(const struct recover_job *rescue)
{
    uint8_t body[8];
    struct writer w = writer_of(body, sizeof body);
    write_u64(&w, rescue->plan->hash);
    return whole_file_store(&order_kind, rescue->disk->files, bytes_of(body, sizeof body));
}

/* ---- copies of the old identity and map ---- */

static int keep_copy(struct files *files, const char *directory, const char *path)
{
    char kept[KEPT_PATH_MAX];
    const int length = snprintf(kept, sizeof kept, "%s/%s", directory, path);
    Q_CHECK(length > 0 && (size_t)length < sizeof kept);
    struct buf contents = {0};
    int err = whole_file_read(files, path, UINT64_MAX, &contents);
    if (err == Q_OK) {
        err = whole_file_write(files, kept, buf_bytes(&contents));
    }
    buf_deinit(&contents);
    return err == Q_ENOTFOUND ? Q_OK : err; /* A founding node has no map file at first. */
}

static int keep_copies(const struct recover_job *rescue)
{
    struct files *files = rescue->disk->files;
    char directory[KEPT_PATH_MAX];
    (void)snprintf(directory, sizeof directory, RECOVER_KEPT_FORMAT,
                   (unsigned long long)rescue->plan->former_id);
    int err = files->make_directory(files->context, directory);
    if (err == Q_OK) {
        err = keep_copy(files, directory, IDENTITY_PATH);
    }
    if (err == Q_OK) {
        err = keep_copy(files, directory, VIEW_PATH);
    }
    if (err == Q_OK) {
        err = files->sync_directory(files->context, directory);
    }
    return err == Q_OK ? files->sync_directory(files->context, "") : err;
}

/* ---- the log ---- */

bool recover_is_as_surveyed(const struct node *node, const struct recover_survey *survey)
{
    bool is_same = groups_replica_count(node->groups) == survey->row_count;
    for (size_t i = 0; is_same && i < survey->row_count; i++) {
        const struct recover_row *row = &survey->rows[i];
        const struct raft *raft = &groups_replica_at(node->groups, i)->raft;
        is_same = groups_replica_at(node->groups, i)->group == row->group &&
                  raft->hard.term == row->term && raft->log.last_index == row->last_index &&
                  raft_log_last_term(&raft->log) == row->last_term;
    }
    for (size_t i = 0; is_same && i < survey->leaderless_count; i++) {
        const struct leaderless_replica *replica =
            groups_leaderless(node->groups, survey->leaderless[i].group);
        is_same = replica != NULL && replica->last == survey->leaderless[i].last_index;
    }
    return is_same && leaderless_shards_count(node->leaderless) == survey->leaderless_count;
}

/* Whether the group goes on from the log of its source alone. Group 0 does so even with a majority,
 * because its map must be replaced, and its functions and scripts must stay. Without a sound
 * replica, it starts empty instead. */
static bool is_forced(const struct recover_plan *plan, const struct recover_group *group)
{
    if (group->group != CLUSTER_GROUP_ROOT) {
        return group->fate == RECOVER_FORCED;
    }
    return recover_keeps_functions(plan);
}

static void append_new_map(struct replica *root,
                           const struct cluster_map *map,
                           struct wal_entry entry)
{
    struct buf encoded = {0};
    struct buf payload = {0};
    map_append(&encoded, map, 0);
    const struct bytes argument = buf_bytes(&encoded);
    const struct request request = {.op = OP_MAP_FOUND,
                                    .level = LEVEL_LINEARIZABLE,
                                    .a = MAP_FOUND_REPLACES,
                                    .args = &argument,
                                    .arg_count = 1};
    const size_t size = request_encoded_size(&request);
    struct writer w = writer_of(buf_reserve(&payload, size), size);
    request_encode(&request, &w);
    buf_added(&payload, size);
    entry.index++;
    entry.hlc = hlc_now(&root->clock, 0);
    entry.kind = RAFT_ENTRY_COMMAND;
    entry.payload = buf_bytes(&payload);
    (void)wal_append_entry(root->ctx->wal, &entry);
    buf_deinit(&payload);
    buf_deinit(&encoded);
}

/* Appends a Raft configuration in which this replica is the only voter, and in group 0 the new
 * cluster's map. */
static void make_sole_voter(struct replica *replica, raft_term term, const struct cluster_map *map)
{
    const struct raft *raft = &replica->raft;
    if (raft_log_last_term(&raft->log) == term) {
        return; /* Done at an earlier try. */
    }
    const struct raft_configuration alone = {.voters = {replica->ctx->self}, .voter_count = 1};
    uint8_t payload[RAFT_CONFIGURATION_SIZE_MAX];
    struct writer w = writer_of(payload, sizeof payload);
    raft_configuration_encode(&alone, &w);
    const struct wal_entry entry = {.stream = replica->group,
                                    .index = raft->log.last_index + 1,
                                    .term = term,
                                    .hlc = hlc_now(&replica->clock, 0),
                                    .kind = RAFT_ENTRY_CONFIG,
                                    .payload = bytes_of(payload, writer_size(&w))};
    (void)wal_append_entry(replica->ctx->wal, &entry);
    if (replica->group == CLUSTER_GROUP_ROOT) {
        append_new_map(replica, map, entry);
    }
    /* Lift any quarantine: there is no better state to replace this one. */
    replica->quarantine.at = 0;
    (void)replica_save_state(replica, (struct raft_hard_state){.term = term});
}

/* Retires this directory's replica of the group. If the group's log continues at another node (the
 * source), a later replica here may vote only for a log that has the source's new term. This
 * replaces any earlier such promise, which the source's shorter log might never fulfil. */
static void discard_group(struct node_context *ctx,
                          const struct recover_plan *plan,
                          const struct recover_group *group)
{
    const raft_term term = is_forced(plan, group) ? group->term : 0;
    const struct group_state state = {.hard.term = term, .promised_term = term, .is_retired = true};
    uint8_t bytes[GROUP_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    group_state_write(&w, &state);
    Q_CHECK(!w.failed);
    (void)wal_append_state(ctx->wal, group->group, bytes_of(bytes, writer_size(&w)));
    (void)wal_append_reset(ctx->wal, group->group);
}

/* Whether this directory drops its replica of the group. It does if the group starts anew, or
 * continues from a log that a retired or quarantined replica here may be ahead of. */
static bool is_discarded(const struct recover_job *rescue, const struct recover_group *group)
{
    const struct recover_row *row = recover_survey_row(rescue->survey, group->group);
    if (group->is_leaderless) {
        return false;
    }
    if (group->group == CLUSTER_GROUP_ROOT) {
        return group->source != rescue->survey->self || !is_forced(rescue->plan, group);
    }
    if (group->fate == RECOVER_EMPTY) {
        return true;
    }
    if (group->fate == RECOVER_WHOLE || group->source == rescue->survey->self) {
        return false;
    }
    if (row == NULL) {
        return true; /* A survey does not list retired replicas. */
    }
    return recover_compare_logs(row, recover_source_row(rescue->plan, group)) > 0;
}

/* Makes a surviving leaderless replica resynchronize with the other survivors, which may hold
 * different writes of the lost replicas. If no survivor had a complete state, this replica's state
 * now counts as complete. */
static void keep_leaderless_copy(const struct recover_job *rescue,
                                 const struct recover_group *group,
                                 const struct groups *groups)
{
    struct leaderless_replica *replica = groups_leaderless(groups, group->group);
    if (replica == NULL || !cluster_members_have(&group->leaderless, rescue->survey->self)) {
        return;
    }
    life_driver_on_recover(replica, rescue->plan->old_map);
}

/* Quarantines this replica if the survey has counted a wrong number of keys in it, or in the
 * replica that the group is recovered from. Replicating the log would never make those two states
 * equal; a quarantined replica replaces its state by a snapshot. */
static void quarantine_if_wrong(const struct recover_job *rescue,
                                const struct recover_group *group,
                                const struct groups *groups)
{
    const struct recover_row *row = recover_survey_row(rescue->survey, group->group);
    const struct recover_row *source = recover_source_row(rescue->plan, group);
    struct replica *replica = groups_replica(groups, group->group);
    if (row != NULL && replica != NULL && !replica->quarantine.is_up &&
        (row->is_fenced || (source != NULL && source->is_miscounted))) {
        replica->quarantine.at = replica->raft.applied_index;
        (void)replica_save_state(replica, replica->raft.hard);
    }
}

/* Makes a replica that follows a source vote only for logs with the source's new term. The plan may
 * have passed it over only because its log was cut, and its own voters could still elect it. */
static void promise_to_source(const struct recover_plan *plan,
                              const struct recover_group *group,
                              const struct groups *groups)
{
    struct replica *replica = groups_replica(groups, group->group);
    if (replica != NULL && is_forced(plan, group)) {
        replica->raft.promised_term = group->term;
        replica->raft.promised_index = 0;
        (void)replica_save_state(replica, replica->raft.hard);
    }
}

static void change_log(const struct recover_job *rescue, struct node *node)
{
    for (size_t i = 0; i < rescue->plan->group_count; i++) {
        const struct recover_group *group = &rescue->plan->groups[i];
        if (group->is_leaderless) {
            keep_leaderless_copy(rescue, group, node->groups);
        } else if (is_discarded(rescue, group)) {
            discard_group(node->ctx, rescue->plan, group);
        } else if (is_forced(rescue->plan, group) && group->source == rescue->survey->self) {
            struct replica *replica = groups_replica(node->groups, group->group);
            Q_CHECK(replica != NULL);
            make_sole_voter(replica, group->term, rescue->plan->map);
        } else {
            promise_to_source(rescue->plan, group, node->groups);
            quarantine_if_wrong(rescue, group, node->groups);
        }
    }
}

/* A source with a wrong count is the best replica that is left. Its keys become the truth, because
 * it could otherwise never be copied. One that cannot be read is left as it is. */
static int salvage_sources(const struct recover_job *rescue, const struct groups *groups)
{
    int err = Q_OK;
    for (size_t i = 0; i < rescue->plan->group_count && err == Q_OK; i++) {
        const struct recover_group *group = &rescue->plan->groups[i];
        const struct recover_row *row = recover_survey_row(rescue->survey, group->group);
        struct replica *replica = groups_replica(groups, group->group);
        struct key_tally tally;
        if (row != NULL && row->is_fenced && replica != NULL &&
            group->source == rescue->survey->self && !is_discarded(rescue, group) &&
            key_tally_scan(&replica->machine, &tally) == Q_OK && key_tally_differs(&tally)) {
            err = key_tally_repair(&replica->machine);
        }
    }
    return err;
}

/* Deletes the discarded groups' rows. This must follow the log change, because rows without a
 * record that retires them would look like a lost log. The removal of a staged snapshot is made
 * durable first, or the next start could install it in their place. */
static int delete_rows(const struct recover_job *rescue, struct node_context *ctx)
{
    int err = snapshot_sync_names(ctx);
    for (size_t i = 0; i < rescue->plan->group_count && err == Q_OK; i++) {
        if (is_discarded(rescue, &rescue->plan->groups[i])) {
            err = groups_delete_rows(ctx, rescue->plan->groups[i].group);
        }
    }
    return err == Q_OK ? ctx->engine->ops->flush(ctx->engine, true) : err;
}

/* No older release may open what the recovery writes. The survivors are all stopped, so they need
 * not wait for each other as other members with old data do. */
static int shut_out_old_releases(const struct recover_job *rescue)
{
    const int err = data_version_raise(rescue->disk->files, CLUSTER_VERSION_MIN);
    return err == Q_OK ? Q_OK : set_error(rescue, "writing the file " DATA_VERSION_PATH, err);
}

static int begin_recovery(const struct recover_job *rescue, const struct node *node)
{
    if (!recover_is_as_surveyed(node, rescue->survey)) {
        (void)snprintf(rescue->error, rescue->error_size,
                       "the directory has changed since the plan was made: its node has run again; "
                       "stop it, and make a new plan from all directories");
        return Q_ESTALE;
    }
    int err = shut_out_old_releases(rescue);
    if (err != Q_OK) {
        return err;
    }
    err = keep_copies(rescue);
    if (err != Q_OK) {
        return set_error(rescue, "keeping copies of " IDENTITY_PATH " and " VIEW_PATH, err);
    }
    err = store_order(rescue);
    return err == Q_OK ? Q_OK : set_error(rescue, "writing the file " RECOVER_ORDER_PATH, err);
}

static int change_groups(const struct recover_job *rescue)
{
    struct offline_node jar;
    int err =
        offline_node_open(&jar, rescue->disk, &rescue->identity, rescue->error, rescue->error_size);
    if (err != Q_OK) {
        return err;
    }
    if (!rescue->has_begun) {
        err = begin_recovery(rescue, jar.node);
    }
    if (err == Q_OK) {
        change_log(rescue, jar.node);
        err = offline_node_write_log(&jar);
        err = err == Q_OK ? Q_OK : set_error(rescue, "writing the log", err);
    }
    if (err == Q_OK) {
        err = salvage_sources(rescue, jar.node->groups);
        err = err == Q_OK ? Q_OK : set_error(rescue, "correcting a count of keys in db/", err);
    }
    if (err == Q_OK) {
        err = delete_rows(rescue, jar.node->ctx);
        err = err == Q_OK ? Q_OK : set_error(rescue, "deleting from db/", err);
    }
    offline_node_close(&jar);
    return err;
}

/* ---- map and identity ---- */

/* Whether the stored map is the new cluster's, which proves that the log has already been
 * changed. */
static bool has_new_map(const struct recover_job *rescue)
{
    struct view view;
    view_init(&view);
    const int err = view_load(&view, rescue->disk->files);
    const bool is_new = err == Q_OK && view.map->cluster_id == rescue->plan->map->cluster_id;
    view_deinit(&view);
    return is_new;
}

static int change_files(struct recover_job *rescue)
{
    struct files *files = rescue->disk->files;
    const struct view view = {.map = rescue->plan->map};
    int err = data_version_raise(files, view.map->cluster_version);
    if (err != Q_OK) {
        return set_error(rescue, "writing the file " DATA_VERSION_PATH, err);
    }
    err = view_store(&view, files);
    if (err != Q_OK) {
        return set_error(rescue, "writing the file " VIEW_PATH, err);
    }
    err = excluded_nodes_store(files, rescue->plan);
    if (err != Q_OK) {
        return set_error(rescue, "writing the file " EXCLUDED_NODES_PATH, err);
    }
    struct identity *identity = &rescue->identity;
    identity->cluster_id = rescue->plan->map->cluster_id;
    memset(&identity->map, 0, sizeof identity->map); /* That founding map was the old cluster's. */
    err = identity_store(files, identity);
    return err == Q_OK ? Q_OK : set_error(rescue, "writing the file " IDENTITY_PATH, err);
}

/* Returns the plan's survey of this directory, or NULL if it has none. */
static const struct recover_survey *find_survey(const struct recover_job *rescue)
{
    for (size_t i = 0; i < rescue->plan->survey_count; i++) {
        if (rescue->plan->surveys[i].nonce == rescue->identity.nonce) {
            return &rescue->plan->surveys[i];
        }
    }
    return NULL;
}

int recover_apply(const struct recover_disk *disk,
                  const struct recover_plan *plan,
                  char *error,
                  size_t error_size)
{
    struct recover_job rescue = {
        .disk = disk, .plan = plan, .error = error, .error_size = error_size};
    int err = identity_load(disk->files, &rescue.identity);
    if (err != Q_OK) {
        return set_error(&rescue, "reading the file " IDENTITY_PATH, err);
    }
    rescue.survey = find_survey(&rescue);
    if (rescue.survey == NULL) {
        (void)snprintf(error, error_size,
                       "the plan was made without this directory: it would be left behind. Make a "
                       "new plan from all directories that are left");
        return Q_EINVAL;
    }
    err = load_order(&rescue);
    if (err == Q_OK && rescue.has_begun) {
        err = shut_out_old_releases(&rescue); /* One of them may have made the earlier try. */
    }
    if (err != Q_OK) {
        return err;
    }
    const bool is_new = rescue.identity.cluster_id == plan->map->cluster_id;
    if (is_new && !rescue.has_begun) {
        return Q_OK;
    }
    if (!is_new && !(rescue.has_begun && has_new_map(&rescue))) {
        err = change_groups(&rescue);
    }
    if (err == Q_OK && !is_new) {
        err = change_files(&rescue);
    }
    if (err == Q_OK) {
        err = whole_file_remove(disk->files, RECOVER_ORDER_PATH);
        err = err == Q_OK ? Q_OK : set_error(&rescue, "removing the file " RECOVER_ORDER_PATH, err);
    }
    return err;
}
