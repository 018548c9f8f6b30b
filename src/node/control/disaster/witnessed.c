#include "node/control/disaster/witnessed.h"

#include "base/err.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/control/state.h"
#include "node/raft/rollback_driver.h"

/* One write covers the peers that are heard within this time. */
#define STORE_AFTER_MS 100
#define RETRY_AFTER_MS 10000
/* The cluster id, and a record for each peer and each replica's peer. */
#define WITNESSED_SIZE_MAX ((size_t)16 * 1024 * 1024)

static const struct whole_file witnessed_kind = {.path = WITNESSED_PATH,
                                                 .path_new = WITNESSED_PATH ".new",
                                                 .magic = "QRTWITNS",
                                                 .version = 1,
                                                 .body_max = WITNESSED_SIZE_MAX};

int witnessed_store(struct control *control)
{
    struct buf body = {0};
    buf_append_uint(&body, node_cluster_id(control->ctx), 8);
    rollback_driver_save(control->groups, &body);
    const int err = whole_file_store(&witnessed_kind, control->ctx->files, buf_bytes(&body));
    buf_deinit(&body);
    return err;
}

static void store_or_retry(struct control *control)
{
    const int err = witnessed_store(control);
    control->witnessed_due_ms = err == Q_ENOSPC ? control->ctx->now_ms + RETRY_AFTER_MS : 0;
    if (err != Q_OK && err != Q_ENOSPC) {
        node_fail(control->ctx, err, "storing the file " WITNESSED_PATH " failed");
    }
}

void witnessed_load(struct control *control)
{
    struct buf body = {0};
    const int err = whole_file_load(&witnessed_kind, control->ctx->files, &body);
    struct reader r = reader_of(buf_bytes(&body));
    if (err != Q_OK && err != Q_ENOTFOUND) {
        log_event(LOG_WARN, "recovered_unreadable", "file=%s reason=\"%s\"", WITNESSED_PATH,
                  err_text(err));
    }
    const bool is_ours = err == Q_OK && read_u64(&r) == node_cluster_id(control->ctx);
    if ((is_ours || control->ctx->view.map->root.spans_zones) && !control->ctx->options.is_in_jar) {
        r = is_ours ? r : reader_of((struct bytes){0});
        rollback_driver_restore(control->groups, &r);
        store_or_retry(control);
    }
    buf_deinit(&body);
}

void witnessed_note_start(struct control *control)
{
    if (control->witnessed_due_ms == 0) {
        control->witnessed_due_ms = control->ctx->now_ms + STORE_AFTER_MS;
    }
}

void witnessed_tick(struct control *control)
{
    if (control->ctx->now_ms >= witnessed_deadline(control)) {
        store_or_retry(control);
    }
}

uint64_t witnessed_deadline(const struct control *control)
{
    const bool is_due = control->witnessed_due_ms != 0 && control->ctx->view.map->root.spans_zones;
    return is_due ? control->witnessed_due_ms : UINT64_MAX;
}
