/* Lookups in a collection that has failed on a missing page during a trial run, which executes a
 * command only to find the rows to prefetch (db/machine/trial.h).
 *
 * These lookups still walk the tree, so that the engine learns of all the pages that the command
 * will need. The collection keeps its error, and is never changed.
 */
#include "base/inline.h"
#include "db/collection/private.h"
#include "db/machine/trial.h"

/* A change to a leaf with at most this many entries is likely to merge it with a neighbour. */
#define SMALL_LEAF_ITEMS 8

/* Clears the collection's error for one lookup. Returns false if no lookup is possible. */
static bool begin_lookup(struct tree *tree)
{
    struct collection *collection = tree->collection;
    if (tree->root == NULL || tree->count == 0 ||
        !trial_looks_ahead(collection->engine, collection->err)) {
        return false;
    }
    collection->err = Q_OK;
    const bool fits = collection_fits(collection);
    collection->err = fits ? Q_OK : Q_EAGAIN;
    return fits;
}

Q_NOINLINE void tree_note_miss(const struct tree *tree, struct bytes key, uint64_t rank)
{
    struct engine *engine = tree->collection->engine;
    if (engine->trial != NULL) {
        engine->trial->note_lookup(engine, key, rank);
    }
}

Q_NOINLINE bool tree_look_ahead_to_key(struct tree *tree, struct bytes key, struct path *out_path)
{
    if (!begin_lookup(tree)) {
        return false;
    }
    const bool has_path = path_to_key(out_path, tree, key);
    tree->collection->err = Q_EAGAIN;
    return has_path;
}

Q_NOINLINE bool tree_look_ahead(struct tree *tree, uint64_t rank, struct tree_entry *out_entry)
{
    if (rank >= tree->count || !begin_lookup(tree)) {
        return false;
    }
    struct path path;
    const bool has_path = path_to_rank(&path, tree, rank, 0);
    tree->collection->err = Q_EAGAIN;
    if (has_path && out_entry != NULL) {
        const struct step *last = &path.steps[path.depth - 1];
        *out_entry = (struct tree_entry){page_key(last->page, last->index),
                                         page_value(last->page, last->index)};
    }
    return has_path;
}

Q_NOINLINE bool tree_look_ahead_to_change(struct tree *tree, struct bytes key, size_t value_size)
{
    struct path path;
    if (!tree_look_ahead_to_key(tree, key, &path) || !path_has_key(&path, key)) {
        return false;
    }
    const struct step *last = &path.steps[path.depth - 1];
    if (last->page->count <= SMALL_LEAF_ITEMS &&
        (value_size == 0 || value_size < page_value(last->page, last->index).size)) {
        const uint64_t first = path_rank(&path) - last->index;
        /* Only the page misses matter. A rank beyond either end is ignored. */
        (void)tree_look_ahead(tree, first - 1, NULL);
        (void)tree_look_ahead(tree, first + last->page->count, NULL);
    }
    return true;
}
