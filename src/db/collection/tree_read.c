/* Finds entries in a collection's B+tree, by key or by rank (position). */
#include "base/err.h"
#include "base/inline.h"
#include "base/short_bytes.h"
#include "db/collection/private.h"

#define RANK_UNKNOWN (UINT64_C(1) << 62) /* Far above all ranks. */

/* Returns the child that the path's last step points to, loading it if necessary. */
static struct page *descend_step(struct path *path, struct tree *tree)
{
    const struct step *step = &path->steps[path->depth - 1];
    struct page *loaded = step->page->children[step->index].page;
    path->has_loaded_leaf = loaded == NULL && step->page->level == 1;
    return loaded != NULL ? loaded : collection_child(tree->collection, step->page, step->index);
}

/* Returns the index of the child that holds *rank, in a page with `entries` entries below it,
 * searching from the nearer end. Sets *rank to the rank within that child. */
static size_t child_at_rank(const struct page *page, uint64_t entries, uint64_t *rank)
{
    size_t index = 0;
    uint64_t first = 0;
    if (*rank <= entries / 2) {
        while (index + 1 < page->count && *rank - first >= page->children[index].count) {
            first += page->children[index++].count;
        }
    } else {
        for (index = page->count, first = entries;
             index > 0 && (first > *rank || first == entries);) {
            first -= page->children[--index].count;
        }
    }
    *rank -= first;
    return index;
}

bool path_to_rank(struct path *path, struct tree *tree, uint64_t rank, uint64_t whole)
{
    path->depth = 0;
    path->has_loaded_leaf = false;
    uint64_t entries = tree->count;
    for (struct page *page = tree->root; page != NULL; page = descend_step(path, tree)) {
        if (page->level == 0) {
            path->steps[path->depth++] = (struct step){page, (size_t)rank};
            return true;
        }
        const size_t index = child_at_rank(page, entries, &rank);
        entries = page->children[index].count;
        path->steps[path->depth++] = (struct step){page, index};
        if (rank == 0 && entries <= whole) {
            return true;
        }
    }
    tree_note_miss(tree, bytes_of(NULL, 0), rank);
    return false;
}

bool path_to_key(struct path *path, struct tree *tree, struct bytes key)
{
    path->depth = 0;
    path->has_loaded_leaf = false;
    for (struct page *page = tree->root; page != NULL; page = descend_step(path, tree)) {
        path->steps[path->depth++] = (struct step){page, page_search(page, key)};
        if (page->level == 0) {
            return true;
        }
    }
    tree_note_miss(tree, key, 0);
    return false;
}

uint64_t path_rank(const struct path *path)
{
    uint64_t rank = path->steps[path->depth - 1].index;
    for (size_t level = 0; level + 1 < path->depth; level++) {
        const struct step *step = &path->steps[level];
#pragma GCC unroll 4
        for (size_t i = 0; i < step->index; i++) {
            rank += step->page->children[i].count;
        }
    }
    return rank;
}

bool path_has_key(const struct path *path, struct bytes key)
{
    const struct step *step = &path->steps[path->depth - 1];
    return step->index < step->page->count &&
           short_bytes_equal(page_key(step->page, step->index), key);
}

/* Frees a loaded child, and the loaded pages below it. */
static void unload_child(struct collection *collection, struct child *child)
{
    struct step steps[PAGE_LEVELS_MAX] = {{child->page, 0}};
    child->page = NULL;
    for (size_t depth = 1; depth > 0;) {
        struct step *step = &steps[depth - 1];
        if (step->page->level == 0 || step->index == step->page->count) {
            collection_drop_page(collection, step->page);
            depth--;
        } else if (step->page->children[step->index++].page != NULL) {
            steps[depth++] = (struct step){step->page->children[step->index - 1].page, 0};
        }
    }
}

/* Unloads the pages that are not on `path`, because the inner pages that a long walk leaves loaded
 * take a tenth of the data's size. Which pages are loaded affects the rows that a later removal
 * writes, so the threshold derives from the memory limit that all replicas share. */
Q_NOINLINE static void unload_beside(struct collection *collection, const struct path *path)
{
    const uint64_t limit = collection->meter->shared_limit;
    if (limit == 0 || collection->changes > 0 || collection->charged <= limit / METER_BATCH_PART) {
        return;
    }
    for (const struct step *step = path->steps; step + 1 < path->steps + path->depth; step++) {
        for (size_t i = 0; i < step->page->count; i++) {
            if (i != step->index && step->page->children[i].page != NULL) {
                unload_child(collection, &step->page->children[i]);
            }
        }
    }
}

/* Remembers the leaf that was just read, and unloads the leaf that the previous read loaded, so
 * that a long walk takes little memory. */
static void note_read(struct tree *tree, const struct path *path, uint64_t rank)
{
    const struct step *last = &path->steps[path->depth - 1];
    tree->leaf = last->page;
    tree->lent = last->page;
    tree->leaf_rank = rank - last->index;
    tree->leaf_index = last->index;
    if (!path->has_loaded_leaf) {
        return;
    }
    if (tree->passing != NULL) {
        collection_drop_page(tree->collection, tree->passing->page);
        tree->passing->page = NULL;
    }
    const struct step *parent = &path->steps[path->depth - 2];
    tree->passing = &parent->page->children[parent->index];
    if (tree->collection->meter != NULL) {
        unload_beside(tree->collection, path);
    }
}

uint64_t tree_count(const struct tree *tree)
{
    return tree->count > 0 && tree->collection->err == Q_OK ? tree->count : 0;
}

/* Not inlined, because a walk needs it only once for each leaf. */
Q_FLATTEN Q_NOINLINE static bool move_to_rank(struct tree *tree, uint64_t rank)
{
    struct path path;
    if (!collection_spend(tree->collection, SLICE_COST_LOOKUP) ||
        !path_to_rank(&path, tree, rank, 0)) {
        return false;
    }
    note_read(tree, &path, rank);
    return true;
}

bool tree_at(struct tree *tree, uint64_t rank, struct tree_entry *out_entry)
{
    if (rank >= tree->count) {
        return false;
    }
    if (!collection_fits(tree->collection)) {
        (void)tree_look_ahead(tree, rank, NULL); /* Notes page misses for prefetching. */
        return false;
    }
    if ((tree->leaf == NULL || rank - tree->leaf_rank >= tree->leaf->count) &&
        !move_to_rank(tree, rank)) {
        return false;
    }
    *out_entry = page_lend(tree->leaf, rank - tree->leaf_rank);
    return true;
}

Q_FLATTEN Q_NOINLINE bool tree_find(struct tree *tree,
                                    struct bytes key,
                                    uint64_t *out_rank,
                                    struct tree_entry *out_entry)
{
    struct path path;
    const bool has_path =
        tree->count > 0 && (collection_spend(tree->collection, SLICE_COST_LOOKUP)
                                ? path_to_key(&path, tree, key)
                                : tree_look_ahead_to_key(tree, key, &path) && out_rank == NULL);
    if (out_rank != NULL) {
        *out_rank = has_path ? path_rank(&path) : 0;
    }
    if (!has_path) {
        return false;
    }
    const bool exists = path_has_key(&path, key);
    /* note_read comes last, because `key` may point into the leaf that it unloads. */
    note_read(tree, &path, out_rank != NULL ? *out_rank : RANK_UNKNOWN);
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
        visit(context, path.steps[i].page->number, path.steps[i].page->bytes);
    }
    note_read(tree, &path, rank);
    return tree->leaf_rank + tree->leaf->count;
}
