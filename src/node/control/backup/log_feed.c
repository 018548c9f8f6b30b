#include "node/control/backup/log_feed.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/backup/log_feed_page.h"
#include "node/control/state.h"
#include "node/links/cluster_clock.h"
#include "node/raft/log/log_sender.h"

/* A read starts no further disk scan after this long. */
#define SCANNING_MS 500
/* A page takes at most 1/BUDGET_PART of the node's memory limit. */
#define BUDGET_PART 128

struct job {
    struct log_read *read; /* Borrowed; NULL = the read has ended, and only its cursors are kept. */
    struct feed_page page;
    uint64_t began_at_ms;
    bool wants_scan;
    bool has_scanned;
};

struct log_feed {
    struct job jobs[LOG_READS_MAX];
    uint64_t last_id;
    struct wal_scan scan; /* Running if it has cursors, which are owned. */
    struct job *scanning; /* The job that the scan is for; NULL = it was cancelled. */
};

static void free_page(struct feed_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        buf_deinit(&page->items[i].cursor.records);
    }
    heap_free(page->items);
    term_check_deinit(&page->check);
    *page = (struct feed_page){0};
}

/* ---- the disk ---- */

/* Reuses the cursors of an earlier read. The log's index knows only where a group's entries begin
 * in a segment, so each page would otherwise scan the segment from there. */
static void inherit_cursors(struct feed_page *page, const struct feed_page *earlier)
{
    size_t place = 0;
    for (size_t i = 0; i < page->count; i++) {
        struct feed_item *item = &page->items[i];
        while (place < earlier->count &&
               earlier->items[place].position.group < item->position.group) {
            place++;
        }
        const struct wal_cursor *cursor =
            place < earlier->count ? &earlier->items[place].cursor : NULL;
        if (cursor != NULL && cursor->stream == item->position.group &&
            cursor->next == item->disk_end + 1 &&
            cursor->place.offset >= item->cursor.place.offset) {
            item->cursor = *cursor;
            item->cursor.records = (struct buf){0};
        }
    }
}

/* The oldest segment that the page needs, or UINT64_MAX. */
static uint64_t next_segment(const struct control *control, struct feed_page *page)
{
    uint64_t segment = UINT64_MAX;
    for (size_t i = 0; i < page->count; i++) {
        if (feed_item_aim(control, &page->items[i]) && page->items[i].cursor.segment < segment) {
            segment = page->items[i].cursor.segment;
        }
    }
    return segment;
}

static size_t disk_room(const struct feed_page *page)
{
    const size_t max = feed_page_disk_size(page);
    return page->size < max ? max - page->size : 0;
}

static void take_records(struct feed_page *page, const struct wal_scan *scan, int result)
{
    struct feed_item *item = page->items;
    for (size_t i = 0; i < scan->cursor_count; i++) {
        const struct wal_cursor *cursor = &scan->cursors[i];
        while (item->position.group != cursor->stream) {
            item++;
        }
        if (result != Q_OK && cursor->next <= cursor->last) {
            item->has_failed = true;
            continue;
        }
        const struct buf records = item->cursor.records;
        item->cursor = *cursor;
        item->cursor.records = records;
        buf_append(&item->cursor.records, buf_bytes(&cursor->records));
        item->disk_end = cursor->next - 1;
        page->size += buf_size(&cursor->records);
    }
}

static void scan_done(void *context, int result)
{
    const struct control *control = context;
    struct log_feed *feed = control->log_feed;
    struct job *job = feed->scanning;
    if (job != NULL && !wal_scan_is_stale(control->ctx->wal, &feed->scan)) {
        if (result != Q_OK) {
            log_event(LOG_WARN, "archive_read_failed", "reason=\"%s\"", err_text(result));
        }
        take_records(&job->page, &feed->scan, result);
        job->has_scanned = true;
        job->wants_scan =
            disk_room(&job->page) > 0 && control->ctx->now_ms < job->began_at_ms + SCANNING_MS;
    }
    feed->scanning = NULL;
    wal_scan_clear(&feed->scan);
}

static void start_scan(struct control *control, struct job *job)
{
    struct feed_page *page = &job->page;
    const uint64_t segment = next_segment(control, page);
    if (segment == UINT64_MAX) {
        job->wants_scan = false;
        return;
    }
    struct wal_scan *scan = &control->log_feed->scan;
    scan->cursors = heap_alloc_raw(page->count * sizeof *scan->cursors);
    scan->size_max = disk_room(page);
    for (size_t i = 0; i < page->count; i++) {
        if (feed_item_aim(control, &page->items[i]) && page->items[i].cursor.segment == segment) {
            scan->cursors[scan->cursor_count] = page->items[i].cursor;
            scan->cursors[scan->cursor_count++].records = (struct buf){0};
        }
    }
    control->log_feed->scanning = job;
    log_sender_lend_reader(control->groups, scan, scan_done, control);
}

/* ---- reads ---- */

static size_t page_size_of(const struct node_context *ctx)
{
    const size_t append_size = ctx->options.append_size_max;
    const size_t usual =
        append_size > 0 && append_size < APPEND_SIZE_MAX / 4 ? 16 * append_size : LOG_PAGE_SIZE;
    return (size_t)min_nonzero(ctx->shared.memory.limit / BUDGET_PART, usual);
}

/* Returns the oldest free job or, if `is_free` is false, the oldest job that wants a scan. */
static struct job *oldest_job(struct log_feed *feed, bool is_free)
{
    struct job *found = NULL;
    for (size_t i = 0; i < LOG_READS_MAX; i++) {
        struct job *job = &feed->jobs[i];
        if ((is_free ? job->read == NULL : job->wants_scan) &&
            (found == NULL || job->page.check.id < found->page.check.id)) {
            found = job;
        }
    }
    return found;
}

int node_log_read(struct control *control, struct log_read *read, struct bytes request)
{
    struct log_positions positions;
    if (!log_positions_read(request, &positions)) {
        return Q_EPROTO;
    }
    if (control->log_feed == NULL) {
        control->log_feed = heap_alloc(sizeof *control->log_feed);
    }
    struct log_feed *feed = control->log_feed;
    struct node_context *ctx = control->ctx;
    struct job *job = oldest_job(feed, true);
    if (job == NULL) {
        return Q_EBUSY;
    }
    ctx->now_ms = ctx->env->monotonic_ms(ctx->env->context);
    struct feed_page page = {.time_ms = cluster_clock_now(control->links),
                             .count = positions.count,
                             .size_max = page_size_of(ctx),
                             .items = heap_alloc((positions.count + 1) * sizeof *page.items)};
    page.is_time_settled = cluster_clock_is_settled(control->links);
    for (size_t i = 0; i < page.count; i++) {
        page.items[i].position = log_positions_at(&positions, i);
        page.items[i].disk_end = page.items[i].position.index;
    }
    for (size_t i = 0; i < LOG_READS_MAX; i++) {
        inherit_cursors(&page, &feed->jobs[i].page);
    }
    term_check_begin(&page.check, control, ++feed->last_id, &positions);
    free_page(&job->page);
    *job = (struct job){.read = read, .page = page, .began_at_ms = ctx->now_ms};
    job->wants_scan = next_segment(control, &job->page) != UINT64_MAX;
    return Q_OK;
}

void node_log_read_cancel(struct control *control, const struct log_read *read)
{
    struct log_feed *feed = control->log_feed;
    for (size_t i = 0; feed != NULL && i < LOG_READS_MAX; i++) {
        struct job *job = &feed->jobs[i];
        if (job->read == read) {
            free_page(&job->page);
            *job = (struct job){0};
            feed->scanning = feed->scanning == job ? NULL : feed->scanning;
        }
    }
}

void log_feed_receive(struct control *control, node_id from, struct reader *r)
{
    const uint64_t id = term_check_receive(control, from, r);
    for (size_t i = 0; control->log_feed != NULL && i < LOG_READS_MAX; i++) {
        struct job *job = &control->log_feed->jobs[i];
        if (job->read != NULL && job->page.check.id == id) {
            term_check_count(&job->page.check, control, from, r);
        }
    }
}

static uint64_t answer_at_ms(const struct control *control, const struct job *job)
{
    if (job->read == NULL || job->wants_scan) {
        return UINT64_MAX;
    }
    return job->page.check.open_count > 0 ? job->began_at_ms + control->ctx->options.election_max_ms
                                          : control->ctx->now_ms;
}

static void answer_read(const struct control *control, struct job *job)
{
    struct buf page = {0};
    feed_page_write(control, &job->page, &page);
    if (!job->has_scanned) {
        free_page(&job->page);
    }
    struct log_read *read = job->read;
    job->read = NULL;
    read->done(read, buf_bytes(&page));
    buf_deinit(&page);
}

void log_feed_turn(struct control *control)
{
    struct log_feed *feed = control->log_feed;
    if (feed == NULL || control->ctx->failure != Q_OK) {
        return;
    }
    struct job *next = oldest_job(feed, false);
    if (next != NULL && log_sender_may_lend_reader(control->groups)) {
        start_scan(control, next);
    }
    for (size_t i = 0; i < LOG_READS_MAX; i++) {
        if (control->ctx->now_ms >= answer_at_ms(control, &feed->jobs[i])) {
            answer_read(control, &feed->jobs[i]);
        }
    }
}

uint64_t log_feed_deadline(const struct control *control)
{
    uint64_t first_ms = UINT64_MAX;
    for (size_t i = 0; control->log_feed != NULL && i < LOG_READS_MAX; i++) {
        const struct job *job = &control->log_feed->jobs[i];
        const uint64_t at_ms = job->wants_scan && log_sender_may_lend_reader(control->groups)
                                   ? control->ctx->now_ms
                                   : answer_at_ms(control, job);
        first_ms = at_ms < first_ms ? at_ms : first_ms;
    }
    return first_ms;
}

void log_feed_stop(struct control *control)
{
    struct log_feed *feed = control->log_feed;
    if (feed == NULL) {
        return;
    }
    for (size_t i = 0; i < LOG_READS_MAX; i++) {
        if (feed->jobs[i].read != NULL) {
            feed->jobs[i].read->done(feed->jobs[i].read, bytes_of(NULL, 0));
        }
        free_page(&feed->jobs[i].page);
    }
    wal_scan_clear(&feed->scan);
    heap_free(feed);
    control->log_feed = NULL;
}
