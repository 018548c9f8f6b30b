#include "db/out_of_memory.h"

#include "db/transaction.h"

static bool adds_no_data(void *unused, const struct request *command)
{
    (void)unused;
    const bool is_deletion = command->op == OP_REPLACE && command->arg_count < 3;
    return is_deletion || !op_adds_data(command->op);
}

bool request_adds_data(const struct request *request, struct bytes *spare, size_t spare_count)
{
    return !request_all_commands(request, spare, spare_count, adds_no_data, NULL);
}

static bool is_allowed(void *unused, const struct request *command)
{
    return adds_no_data(unused, command) || command->op == OP_STAGE_PAGES ||
           op_has(command->op, COMMAND_ALLOWS_OOM | COMMAND_MAY_HAVE_SCRIPT | COMMAND_LOCKS);
}

bool request_is_denied_out_of_memory(const struct request *request,
                                     struct bytes *spare,
                                     size_t spare_count)
{
    return !request_all_commands(request, spare, spare_count, is_allowed, NULL);
}
