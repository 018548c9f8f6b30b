/* Wraps the reader of RDB files (wire/rdb/file.h), adding heap memory and readable error
 * messages. */
#ifndef Q_CLI_RDB_INPUT_H
#define Q_CLI_RDB_INPUT_H

#include "base/os/scratch.h"
#include "wire/rdb/file.h"

#define RDB_ERROR_SIZE 900

/* The caller sets the first three members and zeroes the rest. */
struct rdb_input {
    /* As in struct rdb_reader, but Q_EAGAIN means that the input has ended. */
    int (*read)(void *context, uint8_t *out, size_t size);
    int (*visit)(void *context, const struct rdb_item *item);
    void *context;
    struct rdb_file file;
    /* Private. */
    struct scratch rooms;
    struct buf key; /* The last key that was read. */
    uint64_t database;
    bool has_key;
    bool is_in_key; /* The current record is that key. */
};

void rdb_input_deinit(struct rdb_input *input);
/* Like rdb_file_next, but the name of a key stays valid while its value is read with
 * rdb_file_read_value. */
int rdb_input_next(struct rdb_input *input, struct rdb_record *record);
/* Writes `problem` to `error`, with the reader's current key and offset. */
void rdb_input_describe(const struct rdb_input *input,
                        const char *problem,
                        char error[RDB_ERROR_SIZE]);
/* Like rdb_input_describe, for an error code of the reader. Returns `err`, or Q_EPROTO for a
 * truncated file. */
int rdb_input_explain(const struct rdb_input *input, int err, char error[RDB_ERROR_SIZE]);

#endif
