#include "node/control/disaster/abandoned.h"

#include "base/err.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"

#include <stdio.h>

static const struct whole_file kind = {.path = ABANDONED_PATH,
                                       .path_new = ABANDONED_PATH ".new",
                                       .magic = "QRTABAND",
                                       .version = 1,
                                       .body_max = ABANDONED_TEXT_SIZE};

void abandoned_stop(struct node_context *ctx, const char *reason)
{
    const int err = whole_file_store(&kind, ctx->files, bytes_of_text(reason));
    if (err != Q_OK) {
        node_fail(ctx, Q_EGONE,
                  "%s. Do not start it again: the file " ABANDONED_PATH " could not be stored: %s",
                  reason, err_text(err));
        return;
    }
    node_fail(ctx, Q_EGONE, "%s", reason);
}

int abandoned_check(struct files *files, char *error, size_t error_size)
{
    struct buf reason = {0};
    int err = whole_file_load(&kind, files, &reason);
    if (err == Q_OK || err == Q_ECORRUPT) {
        /* A damaged marker still counts. */
        const struct bytes text = err == Q_OK
                                      ? buf_bytes(&reason)
                                      : bytes_of_text("this node was given up: its data directory "
                                                      "has the file " ABANDONED_PATH);
        (void)snprintf(error, error_size, "%.*s", (int)text.size, (const char *)text.data);
        err = Q_EGONE;
    } else if (err == Q_ENOTFOUND) {
        err = Q_OK;
    } else {
        (void)snprintf(error, error_size,
                       "the file " ABANDONED_PATH " of the data directory cannot be read: %s",
                       err_text(err));
    }
    buf_deinit(&reason);
    return err;
}

int abandoned_clear(struct files *files)
{
    return whole_file_remove(files, ABANDONED_PATH);
}
