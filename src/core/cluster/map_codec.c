/* Encodes, decodes and merges deltas of the cluster map (docs/formats/cluster-map.md). */
#include "core/cluster/map_codec.h"

#include "base/check.h"
#include "base/err.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/epoch.h"
#include "core/cluster/map.h"
#include "core/cluster/masters.h"
#include "core/cluster/placement.h"

#define DELTA_FORMAT 3
/* DELTA_FORMAT followed by all users. Written only if a user has changed. */
#define DELTA_FORMAT_USERS 4
/* Flag in the format number, since cluster version 2: the cluster version follows. */
#define HAS_CLUSTER_VERSION 0x100
/* Flag in the format number, since cluster version 8: the delta ends with all awaited nodes. */
#define HAS_AWAITED 0x200
/* Flag in a node's listener count: the node's `first_cell` follows. */
#define HAS_FIRST_CELL 0x80
/* Flags in a node's state byte. */
#define EVICTS_LEADERS 0x80U /* Since cluster version 3. */
#define GIVEN_UP       0x40U /* Since cluster version 5. */
#define BY_CLIENT      0x20U /* Since cluster version 6. */
/* Flags of a shard. */
#define SHARD_IS_GIVING   1U
#define SHARD_IS_PINNED   2U  /* Since cluster version 3: the pinned node's id follows. */
#define SHARD_HAS_MASTER  4U  /* Since cluster version 6: the master and its version follow. */
#define SHARD_SPANS_ZONES 8U  /* Since cluster version 7. */
#define SHARD_HAS_GUESTS  16U /* Since cluster version 8: the guests follow. */

/* The header of a delta. */
struct head {
    uint64_t cluster_id;
    uint64_t since; /* 0 = the whole map. */
    uint64_t version;
    uint64_t forgotten;
    node_id next_node;
    keyspace_id next_keyspace;
    group_id next_group;
    uint16_t cluster_version;
    bool has_users;
    bool has_awaited;
};

/* --- Writing ---------------------------------------------------------------------------------- */

static void write_short(struct writer *w, struct bytes bytes)
{
    write_u8(w, (uint8_t)bytes.size);
    write_bytes(w, bytes);
}

void map_write_address(struct writer *w, const struct cluster_address *address)
{
    const struct bytes text = cluster_address_bytes(address);
    write_u16(w, (uint16_t)text.size);
    write_bytes(w, text);
}

void map_write_places(struct writer *w, const struct cluster_node *node)
{
    write_short(w, cluster_name_bytes(&node->zone));
    map_write_address(w, &node->peer);
    write_u8(w, (uint8_t)(node->listener_count | (node->first_cell != 0 ? HAS_FIRST_CELL : 0)));
    if (node->first_cell != 0) {
        write_u64(w, node->first_cell);
    }
    for (size_t i = 0; i < node->listener_count; i++) {
        const struct cluster_listener *listener = &node->listeners[i];
        write_short(w, cluster_name_bytes(&listener->name));
        write_u8(w, (uint8_t)listener->kind);
        map_write_address(w, &listener->advertised);
    }
}

static void write_node(struct writer *w, const struct cluster_node *node)
{
    write_u32(w, node->id);
    write_u8(w, (uint8_t)((unsigned)node->state | (node->evicts_leaders ? EVICTS_LEADERS : 0) |
                          (node->is_given_up ? GIVEN_UP : 0) |
                          (node->is_removed_by_client ? BY_CLIENT : 0)));
    write_u64(w, node->changed);
    write_u64(w, node->nonce);
    write_u32(w, node->replaces);
    map_write_places(w, node);
}

/* Engine value of a leaderless keyspace that keeps siblings. */
#define ENGINE_WITH_SIBLINGS 3
/* Added to the engine of a keyspace with full order; since cluster version 2. */
#define ENGINE_FULL_ORDER 3
/* Added to the engine: the leader zone follows; since cluster version 4. */
#define ENGINE_LEADER_ZONE 0x80
/* Added to the engine: the current and the next prefix rules follow. */
#define ENGINE_PREFIXES 0x40
/* Added to the engine for has_legacy_numbers; since cluster version 5. */
#define ENGINE_LEGACY_NUMBERS 0x20
/* Added to the engine: the restore id follows; since cluster version 5. */
#define ENGINE_RESTORE_ID 0x10
/* Added to the engine: a byte of MORE_* flags follows, which is not 0; since cluster version 6. */
#define ENGINE_MORE 0x08
/* The eviction policy follows. */
#define MORE_EVICTION 0x01U
/* For must_span_zones; since cluster version 7. */
#define MORE_SPAN_ZONES 0x02U
/* The replication goal follows; since cluster version 8. */
#define MORE_GOAL 0x04U
/* For CLUSTER_ORDER_SHARD; since cluster version 8. */
#define MORE_SHARD_ORDER 0x08U
/* The version of a SWAPDB's hold follows; since cluster version 8. */
#define MORE_HELD  0x10U
#define MORE_KNOWN (MORE_EVICTION | MORE_SPAN_ZONES | MORE_GOAL | MORE_SHARD_ORDER | MORE_HELD)
/* Bits of the placement byte; since cluster version 2. */
#define PLACEMENT_PROVISIONAL 0x80U
#define PLACEMENT_CROSS_SLOT  0x40U
#define PLACEMENT_QUOTA       0x20U /* A quota follows that byte. */
#define PLACEMENT_ONE_SLOT    0x10U /* Since cluster version 3. */
#define PLACEMENT_IMPORT      0x08U /* An import record follows. Since cluster version 4. */

static unsigned more_flags_of(const struct cluster_keyspace *keyspace)
{
    return (keyspace->eviction != EVICTION_NONE ? MORE_EVICTION : 0) |
           (keyspace->must_span_zones ? MORE_SPAN_ZONES : 0) |
           (keyspace->replication_goal != 0 ? MORE_GOAL : 0) |
           (keyspace->order == CLUSTER_ORDER_SHARD ? MORE_SHARD_ORDER : 0) |
           (keyspace->held != 0 ? MORE_HELD : 0);
}

/* Writes the MORE_* flags and the fields that they announce, unless there are none. */
static void write_more(struct writer *w, const struct cluster_keyspace *keyspace)
{
    const unsigned flags = more_flags_of(keyspace);
    if (flags != 0) {
        write_u8(w, (uint8_t)flags);
    }
    if ((flags & MORE_EVICTION) != 0) {
        write_u8(w, (uint8_t)keyspace->eviction);
    }
    if ((flags & MORE_GOAL) != 0) {
        write_u8(w, keyspace->replication_goal);
    }
    if ((flags & MORE_HELD) != 0) {
        write_u64(w, keyspace->held);
    }
}

void map_write_keyspace(struct writer *w, const struct cluster_keyspace *keyspace)
{
    write_u32(w, keyspace->id);
    write_u16(w, keyspace->number);
    write_short(w, cluster_name_bytes(&keyspace->name));
    write_u64(w, keyspace->created);
    write_u64(w, keyspace->changed);
    const int engine = keyspace->keeps_siblings ? ENGINE_WITH_SIBLINGS : (int)keyspace->engine;
    const struct bytes zone = cluster_name_bytes(&keyspace->leader_zone);
    write_u8(w, (uint8_t)(engine + (keyspace->order == CLUSTER_ORDER_FULL ? ENGINE_FULL_ORDER : 0) +
                          (zone.size > 0 ? ENGINE_LEADER_ZONE : 0) +
                          (keyspace->has_legacy_numbers ? ENGINE_LEGACY_NUMBERS : 0) +
                          (keyspace->restore_id != 0 ? ENGINE_RESTORE_ID : 0) +
                          (more_flags_of(keyspace) != 0 ? ENGINE_MORE : 0) +
                          (placement_has_prefixes(keyspace) ? ENGINE_PREFIXES : 0)));
    if (zone.size > 0) {
        write_short(w, zone);
    }
    if (placement_has_prefixes(keyspace)) {
        prefix_rules_write(w, &keyspace->prefixes);
        prefix_rules_write(w, &keyspace->next_prefixes);
    }
    if (keyspace->restore_id != 0) {
        write_u64(w, keyspace->restore_id);
    }
    write_more(w, keyspace);
    write_u8(w, (uint8_t)((unsigned)keyspace->placement |
                          (keyspace->is_provisional ? PLACEMENT_PROVISIONAL : 0) |
                          (keyspace->has_cross_slot ? PLACEMENT_CROSS_SLOT : 0) |
                          (keyspace->refuses_cross_shard ? PLACEMENT_ONE_SLOT : 0) |
                          (keyspace->import.state != IMPORT_NONE ? PLACEMENT_IMPORT : 0) |
                          (keyspace->quota > 0 ? PLACEMENT_QUOTA : 0)));
    if (keyspace->quota > 0) {
        write_u64(w, keyspace->quota);
    }
    if (keyspace->import.state != IMPORT_NONE) {
        import_record_write(w, &keyspace->import);
    }
    write_u8(w, (uint8_t)keyspace->level);
    write_u8(w, (uint8_t)keyspace->floor);
    write_u8(w, keyspace->replication);
    write_u16(w, keyspace->shard_count);
    write_u16(w, keyspace->first_count);
    write_u16(w, keyspace->virtual_nodes);
    write_u32(w, keyspace->value_size_max);
    write_u16(w, keyspace->next_count);
    write_u64(w, keyspace->reshard);
    write_u32(w, keyspace->succeeds);
    write_u64(w, keyspace->sealed);
    write_u64(w, keyspace->filled);
    write_u64(w, keyspace->since);
}

void map_write_members(struct writer *w, const struct cluster_members *members)
{
    write_u8(w, members->count);
    for (size_t i = 0; i < members->count; i++) {
        write_u32(w, members->nodes[i]);
    }
}

static void write_shard(struct writer *w, const struct cluster_shard *shard)
{
    write_u32(w, shard->group);
    write_u32(w, shard->keyspace);
    write_u16(w, shard->index);
    write_u64(w, shard->changed);
    write_u64(w, shard->epoch);
    map_write_members(w, &shard->replicas);
    map_write_members(w, &shard->target);
    map_write_members(w, &shard->abandoned);
    map_write_members(w, &shard->first);
    write_short(w, bytes_of(shard->split.bytes, shard->split.size));
    const bool is_pinned = shard->pinned_leader != NODE_NONE;
    const bool has_master = shard->master_changed != 0;
    write_u8(w, (uint8_t)((shard->is_giving ? SHARD_IS_GIVING : 0) |
                          (is_pinned ? SHARD_IS_PINNED : 0) | (has_master ? SHARD_HAS_MASTER : 0) |
                          (shard->spans_zones ? SHARD_SPANS_ZONES : 0) |
                          (shard->guests.count > 0 ? SHARD_HAS_GUESTS : 0)));
    write_u16(w, shard->passed);
    if (is_pinned) {
        write_u32(w, shard->pinned_leader);
    }
    if (has_master) {
        write_u32(w, shard->master);
        write_u64(w, shard->master_changed);
    }
    if (shard->guests.count > 0) {
        map_write_members(w, &shard->guests);
    }
}

static void write_gone(struct writer *w, const struct cluster_gone *gone)
{
    write_u8(w, (uint8_t)gone->kind);
    write_u32(w, gone->id);
    write_u64(w, gone->changed);
    write_u64(w, gone->nonce);
}

static bool delta_has_users(const struct cluster_map *map, uint64_t since)
{
    return map->users_changed > since;
}

static void write_users(struct writer *w, const struct cluster_map *map)
{
    write_u64(w, map->users_changed);
    write_u16(w, (uint16_t)map->user_count);
    write_bytes(w, cluster_map_user_records(map, 0, map->user_count));
}

static void write_awaited(struct writer *w, const struct cluster_map *map)
{
    write_u8(w, (uint8_t)map->awaited_count);
    for (size_t i = 0; i < map->awaited_count; i++) {
        write_u64(w, map->awaited[i].nonce);
        write_u64(w, map->awaited[i].address_hash);
        write_u64(w, map->awaited[i].changed);
        write_u64(w, map->awaited[i].waited_ms);
    }
}

static void write_head(struct writer *w, const struct cluster_map *map, uint64_t since)
{
    const uint16_t format = delta_has_users(map, since) ? DELTA_FORMAT_USERS : DELTA_FORMAT;
    if (map->cluster_version > CLUSTER_VERSION_1) {
        write_u16(w, format | HAS_CLUSTER_VERSION | (map->awaited_count > 0 ? HAS_AWAITED : 0));
        write_u16(w, map->cluster_version);
    } else {
        write_u16(w, format);
    }
    write_u64(w, map->cluster_id);
    write_u64(w, since);
    write_u64(w, map->version);
    write_u64(w, map->forgotten);
    write_u32(w, map->next_node);
    write_u32(w, map->next_keyspace);
    write_u32(w, map->next_group);
}

/* A list begins with its item count. This reserves the count, and end_list fills it in. */
static size_t begin_list(struct writer *w)
{
    write_u16(w, 0);
    return writer_size(w);
}

static void end_list(struct writer *w, size_t begin, size_t count)
{
    if (!w->failed) {
        struct writer number = writer_of(w->start + begin - 2, 2);
        write_u16(&number, (uint16_t)count);
    }
}

void cluster_map_delta(const struct cluster_map *map, uint64_t since, struct writer *w)
{
    Q_CHECK(map->version > 0);
    const uint64_t from = since < map->forgotten || since > map->version ? 0 : since;
    size_t count = 0;
    write_head(w, map, from);
    write_shard(w, &map->root);
    size_t begin = begin_list(w);
    for (size_t i = 0; i < map->gone_count; i++) {
        if (map->gone[i].changed > from) {
            write_gone(w, &map->gone[i]);
            count++;
        }
    }
    end_list(w, begin, count);
    begin = begin_list(w);
    count = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].changed > from) {
            write_node(w, &map->nodes[i]);
            count++;
        }
    }
    end_list(w, begin, count);
    begin = begin_list(w);
    count = 0;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].changed > from) {
            map_write_keyspace(w, &map->keyspaces[i]);
            count++;
        }
    }
    end_list(w, begin, count);
    begin = begin_list(w);
    count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (cluster_shard_last_change(&map->shards[i]) > from) {
            write_shard(w, &map->shards[i]);
            count++;
        }
    }
    end_list(w, begin, count);
    if (delta_has_users(map, from)) {
        write_users(w, map);
    }
    if (map->awaited_count > 0) {
        write_awaited(w, map);
    }
}

/* --- Reading ---------------------------------------------------------------------------------- */

static void read_name(struct reader *r, struct cluster_name *out_name)
{
    const size_t size = read_u8(r);
    if (cluster_name_set(out_name, read_bytes(r, size)) != Q_OK) {
        r->failed = true;
    }
}

void map_read_address(struct reader *r, struct cluster_address *out_address)
{
    const size_t size = read_u16(r);
    const struct bytes text = read_bytes(r, size);
    if (r->failed || cluster_address_set(out_address, text) != Q_OK) {
        r->failed = true;
    }
}

int map_read_choice(struct reader *r, int last)
{
    const int value = read_u8(r);
    if (value < 1 || value > last) {
        r->failed = true;
        return 1;
    }
    return value;
}

void map_read_places(struct reader *r, struct cluster_node *out_node)
{
    read_name(r, &out_node->zone);
    map_read_address(r, &out_node->peer);
    const uint8_t flagged = read_u8(r);
    const uint8_t count = flagged & (HAS_FIRST_CELL - 1);
    out_node->first_cell = flagged != count ? read_u64(r) : 0;
    if (count > CLUSTER_LISTENERS_MAX || (flagged != count && out_node->first_cell == 0)) {
        r->failed = true;
    }
    for (size_t i = 0; i < count && !r->failed; i++) {
        struct cluster_listener *listener = &out_node->listeners[i];
        read_name(r, &listener->name);
        listener->kind = (enum cluster_listener_kind)map_read_choice(r, CLUSTER_LISTENER_HTTP);
        map_read_address(r, &listener->advertised);
        out_node->listener_count++;
    }
}

static void read_node(struct reader *r, struct cluster_node *out_node)
{
    memset(out_node, 0, sizeof *out_node);
    out_node->id = read_u32(r);
    const unsigned byte = read_u8(r);
    const unsigned state = byte & ~(EVICTS_LEADERS | GIVEN_UP | BY_CLIENT);
    r->failed = r->failed || state < 1 || state > CLUSTER_NODE_REMOVING;
    out_node->state = (enum cluster_node_state)(r->failed ? 1 : state);
    out_node->evicts_leaders = (byte & EVICTS_LEADERS) != 0;
    out_node->is_given_up = (byte & GIVEN_UP) != 0;
    out_node->is_removed_by_client = (byte & BY_CLIENT) != 0;
    out_node->changed = read_u64(r);
    out_node->nonce = read_u64(r);
    out_node->replaces = read_u32(r);
    map_read_places(r, out_node);
}

static void read_placement(struct reader *r, struct cluster_keyspace *out_keyspace)
{
    const unsigned byte = read_u8(r);
    const unsigned placement = byte & ~(PLACEMENT_PROVISIONAL | PLACEMENT_CROSS_SLOT |
                                        PLACEMENT_ONE_SLOT | PLACEMENT_QUOTA | PLACEMENT_IMPORT);
    r->failed = r->failed || placement < 1 || placement > CLUSTER_PLACEMENT_RENDEZVOUS;
    out_keyspace->placement = (enum cluster_placement)(r->failed ? 1 : placement);
    out_keyspace->is_provisional = (byte & PLACEMENT_PROVISIONAL) != 0;
    out_keyspace->has_cross_slot = (byte & PLACEMENT_CROSS_SLOT) != 0;
    out_keyspace->refuses_cross_shard = (byte & PLACEMENT_ONE_SLOT) != 0;
    if ((byte & PLACEMENT_QUOTA) != 0) {
        out_keyspace->quota = read_u64(r);
        r->failed = r->failed || out_keyspace->quota == 0;
    }
    if ((byte & PLACEMENT_IMPORT) != 0) {
        out_keyspace->import = import_record_read(r);
        r->failed = r->failed || out_keyspace->import.state == IMPORT_NONE;
    }
}

static void read_more(struct reader *r, struct cluster_keyspace *out_keyspace)
{
    const unsigned flags = read_u8(r);
    r->failed = r->failed || flags == 0 || (flags & ~MORE_KNOWN) != 0;
    out_keyspace->must_span_zones = (flags & MORE_SPAN_ZONES) != 0;
    out_keyspace->order =
        (flags & MORE_SHARD_ORDER) != 0 ? CLUSTER_ORDER_SHARD : CLUSTER_ORDER_PARTIAL;
    if ((flags & MORE_EVICTION) != 0) {
        out_keyspace->eviction = (enum eviction_policy)map_read_choice(r, EVICTION_POLICY_MAX);
    }
    if ((flags & MORE_GOAL) != 0) {
        out_keyspace->replication_goal = (uint8_t)map_read_choice(r, CLUSTER_REPLICAS_MAX);
    }
    if ((flags & MORE_HELD) != 0) {
        out_keyspace->held = read_u64(r);
        r->failed = r->failed || out_keyspace->held == 0;
    }
}

void map_read_keyspace(struct reader *r, struct cluster_keyspace *out_keyspace)
{
    memset(out_keyspace, 0, sizeof *out_keyspace);
    out_keyspace->id = read_u32(r);
    out_keyspace->number = read_u16(r);
    read_name(r, &out_keyspace->name);
    out_keyspace->created = read_u64(r);
    out_keyspace->changed = read_u64(r);
    int engine = read_u8(r);
    if (engine >= ENGINE_LEADER_ZONE) {
        engine -= ENGINE_LEADER_ZONE;
        read_name(r, &out_keyspace->leader_zone);
        r->failed = r->failed || out_keyspace->leader_zone.text[0] == '\0';
    }
    if (engine >= ENGINE_PREFIXES) {
        engine -= ENGINE_PREFIXES;
        prefix_rules_read(r, &out_keyspace->prefixes);
        prefix_rules_read(r, &out_keyspace->next_prefixes);
        r->failed = r->failed || !placement_has_prefixes(out_keyspace);
    }
    out_keyspace->has_legacy_numbers = engine >= ENGINE_LEGACY_NUMBERS;
    engine %= ENGINE_LEGACY_NUMBERS;
    if (engine >= ENGINE_RESTORE_ID) {
        engine -= ENGINE_RESTORE_ID;
        out_keyspace->restore_id = read_u64(r);
        r->failed = r->failed || out_keyspace->restore_id == 0;
    }
    if (engine >= ENGINE_MORE) {
        engine -= ENGINE_MORE;
        read_more(r, out_keyspace);
    }
    r->failed = r->failed || engine < 1 || engine > ENGINE_WITH_SIBLINGS + ENGINE_FULL_ORDER;
    engine = r->failed ? 1 : engine;
    if (engine > ENGINE_WITH_SIBLINGS) {
        r->failed = r->failed || out_keyspace->order == CLUSTER_ORDER_SHARD;
        out_keyspace->order = CLUSTER_ORDER_FULL;
        engine -= ENGINE_FULL_ORDER;
    }
    out_keyspace->keeps_siblings = engine == ENGINE_WITH_SIBLINGS;
    out_keyspace->engine =
        out_keyspace->keeps_siblings ? CLUSTER_ENGINE_LEADERLESS : (enum cluster_engine)engine;
    read_placement(r, out_keyspace);
    out_keyspace->level = (enum cluster_level)map_read_choice(r, CLUSTER_LEVEL_ALL);
    out_keyspace->floor = (enum cluster_level)map_read_choice(r, CLUSTER_LEVEL_ALL);
    out_keyspace->replication = read_u8(r);
    out_keyspace->shard_count = read_u16(r);
    out_keyspace->first_count = read_u16(r);
    out_keyspace->virtual_nodes = read_u16(r);
    out_keyspace->value_size_max = read_u32(r);
    out_keyspace->next_count = read_u16(r);
    out_keyspace->reshard = read_u64(r);
    out_keyspace->succeeds = read_u32(r);
    out_keyspace->sealed = read_u64(r);
    out_keyspace->filled = read_u64(r);
    out_keyspace->since = read_u64(r);
}

void map_read_members(struct reader *r, struct cluster_members *out_members)
{
    const uint8_t count = read_u8(r);
    if (count > CLUSTER_REPLICAS_MAX) {
        r->failed = true;
    }
    for (size_t i = 0; i < count && !r->failed; i++) {
        out_members->nodes[i] = read_u32(r);
        out_members->count++;
    }
}

static void read_shard(struct reader *r, struct cluster_shard *out_shard)
{
    memset(out_shard, 0, sizeof *out_shard);
    out_shard->group = read_u32(r);
    out_shard->keyspace = read_u32(r);
    out_shard->index = read_u16(r);
    out_shard->changed = read_u64(r);
    out_shard->epoch = read_u64(r);
    map_read_members(r, &out_shard->replicas);
    map_read_members(r, &out_shard->target);
    map_read_members(r, &out_shard->abandoned);
    map_read_members(r, &out_shard->first);
    const size_t size = read_u8(r);
    const struct bytes split = read_bytes(r, size);
    if (split.size > CLUSTER_SPLIT_SIZE_MAX) {
        r->failed = true;
        return;
    }
    out_shard->split.size = (uint8_t)split.size;
    if (split.size > 0) {
        memcpy(out_shard->split.bytes, split.data, split.size);
    }
    const unsigned flags = read_u8(r);
    out_shard->is_giving = (flags & SHARD_IS_GIVING) != 0;
    out_shard->spans_zones = (flags & SHARD_SPANS_ZONES) != 0;
    out_shard->passed = read_u16(r);
    if ((flags & SHARD_IS_PINNED) != 0) {
        out_shard->pinned_leader = read_u32(r);
        r->failed = r->failed || out_shard->pinned_leader == NODE_NONE;
    }
    if ((flags & SHARD_HAS_MASTER) != 0) {
        out_shard->master = read_u32(r);
        out_shard->master_changed = read_u64(r);
        r->failed = r->failed || out_shard->master_changed == 0;
    }
    if ((flags & SHARD_HAS_GUESTS) != 0) {
        map_read_members(r, &out_shard->guests);
        r->failed = r->failed || out_shard->guests.count == 0;
    }
    r->failed = r->failed || flags >= 2 * SHARD_HAS_GUESTS;
}

static void read_gone(struct reader *r, struct cluster_gone *out_gone)
{
    out_gone->kind = (enum cluster_gone_kind)map_read_choice(r, CLUSTER_GONE_SHARD);
    out_gone->id = read_u32(r);
    out_gone->changed = read_u64(r);
    out_gone->nonce = read_u64(r);
}

static void read_head(struct reader *r, struct head *out_head)
{
    const uint16_t flagged = read_u16(r);
    const uint16_t format = flagged & (uint16_t) ~(HAS_CLUSTER_VERSION | HAS_AWAITED);
    out_head->cluster_version = flagged != format ? read_u16(r) : CLUSTER_VERSION_1;
    if (flagged != format && (out_head->cluster_version <= CLUSTER_VERSION_1 ||
                              out_head->cluster_version > CLUSTER_VERSION_MAX)) {
        r->failed = true;
    }
    out_head->has_awaited = (flagged & HAS_AWAITED) != 0;
    if (out_head->has_awaited &&
        ((flagged & HAS_CLUSTER_VERSION) == 0 || out_head->cluster_version < CLUSTER_VERSION_8)) {
        r->failed = true;
    }
    out_head->has_users = format == DELTA_FORMAT_USERS;
    if (format != DELTA_FORMAT && !out_head->has_users) {
        r->failed = true;
    }
    out_head->cluster_id = read_u64(r);
    out_head->since = read_u64(r);
    out_head->version = read_u64(r);
    out_head->forgotten = read_u64(r);
    out_head->next_node = read_u32(r);
    out_head->next_keyspace = read_u32(r);
    out_head->next_group = read_u32(r);
    if (out_head->cluster_id == 0 || out_head->version == 0 ||
        out_head->since > out_head->version) {
        r->failed = true;
    }
}

/* --- Merging ---------------------------------------------------------------------------------- */

/* Merges the list of removed items. Returns false if an item is malformed or there is no room.
 * Removals up to version `known` are skipped, because the map already has them: a delta may begin
 * before the map's version, for example if one request is answered twice. */
static bool merge_gone(struct cluster_map *map, uint64_t known, struct reader *r)
{
    const size_t count = read_u16(r);
    for (size_t i = 0; i < count && !r->failed; i++) {
        struct cluster_gone gone = {0};
        read_gone(r, &gone);
        if (!r->failed && gone.changed <= known) {
            continue;
        }
        if (r->failed || map->gone_count == CLUSTER_GONE_MAX) {
            return false;
        }
        map_edit_remove(map, gone.kind, gone.id);
        map->gone[map->gone_count++] = gone;
    }
    return !r->failed;
}

static bool merge_nodes(struct cluster_map *map, struct reader *r)
{
    const size_t count = read_u16(r);
    for (size_t i = 0; i < count && !r->failed; i++) {
        struct cluster_node node;
        read_node(r, &node);
        if (r->failed || !map_edit_put_node(map, &node)) {
            return false;
        }
    }
    return !r->failed;
}

static bool merge_keyspaces(struct cluster_map *map, struct reader *r)
{
    const size_t count = read_u16(r);
    for (size_t i = 0; i < count && !r->failed; i++) {
        struct cluster_keyspace keyspace;
        map_read_keyspace(r, &keyspace);
        if (r->failed || !map_edit_put_keyspace(map, &keyspace)) {
            return false;
        }
    }
    return !r->failed;
}

static bool merge_shards(struct cluster_map *map, struct reader *r)
{
    const size_t count = read_u16(r);
    for (size_t i = 0; i < count && !r->failed; i++) {
        struct cluster_shard shard;
        read_shard(r, &shard);
        if (r->failed || !map_edit_put_shard(map, &shard)) {
            return false;
        }
    }
    return !r->failed;
}

static bool replace_users(struct cluster_map *map, struct reader *r)
{
    map->users_changed = read_u64(r);
    const size_t count = read_u16(r);
    map->user_count = 0;
    for (size_t i = 0; i < count && !r->failed; i++) {
        struct reader start = *r;
        struct cluster_user checked;
        cluster_user_read(r, &checked);
        r->failed =
            r->failed || !cluster_map_splice_users(
                             map, i, i, read_bytes(&start, reader_left(&start) - reader_left(r)));
    }
    return !r->failed && map->users_changed > 0;
}

static bool replace_awaited(struct cluster_map *map, struct reader *r)
{
    const int count = map_read_choice(r, CLUSTER_NODES_MAX);
    for (int i = 0; i < count && !r->failed; i++) {
        struct cluster_awaited awaited = {.nonce = read_u64(r)};
        awaited.address_hash = read_u64(r);
        awaited.changed = read_u64(r);
        awaited.waited_ms = read_u64(r);
        r->failed = r->failed || awaited.nonce == 0 || awaited.changed > map->version ||
                    cluster_map_awaited(map, awaited.nonce) != NULL;
        map->awaited[map->awaited_count++] = awaited;
    }
    return !r->failed;
}

static bool merge_items(struct cluster_map *map, const struct head *head, struct reader *r)
{
    const uint64_t known = head->since == 0 ? 0 : map->version;
    if (head->since == 0) {
        map->node_count = 0;
        map->keyspace_count = 0;
        map->shard_count = 0;
        map->gone_count = 0;
        map->user_count = 0;
        map->users_changed = 0;
    }
    map->awaited_count = 0;
    map->cluster_id = head->cluster_id;
    map->version = head->version;
    map->forgotten = head->forgotten;
    map->cluster_version = head->cluster_version;
    map->next_node = head->next_node;
    map->next_keyspace = head->next_keyspace;
    map->next_group = head->next_group;
    read_shard(r, &map->root);
    /* First drop the removals up to version `forgotten` from the `gone` list, to make room for new
     * ones. */
    map_edit_forget(map, head->forgotten);
    return merge_gone(map, known, r) && merge_nodes(map, r) && merge_keyspaces(map, r) &&
           merge_shards(map, r) && (!head->has_users || replace_users(map, r)) &&
           (!head->has_awaited || replace_awaited(map, r)) && reader_is_done(r);
}

/* Whether an id counter has decreased, which is invalid because ids are never reused. Only a map
 * rebuilt in a new epoch may lack earlier changes: those that no survivor had seen. */
static bool goes_back(const struct cluster_map *map, const struct cluster_map *next)
{
    return cluster_epoch_of(next->version) == cluster_epoch_of(map->version) &&
           (next->next_node < map->next_node || next->next_keyspace < map->next_keyspace ||
            next->next_group < map->next_group);
}

int cluster_map_merge(struct cluster_map *map, struct bytes delta, struct cluster_map *scratch)
{
    struct reader r = reader_of(delta);
    struct head head;
    read_head(&r, &head);
    if (r.failed) {
        return Q_EPROTO;
    }
    if (map->cluster_id != 0 && map->cluster_id != head.cluster_id) {
        return Q_EINVAL;
    }
    if (head.version <= map->version) {
        return Q_OK;
    }
    if (head.since > map->version) {
        return Q_EAGAIN;
    }
    cluster_map_copy(scratch, map);
    if (!merge_items(scratch, &head, &r) || goes_back(map, scratch) ||
        scratch->forgotten < map->forgotten || scratch->cluster_version < map->cluster_version ||
        !cluster_map_is_valid(scratch)) {
        return Q_EPROTO;
    }
    cluster_map_copy(map, scratch);
    return Q_OK;
}
