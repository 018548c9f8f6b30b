/* What the fake node makes of changes of the cluster map: part of fake_node.h, which includes it.
 */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_CHANGES_H
#define Q_TESTS_UNIT_FRONT_FAKE_CHANGES_H

#include "unit/front/fake_node.h" /* First, if somebody includes this one alone. */

#include <stdio.h>

void router_change_map(struct router *router,
                       struct map_change *change,
                       const struct cluster_command *command,
                       uint32_t timeout_ms)
{
    struct fake_node *node = fake_of(router);
    REQUIRE(node->change == NULL && (timeout_ms == 0 || timeout_ms == MAP_CHANGE_MS_MAX));
    buf_clear(&node->command);
    struct writer w = writer_of(buf_reserve(&node->command, CLUSTER_COMMAND_ENCODED_MAX),
                                CLUSTER_COMMAND_ENCODED_MAX);
    cluster_command_write(&w, command);
    REQUIRE(!w.failed);
    buf_added(&node->command, writer_size(&w));
    node->change = change;
    node->changes_asked++;
}

void router_change_map_cancel(struct router *router, struct map_change *change)
{
    struct fake_node *node = fake_of(router);
    if (node->change == change) {
        node->change = NULL;
        node->changes_cancelled++;
    }
}

void node_invite(struct control *control, struct node_invitation *invitation, const char *address)
{
    struct fake_node *node = fake_of(control);
    REQUIRE(node->invitation == NULL);
    node->invitation = invitation;
    snprintf(node->invited, sizeof node->invited, "%s", address);
    list_init(&invitation->link);
    invitation->link.next = (struct list *)(void *)node; /* For node_invite_cancel alone. */
}

void node_invite_cancel(struct node_invitation *invitation)
{
    struct fake_node *node = (struct fake_node *)(void *)invitation->link.next;
    REQUIRE(node->invitation == invitation);
    node->invitation = NULL;
    node->changes_cancelled++;
}

static inline void fake_end_invitation(struct fake_node *node,
                                       int result,
                                       node_id id,
                                       const char *text)
{
    struct node_invitation *invitation = node->invitation;
    REQUIRE(invitation != NULL);
    node->invitation = NULL;
    invitation->result = result;
    invitation->id = id;
    snprintf(invitation->text, sizeof invitation->text, "%s", text);
    invitation->done(invitation);
}

/* Ends the change under way as the driver would. */
static inline void fake_end_change(struct fake_node *node, int result, const char *text)
{
    struct map_change *change = node->change;
    REQUIRE(change != NULL);
    node->change = NULL;
    change->result = result;
    snprintf(change->text, sizeof change->text, "%s", text);
    change->done(change);
}

/* Ends it with what the map makes of it. */
static inline void fake_apply_change(struct fake_node *node)
{
    struct cluster_command command;
    struct cluster_answer answer;
    REQUIRE(cluster_command_read(buf_bytes(&node->command), &command) == Q_OK);
    const int result = cluster_map_apply(node->map, &command, &answer);
    REQUIRE(node->change != NULL);
    if (node->change == NULL) {
        return; /* For the analyzer. */
    }
    node->change->id = answer.id;
    node->change->version = node->map->version;
    fake_end_change(node, result, answer.text);
}

#endif
