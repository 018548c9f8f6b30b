#include "front/http/admin/backup_snapshot.h"

#include "base/backup/record.h"
#include "base/check.h"
#include "base/err.h"
#include "base/os/binary_text.h"
#include "base/os/heap.h"
#include "base/text/text.h"
#include "front/acl/http_access.h"
#include "front/http/admin/cluster.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/options.h"
#include "front/http/routes.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/router/cross_shard/pause.h"

/* Timeout of a write pause: a base, plus an allowance for each shard's snapshot. The client may
 * multiply it with ?factor. */
#define PAUSE_MS           3000
#define PAUSE_MS_PER_SHARD 20
#define PAUSE_FACTOR_MAX   16
/* Enough for PLACE_RANGES_MAX in base64. */
#define RANGES_BODY_MAX ((size_t)1024 * 1024)

/* A pending request: opening backup snapshots ("cuts"), reading a page, or pausing writes. */
struct http_snapshot {
    struct http_task task;
    struct http_session *http;       /* Borrowed: the session that owns this. */
    struct backup_opening *openings; /* Owned. */
    size_t opening_count;
    size_t awaited_count; /* For a request for several snapshots: those that have not ended. */
    uint16_t *passed;     /* Owned: the array behind the first opening's `passed`. */
    struct backup_page page;
    struct write_pause pause;
    uint64_t map_version; /* The version of this node's map when it was asked to pause. */
};

static void free_task(struct http_snapshot *cut)
{
    heap_free(cut->openings);
    heap_free(cut->passed);
    heap_free(cut);
}

static void abandon(struct http_task *task)
{
    struct http_snapshot *cut = LIST_ITEM(task, struct http_snapshot, task);
    if (cut->pause.done != NULL) {
        node_pause_cancel(cut->http->session->front->node->router, &cut->pause);
    } else if (cut->page.done != NULL) {
        node_backup_read_cancel(&cut->page);
    }
    for (size_t i = 0; i < cut->opening_count; i++) {
        node_backup_open_cancel(&cut->openings[i]);
    }
    free_task(cut);
}

/* Makes the session wait until end_task. */
static struct http_snapshot *begin_task(struct http_session *http, size_t opening_count)
{
    struct http_snapshot *cut = heap_alloc(sizeof *cut);
    cut->task = (struct http_task){.abandon = abandon, .outlasts_revocation = true};
    cut->http = http;
    cut->openings = opening_count > 0 ? heap_alloc(opening_count * sizeof *cut->openings) : NULL;
    cut->opening_count = opening_count;
    http_await(http, &cut->task);
    return cut;
}

/* Call after answering. Frees the request and wakes the session. */
static void end_task(struct http_snapshot *cut)
{
    struct http_session *http = cut->http;
    Q_CHECK(http->task == &cut->task);
    http_task_ended(http);
    free_task(cut);
    session_wake(http->session);
}

/* Returns false after answering with an error. */
static bool read_number(struct http_session *http, struct bytes word, uint64_t *out_number)
{
    int64_t number = 0;
    if (!bytes_to_int64(word, &number) || number < 0) {
        http_answer_error(http, 404, "not_found", "shards and cuts are named by their numbers",
                          word);
        return false;
    }
    *out_number = (uint64_t)number;
    return true;
}

/* Parses a snapshot's number, and checks that the user may access its shard. Returns false after
 * answering with an error. */
static bool read_snapshot(struct http_session *http, struct bytes word, uint64_t *out_number)
{
    const struct front *front = http->session->front;
    struct node_backup cut;
    return read_number(http, word, out_number) &&
           (!front->checks_access || !node_backup_renew(front->node->control, *out_number, &cut) ||
            http_access_has_shard(http, cut.group));
}

/* ---- opening ---- */

static json_t *make_snapshot(const struct node_context *ctx, const struct node_backup *cut)
{
    json_t *json = json_object();
    http_json_set_count(json, "cut", cut->id);
    http_json_set_count(json, "node", node_self(ctx));
    http_json_set_count(json, "shard", cut->group);
    http_json_set_count(json, "index", cut->index);
    http_json_set_count(json, "term", cut->term);
    http_json_set_count(json, "time_ms", cut->time_ms);
    http_json_set_count(json, "reshard", cut->reshard);
    http_json_set_count(json, "passed", cut->passed);
    http_json_set_count(json, "frozen", cut->frozen);
    if (cut->size > 0) {
        http_json_set_count(json, "size", cut->size);
    }
    if (cut->record_format > 0) {
        http_json_set_count(json, "record_format", cut->record_format);
    }
    return json;
}

static void answer_not_leader(struct http_session *http, node_id leader)
{
    uint8_t text[20];
    const struct bytes detail = bytes_of(text, bytes_from_int64(leader, text));
    http_answer_error(http, 503, "not_leader",
                      leader != NODE_NONE ? "another node leads this shard: ask that one"
                                          : "nobody is known to lead this shard: ask again",
                      detail);
}

static void answer_bad_share(struct http_session *http)
{
    http_answer_error(http, 400, "bad_field",
                      "the body may have `reshard`, the id of one, and with it `passed`, a slot "
                      "from 0 to 16384 for each of its sources; or only `rows`, which is true",
                      bytes_of(NULL, 0));
}

static void on_opened(struct backup_opening *opening)
{
    struct http_snapshot *cut = opening->owner;
    struct http_session *http = cut->http;
    const struct bytes nothing = {0};
    if (opening->result == Q_OK) {
        http_answer_json(http, 200, make_snapshot(http->session->front->node->ctx, &opening->cut));
    } else if (opening->result == Q_ENOTFOUND) {
        http_answer_error(http, 404, "not_found", "there is no such shard of keys", nothing);
    } else if (opening->result == Q_ENOTLEADER) {
        answer_not_leader(http, opening->leader);
    } else if (opening->result == Q_EINVAL) {
        answer_bad_share(http);
    } else if (opening->result == Q_EBUSY) {
        http_answer_error(http, 503, "busy",
                          "this node holds as many cuts as it may: wait until other backups end",
                          nothing);
    } else if (opening->reason.size > 0) {
        http_answer_error(http, 503, "not_ready", "the shard's replicas could not be read",
                          opening->reason);
    } else {
        http_answer_error(
            http, 503, "not_ready",
            "no majority has confirmed that this node leads the shard, or its keyspace is being "
            "resharded: ask again",
            nothing);
    }
    end_task(cut);
}

/* Parses the body into the opening. Returns false if it is malformed. */
static bool read_share(struct http_snapshot *cut, struct bytes body)
{
    json_t *json = body.size > 0 ? json_text_load(text_skip_mark(body), JSON_REJECT_DUPLICATES)
                                 : json_object();
    const json_int_t reshard = json_integer_value(json_object_get(json, "reshard"));
    const json_t *passed = json_object_get(json, "passed");
    const bool is_of_rows = json_is_true(json_object_get(json, "rows"));
    const size_t count = json_array_size(passed);
    const size_t field_count = reshard <= 0 ? is_of_rows : count > 0 ? 2 : 1;
    bool is_sound = json_is_object(json) && json_object_size(json) == field_count;
    cut->passed = count > 0 ? heap_alloc(count * sizeof *cut->passed) : NULL;
    for (size_t i = 0; i < count && is_sound; i++) {
        const json_int_t slot = json_integer_value(json_array_get(passed, i));
        is_sound =
            json_is_integer(json_array_get(passed, i)) && slot >= 0 && slot <= BACKUP_SLOT_END;
        cut->passed[i] = (uint16_t)slot;
    }
    cut->openings->reshard = (uint64_t)reshard;
    cut->openings->is_of_rows = is_of_rows;
    cut->openings->passed = cut->passed;
    cut->openings->passed_count = count;
    json_decref(json);
    return is_sound;
}

void http_snapshot_open(struct http_session *http, const struct http_words *words)
{
    uint64_t number = 0;
    if (!http_cluster_may_change(http) || !read_number(http, words->at[0], &number)) {
        return;
    }
    const group_id group = number <= UINT32_MAX ? (group_id)number : 0;
    if (!http_access_has_shard(http, group)) {
        return;
    }
    struct http_snapshot *cut = begin_task(http, 1);
    *cut->openings = (struct backup_opening){.group = group, .done = on_opened, .owner = cut};
    if (read_share(cut, http->request.body)) {
        node_backup_open(http->session->front->node->control, cut->openings);
    } else {
        answer_bad_share(http);
        end_task(cut);
    }
}

/* ---- opening several ---- */

/* When the last opening has ended, answers with the snapshots that were taken. */
static void count_opening(struct http_snapshot *cut)
{
    if (--cut->awaited_count > 0) {
        return;
    }
    const struct node_context *ctx = cut->http->session->front->node->ctx;
    json_t *cuts = json_array();
    for (size_t i = 0; i < cut->opening_count; i++) {
        if (cut->openings[i].result == Q_OK) {
            http_json_append(cuts, make_snapshot(ctx, &cut->openings[i].cut));
        }
    }
    http_answer_json(cut->http, 200, json_pack("{s:o}", "cuts", cuts));
    end_task(cut);
}

static void on_one_opened(struct backup_opening *opening)
{
    count_opening(opening->owner);
}

/* Checks the body, and that the user may access its shards. Returns false after answering with an
 * error. */
static bool may_open_many(struct http_session *http, const json_t *body)
{
    const json_t *shards = json_object_get(body, "shards");
    const size_t count = json_array_size(shards);
    bool is_sound = count > 0 && count <= CLUSTER_SHARDS_MAX + 1 &&
                    json_object_size(body) == 1U + json_is_boolean(json_object_get(body, "rows"));
    for (size_t i = 0; i < count && is_sound; i++) {
        const json_int_t id = json_integer_value(json_array_get(shards, i));
        is_sound = json_is_integer(json_array_get(shards, i)) && id >= 0 && id <= UINT32_MAX;
        if (is_sound && !http_access_has_shard(http, (group_id)id)) {
            return false;
        }
    }
    if (!is_sound) {
        http_answer_error(http, 400, "bad_field",
                          "the body needs `shards`, an array of 1 to 4097 ids, and may have "
                          "`rows`, a boolean",
                          bytes_of(NULL, 0));
    }
    return is_sound;
}

void http_snapshot_open_many(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!http_cluster_may_change(http)) {
        return;
    }
    json_t *body = json_text_load(text_skip_mark(http->request.body), JSON_REJECT_DUPLICATES);
    if (may_open_many(http, body)) {
        const json_t *shards = json_object_get(body, "shards");
        struct http_snapshot *cut = begin_task(http, json_array_size(shards));
        cut->awaited_count = cut->opening_count + 1; /* The extra one outlasts this loop. */
        for (size_t i = 0; i < cut->opening_count; i++) {
            cut->openings[i] = (struct backup_opening){
                .group = (group_id)json_integer_value(json_array_get(shards, i)),
                .done = on_one_opened,
                .owner = cut,
                .is_of_rows = json_is_true(json_object_get(body, "rows"))};
            node_backup_open(http->session->front->node->control, &cut->openings[i]);
        }
        count_opening(cut);
    }
    json_decref(body);
}

/* ---- renewing and closing ---- */

static void answer_gone(struct http_session *http)
{
    http_answer_error(http, 404, "cut_gone",
                      "this node does not hold that cut any more: make another one",
                      bytes_of(NULL, 0));
}

void http_snapshot_show(struct http_session *http, const struct http_words *words)
{
    struct node *node = http->session->front->node;
    struct node_backup cut;
    uint64_t number = 0;
    if (!read_snapshot(http, words->at[0], &number)) {
        return;
    }
    if (node_backup_renew(node->control, number, &cut)) {
        http_answer_json(http, 200, make_snapshot(node->ctx, &cut));
    } else {
        answer_gone(http);
    }
}

void http_snapshot_close(struct http_session *http, const struct http_words *words)
{
    uint64_t number = 0;
    if (!read_snapshot(http, words->at[0], &number)) {
        return;
    }
    if (node_backup_close(http->session->front->node->control, number)) {
        http_answer(http, 200, bytes_of_text("{\"closed\":true}\n"));
    } else {
        answer_gone(http);
    }
}

/* ---- pages ---- */

static void on_page(struct backup_page *page)
{
    struct http_snapshot *cut = page->owner;
    struct http_session *http = cut->http;
    if (page->result == Q_OK) {
        http_answer_value(http, page->bytes);
    } else if (page->result == Q_ENOTFOUND) {
        answer_gone(http);
    } else if (page->result == Q_EINVAL) {
        http_answer_error(http, 409, "refused", "a cut has either rows, or records and slots",
                          bytes_of(NULL, 0));
    } else if (page->result == Q_ESTALE || page->result == Q_EBUSY) {
        http_answer_error(http, 409, "wrong_page",
                          "pages are read one after the other: begin again with page=0",
                          bytes_of(NULL, 0));
    } else if (key_tally_differs(&page->tally)) {
        char detail[96];
        (void)snprintf(detail, sizeof detail, "it has %llu keys, but has counted %llu",
                       (unsigned long long)page->tally.read,
                       (unsigned long long)page->tally.stored);
        http_answer_error(http, 500, "storage", "this replica is damaged: ask another node",
                          bytes_of_text(detail));
    } else {
        http_answer_error(http, 500, "storage", "reading the state failed here: ask another node",
                          bytes_of_text(err_text(page->result)));
    }
    end_task(cut);
}

/* Parses a numeric query parameter; if it is absent, `out_number` is unchanged. Returns false after
 * answering with an error. */
static bool take_number(struct http_session *http,
                        const char *name,
                        uint64_t max,
                        uint64_t *out_number)
{
    struct bytes text = {0};
    int64_t number = 0;
    if (!http_query_find(http->request.query, name, &text)) {
        return true;
    }
    if (!bytes_to_int64(text, &number) || number < 0 || (uint64_t)number > max) {
        http_answer_error(
            http, 400, "bad_field",
            "page, from, to, alive, format and factor are numbers; slots are from 0 to "
            "16384, the format is 1 or 2, and the factor is at most 16",
            bytes_of_text(name));
        return false;
    }
    *out_number = (uint64_t)number;
    return true;
}

/* Parses the key ranges in the body. The caller owns the result. Returns NULL after answering with
 * an error. */
static struct place_range *read_ranges(struct http_session *http, size_t *out_count)
{
    const struct bytes body = http->request.body;
    const bool is_json =
        body.size <= RANGES_BODY_MAX && http_options_type_is(&http->request, "APPLICATION/JSON");
    json_t *json = is_json ? json_text_load(text_skip_mark(body), JSON_REJECT_DUPLICATES) : NULL;
    const json_t *member = json_object_get(json, "ranges");
    const struct bytes text = json_text_bytes(member);
    const size_t count_max = text.size < PLACE_RANGES_MAX ? text.size + 1 : PLACE_RANGES_MAX;
    struct place_range *ranges = heap_alloc_raw(count_max * sizeof *ranges);
    uint8_t *decoded = heap_alloc_raw(text.size + 1);
    size_t size = 0;
    const bool is_decoded =
        json_object_size(json) == 1 && text.size > 0 && base64_decode(text, decoded, &size);
    *out_count = is_decoded ? place_ranges_read(bytes_of(decoded, size), count_max, ranges) : 0;
    heap_free(decoded);
    json_decref(json);
    if (*out_count == 0) {
        heap_free(ranges);
        http_answer_error(http, 400, "bad_field",
                          "page 0 needs an application/json body with only `ranges`: 1 to 32768 "
                          "ascending key ranges, in base64",
                          bytes_of_text("ranges"));
        return NULL;
    }
    return ranges;
}

static void read_page(struct http_session *http, struct bytes id, enum backup_content content)
{
    uint64_t number = 0;
    uint64_t page = 0;
    uint64_t from = 0;
    uint64_t to = BACKUP_SLOT_END;
    uint64_t alive_ms = 0;
    uint64_t format = RECORD_FORMAT_1;
    if (!read_snapshot(http, id, &number) || !take_number(http, "page", INT64_MAX, &page) ||
        !take_number(http, "from", BACKUP_SLOT_END, &from) ||
        !take_number(http, "to", BACKUP_SLOT_END, &to) ||
        !take_number(http, "alive", INT64_MAX, &alive_ms) ||
        !take_number(http, "record_format", RECORD_FORMAT_2, &format)) {
        return;
    }
    if (from >= to) {
        http_answer_error(http, 400, "bad_field", "from must be below to", bytes_of_text("from"));
        return;
    }
    const bool has_ranges = http->request.method == HTTP_METHOD_POST && page == 0;
    size_t range_count = 0;
    struct place_range *ranges = has_ranges ? read_ranges(http, &range_count) : NULL;
    if (has_ranges && ranges == NULL) {
        return;
    }
    struct http_snapshot *cut = begin_task(http, 0);
    cut->page = (struct backup_page){.cut = number,
                                     .content = content,
                                     .slot_from = (uint32_t)from,
                                     .slot_to = (uint32_t)to,
                                     .alive_ms = alive_ms,
                                     .format = (unsigned)format,
                                     .ranges = ranges,
                                     .range_count = range_count,
                                     .number = page,
                                     .done = on_page,
                                     .owner = cut};
    node_backup_read(http->session->front->node->control, &cut->page);
    heap_free(ranges);
}

void http_snapshot_read_records(struct http_session *http, const struct http_words *words)
{
    read_page(http, words->at[0], BACKUP_RECORDS);
}

void http_snapshot_read_slots(struct http_session *http, const struct http_words *words)
{
    read_page(http, words->at[0], BACKUP_SLOTS);
}

void http_snapshot_read_rows(struct http_session *http, const struct http_words *words)
{
    read_page(http, words->at[0], BACKUP_ROWS);
}

void http_snapshot_read_digests(struct http_session *http, const struct http_words *words)
{
    read_page(http, words->at[0], BACKUP_DIGESTS);
}

/* ---- pauses ---- */

static void on_paused(struct write_pause *pause)
{
    struct http_snapshot *cut = pause->owner;
    if (pause->is_held) {
        http_answer_json(cut->http, 200,
                         json_pack("{s:I,s:I}", "pause", (json_int_t)pause->number, "map_version",
                                   (json_int_t)cut->map_version));
    } else if (pause->is_busy) {
        http_answer_error(cut->http, 503, "busy",
                          "a long script or transaction kept the pause from beginning: try again",
                          bytes_of(NULL, 0));
    } else {
        http_answer_error(cut->http, 503, "unavailable",
                          "the writes were not paused all the time: begin again",
                          bytes_of(NULL, 0));
    }
    end_task(cut);
}

/* Finds the Raft keyspace of the named shard. Returns false after answering with an error. */
static bool read_keyspace(struct http_session *http, struct bytes word, keyspace_id *out_id)
{
    uint64_t group = 0;
    if (!read_number(http, word, &group)) {
        return false;
    }
    const struct cluster_map *map = node_map(http->session->front->node->ctx);
    const struct cluster_shard *shard =
        map != NULL && group <= UINT32_MAX ? cluster_map_shard(map, (group_id)group) : NULL;
    if (shard == NULL || shard->keyspace == KEYSPACE_NONE ||
        cluster_shard_is_leaderless(map, shard)) {
        http_answer_error(http, 404, "not_found", "there is no such shard of a Raft keyspace",
                          word);
        return false;
    }
    *out_id = shard->keyspace;
    return http_access_has_shard(http, shard->group);
}

/* Returns NULL after answering with an error. */
static struct http_snapshot *begin_pause_task(struct http_session *http, uint64_t number)
{
    const struct node_context *ctx = http->session->front->node->ctx;
    if (node_map(ctx) == NULL) {
        http_answer_error(http, 503, "not_ready", "this node is starting", bytes_of(NULL, 0));
        return NULL;
    }
    struct http_snapshot *cut = begin_task(http, 0);
    cut->pause = (struct write_pause){.done = on_paused, .owner = cut, .number = number};
    cut->map_version = node_map(ctx)->version;
    return cut;
}

void http_snapshot_pause(struct http_session *http, const struct http_words *words)
{
    const struct node *node = http->session->front->node;
    keyspace_id id = KEYSPACE_NONE;
    uint64_t factor = 1;
    if ((words->count > 0 && !read_keyspace(http, words->at[0], &id)) ||
        !take_number(http, "factor", PAUSE_FACTOR_MAX, &factor)) {
        return;
    }
    struct http_snapshot *cut = begin_pause_task(http, 0);
    if (cut == NULL) {
        return;
    }
    const struct cluster_map *map = node_map(node->ctx);
    uint32_t limit_ms = PAUSE_MS;
    for (size_t i = 0; i < map->shard_count; i++) {
        limit_ms += id == KEYSPACE_NONE || map->shards[i].keyspace == id ? PAUSE_MS_PER_SHARD : 0;
    }
    node_pause_begin(node->router, &cut->pause, id,
                     factor > 0 ? (uint32_t)factor * limit_ms : limit_ms);
}

void http_snapshot_resume(struct http_session *http, const struct http_words *words)
{
    keyspace_id unused = KEYSPACE_NONE;
    uint64_t number = 0;
    if ((words->count > 1 && !read_keyspace(http, words->at[0], &unused)) ||
        !read_number(http, words->at[words->count - 1], &number)) {
        return;
    }
    struct http_snapshot *cut = begin_pause_task(http, number);
    if (cut != NULL) {
        node_pause_end(http->session->front->node->router, &cut->pause);
    }
}
