#include "cli/rdb/input.h"

#include "base/err.h"
#include "base/limits.h"
#include "cli/import/source.h"

#include <inttypes.h>
#include <stdio.h>

/* The largest buffer needed: for a string of the file, or a container with a field and a value of
 * the largest size. */
#define ROOM_MAX (2 * VALUE_SIZE_MAX + 1024)

static int read_input(void *context, uint8_t *out, size_t size)
{
    const struct rdb_input *input = context;
    return input->read(input->context, out, size);
}

static int visit_item(void *context, const struct rdb_item *item)
{
    const struct rdb_input *input = context;
    return input->visit(input->context, item);
}

void rdb_input_deinit(struct rdb_input *input)
{
    scratch_deinit(&input->rooms);
    buf_deinit(&input->key);
}

int rdb_input_next(struct rdb_input *input, struct rdb_record *record)
{
    input->rooms.size_max = ROOM_MAX;
    input->file.source = (struct rdb_reader){.read = read_input,
                                             .room = scratch_lend,
                                             .room_context = &input->rooms,
                                             .visit = visit_item,
                                             .split_above = VALUE_SIZE_MAX,
                                             .context = input};
    const int err = rdb_file_next(&input->file, record);
    input->is_in_key = (record->kind == RDB_RECORD_KEY || record->kind == RDB_RECORD_MODULE_KEY) &&
                       (err == Q_OK || record->name.size > 0);
    if (input->is_in_key) {
        buf_clear(&input->key);
        buf_append(&input->key, record->name);
        record->name = buf_bytes(&input->key);
        input->database = record->database;
        input->has_key = true;
    }
    return err;
}

void rdb_input_describe(const struct rdb_input *input,
                        const char *problem,
                        char error[RDB_ERROR_SIZE])
{
    char key[IMPORT_EXAMPLE_SIZE];
    char place[2 * IMPORT_EXAMPLE_SIZE] = "";
    if (input->has_key) {
        import_print_key(buf_bytes(&input->key), key);
        (void)snprintf(place, sizeof place, ", %s key \"%s\" of database %" PRIu64,
                       input->is_in_key ? "in" : "after", key, input->database);
    }
    (void)snprintf(error, RDB_ERROR_SIZE, "at offset %" PRIu64 "%s: %.700s", input->file.offset,
                   place, problem);
}

#define RDB_TYPE_ARRAY 28

static void explain_fault(const struct rdb_input *input, char error[RDB_ERROR_SIZE])
{
    const struct rdb_file *file = &input->file;
    char text[200];
    switch (file->fault) {
    case RDB_FAULT_MALFORMED: rdb_input_describe(input, "the file is damaged", error); break;
    case RDB_FAULT_SIGNATURE:
        (void)snprintf(
            error, RDB_ERROR_SIZE,
            "it is not an RDB file: it does not begin with REDIS or VALKEY and a version");
        break;
    case RDB_FAULT_TYPE:
        (void)snprintf(text, sizeof text,
                       "type %u of RDB version %u is not supported, or the file is damaged%s",
                       file->type, file->version,
                       file->type == RDB_OPCODE_ENTERPRISE
                           ? ". Redis Enterprise writes this type: import from its running server"
                           : "");
        rdb_input_describe(input,
                           file->type == RDB_TYPE_ARRAY
                               ? "it is an array of Redis 8.8 (ARSET), a type that Quorate lacks"
                               : text,
                           error);
        break;
    case RDB_FAULT_SLOT_IMPORT:
        rdb_input_describe(input,
                           "the server was importing slots when it saved the file; save it again "
                           "after the slot migration",
                           error);
        break;
    case RDB_FAULT_CHECKSUM:
        (void)snprintf(error, RDB_ERROR_SIZE,
                       "the checksum at offset %" PRIu64 " does not match: the file is damaged",
                       file->offset - 8);
        break;
    }
}

int rdb_input_explain(const struct rdb_input *input, int err, char error[RDB_ERROR_SIZE])
{
    if (err == Q_EPROTO) {
        explain_fault(input, error);
    } else if (err == Q_EAGAIN) {
        rdb_input_describe(input, "the file is truncated", error);
    } else if (err == Q_ETOOBIG) {
        rdb_input_describe(input, "a key may have 16 KiB, a string 512 MiB, and an element 16 MiB",
                           error);
    } else {
        rdb_input_describe(input, err_text(err), error);
    }
    return err == Q_EAGAIN ? Q_EPROTO : err;
}
