#include "db/out_of_memory.h"

#include "db/transaction.h"

static bool is_allowed(void *unused, const struct request *command)
{
    (void)unused;
    return !op_adds_data(command->op) || command->op == OP_STAGE_PAGES ||
           op_has(command->op, COMMAND_MAY_HAVE_SCRIPT | COMMAND_LOCKS);
}

bool request_is_denied_out_of_memory(const struct request *request,
                                     struct bytes *spare,
                                     size_t spare_count)
{
    return !request_all_commands(request, spare, spare_count, is_allowed, NULL);
}
