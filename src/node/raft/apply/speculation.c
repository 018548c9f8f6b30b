#include "node/raft/apply/speculation.h"

#include "base/os/heap.h"
#include "db/eviction/accesses.h"
#include "db/machine/layers/layered_engine.h"
#include "node/context/context.h"
#include "node/raft/replica.h"

/* A new speculation applies the pending entries again. So one is kept until the real machine has
 * applied several times as many, unless it has grown large. */
#define KEEP_ENTRIES_MIN 64
#define KEEP_FACTOR      4
#define KEEP_BYTES       ((size_t)16 * 1024 * 1024)
#define CLOCK_EVERY      64
/* A speculation's rows may take 1/MEMORY_PART of the node's memory limit for one command. */
#define MEMORY_PART 8

int speculation_new(const struct replica *replica, struct speculation **out_speculation)
{
    struct node_context *ctx = replica->ctx;
    struct speculation *speculation = heap_alloc(sizeof *speculation);
    struct machine *machine = &speculation->machine;
    list_init(&speculation->link);
    const int err =
        machine_init_with(machine, layered_new(ctx->engine), replica->group, &ctx->shared);
    if (err != Q_OK) {
        speculation_free(speculation);
        return err;
    }
    machine_set_members(machine, &replica->machine.meta.members);
    machine->purge_max = replica->machine.purge_max;
    machine->computed = replica->machine.computed;
    machine->accesses = accesses_share(replica->machine.accesses);
    machine->is_speculative = true;
    speculation->term = replica->raft.hard.term;
    speculation->base_index = machine->meta.applied_index;
    *out_speculation = speculation;
    return Q_OK;
}

void speculation_free(struct speculation *speculation)
{
    struct engine *layered = speculation->machine.engine;
    list_remove(&speculation->link);
    machine_deinit(&speculation->machine);
    layered->ops->close(layered);
    heap_free(speculation);
}

bool speculation_is_usable(const struct speculation *speculation, const struct replica *replica)
{
    if (replica == NULL || replica->raft.role != RAFT_LEADER ||
        replica->raft.hard.term != speculation->term) {
        return false;
    }
    const raft_index applied = replica->machine.meta.applied_index;
    if (speculation->awaited_index != 0) {
        return applied < speculation->awaited_index;
    }
    const raft_index reached = speculation->machine.meta.applied_index;
    if (applied > reached) {
        return false;
    }
    const uint64_t settled = applied - speculation->base_index;
    const uint64_t pending = reached - applied;
    return layered_size(speculation->machine.engine) > KEEP_BYTES
               ? settled < pending
               : settled < KEEP_ENTRIES_MIN + KEEP_FACTOR * pending;
}

/* Like machine_apply, with `ceiling` as the memory ceiling; 0 = none. */
static int apply_within(struct machine *machine,
                        const struct raft_entry *entry,
                        uint64_t ceiling,
                        struct buf *reply)
{
    struct command_memory *node = machine->meter.node;
    struct command_memory lowered = node != NULL ? *node : (struct command_memory){0};
    lowered.ceiling = ceiling;
    machine->meter.node = ceiling != 0 ? &lowered : NULL;
    const int err = machine_apply(machine, machine->meta.applied_index + 1, entry, reply);
    machine->meter.node = node;
    return err;
}

int speculation_catch_up(struct speculation *speculation,
                         const struct replica *replica,
                         uint64_t until_ms)
{
    const struct env *env = replica->ctx->env;
    struct machine *machine = &speculation->machine;
    struct buf reply = {0};
    const uint64_t share = replica->ctx->shared.memory.limit / MEMORY_PART;
    int err = speculation->awaited_index != 0 ? Q_EAGAIN : Q_OK;
    for (size_t count = 1;
         err == Q_OK && machine->meta.applied_index < replica->raft.log.last_index; count++) {
        const raft_index index = machine->meta.applied_index + 1;
        buf_clear(&reply);
        layered_set_label(machine->engine, index);
        slice_begin(&machine->slice, &replica->ctx->shared.first_slice);
        err = apply_within(machine, raft_log_at(&replica->raft.log, index), share, &reply);
        const bool is_long = slice_end(&machine->slice);
        err = err == Q_OK ? machine_commit(machine) : err;
        if (is_long || err == Q_ENOMEM ||
            (err == Q_OK && share != 0 && layered_size(machine->engine) > share)) {
            speculation->awaited_index = index;
            err = Q_EAGAIN;
        }
        if (err == Q_OK && count % CLOCK_EVERY == 0 && env->monotonic_ms(env->context) > until_ms) {
            err = Q_EAGAIN;
        }
    }
    buf_deinit(&reply);
    return err;
}

bool speculation_has_changed(const struct speculation *speculation,
                             struct bytes key,
                             raft_index index)
{
    struct storage_key row;
    storage_key_of(&row, speculation->machine.group, key);
    return layered_label_of(speculation->machine.engine, storage_key_bytes(&row)) > index;
}
