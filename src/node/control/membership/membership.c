/* Allocates and frees control->membership, and reports its status. */
#include "node/control/membership/membership.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "core/cluster/boot/boot.h"
#include "node/context/context.h"
#include "node/context/old_data/old_map.h"
#include "node/control/membership/join/join_handler.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/policy.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"

#include <stdio.h>

void membership_init(struct control *control)
{
    control->membership = heap_alloc(sizeof *control->membership);
    join_handler_init(control);
}

void membership_deinit(struct control *control)
{
    buf_deinit(&control->membership->about.own);
    heap_free(control->membership->empty_check);
    heap_free(control->membership->fork.other);
    heap_free(control->membership->set_asides.entries);
    heap_free(control->membership);
}

struct cluster_address membership_own_address(const struct node_context *ctx)
{
    struct cluster_address self;
    const int err = cluster_address_set(&self, bytes_of_text(ctx->options.self));
    Q_CHECK(err == Q_OK); /* boot_driver_start has checked the address. */
    return self;
}

void membership_text(const struct control *control, char *out, size_t size)
{
    joining_text(control, out, size);
    if (out[0] == '\0') {
        (void)snprintf(out, size, "%s", policy_waiting_text(control));
    }
    if (control->ctx->has_old_map && out[0] == '\0') {
        (void)snprintf(out, size, OLD_MAP_TEXT);
    }
    if (control->membership->has_boot && out[0] == '\0') {
        (void)boot_text(&control->membership->boot, control->ctx->now_ms, out, size);
    }
}

struct node_origin node_origin(const struct control *control)
{
    return (struct node_origin){.nonce = control->ctx->identity.nonce,
                                .incarnation = control->ctx->identity.incarnation,
                                .is_first_start = control->ctx->incarnation_before == 0,
                                .is_founder = control->ctx->identity.map.version > 0,
                                .is_recovered = control->rescued != NULL};
}

bool membership_is_blocked(const struct control *control)
{
    const struct membership *membership = control->membership;
    return membership->has_boot && boot_knows_existing(&membership->boot) &&
           membership->empty_check != NULL &&
           empty_check_is_quiet(membership->empty_check, control->ctx->now_ms);
}

bool membership_has_list(const struct control *control)
{
    return control->membership->has_boot;
}
