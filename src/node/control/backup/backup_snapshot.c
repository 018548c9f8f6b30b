/* Opens, pages and expires backup snapshots: consistent views of one shard (backup_snapshot.h).
 * Variables call a snapshot `cut`. An "opening" is a request for a snapshot, and a "slice" is one
 * bounded step of the background job that builds a page. */
#include "node/control/backup/backup_snapshot.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/archive/row_page.h"
#include "node/background/bulk_scan.h"
#include "node/control/backup/backup_private.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/leaderless/time/time_lead.h"
#include "node/raft/checksum/quarantine.h"
#include "node/raft/replica.h"
#include "node/raft/snapshot/chunk_reader.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/request/requests.h"

/* Timeout for confirming leadership: shorter than a client's timeout, and long enough for an
 * election. */
#define CONFIRM_MS 2000
/* While a leaderless replica catches up: the interval between checks, and between requests to its
 * peers. */
#define WAIT_MS 5
#define ASK_MS  50
/* Ids are JSON numbers, which are exact only up to 53 bits. */
#define ID_BITS 53
/* For sorting the pages of a collection (collection_reader.h). */
#define SORT_MEMORY_MAX ((uint64_t)48 * 1024 * 1024)
#define SORT_SIZE_MIN   ((uint64_t)2 * 1024 * 1024)

struct backup_snapshot {
    struct list link; /* In the `held` list, least recently used first. */
    struct node_backup about;
    bool is_leaderless;
    struct backup_share share;
    bool is_of_rows;
    struct control *control;
    struct bulk_scan *scan; /* Owned. */
    struct engine *view;
    uint64_t until_ms; /* Expiry time, unless a page is being built. */
    bool has_stream;
    uint64_t next_number;     /* Number of the stream's next page. */
    struct backup_page *page; /* The page being built; NULL = none. */
    uint64_t page_until_ms;
    uint64_t sort_size;     /* Memory granted to its sort; 0 = no sort, or suspended. */
    struct key_tally tally; /* Counts the keys read before position `tallied_to`. */
    uint64_t tallied_to;
    /* A running slice of the background job uses the fields below. */
    int (*work)(struct backup_snapshot *cut); /* The slice's work, chosen by begin_slice. */
    struct backup_stream stream;
    struct chunk_reader rows;
    struct buf bytes; /* Owned: the bytes of the page being built. */
};

struct backup_snapshots {
    struct list held;
    size_t count;
    struct list waiting;  /* Openings that wait for a leaderless replica to catch up. */
    uint64_t last_number; /* Counts the snapshots of this process. */
    uint64_t last_backup_ms;
    /* The only snapshot that may sort a collection's pages; NULL = none. */
    struct backup_snapshot *sorter;
};

static struct backup_snapshots *snapshots_of(struct control *control)
{
    if (control->cuts == NULL) {
        control->cuts = heap_alloc(sizeof *control->cuts);
        list_init(&control->cuts->held);
        list_init(&control->cuts->waiting);
    }
    return control->cuts;
}

static struct backup_snapshot *find_snapshot(const struct control *control, uint64_t id)
{
    if (control->cuts == NULL) {
        return NULL;
    }
    for (struct list *link = control->cuts->held.next; link != &control->cuts->held;
         link = link->next) {
        struct backup_snapshot *cut = LIST_ITEM(link, struct backup_snapshot, link);
        if (cut->about.id == id) {
            return cut;
        }
    }
    return NULL;
}

/* ---- ending pages and snapshots ---- */

static void stop_stream(struct backup_snapshot *cut)
{
    if (cut->has_stream) {
        bulk_scan_cancel(cut->scan);
        backup_stream_end(&cut->stream);
        bulk_scan_reserve(cut->scan, 0);
        cut->sort_size = 0;
        chunk_reader_deinit(&cut->rows);
        cut->has_stream = false;
    }
    if (cut->control->cuts->sorter == cut) {
        cut->control->cuts->sorter = NULL;
    }
}

/* Extends the snapshot's lease, and moves it to the end of the expiry order. */
static void renew_snapshot(struct control *control, struct backup_snapshot *cut)
{
    cut->until_ms = control->ctx->now_ms + BACKUP_LEASE_MS;
    list_remove(&cut->link);
    list_append(&control->cuts->held, &cut->link);
}

static void refuse_page(struct backup_page *page, int result)
{
    page->result = result;
    page->bytes = bytes_of(NULL, 0);
    page->done(page);
}

static struct backup_page *detach_page(struct backup_snapshot *cut)
{
    struct backup_page *page = cut->page;
    page->of = NULL;
    cut->page = NULL;
    return page;
}

static void answer_page(struct control *control, struct backup_snapshot *cut)
{
    struct backup_page *page = detach_page(cut);
    struct buf bytes = cut->bytes; /* The callback may close the snapshot or ask for more. */
    cut->bytes = (struct buf){0};
    cut->next_number++;
    if (cut->stream.needed_format > cut->about.record_format) {
        cut->about.record_format = cut->stream.needed_format;
    }
    if (cut->is_of_rows) {
        row_page_finish(&bytes, cut->stream.is_over);
        chunk_reader_pause(&cut->rows);
    }
    if (cut->stream.is_over) {
        stop_stream(cut); /* The stream's iterators pin the engine's files. */
    }
    renew_snapshot(control, cut);
    page->result = Q_OK;
    page->bytes = buf_bytes(&bytes);
    page->done(page);
    buf_deinit(&bytes);
}

static void drop_snapshot(struct control *control, struct backup_snapshot *cut, int why)
{
    stop_stream(cut);
    bulk_scan_free(cut->scan);
    list_remove(&cut->link);
    control->cuts->count--;
    struct backup_page *page = cut->page != NULL ? detach_page(cut) : NULL;
    buf_deinit(&cut->bytes);
    slot_ownership_deinit(&cut->share.ownership);
    heap_free(cut);
    if (page != NULL) {
        refuse_page(page, why);
    }
}

/* ---- slices ---- */

static int read_rows(struct backup_snapshot *cut)
{
    struct buf chunk = {0};
    int err = Q_OK;
    for (size_t size = 0; err == Q_OK && size < BACKUP_SLICE_BYTES && !cut->stream.is_over;) {
        uint32_t rows_size = 0;
        err = chunk_reader_next(&cut->rows, &chunk, &rows_size);
        if (err == Q_OK) {
            row_page_add_chunk(&cut->bytes, rows_size, buf_bytes(&chunk));
        }
        size += rows_size;
        cut->stream.is_over = chunk_reader_is_at_end(&cut->rows);
    }
    buf_deinit(&chunk);
    return err;
}

static int read_records(struct backup_snapshot *cut)
{
    return backup_stream_slice(&cut->stream, &cut->bytes);
}

/* Suspending writes to the disk, so it runs as a slice too. */
static int suspend_sort(struct backup_snapshot *cut)
{
    backup_stream_suspend_sort(&cut->stream);
    return Q_OK;
}

static int read_slice(void *owner, struct engine *view)
{
    (void)view; /* The stream and the chunk reader already have the view. */
    struct backup_snapshot *cut = owner;
    return cut->work(cut);
}

/* The temporary file of a sort may take half of the free disk space above the reserve. */
static uint64_t spool_size_max(const struct control *control)
{
    const struct disk_status disk = node_disk_status(control->groups);
    return disk.is_measured ? minus_u64(disk.room, disk.usage.reserve) / 2 : 0;
}

/* Unless a command urgently needs memory, a sort continues as long as the memory ledger allows half
 * of its size, so that a small change of the limit costs no extra reads. */
static bool may_sort_with(const struct memory_ledger *ledger, uint64_t size)
{
    return ledger_limit(ledger, LEDGER_BULK, size) >= (ledger->terms.is_urgent ? size : size / 2);
}

static bool must_suspend(const struct backup_snapshot *cut)
{
    return !may_sort_with(cut->control->ctx->ledger, cut->sort_size);
}

/* Sets the sort's memory and disk limits. A collection that fits into a third of the block cache is
 * not sorted, because the cache makes its reads cheap. */
static void set_sort_limits(struct backup_snapshot *cut)
{
    const struct node_context *ctx = cut->control->ctx;
    const uint64_t limit = ledger_limit(ctx->ledger, LEDGER_BULK, SORT_MEMORY_MAX);
    const uint64_t cache = max_u64(ctx->ledger->accounts[LEDGER_BLOCK_CACHE].used, limit);
    const struct sort_memory memory = collection_reader_memory(cut->stream.tree);
    cut->sort_size = may_sort_with(ctx->ledger, memory.wanted) ? memory.wanted : 0;
    cut->stream.sort_limits = (struct sort_limits){.files = ctx->env->files,
                                                   .size_min = max_u64(cache / 3, SORT_SIZE_MIN),
                                                   .memory_max = limit,
                                                   .disk_max = spool_size_max(cut->control),
                                                   .reserved = cut->sort_size};
    bulk_scan_reserve(cut->scan, max_u64(memory.held, cut->sort_size));
}

static bool begin_slice(void *owner)
{
    struct backup_snapshot *cut = owner;
    if (must_suspend(cut)) {
        cut->work = suspend_sort;
        return true;
    }
    if (cut->page == NULL) {
        return false;
    }
    if (cut->control->cuts->sorter == cut) {
        set_sort_limits(cut);
    }
    cut->work = cut->is_of_rows ? read_rows : read_records;
    return true;
}

/* Adds the keys of a finished sequence of pages to the count of keys read, unless the sequence
 * repeats or skips keys: an incremental backup reads the shard in several sequences, and rereads
 * parts in between. Returns true once all keys are counted. */
static bool tally_run(struct backup_snapshot *cut)
{
    struct place_range span = {.to = KEY_PLACE_END};
    if (!cut->is_of_rows && !backup_stream_span(&cut->stream, &span)) {
        return false;
    }
    if (span.from == 0 && span.to == KEY_PLACE_END) {
        cut->tally.read = 0;
    } else if (span.from != cut->tallied_to) {
        return false;
    }
    cut->tally.read += cut->is_of_rows ? cut->rows.key_count : cut->stream.key_rows;
    cut->tallied_to = span.to;
    return span.to == KEY_PLACE_END;
}

static void fail_miscounted(struct backup_snapshot *cut, struct replica *replica)
{
    if (replica != NULL) {
        quarantine_report_miscount(replica, cut->about.index, &cut->tally, "backup");
    }
    cut->page->tally = cut->tally;
    drop_snapshot(cut->control, cut, Q_ECORRUPT);
}

static void on_slice_read(void *owner, int err)
{
    struct backup_snapshot *cut = owner;
    struct control *control = cut->control;
    struct replica *replica = groups_replica(control->groups, cut->about.group);
    bulk_scan_count_file_bytes(cut->scan, cut->stream.spool_read_size);
    cut->stream.spool_read_size = 0;
    const struct sort_memory memory = collection_reader_memory(cut->stream.tree);
    cut->sort_size = memory.held == memory.wanted ? memory.held : 0;
    bulk_scan_reserve(cut->scan, memory.held);
    if (err != Q_OK) {
        drop_snapshot(control, cut, err);
    } else if (replica != NULL && replica->quarantine.is_up) {
        drop_snapshot(control, cut,
                      Q_ENOTFOUND); /* The replica has diverged, so its data may be wrong. */
    } else if (cut->page == NULL) {
        Q_CHECK(cut->work == suspend_sort);
    } else if (cut->stream.is_over && tally_run(cut) && key_tally_differs(&cut->tally)) {
        fail_miscounted(cut, replica);
    } else if (cut->stream.is_over || buf_size(&cut->bytes) >= BACKUP_PAGE_SIZE ||
               control->ctx->now_ms >= cut->page_until_ms) {
        answer_page(control, cut);
    } else {
        bulk_scan_request(cut->scan, (uint32_t)(cut->page_until_ms - control->ctx->now_ms));
    }
}

/* ---- opening ---- */

/* Takes the engine snapshot. The state must already include every write that was acknowledged
 * before the request. */
static struct backup_snapshot *take_snapshot(struct control *control,
                                             const struct node_backup *about,
                                             struct backup_opening *opening)
{
    static const struct bulk_scan_ops ops = {begin_slice, read_slice, on_slice_read};
    struct backup_snapshots *cuts = snapshots_of(control);
    struct backup_snapshot *cut = heap_alloc(sizeof *cut);
    const uint64_t salt = control->ctx->identity.incarnation;
    const uint64_t number = ++cuts->last_number;
    const uint64_t id = hash_bytes_seeded(bytes_of(&number, sizeof number), salt) >> (64 - ID_BITS);
    cut->about = *about;
    cut->about.id = id > 0 ? id : 1;
    cut->about.size = disk_space_shard_size(control->groups, about->group);
    cut->about.keeps_order = node_has_version(control->ctx, CLUSTER_VERSION_8);
    cut->is_leaderless = group_is_leaderless(control->groups, about->group);
    cut->is_of_rows = opening->is_of_rows;
    cut->control = control;
    cut->scan = bulk_scan_new(control->ctx, JOB_BACKUP, &ops, cut);
    cut->view = bulk_scan_pin(cut->scan);
    list_init(&cut->link);
    cuts->count++;
    renew_snapshot(control, cut);
    log_event(LOG_INFO, "cut", "group=%u index=%llu", about->group,
              (unsigned long long)about->index);
    opening->cut = cut->about;
    opening->result = Q_OK;
    return cut;
}

static void refuse_opening(struct backup_opening *opening, int result, node_id leader)
{
    opening->result = result;
    opening->leader = leader;
    opening->reason = bytes_of(NULL, 0);
}

/* Whether keys are moving between shards, so that snapshots of both could hold a key twice or not
 * at all. The shard's own state reveals a reshard that this node's map does not show yet. */
static bool is_resharded(const struct replica *replica)
{
    const struct view *view = &replica->ctx->view;
    const struct cluster_shard *shard = cluster_map_shard(view->map, replica->group);
    return shard == NULL || view_is_resharded(view, shard->keyspace) ||
           migration_job(&replica->machine.ownership) > view->map->version;
}

static void take_of_leader(const struct replica *replica, struct backup_opening *opening)
{
    const struct slot_ownership *ownership = &replica->machine.ownership;
    const bool is_in_reshard =
        opening->reshard != 0 && opening->reshard == migration_job(ownership);
    const size_t source_count = is_in_reshard ? ownership->tables->before.shard_count : 0;
    if (is_in_reshard && opening->passed != NULL && opening->passed_count != source_count) {
        refuse_opening(opening, Q_EINVAL, NODE_NONE);
        return;
    }
    const struct node_backup about = {.group = replica->group,
                                      .index = replica->machine.meta.applied_index,
                                      .term = replica->machine.meta.applied_term,
                                      .time_ms = machine_ms(&replica->machine),
                                      .reshard = migration_job(ownership),
                                      .passed = ownership->passed,
                                      .frozen = ownership->frozen};
    struct backup_snapshot *cut = take_snapshot(opening->control, &about, opening);
    cut->tally = key_tally_begin(&replica->machine);
    struct backup_share *share = &cut->share;
    share->is_of_target = opening->passed != NULL;
    if (is_in_reshard) {
        slot_ownership_copy(&share->ownership, ownership);
    }
    for (size_t i = 0; i < source_count; i++) {
        share->ownership.received[i] = opening->passed != NULL ? opening->passed[i] : 0;
    }
}

/* `is_confirmed` means that a majority has confirmed this node's leadership since the request. */
static void decide_opening(struct backup_opening *opening, bool is_confirmed)
{
    struct control *control = opening->control;
    struct replica *replica = groups_replica(control->groups, opening->group);
    const struct route *route = groups_route(control->groups, opening->group);
    const bool is_sound = replica != NULL && replica_is_usable(replica);
    if (route == NULL) {
        refuse_opening(opening, Q_ENOTFOUND, NODE_NONE);
    } else if (!is_sound || replica->raft.role != RAFT_LEADER) {
        const node_id known = is_sound ? replica->raft.leader : NODE_NONE;
        refuse_opening(opening, Q_ENOTLEADER, known != NODE_NONE ? known : route->hint);
    } else if (!is_confirmed ||
               (opening->reshard == 0 && !opening->is_of_rows && is_resharded(replica))) {
        refuse_opening(opening, Q_EUNAVAILABLE, NODE_NONE);
    } else if (snapshots_of(control)->count >= BACKUP_SNAPSHOTS_MAX) {
        refuse_opening(opening, Q_EBUSY, NODE_NONE);
    } else {
        take_of_leader(replica, opening);
    }
}

static void on_confirmed(struct node_request *question, struct bytes reply)
{
    struct backup_opening *opening = question->owner;
    struct reader r = reader_of(reply);
    struct reply_item item;
    /* A forwarded read confirms another node's leadership, not this one's. */
    const bool is_confirmed =
        reply_read(&r, &item) && item.kind == REPLY_STATUS && question->forwarded_to == NODE_NONE;
    Q_MARK_IF(CUT_NOT_CONFIRMED, !is_confirmed);
    decide_opening(opening, is_confirmed);
    opening->control = NULL;
    opening->done(opening);
}

/* ---- opening: leaderless shards ---- */

static void end_opening(struct backup_opening *opening)
{
    opening->control = NULL;
    list_remove(&opening->link);
    opening->done(opening);
}

/* Asks the peers to relay the writes that this replica lacks, even if the shard is otherwise
 * idle. */
static void ask_for_more(struct leaderless_replica *replica, struct backup_opening *opening)
{
    const struct node_context *ctx = replica->ctx;
    if (ctx->now_ms < opening->ask_at_ms) {
        return;
    }
    opening->ask_at_ms = ctx->now_ms + ASK_MS;
    for (size_t i = 0; i < replica->core.peer_count; i++) {
        leaderless_replica_report(replica, replica->core.peers[i].node, true);
    }
}

/* Returns true when the opening has ended: the local replica has caught up, or has not done so in
 * time. */
static bool poll_leaderless_opening(struct control *control, struct backup_opening *opening)
{
    struct leaderless_replica *replica = groups_leaderless(control->groups, opening->group);
    if (replica == NULL || control->ctx->now_ms >= opening->until_ms) {
        refuse_opening(opening, Q_EUNAVAILABLE, NODE_NONE);
        opening->reason = bytes_of_text("this node has not caught up with the other replicas");
    } else if (!vector_dominates(&replica->core.applied, &opening->seen)) {
        ask_for_more(replica, opening);
        return false;
    } else if (snapshots_of(control)->count >= BACKUP_SNAPSHOTS_MAX) {
        refuse_opening(opening, Q_EBUSY, NODE_NONE);
    } else {
        const uint64_t lead_ms = leaderless_time_lead_ms(control->leaderless);
        const struct node_backup about = {
            .group = replica->group,
            .index = replica->machine.meta.applied_index,
            .time_ms = leaderless_time_to_real(leaderless_clock_peek_expiry_ms(control->leaderless),
                                               lead_ms),
            .lead_ms = lead_ms};
        (void)take_snapshot(control, &about, opening);
    }
    return true;
}

static void on_seen(struct node_request *question, struct bytes reply)
{
    struct backup_opening *opening = question->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    if (!reply_read(&r, &item) || item.kind == REPLY_ERROR || question->forwarded_to != NODE_NONE) {
        refuse_opening(opening, Q_EUNAVAILABLE, NODE_NONE);
        opening->reason = item.kind == REPLY_ERROR
                              ? item.bytes
                              : bytes_of_text("this node's replica cannot serve reads");
        end_opening(opening);
    } else if (poll_leaderless_opening(opening->control, opening)) {
        end_opening(opening);
    } else {
        list_append(&snapshots_of(opening->control)->waiting, &opening->link);
    }
}

/* A leaderless shard has no replica that is sure to have all writes. So a read first collects the
 * version vectors of all replicas, or of a majority if one is down. The snapshot is taken once the
 * local replica has reached them. */
static void open_leaderless(struct control *control, struct backup_opening *opening)
{
    static const struct bytes key = {(const uint8_t *)"k", 1}; /* Any key will do. */
    const struct leaderless_replica *replica = groups_leaderless(control->groups, opening->group);
    if (replica == NULL || !leaderless_replica_may_serve(replica)) {
        refuse_opening(opening, Q_ENOTLEADER,
                       groups_guess_leader(control->groups, opening->group, control->ctx->now_ms));
        end_opening(opening);
        return;
    }
    const struct holders holders = leaderless_holders(control->leaderless, opening->group);
    enum level level = LEVEL_ALL;
    for (size_t i = 0; i < holders.count; i++) {
        level = holders.members[i].is_live ? level : LEVEL_QUORUM;
    }
    opening->until_ms = control->ctx->now_ms + (uint64_t)2 * CONFIRM_MS;
    opening->question = (struct node_request){
        .request = {.op = OP_EXISTS, .level = level, .args = &key, .arg_count = 1},
        .timeout_ms = CONFIRM_MS,
        .done = on_seen,
        .owner = opening,
        .seen = &opening->seen,
    };
    request_submit(control->router, &opening->question, opening->group);
}

static void poll_openings(struct control *control)
{
    struct list *link = control->cuts->waiting.next;
    while (link != &control->cuts->waiting) {
        struct backup_opening *opening = LIST_ITEM(link, struct backup_opening, link);
        link = link->next;
        if (poll_leaderless_opening(control, opening)) {
            end_opening(opening);
        }
    }
}

/* ---- opening: entry points ---- */

void node_backup_open(struct control *control, struct backup_opening *opening)
{
    const struct replica *replica = groups_replica(control->groups, opening->group);
    const bool is_leaderless =
        control->ctx->booted && group_is_leaderless(control->groups, opening->group);
    const bool has_content =
        opening->is_of_rows ? !is_leaderless : opening->group != CLUSTER_GROUP_ROOT;
    const bool may_lead = control->ctx->booted && control->ctx->failure == Q_OK &&
                          replica != NULL && replica->raft.role == RAFT_LEADER && has_content;
    opening->control = control;
    list_init(&opening->link);
    if (is_leaderless && has_content && control->ctx->failure == Q_OK) {
        control->ctx->now_ms = control->ctx->env->monotonic_ms(control->ctx->env->context);
        open_leaderless(control, opening);
        return;
    }
    if (may_lead) {
        opening->question = (struct node_request){
            .request = {.op = OP_NOTHING, .level = LEVEL_LINEARIZABLE},
            .timeout_ms = CONFIRM_MS,
            .done = on_confirmed,
            .owner = opening,
        };
        request_submit(control->router, &opening->question, opening->group);
        return;
    }
    if (control->ctx->booted && has_content) {
        decide_opening(opening, false);
    } else {
        refuse_opening(opening, control->ctx->booted ? Q_ENOTFOUND : Q_EUNAVAILABLE, NODE_NONE);
    }
    opening->control = NULL;
    opening->done(opening);
}

void node_backup_open_cancel(struct backup_opening *opening)
{
    if (opening->control != NULL) {
        router_cancel(opening->control->router, &opening->question);
        list_remove(&opening->link);
        opening->control = NULL;
    }
}

/* ---- reading ---- */

static void begin_stream(struct node_context *ctx,
                         struct backup_snapshot *cut,
                         const struct backup_page *page)
{
    stop_stream(cut);
    cut->stream = (struct backup_stream){
        .engine = cut->view,
        .group = cut->about.group,
        .is_leaderless = cut->is_leaderless,
        .share = &cut->share,
        .content = page->content,
        .keeps_order = cut->about.keeps_order,
        .format = page->format,
        .alive_ms = leaderless_time_from_real(
            page->alive_ms > cut->about.time_ms ? page->alive_ms : cut->about.time_ms,
            cut->about.lead_ms),
        .lead_ms = cut->about.lead_ms,
    };
    if (cut->control->cuts->sorter == NULL && !cut->is_of_rows) {
        cut->control->cuts->sorter = cut;
    }
    if (cut->is_of_rows) {
        chunk_reader_init(&cut->rows, ctx, cut->view, cut->about.group, true);
    } else if (page->range_count > 0) {
        backup_stream_begin_ranges(&cut->stream, page->ranges, page->range_count);
    } else {
        backup_stream_begin(&cut->stream, page->slot_from, page->slot_to);
    }
    cut->has_stream = true;
    cut->next_number = 0;
}

void node_backup_read(struct control *control, struct backup_page *page)
{
    Q_CHECK(page->slot_from < page->slot_to && page->slot_to <= BACKUP_SLOT_END);
    struct backup_snapshot *cut = find_snapshot(control, page->cut);
    control->ctx->now_ms = control->ctx->env->monotonic_ms(control->ctx->env->context);
    page->of = NULL;
    page->tally = (struct key_tally){0};
    if (cut == NULL || control->ctx->failure != Q_OK) {
        refuse_page(page, Q_ENOTFOUND);
        return;
    }
    if (cut->page != NULL) {
        refuse_page(page, Q_EBUSY);
        return;
    }
    if ((page->content == BACKUP_ROWS) != cut->is_of_rows) {
        refuse_page(page, Q_EINVAL);
        return;
    }
    if (page->number == 0) {
        begin_stream(control->ctx, cut, page);
    } else if (!cut->has_stream || page->number != cut->next_number) {
        refuse_page(page, Q_ESTALE);
        return;
    }
    cut->page = page;
    cut->page_until_ms = control->ctx->now_ms + BACKUP_PAGE_MS;
    page->of = cut;
    bulk_scan_request(cut->scan, BACKUP_PAGE_MS);
}

void node_backup_read_cancel(struct backup_page *page)
{
    struct backup_snapshot *cut = page->of;
    if (cut != NULL) {
        /* The partial page is lost, so the client must start again at page 0. */
        (void)detach_page(cut);
        stop_stream(cut);
        buf_clear(&cut->bytes);
    }
}

bool node_backup_renew(struct control *control, uint64_t id, struct node_backup *out_cut)
{
    struct backup_snapshot *cut = find_snapshot(control, id);
    if (cut == NULL) {
        return false;
    }
    control->ctx->now_ms = control->ctx->env->monotonic_ms(control->ctx->env->context);
    renew_snapshot(control, cut);
    *out_cut = cut->about;
    return true;
}

bool node_backup_close(struct control *control, uint64_t id)
{
    struct backup_snapshot *cut = find_snapshot(control, id);
    if (cut == NULL) {
        return false;
    }
    drop_snapshot(control, cut, Q_ENOTFOUND);
    return true;
}

size_t node_backup_count(const struct control *control)
{
    return control->cuts != NULL ? control->cuts->count : 0;
}

void node_note_backup(struct control *control)
{
    snapshots_of(control)->last_backup_ms = control->ctx->env->wall_ms(control->ctx->env->context);
}

uint64_t node_last_backup_ms(const struct control *control)
{
    return control->cuts != NULL ? control->cuts->last_backup_ms : 0;
}

/* ---- the turn ---- */

/* The list is in order of expiry, because each use moves a snapshot to its end. */
static void expire_snapshots(struct control *control)
{
    struct list *link = list_first(&control->cuts->held);
    while (link != NULL) {
        struct backup_snapshot *cut = LIST_ITEM(link, struct backup_snapshot, link);
        if (cut->until_ms > control->ctx->now_ms) {
            return;
        }
        if (cut->page != NULL) {
            renew_snapshot(control, cut);
        } else {
            Q_MARK(CUT_EXPIRED);
            drop_snapshot(control, cut, Q_ENOTFOUND);
        }
        link = list_first(&control->cuts->held);
    }
}

void backup_snapshots_turn(struct control *control)
{
    if (control->cuts == NULL) {
        return;
    }
    poll_openings(control);
    expire_snapshots(control);
}

uint64_t backup_snapshots_deadline(const struct control *control)
{
    if (control->cuts != NULL && !list_is_empty(&control->cuts->waiting)) {
        return control->ctx->now_ms + WAIT_MS;
    }
    if (control->cuts == NULL || list_is_empty(&control->cuts->held)) {
        return UINT64_MAX;
    }
    return LIST_ITEM(control->cuts->held.next, struct backup_snapshot, link)->until_ms;
}

bool backup_snapshots_follow_ledger(struct control *control)
{
    struct backup_snapshot *sorter = control->cuts != NULL ? control->cuts->sorter : NULL;
    if (sorter == NULL || sorter->sort_size == 0) {
        return false;
    }
    if (must_suspend(sorter)) {
        bulk_scan_request(sorter->scan, 0);
        return true;
    }
    /* The ledger's next tick may lower the sort's limit, and grant a waiting command its memory
     * before the sort has released any. Returning true prevents that. It can happen when a
     * command's wait has yet to begin, or while a compaction is releasing its memory. */
    const struct memory_ledger *ledger = control->ctx->ledger;
    return ledger->draining_for == 0 || ledger->accounts[LEDGER_COMPACTION].is_draining;
}

void backup_snapshots_stop(struct control *control)
{
    if (control->cuts == NULL) {
        return;
    }
    struct list *link = list_first(&control->cuts->waiting);
    while (link != NULL) {
        struct backup_opening *opening = LIST_ITEM(link, struct backup_opening, link);
        refuse_opening(opening, Q_EUNAVAILABLE, NODE_NONE);
        end_opening(opening);
        link = list_first(&control->cuts->waiting);
    }
    link = list_first(&control->cuts->held);
    while (link != NULL) {
        drop_snapshot(control, LIST_ITEM(link, struct backup_snapshot, link), Q_ENOTFOUND);
        link = list_first(&control->cuts->held);
    }
    heap_free(control->cuts);
    control->cuts = NULL;
}
