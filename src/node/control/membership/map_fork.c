#include "node/control/membership/map_fork.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"

static struct map_fork *fork_of(const struct control *control)
{
    return &control->membership->fork;
}

bool map_fork_is_possible(const struct control *control, const struct peer_header *header)
{
    return cluster_epoch_of(header->map_version) > 0 ||
           cluster_epoch_of(control->ctx->view.map->version) > 0;
}

void map_fork_check(struct control *control, const struct cluster_address *address)
{
    fork_of(control)->suspect = *address;
}

bool map_fork_receive(struct control *control,
                      node_id from,
                      const struct peer_header *header,
                      struct bytes encoded)
{
    if (!map_fork_is_possible(control, header)) {
        return false;
    }
    struct cluster_map *other = map_new();
    /* A delta does not merge into an empty map. */
    const struct cluster_node *sender =
        map_merge(other, encoded) == Q_OK ? cluster_map_node(other, from) : NULL;
    if (sender == NULL || !cluster_maps_have_diverged(control->ctx->view.map, other)) {
        heap_free(other);
        return false;
    }
    if (map_fork_contact(control) == NULL) {
        log_event(LOG_ERROR, "split_brain", "cluster=%016llx member=\"%s\" reason=\"%s\"",
                  (unsigned long long)other->cluster_id, sender->peer.text,
                  "that node has this cluster's id but another cluster map, and both sides take "
                  "writes; see quorate split-brain status");
    }
    struct map_fork *fork = fork_of(control);
    heap_free(fork->other);
    fork->other = other;
    fork->contact = sender->peer;
    fork->heard_at_ms = control->ctx->now_ms;
    return true;
}

const struct cluster_address *map_fork_contact(const struct control *control)
{
    const struct map_fork *fork = fork_of(control);
    const struct env *env = control->ctx->env;
    const bool is_in_contact = fork->other != NULL && env->monotonic_ms(env->context) <
                                                          fork->heard_at_ms + MAP_FORK_CONTACT_MS;
    return is_in_contact ? &fork->contact : NULL;
}

bool map_fork_has_member(const struct control *control, const char *address)
{
    return map_fork_contact(control) != NULL &&
           cluster_map_node_by_peer(fork_of(control)->other, bytes_of_text(address)) != NULL;
}

void map_fork_tick(struct control *control)
{
    struct map_fork *fork = fork_of(control);
    const uint64_t now_ms = control->ctx->now_ms;
    if (now_ms < map_fork_deadline(control)) {
        return;
    }
    fork->ask_at_ms = now_ms + MAP_FORK_ASK_EVERY_MS;
    if (fork->suspect.text[0] != '\0') {
        joining_ask_as_member(control, &fork->suspect);
        fork->suspect.text[0] = '\0';
    }
    if (fork->other != NULL && now_ms >= fork->heard_at_ms + MAP_FORK_FORGET_MS) {
        heap_free(fork->other);
        fork->other = NULL;
    }
    if (fork->other != NULL) {
        joining_ask_as_member(control, &fork->contact);
        joining_ask_as_member(control,
                              &fork->other->nodes[fork->next++ % fork->other->node_count].peer);
    }
}

uint64_t map_fork_deadline(const struct control *control)
{
    const struct map_fork *fork = fork_of(control);
    return fork->other != NULL || fork->suspect.text[0] != '\0' ? fork->ask_at_ms : UINT64_MAX;
}
