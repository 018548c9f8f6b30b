#include "node/control/backup/crdt_export.h"

#include "core/hlc/hlc.h"
#include "node/leaderless/time/time_lead.h"

/* The order of parts in a record. */
static const enum crdt_entry_kind PASSES[] = {CRDT_ENTRY_SIBLING, CRDT_ENTRY_FIELD,
                                              CRDT_ENTRY_MEMBER};
#define PASS_COUNT (sizeof PASSES / sizeof PASSES[0])

static void rewind_parts(struct crdt_export *merged)
{
    merged->pass = 0;
    merged->rest = reader_of(merged->crdt.bytes);
    merged->strings_seen = 0;
}

static uint64_t real_ms(const struct crdt_export *merged, hlc_time expires)
{
    return leaderless_time_to_real(hlc_to_ms(expires), merged->lead_ms);
}

/* Returns the string as GET would show it: the text, or the newest sibling (concurrent value), with
 * all increments added. */
static struct record_part shown_string(struct crdt_export *merged)
{
    return (struct record_part){.kind = RECORD_STRING,
                                .expires_ms = real_ms(merged, merged->view.expires),
                                .value = crdt_text(&merged->view, merged->number)};
}

static struct record_part part_of(struct crdt_export *merged, const struct crdt_entry *entry)
{
    if (entry->kind == CRDT_ENTRY_FIELD) {
        return (struct record_part){.kind = RECORD_HASH, .name = entry->name, .value = entry->text};
    }
    if (entry->kind == CRDT_ENTRY_MEMBER) {
        return (struct record_part){.kind = RECORD_SET, .value = entry->name};
    }
    if (++merged->strings_seen == merged->view.sibling_count) {
        return shown_string(merged);
    }
    return (struct record_part){
        .kind = RECORD_STRING, .expires_ms = real_ms(merged, entry->expires), .value = entry->text};
}

static bool next_part(struct crdt_export *merged, struct record_part *out_part)
{
    const struct crdt_view *view = &merged->view;
    if (view->kind == CRDT_STRING && view->sibling_count == 0 && merged->strings_seen == 0) {
        merged->strings_seen = 1;
        *out_part = shown_string(merged);
        return true;
    }
    while (merged->pass < PASS_COUNT) {
        struct crdt_entry entry;
        if (!crdt_next(&merged->rest, &entry)) {
            merged->pass++;
            merged->rest = reader_of(merged->crdt.bytes);
        } else if (entry.kind == PASSES[merged->pass] && crdt_is_element(&entry, merged->now)) {
            *out_part = part_of(merged, &entry);
            return true;
        }
    }
    return false;
}

bool crdt_export_begin(struct crdt_export *merged,
                       const struct crdt *crdt,
                       hlc_time now,
                       uint64_t lead_ms,
                       unsigned format,
                       struct record *head)
{
    *merged = (struct crdt_export){.crdt = *crdt, .now = now, .lead_ms = lead_ms};
    crdt_view(crdt, now, &merged->view);
    rewind_parts(merged);
    struct record_part part;
    while (next_part(merged, &part)) {
        record_shape_add(&merged->shape, &part);
    }
    rewind_parts(merged);
    const bool has_parts = record_shape_describe(&merged->shape, format, head);
    merged->kind = head->kind;
    return has_parts;
}

bool crdt_export_next(struct crdt_export *merged, struct bytes *out_element)
{
    while (merged->element_at == merged->element_count) {
        struct record_part part;
        if (!next_part(merged, &part)) {
            return false;
        }
        merged->element_at = 0;
        merged->element_count = record_part_elements(&merged->shape, merged->kind, &part,
                                                     merged->descriptor, merged->elements);
    }
    *out_element = merged->elements[merged->element_at++];
    return true;
}
