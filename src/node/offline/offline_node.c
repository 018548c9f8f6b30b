#include "node/offline/offline_node.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"

#include <stdio.h>

static uint64_t no_time(void *context)
{
    (void)context;
    return 1; /* 0 means "never" in many places. */
}

static struct buf *no_peer(void *context, node_id to)
{
    (void)context;
    (void)to;
    return NULL;
}

static void nothing_sent(void *context, node_id to)
{
    (void)context;
    (void)to;
}

static void no_log(void *context)
{
    (void)context;
}

/* Reconstructs the options with which the cluster was formed. Everything else is in the
 * directory. The caller owns the result. */
static struct node_options *offline_node_options_new(const struct identity *identity,
                                                     uint64_t segment_size)
{
    struct node_options *options = heap_alloc(sizeof *options);
    *options = (struct node_options){
        .heartbeat_ms = 50,
        .election_min_ms = 300,
        .election_max_ms = 600,
        .request_timeout_ms = 5000,
        .value_size_max = VALUE_SIZE_MAX,
        .log_keep_bytes = LOG_KEEP_BYTES,
        .wal_segment_size = segment_size > 0 ? segment_size : WAL_SEGMENT_SIZE_DEFAULT,
        .parked_max = 1,
        .shard_count = identity->map.list.shard_count,
        .replication = identity->map.list.replication,
        .awaits_restore = identity->map.list.awaits_restore,
        .is_in_jar = true,
        .seed = identity->nonce,
    };
    (void)snprintf(options->self, sizeof options->self, "%s", identity->address.text);
    const struct cluster_list *list = &identity->map.list;
    for (size_t i = 0; i < list->count; i++) {
        (void)snprintf(options->addresses[i], sizeof options->addresses[i], "%s",
                       list->addresses[i].text);
    }
    options->address_count = list->count;
    return options;
}

int offline_node_open(struct offline_node *jar,
                      const struct recover_disk *disk,
                      const struct identity *identity,
                      char *error,
                      size_t error_size)
{
    Q_CHECK(identity->cluster_id != 0);
    *jar = (struct offline_node){.env = {.context = jar,
                                         .files = disk->files,
                                         .engine = disk->engine,
                                         .monotonic_ms = no_time,
                                         .wall_ms = no_time,
                                         .peer_begin = no_peer,
                                         .peer_end = nothing_sent,
                                         .log_start = no_log}};
    struct node_options *options = offline_node_options_new(identity, disk->wal_segment_size);
    const int err = node_start(options, &jar->env, &jar->node, error, error_size);
    heap_free(options);
    return err;
}

void offline_node_close(struct offline_node *jar)
{
    node_free(jar->node);
    jar->node = NULL;
}

int offline_node_write_log(struct offline_node *jar)
{
    struct wal *wal = node_wal(jar->node->ctx);
    if (!wal_job_begin(wal)) {
        return Q_OK; /* There is nothing to write. */
    }
    int err = wal_job_write(wal);
    err = err == Q_OK ? wal_job_sync(wal) : err;
    wal_job_end(wal, err);
    return err;
}
