/* Encodes and decodes one entry of a CRDT value (crdt.h). */
#include "base/check.h"
#include "core/leaderless/crdt/cover.h"
#include "core/leaderless/crdt/crdt.h"

#define GONE            0x80
#define FOLLOWS_SIBLING 0x40
#define STAMPED         0x20
#define ADOPTED         0x10

void crdt_write(struct writer *w, const struct crdt_entry *entry)
{
    const bool is_stamped = entry->kind == CRDT_ENTRY_TEXT && entry->born.hlc != 0;
    const unsigned flags = (is_stamped || entry->began != 0 ? STAMPED : 0u) |
                           (entry->is_gone ? GONE : 0u) | (entry->adopted.hlc != 0 ? ADOPTED : 0u) |
                           (entry->follows_sibling ? FOLLOWS_SIBLING : 0u);
    write_u8(w, (uint8_t)((unsigned)entry->kind | flags));
    write_u32(w, entry->dot.origin);
    write_u64(w, entry->dot.hlc);
    if (entry->adopted.hlc != 0) {
        write_u32(w, entry->adopted.origin);
        write_u64(w, entry->adopted.hlc);
    }
    switch (entry->kind) {
    case CRDT_ENTRY_TEXT:
        write_u64(w, entry->expires);
        write_sized(w, entry->text);
        if (is_stamped) {
            write_u32(w, entry->born.origin);
            write_u64(w, entry->born.hlc);
        }
        return;
    case CRDT_ENTRY_COUNTER:
        write_u64(w, entry->since);
        write_u64(w, (uint64_t)entry->sum);
        write_u64(w, entry->replaced);
        write_u64(w, (uint64_t)entry->replaced_sum);
        if (entry->began != 0) {
            write_u64(w, entry->began);
        }
        return;
    case CRDT_ENTRY_MEMBER: write_sized(w, entry->name); return;
    case CRDT_ENTRY_FIELD:
        write_sized(w, entry->name);
        write_sized(w, entry->text);
        return;
    case CRDT_ENTRY_SIBLING:
        write_u32(w, entry->born.origin);
        write_u64(w, entry->born.hlc);
        write_u64(w, entry->expires);
        write_sized(w, entry->text);
        return;
    case CRDT_ENTRY_HISTORY:
        write_u64(w, entry->replaced);
        write_sized(w, entry->text);
        return;
    case CRDT_ENTRY_COVER:
        write_u32(w, entry->born.origin);
        write_u64(w, entry->born.hlc);
        write_u64(w, entry->replaced);
        write_u8(w, entry->spares_siblings);
        return;
    }
    Q_CHECK(false);
}

static void read_cover(struct reader *r, struct crdt_entry *entry)
{
    entry->born.origin = read_u32(r);
    entry->born.hlc = read_u64(r);
    entry->replaced = read_u64(r);
    const uint8_t spares = read_u8(r);
    entry->spares_siblings = spares == 1;
    r->failed = r->failed || entry->is_gone || spares > 1;
}

bool crdt_next(struct reader *r, struct crdt_entry *out_entry)
{
    if (r->failed || reader_left(r) == 0) {
        return false;
    }
    const unsigned first = read_u8(r);
    const unsigned kind = first & ~(unsigned)ADOPTED;
    *out_entry = (struct crdt_entry){.kind = kind & ~(unsigned)GONE, .is_gone = (kind & GONE) != 0};
    if ((kind & ~(unsigned)(FOLLOWS_SIBLING | STAMPED)) == CRDT_ENTRY_COUNTER) {
        out_entry->kind = CRDT_ENTRY_COUNTER;
        out_entry->follows_sibling = (kind & FOLLOWS_SIBLING) != 0;
    }
    const bool is_stamped = (kind & ~(unsigned)GONE) == (CRDT_ENTRY_TEXT | STAMPED);
    if (is_stamped) {
        out_entry->kind = CRDT_ENTRY_TEXT;
    }
    out_entry->dot.origin = read_u32(r);
    out_entry->dot.hlc = read_u64(r);
    if (first != kind) {
        out_entry->adopted.origin = read_u32(r);
        out_entry->adopted.hlc = read_u64(r);
        r->failed = r->failed || out_entry->adopted.hlc == 0;
    }
    switch (out_entry->kind) {
    case CRDT_ENTRY_TEXT:
        out_entry->expires = read_u64(r);
        out_entry->text = read_sized(r);
        if (is_stamped) {
            out_entry->born.origin = read_u32(r);
            out_entry->born.hlc = read_u64(r);
            r->failed = r->failed || out_entry->born.hlc == 0;
        }
        break;
    case CRDT_ENTRY_COUNTER:
        out_entry->since = read_u64(r);
        out_entry->sum = (int64_t)read_u64(r);
        out_entry->replaced = read_u64(r);
        out_entry->replaced_sum = (int64_t)read_u64(r);
        out_entry->began = (kind & STAMPED) != 0 ? read_u64(r) : 0;
        r->failed =
            r->failed || out_entry->is_gone || ((kind & STAMPED) != 0 && out_entry->began == 0);
        break;
    case CRDT_ENTRY_MEMBER: out_entry->name = read_sized(r); break;
    case CRDT_ENTRY_FIELD:
        out_entry->name = read_sized(r);
        out_entry->text = read_sized(r);
        break;
    case CRDT_ENTRY_SIBLING:
        out_entry->born.origin = read_u32(r);
        out_entry->born.hlc = read_u64(r);
        out_entry->expires = read_u64(r);
        out_entry->text = read_sized(r);
        break;
    case CRDT_ENTRY_HISTORY:
        out_entry->replaced = read_u64(r);
        out_entry->text = read_sized(r);
        r->failed =
            r->failed || out_entry->is_gone || out_entry->text.size % COVER_CHECKPOINT_SIZE != 0;
        break;
    case CRDT_ENTRY_COVER: read_cover(r, out_entry); break;
    default: r->failed = true;
    }
    return !r->failed;
}
