/* A shard's side of moving collection pages in a cross-shard transaction: READ_PATHS sends pages to
 * the coordinator, and STAGE_PAGES stores the pages of a large collection before the transaction
 * that moves it here commits. */
#include "base/err.h"
#include "base/mark.h"
#include "db/collection/page_export.h"
#include "db/collection/rows.h"
#include "db/cross_shard/participant.h"

/* Appends the pages of the next collection in the request. The key's version proves that the pages
 * are unchanged, so locks are ignored. */
static int export_collection(struct machine *machine,
                             struct reader *request,
                             struct page_export *export,
                             enum shard_answer *out_answer)
{
    const struct bytes key = read_sized(request);
    const hlc_time version = read_u64(request);
    struct reader paths = reader_of(read_sized(request));
    if (request->failed || key.size > KEY_SIZE_MAX) {
        *out_answer = ANSWER_MALFORMED;
        return Q_OK;
    }
    struct value value;
    int err = value_read_stored(machine, key, &value);
    if (err != Q_OK || !value_is_tree(value.type) || value.hlc != version) {
        *out_answer = ANSWER_CHANGED;
        value_release(machine, &value);
        return err;
    }
    struct collection collection;
    collection_open_contents(&collection, machine, value.contents);
    const size_t start = sized_begin(export->out);
    while (!paths.failed && reader_left(&paths) > 0) {
        const struct page_path path = page_path_read(&paths);
        if (!paths.failed) {
            page_export_path(export, &collection, &path);
        }
    }
    sized_end(export->out, start);
    buf_append_uint(export->out, export->end_rank, 8);
    *out_answer = paths.failed ? ANSWER_MALFORMED : ANSWER_OK;
    err = collection_close(&collection);
    value_release(machine, &value);
    return err;
}

int cross_shard_read_paths(struct machine *machine,
                           const struct request *request,
                           struct buf *reply)
{
    const size_t before = buf_size(reply);
    const size_t start = answer_begin(reply, ANSWER_OK);
    const uint64_t most =
        min_nonzero(machine->meta.layout.memory_limit / METER_BATCH_PART, PAGES_ANSWER_MAX);
    struct page_export export = {.out = reply, .room = min_nonzero((uint64_t)request->a, most)};
    enum shard_answer answer = ANSWER_OK;
    int err = Q_OK;
    for (struct reader r = reader_of(request->args[0]);
         err == Q_OK && answer == ANSWER_OK && !export.is_full && reader_left(&r) > 0;) {
        err = export_collection(machine, &r, &export, &answer);
    }
    if (err == Q_OK && answer != ANSWER_OK) {
        buf_chop_to(reply, before);
        return answer_with(reply, answer, 0, 0);
    }
    answer_end(reply, start);
    return err;
}

/* Parts may be repeated and come in any order. The first part reserves the collection ids. */
int cross_shard_stage_pages(struct machine *machine,
                            const struct request *request,
                            struct buf *reply)
{
    struct reader r = reader_of(request->args[0]);
    const struct attempt_id id = attempt_id_read(&r);
    if (!reader_is_done(&r) || (uint64_t)request->a >= TRANSFERS_MAX ||
        !page_list_is_sound(request->args[1])) {
        return answer_with(reply, ANSWER_MALFORMED, 0, 0);
    }
    struct lock_owner *owner = lock_owner_find(machine, id);
    if (owner == NULL || owner->state != LOCK_HELD) {
        return answer_with(reply, ANSWER_CHANGED, 0, 0);
    }
    if (owner->staged_id == 0) {
        owner->staged_id = machine->meta.layout.last_id + 1;
        machine->meta.layout.last_id += TRANSFERS_MAX;
        lock_owner_store(machine, owner);
    }
    const uint64_t collection = owner->staged_id + (uint64_t)request->a;
    page_list_put(machine, collection, request->args[1]);
    return answer_with(reply, ANSWER_OK, collection, 8);
}

void staged_pages_discard(struct machine *machine, uint64_t first_id)
{
    Q_MARK(STAGED_PAGES_DISCARDED);
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    overlay_delete_range(&machine->overlay, storage_key_page(rooms[0], machine->group, first_id, 0),
                         storage_key_page(rooms[1], machine->group, first_id + TRANSFERS_MAX, 0));
}
