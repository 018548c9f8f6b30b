#include "cli/backup/shard_diff.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/machine/keys.h"

/* A key with more bytes than this gets a range of exactly its own place, so that a new neighbouring
 * key does not cause it to be fetched again. */
#define SMALL_KEY_SIZE 256
/* The spans in a group of the first round, and the factor by which each round divides that. With
 * 1 % of the keys changed, this costs one digest for seven keys. */
#define GROUP_SPANS 64
#define FAN_OUT     8
/* A group also ends when it has this many bytes per span allowed in it, because the node reads the
 * whole group again if it differs. */
#define GROUP_SIZE_PER_SPAN 4096

enum span_state { SPAN_SUSPECT, SPAN_SAME, SPAN_CHANGED };

/* A range of places (positions in the key order) and the old keys in it. A span normally has one
 * key. It has none in the gap beside a large key, and several if they share one place. */
struct span {
    uint64_t to; /* The end. A span begins where the previous one ends. */
    uint64_t size;
    uint64_t digest;
    uint32_t keys;
    enum span_state state;
};

/* The comparison of one window. */
struct pass {
    struct shard_diff *diff;
    struct span *spans;
    size_t count;
    size_t asked;    /* Spans before this index have been requested. */
    size_t answered; /* Spans before this index have been processed. */
    /* The current request. */
    struct place_range *ranges;
    struct remote_snapshot_run run;
    uint64_t page;
    struct buf bytes;
    /* The snapshot's totals up to the end of the window, as the node reports them. */
    uint64_t keys;
    uint64_t digest;
};

/* ---- requests ---- */

/* Groups the next spans that are in `state` into the ranges of one request. Returns false if no
 * such span is left. */
static bool begin_request(struct pass *pass, enum span_state state, size_t group_spans)
{
    size_t count = 0;
    size_t spans = 0;
    uint64_t size = 0;
    for (; pass->asked < pass->count; pass->asked++) {
        const struct span *span = &pass->spans[pass->asked];
        if (span->state != state) {
            spans = 0;
            continue;
        }
        size += span->size;
        if (spans == 0 || spans == group_spans || size / GROUP_SIZE_PER_SPAN >= group_spans) {
            if (count == PLACE_RANGES_MAX) {
                break;
            }
            pass->ranges[count++].from = pass->asked > 0 ? span[-1].to : pass->diff->from;
            spans = 0;
            size = span->size;
        }
        pass->ranges[count - 1].to = span->to;
        spans++;
    }
    pass->run =
        (struct remote_snapshot_run){.content = state == SPAN_SUSPECT ? "digests" : "records",
                                     .ranges = pass->ranges,
                                     .range_count = count};
    pass->page = 0;
    buf_clear(&pass->bytes);
    return count > 0;
}

static int read_page(struct pass *pass)
{
    return pass->diff->read_page(pass->diff->context, &pass->run, pass->page++, &pass->bytes);
}

/* ---- comparing ---- */

static void check_group(struct pass *pass, struct place_range range, uint32_t digest)
{
    while (pass->spans[pass->answered].to <= range.from) {
        pass->answered++;
    }
    const size_t first = pass->answered;
    uint64_t old = 0;
    while (pass->answered < pass->count && pass->spans[pass->answered].to <= range.to) {
        old += pass->spans[pass->answered++].digest;
    }
    /* A range without keys has the digest 0, and costs nothing to fetch. */
    const bool is_final = pass->answered == first + 1 || digest == 0;
    const enum span_state differs = is_final ? SPAN_CHANGED : SPAN_SUSPECT;
    for (size_t i = first; i < pass->answered; i++) {
        pass->spans[i].state = (uint32_t)old == digest ? SPAN_SAME : differs;
    }
}

static int compare_groups(struct pass *pass, bool is_first_round)
{
    const size_t size = pass->run.range_count * PLACE_RANGE_DIGEST_SIZE + RECORD_END_SIZE;
    while (buf_size(&pass->bytes) < size) {
        const int err = read_page(pass);
        if (err != Q_OK) {
            return err;
        }
    }
    struct reader r = reader_of(buf_bytes(&pass->bytes));
    for (size_t i = 0; i < pass->run.range_count; i++) {
        check_group(pass, pass->ranges[i], read_u32(&r));
    }
    const bool is_end = reader_left(&r) == RECORD_END_SIZE && read_u8(&r) == RECORD_END;
    if (is_first_round) {
        pass->keys += read_u64(&r);
        pass->digest += read_u64(&r);
    }
    return is_end ? Q_OK : Q_EPROTO;
}

/* ---- fetching ---- */

/* Keeps or drops the spans that end at or before `place`. */
static int write_spans(struct pass *pass, uint64_t place)
{
    struct shard_diff *diff = pass->diff;
    int err = Q_OK;
    while (err == Q_OK && pass->answered < pass->count && pass->spans[pass->answered].to <= place) {
        const struct span *span = &pass->spans[pass->answered++];
        const bool is_kept = span->state == SPAN_SAME;
        if (is_kept) {
            diff->keys += span->keys;
            diff->digest += span->digest;
            diff->size += span->size;
            diff->kept_size += span->size;
        }
        err = delta_writer_pass(diff->delta, is_kept ? DELTA_KEEP : DELTA_DROP, span->size);
    }
    return err;
}

static int insert_record(struct pass *pass, const struct record *record, size_t size)
{
    int err = record->kind != RECORD_ELEMENT ? write_spans(pass, key_place(record->key)) : Q_OK;
    if (err == Q_OK) {
        err = delta_writer_insert(pass->diff->delta, bytes_of(buf_bytes(&pass->bytes).data, size));
    }
    pass->diff->size += size;
    buf_trim(&pass->bytes, size);
    return err;
}

static int fetch_ranges(struct pass *pass)
{
    struct record_reader reader = {0};
    struct record record = {0};
    int err = Q_OK;
    while (err == Q_OK && record.kind != RECORD_END) {
        size_t size = 0;
        err = record_read(&reader, buf_bytes(&pass->bytes), &record, &size);
        if (err == Q_EAGAIN) {
            err = read_page(pass);
        } else if (err == Q_OK && record.kind != RECORD_END) {
            err = record.kind != RECORD_SLOT ? insert_record(pass, &record, size) : Q_EPROTO;
        }
    }
    pass->diff->keys += reader.keys;
    pass->diff->digest += reader.digest;
    const bool is_whole = record.keys == reader.keys && record.digest == reader.digest;
    return err == Q_OK && !is_whole ? Q_EPROTO : err;
}

/* ---- windows ---- */

static size_t span_count(const struct shard_diff *diff)
{
    return buf_size(&diff->spans) / sizeof(struct span);
}

static struct span *spans_of(const struct shard_diff *diff)
{
    return (struct span *)(void *)diff->spans.data;
}

static struct span *last_span(const struct shard_diff *diff)
{
    return &spans_of(diff)[span_count(diff) - 1];
}

static int compare_window(struct shard_diff *diff)
{
    struct pass pass = {.diff = diff,
                        .spans = spans_of(diff),
                        .count = span_count(diff),
                        .ranges = heap_alloc_raw(span_count(diff) * sizeof *pass.ranges),
                        .keys = diff->keys,
                        .digest = diff->digest};
    int err = Q_OK;
    for (size_t group_spans = GROUP_SPANS; group_spans > 0; group_spans /= FAN_OUT) {
        while (err == Q_OK && begin_request(&pass, SPAN_SUSPECT, group_spans)) {
            err = compare_groups(&pass, group_spans == GROUP_SPANS);
        }
        pass.asked = 0;
        pass.answered = 0;
    }
    while (err == Q_OK && begin_request(&pass, SPAN_CHANGED, SIZE_MAX)) {
        err = fetch_ranges(&pass);
    }
    err = err == Q_OK ? write_spans(&pass, PLACE_END) : err;
    diff->from = last_span(diff)->to;
    buf_clear(&diff->spans);
    buf_deinit(&pass.bytes);
    heap_free(pass.ranges);
    return err == Q_OK && (diff->keys != pass.keys || diff->digest != pass.digest) ? Q_ESTALE : err;
}

/* Ends the last span at `from`, and begins a new one that extends to the end of the key order.
 * Compares the window first if it is full. */
static int begin_span(struct shard_diff *diff, uint64_t from)
{
    if (span_count(diff) > 0) {
        last_span(diff)->to = from;
    }
    const int err = span_count(diff) >= diff->window ? compare_window(diff) : Q_OK;
    const struct span span = {.to = PLACE_END};
    buf_append(&diff->spans, bytes_of(&span, sizeof span));
    return err;
}

/* Begins an empty span for the places before `next`, if this is the start of the shard or follows a
 * large key. */
static int begin_gap(struct shard_diff *diff, uint64_t next)
{
    if (span_count(diff) == 0) {
        return begin_span(diff, 0);
    }
    const bool has_gap = last_span(diff)->size > SMALL_KEY_SIZE && diff->previous + 1 < next;
    return has_gap ? begin_span(diff, diff->previous + 1) : Q_OK;
}

static int add_key(struct shard_diff *diff, uint64_t digest)
{
    int err = begin_gap(diff, diff->place);
    if (err == Q_OK && diff->place > diff->previous) {
        if (diff->key_size > SMALL_KEY_SIZE) {
            err = begin_span(diff, diff->place);
        } else if (last_span(diff)->keys > 0) {
            err = begin_span(diff, place_between(diff->previous, diff->place));
        }
    }
    struct span *span = last_span(diff);
    span->keys++;
    span->size += diff->key_size;
    span->digest += digest;
    diff->previous = diff->place;
    return err;
}

int shard_diff_add(struct shard_diff *diff, const struct record *old)
{
    if (old->kind != RECORD_ELEMENT) {
        diff->place = key_place(old->key);
        diff->key_size = 0;
    }
    if (diff->place < diff->previous) {
        return Q_ESTALE;
    }
    diff->key_size += shard_record_size(old);
    return old->is_last ? add_key(diff, old->digest) : Q_OK;
}

int shard_diff_finish(struct shard_diff *diff)
{
    const int err = begin_gap(diff, PLACE_END);
    return err == Q_OK ? compare_window(diff) : err;
}

void shard_diff_deinit(struct shard_diff *diff)
{
    buf_deinit(&diff->spans);
}
