#include "node/leaderless/moves/predecessor.h"

#include "base/err.h"
#include "base/mark.h"
#include "db/machine/keys.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page_reader.h"

/* Looked at for one page. Fewer than for a transfer: a successor on the same node takes them in
 * before anybody else is heard. */
#define KEYS_MAX 1024

/* ---- the seal ---- */

void predecessor_follow_map(struct copy *copy)
{
    const struct cluster_map *map = copy->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, copy->group);
    const struct cluster_keyspace *successor = cluster_map_successor(map, shard->keyspace);
    const uint64_t sealed = successor != NULL ? successor->sealed : 0;
    copy->successor = successor != NULL ? successor->id : KEYSPACE_NONE;
    copy->since = cluster_map_keyspace(map, shard->keyspace)->since;
    if (copy->sealed != sealed) {
        copy->sealed = sealed;
        copy->seals = (struct vector){0};
    }
}

static bool has_logged_all(const struct copy *copy)
{
    const size_t self = vector_place(&copy->core.applied, copy->ctx->self);
    return copy->core.origins[self].logged <= copy->core.applied.entries[self].hlc;
}

void predecessor_reported(struct copy *copy, node_id from, const struct leaderless_message *report)
{
    const bool is_sealed = copy->sealed != 0 && report->map_version >= copy->sealed;
    const bool is_first = vector_place(&copy->seals, from) == copy->seals.count;
    if (is_sealed && report->is_done && is_first) {
        (void)vector_add(&copy->seals, (struct dot){vector_time(&report->applied, from), from});
    }
}

/* Everything that was ever written to this shard is in the state. */
static bool has_everything(const struct copy *copy, const struct holders *holders)
{
    bool has = copy->sealed != 0 && !copy->is_apart && has_logged_all(copy);
    for (size_t i = 0; i < holders->count && has; i++) {
        const origin_id origin = holders->members[i].origin;
        const size_t place = vector_place(&copy->seals, origin);
        has = holders->members[i].node == copy->ctx->self ||
              (place < copy->seals.count &&
               vector_covers(&copy->core.applied, copy->seals.entries[place]));
    }
    return has;
}

/* ---- answers ---- */

/* The next page of a scan. A successor that has finished one continues behind the last key, where
 * pages hold only new writes, unless it has fallen behind the streams. */
static int read_page(struct copy *copy,
                     struct page *page,
                     const struct leaderless_message *question,
                     struct leaderless_message *message)
{
    const struct vector *known = &question->applied;
    const bool is_resumable = question->since.size > 0;
    const bool has_scanned = question->place == 0 && (known->count > 0 || known->floor > 0);
    const bool follows = has_scanned && page_streams_reach(&copy->core, known);
    Q_MARK_IF(SUCCESSOR_WALKS_AGAIN, has_scanned && !follows);
    struct scan_position position = {.place = question->place, .upto = copy->core.applied};
    if (follows) {
        position = (struct scan_position){.place = KEY_PLACE_END, .upto = *known};
    } else if (is_resumable) {
        position.upto = leaderless_since_decode(question->since);
    }
    const int err = page_read_next(copy, page, known, KEYS_MAX, &position);
    /* Before cluster version 4, only the vector of the first page counts. */
    message->next = follows && !is_resumable ? 0 : position.place;
    message->applied = position.upto;
    message->since = question->since;
    return err;
}

void predecessor_asked(struct copy *copy, node_id from, const struct leaderless_message *question)
{
    struct copies *copies = copy->copies;
    const struct cluster_shard *asks = cluster_map_shard(copies->ctx->view.map, question->other);
    if (copy->is_new || copy->is_apart || question->map_version > copies->ctx->view.map->version ||
        asks == NULL || asks->keyspace != copy->successor || copy->successor == KEYSPACE_NONE) {
        return;
    }
    const struct holders holders = copy_holders(copies, copy->group);
    struct page page = {.copies = copies, .keyspace = copy->successor, .group = question->other};
    struct leaderless_message message = {
        .number = question->number, .place = question->place, .other = copy->group};
    const int err = read_page(copy, &page, question, &message);
    message.is_done =
        has_everything(copy, &holders) && vector_dominates(&message.applied, &copy->core.applied);
    message.are_all_live = holders_live(&holders) == (1u << holders.count) - 1;
    if (err == Q_OK) {
        page_send(&page, copies, from, question->other, &message);
    }
    buf_deinit(&page.records);
    node_judge_read(copies->ctx, err);
}
