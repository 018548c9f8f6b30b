#include "db/collection/page_export.h"

#include "db/collection/private.h"

void page_path_write(struct buf *out, const struct page_path *path)
{
    buf_append_uint(out, path->tree, 1);
    buf_append_uint(out, path->level, 1);
    buf_append_uint(out, path->rank, 8);
    buf_append_uint(out, (uint32_t)path->read_ahead, 4);
    buf_append_sized(out, path->key);
}

struct page_path page_path_read(struct reader *r)
{
    struct page_path path = {.tree = read_u8(r)};
    path.level = read_u8(r);
    path.rank = read_u64(r);
    path.read_ahead = (int32_t)read_u32(r);
    path.key = read_sized(r);
    r->failed = r->failed || path.tree >= COLLECTION_TREES_MAX;
    return path;
}

/* Returns false if the page does not fit into `room`, or would make `out` longer than `end`. */
static bool append_page(struct page_export *export, const struct page *page, size_t end)
{
    const size_t cost = page->bytes.size + sizeof *page;
    if (buf_size(export->out) + page->bytes.size > end) {
        return false;
    }
    export->is_full = export->has_leaf && cost > export->room;
    if (!export->is_full) {
        export->room -= cost < export->room ? cost : export->room;
        buf_append_uint(export->out, page->number, 8);
        buf_append_sized(export->out, page->bytes);
    }
    return !export->is_full;
}

/* Returns the index of the child that the path takes. Adds the entries before that child to
 * *first. */
static size_t choose_child(struct page *page, const struct page_path *path, uint64_t *first)
{
    const bool is_by_key = path->key.size > 0 && page->level <= path->level;
    const size_t last = is_by_key ? page_search(page, path->key) : page->count - 1;
    size_t index = 0;
    while (index < last && (is_by_key || path->rank - *first >= page->children[index].count)) {
        *first += page->children[index++].count;
    }
    return index;
}

/* Exports the pages down to the path's leaf. An exported page stays loaded, so it is not exported
 * again. Returns the leaf, or NULL if it was not reached. */
static const struct page *descend_to_leaf(struct page_export *export,
                                          struct tree *tree,
                                          const struct page_path *path,
                                          size_t end)
{
    if (export->is_full || path->rank >= tree_count(tree)) {
        return NULL;
    }
    uint64_t first = 0;
    struct page *page = tree->root;
    while (page->level > 0) {
        const size_t index = choose_child(page, path, &first);
        struct child *child = &page->children[index];
        const bool is_new = child->page == NULL;
        page = collection_child(tree->collection, page, index);
        if (page == NULL) {
            return NULL;
        }
        if (is_new && page->level <= path->level && !append_page(export, page, end)) {
            collection_drop_page(tree->collection, page);
            child->page = NULL;
            return NULL;
        }
    }
    export->has_leaf = true;
    export->end_rank = first + page->count;
    return page;
}

void page_export_path(struct page_export *export,
                      struct collection *collection,
                      const struct page_path *path)
{
    struct tree *tree = &collection->trees[path->tree];
    const struct page *leaf = descend_to_leaf(export, tree, path, SIZE_MAX);
    const int64_t ahead = path->read_ahead;
    const size_t end = buf_size(export->out) + (size_t)(ahead < 0 ? -ahead : ahead);
    while (leaf != NULL && buf_size(export->out) < end) {
        const uint64_t rank = ahead > 0 ? export->end_rank : export->end_rank - leaf->count - 1;
        leaf = descend_to_leaf(export, tree, &(struct page_path){.rank = rank, .level = UINT8_MAX},
                               end);
    }
}
