/* Changing a tree in memory: insertions with splits, removals with merges.
 *
 * No page is empty, and every ancestor of a dirty page is dirty. A page below a quarter of the
 * limits is merged with a neighbour if both fit in one; cells are not redistributed.
 */
#include "base/check.h"
#include "base/err.h"
#include "db/collection/private.h"

/* With machine.purge_max set, so that tests reach deep trees. */
#define TEST_CELLS_MAX 4

static size_t cells_max(const struct tree *tree)
{
    return tree->collection->machine->purge_max > 0 ? TEST_CELLS_MAX : PAGE_CELLS_MAX;
}

static struct bytes keep(struct tree *tree, struct bytes bytes)
{
    return bytes_of(collection_copy(tree->collection, bytes), bytes.size);
}

/* False after an error. From here on the leaf that was read last stays loaded. */
static bool begin_change(struct tree *tree)
{
    tree->leaf = NULL;
    tree->passing = NULL;
    return tree->collection->err == Q_OK;
}

/* The page at the end of the path has gained entries, or lost them. */
static void note_change(struct tree *tree, const struct path *path, int64_t gained)
{
    tree->count += (uint64_t)gained;
    for (size_t i = 0; i < path->depth; i++) {
        const struct step *step = &path->steps[i];
        step->page->is_dirty = true;
        if (i + 1 < path->depth) {
            step->page->cells[step->index].count += (uint64_t)gained;
        }
    }
}

/* ---- growing ---- */

/* A shortest key above `left` and not above `right`: the lowest such one, or the highest. */
static struct bytes separator(struct tree *tree, struct bytes left, struct bytes right, bool lowest)
{
    size_t same = 0;
    while (same < left.size && same < right.size && left.data[same] == right.data[same]) {
        same++;
    }
    if (same == right.size) {
        return right; /* Ordered by position. */
    }
    uint8_t *key = collection_copy(tree->collection, bytes_of(right.data, same + 1));
    if (lowest) {
        key[same] = same < left.size ? (uint8_t)(left.data[same] + 1) : 0;
    }
    return bytes_of(key, same + 1);
}

static bool is_overfull(const struct tree *tree, const struct page *page)
{
    return page->count > cells_max(tree) || page_weight(page) > PAGE_WEIGHT_MAX;
}

static size_t half_min(const struct page *page)
{
    return page->level == 0 ? 1 : 2;
}

static size_t split_point(const struct page *page)
{
    const size_t total = page_weight(page);
    size_t left = 0;
    size_t at = 0;
    for (; at < page->count - half_min(page); at++) {
        const size_t weight = cell_weight(&page->cells[at], page->level);
        if (at >= half_min(page) && 2 * left + weight >= total) {
            break;
        }
        left += weight;
    }
    return at;
}

static void split_in_two(struct tree *tree, struct page *parent, size_t index)
{
    struct page *left = parent->cells[index].child;
    struct page *right = collection_new_page(tree->collection, left->level);
    const size_t at = split_point(left);
    page_insert(right, 0, left->cells + at, left->count - at);
    page_remove(left, at, right->count);
    struct cell cell = {.key = right->cells[0].key, .child = right};
    cell.count = page_entries(right);
    if (left->level == 0) {
        cell.key = separator(tree, left->cells[at - 1].key, cell.key, false);
    } else {
        right->cells[0].key.size = 0;
    }
    parent->cells[index].count -= cell.count;
    page_insert(parent, index + 1, &cell, 1);
}

/* Into as many pages as it takes. False: it was left whole. */
static bool split(struct tree *tree, struct page *parent, size_t index)
{
    const size_t before = parent->count;
    for (size_t i = index; i <= index + parent->count - before;) {
        const struct page *page = parent->cells[i].child;
        if (page->count >= 2 * half_min(page) && is_overfull(tree, page)) {
            split_in_two(tree, parent, i);
        } else {
            i++;
        }
    }
    return parent->count > before;
}

/* The page at the end of the path has grown. */
static void split_upwards(struct tree *tree, const struct path *path)
{
    for (size_t i = path->depth - 1; i > 0; i--) {
        if (!split(tree, path->steps[i - 1].page, path->steps[i - 1].index)) {
            return;
        }
    }
    /* Also a root that cannot be split moves down: the key's row stays small. */
    while (is_overfull(tree, tree->root)) {
        Q_CHECK(tree->root->level + 1 < PAGE_LEVELS_MAX);
        struct cell cell = {.child = tree->root};
        cell.count = tree->count;
        tree->root = collection_new_page(tree->collection, (uint8_t)(cell.child->level + 1));
        page_insert(tree->root, 0, &cell, 1);
        (void)split(tree, tree->root, 0);
    }
}

/* An entry at either end of a full leaf begins a new leaf. So sequential insertions fill their
 * pages, and a large neighbour is not written again. The path then ends at the parent. */
static void begin_leaf(struct tree *tree, struct path *path, const struct cell *entry)
{
    const struct step full = path->steps[--path->depth];
    const struct step *parent = &path->steps[path->depth - 1];
    struct cell cell = {.child = collection_new_page(tree->collection, 0)};
    cell.count = 1;
    page_insert(cell.child, 0, entry, 1);
    if (full.index > 0) {
        cell.key = separator(tree, full.page->cells[full.index - 1].key, entry->key, true);
        page_insert(parent->page, parent->index + 1, &cell, 1);
        return;
    }
    struct cell *next = &parent->page->cells[parent->index];
    cell.key = next->key;
    next->key = separator(tree, entry->key, full.page->cells[0].key, false);
    page_insert(parent->page, parent->index, &cell, 1);
}

static void insert(struct tree *tree, struct path *path, struct bytes key, struct bytes value)
{
    const struct cell entry = {.key = keep(tree, key), .value = keep(tree, value)};
    const struct step *last = &path->steps[path->depth - 1];
    struct page *leaf = last->page;
    if (path->depth > 1 && (last->index == 0 || last->index == leaf->count) &&
        (leaf->count >= cells_max(tree) ||
         page_weight(leaf) + cell_weight(&entry, 0) > PAGE_WEIGHT_MAX)) {
        begin_leaf(tree, path, &entry);
    } else {
        page_insert(leaf, last->index, &entry, 1);
    }
    note_change(tree, path, 1);
    split_upwards(tree, path);
}

static bool begin_insertion(struct tree *tree)
{
    if (begin_change(tree) && tree->root == NULL) {
        tree->root = collection_new_page(tree->collection, 0);
    }
    return tree->collection->err == Q_OK;
}

/* ---- shrinking ---- */

static void free_page(struct tree *tree, uint8_t level, uint64_t number)
{
    if (number != 0) {
        buf_append_uint(&tree->collection->freed, page_reference(level, number), 8);
    }
}

/* Frees a child and all below it. The row of a loaded page may be out of date, so its children are
 * listed here, and it is deleted like a leaf. */
static void free_subtree(struct tree *tree, struct page *parent, size_t index)
{
    struct step steps[PAGE_LEVELS_MAX] = {{parent, index}};
    size_t depth = 1;
    do {
        struct step *step = &steps[depth - 1];
        if (step->index == step->page->count) {
            depth--;
            continue;
        }
        const struct cell *cell = &step->page->cells[step->index++];
        free_page(tree, cell->child != NULL ? 0 : (uint8_t)(step->page->level - 1), cell->number);
        if (cell->child != NULL && cell->child->level > 0) {
            steps[depth++] = (struct step){cell->child, 0};
        }
    } while (depth > 1);
}

/* Removes up to `most` entries from `rank` on, by removing cells of one page. Returns how many. */
static uint64_t remove_cells(struct tree *tree, uint64_t rank, uint64_t most)
{
    struct path path;
    if (!path_to_rank(&path, tree, rank, most)) {
        return most;
    }
    const struct step *last = &path.steps[path.depth - 1];
    struct page *page = last->page;
    uint64_t removed = 0;
    size_t end = last->index;
    for (; end < page->count; end++) {
        const uint64_t entries = page->level == 0 ? 1 : page->cells[end].count;
        if (entries > most - removed) {
            break;
        }
        removed += entries;
        if (page->level > 0) {
            free_subtree(tree, page, end);
        }
    }
    page_remove(page, last->index, end - last->index);
    note_change(tree, &path, -(int64_t)removed);
    return removed;
}

/* Moves the child behind `index` into the one at `index`, if it fits. */
static bool merge(struct tree *tree, struct page *parent, size_t index)
{
    if (index + 1 >= parent->count) {
        return false;
    }
    struct page *left = collection_child(tree->collection, parent, index);
    struct page *right = collection_child(tree->collection, parent, index + 1);
    if (left == NULL || right == NULL) {
        return false;
    }
    const struct cell *cell = &parent->cells[index + 1];
    const size_t weight =
        page_weight(left) + page_weight(right) + (left->level > 0 ? cell->key.size : 0);
    if (left->count + right->count > cells_max(tree) || weight > PAGE_WEIGHT_MAX) {
        return false;
    }
    if (right->level > 0) {
        right->cells[0].key = cell->key;
        right->cells[0].stored_end = NULL;
    }
    page_insert(left, left->count, right->cells, right->count);
    parent->cells[index].count += cell->count;
    free_page(tree, 0, cell->number);
    page_remove(parent, index + 1, 1);
    return true;
}

/* Merges the lowest underfull page of the path that can be. False: there is none. */
static bool merge_on_path(struct tree *tree, struct path *path)
{
    while (path->depth > 1) {
        const struct page *page = path->steps[--path->depth].page;
        const struct step *parent = &path->steps[path->depth - 1];
        if (page->count > cells_max(tree) / 4 || page_weight(page) > PAGE_WEIGHT_MAX / 4) {
            continue;
        }
        if ((parent->index > 0 && merge(tree, parent->page, parent->index - 1)) ||
            merge(tree, parent->page, parent->index)) {
            note_change(tree, path, 0);
            return true;
        }
    }
    return false;
}

/* Entries before `rank` have gone or shrunk. */
static void rebalance(struct tree *tree, uint64_t rank)
{
    if (tree->count == 0) {
        tree->root = NULL;
        return;
    }
    struct path path;
    for (uint64_t at = rank > 0 ? rank - 1 : 0; at <= rank && at < tree_count(tree); at++) {
        while (path_to_rank(&path, tree, at, 0) && merge_on_path(tree, &path)) {
        }
    }
    while (tree->root->level > 0 && tree->root->count == 1) {
        struct page *child = collection_child(tree->collection, tree->root, 0);
        if (child == NULL || is_overfull(tree, child)) {
            return;
        }
        free_page(tree, 0, tree->root->cells[0].number);
        tree->root = child;
    }
}

static void replace(struct tree *tree, const struct path *path, struct bytes value)
{
    const struct step *last = &path->steps[path->depth - 1];
    struct cell *cell = &last->page->cells[last->index];
    const size_t size_before = cell->value.size;
    if (bytes_equal(cell->value, value)) {
        return;
    }
    cell->value = keep(tree, value);
    cell->stored_end = NULL;
    note_change(tree, path, 0);
    if (value.size > size_before) {
        split_upwards(tree, path);
    } else if (value.size < size_before) {
        rebalance(tree, path->rank + 1);
    }
}

/* ---- the interface ---- */

bool tree_put(struct tree *tree, struct bytes key, struct bytes value)
{
    struct path path;
    if (!begin_insertion(tree) || !path_to_key(&path, tree, key)) {
        return false;
    }
    if (path_match(&path, key) != NULL) {
        replace(tree, &path, value);
        return false;
    }
    insert(tree, &path, key, value);
    return true;
}

bool tree_remove(struct tree *tree, struct bytes key)
{
    struct path path;
    if (!begin_change(tree) || !path_to_key(&path, tree, key) || path_match(&path, key) == NULL) {
        return false;
    }
    tree_remove_range(tree, path.rank, path.rank + 1);
    return true;
}

void tree_insert_at(struct tree *tree, uint64_t rank, struct bytes value)
{
    struct path path;
    if (!begin_insertion(tree)) {
        return;
    }
    Q_CHECK(rank <= tree->count);
    if (path_to_rank(&path, tree, rank, 0)) {
        insert(tree, &path, bytes_of(NULL, 0), value);
    }
}

void tree_set_at(struct tree *tree, uint64_t rank, struct bytes value)
{
    struct path path;
    if (!begin_change(tree)) {
        return;
    }
    Q_CHECK(rank < tree->count);
    if (path_to_rank(&path, tree, rank, 0)) {
        replace(tree, &path, value);
    }
}

void tree_remove_range(struct tree *tree, uint64_t from, uint64_t end)
{
    end = end < tree->count ? end : tree->count;
    if (from >= end || !begin_change(tree)) {
        return;
    }
    /* Without merges in between, each level is visited at most twice. */
    for (uint64_t left = end - from; left > 0;) {
        left -= remove_cells(tree, from, left);
    }
    rebalance(tree, from);
}
