#include "compat/common/node/force_single_node.h"

#include "base/err.h"
#include "base/os/log.h"
#include "node/context/causal.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"

#include <stdio.h>

/* Two maps of the largest cluster, and a row for each group. */
#define SURVEY_SIZE_MAX ((size_t)64 * 1024 * 1024)

static const struct whole_file kind = {.path = ALONE_PATH,
                                       .path_new = ALONE_PATH ".new",
                                       .magic = "QRTALONE",
                                       .version = 1,
                                       .body_max = SURVEY_SIZE_MAX};

bool node_can_force_single(const struct node_context *ctx, node_id lost)
{
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_members voter = {.count = 1, .nodes = {lost}};
    return ctx->options.goes_on_alone && ctx->booted && lost != ctx->self && map->node_count == 2 &&
           cluster_map_node(map, lost) != NULL &&
           cluster_members_same(&map->root.replicas, &voter) &&
           !cluster_shard_is_moving(&map->root);
}

int force_single_node_decide(const struct recover_disk *disk, char *error, size_t error_size)
{
    struct recover_survey survey;
    struct buf body = {0};
    int err = recover_survey_take(disk, &survey, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    recover_survey_write(&survey, &body);
    err = whole_file_store(&kind, disk->files, buf_bytes(&body));
    if (err != Q_OK) {
        (void)snprintf(error, error_size, "writing the file " ALONE_PATH " failed: %s",
                       err_text(err));
    }
    buf_deinit(&body);
    recover_survey_deinit(&survey);
    return err;
}

/* Gives the new cluster's id the bits of the former one that its clients' tokens carry. The
 * other bits rise by a small drawn step (causal_descends_from). */
static void keep_lineage(struct recover_plan *plan)
{
    const uint64_t step = (plan->map->cluster_id >> 48) + 1;
    plan->map->cluster_id = plan->former_id + step * (CAUSAL_LINEAGE_BITS + 1);
}

static int apply_recovery(const struct recover_disk *disk,
                          struct recover_survey *survey,
                          char *error,
                          size_t error_size)
{
    struct recover_plan plan;
    int err = recover_plan_make(survey, 1, &plan, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    if (plan.map->cluster_version >= CLUSTER_VERSION_8) {
        keep_lineage(&plan);
    }
    err = recover_apply(disk, &plan, error, error_size);
    if (err == Q_OK) {
        log_event(LOG_WARN, "goes_on_alone", "cluster=%016llx former=%016llx node=%u",
                  (unsigned long long)plan.map->cluster_id, (unsigned long long)plan.former_id,
                  survey->self);
    }
    recover_plan_deinit(&plan);
    return err;
}

int force_single_node_finish(const struct recover_disk *disk, char *error, size_t error_size)
{
    struct recover_survey survey;
    struct buf body = {0};
    int err = whole_file_load(&kind, disk->files, &body);
    if (err == Q_OK) {
        err = recover_survey_read(buf_bytes(&body), &survey);
    }
    buf_deinit(&body);
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the file " ALONE_PATH " of the data directory cannot be used: %s",
                       err_text(err));
        return err == Q_ENOTFOUND ? Q_OK : err;
    }
    err = apply_recovery(disk, &survey, error, error_size);
    recover_survey_deinit(&survey);
    if (err == Q_OK) {
        err = whole_file_remove(disk->files, ALONE_PATH);
        if (err != Q_OK) {
            (void)snprintf(error, error_size, "removing the file " ALONE_PATH " failed: %s",
                           err_text(err));
        }
    }
    return err;
}
