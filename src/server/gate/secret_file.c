#include "server/gate/secret_file.h"

#include "base/err.h"
#include "node/context/whole_file.h"

_Static_assert(sizeof(struct cluster_secret) == 65, "the struct is stored as it is");

static const struct whole_file KIND = {.path = SECRET_PATH,
                                       .path_new = SECRET_PATH ".new",
                                       .magic = "QRTSECRT",
                                       .version = 1,
                                       .body_max = sizeof(struct cluster_secret)};

int secret_file_load(struct files *files, struct cluster_secret *out_secret)
{
    struct buf body = {0};
    struct whole_file kind = KIND;
    int err = whole_file_load(&kind, files, &body);
    const bool is_old = err == Q_ENOTFOUND;
    if (is_old) {
        kind.path = SECRET_OLD_PATH;
        err = whole_file_load(&kind, files, &body);
    }
    if (err == Q_OK && buf_size(&body) != sizeof *out_secret) {
        err = Q_ECORRUPT;
    }
    if (err == Q_OK) {
        memcpy(out_secret, buf_bytes(&body).data, sizeof *out_secret);
    }
    buf_deinit(&body);
    if (err == Q_OK && is_old) {
        *out_secret = (struct cluster_secret){.former = out_secret->key};
        return Q_EAGAIN;
    }
    return err;
}

int secret_file_store(struct files *files, const struct cluster_secret *secret)
{
    const int err = whole_file_store(&KIND, files, bytes_of(secret, sizeof *secret));
    return err == Q_OK ? whole_file_remove(files, SECRET_OLD_PATH) : err;
}
