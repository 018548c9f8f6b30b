/* Conditions on the version of a key, and replies that report the version.
 *
 * A client that reads a key and writes back must not overwrite what another client wrote in
 * between. So the version that it has read is compared here, where log entries are applied one
 * after the other. A check before the write is proposed would race just as the client's own would.
 */
#include "base/err.h"
#include "base/mark.h"
#include "db/machine/contention.h"
#include "db/machine/machine_private.h"

int key_read_version(struct machine *machine, struct bytes key, hlc_time *out_version)
{
    struct value value;
    const int err = value_read(machine, key, &value);
    if (err == Q_OK) {
        *out_version = value.hlc;
        value_release(machine, &value);
    }
    return err;
}

static int check_condition(struct machine *machine, const struct request *request, bool *out_holds)
{
    hlc_time version = 0;
    const int err = key_read_version(machine, request->args[0], &version);
    *out_holds = version_fits(version, request->b);
    Q_MARK_IF(MACHINE_VERSION_DIFFERS, err == Q_OK && !*out_holds);
    if (!*out_holds) {
        machine_note_conflict(machine, request->args[0]);
    }
    return err;
}

int condition_operate(struct machine *machine,
                      operation_fn operation,
                      const struct request *request,
                      struct buf *reply)
{
    const bool tells = (request->flags & REQUEST_SAY_VERSION) != 0;
    bool holds = true;
    int err = (request->flags & REQUEST_IF_VERSION) != 0 ? check_condition(machine, request, &holds)
                                                         : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    if (tells) {
        reply_array(reply, 2);
    }
    if (holds) {
        err = operation(machine, request, reply);
    } else {
        reply_nil(reply);
    }
    if (err == Q_OK && tells) {
        hlc_time version = 0;
        err = key_read_version(machine, request->args[0], &version);
        reply_integer(reply, (int64_t)version);
    }
    return err;
}
