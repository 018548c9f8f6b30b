/* What the fake node makes of cuts: part of fake_node.h, which includes it. A test ends what was
 * asked for as it likes. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_CUTS_H
#define Q_TESTS_UNIT_FRONT_FAKE_CUTS_H

#include "node/router/cross_shard/pause.h"
#include "unit/front/fake_archives.h"
#include "unit/front/fake_node.h" /* First, if somebody includes this one alone. */

void node_pause_begin(struct router *router,
                      struct write_pause *pause,
                      keyspace_id id,
                      uint32_t limit_ms)
{
    struct fake_node *node = fake_of(router);
    (void)id;
    (void)limit_ms;
    node_pause_end(node->parts.router, pause);
}

void node_pause_end(struct router *router, struct write_pause *pause)
{
    (void)router;
    pause->is_held = false;
    pause->done(pause);
}

void node_pause_cancel(struct router *router, struct write_pause *pause)
{
    (void)router;
    (void)pause;
}

void node_backup_open(struct control *control, struct backup_opening *opening)
{
    struct fake_node *node = fake_of(control);
    REQUIRE(node->cut_opening == NULL);
    node->cut_opening = opening;
    opening->control = control;
}

void node_backup_open_cancel(struct backup_opening *opening)
{
    struct fake_node *node = fake_of(opening->control);
    REQUIRE(node->cut_opening == opening);
    node->cut_opening = NULL;
    node->cancelled++;
}

void node_backup_read(struct control *control, struct backup_page *page)
{
    struct fake_node *node = fake_of(control);
    REQUIRE(node->cut_page == NULL);
    node->cut_page = page;
    page->of = (struct backup_snapshot *)(void *)node; /* For node_backup_read_cancel alone. */
}

void node_backup_read_cancel(struct backup_page *page)
{
    struct fake_node *node = (struct fake_node *)(void *)page->of;
    REQUIRE(node->cut_page == page);
    node->cut_page = NULL;
    node->cancelled++;
}

/* There is one with id 5. */
bool node_backup_renew(struct control *control, uint64_t id, struct node_backup *out_cut)
{
    (void)control;
    if (id == 5) {
        *out_cut =
            (struct node_backup){.id = id, .group = 2, .index = 9, .term = 3, .time_ms = 1234};
    }
    return id == 5;
}

bool node_backup_close(struct control *control, uint64_t id)
{
    (void)control;
    return id == 5;
}

void node_note_backup(struct control *control)
{
    (void)control;
}

uint64_t node_last_backup_ms(const struct control *control)
{
    (void)control;
    return 0;
}

#endif
