#include "db/transaction.h"

#include "base/check.h"
#include "base/err.h"

#define ONE_KEY UINT8_MAX

/* Arguments from one key to the next; 0 = the operation names none. */
static const uint8_t strides[OP_LIMIT] = {
    [OP_DEL] = 1,
    [OP_EXISTS] = 1,
    [OP_MGET] = 1,
    [OP_RENAME] = 1,
    [OP_VERSIONS] = 1,
    [OP_OUTCOME] = 1,
    [OP_INSPECT] = 1,
    [OP_MSET] = 2,
    [OP_GET] = ONE_KEY,
    [OP_SET] = ONE_KEY,
    [OP_APPEND] = ONE_KEY,
    [OP_STRLEN] = ONE_KEY,
    [OP_GETRANGE] = ONE_KEY,
    [OP_INCRBY] = ONE_KEY,
    [OP_INCRBYFLOAT] = ONE_KEY,
    [OP_SETRANGE] = ONE_KEY,
    [OP_GETEX] = ONE_KEY,
    [OP_GETDEL] = ONE_KEY,
    [OP_DELETE_IF] = ONE_KEY,
    [OP_RPUSH] = ONE_KEY,
    [OP_LPUSH] = ONE_KEY,
    [OP_LRANGE] = ONE_KEY,
    [OP_LLEN] = ONE_KEY,
    [OP_LPOP] = ONE_KEY,
    [OP_RPOP] = ONE_KEY,
    [OP_LINDEX] = ONE_KEY,
    [OP_LSET] = ONE_KEY,
    [OP_LTRIM] = ONE_KEY,
    [OP_HSET] = ONE_KEY,
    [OP_HMGET] = ONE_KEY,
    [OP_HDEL] = ONE_KEY,
    [OP_HLEN] = ONE_KEY,
    [OP_HEXISTS] = ONE_KEY,
    [OP_HSTRLEN] = ONE_KEY,
    [OP_HGETALL] = ONE_KEY,
    [OP_HSCAN] = ONE_KEY,
    [OP_HINCRBY] = ONE_KEY,
    [OP_HINCRBYFLOAT] = ONE_KEY,
    [OP_SADD] = ONE_KEY,
    [OP_SREM] = ONE_KEY,
    [OP_SMEMBERS] = ONE_KEY,
    [OP_SISMEMBER] = ONE_KEY,
    [OP_SMISMEMBER] = ONE_KEY,
    [OP_SCARD] = ONE_KEY,
    [OP_SSCAN] = ONE_KEY,
    [OP_SPOP] = ONE_KEY,
    [OP_SRANDMEMBER] = ONE_KEY,
    [OP_TYPE] = ONE_KEY,
    [OP_TTL] = ONE_KEY,
    [OP_EXPIRE] = ONE_KEY,
    [OP_PERSIST] = ONE_KEY,
    [OP_MEMORY] = ONE_KEY,
};

bool transaction_takes(enum op op)
{
    return strides[op] != 0 && op != OP_VERSIONS && op != OP_OUTCOME && op != OP_INSPECT;
}

bool transaction_fits(const struct request *exec)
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

bool transaction_is_sound(const struct request *exec, struct bytes *spare, size_t spare_count)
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

static bool plain_keys(const struct request *request,
                       bool (*holds)(void *context, struct bytes key),
                       void *context)
{
    const size_t stride = strides[request->op];
    const size_t end = stride == ONE_KEY ? 1 : request->arg_count;
    bool do_hold = true;
    for (size_t i = 0; stride > 0 && i < end && do_hold; i += stride) {
        do_hold = holds(context, request->args[i]);
    }
    return do_hold;
}

bool request_all_keys(const struct request *request,
                      struct bytes *spare,
                      size_t spare_count,
                      bool (*holds)(void *context, struct bytes key),
                      void *context)
{
    if (request->op != OP_EXEC) {
        return plain_keys(request, holds, context);
    }
    bool do_hold = holds(context, request->args[0]);
    for (size_t i = 0; i < (size_t)request->a && do_hold; i++) {
        do_hold = holds(context, transaction_watched(request, i).key);
    }
    const size_t count = transaction_command_count(request);
    for (size_t i = 0; i < count && do_hold; i++) {
        struct request command;
        const int err =
            request_decode_inner(transaction_command(request, i), &command, spare, spare_count);
        Q_CHECK(err == Q_OK); /* request_decode has looked. */
        do_hold = plain_keys(&command, holds, context);
    }
    return do_hold;
}
