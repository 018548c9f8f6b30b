#include "db/command_options.h"

/* Parses the arguments of COPY: source destination [DB number] [REPLACE] */
static struct destination destination_of_copy(const struct key_words *args)
{
    struct destination destination = {0};
    for (size_t i = 2; i < args->count; i++) {
        const struct bytes word = args->at(args->list, i);
        if (bytes_equal_word(word, "DB") && ++i < args->count &&
            bytes_to_int64(args->at(args->list, i), &destination.database)) {
            destination.is_named = true;
        } else if (!bytes_equal_word(word, "REPLACE")) {
            return (struct destination){0};
        }
    }
    return destination;
}

struct destination command_destination(const struct command *command, const struct key_words *args)
{
    if (command->id == CMD_COPY) {
        return destination_of_copy(args);
    }
    struct destination destination = {0};
    destination.is_named = command->id == CMD_MOVE && args->count == 2 &&
                           bytes_to_int64(args->at(args->list, 1), &destination.database);
    return destination;
}

bool command_line_accepts_options(const struct command *command,
                                  const struct destination *destination,
                                  int64_t database)
{
    return command_accepts_options(command) &&
           (!destination->is_named || destination->database == database);
}
