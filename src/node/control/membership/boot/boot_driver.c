/* Drives the bootstrap protocol (core/cluster/boot): stores the identity file, sends hellos, and
 * starts the replicas once the cluster is known. */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "core/cluster/boot/boot.h"
#include "core/cluster/boot/high_water_mark.h"
#include "core/cluster/version.h"
#include "node/context/context.h"
#include "node/control/map/removal.h"
#include "node/control/membership/boot/founding_file.h"
#include "node/control/membership/boot/member_reports.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"
#include "node/links/nonmembers.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"

#include <stdio.h>

#define ADVICE                                                                                     \
    "do not delete it: leave this node stopped and let the others go on; started on an empty "     \
    "data directory it comes back as a new member"

static int parse_list(struct node_context *ctx, char *error, size_t error_size)
{
    struct cluster_list *list = &ctx->list;
    *list = (struct cluster_list){.shard_count = (uint16_t)ctx->options.shard_count,
                                  .replication = (uint8_t)ctx->options.replication,
                                  .awaits_restore = ctx->options.awaits_restore};
    for (size_t i = 0; i < ctx->options.address_count; i++) {
        const char *address = ctx->options.addresses[i];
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

static int load_identity(struct node_context *ctx, char *error, size_t error_size)
{
    struct identity *identity = &ctx->identity;
    int err = identity_load(ctx->files, identity);
    if (err == Q_ENOTFOUND) {
        Q_MARK(IDENTITY_FIRST);
        *identity = (struct identity){
            .nonce = cluster_nonce_new(prng_next(&ctx->prng), ctx->options.version_max)};
        err = Q_OK;
    }
    if (err == Q_OK && identity->cluster_id == 0) {
        /* Until there is a map the address is whatever the node is started with. */
        err = cluster_address_set(&identity->address, bytes_of_text(ctx->options.self));
    }
    if (err == Q_OK) {
        ctx->incarnation_before = identity->incarnation;
        identity->incarnation = incarnation_after(ctx->incarnation_before, prng_next(&ctx->prng));
        err = identity_store(ctx->files, identity);
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the identity file of the data directory cannot be used: %s%s",
                       err_text(err), err == Q_ECORRUPT ? "; " ADVICE : "");
    }
    return err;
}

/* Returns the address to use in the bootstrap protocol. A founder that has moved keeps its original
 * address there. If it has moved to another founder's address, that address is returned, and
 * boot_init refuses it. */
static struct cluster_address founding_address(const struct node_context *ctx,
                                               const struct cluster_address *self)
{
    const struct identity *identity = &ctx->identity;
    const struct cluster_list *list = &identity->map.list;
    const bool is_listed = cluster_list_find(list, cluster_address_bytes(self)) != NODE_NONE;
    const bool has_moved = cluster_address_compare(self, &identity->address) == 0 || !is_listed;
    return identity->map.version > 0 && has_moved ? list->addresses[identity->self - 1] : *self;
}

static int load_existing(struct node_context *ctx,
                         struct boot_config *config,
                         char *error,
                         size_t error_size)
{
    const char *path = KNOWN_CLUSTER_PATH;
    int err = founding_file_load_known(ctx->files, &config->list, &config->existing);
    if (err == Q_OK && config->existing.cluster_id != 0 && config->empty_check != NULL) {
        path = KNOWN_MEMBERS_PATH;
        err = founding_file_load_members(ctx->files, &config->empty_check->known);
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the file %s of the data directory cannot be used: %s; the directory "
                       "holds no data yet: empty it and start this node with --join",
                       path, err_text(err));
    }
    return err;
}

static int start_boot(struct control *control, char *error, size_t error_size)
{
    int err = parse_list(control->ctx, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    struct boot_config config = {
        .list = control->ctx->list,
        .run = prng_next(&control->ctx->prng),
        .nonce = control->ctx->identity.nonce,
        .map = control->ctx->identity.map,
        .version_min = CLUSTER_VERSION_MIN,
        .by_majority = control->ctx->options.boots_by_majority,
        .never_founds = control->ctx->options.never_founds,
        .wait_ms = control->ctx->options.founding_wait_ms,
        .voter_count = cluster_voters_wanted(control->ctx->list.count),
        .joins_formed = control->ctx->options.joins_formed,
        .empty_check = control->membership->empty_check,
    };
    if (config.by_majority && config.map.version == 0) {
        err = founding_file_load(control->ctx->files, config.nonce, &config.list, &config.vote);
        if (err != Q_OK) {
            (void)snprintf(error, error_size,
                           "the file %s of the data directory cannot be used: %s; while no cluster "
                           "has formed, start this node with the list it had",
                           FOUNDING_PATH, err_text(err));
            return err;
        }
    }
    err = config.map.version == 0 ? load_existing(control->ctx, &config, error, error_size) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    const struct cluster_address self = membership_own_address(control->ctx);
    config.self = founding_address(control->ctx, &self);
    err = boot_init(&control->membership->boot, &config, control->ctx->now_ms, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    /* A stored map overrides the list. */
    control->membership->has_boot = true;
    control->ctx->list = control->membership->boot.config.list;
    control->ctx->self = control->membership->boot.self;
    peers_follow_list(control->links);
    return Q_OK;
}

static int check_options(const struct node_context *ctx, char *error, size_t error_size)
{
    const struct node_options *options = &ctx->options;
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

/* Every node in a removed node's list may have left too, so it also asks the members that its
 * stored removal names. Listed members answer its hellos. */
static void ask_unlisted_members(struct control *control)
{
    const struct removal *removal = control->removal;
    for (size_t i = 0; removal != NULL && i < removal->member_count; i++) {
        const struct cluster_address *member = &removal->members[i];
        if (cluster_list_find(&control->ctx->list, cluster_address_bytes(member)) == NODE_NONE) {
            joining_lost_disk(control, member);
        }
    }
}

int boot_driver_start(struct control *control, char *error, size_t error_size)
{
    int err = check_options(control->ctx, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    err = load_identity(control->ctx, error, error_size);
    if (err == Q_OK) {
        err = removal_start(control, error, error_size);
    }
    if (err != Q_OK) {
        return err;
    }
    control->ctx->self = control->ctx->identity.self;
    member_reports_start(control);
    const bool has_cluster = control->ctx->identity.cluster_id != 0;
    if (has_cluster && control->ctx->identity.map.version == 0) {
        return Q_OK; /* The node joined after the founding, so it needs no bootstrap. */
    }
    if (!has_cluster &&
        (control->ctx->options.contact_count > 0 || control->ctx->options.await_invite)) {
        return joining_start(control, error, error_size);
    }
    err = start_boot(control, error, error_size);
    if (err == Q_OK) {
        ask_unlisted_members(control);
    }
    return err;
}

static void write_hello(const struct control *control, bool asks, struct buf *out)
{
    struct writer w = writer_of(buf_reserve(out, BOOT_HELLO_SIZE_MAX), BOOT_HELLO_SIZE_MAX);
    boot_write_hello(&control->membership->boot, asks, &w);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

static void send_notice(struct control *control, node_id to)
{
    struct buf *out = links_send_begin(control->links, to, PEER_HELLO);
    if (out != NULL) {
        struct writer w =
            writer_of(buf_reserve(out, CLUSTER_NOTICE_SIZE_MAX), CLUSTER_NOTICE_SIZE_MAX);
        boot_write_notice(&control->membership->boot, &w);
        Q_CHECK(!w.failed);
        buf_added(out, writer_size(&w));
        links_send_end(control->links, to);
    }
}

static void send_hello(struct control *control, node_id to, bool asks)
{
    const struct boot *boot = &control->membership->boot;
    const struct peer *peer = links_peer(control->links, to);
    if (peer != NULL && (boot_is_done(boot) || boot_knows_existing(boot))) {
        member_reports_send(control, &peer->address, asks);
    }
    if (boot_has_notice(boot, control->ctx->now_ms)) {
        send_notice(control, to);
    }
    struct buf *out = links_send_begin(control->links, to, PEER_HELLO);
    if (out != NULL) {
        write_hello(control, asks, out);
        links_send_end(control->links, to);
    }
}

/* Replies to a hello. The sender may not be a peer, but should still learn why it is refused. */
static void reply_hello(struct control *control, const struct cluster_address *address)
{
    const node_id to = peers_id_at(control->links, address);
    if (to != NODE_NONE) {
        send_hello(control, to, false);
        return;
    }
    if (boot_is_done(&control->membership->boot)) {
        member_reports_send(control, address, false);
    }
    struct buf body = {0};
    write_hello(control, false, &body);
    nonmembers_send(control->links, address, PEER_HELLO, buf_bytes(&body));
    buf_deinit(&body);
}

static void greet_member(struct control *control, const struct cluster_address *address)
{
    struct buf body = {0};
    write_hello(control, true, &body);
    boot_driver_send(control, address, buf_bytes(&body));
    buf_deinit(&body);
}

static void store_map(struct control *control)
{
    struct identity *identity = &control->ctx->identity;
    identity->map = control->membership->boot.map;
    identity->self = control->membership->boot.self;
    identity->cluster_id = control->membership->boot.map.cluster_id;
    const int err = identity_store(control->ctx->files, identity);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "storing the cluster map in the identity file failed");
        return;
    }
    control->ctx->list.awaits_restore = identity->map.list.awaits_restore;
    if (!cluster_list_equal(&control->ctx->list, &identity->map.list)) {
        if (!cluster_list_same_settings(&control->ctx->list, &identity->map.list)) {
            /* Waiting requests were already routed by this start's settings. */
            node_fail(control->ctx, Q_EINVAL,
                      "the cluster was formed with other shards or replication than this node was "
                      "started with; they are stored now, start this node again");
            return;
        }
        /* The adopted map has a different list, so the node ids have changed: rebuild the peers. */
        control->ctx->list = identity->map.list;
        control->ctx->self = identity->self;
        peers_deinit(control->links);
        peers_follow_list(control->links);
    }
    boot_map_stored(&control->membership->boot);
    if (control->membership->boot.config.by_majority || control->membership->empty_check != NULL ||
        control->membership->boot.existing.cluster_id != 0) {
        founding_file_remove_all(control->ctx->files);
    }
}

static void store_existing(struct control *control)
{
    const struct boot *boot = &control->membership->boot;
    const int err =
        founding_file_store_known(control->ctx->files, &boot->config.list, &boot->existing);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "storing the file %s failed", KNOWN_CLUSTER_PATH);
    }
}

static void store_vote(struct control *control)
{
    const struct boot *boot = &control->membership->boot;
    const int err = founding_file_store(control->ctx->files, boot->config.nonce, &boot->config.list,
                                        founding_own(&boot->founding));
    if (err != Q_OK) {
        node_fail(control->ctx, err,
                  "storing the vote on the first cluster map in the file %s failed", FOUNDING_PATH);
    }
}

static void forget_existing(struct control *control)
{
    log_event(LOG_WARN, "cluster_forgotten", "reason=\"%s\"",
              "all nodes of the previous cluster are empty, so its keys are lost");
    founding_file_remove_known(control->ctx->files);
    joining_cancel(control);
}

static void do_effects(struct control *control, const struct boot_effects *effects)
{
    member_reports_store(control);
    if (effects->store_existing && control->ctx->failure == Q_OK) {
        store_existing(control);
    }
    if (effects->store_vote) {
        store_vote(control);
    }
    if (effects->store_map && control->ctx->failure == Q_OK) {
        store_map(control);
    }
    if (control->ctx->failure != Q_OK) {
        return;
    }
    if (effects->forget_existing) {
        forget_existing(control);
    }
    if (effects->ask_unlisted) {
        member_reports_ask_unlisted(control);
    }
    for (size_t i = 0; i < effects->send_count; i++) {
        send_hello(control, effects->send[i], true);
    }
    if (effects->greet_member) {
        greet_member(control, &effects->member);
    }
    if (effects->reply) {
        reply_hello(control, &effects->reply_to);
    }
    if (effects->lost_disk) {
        joining_lost_disk(control, &effects->reply_to);
    }
    if (effects->log) {
        char text[BOOT_TEXT_SIZE_MAX];
        if (boot_text(&control->membership->boot, control->ctx->now_ms, text, sizeof text) > 0) {
            log_event(LOG_WARN, "cluster_boot", "state=\"%s\"", text);
        }
    }
}

static void report_connections(struct control *control)
{
    for (size_t i = 0;
         i < links_peer_count(control->links) && control->membership->boot.state == BOOT_WAITING;
         i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        boot_set_connected(&control->membership->boot, control->ctx->now_ms, peer->id,
                           peer->connected);
    }
}

/* Answers a hello with a notice. A member that joined after the founding has no genesis map to
 * send, but may be the only survivor that an empty node can reach. */
static void answer_as_member(struct control *control, struct bytes hello)
{
    struct cluster_address sender;
    if (!boot_hello_seeks_cluster(hello, &sender)) {
        return;
    }
    const bool is_listed =
        cluster_map_node_by_peer(control->ctx->view.map, cluster_address_bytes(&sender)) != NULL;
    const struct cluster_notice notice = {
        .standing = is_listed ? NOTICE_LISTED : NOTICE_UNLISTED,
        .sender = control->ctx->identity.address,
        .cluster = {.cluster_id = node_cluster_id(control->ctx),
                    .member = control->ctx->identity.address},
    };
    uint8_t body[CLUSTER_NOTICE_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    cluster_notice_write(&w, &notice);
    Q_CHECK(!w.failed);
    member_reports_send(control, &sender, false);
    boot_driver_send(control, &sender, bytes_of(body, writer_size(&w)));
}

void boot_driver_send(struct control *control, const struct cluster_address *to, struct bytes body)
{
    const node_id peer = peers_id_at(control->links, to);
    if (peer != NODE_NONE) {
        links_send(control->links, peer, PEER_HELLO, body);
    } else {
        nonmembers_send(control->links, to, PEER_HELLO, body);
    }
}

void boot_driver_tick(struct control *control)
{
    struct boot_effects effects;
    const struct boot *boot = &control->membership->boot;
    if (!control->membership->has_boot ||
        (boot->state == BOOT_DONE && control->ctx->now_ms < boot_next_deadline(boot))) {
        return;
    }
    report_connections(control);
    boot_tick(&control->membership->boot, control->ctx->now_ms, &effects);
    do_effects(control, &effects);
}

void boot_driver_receive(struct control *control, struct bytes body)
{
    struct boot_effects effects;
    if (member_reports_receive(control, body)) {
        return;
    }
    if (!control->membership->has_boot) {
        if (control->ctx->booted) {
            answer_as_member(control, body);
        }
        return;
    }
    report_connections(control);
    if (boot_receive(&control->membership->boot, control->ctx->now_ms, body, &effects) == Q_OK) {
        do_effects(control, &effects);
    }
}

void boot_driver_claimed(struct control *control, const struct known_cluster *cluster)
{
    const struct cluster_notice notice = {
        .standing = NOTICE_LISTED, .sender = cluster->member, .cluster = *cluster};
    uint8_t body[CLUSTER_NOTICE_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    cluster_notice_write(&w, &notice);
    Q_CHECK(!w.failed);
    boot_driver_receive(control, bytes_of(body, writer_size(&w)));
}

uint64_t boot_driver_deadline(const struct control *control)
{
    return control->membership->has_boot ? boot_next_deadline(&control->membership->boot)
                                         : UINT64_MAX;
}
