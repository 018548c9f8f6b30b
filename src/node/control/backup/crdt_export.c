#include "node/control/backup/crdt_export.h"

#include "core/hlc/hlc.h"
#include "node/leaderless/time/time_lead.h"

/* The order of parts in a record. */
static const enum cell_kind PASSES[] = {CELL_SIBLING, CELL_FIELD, CELL_MEMBER};
#define PASS_COUNT (sizeof PASSES / sizeof PASSES[0])

static void rewind_parts(struct cut_merged *merged)
{
    merged->pass = 0;
    merged->rest = reader_of(merged->cells.bytes);
    merged->strings_seen = 0;
}

static uint64_t real_ms(const struct cut_merged *merged, hlc_time expires)
{
    return leaderless_time_to_real(hlc_to_ms(expires), merged->lead_ms);
}

/* What GET returns: the text or the newest sibling, with all counts added. */
static struct record_part shown_string(struct cut_merged *merged)
{
    return (struct record_part){.kind = RECORD_STRING,
                                .expires_ms = real_ms(merged, merged->view.expires),
                                .value = cells_text(&merged->view, merged->number)};
}

static struct record_part part_of(struct cut_merged *merged, const struct cell *cell)
{
    if (cell->kind == CELL_FIELD) {
        return (struct record_part){.kind = RECORD_HASH, .name = cell->name, .value = cell->text};
    }
    if (cell->kind == CELL_MEMBER) {
        return (struct record_part){.kind = RECORD_SET, .value = cell->name};
    }
    if (++merged->strings_seen == merged->view.sibling_count) {
        return shown_string(merged);
    }
    return (struct record_part){
        .kind = RECORD_STRING, .expires_ms = real_ms(merged, cell->expires), .value = cell->text};
}

static bool next_part(struct cut_merged *merged, struct record_part *out_part)
{
    const struct cells_view *view = &merged->view;
    if (view->kind == CELLS_STRING && view->sibling_count == 0 && merged->strings_seen == 0) {
        merged->strings_seen = 1;
        *out_part = shown_string(merged);
        return true;
    }
    while (merged->pass < PASS_COUNT) {
        struct cell cell;
        if (!cells_next(&merged->rest, &cell)) {
            merged->pass++;
            merged->rest = reader_of(merged->cells.bytes);
        } else if (cell.kind == PASSES[merged->pass] && cells_is_element(&cell, merged->now)) {
            *out_part = part_of(merged, &cell);
            return true;
        }
    }
    return false;
}

bool cut_merged_begin(struct cut_merged *merged,
                      const struct cells *cells,
                      hlc_time now,
                      uint64_t lead_ms,
                      unsigned format,
                      struct record *head)
{
    *merged = (struct cut_merged){.cells = *cells, .now = now, .lead_ms = lead_ms};
    cells_view(cells, now, &merged->view);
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

bool cut_merged_next(struct cut_merged *merged, struct bytes *out_element)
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
