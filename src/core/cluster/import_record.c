#include "core/cluster/import_record.h"

const char *import_state_text(enum import_state state)
{
    switch (state) {
    case IMPORT_NONE: break;
    case IMPORT_UNFINISHED: return "unfinished";
    case IMPORT_COPIED: return "copied";
    case IMPORT_CUT_OVER: return "cut-over";
    case IMPORT_PARTIAL: return "partial";
    }
    return "none";
}

void import_record_write(struct writer *w, const struct import_record *record)
{
    write_u8(w, record->state);
    write_u16(w, record->database);
    write_u8(w, record->is_all ? 1 : 0);
    write_u32(w, record->write_digest);
}

struct import_record import_record_read(struct reader *r)
{
    const uint8_t state = read_u8(r);
    const uint16_t database = read_u16(r);
    const uint8_t all = read_u8(r);
    const uint32_t digest = read_u32(r);
    r->failed = r->failed || state > IMPORT_STATE_MAX || all > 1 ||
                (state == IMPORT_NONE && (database != 0 || all != 0 || digest != 0));
    return (struct import_record){
        .database = database, .state = state, .is_all = all == 1, .write_digest = digest};
}
