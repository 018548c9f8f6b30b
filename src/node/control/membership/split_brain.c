/* Exchanges claims, by which two clusters that count the same node as a member detect each other
 * (split_brain.h). A verdict is this cluster's decision about another one: the newer cluster
 * refuses writes until the operator keeps one of them. */
#include "node/control/membership/split_brain.h"

#include "base/check.h"
#include "base/os/log.h"
#include "core/cluster/version.h"
#include "node/context/context.h"
#include "node/context/old_data/old_map.h"
#include "node/control/disaster/abandoned.h"
#include "node/control/disaster/excluded_nodes.h"
#include "node/control/disaster/rejoin_notice.h"
#include "node/control/membership/boot/member_reports.h"
#include "node/control/membership/map_fork.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/control/membership/split_brain_file.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/nonmembers.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"

#include <stdio.h>

static struct split_brain *split_brain_of(const struct control *control)
{
    return &control->membership->claims;
}

/* ---- the cluster's age ---- */

static bool is_special(uint64_t ms)
{
    return ms == CLAIM_AGE_UNKNOWN || ms == CLAIM_AGE_OLDEST;
}

/* Converts a wall-clock time to an age, or an age to a wall-clock time. */
static uint64_t before_now(const struct node_context *ctx, uint64_t ms)
{
    if (is_special(ms)) {
        return ms;
    }
    const uint64_t now_ms = ctx->env->wall_ms(ctx->env->context);
    return now_ms > ms ? now_ms - ms : 1;
}

static uint64_t own_age_ms(const struct control *control)
{
    return before_now(control->ctx, split_brain_of(control)->founded_ms);
}

/* Determines when the cluster was founded, if that is unknown. A node that has joined cannot tell,
 * and waits for a peer's claim. */
static void determine_age(struct control *control)
{
    struct split_brain *claims = split_brain_of(control);
    const struct cluster_genesis *genesis = &control->ctx->identity.map;
    if (claims->founded_ms != CLAIM_AGE_UNKNOWN) {
        return;
    }
    if (control->rescued != NULL || old_map_has_no_age(control->ctx)) {
        claims->founded_ms = CLAIM_AGE_OLDEST;
        claims->is_unstored = true;
    } else if (genesis->version > 0 && !claims->has_lost_age) {
        claims->founded_ms = before_now(control->ctx, 1);
        claims->is_unstored = true;
    }
}

/* ---- verdicts ---- */

static void log_verdict(const struct foreign_cluster *cluster)
{
    const unsigned long long id = cluster->id;
    if (cluster->verdict == FOREIGN_OLDER) {
        log_event(LOG_ERROR, "split_brain", "cluster=%016llx member=\"%s\" reason=\"%s\"", id,
                  cluster->member.text,
                  "that cluster is older and counts a node of this one as its member; writes are "
                  "refused until quorate split-brain keep is run");
    } else if (cluster->verdict < FOREIGN_FORMER) {
        log_event(LOG_WARN, "split_brain_resolved", "cluster=%016llx kept=%s", id,
                  cluster->verdict == FOREIGN_KEPT ? "that" : "this");
    }
}

static void follow_verdicts(struct control *control)
{
    struct split_brain *claims = split_brain_of(control);
    const bool must_stop = foreign_clusters_with(&claims->foreign, FOREIGN_KEPT) != NULL;
    control->ctx->has_split_brain =
        must_stop || foreign_clusters_with(&claims->foreign, FOREIGN_OLDER) != NULL;
    if (must_stop && claims->stops_at_ms == 0) {
        claims->stops_at_ms = control->ctx->now_ms + SPLIT_BRAIN_FAREWELL_MS;
    }
}

static void store_verdicts(struct control *control)
{
    struct split_brain *claims = split_brain_of(control);
    if (!claims->is_unstored) {
        return;
    }
    claims->is_unstored = false;
    const int err = split_brain_file_store(control->ctx->files, node_cluster_id(control->ctx),
                                           claims->founded_ms, &claims->foreign);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "storing the file " SPLIT_BRAIN_PATH " failed");
    }
}

/* ---- sending ---- */

static size_t write_claim(const struct control *control,
                          uint64_t member_nonce,
                          bool is_answer,
                          uint8_t body[CLAIM_SIZE_MAX])
{
    struct claim claim = {.is_answer = is_answer,
                          .member_nonce = member_nonce,
                          .sender_nonce = control->ctx->identity.nonce,
                          .age_ms = own_age_ms(control),
                          .verdicts = split_brain_of(control)->foreign};
    claim.sender = membership_own_address(control->ctx);
    struct writer w = writer_of(body, CLAIM_SIZE_MAX);
    claim_write(&w, &claim);
    Q_CHECK(!w.failed);
    return writer_size(&w);
}

static void send_to_peer(struct control *control, node_id to, bool is_answer)
{
    const struct cluster_node *member = cluster_map_node(control->ctx->view.map, to);
    if (member != NULL && !is_answer) {
        member_reports_send(control, &member->peer, false);
    }
    struct buf *out = member != NULL ? links_send_begin(control->links, to, PEER_CLAIM) : NULL;
    if (out == NULL) {
        return;
    }
    /* A member that is being removed must not rejoin, or stop another cluster's writes. */
    const uint64_t nonce = member->state == CLUSTER_NODE_REMOVING ? 0 : member->nonce;
    buf_added(out, write_claim(control, nonce, is_answer, buf_reserve(out, CLAIM_SIZE_MAX)));
    links_send_end(control->links, to);
}

static void answer_foreign(struct control *control, const struct cluster_address *address)
{
    uint8_t body[CLAIM_SIZE_MAX];
    const size_t size = write_claim(control, 0, true, body);
    nonmembers_send(control->links, address, PEER_CLAIM, bytes_of(body, size));
}

/* Sends claims to the peers that have not been heard since they connected, or to all peers. */
static void send_round(struct control *control, bool to_all)
{
    struct split_brain *claims = split_brain_of(control);
    const struct foreign_cluster *kept = foreign_clusters_with(&claims->foreign, FOREIGN_KEPT);
    claims->send_at_ms = UINT64_MAX;
    if (kept != NULL && kept->member.text[0] != '\0') {
        /* That cluster outlives this one, and passes the decision on to members that are down. */
        answer_foreign(control, &kept->member);
        claims->send_at_ms = control->ctx->now_ms + SPLIT_BRAIN_EVERY_MS;
    }
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        if (peer->connected && (to_all || peer->may_have_restarted)) {
            send_to_peer(control, peer->id, false);
            claims->send_at_ms = control->ctx->now_ms + SPLIT_BRAIN_EVERY_MS;
        }
    }
}

/* Stores a changed verdict, acts on it, and tells the other members. */
static void publish_verdicts(struct control *control)
{
    split_brain_of(control)->is_unstored = true;
    store_verdicts(control);
    follow_verdicts(control);
    if (control->ctx->failure == Q_OK) {
        send_round(control, true);
    }
}

/* Returns true if the verdict has changed. */
static bool note_verdict(struct control *control, const struct foreign_cluster *cluster)
{
    const bool is_news = foreign_clusters_note(&split_brain_of(control)->foreign, cluster);
    if (is_news) {
        log_verdict(cluster);
    }
    return is_news;
}

/* ---- receiving ---- */

static void hear_member(struct control *control, node_id from, const struct claim *claim)
{
    struct split_brain *claims = split_brain_of(control);
    if (claims->founded_ms == CLAIM_AGE_UNKNOWN && claim->age_ms != CLAIM_AGE_UNKNOWN) {
        claims->founded_ms = before_now(control->ctx, claim->age_ms);
        claims->is_unstored = true;
    }
    bool has_news = false;
    for (size_t i = 0; i < claim->verdicts.count; i++) {
        has_news = note_verdict(control, &claim->verdicts.all[i]) || has_news;
    }
    if (has_news) {
        publish_verdicts(control);
    }
    if (claim->is_answer || control->ctx->failure != Q_OK) {
        return;
    }
    const bool knows_more =
        (claim->age_ms == CLAIM_AGE_UNKNOWN && claims->founded_ms != CLAIM_AGE_UNKNOWN) ||
        foreign_clusters_are_ahead(&claims->foreign, &claim->verdicts);
    if (knows_more) {
        send_to_peer(control, from, true);
    }
    if (node_is_active(control->groups)) {
        liveness_send(control->groups, from); /* Any answer ends the sender's claims. */
    }
}

static bool is_in_contact(const struct control *control, uint64_t cluster_id)
{
    const struct foreign_clusters *foreign = &split_brain_of(control)->foreign;
    for (size_t i = 0; i < foreign->count; i++) {
        if (foreign->all[i].id == cluster_id) {
            return control->ctx->now_ms < foreign->all[i].contact_until_ms;
        }
    }
    return false;
}

/* `claimant_age_ms` is the other cluster's age if it claims this node, else CLAIM_AGE_UNKNOWN. */
static void on_foreign_cluster(struct control *control,
                               const struct known_cluster *other,
                               uint64_t claimant_age_ms)
{
    const uint64_t age_ms = own_age_ms(control);
    const bool is_older = age_ms != CLAIM_AGE_UNKNOWN && claimant_age_ms > age_ms;
    const bool was_in_contact = is_in_contact(control, other->cluster_id);
    const struct foreign_cluster cluster = {.id = other->cluster_id,
                                            .verdict = is_older ? FOREIGN_OLDER : FOREIGN_SEEN,
                                            .member = other->member,
                                            .contact_until_ms =
                                                control->ctx->now_ms + SPLIT_BRAIN_CONTACT_MS};
    const bool is_news = note_verdict(control, &cluster);
    if (!was_in_contact && is_in_contact(control, other->cluster_id)) {
        log_event(LOG_WARN, "foreign_cluster", "cluster=%016llx member=\"%s\" reason=\"%s\"",
                  (unsigned long long)other->cluster_id, other->member.text,
                  "that cluster and this one have a peer address in common; see quorate "
                  "split-brain status");
    }
    if (is_news) {
        publish_verdicts(control);
    }
}

static bool is_former(const struct control *control, uint64_t cluster_id)
{
    return foreign_clusters_verdict(&split_brain_of(control)->foreign, cluster_id) >=
           FOREIGN_FORMER;
}

/* A cluster that was given up tells the kept one, which tells the nodes that missed it. */
static void take_concession(struct control *control,
                            const struct known_cluster *other,
                            const struct claim *claim)
{
    const enum foreign_verdict ours =
        foreign_clusters_verdict(&claim->verdicts, node_cluster_id(control->ctx));
    const struct foreign_cluster cluster = {.id = other->cluster_id,
                                            .verdict = ours == FOREIGN_KEPT ? FOREIGN_CONCEDED
                                                                            : FOREIGN_KEPT,
                                            .member = other->member};
    if ((ours == FOREIGN_KEPT || ours == FOREIGN_CONCEDED) && note_verdict(control, &cluster)) {
        publish_verdicts(control);
    }
}

static void hear_foreign(struct control *control,
                         node_id from,
                         uint64_t cluster_id,
                         const struct claim *claim)
{
    const struct known_cluster other = {cluster_id, claim->sender};
    if (cluster_map_node_by_nonce(control->ctx->view.map, claim->sender_nonce) != NULL) {
        return; /* The sender is a member that a disaster recovery has not been applied to yet. */
    }
    if (is_former(control, cluster_id)) {
        const bool rejoins = foreign_clusters_verdict(&split_brain_of(control)->foreign,
                                                      cluster_id) == FOREIGN_FAILED_OVER;
        excluded_nodes_dismiss(control, from, claim->sender_nonce, &other, rejoins);
        return;
    }
    if (claim->member_nonce == control->ctx->identity.nonce) {
        return; /* The sender's cluster is this node's, before or after a disaster recovery. */
    }
    take_concession(control, &other, claim);
    /* A cluster that is removing its member at this address is reported, and stops no writes. */
    on_foreign_cluster(control, &other,
                       claim->member_nonce != 0 ? claim->age_ms : CLAIM_AGE_UNKNOWN);
    if (!claim->is_answer && control->ctx->failure == Q_OK) {
        answer_foreign(control, &claim->sender);
    }
}

void split_brain_note_claimed(struct control *control)
{
    split_brain_of(control)->claimed_until_ms = control->ctx->now_ms + SPLIT_BRAIN_EXPECTED_MS;
}

bool node_is_claimed(const struct control *control)
{
    return control->ctx->env->monotonic_ms(control->ctx->env->context) <
           split_brain_of(control)->claimed_until_ms;
}

void split_brain_receive(struct control *control,
                         node_id from,
                         uint64_t cluster_id,
                         struct reader *r)
{
    struct claim claim;
    claim_read(r, &claim);
    if (r->failed || cluster_id == 0) {
        return;
    }
    if (!control->ctx->booted) {
        if (claim.member_nonce != 0) {
            split_brain_note_claimed(control);
        } else if (!claim.is_answer && control->membership->has_boot) {
            /* That cluster is removing its member here. Rejoining would undo the removal. */
            boot_hold(&control->membership->boot, control->ctx->now_ms, cluster_id);
        }
        /* If the claim has this node's nonce, it is that member and only lacks the map. */
        if (claim.member_nonce != 0 && claim.member_nonce != control->ctx->identity.nonce) {
            boot_driver_claimed(control, &(struct known_cluster){cluster_id, claim.sender});
        }
        return;
    }
    determine_age(control);
    if (cluster_id != node_cluster_id(control->ctx)) {
        hear_foreign(control, from, cluster_id, &claim);
    } else if (links_peer(control->links, from) != NULL) {
        hear_member(control, from, &claim);
    }
}

void split_brain_receive_rejoin_notice(struct control *control,
                                       uint64_t cluster_id,
                                       struct reader *r)
{
    struct known_cluster twin = {.cluster_id = cluster_id};
    if (!rejoin_notice_receive(control, cluster_id, r, &twin.member) ||
        is_former(control, cluster_id)) {
        return;
    }
    if (split_brain_of(control)->twin_id != cluster_id) {
        split_brain_of(control)->twin_id = cluster_id;
        log_event(LOG_ERROR, "split_brain", "cluster=%016llx member=\"%s\" reason=\"%s\"",
                  (unsigned long long)cluster_id, twin.member.text,
                  "that cluster and this one were both recovered from the same cluster, and both "
                  "take writes; see quorate split-brain status");
    }
    on_foreign_cluster(control, &twin, CLAIM_AGE_UNKNOWN);
    if (control->ctx->failure == Q_OK) {
        answer_foreign(control, &twin.member); /* It passes on the operator's decision. */
    }
}

void split_brain_infer(struct control *control,
                       uint64_t cluster_id,
                       const struct peer_header *header)
{
    /* A map is also sent to a node that has left. */
    if (cluster_id != 0 && header->cluster_version < CLUSTER_VERSION_MIN &&
        header->type != PEER_MAP && !control->ctx->booted && control->membership->has_boot) {
        boot_hold(&control->membership->boot, control->ctx->now_ms, cluster_id);
    }
}

/* ---- the operator ---- */

size_t node_foreign_clusters(const struct control *control,
                             struct foreign_status out[FOREIGN_CLUSTERS_MAX])
{
    const struct foreign_clusters *foreign = &split_brain_of(control)->foreign;
    const uint64_t now_ms = control->ctx->env->monotonic_ms(control->ctx->env->context);
    size_t count = 0;
    const struct cluster_address *diverged = map_fork_contact(control);
    if (diverged != NULL) {
        out[count++] = (struct foreign_status){.cluster_id = node_cluster_id(control->ctx),
                                               .member = *diverged,
                                               .is_in_contact = true,
                                               .has_diverged = true};
    }
    for (size_t i = 0; i < foreign->count && count < FOREIGN_CLUSTERS_MAX; i++) {
        const struct foreign_cluster *cluster = &foreign->all[i];
        const struct foreign_status status = {.cluster_id = cluster->id,
                                              .member = cluster->member,
                                              .verdict = cluster->verdict,
                                              .is_twin =
                                                  cluster->id == split_brain_of(control)->twin_id,
                                              .is_in_contact = now_ms < cluster->contact_until_ms};
        if (status.is_in_contact || status.verdict == FOREIGN_OLDER ||
            status.verdict == FOREIGN_KEPT) {
            out[count++] = status;
        }
    }
    return count;
}

size_t node_former_clusters(const struct control *control, uint64_t out[FOREIGN_CLUSTERS_MAX])
{
    const struct foreign_clusters *foreign = &split_brain_of(control)->foreign;
    size_t count = 0;
    for (size_t i = 0; i < foreign->count; i++) {
        const struct foreign_cluster *cluster = &foreign->all[i];
        if (cluster->verdict == FOREIGN_FORMER || cluster->verdict == FOREIGN_FAILED_OVER) {
            out[count++] = cluster->id;
        }
    }
    return count;
}

bool node_refuses_writes(const struct node_context *ctx)
{
    return ctx->has_split_brain;
}

int node_keep_cluster(struct control *control, uint64_t cluster_id, char *error, size_t error_size)
{
    Q_CHECK(control->ctx->booted);
    control->ctx->now_ms = control->ctx->env->monotonic_ms(control->ctx->env->context);
    struct foreign_status foreign[FOREIGN_CLUSTERS_MAX];
    const size_t count = node_foreign_clusters(control, foreign);
    const bool keeps_own = cluster_id == node_cluster_id(control->ctx);
    bool is_known = keeps_own;
    for (size_t i = 0; i < count; i++) {
        is_known = is_known || foreign[i].cluster_id == cluster_id;
    }
    const char *refusal = NULL;
    if (!is_known) {
        refusal = "this node has not met that cluster: see quorate split-brain status";
    } else if (keeps_own && split_brain_of(control)->stops_at_ms != 0) {
        refusal = "this cluster has been given up already";
    } else if (keeps_own && map_fork_contact(control) != NULL && !control->ctx->has_split_brain) {
        refusal = "both sides of this split brain have that id: stop the nodes of one side instead";
    } else if (!keeps_own && foreign_clusters_verdict(&split_brain_of(control)->foreign,
                                                      cluster_id) == FOREIGN_CONCEDED) {
        refusal = "that cluster has been given up already";
    }
    if (refusal != NULL) {
        (void)snprintf(error, error_size, "%s", refusal);
        return Q_EINVAL;
    }
    for (size_t i = 0; i < count; i++) {
        if (keeps_own ? foreign[i].verdict == FOREIGN_OLDER : foreign[i].cluster_id == cluster_id) {
            const struct foreign_cluster decided = {.id = foreign[i].cluster_id,
                                                    .verdict = keeps_own ? FOREIGN_OVERRULED
                                                                         : FOREIGN_KEPT};
            (void)note_verdict(control, &decided); /* A repeated decision is spread again. */
            publish_verdicts(control);
        }
    }
    if (control->ctx->failure != Q_OK) {
        (void)snprintf(error, error_size, "%s", control->ctx->failure_text);
    }
    return control->ctx->failure;
}

/* ---- startup and ticks ---- */

int split_brain_start(struct control *control, char *error, size_t error_size)
{
    struct split_brain *claims = split_brain_of(control);
    if (control->ctx->identity.cluster_id == 0 || control->ctx->options.is_in_jar) {
        return Q_OK;
    }
    const int err = split_brain_file_load(control->ctx->files, control->ctx->identity.cluster_id,
                                          &claims->founded_ms, &claims->foreign);
    if (err == Q_ECORRUPT) {
        /* Peers repeat the verdicts and the age. */
        log_event(LOG_WARN, "clusters_unreadable", "file=%s reason=\"%s\"", SPLIT_BRAIN_PATH,
                  err_text(err));
        claims->founded_ms = CLAIM_AGE_UNKNOWN;
        claims->has_lost_age = true;
    } else if (err != Q_OK && err != Q_ENOTFOUND) {
        (void)snprintf(error, error_size,
                       "the file " SPLIT_BRAIN_PATH " of the data directory cannot be used: %s",
                       err_text(err));
        return err;
    }
    for (size_t i = 0; i < claims->foreign.count; i++) {
        if (claims->foreign.all[i].verdict == FOREIGN_OLDER) {
            log_verdict(&claims->foreign.all[i]);
        }
    }
    for (size_t i = 0; excluded_nodes_cluster_at(control, i) != 0; i++) {
        const uint64_t id = excluded_nodes_cluster_at(control, i);
        const struct foreign_cluster former = {
            .id = id,
            .verdict = excluded_nodes_rejoin(control, id) ? FOREIGN_FAILED_OVER : FOREIGN_FORMER};
        (void)note_verdict(control, &former); /* This verdict is derived again at every start. */
    }
    follow_verdicts(control);
    return Q_OK;
}

static void stop_node(struct control *control)
{
    const struct foreign_cluster *kept =
        foreign_clusters_with(&split_brain_of(control)->foreign, FOREIGN_KEPT);
    char text[ABANDONED_TEXT_SIZE];
    (void)snprintf(text, sizeof text,
                   "this node was given up: the operator has kept cluster %016llx instead of its "
                   "cluster %016llx. Keep the data directory if it may be needed; on an empty one "
                   "this node can come back into the cluster that was kept",
                   (unsigned long long)(kept != NULL ? kept->id : 0),
                   (unsigned long long)node_cluster_id(control->ctx));
    abandoned_stop(control->ctx, text);
}

void split_brain_tick(struct control *control)
{
    struct split_brain *claims = split_brain_of(control);
    determine_age(control);
    store_verdicts(control);
    if (control->ctx->now_ms < split_brain_deadline(control) || control->ctx->failure != Q_OK) {
        return;
    }
    if (claims->stops_at_ms != 0 && control->ctx->now_ms >= claims->stops_at_ms) {
        stop_node(control);
        return;
    }
    /* The answers bring what this node lacks: the age, or the operator's decision. */
    send_round(control, control->ctx->has_split_brain || claims->founded_ms == CLAIM_AGE_UNKNOWN);
}

uint64_t split_brain_deadline(const struct control *control)
{
    const struct split_brain *claims = split_brain_of(control);
    const bool stops_first = claims->stops_at_ms != 0 && claims->stops_at_ms < claims->send_at_ms;
    return stops_first ? claims->stops_at_ms : claims->send_at_ms;
}

void split_brain_connected(struct control *control, node_id id)
{
    struct split_brain *claims = split_brain_of(control);
    determine_age(control);
    send_to_peer(control, id, false);
    if (claims->send_at_ms == UINT64_MAX) {
        claims->send_at_ms = control->ctx->now_ms + SPLIT_BRAIN_EVERY_MS;
    }
}
