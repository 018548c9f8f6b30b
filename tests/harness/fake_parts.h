/* For tests of the front end: every part of a fake node is the fake itself. */
#ifndef Q_TESTS_HARNESS_FAKE_PARTS_H
#define Q_TESTS_HARNESS_FAKE_PARTS_H

#include "node/background/preload.h"
#include "node/node.h"

struct fake_node;

/* `parts` must be the first member of the fake. */
static inline struct node *fake_parts_init(struct node *parts)
{
    void *fake = parts;
    *parts = (struct node){fake, fake, fake, fake, fake, fake};
    return parts;
}

/* The fake that a part, or a whole node, belongs to. */
static inline struct fake_node *fake_of(const void *part)
{
    return (struct fake_node *)(uintptr_t)part;
}

static inline const struct node *fake_parts_of(const void *part)
{
    return part;
}

struct preload_status preload_status(const struct node_context *ctx)
{
    (void)ctx;
    return (struct preload_status){.residency.is_known = true};
}

#endif
