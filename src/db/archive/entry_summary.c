#include "db/archive/entry_summary.h"

#include "base/err.h"
#include "base/min_max.h"
#include "core/raft/log.h"
#include "db/cross_shard/shard_commands.h"
#include "db/machine/eviction.h"
#include "db/script/effects.h"
#include "db/transaction.h"
#include "db/types/key/flush.h"

static bool transaction_flushes(const struct request *exec)
{
    for (size_t i = 0; i < transaction_command_count(exec); i++) {
        if (request_peek_op(transaction_command(exec, i)) == flush_op()) {
            return true;
        }
    }
    return false;
}

static bool effects_flush(const struct request *effects)
{
    struct reader r = reader_of(effects->args[EFFECTS_WRITES]);
    (void)read_u64(&r); /* Skips the digest. */
    while (!r.failed && reader_left(&r) > 0) {
        if (request_peek_op(read_sized(&r)) == flush_op()) {
            return true;
        }
    }
    return false;
}

bool entry_is_flush(struct bytes payload, struct bytes *scratch)
{
    const enum op op = request_peek_op(payload);
    struct request request;
    const bool is_outcome = op == OP_DECIDE || op == OP_COMMIT;
    if ((!is_outcome && op != OP_EXEC && op != OP_EFFECTS && op != flush_op()) ||
        request_decode(payload, &request, scratch) != Q_OK) {
        return false;
    }
    if (is_outcome) {
        return request.args[1].size > 0 && (request.args[1].data[0] & WRITES_FLUSH) != 0;
    }
    return op == OP_EXEC ? transaction_flushes(&request)
                         : op != OP_EFFECTS || effects_flush(&request);
}

bool entry_is_locking(struct bytes payload, struct bytes *scratch)
{
    const enum op op = request_peek_op(payload);
    if (op == OP_DECIDE || op == OP_COMMIT) {
        struct request request;
        return request_decode(payload, &request, scratch) == Q_OK && request.args[1].size == 0;
    }
    return op != OP_LIMIT &&
           (op == OP_FORGET || (op_infos[op].flags & (COMMAND_LOCKS | COMMAND_UNLOCKS)) != 0);
}

bool entry_may_write(const struct raft_entry *entry, struct bytes *scratch)
{
    const enum op op = request_peek_op(entry->payload);
    return entry->kind == RAFT_ENTRY_COMMAND && op != OP_CHECKSUM && op != OP_TICK &&
           op != OP_CLOCK && op != OP_RESOLVE && !entry_is_locking(entry->payload, scratch);
}

static size_t count_sized(struct reader r)
{
    size_t count = 0;
    for (; !r.failed && reader_left(&r) > 0; count++) {
        (void)read_sized(&r);
    }
    return count;
}

static size_t effects_count(const struct request *effects)
{
    struct reader r = reader_of(effects->args[EFFECTS_WRITES]);
    (void)read_u64(&r); /* Skips the digest. */
    return count_sized(r);
}

size_t entry_step_count(struct bytes payload, struct bytes *scratch)
{
    struct request request;
    if (request_decode(payload, &request, scratch) != Q_OK) {
        return 1;
    }
    if (request.op == OP_EVICT) {
        return 1 + min_u64(eviction_victim_count(request.args[0]), EVICTION_VICTIMS_MAX);
    }
    struct attempt_id attempt;
    struct write_set set;
    if (request_has_commands(&request, &attempt) && write_set_read(request.args[1], &set)) {
        size_t commands = 0;
        for (struct reader r = reader_of(set.changes); reader_left(&r) > 0; commands++) {
            (void)command_list_next(&r);
        }
        return max_u64(commands, 1);
    }
    const size_t count = request.op == OP_EXEC      ? transaction_command_count(&request)
                         : request.op == OP_EFFECTS ? effects_count(&request)
                                                    : request.arg_count / 2;
    return count > 0 ? count : 1;
}

uint64_t entry_rewind_ms(struct bytes payload, struct bytes *scratch)
{
    struct request request;
    const bool rewinds = request_peek_op(payload) == OP_CLOCK &&
                         request_decode(payload, &request, scratch) == Q_OK && request.a > 0;
    return rewinds ? (uint64_t)request.a : 0;
}
