#include "sim/dialect/hosts.h"

#include "base/check.h"
#include "base/err.h"
#include "compat/common/node/force_single_node.h"
#include "front/force_single_node.h"
#include "front/session/turn.h"
#include "node/context/whole_file.h"
#include "node/control/map/handover.h"
#include "node/control/map/handover_file.h"
#include "node/control/map/removal.h"
#include "node/control/membership/split_brain.h"
#include "sim/dialect/driver.h"
#include "sim/dialect/evictions.h"
#include "sim/dialect/kept_data.h"
#include "sim/operator/profiles.h"
#include "sim/world/storage/engine.h"

#include <stdio.h>

#define ERROR_SIZE 512
/* Smaller than the server's, so that logs are truncated and replicas need state transfers. */
#define LOG_KEEP_SIZE    (UINT64_C(4) * 1024)
#define WAL_SEGMENT_SIZE (UINT64_C(64) * 1024)

static const struct node_options SERVER_DEFAULTS = {
    .heartbeat_ms = 50,
    .election_min_ms = 350,
    .election_max_ms = 700,
    .quiet_after_ms = 500,
    .request_timeout_ms = 5000,
    .background_rate = UINT64_C(32) << 20,
    .preloads = true,
    .value_size_max = VALUE_SIZE_MAX,
    .log_keep_bytes = LOG_KEEP_SIZE,
    .wal_segment_size = WAL_SEGMENT_SIZE,
    .parked_max = 65536,
    .replication = 3,
    .shard_count = 1,
    .checksum_every_ms = 60000,
    .dead_after_ms = DEAD_AFTER_MS,
    .removed_wait_ms = 86400000,
    .moves_max = 4,
    .reshard_pace = 50,
    .prefer_after_ms = 5000,
    .founding_wait_ms = 1000,
    .rejoin = true,
};

static struct recover_disk open_storage(struct testbed *bed, node_id place)
{
    struct testnet_storage *storage = &bed->hosts[place].storage;
    if (storage->disk == NULL) {
        testnet_storage_init(storage, &bed->prng);
    }
    disk_boot(storage->disk);
    sim_engine_power_on(storage->engine);
    return (struct recover_disk){disk_files(storage->disk), storage->engine, WAL_SEGMENT_SIZE};
}

/* The host's shards have gone on without its writes, which reads may miss for a while. */
static void note_dropped(struct testbed *bed, node_id place)
{
    /* A withdrawn addition excuses no missing write. */
    const uint32_t withdrawn = evictions_withdrawable(bed) & ~bed->round.removed;
    if ((bed->round.impaired & ~withdrawn & host_bit(place)) != 0) {
        losses_note_lost_disk(bed, place);
    }
}

/* The files of a handover, which stay when the directory is emptied. */
struct carrying {
    struct files *files;
    struct buf saved; /* Each name with its terminator, and the contents, for read_sized. */
};

static void carry_file(void *context, const char *name)
{
    struct carrying *carrying = context;
    struct buf contents = {0};
    if (bytes_starts_with(bytes_of_text(name), HANDOVER_PREFIX) &&
        whole_file_read(carrying->files, name, UINT32_MAX, &contents) == Q_OK) {
        buf_append_sized(&carrying->saved, bytes_of(name, strlen(name) + 1));
        buf_append_sized(&carrying->saved, buf_bytes(&contents));
    }
    buf_deinit(&contents);
}

static void empty_directory(struct testbed *bed, node_id place)
{
    struct carrying carrying = {.files = open_storage(bed, place).files};
    int err = carrying.files->list(carrying.files->context, "", carry_file, &carrying);
    testnet_storage_deinit(&bed->hosts[place].storage);
    struct reader r = reader_of(buf_bytes(&carrying.saved));
    while (err == Q_OK && reader_left(&r) > 0 && bed->testnet.options.starts_over) {
        const char *name = (const char *)read_sized(&r).data;
        err = whole_file_replace(open_storage(bed, place).files, name, "new", read_sized(&r));
    }
    Q_CHECK(err == Q_OK);
    buf_deinit(&carrying.saved);
}

static int start_node(struct testbed *bed, node_id place, char error[ERROR_SIZE])
{
    const struct recover_disk disk = open_storage(bed, place);
    hosts_configure(bed, place, &bed->testnet.options);
    bed->testnet.options.seed = prng_next(&bed->prng);
    int err = force_single_node_finish(&disk, error, ERROR_SIZE);
    if (err == Q_OK) {
        err = testnet_start(&bed->testnet, place, disk.files, disk.engine, error, ERROR_SIZE);
    }
    if (err != Q_OK) {
        return err;
    }
    struct node *node = testnet_node(&bed->testnet, place);
    struct client_address address = {.protocol = CLIENT_HTTP, .port = TESTBED_CLIENT_PORT};
    (void)snprintf(address.name, sizeof address.name, "%s", bed->driver->http->name);
    (void)snprintf(address.host, sizeof address.host, "10.0.0.%u", place);
    node_advertise(node->control, &address, bed->driver->kind == SESSION_HTTP ? 1 : 0);
    testnet_watch_links(&bed->testnet, place);
    bed->hosts[place].front.node = node;
    return Q_OK;
}

static void stop_node(struct testbed *bed, node_id place)
{
    struct testnet_place *process = &bed->testnet.places[place];
    front_stop(&bed->hosts[place].front);
    if (wal_in_flight(node_wal(process->node->ctx))) {
        wal_job_end(node_wal(process->node->ctx), Q_EIO);
    }
    testnet_stop(&bed->testnet, place);
    process->has_job = false;
    process->paused_until_ms = 0;
    bed->hosts[place].is_ending = false;
}

/* Gives a removed node an empty disk. Returns false if its profile leaves it stopped. */
static bool start_over(struct testbed *bed, node_id place)
{
    struct testbed_host *host = &bed->hosts[place];
    struct removal removal = {0};
    const bool is_stored = removal_is_pending(open_storage(bed, place).files, &removal);
    testbed_trace(bed, "host %u has left the cluster", place);
    empty_directory(bed, place);
    host->was_removed = true;
    host->is_installed = bed->testnet.options.starts_over;
    if (!host->is_installed) {
        return false;
    }
    host->must_idle =
        bed->testnet.options.invited_only || removal.awaits_invite || bed->round.impaired == 0;
    if (!is_stored || removal_store(open_storage(bed, place).files, &removal) != Q_OK) {
        violation_report(&bed->violation, "removal", "host %u stops without a stored removal",
                         place);
    }
    return true;
}

static void force_single_host(struct testbed *bed, node_id place)
{
    char error[ERROR_SIZE] = "";
    testbed_trace(bed, "host %u goes on alone", place);
    bed->has_gone_alone = true;
    stop_node(bed, place);
    struct recover_disk disk = open_storage(bed, place);
    disk.engine = sim_engine_copy(disk.engine);
    sim_engine_power_on(disk.engine);
    const int decided = force_single_node_decide(&disk, error, sizeof error);
    sim_engine_free(disk.engine);
    const int err = start_node(bed, place, error);
    Q_CHECK(err == Q_OK);
    force_single_node_restarted(&bed->hosts[place].front, decided == Q_OK);
}

static void end_process(struct testbed *bed, node_id place)
{
    const struct node *node = testnet_node(&bed->testnet, place);
    const char *reason = NULL;
    const int health = node_health(node->ctx, &reason);
    if (health == Q_OK) {
        force_single_host(bed, place);
        return;
    }
    if (health != Q_EGONE && health != Q_EAGAIN) {
        violation_report(&bed->violation, "stops", "host %u stops: %s", place, reason);
    }
    hosts_crash(bed, place, false);
    if (health == Q_EAGAIN || (health == Q_EGONE && start_over(bed, place))) {
        hosts_start(bed, place);
    }
}

static void check_membership(struct testbed *bed, node_id place, const struct cluster_map *map)
{
    struct testbed_host *host = &bed->hosts[place];
    if (host->must_idle && (bed->round.added & host_bit(place)) == 0) {
        violation_report(&bed->violation, "removal",
                         "host %u was removed, and is in %s cluster although nobody added it",
                         place, map->cluster_id == bed->first_cluster_id ? "the" : "another");
    }
    host->must_idle = false;
    host->was_removed = false;
    if (bed->first_cluster_id == 0) {
        bed->first_cluster_id = map->cluster_id;
    }
    if (map->cluster_id != bed->first_cluster_id && !bed->has_gone_alone) {
        violation_report(&bed->violation, "one_cluster", "host %u is in a second cluster", place);
    }
    struct foreign_status foreign[FOREIGN_CLUSTERS_MAX];
    if (node_foreign_clusters(host->front.node->control, foreign) > 0 && foreign[0].has_diverged) {
        violation_report(&bed->violation, "one_map", "host %u reports a second live map", place);
    }
}

void hosts_configure(const struct testbed *bed, node_id place, struct node_options *out_options)
{
    const struct testbed_host *host = &bed->hosts[place];
    *out_options = SERVER_DEFAULTS;
    out_options->await_invite = host->awaits_invite;
    testnet_address(&bed->testnet, place, out_options->self);
    if (!host->is_founder) {
        testnet_address(&bed->testnet, place, out_options->addresses[out_options->address_count++]);
    }
    for (node_id other = 1; other <= TESTBED_HOSTS; other++) {
        if ((host->listed & host_bit(other)) != 0) {
            testnet_address(&bed->testnet, other,
                            out_options->addresses[out_options->address_count++]);
        }
    }
    profiles_tune(bed->driver->name, out_options);
    bed->driver->configure(bed, place, out_options);
}

void hosts_found(struct testbed *bed)
{
    for (node_id place = 1; place <= bed->founder_count; place++) {
        struct testbed_host *host = &bed->hosts[place];
        host->is_installed = true;
        host->is_founder = true;
        host->listed = host_bit(bed->founder_count + 1) - host_bit(1);
        hosts_start(bed, place);
    }
}

void hosts_install(struct testbed *bed, node_id place, uint32_t listed)
{
    struct testbed_host *host = &bed->hosts[place];
    if (place != NODE_NONE && !host->is_installed) {
        host->is_installed = true;
        host->is_founder = false;
        host->listed = listed;
        host->awaits_invite = listed == 0;
        hosts_start(bed, place);
    }
}

node_id hosts_pick_spare(struct testbed *bed, const struct cluster_map *map, bool lists_members)
{
    const uint32_t members = hosts_in_map(map);
    const node_id place = testbed_pick(bed, TESTBED_ALL_HOSTS & ~members);
    hosts_install(bed, place, lists_members ? members : 0);
    return place;
}

void hosts_start(struct testbed *bed, node_id place)
{
    struct testbed_host *host = &bed->hosts[place];
    if (!host->is_installed || testnet_node(&bed->testnet, place) != NULL) {
        return;
    }
    testbed_trace(bed, "host %u starts%s", place,
                  host->storage.disk == NULL ? " on an empty disk" : "");
    host->front = (struct front){.env = &bed->testnet.places[place].env,
                                 .started_at_ms = testbed_now(bed),
                                 .value_size_max = VALUE_SIZE_MAX,
                                 .data_directory = "/sim",
                                 .place = host->is_founder ? place - 1 : 0,
                                 .partition_size = (uint8_t)bed->layout};
    front_init(&host->front);
    char error[ERROR_SIZE] = "";
    int err = start_node(bed, place, error);
    if (err == Q_EGONE && start_over(bed, place)) {
        err = start_node(bed, place, error);
    }
    if (err == Q_OK) {
        host->front.awaits_invite = node_awaits_invite(host->front.node->ctx);
    } else if (host->is_installed) {
        violation_report(&bed->violation, "start", "host %u does not start: %s", place, error);
    }
}

void hosts_crash(struct testbed *bed, node_id place, bool loses_power)
{
    const struct testnet_storage *storage = &bed->hosts[place].storage;
    if (testnet_node(&bed->testnet, place) == NULL) {
        return;
    }
    kept_data_note_all(bed);
    testbed_trace(bed, "host %u %s", place, loses_power ? "loses power" : "exits");
    (loses_power ? disk_power_loss : disk_kill)(storage->disk);
    sim_engine_power_off(storage->engine);
    bed->testnet.places[place].is_isolated = true; /* A dead process cancels no requests. */
    sockets_reset(bed, place);
    if (bed->hosts[place].front.force_single_node != NULL) {
        force_single_node_restarted(&bed->hosts[place].front, false); /* Frees its view change. */
    }
    stop_node(bed, place);
    bed->testnet.places[place].is_isolated = false;
    for (node_id other = 1; other <= TESTBED_HOSTS; other++) {
        testnet_drop_mail(&bed->testnet, other, place);
        if (loses_power) {
            testnet_drop_mail(&bed->testnet, place, other);
        }
    }
}

const struct cluster_map *hosts_map(const struct testbed *bed, node_id place)
{
    const struct node *node = testnet_node(&bed->testnet, place);
    return node != NULL ? node_map(node->ctx) : NULL;
}

node_id hosts_place_of(const struct cluster_node *member)
{
    return (node_id)(member->peer.text[strlen("10.0.0.")] - '0');
}

uint32_t hosts_in_map(const struct cluster_map *map)
{
    uint32_t hosts = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        hosts |= host_bit(hosts_place_of(&map->nodes[i]));
    }
    return hosts;
}

uint32_t hosts_of_members(const struct cluster_map *map, const struct cluster_members *members)
{
    uint32_t hosts = 0;
    for (size_t i = 0; i < members->count; i++) {
        hosts |= host_bit(hosts_place_of(cluster_map_node(map, members->nodes[i])));
    }
    return hosts;
}

uint32_t hosts_without_shard(const struct cluster_map *map)
{
    uint32_t hosts = hosts_in_map(map);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        /* The new shards of an unfinished reshard are not in the view yet. */
        if (cluster_shard_is_leaderless(map, shard) &&
            cluster_map_keyspace(map, shard->keyspace)->succeeds == KEYSPACE_NONE) {
            const struct cluster_members members = cluster_shard_members(shard);
            hosts &= ~hosts_of_members(map, &members);
        }
    }
    return hosts;
}

uint32_t hosts_installed(const struct testbed *bed)
{
    uint32_t hosts = 0;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        hosts |= bed->hosts[place].is_installed ? host_bit(place) : 0;
    }
    return hosts;
}

uint32_t hosts_in_cluster(const struct testbed *bed)
{
    uint32_t hosts = 0;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        hosts |= hosts_map(bed, place) != NULL ? host_bit(place) : 0;
    }
    return hosts;
}

uint64_t hosts_after_turn(void *context, node_id place)
{
    struct testbed *bed = context;
    struct testbed_host *host = &bed->hosts[place];
    const struct node *node = host->front.node;
    const char *reason = NULL;
    front_turn(&host->front);
    if (handover_is_pending(node->control)) {
        note_dropped(bed, place);
    }
    if (node_map(node->ctx) != NULL && !bed->has_forked_map) {
        check_membership(bed, place, node_map(node->ctx));
        losses_note_map(bed, place);
    }
    host->is_ending = node_health(node->ctx, &reason) != Q_OK ||
                      (force_single_node_turn(&host->front) && !bed->testnet.places[place].has_job);
    const uint64_t front_ms = front_deadline(&host->front);
    const uint64_t alone_ms = force_single_node_deadline(&host->front);
    return front_ms < alone_ms ? front_ms : alone_ms;
}

void hosts_step(struct testbed *bed)
{
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if (bed->hosts[place].is_ending) {
            end_process(bed, place);
        }
    }
}
