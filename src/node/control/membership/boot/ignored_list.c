#include "node/control/membership/boot/ignored_list.h"

#include "node/context/context.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"
#include "node/links/peers.h"

/* Whether the address belongs to neither a current member nor a founder. */
static bool is_nonmember(const struct control *control, const struct cluster_address *address)
{
    const struct bytes text = cluster_address_bytes(address);
    return strcmp(address->text, control->ctx->options.self) != 0 &&
           cluster_map_node_by_peer(control->ctx->view.map, text) == NULL &&
           peers_id_at(control->links, address) == NODE_NONE &&
           cluster_list_find(&control->ctx->identity.map.list, text) == NODE_NONE;
}

static bool has_own_list_ignored(const struct control *control,
                                 struct cluster_address *out_nonmember)
{
    const struct cluster_map *map = control->ctx->view.map;
    size_t nonmember_count = 0;
    for (size_t i = 0; i < control->ctx->options.address_count; i++) {
        struct cluster_address address;
        if (cluster_address_set(&address, bytes_of_text(control->ctx->options.addresses[i])) ==
                Q_OK &&
            is_nonmember(control, &address) && nonmember_count++ == 0) {
            *out_nonmember = address;
        }
    }
    return nonmember_count > map->next_node - 1 - map->node_count;
}

enum ignored_list node_ignored_list(const struct control *control,
                                    struct cluster_address *out_nonmember)
{
    /* In a dialect profile whose nodes join by their lists, a nonmember is just a node that has not
     * joined yet. */
    const bool joins_formed = control->ctx->options.joins_formed;
    if (!control->ctx->booted || control->ctx->options.first_cell != 0 ||
        (joins_formed && control->policy != NULL)) {
        return IGNORED_LIST_NONE;
    }
    if (has_own_list_ignored(control, out_nonmember)) {
        return IGNORED_LIST_OWN;
    }
    if (joins_formed) {
        return IGNORED_LIST_NONE; /* With --auto-join, a refused founder joins instead. */
    }
    const struct boot *boot = &control->membership->boot;
    if (control->ctx->now_ms < boot->refused_until_ms && is_nonmember(control, &boot->refused)) {
        *out_nonmember = boot->refused;
        return IGNORED_LIST_OTHER;
    }
    return IGNORED_LIST_NONE;
}
