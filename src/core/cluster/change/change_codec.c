/* Encodes and decodes the commands that change the cluster map (docs/formats/cluster-map.md). */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/map_codec.h"
#include "core/cluster/slot.h"

#define COMMAND_FORMAT 3
/* State bytes of a STATE command for a removing node with is_given_up or is_removed_by_client. */
#define STATE_GIVEN_UP  (CLUSTER_NODE_LEFT + 1)
#define STATE_BY_CLIENT (CLUSTER_NODE_LEFT + 2)

bool cluster_command_add_split(struct writer *w, struct bytes key)
{
    if (key.size == 0 || key.size > CLUSTER_SPLIT_SIZE_MAX) {
        return false;
    }
    write_u8(w, (uint8_t)key.size);
    write_bytes(w, key);
    return !w->failed;
}

void cluster_command_add_seats(struct writer *w, const struct cluster_members *members)
{
    map_write_members(w, members);
}

void cluster_command_add_guests(struct writer *w, const struct cluster_members *guests)
{
    if (guests->count > 0) {
        write_u8(w, CLUSTER_COMMAND_SEATS_GUESTS);
        map_write_members(w, guests);
    }
}

void cluster_command_add_master(struct writer *w, group_id group, node_id master)
{
    write_u32(w, group);
    write_u32(w, master);
}

static void write_create(struct writer *w, const struct cluster_command *command)
{
    map_write_keyspace(w, &command->keyspace);
    write_sized(w, command->splits);
    write_u8(w, command->dead_count);
    for (size_t i = 0; i < command->dead_count; i++) {
        write_u32(w, command->dead[i]);
    }
    if (command->keyspace.replication == CLUSTER_RF_GIVEN) {
        write_sized(w, command->seats);
    }
}

static void write_shard(struct writer *w, const struct cluster_command *command)
{
    write_u32(w, command->group);
    write_u64(w, command->epoch);
    map_write_members(w, &command->members);
    if (command->has_marked) {
        map_write_members(w, &command->marked);
    }
}

static void write_swap(struct writer *w, const struct cluster_command *command)
{
    write_u32(w, command->keyspace.id);
    write_u32(w, command->partner);
    write_u16(w, command->keyspace.number);
}

static void write_import(struct writer *w, const struct cluster_command *command)
{
    write_u32(w, command->keyspace.id);
    import_record_write(w, &command->keyspace.import);
}

static void write_finalize(struct writer *w, const struct cluster_command *command)
{
    write_u16(w, command->cluster_version);
    for (size_t i = 0; i < command->kept.count; i++) {
        write_u32(w, command->kept.ids[i]);
    }
}

static uint8_t state_byte(const struct cluster_node *node)
{
    if (node->state != CLUSTER_NODE_REMOVING) {
        return (uint8_t)node->state;
    }
    if (node->is_given_up) {
        return STATE_GIVEN_UP;
    }
    return node->is_removed_by_client ? STATE_BY_CLIENT : CLUSTER_NODE_REMOVING;
}

void cluster_command_write(struct writer *w, const struct cluster_command *command)
{
    write_u8(w, COMMAND_FORMAT);
    write_u8(w, (uint8_t)command->kind);
    write_u64(w, command->made_for);
    switch (command->kind) {
    case CLUSTER_COMMAND_JOIN:
    case CLUSTER_COMMAND_UPDATE:
    case CLUSTER_COMMAND_DISPLACE:
    case CLUSTER_COMMAND_REPLACE:
        write_u32(w, command->old);
        write_u32(w, command->node.id);
        write_u64(w, command->node.nonce);
        map_write_places(w, &command->node);
        break;
    case CLUSTER_COMMAND_STATE:
        write_u32(w, command->node.id);
        write_u8(w, state_byte(&command->node));
        break;
    case CLUSTER_COMMAND_RESHARD:
    case CLUSTER_COMMAND_CREATE: write_create(w, command); break;
    case CLUSTER_COMMAND_ALTER: map_write_keyspace(w, &command->keyspace); break;
    case CLUSTER_COMMAND_DROP:
        write_u32(w, command->keyspace.id);
        write_u64(w, command->key_count);
        write_u8(w, command->is_forced ? 1 : 0);
        break;
    case CLUSTER_COMMAND_TARGET:
    case CLUSTER_COMMAND_PLACED: write_shard(w, command); break;
    case CLUSTER_COMMAND_AWAIT:
        write_u64(w, command->node.nonce);
        write_u64(w, command->time);
        break;
    case CLUSTER_COMMAND_PASSED:
        write_u32(w, command->group);
        write_u64(w, command->epoch);
        write_u16(w, command->passed);
        break;
    case CLUSTER_COMMAND_FILLED:
        write_u32(w, command->group);
        write_u64(w, command->epoch);
        write_u32(w, command->filler);
        write_u64(w, command->sealed);
        write_u64(w, command->time);
        break;
    case CLUSTER_COMMAND_RELEASE: break;
    case CLUSTER_COMMAND_HOLD:
    case CLUSTER_COMMAND_SWAP: write_swap(w, command); break;
    case CLUSTER_COMMAND_IMPORT: write_import(w, command); break;
    case CLUSTER_COMMAND_UNSEAL: write_u32(w, command->keyspace.id); break;
    case CLUSTER_COMMAND_USE:
        write_u32(w, command->keyspace.id);
        write_u8(w, command->keyspace.has_cross_slot ? 2 : 1);
        break;
    case CLUSTER_COMMAND_PIN_LEADER:
        write_u32(w, command->group);
        write_u32(w, command->node.id);
        break;
    case CLUSTER_COMMAND_EVICT_LEADERS:
        write_u32(w, command->node.id);
        write_u8(w, command->node.evicts_leaders ? 2 : 1);
        break;
    case CLUSTER_COMMAND_MASTERS: write_sized(w, command->masters); break;
    case CLUSTER_COMMAND_SET_USER: cluster_user_write(w, &command->user); break;
    case CLUSTER_COMMAND_DELETE_USER: cluster_user_write_name(w, &command->user); break;
    case CLUSTER_COMMAND_FINALIZE: write_finalize(w, command); break;
    }
}

static void read_node(struct reader *r, struct cluster_command *out_command)
{
    const bool is_update = out_command->kind == CLUSTER_COMMAND_UPDATE;
    const bool is_replace = out_command->kind == CLUSTER_COMMAND_REPLACE ||
                            out_command->kind == CLUSTER_COMMAND_DISPLACE;
    out_command->old = read_u32(r);
    out_command->node.id = read_u32(r);
    out_command->node.nonce = read_u64(r);
    map_read_places(r, &out_command->node);
    if ((out_command->old != NODE_NONE) != is_replace ||
        (out_command->node.id != NODE_NONE) != is_update || out_command->node.nonce == 0) {
        r->failed = true;
    }
    /* Listener names must be non-empty and unique. */
    for (size_t i = 0; i < out_command->node.listener_count && !r->failed; i++) {
        const struct cluster_listener *listener = &out_command->node.listeners[i];
        const struct bytes name = cluster_name_bytes(&listener->name);
        if (name.size == 0 || cluster_node_listener(&out_command->node, name) != listener) {
            r->failed = true;
        }
    }
}

static void read_state(struct reader *r, struct cluster_node *out_node)
{
    out_node->id = read_u32(r);
    const int state = map_read_choice(r, STATE_BY_CLIENT);
    out_node->is_given_up = state == STATE_GIVEN_UP;
    out_node->is_removed_by_client = state == STATE_BY_CLIENT;
    out_node->state =
        state > CLUSTER_NODE_LEFT ? CLUSTER_NODE_REMOVING : (enum cluster_node_state)state;
}

static void read_create(struct reader *r, struct cluster_command *out_command)
{
    map_read_keyspace(r, &out_command->keyspace);
    out_command->splits = read_sized(r);
    const uint8_t count = read_u8(r);
    if (count > CLUSTER_NODES_MAX) {
        r->failed = true;
    }
    for (size_t i = 0; i < count && !r->failed; i++) {
        out_command->dead[i] = read_u32(r);
        out_command->dead_count++;
    }
    if (out_command->keyspace.replication == CLUSTER_RF_GIVEN) {
        out_command->seats = read_sized(r);
    }
}

static void read_drop(struct reader *r, struct cluster_command *out_command)
{
    out_command->keyspace.id = read_u32(r);
    out_command->key_count = read_u64(r);
    const uint8_t forced = read_u8(r);
    out_command->is_forced = forced == 1;
    if (forced > 1) {
        r->failed = true;
    }
}

static void read_swap(struct reader *r, struct cluster_command *out_command)
{
    out_command->keyspace.id = read_u32(r);
    out_command->partner = read_u32(r);
    out_command->keyspace.number = read_u16(r);
}

static void read_shard(struct reader *r, struct cluster_command *out_command)
{
    const struct cluster_members *members = &out_command->members;
    out_command->group = read_u32(r);
    out_command->epoch = read_u64(r);
    map_read_members(r, &out_command->members);
    if (members->count == 0) {
        r->failed = true;
    }
    out_command->has_marked = reader_left(r) > 0;
    if (out_command->has_marked) {
        map_read_members(r, &out_command->marked);
    }
    for (size_t i = 0; i < members->count; i++) {
        for (size_t j = 0; j < i; j++) {
            r->failed = r->failed || members->nodes[i] == members->nodes[j];
        }
    }
}

/* The list must have at least one shard, in ascending order, and not group 0. */
static void read_masters(struct reader *r, struct cluster_command *out_command)
{
    out_command->masters = read_sized(r);
    struct reader list = reader_of(out_command->masters);
    group_id last = CLUSTER_GROUP_ROOT;
    do {
        const group_id group = read_u32(&list);
        (void)read_u32(&list); /* Any node id is well formed. */
        list.failed = list.failed || group <= last;
        last = group;
    } while (!list.failed && reader_left(&list) > 0);
    r->failed = r->failed || list.failed || out_command->masters.size > CLUSTER_COMMAND_MASTERS_MAX;
}

static void read_finalize(struct reader *r, struct cluster_command *out_command)
{
    const uint16_t version = read_u16(r);
    struct cluster_keyspace_ids *kept = &out_command->kept;
    out_command->cluster_version = version;
    r->failed = r->failed || version < CLUSTER_VERSION_2 || version > CLUSTER_VERSION_MAX;
    while (version >= CLUSTER_VERSION_8 && !r->failed && reader_left(r) > 0 &&
           kept->count < CLUSTER_KEYSPACES_MAX) {
        kept->ids[kept->count++] = read_u32(r);
    }
}

static enum cluster_command_kind read_kind(struct reader *r)
{
    const int kind = map_read_choice(r, CLUSTER_COMMAND_RELEASE);
    r->failed = r->failed || (kind > CLUSTER_COMMAND_USE && kind < CLUSTER_COMMAND_PIN_LEADER);
    return (enum cluster_command_kind)kind;
}

int cluster_command_read(struct bytes bytes, struct cluster_command *out_command)
{
    struct reader r = reader_of(bytes);
    memset(out_command, 0, sizeof *out_command);
    if (read_u8(&r) != COMMAND_FORMAT) {
        return Q_EPROTO;
    }
    out_command->kind = read_kind(&r);
    out_command->made_for = read_u64(&r);
    switch (out_command->kind) {
    case CLUSTER_COMMAND_JOIN:
    case CLUSTER_COMMAND_UPDATE:
    case CLUSTER_COMMAND_DISPLACE:
    case CLUSTER_COMMAND_REPLACE: read_node(&r, out_command); break;
    case CLUSTER_COMMAND_STATE: read_state(&r, &out_command->node); break;
    case CLUSTER_COMMAND_RESHARD:
    case CLUSTER_COMMAND_CREATE: read_create(&r, out_command); break;
    case CLUSTER_COMMAND_RELEASE: break;
    case CLUSTER_COMMAND_HOLD:
    case CLUSTER_COMMAND_SWAP: read_swap(&r, out_command); break;
    case CLUSTER_COMMAND_ALTER: map_read_keyspace(&r, &out_command->keyspace); break;
    case CLUSTER_COMMAND_IMPORT:
        out_command->keyspace.id = read_u32(&r);
        out_command->keyspace.import = import_record_read(&r);
        break;
    case CLUSTER_COMMAND_DROP: read_drop(&r, out_command); break;
    case CLUSTER_COMMAND_TARGET:
    case CLUSTER_COMMAND_PLACED: read_shard(&r, out_command); break;
    case CLUSTER_COMMAND_PASSED:
        out_command->group = read_u32(&r);
        out_command->epoch = read_u64(&r);
        out_command->passed = read_u16(&r);
        r.failed = r.failed || out_command->passed > SLOT_COUNT;
        break;
    case CLUSTER_COMMAND_FILLED:
        out_command->group = read_u32(&r);
        out_command->epoch = read_u64(&r);
        out_command->filler = read_u32(&r);
        out_command->sealed = read_u64(&r);
        out_command->time = read_u64(&r);
        break;
    case CLUSTER_COMMAND_UNSEAL: out_command->keyspace.id = read_u32(&r); break;
    case CLUSTER_COMMAND_USE:
        out_command->keyspace.id = read_u32(&r);
        out_command->keyspace.has_cross_slot = map_read_choice(&r, 2) == 2;
        break;
    case CLUSTER_COMMAND_PIN_LEADER:
        out_command->group = read_u32(&r);
        out_command->node.id = read_u32(&r);
        break;
    case CLUSTER_COMMAND_EVICT_LEADERS:
        out_command->node.id = read_u32(&r);
        out_command->node.evicts_leaders = map_read_choice(&r, 2) == 2;
        break;
    case CLUSTER_COMMAND_MASTERS: read_masters(&r, out_command); break;
    case CLUSTER_COMMAND_AWAIT:
        out_command->node.nonce = read_u64(&r);
        out_command->time = read_u64(&r);
        break;
    case CLUSTER_COMMAND_SET_USER: cluster_user_read(&r, &out_command->user); break;
    case CLUSTER_COMMAND_DELETE_USER: cluster_user_read_name(&r, &out_command->user); break;
    case CLUSTER_COMMAND_FINALIZE: read_finalize(&r, out_command); break;
    }
    return reader_is_done(&r) ? Q_OK : Q_EPROTO;
}

bool cluster_command_is_of_version_1(struct bytes bytes)
{
    struct reader r = reader_of(bytes);
    const uint8_t format = read_u8(&r);
    (void)map_read_choice(&r, CLUSTER_COMMAND_DELETE_USER); /* Only the range check matters. */
    return format == COMMAND_FORMAT && !r.failed;
}
