/* The services that every subsystem uses: failure, identity and the cached map. */
#include "node/context/context.h"

#include <stdarg.h>
#include <stdio.h>

void node_fail(struct node *node, int err, const char *format, ...)
{
    if (node->failure != Q_OK) {
        return;
    }
    char text[960];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    node->failure = err;
    (void)snprintf(node->failure_text, sizeof node->failure_text, "%s: %s", text, err_text(err));
}

void node_fail_storage(struct node *node, int err, const char *what)
{
    const char *text = node->engine->ops->error_text(node->engine);
    node_fail(node, err, "%s (%s)%s", what, text[0] != '\0' ? text : "no more is known",
              err == Q_ECORRUPT ? "; leave this node stopped and let the others go on" : "");
}

void node_judge_read(struct node *node, int err)
{
    if (err == Q_ECORRUPT) {
        node_fail_storage(node, err, "reading db/ failed");
    }
}

void node_set_apply_timer(struct node *node, struct apply_timer timer)
{
    node->apply_timer = timer;
}

struct wal *node_wal(struct node *node)
{
    return node->wal;
}

uint64_t node_cluster_id(const struct node *node)
{
    return node->booted ? node->identity.cluster_id : 0;
}

uint32_t node_request_timeout_ms(const struct node *node)
{
    return node->options.request_timeout_ms;
}

node_id node_self(const struct node *node)
{
    return node->self;
}

const struct cluster_map *node_map(const struct node *node)
{
    return node->booted ? node->view.map : NULL;
}

int node_health(const struct node *node, const char **out_error)
{
    *out_error = node->failure_text;
    return node->failure;
}
