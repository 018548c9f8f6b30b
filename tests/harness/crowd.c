#include "harness/crowd.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "node/context/identity.h"
#include "node/context/view.h"
#include "node/links/peer_message.h"
#include "sim/world/storage/disk.h"
#include "wire/frame.h"

#define WALL_MS UINT64_C(1700000000000)

struct crowd_message {
    struct crowd_message *next;
    node_id from;
    node_id to;
    uint64_t deliver_at_ms;
    size_t size;
    uint8_t body[];
};

/* ---- struct env ---- */

static uint64_t monotonic(void *context)
{
    return ((struct crowd_place *)context)->crowd->now_ms;
}

static uint64_t wall(void *context)
{
    return WALL_MS + monotonic(context);
}

static bool is_cut(const struct crowd *crowd, node_id a, node_id b)
{
    return (a <= crowd->split) != (b <= crowd->split);
}

static struct buf *peer_begin(void *context, node_id to)
{
    struct crowd_place *place = context;
    if (place->crowd->stopping || to == NODE_NONE || to > place->crowd->count ||
        is_cut(place->crowd, place->id, to)) {
        return NULL;
    }
    buf_clear(&place->out);
    return &place->out;
}

static void peer_end(void *context, node_id to)
{
    struct crowd_place *place = context;
    struct crowd *crowd = place->crowd;
    const struct bytes body = buf_bytes(&place->out);
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    REQUIRE(!r.failed && header.type < CROWD_TYPES_MAX);
    crowd->traffic.messages[header.type]++;
    crowd->traffic.bytes[header.type] += body.size + FRAME_HEADER_SIZE;
    struct crowd_message *message = heap_alloc_raw(sizeof *message + body.size);
    *message = (struct crowd_message){
        .from = place->id, .to = to, .deliver_at_ms = crowd->now_ms + 1, .size = body.size};
    memcpy(message->body, body.data, body.size);
    *crowd->last = message;
    crowd->last = &message->next;
}

/* Messages are never held back here. */
static void flush(void *context)
{
    (void)context;
}

static void log_start(void *context)
{
    ((struct crowd_place *)context)->job = true;
}

/* ---- life ---- */

/* A directory as that of a node that has joined: an identity, and the map. */
static void furnish(struct crowd_place *place)
{
    const struct cluster_map *map = place->crowd->map;
    const struct cluster_node *self = cluster_map_node(map, place->id);
    REQUIRE(self != NULL);
    const struct identity identity = {.nonce = self->nonce,
                                      .incarnation = 1,
                                      .self = place->id,
                                      .cluster_id = map->cluster_id,
                                      .address = self->peer};
    struct files *files = disk_files(place->disk);
    REQUIRE(identity_store(files, &identity) == Q_OK);
    struct view view;
    view_init(&view);
    cluster_map_copy(view.map, map);
    REQUIRE(view_store(&view, files) == Q_OK);
    view_deinit(&view);
}

static void start(struct crowd_place *place, uint32_t quiet_after_ms)
{
    struct crowd *crowd = place->crowd;
    place->disk = disk_new(place->id);
    disk_boot(place->disk);
    place->engine = memory_engine_new();
    furnish(place);
    struct node_options options = {
        .address_count = 1,
        .heartbeat_ms = 50,
        .election_min_ms = 300,
        .election_max_ms = 600,
        .quiet_after_ms = quiet_after_ms,
        .request_timeout_ms = 5000,
        .value_size_max = VALUE_SIZE_DEFAULT,
        .log_keep_bytes = (uint64_t)1024 * 1024,
        .wal_segment_size = (uint64_t)256 * 1024,
        .parked_max = 10000,
        .seed = place->id,
    };
    const struct cluster_node *self = cluster_map_node(crowd->map, place->id);
    (void)snprintf(options.self, sizeof options.self, "%s", self->peer.text);
    (void)snprintf(options.addresses[0], sizeof options.addresses[0], "%s", self->peer.text);
    place->env = (struct env){.context = place,
                              .files = disk_files(place->disk),
                              .engine = place->engine,
                              .monotonic_ms = monotonic,
                              .wall_ms = wall,
                              .peer_begin = peer_begin,
                              .peer_end = peer_end,
                              .log_start = log_start,
                              .flush = flush};
    char error[512] = "";
    const int err = node_start(&options, &place->env, &place->node, error, sizeof error);
    if (err != Q_OK) {
        print_message("# node %u: %s\n", place->id, error);
    }
    REQUIRE(err == Q_OK && node_self(place->node->ctx) == place->id);
}

void crowd_open(struct crowd *crowd,
                size_t count,
                uint16_t shards,
                uint8_t replication,
                uint32_t quiet_after_ms)
{
    struct cluster_map *map = heap_alloc(sizeof *map);
    maps_init(map, count, 0, shards, replication);
    crowd_open_map(crowd, map, quiet_after_ms);
    heap_free(map);
}

void crowd_open_map(struct crowd *crowd, const struct cluster_map *map, uint32_t quiet_after_ms)
{
    const size_t count = map->node_count;
    log_configure(LOG_OFF, false);
    *crowd = (struct crowd){.count = count, .now_ms = 1000};
    crowd->last = &crowd->first;
    crowd->map = heap_alloc(sizeof *crowd->map);
    cluster_map_copy(crowd->map, map);
    crowd->map->cluster_version = CLUSTER_VERSION_MAX;
    crowd->places = heap_alloc(count * sizeof *crowd->places);
    for (size_t i = 0; i < count; i++) {
        crowd->places[i].crowd = crowd;
        crowd->places[i].id = (node_id)(i + 1);
        start(&crowd->places[i], quiet_after_ms);
    }
    for (size_t i = 0; i < count; i++) {
        crowd->places[i].has_events = true;
        for (size_t j = 0; j < count; j++) {
            if (i != j) {
                node_peer_changed(crowd->places[i].node, (node_id)(j + 1), true);
            }
        }
    }
}

void crowd_split(struct crowd *crowd, size_t first)
{
    const struct crowd before = *crowd;
    crowd->split = first;
    for (node_id a = 1; a <= crowd->count; a++) {
        for (node_id b = 1; b <= crowd->count; b++) {
            if (is_cut(&before, a, b) != is_cut(crowd, a, b)) {
                node_peer_changed(crowd->places[a - 1].node, b, !is_cut(crowd, a, b));
                crowd->places[a - 1].has_events = true;
            }
        }
    }
}

void crowd_close(struct crowd *crowd)
{
    crowd->stopping = true;
    for (size_t i = 0; i < crowd->count; i++) {
        struct crowd_place *place = &crowd->places[i];
        node_free(place->node);
        place->engine->ops->close(place->engine);
        disk_free(place->disk);
        buf_deinit(&place->out);
    }
    while (crowd->first != NULL) {
        struct crowd_message *message = crowd->first;
        crowd->first = message->next;
        heap_free(message);
    }
    heap_free(crowd->places);
    heap_free(crowd->map);
}

/* ---- time ---- */

static void deliver(struct crowd *crowd)
{
    while (crowd->first != NULL && crowd->first->deliver_at_ms <= crowd->now_ms) {
        struct crowd_message *message = crowd->first;
        crowd->first = message->next;
        crowd->last = crowd->first == NULL ? &crowd->first : crowd->last;
        struct crowd_place *place = &crowd->places[message->to - 1];
        node_receive(place->node, message->from, crowd->map->cluster_id,
                     bytes_of(message->body, message->size));
        place->has_events = true;
        heap_free(message);
    }
}

static void turn(struct crowd_place *place)
{
    struct crowd *crowd = place->crowd;
    if (place->job) {
        place->job = false;
        struct wal *wal = node_wal(place->node->ctx);
        int err = wal_job_write(wal);
        err = err == Q_OK ? wal_job_sync(wal) : err;
        node_log_done(place->node, err);
        place->has_events = true;
    }
    if (!place->has_events && crowd->now_ms < place->deadline_ms) {
        return;
    }
    const char *error = "";
    place->has_events = false;
    crowd->turns++;
    node_turn(place->node);
    place->deadline_ms = node_next_deadline(place->node);
    const bool is_well = node_health(place->node->ctx, &error) == Q_OK;
    if (!is_well) {
        print_message("# node %u: %s\n", place->id, error);
    }
    REQUIRE(is_well);
}

void crowd_run(struct crowd *crowd, uint64_t ms)
{
    for (const uint64_t end_ms = crowd->now_ms + ms; crowd->now_ms < end_ms;) {
        crowd->now_ms++;
        deliver(crowd);
        for (size_t i = 0; i < crowd->count; i++) {
            turn(&crowd->places[i]);
        }
    }
}

/* ---- what there is ---- */

static const struct raft *raft_at(const struct crowd *crowd, node_id id, group_id group)
{
    return node_raft(crowd->places[id - 1].node->groups, group);
}

static node_id leader_of(const struct crowd *crowd, const struct cluster_shard *shard)
{
    for (size_t i = 0; i < shard->replicas.count; i++) {
        if (raft_at(crowd, shard->replicas.nodes[i], shard->group)->role == RAFT_LEADER) {
            return shard->replicas.nodes[i];
        }
    }
    return NODE_NONE;
}

bool crowd_is_settled(const struct crowd *crowd)
{
    for (size_t i = 0; i < crowd->map->shard_count; i++) {
        const struct cluster_shard *shard = &crowd->map->shards[i];
        const node_id leader = leader_of(crowd, shard);
        for (size_t j = 0; leader != NODE_NONE && j < shard->replicas.count; j++) {
            const struct raft *raft = raft_at(crowd, shard->replicas.nodes[j], shard->group);
            const raft_index start = raft_at(crowd, leader, shard->group)->term_start_index;
            if (raft->leader != leader || raft->applied_index < start) {
                return false;
            }
        }
        if (leader == NODE_NONE) {
            return false;
        }
    }
    return true;
}

size_t crowd_quiet_count(const struct crowd *crowd)
{
    size_t count = 0;
    for (size_t i = 0; i < crowd->map->shard_count; i++) {
        const struct cluster_shard *shard = &crowd->map->shards[i];
        bool is_quiet = true;
        for (size_t j = 0; j < shard->replicas.count; j++) {
            is_quiet = is_quiet && raft_at(crowd, shard->replicas.nodes[j], shard->group)->quiet;
        }
        count += is_quiet ? 1 : 0;
    }
    return count;
}

static void write_done(struct node_request *request, struct bytes reply)
{
    struct crowd *crowd = request->owner;
    crowd->writes_done++;
    crowd->writes_failed += reply.size > 0 && reply.data[0] == 'E' ? 1 : 0;
    heap_free(request);
}

void crowd_write(struct crowd *crowd, size_t shard)
{
    const struct cluster_shard *of = &crowd->map->shards[shard];
    const node_id leader = leader_of(crowd, of);
    if (leader == NODE_NONE) {
        return;
    }
    struct crowd_place *place = &crowd->places[leader - 1];
    char key[32] = "";
    for (uint32_t i = 0; i == 0 || node_group_of_key(place->node->ctx, KEYSPACE_NONE,
                                                     bytes_of_text(key)) != of->group;
         i++) {
        (void)snprintf(key, sizeof key, "k%u", i);
    }
    const struct bytes args[2] = {bytes_of_text(key), bytes_of_text("a value of 128 bytes, or so")};
    struct node_request *request = heap_alloc(sizeof *request);
    request->request = (struct request){.op = OP_SET, .args = args, .arg_count = 2};
    request->done = write_done;
    request->owner = crowd;
    router_submit(place->node->router, request);
    place->has_events = true;
}

void crowd_clear(struct crowd *crowd)
{
    crowd->traffic = (struct crowd_traffic){0};
    crowd->turns = 0;
}

uint64_t crowd_messages(const struct crowd *crowd)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < CROWD_TYPES_MAX; i++) {
        sum += crowd->traffic.messages[i];
    }
    return sum;
}

uint64_t crowd_bytes(const struct crowd *crowd)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < CROWD_TYPES_MAX; i++) {
        sum += crowd->traffic.bytes[i];
    }
    return sum;
}
