/* Frees the pages that a long series of changes to a collection no longer needs: those that it has
 * removed, and the leaves that it has only read. The threshold derives from the memory limit that
 * all replicas share. */
#include "db/collection/private.h"

static void keep_page(struct list *kept, struct page *page)
{
    list_remove(&page->link);
    list_append(kept, &page->link);
}

/* Moves the tree's pages to `kept`, except for unchanged leaves, which it unloads. */
static void keep_needed(struct tree *tree, struct list *kept)
{
    struct step steps[PAGE_LEVELS_MAX] = {{tree->root, 0}};
    for (size_t depth = 1; depth > 0;) {
        struct step *step = &steps[depth - 1];
        if (step->page->level == 0 || step->index == step->page->count) {
            keep_page(kept, step->page);
            depth--;
            continue;
        }
        const size_t index = step->index++;
        struct page *child = step->page->children[index].page;
        if (child == NULL) {
            continue;
        }
        if (child->level > 0 || child->is_dirty || child->number == 0 || child == tree->lent) {
            steps[depth++] = (struct step){child, 0};
        } else {
            page_update_child(step->page, index);
            step->page->children[index].page = NULL;
        }
    }
}

void collection_trim(struct collection *collection)
{
    const uint64_t interval = collection->meter->shared_limit / METER_BATCH_PART;
    if (interval == 0 || collection->replaces || collection->err != Q_OK ||
        collection->charged <= collection->trimmed_to + interval) {
        return;
    }
    struct list kept;
    list_init(&kept);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        struct tree *tree = &collection->trees[i];
        tree->passing = NULL;
        if (tree->root != NULL) {
            keep_needed(tree, &kept);
        }
        if (tree->lent != NULL) {
            keep_page(&kept, tree->lent); /* Possibly no longer in the tree. */
        }
    }
    for (struct list *link = collection->pages.next; link != &collection->pages;) {
        struct page *page = LIST_ITEM(link, struct page, link);
        link = link->next;
        collection_drop_page(collection, page);
    }
    while (kept.next != &kept) {
        keep_page(&collection->pages, LIST_ITEM(kept.next, struct page, link));
    }
    collection->trimmed_to = collection->charged;
}
