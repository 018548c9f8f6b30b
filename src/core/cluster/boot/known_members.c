/* Collects and encodes the addresses at which known clusters may still have data (known_members.h).
 * A pinned address is never removed by a newer map. */
#include "core/cluster/boot/known_members.h"

#include "base/err.h"
#include "core/cluster/map_codec.h"

static bool note_overflow(struct known_members *known)
{
    const bool is_news = !known->has_overflowed;
    known->has_overflowed = true;
    return is_news;
}

bool known_members_add_map(struct known_members *known, struct known_map map)
{
    for (size_t i = 0; i < known->map_count; i++) {
        if (known->maps[i].cluster_id == map.cluster_id) {
            const bool is_newer = map.version > known->maps[i].version;
            known->maps[i] = is_newer ? map : known->maps[i];
            return is_newer;
        }
    }
    if (known->map_count == KNOWN_MAPS_MAX) {
        return note_overflow(known);
    }
    known->maps[known->map_count++] = map;
    return true;
}

bool known_members_add_address(struct known_members *known, const struct cluster_address *address)
{
    struct cluster_list *list = &known->addresses;
    if (cluster_list_find(list, cluster_address_bytes(address)) != NODE_NONE) {
        return false;
    }
    if (list->count == CLUSTER_NODES_MAX) {
        return note_overflow(known);
    }
    size_t at = list->count++;
    for (; at > 0 && cluster_address_compare(address, &list->addresses[at - 1]) < 0; at--) {
        list->addresses[at] = list->addresses[at - 1];
        known->is_pinned[at] = known->is_pinned[at - 1];
    }
    list->addresses[at] = *address;
    known->is_pinned[at] = false;
    return true;
}

bool known_members_pin_address(struct known_members *known, const struct cluster_address *address)
{
    const bool has_changed = known_members_add_address(known, address);
    const node_id id = cluster_list_find(&known->addresses, cluster_address_bytes(address));
    if (id == NODE_NONE || known->is_pinned[id - 1]) {
        return has_changed;
    }
    known->is_pinned[id - 1] = true;
    return true;
}

static void keep_only_pinned(struct known_members *known)
{
    struct cluster_list *list = &known->addresses;
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (known->is_pinned[i]) {
            known->is_pinned[kept] = true;
            list->addresses[kept++] = list->addresses[i];
        }
    }
    list->count = kept;
}

bool known_members_merge(struct known_members *known, const struct known_members *other)
{
    const bool is_one_cluster = known->map_count == 1 && other->map_count == 1 &&
                                known->maps[0].cluster_id == other->maps[0].cluster_id;
    const bool is_older = is_one_cluster && other->maps[0].version < known->maps[0].version;
    if (is_one_cluster && other->maps[0].version > known->maps[0].version) {
        keep_only_pinned(known);
    }
    bool has_changed = other->has_overflowed && note_overflow(known);
    for (size_t i = 0; i < other->map_count; i++) {
        has_changed = known_members_add_map(known, other->maps[i]) || has_changed;
    }
    for (size_t i = 0; i < other->addresses.count; i++) {
        const struct cluster_address *address = &other->addresses.addresses[i];
        if (other->is_pinned[i]) {
            has_changed = known_members_pin_address(known, address) || has_changed;
        } else if (!is_older) {
            has_changed = known_members_add_address(known, address) || has_changed;
        }
    }
    return has_changed;
}

bool known_members_are_complete(const struct known_members *known)
{
    for (size_t i = 0; i < known->map_count; i++) {
        if (known->maps[i].version == 0) {
            return false;
        }
    }
    return known->map_count > 0 && known->addresses.count > 0 && !known->has_overflowed;
}

void known_members_write(struct writer *w, const struct known_members *known)
{
    write_u8(w, known->has_overflowed);
    write_u8(w, (uint8_t)known->map_count);
    for (size_t i = 0; i < known->map_count; i++) {
        write_u64(w, known->maps[i].cluster_id);
        write_u64(w, known->maps[i].version);
    }
    write_u8(w, known->addresses.count > 0);
    if (known->addresses.count > 0) {
        cluster_list_write(w, &known->addresses);
    }
    for (size_t i = 0; i < known->addresses.count; i++) {
        write_u8(w, known->is_pinned[i]);
    }
}

static bool read_flag(struct reader *r)
{
    const uint8_t flag = read_u8(r);
    r->failed = r->failed || flag > 1;
    return flag == 1;
}

void known_members_read(struct reader *r, struct known_members *out_known)
{
    memset(out_known, 0, sizeof *out_known);
    out_known->has_overflowed = read_flag(r);
    const size_t count = read_u8(r);
    for (size_t i = 0; i < count && !r->failed; i++) {
        const uint64_t cluster_id = read_u64(r);
        /* A duplicate or an overflow is detected by the check of map_count below. */
        (void)known_members_add_map(out_known, (struct known_map){cluster_id, read_u64(r)});
        r->failed = r->failed || cluster_id == 0 || out_known->map_count != i + 1;
    }
    if (read_flag(r)) {
        cluster_list_read(r, &out_known->addresses);
    }
    for (size_t i = 0; !r->failed && i < out_known->addresses.count; i++) {
        out_known->is_pinned[i] = read_flag(r);
    }
}

void members_report_write(struct writer *w,
                          const struct members_report *report,
                          const struct known_members *known)
{
    write_u8(w, HELLO_MEMBERS);
    write_u8(w, (uint8_t)report->kind);
    write_u64(w, report->nonce);
    write_u64(w, report->round);
    map_write_address(w, &report->sender);
    known_members_write(w, known);
}

bool members_report_read(struct bytes body,
                         struct members_report *out_report,
                         struct known_members *out_known)
{
    struct reader r = reader_of(body);
    const uint8_t flags = read_u8(&r);
    const uint8_t kind = read_u8(&r);
    if (flags != HELLO_MEMBERS || kind > MEMBERS_EMPTY) {
        return false;
    }
    out_report->kind = (enum members_report_kind)kind;
    out_report->nonce = read_u64(&r);
    out_report->round = read_u64(&r);
    map_read_address(&r, &out_report->sender);
    known_members_read(&r, out_known);
    return reader_is_done(&r) && out_report->nonce != 0;
}
