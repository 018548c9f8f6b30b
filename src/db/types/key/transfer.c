/* MOVE, which runs in the workspace of a transaction (db/cross_shard/workspace.h). Release 0.7.0
 * sends KEY_EXPORT and KEY_IMPORT instead: DUMP and RESTORE, extended by the version of the key. */
#include "db/types/key/transfer.h"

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

int key_check_values(struct machine *machine, struct bytes key, uint64_t limit, struct buf *reply)
{
    struct buf exported = {0};
    int err = machine_operate(
        machine, &(struct request){.op = OP_KEY_EXPORT, .args = &key, .arg_count = 1}, &exported);
    struct reader r = reader_of(buf_bytes(&exported));
    struct reply_item last = {.kind = REPLY_NIL};
    for (struct reply_item item; reply_read(&r, &item);) {
        last = item;
    }
    if (err == Q_OK && last.kind == REPLY_ERROR) {
        reply_write(reply, last);
    } else if (err == Q_OK && last.kind == REPLY_BULK) {
        const struct bytes args[] = {key, bytes_of_text("0"), last.bytes};
        err = key_check_payload(
            machine, &(struct request){.a = (int64_t)limit, .args = args, .arg_count = 3}, reply);
    }
    buf_deinit(&exported);
    return err;
}

/* The workspace has replaced the number of the database by its name for the key there. */
int key_move(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (machine->engine->trial == NULL) {
        reply_error(reply, "ERR", "MOVE is not allowed in a transaction, script or HTTP batch");
        return Q_OK;
    }
    struct request rename = *request;
    rename.flags = REQUEST_NX;
    struct buf renamed = {0};
    const int err = key_rename(machine, &rename, &renamed);
    reply_integer(reply, buf_size(&renamed) > 0 && buf_bytes(&renamed).data[0] == REPLY_STATUS);
    buf_deinit(&renamed);
    return err;
}
