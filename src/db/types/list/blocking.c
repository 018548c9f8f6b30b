/* BLPOP and BRPOP without the waiting, which the node does (db/blocking.h). */
#include "base/err.h"
#include "db/command.h"
#include "db/machine/machine_private.h"
#include "db/text/timeout.h"

int list_pop_first_ready(struct machine *machine, const struct request *request, struct buf *reply)
{
    const size_t key_count = request->arg_count - 1;
    uint64_t timeout_ms = 0;
    if (!parse_timeout(request->args[key_count], &timeout_ms, reply)) {
        return Q_OK;
    }
    const enum op op = request->op == command_rows[CMD_BLPOP].op ? OP_LPOP : OP_RPOP;
    const size_t start = buf_size(reply);
    struct buf element = {0};
    int err = Q_OK;
    for (size_t i = 0; i < key_count && err == Q_OK && buf_size(reply) == start; i++) {
        const struct request pop = {.op = op, .a = -1, .args = &request->args[i], .arg_count = 1};
        buf_clear(&element);
        err = machine_operate(machine, &pop, &element);
        if (err != Q_OK || buf_bytes(&element).data[0] == REPLY_NIL) {
            continue;
        }
        if (buf_bytes(&element).data[0] == REPLY_BULK) {
            reply_array(reply, 2);
            reply_bulk(reply, request->args[i]);
        }
        buf_append(reply, buf_bytes(&element));
    }
    if (err == Q_OK && buf_size(reply) == start) {
        reply_nil_array(reply);
    }
    buf_deinit(&element);
    return err;
}
