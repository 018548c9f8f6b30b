/* Lists the page numbers of a tree's leaves without reading the leaves. */
#ifndef Q_DB_COLLECTION_LEAF_LIST_H
#define Q_DB_COLLECTION_LEAF_LIST_H

#include "db/collection/page.h"

/* Consecutive leaves of one parent. */
struct leaf_list {
    uint64_t numbers[PAGE_ITEMS_MAX + 1]; /* The leaves, then the parent unless it is a root. */
    size_t count;
    uint64_t end_rank;     /* The rank after the last leaf's last entry. */
    struct bytes last_key; /* A lower bound of the last leaf's keys. Borrowed from the parent. */
};

/* Lists the leaves from the one that holds `rank` to the last child of the same parent. Returns
 * false if the rank does not exist, the tree has only a root, or the collection has failed. */
bool tree_list_leaves(struct tree *tree, uint64_t rank, struct leaf_list *out_list);
/* Returns the highest page number that the collection has used. */
uint64_t collection_last_page(const struct collection *collection);

#endif
