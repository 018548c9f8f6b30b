/* The life cycle of the membership subsystem. */
#include "node/control/membership/membership.h"

#include "base/os/heap.h"
#include "core/cluster/boot/boot.h"
#include "node/context/context.h"
#include "node/control/membership/about.h"
#include "node/control/membership/hosting.h"
#include "node/control/membership/joining.h"
#include "node/control/membership/map_rebuild.h"
#include "node/control/membership/private.h"

#include <stdio.h>

void membership_init(struct node *node)
{
    node->membership = heap_alloc(sizeof *node->membership);
    node->membership->about = about_book_new();
    hosting_init(node);
}

void membership_deinit(struct node *node)
{
    about_book_free(node->membership->about);
    map_rebuild_stop(node);
    heap_free(node->membership);
}

void membership_text(const struct node *node, char *out, size_t size)
{
    joining_text(node, out, size);
    if (out[0] == '\0') {
        (void)snprintf(out, size, "%s", map_rebuild_text(node));
    }
    if (node->membership->has_boot && out[0] == '\0') {
        (void)boot_text(&node->membership->boot, node->now_ms, out, size);
    }
}

struct node_origin node_origin(const struct node *node)
{
    return (struct node_origin){.nonce = node->identity.nonce,
                                .incarnation = node->identity.incarnation,
                                .is_first_start = node->incarnation_before == 0,
                                .is_founder = node->identity.map.version > 0,
                                .is_recovered = node->rescued != NULL};
}
