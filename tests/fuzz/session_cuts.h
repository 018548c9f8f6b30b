/* The cuts of the fake node of session_fuzz.c, which includes this after defining struct fake_node.
 */
#ifndef Q_TESTS_FUZZ_SESSION_CUTS_H
#define Q_TESTS_FUZZ_SESSION_CUTS_H

#include "node/router/cross_shard/pause.h"
#include "unit/front/fake_archives.h"

static const struct node_backup the_cut = {
    .id = 7, .group = 1, .index = 9, .term = 3, .time_ms = 5};

static void end_opening(struct fake_node *node)
{
    static const int results[] = {Q_ENOTFOUND, Q_OK, Q_ENOTLEADER, Q_EUNAVAILABLE, Q_EBUSY};
    struct backup_opening *opening = node->opening;
    node->opening = NULL;
    opening->result = results[opening->group % 5];
    opening->leader = 2;
    opening->cut = the_cut;
    opening->done(opening);
}

static void end_page(struct fake_node *node)
{
    struct backup_page *page = node->page;
    node->page = NULL;
    page->result = page->cut == the_cut.id ? Q_OK : Q_ENOTFOUND;
    page->bytes = bytes_of(&page->slot_from, sizeof page->slot_from);
    page->done(page);
}

void node_pause_begin(struct router *router,
                      struct write_pause *pause,
                      keyspace_id id,
                      uint32_t limit_ms)
{
    (void)router;
    (void)limit_ms;
    pause->is_held = id == KEYSPACE_NONE; /* Only the pause of all keyspaces succeeds. */
    pause->done(pause);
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
    if (node->opening != NULL) {
        end_opening(node); /* One request may open several. */
    }
    node->opening = opening;
    if (node->answers_at_once) {
        end_opening(node);
    }
}

/* As with invitations. */
void node_backup_open_cancel(struct backup_opening *opening)
{
    Q_CHECK(opening == NULL);
}

void node_backup_read(struct control *control, struct backup_page *page)
{
    struct fake_node *node = fake_of(control);
    Q_CHECK(node->page == NULL && page->slot_from <= BACKUP_SLOT_END &&
            page->slot_to <= BACKUP_SLOT_END);
    node->page = page;
    if (node->answers_at_once) {
        end_page(node);
    }
}

void node_backup_read_cancel(struct backup_page *page)
{
    Q_CHECK(page == NULL);
}

bool node_backup_renew(struct control *control, uint64_t id, struct node_backup *out_cut)
{
    (void)control;
    *out_cut = the_cut;
    return id == the_cut.id;
}

bool node_backup_close(struct control *control, uint64_t id)
{
    (void)control;
    return id == the_cut.id;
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
