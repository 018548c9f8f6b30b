/* Estimates the memory that a command needs from the sizes of its keys, for the error message of a
 * node that cannot apply it. No replicated state depends on the result. */
#include "base/err.h"
#include "db/collection/collection.h"
#include "db/command.h"
#include "db/transaction.h"
#include "db/types/work.h"

/* Copies of the data that SORT STORE, the worst case, holds: the elements, the result, its pages
 * and their rows. */
#define DATA_COPIES  4
#define ELEMENT_COST 128
/* The work limit charges a quarter of a step for each byte written, which bounds a command's
 * output. */
#define ESTIMATE_MAX (WORK_STEPS_MAX * 4 * DATA_COPIES)
#define SAMPLE_COUNT 1000

struct estimate {
    struct machine *machine;
    uint64_t bytes;
};

/* A key that cannot be read counts as empty. */
static uint64_t stored_size(struct machine *machine, struct bytes key)
{
    const struct request usage = {.op = OP_MEMORY, .a = SAMPLE_COUNT, .args = &key, .arg_count = 1};
    struct buf reply = {0};
    const int err = key_memory(machine, &usage, &reply);
    struct reader r = reader_of(buf_bytes(&reply));
    struct reply_item item = {0};
    const bool has_size = err == Q_OK && reply_read(&r, &item) && item.kind == REPLY_INTEGER;
    buf_deinit(&reply);
    return has_size ? (uint64_t)item.integer : 0;
}

static uint64_t element_count(struct machine *machine, struct bytes key)
{
    struct value value;
    uint64_t count = 0;
    if (value_read(machine, key, &value) == Q_OK && value.exists && value_is_tree(value.type)) {
        struct collection collection;
        collection_open_value(&collection, machine, key, value.type, &value);
        count = tree_count(&collection.trees[0]);
        (void)collection_close(&collection); /* After an error the count is 0. */
    }
    value_release(machine, &value);
    return count;
}

static bool add_key(void *context, struct bytes key)
{
    struct estimate *estimate = context;
    estimate->bytes += DATA_COPIES * stored_size(estimate->machine, key);
    estimate->bytes += ELEMENT_COST * element_count(estimate->machine, key);
    return estimate->bytes < ESTIMATE_MAX;
}

/* The patterns of SORT read keys that the command does not name. */
static bool has_patterns(const struct request *command)
{
    for (size_t i = 1; command->op == command_rows[CMD_SORT].op && i < command->arg_count; i++) {
        if (bytes_equal_word(command->args[i], "GET") || bytes_equal_word(command->args[i], "BY")) {
            return true;
        }
    }
    return false;
}

uint64_t meter_estimate(struct machine *machine, const struct request *command)
{
    struct estimate estimate = {machine, DATA_COPIES * request_encoded_size(command) +
                                             ELEMENT_COST * command->arg_count};
    if (command->op != OP_EXEC) {
        (void)request_all_keys(command, NULL, 0, add_key, &estimate); /* Stops at ESTIMATE_MAX. */
    }
    return has_patterns(command) || estimate.bytes > ESTIMATE_MAX ? ESTIMATE_MAX : estimate.bytes;
}
