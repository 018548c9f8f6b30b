/* Runs core/cluster/boot: identity file, hellos, and the moment the cluster is known. */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "core/cluster/boot/boot.h"
#include "core/cluster/boot/witness.h"
#include "node/context/context.h"
#include "node/control/membership/founding_file.h"
#include "node/control/membership/joining.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/strangers.h"

#include <stdio.h>

#define ADVICE                                                                                     \
    "do not delete it: leave this node stopped and let the others go on; started on an empty "     \
    "data directory it comes back as a new member"

static int parse_list(struct node *node, char *error, size_t error_size)
{
    struct cluster_list *list = &node->list;
    *list = (struct cluster_list){.shard_count = (uint16_t)node->options.shard_count,
                                  .replication = (uint8_t)node->options.replication};
    for (size_t i = 0; i < node->options.address_count; i++) {
        const char *address = node->options.addresses[i];
        if (cluster_address_set(&list->addresses[i], bytes_of_text(address)) != Q_OK) {
            (void)snprintf(error, error_size, "'%s' is not a HOST:PORT address", address);
            return Q_EINVAL;
        }
        list->count++;
    }
    if (cluster_list_sort(list) != Q_OK) {
        (void)snprintf(error, error_size, "the cluster list must hold 1 to %d different addresses",
                       CLUSTER_NODES_MAX);
        return Q_EINVAL;
    }
    return Q_OK;
}

static int load_identity(struct node *node, char *error, size_t error_size)
{
    struct identity *identity = &node->identity;
    int err = identity_load(node->files, identity);
    if (err == Q_ENOTFOUND) {
        Q_MARK(IDENTITY_FIRST);
        *identity = (struct identity){
            .nonce = cluster_nonce_new(prng_next(&node->prng), node->options.version_max)};
        err = Q_OK;
    }
    if (err == Q_OK && identity->cluster_id == 0) {
        /* Until there is a map the address is whatever the node is started with. */
        err = cluster_address_set(&identity->address, bytes_of_text(node->options.self));
    }
    if (err == Q_OK) {
        node->incarnation_before = identity->incarnation;
        identity->incarnation = incarnation_after(node->incarnation_before, prng_next(&node->prng));
        err = identity_store(node->files, identity);
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the identity file of the data directory cannot be used: %s%s",
                       err_text(err), err == Q_ECORRUPT ? "; " ADVICE : "");
    }
    return err;
}

/* A founder that has moved is, for the machine that founds clusters, still where it was. At an
 * address that was another founder's, it is refused. */
static struct cluster_address founding_address(const struct node *node,
                                               const struct cluster_address *self)
{
    const struct identity *identity = &node->identity;
    const struct cluster_list *list = &identity->map.list;
    const bool is_listed = cluster_list_find(list, cluster_address_bytes(self)) != NODE_NONE;
    const bool has_moved = cluster_address_compare(self, &identity->address) == 0 || !is_listed;
    return identity->map.version > 0 && has_moved ? list->addresses[identity->self - 1] : *self;
}

static int start_boot(struct node *node, char *error, size_t error_size)
{
    struct cluster_address self;
    int err = parse_list(node, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    struct boot_config config = {
        .list = node->list,
        .run = prng_next(&node->prng),
        .nonce = node->identity.nonce,
        .map = node->identity.map,
        .by_majority = node->options.boots_by_majority,
        .never_founds = node->options.never_founds,
        .wait_ms = node->options.founding_wait_ms,
        .voter_count = cluster_voters_wanted(node->list.count),
        .joins_formed = node->options.joins_formed,
    };
    if (config.by_majority && config.map.version == 0) {
        err = founding_file_load(node->files, config.nonce, &config.list, &config.vote);
        if (err != Q_OK) {
            (void)snprintf(error, error_size,
                           "the file %s of the data directory cannot be used: %s; while no cluster "
                           "has formed, start this node with the list it had",
                           FOUNDING_PATH, err_text(err));
            return err;
        }
    }
    if (config.map.version == 0) {
        err = founding_file_load_known(node->files, &config.list, &config.existing);
        if (err != Q_OK) {
            (void)snprintf(error, error_size,
                           "the file %s of the data directory cannot be used: %s; the directory "
                           "holds no data yet: empty it and start this node with --join",
                           KNOWN_CLUSTER_PATH, err_text(err));
            return err;
        }
    }
    const int address_err = cluster_address_set(&self, bytes_of_text(node->options.self));
    Q_CHECK(address_err == Q_OK); /* check_options has looked at it. */
    config.self = founding_address(node, &self);
    err = boot_init(&node->membership->boot, &config, node->now_ms, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    /* A disk with a map wins over the list. */
    node->membership->has_boot = true;
    node->list = node->membership->boot.config.list;
    node->self = node->membership->boot.self;
    peers_follow_list(node);
    return Q_OK;
}

static int check_options(const struct node *node, char *error, size_t error_size)
{
    const struct node_options *options = &node->options;
    struct cluster_address self;
    struct cluster_name zone;
    if (options->shard_count > SHARDS_MAX) {
        (void)snprintf(error, error_size, "%u shards are too many: there may be %d",
                       options->shard_count, SHARDS_MAX);
        return Q_EINVAL;
    }
    if (options->replication > CLUSTER_REPLICAS_MAX) {
        (void)snprintf(error, error_size, "%u replicas are too many: there may be %d",
                       options->replication, CLUSTER_REPLICAS_MAX);
        return Q_EINVAL;
    }
    if (cluster_address_set(&self, bytes_of_text(options->self)) != Q_OK) {
        (void)snprintf(error, error_size, "'%s' is not a HOST:PORT address", options->self);
        return Q_EINVAL;
    }
    if (cluster_name_set(&zone, bytes_of_text(options->zone)) != Q_OK) {
        (void)snprintf(error, error_size,
                       "'%s' is not the name of a zone: up to 63 letters, digits, '.', '_', '-'",
                       options->zone);
        return Q_EINVAL;
    }
    return Q_OK;
}

int boot_driver_start(struct node *node, char *error, size_t error_size)
{
    int err = check_options(node, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    err = load_identity(node, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    node->self = node->identity.self;
    const bool has_cluster = node->identity.cluster_id != 0;
    if (has_cluster && node->identity.map.version == 0) {
        return Q_OK; /* It has joined: the map says all there is to know. */
    }
    if (!has_cluster && (node->options.contact_count > 0 || node->options.await_invite)) {
        return joining_start(node, error, error_size);
    }
    return start_boot(node, error, error_size);
}

static void write_hello(const struct node *node, bool asks, struct buf *out)
{
    struct writer w = writer_of(buf_reserve(out, BOOT_HELLO_SIZE_MAX), BOOT_HELLO_SIZE_MAX);
    boot_write_hello(&node->membership->boot, asks, &w);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

static void send_notice(struct node *node, node_id to)
{
    struct buf *out = node_send_begin(node, to, PEER_HELLO);
    if (out != NULL) {
        struct writer w =
            writer_of(buf_reserve(out, CLUSTER_NOTICE_SIZE_MAX), CLUSTER_NOTICE_SIZE_MAX);
        boot_write_notice(&node->membership->boot, &w);
        Q_CHECK(!w.failed);
        buf_added(out, writer_size(&w));
        node_send_end(node, to);
    }
}

static void send_hello(struct node *node, node_id to, bool asks)
{
    if (boot_knows_existing(&node->membership->boot)) {
        send_notice(node, to);
    }
    struct buf *out = node_send_begin(node, to, PEER_HELLO);
    if (out != NULL) {
        write_hello(node, asks, out);
        node_send_end(node, to);
    }
}

/* To whoever said hello: perhaps nobody that is a peer, and it should hear why. */
static void reply_hello(struct node *node, const struct cluster_address *address)
{
    const node_id to = peers_id_at(node, address);
    if (to != NODE_NONE) {
        send_hello(node, to, false);
        return;
    }
    struct buf body = {0};
    write_hello(node, false, &body);
    strangers_tell(node, address, PEER_HELLO, buf_bytes(&body));
    buf_deinit(&body);
}

static void store_map(struct node *node)
{
    struct identity *identity = &node->identity;
    identity->map = node->membership->boot.map;
    identity->self = node->membership->boot.self;
    identity->cluster_id = node->membership->boot.map.cluster_id;
    const int err = identity_store(node->files, identity);
    if (err != Q_OK) {
        node_fail(node, err, "storing the cluster map in the identity file failed");
        return;
    }
    if (!cluster_list_equal(&node->list, &identity->map.list)) {
        if (!cluster_list_same_settings(&node->list, &identity->map.list)) {
            /* Requests have been dealt out by the numbers of this start. */
            node_fail(node, Q_EINVAL,
                      "the cluster was formed with other shards or replication than this node was "
                      "started with; they are stored now, start this node again");
            return;
        }
        /* The numbers were those of another list: whoever had one here is somebody else now. */
        node->list = identity->map.list;
        node->self = identity->self;
        peers_deinit(node);
        peers_follow_list(node);
    }
    boot_map_stored(&node->membership->boot);
    if (node->membership->boot.config.by_majority ||
        node->membership->boot.existing.cluster_id != 0) {
        founding_file_remove_all(node->files);
    }
}

static void store_existing(struct node *node)
{
    const struct boot *boot = &node->membership->boot;
    const int err = founding_file_store_known(node->files, &boot->config.list, &boot->existing);
    if (err != Q_OK) {
        node_fail(node, err, "storing the file %s failed", KNOWN_CLUSTER_PATH);
    }
}

static void store_vote(struct node *node)
{
    const struct boot *boot = &node->membership->boot;
    const int err = founding_file_store(node->files, boot->config.nonce, &boot->config.list,
                                        founding_own(&boot->founding));
    if (err != Q_OK) {
        node_fail(node, err, "storing the vote on the first cluster map in the file %s failed",
                  FOUNDING_PATH);
    }
}

static void do_effects(struct node *node, const struct boot_effects *effects)
{
    if (effects->store_existing) {
        store_existing(node);
    }
    if (effects->store_vote) {
        store_vote(node);
    }
    if (effects->store_map && node->failure == Q_OK) {
        store_map(node);
    }
    if (node->failure != Q_OK) {
        return;
    }
    for (size_t i = 0; i < effects->send_count; i++) {
        send_hello(node, effects->send[i], true);
    }
    if (effects->reply) {
        reply_hello(node, &effects->reply_to);
    }
    if (effects->lost_disk) {
        joining_lost_disk(node, &effects->reply_to);
    }
    if (effects->log) {
        char text[BOOT_TEXT_SIZE_MAX];
        if (boot_text(&node->membership->boot, node->now_ms, text, sizeof text) > 0) {
            log_event(LOG_WARN, "cluster_boot", "state=\"%s\"", text);
        }
    }
}

static void tell_connections(struct node *node)
{
    for (size_t i = 0; i < node_peer_count(node) && node->membership->boot.state == BOOT_WAITING;
         i++) {
        const struct peer *peer = node_peer_at(node, i);
        boot_set_connected(&node->membership->boot, node->now_ms, peer->id, peer->connected);
    }
}

/* A member that joined has no genesis to show, but may be the only survivor that an empty node can
 * reach. */
static void answer_as_member(struct node *node, struct bytes hello)
{
    struct cluster_address sender;
    if (!boot_hello_seeks_cluster(hello, &sender)) {
        return;
    }
    const bool is_listed =
        cluster_map_node_by_peer(node->view.map, cluster_address_bytes(&sender)) != NULL;
    const struct cluster_notice notice = {
        .standing = is_listed ? NOTICE_LISTED : NOTICE_UNLISTED,
        .sender = node->identity.address,
        .cluster = {.cluster_id = node_cluster_id(node), .member = node->identity.address},
    };
    uint8_t body[CLUSTER_NOTICE_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    cluster_notice_write(&w, &notice);
    Q_CHECK(!w.failed);
    const node_id to = peers_id_at(node, &sender);
    struct buf *out = node_send_begin(node, to, PEER_HELLO);
    if (out != NULL) {
        buf_append(out, bytes_of(body, writer_size(&w)));
        node_send_end(node, to);
    } else if (to == NODE_NONE) {
        strangers_tell(node, &sender, PEER_HELLO, bytes_of(body, writer_size(&w)));
    }
}

void boot_driver_tick(struct node *node)
{
    struct boot_effects effects;
    const struct boot *boot = &node->membership->boot;
    if (!node->membership->has_boot ||
        (boot->state == BOOT_DONE && node->now_ms < boot_next_deadline(boot))) {
        return;
    }
    tell_connections(node);
    boot_tick(&node->membership->boot, node->now_ms, &effects);
    do_effects(node, &effects);
}

void boot_driver_receive(struct node *node, struct bytes body)
{
    struct boot_effects effects;
    if (!node->membership->has_boot) {
        if (node->booted) {
            answer_as_member(node, body);
        }
        return;
    }
    tell_connections(node);
    if (boot_receive(&node->membership->boot, node->now_ms, body, &effects) == Q_OK) {
        do_effects(node, &effects);
    }
}

void boot_driver_claimed(struct node *node, const struct known_cluster *cluster)
{
    const struct cluster_notice notice = {
        .standing = NOTICE_LISTED, .sender = cluster->member, .cluster = *cluster};
    uint8_t body[CLUSTER_NOTICE_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    cluster_notice_write(&w, &notice);
    Q_CHECK(!w.failed);
    boot_driver_receive(node, bytes_of(body, writer_size(&w)));
}

uint64_t boot_driver_deadline(const struct node *node)
{
    return node->membership->has_boot ? boot_next_deadline(&node->membership->boot) : UINT64_MAX;
}
