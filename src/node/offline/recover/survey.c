/* Takes the survey of a data directory for disaster recovery, which lists its replicas and maps,
 * and encodes it for a report (docs/formats/recover.md). */
#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/hlc/hlc.h"
#include "db/machine/keys.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/disaster/recover.h"
#include "node/control/map/removal.h"
#include "node/groups/groups.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/offline/dry_run_files.h"
#include "node/offline/offline_node.h"
#include "node/raft/replica.h"

#include <stdio.h>

#define SURVEY_FORMAT         3
#define SURVEY_FORMAT_REMOVED 4
/* group u32, six u64, flags u8, members */
#define ROW_SIZE_MAX (53 + RAFT_CONFIGURATION_SIZE_MAX)
/* A leaderless replica: group u32, flags u8, filled u64, last index u64, last time u64 */
#define COPY_SIZE 29

static struct cluster_map *copy_map(const struct cluster_map *map)
{
    struct cluster_map *copy = map_new();
    cluster_map_copy(copy, map);
    return copy;
}

/* ---- taking a survey ---- */

/* Returns when the entry was written, or the time of the last applied entry if the log does not
 * hold it. */
static uint64_t time_of(const struct replica *replica, raft_index index)
{
    const struct raft_log *log = &replica->raft.log;
    const bool is_held = index > log->start_index && index <= log->last_index;
    return hlc_to_ms(is_held ? raft_log_at(log, index)->hlc : replica->machine.meta.shard_time);
}

/* Returns the highest index known to be committed: the applied index, or the commit index noted in
 * the log, which is usually higher. */
static raft_index committed_of(const struct replica *replica)
{
    const raft_index noted = min_u64(replica->noted_commit, replica->raft.log.last_index);
    return max_u64(noted, replica->machine.meta.applied_index);
}

static struct recover_row survey_replica(const struct replica *replica, bool counts_keys)
{
    const struct raft *raft = &replica->raft;
    const raft_index committed = committed_of(replica);
    const raft_term last_term = raft_log_last_term(&raft->log);
    struct key_tally tally = {0};
    const int scan_error = counts_keys ? key_tally_scan(&replica->machine, &tally) : Q_OK;
    const bool fails_count = scan_error != Q_OK || key_tally_differs(&tally);
    return (struct recover_row){
        .group = replica->group,
        .term = raft->hard.term,
        .last_term = last_term,
        .last_index = raft->log.last_index,
        .last_ms = time_of(replica, raft->log.last_index),
        .committed_index = committed,
        .committed_ms = time_of(replica, committed),
        .is_fenced = replica->quarantine.is_up || fails_count,
        .is_miscounted = !replica->quarantine.is_up && fails_count,
        .is_behind = raft->cut.is_up || !raft_keeps_promise(raft, last_term, raft->log.last_index),
        .members = raft->configuration,
        .tally = tally,
        .scan_error = scan_error};
}

static struct recover_leaderless survey_leaderless_replica(const struct leaderless_status *status)
{
    struct recover_leaderless copy = {
        .group = status->group,
        .is_whole = status->is_whole,
        .filled = status->filled,
        .last_index = status->last_entry,
    };
    for (size_t i = 0; i < status->applied.count; i++) {
        copy.last_ms = max_u64(copy.last_ms, hlc_to_ms(status->applied.entries[i].hlc));
    }
    return copy;
}

static void survey_leaderless_replicas(const struct node *node, struct recover_survey *out)
{
    const struct leaderless_shards *leaderless = node->leaderless;
    out->leaderless = heap_alloc((node_leaderless_count(leaderless) + 1) * sizeof *out->leaderless);
    for (size_t i = 0; i < node_leaderless_count(leaderless); i++) {
        struct leaderless_status status;
        node_leaderless_status(leaderless, i, &status);
        struct recover_leaderless copy = survey_leaderless_replica(&status);
        copy.is_behind = status.needs_resync && node_has_version(node->ctx, CLUSTER_VERSION_8);
        size_t at = out->leaderless_count++;
        for (; at > 0 && out->leaderless[at - 1].group > copy.group; at--) {
            out->leaderless[at] = out->leaderless[at - 1];
        }
        out->leaderless[at] = copy;
    }
}

static int copy_root_rows(struct engine *engine, struct engine *copy)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, CLUSTER_GROUP_ROOT, SPACE_META);
    storage_key_space(&to, CLUSTER_GROUP_ROOT, SPACE_END);
    const struct engine_ops *ops = engine->ops;
    struct engine_iterator *rows =
        ops->iterator_new(engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    int err = Q_OK;
    while (err == Q_OK && ops->iterator_next(rows)) {
        const struct engine_operation put = {ENGINE_PUT, ops->iterator_key(rows),
                                             ops->iterator_value(rows)};
        err = copy->ops->write(copy, &put, 1);
    }
    err = err == Q_OK ? ops->iterator_error(rows) : err;
    ops->iterator_free(rows);
    return err;
}

/* Returns the map after all entries of group 0's log, or NULL. Some may never commit, and applying
 * an entry can write to the engine, so they are applied to a copy of the group's state. */
static struct cluster_map *replay_root(struct groups *groups)
{
    const struct replica *root = groups_replica(groups, CLUSTER_GROUP_ROOT);
    if (root == NULL || root->quarantine.is_up) {
        return NULL;
    }
    const struct raft_log *log = &root->raft.log;
    struct engine *copy = memory_engine_new();
    struct machine machine = {0};
    struct buf reply = {0};
    int err = copy_root_rows(root->machine.engine, copy);
    err = err == Q_OK ? machine_init(&machine, copy, CLUSTER_GROUP_ROOT) : err;
    err = err == Q_OK && machine.meta.applied_index < log->start_index ? Q_ECORRUPT : err;
    for (raft_index i = machine.meta.applied_index + 1; i <= log->last_index && err == Q_OK; i++) {
        buf_clear(&reply);
        err = machine_apply(&machine, i, raft_log_at(log, i), &reply);
    }
    struct cluster_map *map =
        err == Q_OK && machine.map->version > 0 ? copy_map(machine.map) : NULL;
    buf_deinit(&reply);
    machine_deinit(&machine);
    copy->ops->close(copy);
    return map;
}

void recover_survey_node(struct node *node, bool counts_keys, struct recover_survey *out_survey)
{
    *out_survey = (struct recover_survey){.self = node->ctx->self,
                                          .nonce = node->ctx->identity.nonce,
                                          .cluster_id = node->ctx->identity.cluster_id,
                                          .map = copy_map(node->ctx->view.map)};
    out_survey->rows =
        heap_alloc((groups_replica_count(node->groups) + 1) * sizeof *out_survey->rows);
    for (size_t i = 0; i < groups_replica_count(node->groups); i++) {
        out_survey->rows[out_survey->row_count++] =
            survey_replica(groups_replica_at(node->groups, i), counts_keys);
    }
    survey_leaderless_replicas(node, out_survey);
    struct removal removal;
    out_survey->is_removed = removal_is_pending(node->ctx->files, &removal);
    /* The log of a removed node may lead to a map that has dropped its replicas. */
    out_survey->root_map = out_survey->is_removed ? NULL : replay_root(node->groups);
}

int recover_survey_take(const struct recover_disk *disk,
                        struct recover_survey *out_survey,
                        char *error,
                        size_t error_size)
{
    struct identity identity;
    int err = identity_load(disk->files, &identity);
    if (err == Q_ENOTFOUND || (err == Q_OK && identity.cluster_id == 0)) {
        (void)snprintf(error, error_size, "it belongs to no cluster, and holds nothing to recover");
        return Q_ENOTFOUND;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size, "its identity file cannot be read: %s", err_text(err));
        return err;
    }
    struct dry_run_files frozen;
    dry_run_files_init(&frozen, disk->files);
    struct offline_node jar;
    struct recover_disk looked_at = *disk;
    looked_at.files = &frozen.files;
    err = offline_node_open(&jar, &looked_at, &identity, error, error_size);
    if (err == Q_OK) {
        recover_survey_node(jar.node, true, out_survey);
        offline_node_close(&jar);
    }
    return err;
}

void recover_survey_deinit(struct recover_survey *survey)
{
    heap_free(survey->map);
    heap_free(survey->root_map);
    heap_free(survey->rows);
    heap_free(survey->leaderless);
    *survey = (struct recover_survey){0};
}

const struct recover_row *recover_survey_row(const struct recover_survey *survey, group_id group)
{
    for (size_t i = 0; i < survey->row_count; i++) {
        if (survey->rows[i].group == group) {
            return &survey->rows[i];
        }
    }
    return NULL;
}

/* ---- encoding ---- */

static void write_row(const struct recover_row *row, struct buf *out)
{
    struct writer w = writer_of(buf_reserve(out, ROW_SIZE_MAX), ROW_SIZE_MAX);
    write_u32(&w, row->group);
    write_u64(&w, row->term);
    write_u64(&w, row->last_term);
    write_u64(&w, row->last_index);
    write_u64(&w, row->last_ms);
    write_u64(&w, row->committed_index);
    write_u64(&w, row->committed_ms);
    write_u8(&w, (uint8_t)(row->is_fenced | row->is_behind << 1 | row->is_miscounted << 2));
    raft_configuration_encode(&row->members, &w);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

static bool read_row(struct reader *r, struct recover_row *out)
{
    out->group = read_u32(r);
    out->term = read_u64(r);
    out->last_term = read_u64(r);
    out->last_index = read_u64(r);
    out->last_ms = read_u64(r);
    out->committed_index = read_u64(r);
    out->committed_ms = read_u64(r);
    const uint8_t flags = read_u8(r);
    out->is_fenced = (flags & 1) != 0;
    out->is_behind = (flags & 2) != 0;
    out->is_miscounted = (flags & 4) != 0;
    return raft_configuration_decode(r, &out->members) == Q_OK && !r->failed && flags <= 7 &&
           (out->is_fenced || !out->is_miscounted) && out->last_term <= out->term &&
           out->committed_index <= out->last_index;
}

static void write_map(const struct cluster_map *map, struct buf *out)
{
    struct buf bytes = {0};
    if (map != NULL) {
        map_append(&bytes, map, 0);
    }
    buf_append_sized(out, buf_bytes(&bytes));
    buf_deinit(&bytes);
}

/* Returns NULL for an empty field. Sets r->failed if the bytes are not a map. */
static struct cluster_map *read_map(struct reader *r)
{
    const struct bytes in = read_sized(r);
    if (in.size == 0) {
        return NULL;
    }
    struct cluster_map *map = map_new();
    if (map_merge(map, in) != Q_OK) {
        r->failed = true;
    }
    return map;
}

void recover_survey_write(const struct recover_survey *survey, struct buf *out)
{
    buf_append_uint(out, survey->is_removed ? SURVEY_FORMAT_REMOVED : SURVEY_FORMAT, 1);
    buf_append_uint(out, survey->self, 4);
    buf_append_uint(out, survey->nonce, 8);
    buf_append_uint(out, survey->cluster_id, 8);
    write_map(survey->map, out);
    write_map(survey->root_map, out);
    buf_append_uint(out, survey->row_count, 4);
    for (size_t i = 0; i < survey->row_count; i++) {
        write_row(&survey->rows[i], out);
    }
    buf_append_uint(out, survey->leaderless_count, 4);
    for (size_t i = 0; i < survey->leaderless_count; i++) {
        const struct recover_leaderless *copy = &survey->leaderless[i];
        buf_append_uint(out, copy->group, 4);
        buf_append_uint(out, (uint8_t)(copy->is_whole | copy->is_behind << 1), 1);
        buf_append_uint(out, copy->filled, 8);
        buf_append_uint(out, copy->last_index, 8);
        buf_append_uint(out, copy->last_ms, 8);
    }
}

static bool read_rows(struct reader *r, struct recover_survey *survey)
{
    const uint32_t count = read_u32(r);
    if (r->failed || count > CLUSTER_SHARDS_MAX + 1) {
        return false;
    }
    survey->rows = heap_alloc(((size_t)count + 1) * sizeof *survey->rows);
    for (uint32_t i = 0; i < count; i++) {
        struct recover_row *row = &survey->rows[survey->row_count++];
        if (!read_row(r, row) || (i > 0 && row[-1].group >= row->group)) {
            return false;
        }
    }
    return true;
}

static bool read_copies(struct reader *r, struct recover_survey *survey)
{
    const uint32_t count = read_u32(r);
    if (r->failed || count > reader_left(r) / COPY_SIZE) {
        return false;
    }
    survey->leaderless = heap_alloc(((size_t)count + 1) * sizeof *survey->leaderless);
    for (uint32_t i = 0; i < count; i++) {
        struct recover_leaderless *copy = &survey->leaderless[survey->leaderless_count++];
        copy->group = read_u32(r);
        const uint8_t flags = read_u8(r);
        copy->is_whole = (flags & 1) != 0;
        copy->is_behind = (flags & 2) != 0;
        copy->filled = read_u64(r);
        copy->last_index = read_u64(r);
        copy->last_ms = read_u64(r);
        if (flags > 3 || (i > 0 && copy[-1].group >= copy->group)) {
            return false;
        }
    }
    return reader_is_done(r);
}

int recover_survey_read(struct bytes in, struct recover_survey *out_survey)
{
    struct reader r = reader_of(in);
    const uint8_t format = read_u8(&r);
    struct recover_survey survey = {.self = read_u32(&r),
                                    .is_removed = format == SURVEY_FORMAT_REMOVED};
    survey.nonce = read_u64(&r);
    survey.cluster_id = read_u64(&r);
    survey.map = read_map(&r);
    survey.root_map = read_map(&r);
    const bool is_known = (format == SURVEY_FORMAT || survey.is_removed) && !r.failed &&
                          survey.map != NULL && survey.map->cluster_id == survey.cluster_id &&
                          survey.self != NODE_NONE;
    if (!is_known || !read_rows(&r, &survey) || !read_copies(&r, &survey)) {
        recover_survey_deinit(&survey);
        return Q_ECORRUPT;
    }
    *out_survey = survey;
    return Q_OK;
}
