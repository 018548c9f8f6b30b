/* Exports the records of a shard replayed from archived logs, using the code that serves backup
 * snapshots. */
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/slot.h"
#include "node/control/backup/backup_private.h"
#include "node/offline/replay/private.h"

struct exported_shard {
    const struct replay *replay;
    const struct replay_shard *shard;
};

/* Whether this shard exports the key. During a slot migration, the source keeps its frozen keys for
 * a while after the target has begun to change them. */
static bool owns_key(const void *context, struct bytes key)
{
    const struct exported_shard *exported = context;
    const struct slot_ownership *ownership = &exported->shard->machine.ownership;
    if (!slot_ownership_has(ownership, key)) {
        return false;
    }
    const uint16_t target = (uint16_t)placement_index_of_key(&ownership->tables->after, key);
    return target == ownership->index ||
           slot_of_key(key) >= replay_slots_received(exported->replay, exported->shard, target);
}

int replay_export(struct replay *replay,
                  group_id group,
                  int (*take)(void *context, struct bytes page),
                  void *context)
{
    const struct exported_shard exported = {replay, replay_find(replay, group)};
    Q_CHECK(exported.shard != NULL);
    const struct machine *machine = &exported.shard->machine;
    const uint64_t until_ms = replay->options.until_ms;
    const bool is_idle = until_ms != REPLAY_ALL_TIMES && until_ms > machine_ms(machine);
    struct backup_stream stream = {.engine = machine->engine,
                                   .group = group,
                                   .includes = machine->ownership.tables != NULL ? owns_key : NULL,
                                   .includes_context = &exported,
                                   .content = BACKUP_RECORDS,
                                   .keeps_order = replay_root(replay)->map->cluster_version >=
                                                  CLUSTER_VERSION_8,
                                   .alive_ms = is_idle ? until_ms : machine_ms(machine)};
    struct buf page = {0};
    int err = Q_OK;
    backup_stream_begin(&stream, 0, SLOT_COUNT);
    while (err == Q_OK && !stream.is_over) {
        buf_clear(&page);
        err = backup_stream_slice(&stream, &page);
        buf_chop_to(&page, buf_size(&page) - (stream.is_over ? RECORD_END_SIZE : 0));
        err = err == Q_OK ? take(context, buf_bytes(&page)) : err;
    }
    backup_stream_end(&stream);
    buf_deinit(&page);
    return err;
}
