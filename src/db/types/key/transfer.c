/* The two halves of MOVE, and of COPY to another database (front/resp/commands/transfer.h): DUMP
 * and RESTORE, extended by the version of the key. */
#include "base/err.h"
#include "db/machine/machine_private.h"

int key_export(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct request expiry = {
        .op = OP_TTL, .flags = REQUEST_ABSOLUTE, .a = 1, .args = request->args, .arg_count = 1};
    hlc_time version = 0;
    int err = key_read_version(machine, request->args[0], &version);
    reply_array(reply, 3);
    reply_integer(reply, (int64_t)version);
    err = err == Q_OK ? key_ttl(machine, &expiry, reply) : err;
    return err == Q_OK ? key_dump(machine, request, reply) : err;
}

int key_import(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct buf restored = {0};
    int err = key_restore(machine, request, &restored);
    if (reply_error_text(buf_bytes(&restored)).size > 0) {
        buf_append(reply, buf_bytes(&restored));
    } else if (err == Q_OK) {
        hlc_time version = 0;
        err = key_read_version(machine, request->args[0], &version);
        reply_array(reply, 1);
        reply_integer(reply, (int64_t)version);
    }
    buf_deinit(&restored);
    return err;
}

/* A RESP connection serves MOVE itself, with the operations above. */
int key_move(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)machine;
    (void)request;
    reply_error(reply, "ERR", "MOVE is not allowed in a transaction, script or HTTP batch");
    return Q_OK;
}
