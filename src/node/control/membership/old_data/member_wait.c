#include "node/control/membership/old_data/member_wait.h"

#include "base/check.h"
#include "base/err.h"
#include "core/cluster/boot/hello.h"
#include "core/cluster/version.h"
#include "node/links/join_message.h"

bool absent_members_parse(struct bytes text, struct absent_members *out_absent)
{
    struct absent_members absent = {.is_all = bytes_equal(text, bytes_of_text("all"))};
    for (size_t from = 0, at = 0; !absent.is_all && text.size > 0 && at <= text.size; at++) {
        if (at < text.size && text.data[at] != ',') {
            continue;
        }
        int64_t id = 0;
        if (!bytes_to_int64(bytes_of(text.data + from, at - from), &id) || id <= 0 ||
            id >= LINK_NONMEMBER_FIRST || absent.named.count == CLUSTER_NODES_MAX) {
            return false;
        }
        (void)node_set_add(&absent.named, (node_id)id); /* A number may be repeated. */
        from = at + 1;
    }
    *out_absent = absent;
    return true;
}

void member_wait_announce(const struct member_wait *wait,
                          enum peer_message_type type,
                          struct buf *out)
{
    Q_CHECK(wait->data_version < CLUSTER_VERSION_MIN);
    const uint16_t stated = wait->data_version > CLUSTER_VERSION_1 ? wait->data_version : 0;
    const struct peer_header header = {.type = type,
                                       .from_incarnation = wait->identity.incarnation,
                                       .map_version = wait->map->version,
                                       .cluster_version =
                                           type == PEER_JOIN ? CLUSTER_VERSION_MAX : stated};
    const size_t size = PEER_HEADER_SIZE + JOIN_SIZE_MAX;
    struct writer w = writer_of(buf_reserve(out, size), size);
    peer_header_write(&w, &header);
    if (type == PEER_JOIN) {
        const struct cluster_node *self = cluster_map_node(wait->map, wait->identity.self);
        const struct join_request request = {.is_member = true,
                                             .node = {.nonce = self->nonce,
                                                      .first_cell = self->first_cell,
                                                      .zone = self->zone,
                                                      .peer = wait->address}};
        join_request_write(&w, &request);
    } else {
        write_u16(&w, CLUSTER_VERSION_MAX);
    }
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

/* An empty node founds with hellos, or asks to join. Its nonce or its header names its release. */
static void hear_empty_node(struct member_wait *wait,
                            uint64_t now_ms,
                            const struct peer_header *header,
                            struct reader *r)
{
    struct hello hello = {0};
    struct join_request request = {0};
    const struct cluster_address *address = NULL;
    if (header->type == PEER_HELLO && hello_read(read_bytes(r, reader_left(r)), &hello) == Q_OK &&
        cluster_nonce_version(hello.nonce) > CLUSTER_VERSION_MIN) {
        address = &hello.self;
    } else if (header->type == PEER_JOIN && header->cluster_version > CLUSTER_VERSION_MIN) {
        join_request_read(r, &request);
        address = r->failed ? NULL : &request.node.peer;
    }
    for (size_t i = 0; address != NULL && i < wait->map->node_count; i++) {
        if (cluster_address_compare(&wait->map->nodes[i].peer, address) == 0) {
            wait->members[i].new_until_ms = now_ms + MEMBER_WAIT_VALID_MS;
            wait->members[i].map_version = 0;
        }
    }
}

static void hear_member(struct awaited_member *member,
                        uint64_t now_ms,
                        const struct peer_header *header,
                        uint16_t supported)
{
    const uint64_t until_ms = now_ms + MEMBER_WAIT_VALID_MS;
    if (supported > CLUSTER_VERSION_MIN) {
        *member =
            (struct awaited_member){.new_until_ms = until_ms, .map_version = header->map_version};
    } else {
        *member = (struct awaited_member){.old_until_ms = until_ms};
    }
}

bool member_wait_receive(struct member_wait *wait,
                         uint64_t now_ms,
                         node_id from,
                         uint64_t cluster_id,
                         struct bytes message,
                         struct cluster_address *out_address)
{
    struct reader r = reader_of(message);
    struct peer_header header;
    peer_header_read(&r, &header);
    if (!r.failed && cluster_id == 0) {
        hear_empty_node(wait, now_ms, &header, &r);
    }
    if (r.failed || cluster_id != wait->map->cluster_id ||
        peer_message_is_unversioned(header.type)) {
        return false;
    }
    struct join_request request = {0};
    uint16_t supported = 0;
    if (header.type == PEER_JOIN) {
        join_request_read(&r, &request);
        supported = header.cluster_version;
    } else if (header.cluster_version >= CLUSTER_VERSION_MIN) {
        wait->is_upgraded = true;
        return false;
    } else if (header.type == PEER_VERSION) {
        supported = read_u16(&r);
    }
    const struct cluster_node *sender = cluster_map_node(wait->map, from);
    if (!r.failed && sender != NULL) {
        hear_member(&wait->members[sender - wait->map->nodes], now_ms, &header, supported);
    }
    if (r.failed || header.type != PEER_JOIN) {
        return false;
    }
    *out_address = request.node.peer;
    return true;
}

/* Returns why the member at `index` of the map holds up the opening, or NULL if it does not. */
static const char *find_obstacle(const struct member_wait *wait, size_t index, uint64_t now_ms)
{
    const struct cluster_node *node = &wait->map->nodes[index];
    const struct awaited_member *member = &wait->members[index];
    const bool has_no_directory =
        cluster_node_is_lost(node) || node->nonce == cluster_vacant_nonce(node->id);
    if (node->id == wait->identity.self || has_no_directory || wait->absent.is_all ||
        node_set_has(&wait->absent.named, node->id)) {
        return NULL;
    }
    if (now_ms < member->old_until_ms) {
        return "runs an older release";
    }
    if (now_ms >= member->new_until_ms) {
        return "has not answered";
    }
    return member->map_version > wait->map->version ? "has a newer map, and decides" : NULL;
}

bool member_wait_is_over(const struct member_wait *wait, uint64_t now_ms, struct buf *why)
{
    size_t count = 0;
    for (size_t i = 0; i < wait->map->node_count && !wait->is_upgraded; i++) {
        const char *obstacle = find_obstacle(wait, i, now_ms);
        if (obstacle != NULL) {
            buf_append_format(why, "%snode %u (%s) %s", count++ > 0 ? "; " : "",
                              wait->map->nodes[i].id, wait->map->nodes[i].peer.text, obstacle);
        }
    }
    return count == 0;
}
