/* Looks up and records the request ids of a transaction group: several requests (*members*) that
 * run under one set of cross-shard locks. A LOCK has room for only one id, so a group looks its ids
 * up with LOOK_UP_IDS while it holds the locks. */
#include "base/err.h"
#include "core/cluster/slot.h"
#include "db/cross_shard/participant.h"
#include "db/cross_shard/workspace_group.h"
#include "db/cross_shard/workspace_private.h"
#include "db/transaction.h"

struct member_id {
    struct workspace_shard *shard;
    struct member_id *next_asked; /* The next id in the same LOOK_UP_IDS. */
    struct bytes id;              /* Borrowed from the member's request. */
    struct buf row;
    uint16_t slot;
    bool is_admitted;
};

static struct member_id *id_at(const struct workspace_group *group, size_t i)
{
    return (struct member_id *)(void *)group->ids.data + i;
}

static size_t id_count(const struct workspace_group *group)
{
    return buf_size(&group->ids) / sizeof(struct member_id);
}

/* ---- in the shard ---- */

int cross_shard_look_up_ids(struct machine *machine,
                            const struct request *request,
                            struct buf *reply)
{
    const size_t before = buf_size(reply);
    const size_t start = answer_begin(reply, ANSWER_OK);
    struct reader r = reader_of(request->args[0]);
    int err = Q_OK;
    for (size_t count = 0; err == Q_OK && reader_left(&r) > 0; count++) {
        const uint16_t slot = read_u16(&r);
        const struct bytes id = read_sized(&r);
        if (r.failed || count == IDS_PER_ENTRY || slot >= SLOT_COUNT) {
            buf_chop_to(reply, before);
            return answer_with(reply, ANSWER_MALFORMED, 0, 0);
        }
        const struct id_key key = id_key_of(slot, id);
        struct value row;
        err = id_store_find(machine, &key, &row);
        buf_append_uint(reply, ids_window_has(machine, &key), 1);
        buf_append_sized(reply, row.contents);
        value_release(machine, &row);
    }
    answer_end(reply, start);
    return err;
}

/* ---- in the coordinator's workspace ---- */

struct id_adder {
    struct workspace *workspace;
    const struct request *request;
    size_t first_id;
    uint16_t first_slot;
};

static bool add_id_at_key(void *context, struct bytes key)
{
    const struct id_adder *adder = context;
    struct workspace_group *group = adder->workspace->group;
    const struct member_id id = {.shard = workspace_key_of(adder->workspace, key)->shard,
                                 .id = adder->request->request_id,
                                 .slot = slot_of_key(key)};
    bool is_new = id.slot == adder->first_slot || ids_are_many(adder->request);
    for (size_t i = adder->first_id; is_new && i < id_count(group); i++) {
        is_new = id_at(group, i)->slot != id.slot || id_at(group, i)->shard != id.shard;
    }
    if (is_new) {
        buf_append(&group->ids, bytes_of(&id, sizeof id));
    }
    return true;
}

void member_ids_add(struct workspace *workspace,
                    struct workspace_member *member,
                    const struct request *request)
{
    member->first_id = (uint32_t)id_count(workspace->group);
    if (request->request_id.size > 0) {
        const struct bytes first = request_first_key(request);
        struct id_adder adder = {workspace, request, member->first_id, slot_of_key(first)};
        (void)add_id_at_key(&adder, first); /* Neither call can fail. */
        (void)request_all_keys(request, workspace->args + request->arg_count,
                               REQUEST_ARGS_MAX - request->arg_count, add_id_at_key, &adder);
    }
    member->id_count = (uint32_t)id_count(workspace->group) - member->first_id;
}

void member_ids_clear(struct workspace_group *group)
{
    for (size_t i = 0; i < id_count(group); i++) {
        buf_deinit(&id_at(group, i)->row);
    }
    buf_deinit(&group->ids);
}

struct member_id *workspace_ask_ids(const struct workspace *workspace,
                                    const struct workspace_shard *shard,
                                    size_t *at,
                                    struct request *out_request,
                                    struct bytes *arg,
                                    struct buf *room)
{
    const struct workspace_group *group = workspace->group;
    struct member_id *first = NULL;
    struct member_id **last = &first;
    for (size_t count = 0; group != NULL && *at < id_count(group) && count < IDS_PER_ENTRY;) {
        struct member_id *id = id_at(group, (*at)++);
        if (id->shard == shard) {
            buf_append_uint(room, id->slot, 2);
            buf_append_sized(room, id->id);
            *last = id;
            last = &id->next_asked;
            count++;
        }
    }
    *last = NULL;
    if (first != NULL) {
        *arg = buf_bytes(room);
        *out_request = (struct request){
            .op = OP_LOOK_UP_IDS, .request_id = first->id, .args = arg, .arg_count = 1};
    }
    return first;
}

struct workspace_shard *member_id_shard(const struct member_id *id)
{
    return id->shard;
}

bool workspace_load_ids(struct member_id *first, struct bytes answer)
{
    struct reader r = reader_of(answer);
    first->shard->bytes += answer.size;
    for (struct member_id *id = first; id != NULL; id = id->next_asked) {
        id->is_admitted = read_u8(&r) == 1;
        buf_clear(&id->row);
        buf_append(&id->row, read_sized(&r));
    }
    return reader_is_done(&r);
}

bool member_ids_are_admitted(const struct workspace_group *group)
{
    for (size_t i = 0; i < group->running->id_count; i++) {
        if (!id_at(group, group->running->first_id + i)->is_admitted) {
            return false;
        }
    }
    return true;
}

struct bytes member_ids_row(const struct workspace_group *group, uint16_t slot)
{
    for (size_t i = 0; i < group->running->id_count; i++) {
        const struct member_id *id = id_at(group, group->running->first_id + i);
        if (id->slot == slot) {
            return buf_bytes(&id->row);
        }
    }
    return bytes_of(NULL, 0);
}

void member_ids_collect(const struct workspace_group *group, const struct machine *machine)
{
    for (size_t i = 0; i < id_count(group); i++) {
        const struct member_id *id = id_at(group, i);
        struct storage_key name;
        struct bytes row;
        storage_key_id(&name, machine->group, id->slot, id->id);
        if (overlay_get(&machine->overlay, storage_key_bytes(&name), &row) == OVERLAY_VALUE) {
            buf_append_uint(&id->shard->ids, id->slot, 2);
            buf_append_sized(&id->shard->ids, id->id);
            buf_append_sized(&id->shard->ids, row);
        }
    }
}
