#include "db/collection/leaf_list.h"

#include "base/check.h"
#include "db/collection/private.h"

bool tree_list_leaves(struct tree *tree, uint64_t rank, struct leaf_list *out_list)
{
    if (rank >= tree_count(tree) || tree_is_in_key_row(tree)) {
        return false;
    }
    struct page *page = tree->root;
    uint64_t first = 0;
    size_t index = 0;
    for (;;) {
        for (index = 0; index + 1 < page->count && rank - first >= page->children[index].count;) {
            first += page->children[index++].count;
        }
        if (page->level == 1) {
            break;
        }
        page = collection_child(tree->collection, page, index);
        if (page == NULL) {
            return false;
        }
    }
    Q_CHECK(page->count <= PAGE_ITEMS_MAX);
    *out_list = (struct leaf_list){.end_rank = first, .last_key = page_key(page, page->count - 1)};
    for (; index < page->count; index++) {
        out_list->numbers[out_list->count++] = page_child_number(page, index);
        out_list->end_rank += page->children[index].count;
    }
    if (page != tree->root) {
        out_list->numbers[out_list->count++] = page->number;
    }
    return true;
}

uint64_t collection_last_page(const struct collection *collection)
{
    return collection->last_page;
}
