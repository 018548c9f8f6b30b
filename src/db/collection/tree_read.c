/* Finding entries in a tree, by key or by rank. */
#include "base/err.h"
#include "db/collection/private.h"

/* Follows the last step. */
static struct page *descend(struct path *path, struct tree *tree)
{
    const struct step *step = &path->steps[path->depth - 1];
    path->has_loaded_leaf =
        step->page->level == 1 && step->page->children[step->index].page == NULL;
    return collection_child(tree->collection, step->page, step->index);
}

bool path_to_rank(struct path *path, struct tree *tree, uint64_t rank, uint64_t whole)
{
    path->depth = 0;
    path->rank = rank;
    path->has_loaded_leaf = false;
    for (struct page *page = tree->root; page != NULL; page = descend(path, tree)) {
        if (page->level == 0) {
            path->steps[path->depth++] = (struct step){page, (size_t)rank};
            return true;
        }
        size_t index = 0;
        while (index + 1 < page->count && rank >= page->children[index].count) {
            rank -= page->children[index++].count;
        }
        path->steps[path->depth++] = (struct step){page, index};
        if (rank == 0 && page->children[index].count <= whole) {
            return true;
        }
    }
    return false;
}

bool path_to_key(struct path *path, struct tree *tree, struct bytes key)
{
    path->depth = 0;
    path->rank = 0;
    path->has_loaded_leaf = false;
    for (struct page *page = tree->root; page != NULL; page = descend(path, tree)) {
        const size_t index = page_search(page, key);
        path->steps[path->depth++] = (struct step){page, index};
        if (page->level == 0) {
            path->rank += index;
            return true;
        }
        for (size_t i = 0; i < index; i++) {
            path->rank += page->children[i].count;
        }
    }
    return false;
}

bool path_has_key(const struct path *path, struct bytes key)
{
    const struct step *step = &path->steps[path->depth - 1];
    return step->index < step->page->count && bytes_equal(page_key(step->page, step->index), key);
}

/* Reads keep one leaf that nobody has changed, so that a long walk takes little memory. */
static void note_read(struct tree *tree, const struct path *path)
{
    const struct step *last = &path->steps[path->depth - 1];
    tree->leaf = last->page;
    tree->leaf_rank = path->rank - last->index;
    if (!path->has_loaded_leaf) {
        return;
    }
    if (tree->passing != NULL) {
        collection_drop_page(tree->collection, tree->passing->page);
        tree->passing->page = NULL;
    }
    const struct step *parent = &path->steps[path->depth - 2];
    tree->passing = &parent->page->children[parent->index];
}

uint64_t tree_count(const struct tree *tree)
{
    return tree->count > 0 && tree->collection->err == Q_OK ? tree->count : 0;
}

bool tree_at(struct tree *tree, uint64_t rank, struct tree_entry *out_entry)
{
    if (rank >= tree_count(tree)) {
        return false;
    }
    if (tree->leaf == NULL || rank - tree->leaf_rank >= tree->leaf->count) {
        struct path path;
        if (!path_to_rank(&path, tree, rank, 0)) {
            return false;
        }
        note_read(tree, &path);
    }
    *out_entry = page_lend(tree->leaf, rank - tree->leaf_rank);
    return true;
}

bool tree_find(struct tree *tree,
               struct bytes key,
               uint64_t *out_rank,
               struct tree_entry *out_entry)
{
    struct path path;
    const bool has_path = tree_count(tree) > 0 && path_to_key(&path, tree, key);
    if (out_rank != NULL) {
        *out_rank = has_path ? path.rank : 0;
    }
    if (!has_path) {
        return false;
    }
    const bool exists = path_has_key(&path, key);
    note_read(tree, &path); /* Last: the key may be in the leaf that it drops. */
    if (exists && out_entry != NULL) {
        *out_entry = page_lend(tree->leaf, path.steps[path.depth - 1].index);
    }
    return exists;
}

bool tree_is_in_key_row(const struct tree *tree)
{
    return tree->root == NULL || tree->root->level == 0;
}

uint64_t tree_visit_pages(struct tree *tree, uint64_t rank, page_visit_fn visit, void *context)
{
    struct path path;
    if (rank >= tree_count(tree) || !path_to_rank(&path, tree, rank, 0)) {
        return UINT64_MAX;
    }
    size_t first = path.depth;
    while (first > 1 && path.steps[first - 1].index == 0) {
        first--;
    }
    for (size_t i = first; i < path.depth; i++) {
        visit(context, path.steps[i].page->number, path.steps[i].page->row.bytes);
    }
    note_read(tree, &path);
    return tree->leaf_rank + tree->leaf->count;
}
