#include "node/context/identity.h"

#include "base/check.h"
#include "base/err.h"
#include "node/context/whole_file.h"

#define IDENTITY_VERSION 3 /* 1 and 2 were never released. */
#define BODY_SIZE_MAX                                                                              \
    (8 + 8 + 4 + 8 + 2 + CLUSTER_ADDRESS_SIZE_MAX + 1 + CLUSTER_GENESIS_ENCODED_MAX)

static const struct whole_file kind = {.path = IDENTITY_PATH,
                                       .path_new = IDENTITY_PATH_NEW,
                                       .magic = "QRTIDENT",
                                       .version = IDENTITY_VERSION,
                                       .body_max = BODY_SIZE_MAX};

static void write_body(struct writer *w, const struct identity *identity)
{
    const struct bytes address = cluster_address_bytes(&identity->address);
    write_u64(w, identity->nonce);
    write_u64(w, identity->incarnation);
    write_u32(w, identity->self);
    write_u64(w, identity->cluster_id);
    write_u16(w, (uint16_t)address.size);
    write_bytes(w, address);
    write_u8(w, identity->map.version > 0);
    if (identity->map.version > 0) {
        cluster_genesis_write(w, &identity->map);
    }
}

/* If there is a genesis (the cluster's founding record), it must list this directory's nonce under
 * this node's id. Addresses are not compared, because they may have changed. */
static bool is_consistent(const struct identity *identity)
{
    const struct cluster_genesis *map = &identity->map;
    if (identity->nonce == 0 || (identity->cluster_id == 0) != (identity->self == NODE_NONE)) {
        return false;
    }
    return map->version == 0 ||
           (map->cluster_id == identity->cluster_id && identity->self <= map->list.count &&
            map->nonces[identity->self - 1] == identity->nonce);
}

static int read_body(struct bytes body, struct identity *out_identity)
{
    struct identity identity;
    memset(&identity, 0, sizeof identity);
    struct reader r = reader_of(body);
    identity.nonce = read_u64(&r);
    identity.incarnation = read_u64(&r);
    identity.self = read_u32(&r);
    identity.cluster_id = read_u64(&r);
    const size_t size = read_u16(&r);
    const struct bytes address = read_bytes(&r, size);
    const uint8_t has_map = read_u8(&r);
    if (r.failed || has_map > 1 || cluster_address_set(&identity.address, address) != Q_OK) {
        return Q_ECORRUPT;
    }
    if (has_map == 1) {
        cluster_genesis_read(&r, &identity.map);
    }
    if (!reader_is_done(&r) || !is_consistent(&identity)) {
        return Q_ECORRUPT;
    }
    *out_identity = identity;
    return Q_OK;
}

int identity_load(struct files *files, struct identity *out_identity)
{
    struct buf body = {0};
    int result = whole_file_load(&kind, files, &body);
    if (result == Q_OK) {
        result = read_body(buf_bytes(&body), out_identity);
    }
    buf_deinit(&body);
    return result == Q_ESTALE ? Q_ECORRUPT : result;
}

int identity_store(struct files *files, const struct identity *identity)
{
    Q_CHECK(is_consistent(identity));
    uint8_t body[BODY_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    write_body(&w, identity);
    Q_CHECK(!w.failed);
    return whole_file_store(&kind, files, bytes_of(body, writer_size(&w)));
}
