#include "node/control/membership/boot/founding_file.h"

#include "base/check.h"
#include "base/err.h"
#include "node/context/whole_file.h"

#define BODY_SIZE_MAX (8 + 8 + FOUNDING_VOTE_ENCODED_MAX)

static const struct whole_file kind = {.path = FOUNDING_PATH,
                                       .path_new = FOUNDING_PATH ".new",
                                       .magic = "QRTFOUND",
                                       .version = 1,
                                       .body_max = BODY_SIZE_MAX};

static const struct whole_file known_kind = {.path = KNOWN_CLUSTER_PATH,
                                             .path_new = KNOWN_CLUSTER_PATH ".new",
                                             .magic = "QRTKNOWN",
                                             .version = 1,
                                             .body_max = 8 + KNOWN_CLUSTER_ENCODED_MAX};

static const struct whole_file members_kind = {.path = KNOWN_MEMBERS_PATH,
                                               .path_new = KNOWN_MEMBERS_PATH ".new",
                                               .magic = "QRTMEMBS",
                                               .version = 1,
                                               .body_max = KNOWN_MEMBERS_ENCODED_MAX};

static int read_body(struct bytes body,
                     uint64_t nonce,
                     const struct cluster_list *list,
                     struct founding_vote *out_vote)
{
    struct founding_vote vote;
    struct reader r = reader_of(body);
    const bool is_ours = read_u64(&r) == nonce && read_u64(&r) == cluster_list_hash(list);
    if (!is_ours) {
        return r.failed ? Q_ECORRUPT : Q_EINVAL;
    }
    founding_vote_read(&r, list->count, &vote);
    if (!reader_is_done(&r)) {
        return Q_ECORRUPT;
    }
    *out_vote = vote;
    return Q_OK;
}

int founding_file_load(struct files *files,
                       uint64_t nonce,
                       const struct cluster_list *list,
                       struct founding_vote *out_vote)
{
    struct buf body = {0};
    int result = whole_file_load(&kind, files, &body);
    if (result == Q_OK) {
        result = read_body(buf_bytes(&body), nonce, list, out_vote);
    } else if (result == Q_ENOTFOUND) {
        *out_vote = (struct founding_vote){0};
        result = Q_OK;
    }
    buf_deinit(&body);
    return result;
}

int founding_file_store(struct files *files,
                        uint64_t nonce,
                        const struct cluster_list *list,
                        const struct founding_vote *vote)
{
    uint8_t body[BODY_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    write_u64(&w, nonce);
    write_u64(&w, cluster_list_hash(list));
    founding_vote_write(&w, vote, list->count);
    Q_CHECK(!w.failed);
    return whole_file_store(&kind, files, bytes_of(body, writer_size(&w)));
}

static int read_known(struct bytes body,
                      const struct cluster_list *list,
                      struct known_cluster *out_cluster)
{
    struct known_cluster cluster;
    struct reader r = reader_of(body);
    const uint64_t list_hash = read_u64(&r);
    known_cluster_read(&r, &cluster);
    if (!reader_is_done(&r)) {
        return Q_ECORRUPT;
    }
    const bool applies =
        list_hash == cluster_list_hash(list) ||
        cluster_list_find(list, cluster_address_bytes(&cluster.member)) != NODE_NONE;
    *out_cluster = applies ? cluster : (struct known_cluster){0};
    return Q_OK;
}

int founding_file_load_known(struct files *files,
                             const struct cluster_list *list,
                             struct known_cluster *out_cluster)
{
    struct buf body = {0};
    int result = whole_file_load(&known_kind, files, &body);
    if (result == Q_OK) {
        result = read_known(buf_bytes(&body), list, out_cluster);
    } else if (result == Q_ENOTFOUND) {
        *out_cluster = (struct known_cluster){0};
        result = Q_OK;
    }
    buf_deinit(&body);
    return result;
}

int founding_file_store_known(struct files *files,
                              const struct cluster_list *list,
                              const struct known_cluster *cluster)
{
    uint8_t body[8 + KNOWN_CLUSTER_ENCODED_MAX];
    struct writer w = writer_of(body, sizeof body);
    write_u64(&w, cluster_list_hash(list));
    known_cluster_write(&w, cluster);
    Q_CHECK(!w.failed);
    return whole_file_store(&known_kind, files, bytes_of(body, writer_size(&w)));
}

int founding_file_load_members(struct files *files, struct known_members *out_known)
{
    struct buf body = {0};
    int result = whole_file_load(&members_kind, files, &body);
    if (result == Q_OK) {
        struct reader r = reader_of(buf_bytes(&body));
        known_members_read(&r, out_known);
        result = reader_is_done(&r) ? Q_OK : Q_ECORRUPT;
    }
    buf_deinit(&body);
    return result == Q_ENOTFOUND ? Q_OK : result;
}

int founding_file_store_members(struct files *files, const struct known_members *known)
{
    uint8_t body[KNOWN_MEMBERS_ENCODED_MAX];
    struct writer w = writer_of(body, sizeof body);
    known_members_write(&w, known);
    Q_CHECK(!w.failed);
    return whole_file_store(&members_kind, files, bytes_of(body, writer_size(&w)));
}

static void remove_file(struct files *files, const char *path)
{
    (void)files->remove(files->context, path); /* Usually there is no such file. */
}

void founding_file_remove_known(struct files *files)
{
    remove_file(files, KNOWN_CLUSTER_PATH);
}

void founding_file_remove_all(struct files *files)
{
    remove_file(files, FOUNDING_PATH);
    remove_file(files, KNOWN_CLUSTER_PATH);
    remove_file(files, KNOWN_MEMBERS_PATH);
}
