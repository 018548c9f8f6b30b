/* Records the collection pages that a run of a cross-shard transaction has missed in its workspace,
 * and builds the requests that fetch them from the shards. A *round* is one run and the fetches
 * that follow it. */
#include "base/mark.h"
#include "db/collection/page_export.h"
#include "db/cross_shard/workspace_private.h"

/* The most missed lookups that one round records; bounds its work. */
#define WANTS_MAX          16384
#define WANT_KEY_BYTES_MAX ((size_t)1024 * 1024)
/* More lookups below one inner page mostly repeat its leaves. */
#define WANTS_PER_PAGE_MAX 1024
/* A scan reads ahead SCAN_FACTOR times what the run has read of its collection. */
#define SCAN_FACTOR    3
#define SCAN_BYTES_MIN ((size_t)16 * 1024)
/* Read-ahead grows by this many bytes in each round, for lookups that depend on each other. */
#define READ_AHEAD_STEP ((size_t)1024)

/* A lookup that has ended at a missing page. */
struct want {
    const struct workspace_page *page;
    uint64_t rank; /* Rank among the page's entries. */
    size_t key_at; /* Offset in want_keys. */
    size_t key_size;
    size_t next;   /* The number of the same collection's next want; 0 = none. */
    int direction; /* +1 or -1, away from a sibling page that the run had read; 0 = none. */
};

/* Wants are numbered from 1. */
static struct want *want_at(const struct workspace *workspace, size_t number)
{
    return (struct want *)(void *)workspace->wants.data + number - 1;
}

/* ---- during a run ---- */

void workspace_forget_wants(struct workspace *workspace)
{
    buf_clear(&workspace->wants);
    buf_clear(&workspace->want_keys);
    workspace->open_want = 0;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        workspace->shards[i]->wanting = NULL;
    }
}

static bool was_read(const struct workspace *workspace, const struct workspace_page *page)
{
    return page->run == workspace->run_count && page->bytes.size > 0;
}

static int direction_of(const struct workspace *workspace, const struct workspace_page *page)
{
    if (page->place > 0 && was_read(workspace, page - 1)) {
        return 1;
    }
    return page->place + 1 < page->sibling_count && was_read(workspace, page + 1) ? -1 : 0;
}

static void add_want(struct workspace *workspace, struct workspace_page *page)
{
    struct workspace_key *key = page->key;
    struct workspace_shard *shard = key->shard;
    const struct want want = {.page = page, .direction = direction_of(workspace, page)};
    buf_append(&workspace->wants, bytes_of(&want, sizeof want));
    const size_t number = buf_size(&workspace->wants) / sizeof want;
    if (key->use.first_want == 0) {
        key->use.first_want = number;
        *(shard->wanting != NULL ? &shard->last_wanting->use.next_wanting : &shard->wanting) = key;
        shard->last_wanting = key;
    } else {
        want_at(workspace, key->use.last_want)->next = number;
    }
    key->use.last_want = number;
    page->want_count++;
    workspace->open_want = number;
    workspace->trial.want_count++;
    workspace->trial.looks_ahead &= number < WANTS_MAX;
}

void workspace_note_page(struct workspace *workspace, struct workspace_page *page)
{
    struct workspace_key *key = page->key;
    if (key->use.run != workspace->run_count) {
        key->use = (struct page_use){.run = workspace->run_count};
    }
    if (page->run != workspace->run_count) {
        page->run = workspace->run_count;
        page->want_count = 0;
        key->use.read_bytes += page->bytes.size;
    }
    workspace->open_want = 0;
    if (page->bytes.size > 0) {
        return;
    }
    workspace->trial.miss_count++;
    if ((workspace->trial.looks_ahead || buf_size(&workspace->wants) == 0) &&
        page->want_count < (page->level > 0 ? WANTS_PER_PAGE_MAX : 1)) {
        add_want(workspace, page);
    }
}

void workspace_note_lookup(struct engine *engine, struct bytes key, uint64_t rank)
{
    struct workspace *workspace = ((struct workspace_engine *)engine)->workspace;
    if (workspace->open_want == 0) {
        return;
    }
    struct want *want = want_at(workspace, workspace->open_want);
    workspace->open_want = 0;
    want->rank = rank < want->page->entry_count ? rank : want->page->entry_count - 1;
    if (buf_size(&workspace->want_keys) + key.size <= WANT_KEY_BYTES_MAX) {
        want->key_at = buf_size(&workspace->want_keys);
        want->key_size = key.size;
        buf_append(&workspace->want_keys, key);
    }
}

/* ---- asking ---- */

/* Returns how many bytes to read ahead of a missed page. A miss next to a page that was read
 * suggests a scan, unless it is one of many lookups by key, where that is chance. A scan ends at
 * its miss, so that is the first or last want of its collection. */
static size_t read_ahead_bytes(const struct workspace_key *key, const struct want *want)
{
    const bool is_only = key->use.first_want == key->use.last_want;
    const bool is_scan = want->direction != 0 && (want->key_size == 0 || is_only);
    const size_t bytes = READ_AHEAD_STEP * key->fetch_count +
                         (is_scan ? SCAN_BYTES_MIN + SCAN_FACTOR * key->use.read_bytes : 0);
    return bytes < PAGES_ANSWER_MAX ? bytes : PAGES_ANSWER_MAX;
}

/* The answers of a round take at most half of the workspace's remaining memory, because the run may
 * not use them. */
static size_t answer_room(const struct workspace *workspace)
{
    const size_t used = workspace_bytes(workspace);
    const size_t most = workspace_bytes_max(workspace);
    size_t shares = 0;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        shares += workspace->shards[i]->wanting != NULL ? 2 : 0;
    }
    const uint64_t limit = workspace->memory != NULL ? workspace->memory->limit : 0;
    return min_nonzero(limit / METER_BATCH_PART,
                       1 + (used < most && shares > 0 ? (most - used) / shares : 0));
}

static void append_paths(const struct workspace *workspace,
                         const struct workspace_key *key,
                         struct buf *out)
{
    buf_append_sized(out, key->name);
    buf_append_uint(out, key->header.hlc, 8);
    const size_t start = sized_begin(out);
    for (size_t number = key->use.first_want; number != 0;) {
        const struct want *want = want_at(workspace, number);
        const int32_t ahead = number == key->use.first_want || want->next == 0
                                  ? (int32_t)read_ahead_bytes(key, want)
                                  : 0;
        struct page_path path = {.rank = want->page->first_rank + want->rank,
                                 .read_ahead = want->direction < 0 ? -ahead : ahead,
                                 .tree = want->page->tree,
                                 .level = want->page->level};
        if (path.level > 0 && want->key_size > 0) {
            path.key = bytes_of(workspace->want_keys.data + want->key_at, want->key_size);
        }
        page_path_write(out, &path);
        number = want->next;
    }
    sized_end(out, start);
}

void workspace_ask_pages(const struct workspace *workspace,
                         struct workspace_key *key,
                         struct request *out_request,
                         struct bytes *arg,
                         struct buf *room)
{
    Q_MARK_IF(PAGES_PREFETCHED, buf_size(&workspace->wants) > sizeof(struct want));
    for (; key != NULL && buf_size(room) < WANT_KEY_BYTES_MAX; key = key->use.next_wanting) {
        append_paths(workspace, key, room);
        key->fetch_count++;
    }
    *arg = buf_bytes(room);
    *out_request = (struct request){
        .op = OP_READ_PATHS, .a = (int64_t)answer_room(workspace), .args = arg, .arg_count = 1};
}

struct workspace_shard *workspace_key_shard(const struct workspace_key *key)
{
    return key->shard;
}

bool workspace_load_pages(struct workspace *workspace,
                          struct workspace_key *key,
                          struct bytes answer)
{
    if (!key->is_loaded) {
        return false;
    }
    const struct workspace_page *first = want_at(workspace, key->use.first_want)->page;
    struct reader r = reader_of(workspace_keep(key->shard, answer));
    for (; key != NULL && reader_left(&r) > 0; key = key->use.next_wanting) {
        const struct bytes pages = read_sized(&r);
        (void)read_u64(&r); /* Only a transfer needs the rank. */
        if (r.failed || !workspace_add_pages(key, pages)) {
            return false;
        }
    }
    return reader_is_done(&r) && first->bytes.size > 0;
}
