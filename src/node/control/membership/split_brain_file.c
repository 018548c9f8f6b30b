#include "node/control/membership/split_brain_file.h"

#include "base/check.h"
#include "base/err.h"
#include "node/context/whole_file.h"

#define BODY_SIZE_MAX (16 + FOREIGN_CLUSTERS_ENCODED_MAX)

static const struct whole_file kind = {.path = SPLIT_BRAIN_PATH,
                                       .path_new = SPLIT_BRAIN_PATH ".new",
                                       .magic = "QRTCLAIM",
                                       .version = 1,
                                       .body_max = BODY_SIZE_MAX};

int split_brain_file_load(struct files *files,
                          uint64_t cluster_id,
                          uint64_t *out_founded_ms,
                          struct foreign_clusters *out_foreign)
{
    struct buf body = {0};
    int err = whole_file_load(&kind, files, &body);
    if (err == Q_OK) {
        struct reader r = reader_of(buf_bytes(&body));
        const uint64_t owner = read_u64(&r);
        const uint64_t founded_ms = read_u64(&r);
        struct foreign_clusters foreign;
        foreign_clusters_read(&r, &foreign);
        if (!reader_is_done(&r)) {
            err = Q_ECORRUPT;
        } else if (owner != cluster_id) {
            err = Q_ENOTFOUND;
        } else {
            *out_founded_ms = founded_ms;
            *out_foreign = foreign;
        }
    }
    buf_deinit(&body);
    return err;
}

int split_brain_file_store(struct files *files,
                           uint64_t cluster_id,
                           uint64_t founded_ms,
                           const struct foreign_clusters *foreign)
{
    uint8_t body[BODY_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    write_u64(&w, cluster_id);
    write_u64(&w, founded_ms);
    foreign_clusters_write(&w, foreign);
    Q_CHECK(!w.failed);
    return whole_file_store(&kind, files, bytes_of(body, writer_size(&w)));
}
