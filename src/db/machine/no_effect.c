#include "db/machine/no_effect.h"

#include "base/check.h"
#include "db/command.h"
#include "db/machine/machine_private.h"
#include "db/pubsub/logged_messages.h"
#include "db/transaction.h"

/* The steps (slice.h) that the test of a request's write commands may take: some 60 rows. A
 * request that changes something spends no more than this twice. */
#define TEST_STEPS 4096
#define CONDITIONS (REQUEST_NX | REQUEST_XX | REQUEST_IFEQ | REQUEST_IF_VERSION)

static const struct slice_plan TEST_PLAN = {.fixed_steps = TEST_STEPS};

/* Whether a command that has its options among its words is conditional. ZADD's first word after
 * the key is either an option or a score. */
static bool has_condition_in_words(const struct request *command)
{
    if (command->op == command_rows[CMD_ZADD].op) {
        const struct bytes word = command->args[1];
        return word.size == 2 && word.data[1] >= 'A';
    }
    return command->op == command_rows[CMD_MSETEX].op || command->op == command_rows[CMD_HSETEX].op;
}

bool request_may_lack_effect(const struct request *write)
{
    const enum op op = write->op;
    if (op == OP_EXEC) {
        return !request_may_publish(write);
    }
    const bool is_of_kind = (write->flags & CONDITIONS) != 0 ||
                            op_has(op, COMMAND_FREES | COMMAND_ALLOWS_OOM) ||
                            (op >= OP_FIRST_COMMAND && has_condition_in_words(write));
    return is_of_kind && key_spec_has_keys(&op_infos[op].keys) && transaction_takes(op);
}

/* Whether the command takes something from its first key whenever that exists. */
static bool takes_from_first_key(enum op op)
{
    return op == OP_LPOP || op == OP_RPOP || op == OP_SPOP || op == OP_DEL || op == OP_GETDEL ||
           op == command_rows[CMD_ZPOPMIN].op || op == command_rows[CMD_ZPOPMAX].op ||
           op == command_rows[CMD_LMOVE].op || op == command_rows[CMD_RPOPLPUSH].op ||
           (op_has(op, COMMAND_BLOCKING) && op_infos[op].keys.first == 1);
}

/* Whether one lookup shows that the command has an effect, or meets an overdue key. Also true if
 * the lookup fails. */
static bool shows_effect(struct machine *machine, const struct request *command)
{
    const uint32_t condition = command->op == OP_SET ? command->flags & CONDITIONS : 0;
    const bool if_absent = condition == REQUEST_NX;
    if (!if_absent && condition != REQUEST_XX && !takes_from_first_key(command->op)) {
        return false;
    }
    struct value value;
    if (value_read_stored(machine, command->args[0], &value) != Q_OK) {
        return true;
    }
    const bool has_effect = value.exists != if_absent;
    value_release(machine, &value);
    return has_effect;
}

/* Runs the request, and leaves its writes in the overlay. */
static bool runs_without_effect(struct machine *machine,
                                const struct request *request,
                                struct buf *reply)
{
    buf_clear(reply);
    return machine_operate(machine, request, reply) == Q_OK && machine->failure == Q_OK &&
           machine->overlay.operation_count == 0 && !machine->has_met_overdue &&
           !machine->meter.is_exceeded;
}

/* Whether no write command of the transaction has an effect. They run up to the first that has one:
 * until then each finds the state that it would find in the transaction. */
static bool commands_lack_effect(struct machine *machine,
                                 const struct request *exec,
                                 struct buf *reply)
{
    for (size_t i = 0; i < transaction_command_count(exec); i++) {
        const struct bytes encoded = transaction_command(exec, i);
        if (!op_writes(request_peek_op(encoded))) {
            continue;
        }
        struct request command;
        const int err = request_decode_inner(encoded, &command, machine->args + exec->arg_count,
                                             REQUEST_ARGS_MAX - exec->arg_count);
        Q_CHECK(err == Q_OK); /* The request is well formed. */
        if (!request_may_lack_effect(&command) || shows_effect(machine, &command) ||
            !runs_without_effect(machine, &command, reply)) {
            return false;
        }
    }
    return true;
}

/* Whether a watched key has changed, so that none of the transaction's commands would run. */
static bool fails_its_watch(struct machine *machine, const struct request *exec, struct buf *reply)
{
    struct request watches = *exec;
    watches.arg_count = 1 + 2 * (size_t)exec->a;
    return exec->a > 0 && runs_without_effect(machine, &watches, reply) &&
           buf_bytes(reply).data[0] == REPLY_NIL;
}

/* The cheap test, which runs none of a transaction's reads. */
static bool writes_lack_effect(struct machine *machine,
                               const struct request *write,
                               struct buf *reply)
{
    slice_begin(&machine->slice, &TEST_PLAN);
    const bool lacks_effect = write->op == OP_EXEC ? fails_its_watch(machine, write, reply) ||
                                                         commands_lack_effect(machine, write, reply)
                                                   : runs_without_effect(machine, write, reply);
    return !slice_end(&machine->slice) && lacks_effect;
}

/* Whether a write that has passed the cheap test must run once more: for its whole reply, or to
 * count its accesses or its conflict. */
static bool needs_full_run(const struct machine *machine, const struct request *write)
{
    return write->op == OP_EXEC || machine->accesses != NULL ||
           (write->flags & REQUEST_IF_VERSION) != 0;
}

bool machine_finds_no_effect(struct machine *machine,
                             const struct request *write,
                             hlc_time stamp,
                             const struct slice_plan *plan,
                             struct buf *reply)
{
    if (machine->overlay.operation_count > 0 || machine->meter.long_entry != NULL ||
        shows_effect(machine, write)) {
        return false;
    }
    const struct shard_meta meta = machine->meta;
    const hlc_time entry_hlc = machine->entry_hlc;
    const bool had_expiry = machine->overlay_has_expiry;
    struct notifications *notifications = machine->notifications;
    struct accesses *accesses = machine->accesses;
    const struct key_history *history = machine->history;
    /* If the write is logged, its entry counts its accesses and conflicts. */
    machine->accesses = NULL;
    machine->history = NULL;
    const bool is_admitted = machine_admits(machine, write, reply);
    machine->meta.shard_time = stamp;
    machine->entry_hlc = stamp;
    machine->entry_start = 0;
    machine->follows_version_3 = write->follows_version_3;
    machine->follows_version_4 = write->follows_version_4;
    machine->notifications = NULL;
    machine->has_met_overdue = false;
    machine->meter.is_exceeded = false;
    machine->is_applying = true;

    bool lacks_effect = is_admitted && writes_lack_effect(machine, write, reply);
    machine->accesses = accesses;
    machine->history = history;
    if (lacks_effect && plan != NULL && needs_full_run(machine, write)) {
        slice_begin(&machine->slice, plan);
        lacks_effect = runs_without_effect(machine, write, reply);
        lacks_effect = !slice_end(&machine->slice) && lacks_effect;
    }

    if (machine->overlay.operation_count > 0 || machine->overlay.bytes > 0) {
        overlay_clear(&machine->overlay);
    }
    machine->meta = meta;
    machine->entry_hlc = entry_hlc;
    machine->overlay_has_expiry = had_expiry;
    machine->notifications = notifications;
    machine->failure = Q_OK;
    machine->meter.is_exceeded = false;
    machine->is_applying = false;
    return lacks_effect;
}
