/* Applies a transaction (OP_EXEC): commands that run one after the other inside one log entry.
 *
 * Nothing comes between the commands, because entries are applied one at a time. A crash leaves all
 * of them or none, because an entry's effects are never divided between two batches of the engine.
 * A command that fails (WRONGTYPE ...) does not undo the others, as in Redis, unless
 * REQUEST_ALL_OR_NONE is set. A reply that is too large to be kept undoes the whole transaction.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "db/machine/contention.h"
#include "db/machine/machine_private.h"
#include "db/machine/prefetch.h"
#include "db/machine/transaction_work.h"
#include "db/machine/trial.h"
#include "db/transaction.h"
#include "db/types/stream/watch.h"
#include "db/types/work.h"

/* Finds the first watched key that has changed. Outputs its index (exec->a if none has changed) and
 * its version. */
static int find_changed(struct machine *machine,
                        const struct request *exec,
                        size_t *out_place,
                        hlc_time *out_version)
{
    bool holds = true;
    size_t place = 0;
    while (place < (size_t)exec->a && holds) {
        const struct watched watched = transaction_watched(exec, place);
        struct value value;
        const int err = value_read(machine, watched.key, &value);
        if (err != Q_OK) {
            return err;
        }
        *out_version = value.hlc;
        holds = value_fits_watch(&value, (int64_t)watched.version);
        value_release(machine, &value);
        place += holds ? 1 : 0;
    }
    if (!holds) {
        machine_note_conflict(machine, transaction_watched(exec, place).key);
    }
    *out_place = place;
    return Q_OK;
}

static bool is_all_or_none(const struct request *exec)
{
    return (exec->flags & REQUEST_ALL_OR_NONE) != 0;
}

static void reply_changed(const struct request *exec,
                          size_t place,
                          hlc_time version,
                          struct buf *reply)
{
    if (is_all_or_none(exec)) {
        reply_array(reply, 2);
        reply_integer(reply, (int64_t)place);
        reply_integer(reply, (int64_t)version);
    } else {
        reply_nil(reply);
    }
}

/* How far the commands got. */
struct progress {
    size_t done;         /* Commands run before the stop, or all of them. */
    const char *too_big; /* Message for the limit that was exceeded; NULL = none. */
    struct bytes blamed; /* The error reply that undoes all commands; points into the reply. */
};

/* Returns the command's reply at offset `at` if it is an error, also one that REQUEST_SAY_VERSION
 * has wrapped in an array; else empty. */
static struct bytes error_at(const struct buf *reply, size_t at)
{
    const struct bytes all = buf_bytes(reply);
    struct reader r = reader_of(bytes_of(all.data + at, all.size - at));
    const uint8_t *begin = r.at;
    struct reply_item item;
    bool is_read = reply_read(&r, &item);
    if (is_read && item.kind == REPLY_ARRAY) {
        begin = r.at;
        is_read = reply_read(&r, &item);
    }
    return is_read && item.kind == REPLY_ERROR ? bytes_of(begin, (size_t)(r.at - begin))
                                               : bytes_of(NULL, 0);
}

/* Prefetches the first keys of the next commands. Does nothing if only a few commands are left; the
 * stale `keys` then match no later command. */
static void prefetch_commands(const struct machine *machine,
                              const struct request *exec,
                              size_t first,
                              struct placed_key keys[PREFETCH_REQUESTS_MAX])
{
    if (first + PREFETCH_REQUESTS_MAX > transaction_command_count(exec)) {
        return;
    }
    for (size_t i = 0; i < PREFETCH_REQUESTS_MAX; i++) {
        keys[i] =
            (struct placed_key){.key = request_peek_key(transaction_command(exec, first + i))};
    }
    machine_prefetch(machine, keys, PREFETCH_REQUESTS_MAX);
}

/* Applies the commands until all are done or one stops them. */
static int run_commands(struct machine *machine,
                        const struct request *exec,
                        struct buf *reply,
                        struct progress *progress)
{
    const size_t before = buf_size(reply);
    const size_t count = transaction_command_count(exec);
    struct bytes *spare = machine->args + exec->arg_count;
    const size_t written = machine->overlay.bytes;
    const size_t first = machine->overlay.operation_count;
    const uint64_t steps = machine->work_steps;
    size_t pops = 0;
    struct placed_key keys[PREFETCH_REQUESTS_MAX] = {0};
    *progress = (struct progress){0};
    reply_array(reply, count);
    while (progress->done < count && progress->too_big == NULL) {
        const size_t at = progress->done % PREFETCH_REQUESTS_MAX;
        if (at == 0) {
            prefetch_commands(machine, exec, progress->done, keys);
        }
        struct request command;
        int err = request_decode_inner(transaction_command(exec, progress->done), &command, spare,
                                       REQUEST_ARGS_MAX - exec->arg_count);
        Q_CHECK(err == Q_OK); /* request_decode has validated it. */
        const size_t begin = buf_size(reply);
        const int64_t work = transaction_work(machine, reply, 0);
        err = machine_operate_placed(machine, &command, keys[at], reply);
        slowest_command_note(&machine->slowest, progress->done,
                             transaction_work(machine, reply, 0) - work);
        if (err != Q_OK) {
            if (!trial_looks_ahead(machine->engine, err)) {
                return err;
            }
            buf_chop_to(reply, begin);
            reply_integer(reply, 0); /* A placeholder reply, which also serves as a version. */
        }
        if (is_all_or_none(exec)) {
            progress->blamed = error_at(reply, begin);
        }
        if (progress->blamed.size > 0) {
            return Q_OK;
        }
        if (machine_has_trees(machine)) {
            overlay_recycle(&machine->overlay, first);
        }
        pops +=
            command.op == OP_SPOP && (!machine_has_trees(machine) || machine->meta.list_count > 0);
        if (buf_size(reply) - before > WRITE_REPLY_SIZE_MAX) {
            progress->too_big = "the replies of the transaction would exceed 32 MiB";
        } else if (machine->overlay.bytes - written > TRANSACTION_WRITES_MAX) {
            progress->too_big = "the transaction would write more than 128 MiB";
        } else if (machine->work_steps - steps > work_steps_max(machine)) {
            progress->too_big = "the transaction would go through too many elements";
        } else if (pops > TRANSACTION_POPS_MAX) {
            progress->too_big = "the transaction has more than 1000 SPOPs";
        }
        progress->done++;
    }
    return Q_OK;
}

/* Replaces all replies from offset `before` on by [index of the failed command, its error]. */
static void reply_blamed(const struct progress *progress, size_t before, struct buf *reply)
{
    struct buf error = {0};
    buf_append(&error, progress->blamed);
    buf_chop_to(reply, before);
    reply_array(reply, 2);
    reply_integer(reply, (int64_t)progress->done);
    buf_append(reply, buf_bytes(&error));
    buf_deinit(&error);
}

int exec_apply(struct machine *machine, const struct request *request, struct buf *reply)
{
    Q_CHECK(request->args == machine->args);
    machine->slowest = (struct slowest_command){0};
    size_t place = 0;
    hlc_time version = 0;
    int err = find_changed(machine, request, &place, &version);
    if (err != Q_OK) {
        return err;
    }
    if (place < (size_t)request->a) {
        Q_MARK(EXEC_WATCH_FAILED);
        reply_changed(request, place, version, reply);
        return Q_OK;
    }
    const struct shard_meta meta = machine->meta;
    const size_t operations = machine->overlay.operation_count;
    const size_t before = buf_size(reply);
    struct progress progress;
    if (is_all_or_none(request)) {
        reply_array(reply, 1);
    }
    err = run_commands(machine, request, reply, &progress);
    if (err != Q_OK || (progress.too_big == NULL && progress.blamed.size == 0)) {
        return err;
    }
    machine->meta = meta;
    overlay_rewind(&machine->overlay, operations);
    if (progress.blamed.size > 0) {
        reply_blamed(&progress, before, reply);
        return Q_OK;
    }
    buf_chop_to(reply, before);
    reply_error(reply, "TOOBIG", "%s; nothing was done", progress.too_big);
    return Q_OK;
}
