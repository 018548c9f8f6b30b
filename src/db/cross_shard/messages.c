#include "db/cross_shard/messages.h"

#include "base/varint.h"
#include "core/cluster/slot.h"
#include "db/collection/page.h"
#include "db/machine/notify.h"
#include "db/text/request_id.h"

enum { CHANGE_KEEPS_OLD_PAGES = 1, CHANGE_NEEDS_ID = 2 };

void attempt_id_write(struct buf *out, struct attempt_id id)
{
    buf_append_uint(out, id.number, 8);
    buf_append_uint(out, id.process, 8);
}

struct attempt_id attempt_id_read(struct reader *r)
{
    struct attempt_id id = {.number = read_u64(r)};
    id.process = read_u64(r);
    return id;
}

void lock_head_write(struct buf *out, const struct lock_head *head)
{
    attempt_id_write(out, head->id);
    buf_append_uint(out, head->age, 8);
    buf_append_uint(out, head->map_version, 8);
    buf_append_uint(out, head->home, 4);
    buf_append_uint(out, head->round, 4);
    buf_append_uint(out, head->patience_ms, 4);
    buf_append_uint(out, head->scope, 1);
}

struct lock_head lock_head_read(struct reader *r)
{
    struct lock_head head = {.id = attempt_id_read(r)};
    head.age = read_u64(r);
    head.map_version = read_u64(r);
    head.home = read_u32(r);
    head.round = read_u32(r);
    head.patience_ms = read_u32(r);
    const uint8_t scope = read_u8(r);
    r->failed = r->failed || scope > LOCK_WRITES || head.round == 0;
    head.scope = r->failed ? LOCK_KEYS : (enum lock_scope)scope;
    return head;
}

void shard_state_write(struct buf *out, const struct shard_state *state)
{
    buf_append_uint(out, state->stamp, 8);
    buf_append_uint(out, state->time, 8);
    buf_append_uint(out, state->applied_index, 8);
    buf_append_uint(out, state->reshard, 8);
    buf_append_uint(out, state->expiry_held_ms, 8);
    buf_append_uint(out, state->key_count, 8);
    buf_append_uint(out, (uint8_t)(state->eviction_policy << 1 | state->admits_id), 1);
}

struct shard_state shard_state_read(struct reader *r)
{
    struct shard_state state = {.stamp = read_u64(r)};
    state.time = read_u64(r);
    state.applied_index = read_u64(r);
    state.reshard = read_u64(r);
    state.expiry_held_ms = read_u64(r);
    state.key_count = read_u64(r);
    const uint8_t last = read_u8(r);
    state.eviction_policy = last >> 1;
    state.admits_id = (last & 1) != 0;
    return state;
}

void key_change_write(struct buf *out, const struct key_change *change)
{
    const size_t size =
        19 + change->key.size + change->row.size + change->pages.size + change->garbage.size;
    struct writer w = writer_of(buf_reserve(out, size), size);
    write_u8(&w, (uint8_t)((change->keeps_old_pages ? CHANGE_KEEPS_OLD_PAGES : 0) |
                           (change->needs_id ? CHANGE_NEEDS_ID : 0)));
    write_u16(&w, change->op);
    write_sized(&w, change->key);
    write_sized(&w, change->row);
    write_sized(&w, change->pages);
    write_sized(&w, change->garbage);
    buf_added(out, size);
}

struct key_change key_change_read(struct reader *r)
{
    const uint8_t flags = read_u8(r);
    struct key_change change = {.keeps_old_pages = (flags & CHANGE_KEEPS_OLD_PAGES) != 0,
                                .needs_id = (flags & CHANGE_NEEDS_ID) != 0};
    change.op = read_u16(r);
    change.key = read_sized(r);
    change.row = read_sized(r);
    change.pages = read_sized(r);
    change.garbage = read_sized(r);
    r->failed = r->failed || flags > (CHANGE_KEEPS_OLD_PAGES | CHANGE_NEEDS_ID);
    return change;
}

static bool change_is_sound(const struct key_change *change)
{
    struct reader row = reader_of(change->row);
    struct value_header header = {0};
    if (change->row.size > 0) {
        value_header_read(&row, &header);
    }
    const bool is_tree = value_is_tree(header.type);
    if (is_tree) {
        (void)page_varint_read(&row); /* Skips the collection's id. */
    }
    const bool has_pages = change->needs_id || change->pages.size > 0 || change->garbage.size > 0;
    return page_list_is_sound(change->pages) && !row.failed && change->key.size <= KEY_SIZE_MAX &&
           change->op < OP_LIMIT && change->garbage.size % sizeof(uint64_t) == 0 &&
           (is_tree || !has_pages) && !value_has_elements(header.type);
}

static bool ids_are_sound(struct bytes ids)
{
    struct reader r = reader_of(ids);
    while (!r.failed && reader_left(&r) > 0) {
        const uint16_t slot = read_u16(&r);
        const struct bytes id = read_sized(&r);
        (void)read_sized(&r);
        r.failed = r.failed || slot >= SLOT_COUNT || id.size > REQUEST_ID_OWNED_SIZE_MAX ||
                   id_key_of(slot, id).name.size == 0;
    }
    return !r.failed;
}

void command_list_add(struct buf *out, const struct request *command)
{
    const size_t size = request_encoded_size(command);
    struct writer w = writer_of(buf_reserve(out, VARINT_SIZE_MAX + size), VARINT_SIZE_MAX + size);
    write_varint(&w, size);
    request_encode(command, &w);
    buf_added(out, writer_size(&w));
}

struct bytes command_list_next(struct reader *r)
{
    return read_bytes(r, read_varint(r));
}

void write_set_write(struct buf *out, const struct write_set *set)
{
    if (set->flags == 0 && set->changes.size == 0 && set->ids.size == 0 && set->events.size == 0) {
        return;
    }
    buf_append_uint(out, set->flags, 1);
    if (set->flags == WRITES_COMMANDS) {
        buf_append(out, set->changes);
        return;
    }
    buf_append_uint(out, set->expiry_held_ms, 8);
    buf_append_sized(out, set->changes);
    buf_append_sized(out, set->ids);
    buf_append_sized(out, set->events);
    if ((set->flags & WRITES_PUBLISH) != 0) {
        buf_append_sized(out, set->messages);
    }
}

bool write_set_read(struct bytes in, struct write_set *out_set)
{
    struct reader r = reader_of(in);
    struct write_set set = {.flags = in.size > 0 ? read_u8(&r) : 0};
    const bool has_commands = set.flags == WRITES_COMMANDS;
    if (has_commands) {
        set.changes = read_bytes(&r, reader_left(&r));
    } else if (in.size > 0) {
        set.expiry_held_ms = read_u64(&r);
        set.changes = read_sized(&r);
        set.ids = read_sized(&r);
        set.events = read_sized(&r);
    }
    if ((set.flags & WRITES_PUBLISH) != 0) {
        set.messages = read_sized(&r);
    }
    struct reader changes = reader_of(set.changes);
    while (has_commands && !changes.failed && reader_left(&changes) > 0) {
        changes.failed = command_list_next(&changes).size == 0;
    }
    while (!changes.failed && reader_left(&changes) > 0) {
        const struct key_change change = key_change_read(&changes);
        changes.failed = changes.failed || !change_is_sound(&change);
    }
    if (!reader_is_done(&r) || changes.failed || set.flags > WRITES_COMMANDS ||
        !ids_are_sound(set.ids) || !notifications_are_sound(set.events)) {
        return false;
    }
    *out_set = set;
    return true;
}

void delivery_write(struct buf *out, const struct delivery *delivery)
{
    buf_append_uint(out, delivery->group, 4);
    buf_append_uint(out, delivery->stamp, 8);
    buf_append_sized(out, delivery->writes);
}

struct delivery_iterator delivery_iterator_of(struct bytes deliveries)
{
    struct reader r = reader_of(deliveries);
    const uint64_t map_version = read_u64(&r);
    return (struct delivery_iterator){.map_version = map_version, .rest = r};
}

bool delivery_next(struct delivery_iterator *iterator, struct delivery *out)
{
    struct reader *r = &iterator->rest;
    if (r->failed || reader_left(r) == 0) {
        return false;
    }
    out->group = read_u32(r);
    out->stamp = read_u64(r);
    out->writes = read_sized(r);
    return !r->failed;
}

bool key_list_is_sound(struct bytes keys)
{
    struct reader r = reader_of(keys);
    while (!r.failed && reader_left(&r) > 0) {
        const struct bytes key = read_sized(&r);
        r.failed = r.failed || key.size > KEY_SIZE_MAX;
    }
    return !r.failed;
}

bool page_list_is_sound(struct bytes pages)
{
    struct reader r = reader_of(pages);
    while (!r.failed && reader_left(&r) > 0) {
        (void)read_u64(&r);
        (void)read_sized(&r);
    }
    return !r.failed;
}

size_t sized_begin(struct buf *out)
{
    buf_append_uint(out, 0, 4);
    return buf_size(out);
}

void sized_end(struct buf *out, size_t start)
{
    struct writer w = writer_of(out->data + out->start + start - 4, 4);
    write_u32(&w, (uint32_t)(buf_size(out) - start));
}
