/* What the fake node makes of cuts: part of fake_node.h, which includes it. A test ends what was
 * asked for as it likes. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_CUTS_H
#define Q_TESTS_UNIT_FRONT_FAKE_CUTS_H

#include "node/router/cross_shard/pause.h"
#include "unit/front/fake_node.h" /* First, if somebody includes this one alone. */

void node_pause_begin(struct node *node,
                      struct write_pause *pause,
                      keyspace_id id,
                      uint32_t limit_ms)
{
    (void)id;
    (void)limit_ms;
    node_pause_end(node, pause);
}

void node_pause_end(struct node *node, struct write_pause *pause)
{
    (void)node;
    pause->is_held = false;
    pause->done(pause);
}

void node_pause_cancel(struct node *node, struct write_pause *pause)
{
    (void)node;
    (void)pause;
}

void node_cut_open(struct node *node, struct cut_opening *opening)
{
    REQUIRE(node->cut_opening == NULL);
    node->cut_opening = opening;
    opening->node = node;
}

void node_cut_open_cancel(struct cut_opening *opening)
{
    struct node *node = opening->node;
    REQUIRE(node->cut_opening == opening);
    node->cut_opening = NULL;
    node->cancelled++;
}

void node_cut_read(struct node *node, struct cut_page *page)
{
    REQUIRE(node->cut_page == NULL);
    node->cut_page = page;
    list_init(&page->link);
    page->of = (struct cut *)(void *)node; /* For node_cut_read_cancel alone. */
}

void node_cut_read_cancel(struct cut_page *page)
{
    struct node *node = (struct node *)(void *)page->of;
    REQUIRE(node->cut_page == page);
    node->cut_page = NULL;
    node->cancelled++;
}

/* There is one with id 5. */
bool node_cut_renew(struct node *node, uint64_t id, struct node_cut *out_cut)
{
    (void)node;
    if (id == 5) {
        *out_cut = (struct node_cut){.id = id, .group = 2, .index = 9, .term = 3, .time_ms = 1234};
    }
    return id == 5;
}

bool node_cut_close(struct node *node, uint64_t id)
{
    (void)node;
    return id == 5;
}

void node_note_backup(struct node *node)
{
    (void)node;
}

uint64_t node_last_backup_ms(const struct node *node)
{
    (void)node;
    return 0;
}

#endif
