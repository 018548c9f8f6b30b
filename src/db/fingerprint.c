#include "db/fingerprint.h"

#include "base/err.h"
#include "base/hash.h"
#include "db/transaction.h"

struct sum {
    uint64_t seed;
    uint64_t total;
    bool is_ordered;
};

static bool add_key(void *context, struct bytes key)
{
    struct sum *sum = context;
    sum->total += hash_bytes_seeded(key, sum->seed);
    sum->seed += sum->is_ordered ? 1024 : 0;
    return true;
}

/* Hashes a command's operation and keys. The order of keys is ignored for commands that split over
 * shards (DEL, MSET). SET with GET hashes differently from SET, because its reply has another
 * type. */
static uint64_t of_command(const struct request *request)
{
    const bool returns_old = (request->flags & REQUEST_RETURN_OLD) != 0;
    struct sum sum = {.seed = (uint64_t)request->op + (returns_old ? 256 : 0),
                      .is_ordered = (op_infos[request->op].flags & COMMAND_SPLITS) == 0};
    (void)request_all_keys(request, NULL, 0, add_key, &sum); /* add_key never fails. */
    return sum.total;
}

/* Hashes a transaction's commands in order. Watched keys are left out, because a retry may omit
 * them. */
static uint64_t of_transaction(const struct request *exec, struct bytes *args)
{
    uint64_t hash = OP_EXEC + ((exec->flags & REQUEST_ALL_OR_NONE) != 0 ? 256 : 0);
    for (size_t i = 0; i < transaction_command_count(exec); i++) {
        struct request command;
        if (request_decode_inner(transaction_command(exec, i), &command, args, REQUEST_ARGS_MAX) ==
            Q_OK) {
            uint8_t encoded[8];
            struct writer w = writer_of(encoded, sizeof encoded);
            write_u64(&w, of_command(&command));
            hash = hash_bytes_seeded(bytes_of(encoded, sizeof encoded), hash);
        }
    }
    return hash;
}

uint64_t request_fingerprint(const struct request *request, struct bytes *args)
{
    const uint64_t hash =
        request->op == OP_EXEC ? of_transaction(request, args) : of_command(request);
    return hash != 0 ? hash : 1;
}
