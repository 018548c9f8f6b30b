/* Lists the page numbers of a tree's leaves without reading the leaves. */
#ifndef Q_DB_COLLECTION_LEAF_LIST_H
#define Q_DB_COLLECTION_LEAF_LIST_H

#include "db/collection/page.h"

/* Consecutive leaves of one parent. */
struct leaf_list {
    uint64_t numbers[PAGE_ITEMS_MAX + 1]; /* Of the leaves, and of the parent if it is no root. */
    size_t count;
    uint64_t end_rank;     /* Behind the last leaf. */
    struct bytes last_key; /* A lower bound of the last leaf's keys. Borrowed from the parent. */
};

/* From the leaf with that rank to the last one of its parent. False: the rank does not exist, the
 * tree has only a root, or the collection has failed. */
bool tree_list_leaves(struct tree *tree, uint64_t rank, struct leaf_list *out_list);
/* No page of the collection has a higher number. */
uint64_t collection_last_page(const struct collection *collection);

#endif
