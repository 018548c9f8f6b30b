/* Reads and writes the file `removed`, which records that a node was removed (removal.h,
 * docs/formats/identity.md). */
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/map_codec.h"
#include "node/context/identity.h"
#include "node/context/whole_file.h"
#include "node/control/map/removal.h"
#include "node/links/join_message.h"

#define KEEPS_DATA    1U
#define AWAITS_INVITE 2U
#define REJOINS       4U
#define IS_REDUNDANT  8U
#define BODY_SIZE_MAX (18 + (size_t)REMOVAL_MEMBERS_MAX * WHO_SIZE_MAX)

static const struct whole_file kind = {.path = REMOVAL_PATH,
                                       .path_new = REMOVAL_PATH ".new",
                                       .magic = "QRTREMOV",
                                       .version = 1,
                                       .body_max = BODY_SIZE_MAX};

bool removal_decode(struct bytes body, struct removal *out_removal)
{
    struct reader r = reader_of(body);
    struct removal removal = {.cluster_id = read_u64(&r)};
    removal.nonce = read_u64(&r);
    const uint8_t flags = read_u8(&r);
    removal.keeps_data = (flags & KEEPS_DATA) != 0;
    removal.awaits_invite = (flags & AWAITS_INVITE) != 0;
    removal.rejoins = (flags & REJOINS) != 0;
    removal.is_redundant = (flags & IS_REDUNDANT) != 0;
    removal.member_count = read_u8(&r);
    if (flags > (KEEPS_DATA | AWAITS_INVITE | REJOINS | IS_REDUNDANT) ||
        removal.member_count > REMOVAL_MEMBERS_MAX) {
        return false;
    }
    for (size_t i = 0; i < removal.member_count; i++) {
        map_read_address(&r, &removal.members[i]);
    }
    if (!reader_is_done(&r) || removal.cluster_id == 0) {
        return false;
    }
    *out_removal = removal;
    return true;
}

int removal_load(struct files *files, struct removal *out_removal)
{
    struct buf body = {0};
    int err = whole_file_load(&kind, files, &body);
    if (err == Q_OK && !removal_decode(buf_bytes(&body), out_removal)) {
        err = Q_ECORRUPT;
    }
    buf_deinit(&body);
    return err;
}

int removal_store(struct files *files, const struct removal *removal)
{
    uint8_t body[BODY_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    write_u64(&w, removal->cluster_id);
    write_u64(&w, removal->nonce);
    write_u8(&w, (uint8_t)((removal->keeps_data ? KEEPS_DATA : 0) |
                           (removal->awaits_invite ? AWAITS_INVITE : 0) |
                           (removal->rejoins ? REJOINS : 0) |
                           (removal->is_redundant ? IS_REDUNDANT : 0)));
    write_u8(&w, removal->member_count);
    for (size_t i = 0; i < removal->member_count; i++) {
        map_write_address(&w, &removal->members[i]);
    }
    Q_CHECK(!w.failed);
    return whole_file_store(&kind, files, bytes_of(body, writer_size(&w)));
}

bool removal_names(const struct removal *removal, const struct identity *identity)
{
    return removal->nonce == identity->nonce &&
           (removal->cluster_id == identity->cluster_id || identity->cluster_id == 0);
}

bool removal_is_pending(struct files *files, struct removal *out_removal)
{
    struct identity identity;
    return removal_load(files, out_removal) == Q_OK && identity_load(files, &identity) == Q_OK &&
           removal_names(out_removal, &identity);
}
