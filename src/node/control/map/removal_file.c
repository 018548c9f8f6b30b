/* Reads and writes the files `removed` and `map.next`, which record that a node or some of its
 * replicas were removed (removal.h, docs/formats/identity.md). */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/map_buf.h"
#include "node/context/identity.h"
#include "node/context/view.h"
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

static const struct whole_file next_map_kind = {.path = NEXT_MAP_PATH,
                                                .path_new = VIEW_PATH_NEW,
                                                .magic = "QRTNXMAP",
                                                .version = 1,
                                                .body_max = CLUSTER_MAP_ENCODED_MAX};

/* An earlier release or `quorate recover` may have stored another map since `next` was written. */
static int store_if_newer(struct files *files, const struct cluster_map *next)
{
    struct view view;
    view_init(&view);
    int err = view_load(&view, files);
    const bool is_same_cluster = view.map->version == 0 || view.map->cluster_id == next->cluster_id;
    if (err == Q_OK && is_same_cluster && next->version > view.map->version) {
        view_replace(&view, next);
        err = view_store(&view, files);
    }
    view_deinit(&view);
    return err;
}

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
        join_address_read(&r, &removal.members[i]);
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
        join_who_write(&w, &removal->members[i]);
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

int removal_store_next_map(struct files *files, const struct cluster_map *map)
{
    struct buf body = {0};
    map_append(&body, map, 0);
    const int err = whole_file_store(&next_map_kind, files, buf_bytes(&body));
    buf_deinit(&body);
    return err;
}

int removal_find_next_map(struct files *files)
{
    struct buf body = {0};
    const int err = whole_file_load(&next_map_kind, files, &body);
    buf_deinit(&body);
    return err == Q_ECORRUPT ? Q_OK : err; /* Even a damaged file asks for the copy. */
}

int removal_mark_copy(struct files *copy)
{
    struct identity identity;
    int err = identity_load(copy, &identity);
    err = err == Q_OK ? whole_file_remove(copy, NEXT_MAP_PATH) : err;
    if (err != Q_OK) {
        return err;
    }
    const struct removal removal = {
        .cluster_id = identity.cluster_id, .nonce = identity.nonce, .keeps_data = true};
    return removal_store(copy, &removal);
}

int removal_take_next_map(struct files *files)
{
    struct buf body = {0};
    struct cluster_map *next = map_new();
    int err = Q_OK;
    /* Without a readable file, the node gets the map from its peers again. */
    if (whole_file_load(&next_map_kind, files, &body) == Q_OK &&
        map_merge(next, buf_bytes(&body)) == Q_OK) {
        err = store_if_newer(files, next);
    }
    heap_free(next);
    buf_deinit(&body);
    return err == Q_OK ? whole_file_remove(files, NEXT_MAP_PATH) : err;
}
