#include "db/machine/no_effect.h"

#include "db/command.h"
#include "db/machine/machine_private.h"
#include "db/pubsub/logged_messages.h"
#include "db/transaction.h"

/* The steps (slice.h) that the test of a request's write commands may take: some 60 rows. A
 * request that changes something spends no more than this twice. */
#define TEST_STEPS 4096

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
    const uint32_t conditions = REQUEST_NX | REQUEST_XX | REQUEST_IFEQ | REQUEST_IF_VERSION;
    const bool is_of_kind = (write->flags & conditions) != 0 ||
                            op_has(op, COMMAND_FREES | COMMAND_ALLOWS_OOM) ||
                            (op >= OP_FIRST_COMMAND && has_condition_in_words(write));
    return op == OP_EXEC ||
           (is_of_kind && key_spec_has_keys(&op_infos[op].keys) && transaction_takes(op));
}

/* Whether the command takes something from its first key whenever that exists. One lookup then
 * tells that it has an effect. */
static bool takes_from_first_key(enum op op)
{
    return op == OP_LPOP || op == OP_RPOP || op == OP_SPOP || op == OP_DEL || op == OP_GETDEL ||
           op == command_rows[CMD_ZPOPMIN].op || op == command_rows[CMD_ZPOPMAX].op ||
           op == command_rows[CMD_LMOVE].op || op == command_rows[CMD_RPOPLPUSH].op ||
           (op_has(op, COMMAND_BLOCKING) && op_infos[op].keys.first == 1);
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

struct test {
    struct machine *machine;
    struct buf *reply;
};

static bool command_lacks_effect(void *context, const struct request *command)
{
    const struct test *test = context;
    hlc_time version = 0;
    if (!op_writes(command->op)) {
        return true;
    }
    if (!request_may_lack_effect(command) ||
        (takes_from_first_key(command->op) &&
         (key_read_version(test->machine, command->args[0], &version) != Q_OK || version != 0))) {
        return false;
    }
    return runs_without_effect(test->machine, command, test->reply);
}

/* Whether a watched key has changed, so that none of the transaction's commands would run. */
static bool fails_its_watch(struct machine *machine, const struct request *exec, struct buf *reply)
{
    struct request watches = *exec;
    watches.arg_count = 1 + 2 * (size_t)exec->a;
    return exec->a > 0 && runs_without_effect(machine, &watches, reply) &&
           buf_bytes(reply).data[0] == REPLY_NIL;
}

/* The cheap test. It runs only the write commands, up to the first that has an effect: until then
 * each of them finds the state that it would find in its transaction. */
static bool writes_lack_effect(struct machine *machine,
                               const struct request *write,
                               struct buf *reply)
{
    const size_t used = write->op == OP_EXEC ? write->arg_count : 0;
    struct test test = {machine, reply};
    slice_begin(&machine->slice, &TEST_PLAN);
    const bool lacks_effect =
        (write->op == OP_EXEC && fails_its_watch(machine, write, reply)) ||
        request_all_commands(write, machine->args + used, REQUEST_ARGS_MAX - used,
                             command_lacks_effect, &test);
    return !slice_end(&machine->slice) && lacks_effect;
}

bool machine_finds_no_effect(struct machine *machine,
                             const struct request *write,
                             hlc_time stamp,
                             const struct slice_plan *plan,
                             struct buf *reply)
{
    if (machine->overlay.operation_count > 0 || machine->meter.long_entry != NULL ||
        !machine_admits(machine, write, reply)) {
        return false;
    }
    const struct shard_meta meta = machine->meta;
    const hlc_time entry_hlc = machine->entry_hlc;
    const bool had_expiry = machine->overlay_has_expiry;
    struct notifications *notifications = machine->notifications;
    struct accesses *accesses = machine->accesses;
    machine->meta.shard_time = stamp;
    machine->entry_hlc = stamp;
    machine->entry_start = 0;
    machine->follows_version_3 = write->follows_version_3;
    machine->follows_version_4 = write->follows_version_4;
    machine->notifications = NULL;
    machine->accesses = NULL; /* If the write is logged, its entry counts them. */
    machine->has_met_overdue = false;
    machine->meter.is_exceeded = false;
    machine->is_applying = true;

    bool lacks_effect = writes_lack_effect(machine, write, reply);
    machine->accesses = accesses;
    if (lacks_effect && (write->op == OP_EXEC || accesses != NULL)) {
        slice_begin(&machine->slice, plan);
        lacks_effect = runs_without_effect(machine, write, reply) &&
                       !request_has_message_record(write, stamp, buf_bytes(reply));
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
