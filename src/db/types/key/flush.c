#include "db/types/key/flush.h"

#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/parse.h"

enum op flush_op(void)
{
    return command_rows[CMD_FLUSHDB].op;
}

bool flush_takes_arguments(const struct bytes *args, size_t count)
{
    return count == 0 || (count == 1 && (bytes_equal_word(args[0], "ASYNC") ||
                                         bytes_equal_word(args[0], "SYNC")));
}

int flush_shard(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (!flush_takes_arguments(request->args, request->arg_count)) {
        (void)parse_syntax_error(reply);
        return Q_OK;
    }
    return machine_flush(machine, request, reply);
}
