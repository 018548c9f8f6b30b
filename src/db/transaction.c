#include "db/transaction.h"

#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"

/* An "absent since" version has the top bits 10, then the low 14 bits of the group, then the log
 * index. No real timestamp has the highest bit set. */
#define ABSENT_MARK       (UINT64_C(2) << 62)
#define ABSENT_INDEX_BITS 48

uint64_t version_absent_since(group_id group, uint64_t index)
{
    return ABSENT_MARK | (uint64_t)(group & 0x3fff) << ABSENT_INDEX_BITS | index;
}

bool version_is_absent_since(uint64_t version)
{
    return version >> 62 == ABSENT_MARK >> 62;
}

bool absent_since_read(uint64_t version, group_id group, uint64_t *out_index)
{
    *out_index = version & ((UINT64_C(1) << ABSENT_INDEX_BITS) - 1);
    return version == version_absent_since(group, *out_index);
}

bool transaction_takes(enum op op)
{
    const uint64_t flags = op_infos[op].flags;
    return key_spec_has_keys(&op_infos[op].keys) ? (flags & COMMAND_NO_MULTI) == 0
                                                 : (flags & COMMAND_IN_MULTI) != 0;
}

Q_NOINLINE bool transaction_fits(const struct request *exec)
{
    if (exec->arg_count < 1 || exec->a < 0 || (uint64_t)exec->a > (exec->arg_count - 1) / 2) {
        return false;
    }
    for (size_t i = 0; i < (size_t)exec->a; i++) {
        if (exec->args[2 + 2 * i].size != VERSION_SIZE) {
            return false;
        }
    }
    return true;
}

Q_NOINLINE bool transaction_is_sound(const struct request *exec,
                                     struct bytes *spare,
                                     size_t spare_count)
{
    const size_t count = transaction_command_count(exec);
    for (size_t i = 0; i < count; i++) {
        struct request command;
        if (request_decode_inner(transaction_command(exec, i), &command, spare, spare_count) !=
            Q_OK) {
            return false;
        }
    }
    return true;
}

struct watched transaction_watched(const struct request *exec, size_t i)
{
    Q_CHECK(exec->op == OP_EXEC && i < (size_t)exec->a);
    struct reader version = reader_of(exec->args[2 + 2 * i]);
    return (struct watched){.key = exec->args[1 + 2 * i], .version = read_u64(&version)};
}

bool request_watches_absent_keys(const struct request *request)
{
    for (size_t i = 0; request->op == OP_EXEC && i < (size_t)request->a; i++) {
        if (version_is_absent_since(transaction_watched(request, i).version)) {
            return true;
        }
    }
    return false;
}

size_t transaction_command_count(const struct request *exec)
{
    Q_CHECK(exec->op == OP_EXEC);
    return exec->arg_count - 1 - 2 * (size_t)exec->a;
}

struct bytes transaction_command(const struct request *exec, size_t i)
{
    Q_CHECK(i < transaction_command_count(exec));
    return exec->args[1 + 2 * (size_t)exec->a + i];
}

Q_NOINLINE bool request_all_commands(const struct request *request,
                                     struct bytes *spare,
                                     size_t spare_count,
                                     command_visit_fn holds,
                                     void *context)
{
    if (request->op != OP_EXEC) {
        return holds(context, request);
    }
    const size_t count = transaction_command_count(request);
    for (size_t i = 0; i < count; i++) {
        struct request command;
        const int err =
            request_decode_inner(transaction_command(request, i), &command, spare, spare_count);
        Q_CHECK(err == Q_OK); /* The request is well formed. */
        if (!holds(context, &command)) {
            return false;
        }
    }
    return true;
}

struct key_visit {
    key_visit_fn holds;
    void *context;
};

static bool visit_keys(void *context, const struct request *command)
{
    const struct key_visit *visit = context;
    return key_spec_each(&op_infos[command->op].keys, command->args, command->arg_count,
                         visit->holds, visit->context);
}

Q_NOINLINE bool request_all_keys(const struct request *request,
                                 struct bytes *spare,
                                 size_t spare_count,
                                 key_visit_fn holds,
                                 void *context)
{
    bool do_hold = true;
    if (request->op == OP_EXEC) {
        do_hold = holds(context, request->args[0]);
        for (size_t i = 0; i < (size_t)request->a && do_hold; i++) {
            do_hold = holds(context, transaction_watched(request, i).key);
        }
    }
    struct key_visit visit = {holds, context};
    return do_hold && request_all_commands(request, spare, spare_count, visit_keys, &visit);
}
