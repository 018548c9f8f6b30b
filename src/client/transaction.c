/* Transactions. MULTI, the commands and EXEC are sent together over one connection with a single
 * request id, so a transaction is retried like any other write. */
#include "client/handle.h"

/* Must fit within a connection's limit on commands in flight (TICKETS_MAX). */
#define COMMANDS_MAX 500

/* Validates a transaction. Returns an error message, or NULL if it is valid. */
static const char *find_mistake(const struct quorate_words *commands, size_t count)
{
    size_t size = 0;
    if (count == 0 || count > COMMANDS_MAX) {
        return "a transaction has 1 to 500 commands";
    }
    for (size_t i = 0; i < count; i++) {
        const char *mistake = request_check_words(commands[i].words, commands[i].count);
        if (mistake != NULL) {
            return mistake;
        }
        if (request_key_position(commands[i].words, commands[i].count) == commands[i].count) {
            return "all commands of a transaction must name keys";
        }
        for (size_t j = 0; j < commands[i].count; j++) {
            size += commands[i].words[j].size;
        }
    }
    return size > REQUEST_SIZE_MAX ? "a transaction has at most 33554432 bytes; split it" : NULL;
}

static int begin(struct quorate *db,
                 const struct quorate_words *commands,
                 size_t count,
                 const struct quorate_options *options,
                 const struct caller *caller)
{
    int result = QUORATE_OK;
    const char *mistake = find_mistake(commands, count);
    if (mistake != NULL) {
        return handle_fail(db, QUORATE_MISUSE, "%s", mistake);
    }
    struct client_request *request = request_new(db, options, &command_rows[CMD_EXEC], &result);
    if (request == NULL) {
        return result;
    }
    request->slot = request_slot(commands[0].words, commands[0].count);
    request->before_count = count + 1;
    byte_queue_command(&request->before, 1);
    byte_queue_word_text(&request->before, "MULTI");
    const size_t key_position = request_key_position(commands[0].words, commands[0].count);
    for (size_t i = 0; i < count; i++) {
        request->has_other_slots |=
            request_slot(commands[i].words, commands[i].count) != request->slot;
        const bool needs_prefix =
            encode_list_ends_like_option(commands[i].words, commands[i].count);
        byte_queue_command(&request->before, needs_prefix + commands[i].count);
        if (needs_prefix) {
            byte_queue_word_text(&request->before, "Q.WITH");
        }
        for (size_t j = 0; j < commands[i].count; j++) {
            const struct quorate_bytes word = commands[i].words[j];
            if (i == 0 && j == key_position) {
                request->key_at = byte_queue_bytes(&request->before).size;
            }
            byte_queue_word(&request->before, bytes_of(word.data, word.size));
        }
    }
    const struct quorate_bytes exec = quorate_text("EXEC");
    encode_prepare(&request->command, &(struct command_line){.words = &exec, .count = 1});
    return request_start(db, request, caller);
}

int quorate_transaction(struct quorate *db,
                        const struct quorate_words *commands,
                        size_t count,
                        const struct quorate_options *options,
                        struct quorate_reply **out_reply)
{
    struct answer answer = {0};
    const struct caller caller = {.answer = &answer};
    if (db->is_calling) {
        return handle_fail(db, QUORATE_MISUSE, "%s", REQUEST_NO_WAITING);
    }
    const int result = begin(db, commands, count, options, &caller);
    return result == QUORATE_OK ? request_await(db, &answer, out_reply) : result;
}

int quorate_send_transaction(struct quorate *db,
                             const struct quorate_words *commands,
                             size_t count,
                             const struct quorate_options *options,
                             quorate_callback callback,
                             void *context)
{
    const struct caller caller = {.callback = callback, .context = context};
    return begin(db, commands, count, options, &caller);
}
