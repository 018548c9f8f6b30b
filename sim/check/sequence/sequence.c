/* Records the commands and replies that search.c checks. */
#include "sim/check/sequence/sequence.h"

#include "base/check.h"
#include "base/os/heap_array.h"

bool sequence_command_writes(const struct sequence_command *command)
{
    for (uint32_t i = 0; i < command->step_count; i++) {
        if (command->steps[i].verb >= STEP_SET) {
            return true;
        }
    }
    return false;
}

void sequence_deinit(struct sequence *sequence)
{
    heap_free(sequence->records);
    buf_deinit(&sequence->replies);
}

uint32_t sequence_connect(struct sequence *sequence)
{
    return sequence->connection_count++;
}

uint32_t sequence_new_token(struct sequence *sequence)
{
    Q_CHECK(sequence->token_count < SEQUENCE_TOKENS_MAX);
    return ++sequence->token_count;
}

uint32_t sequence_send(struct sequence *sequence, const struct sequence_command *command)
{
    Q_CHECK(command->connection < sequence->connection_count);
    Q_CHECK(command->repeats <= sequence->count && sequence->count < UINT16_MAX);
    struct sequence_record record = {.command = *command, .sent_stamp = ++sequence->stamp};
    if (command->repeats != 0) {
        struct sequence_record *first = &sequence->records[command->repeats - 1];
        Q_CHECK(first->id_slot == 0 && sequence->repeat_count < SEQUENCE_REPEATS_MAX);
        record.id_slot = ++sequence->repeat_count;
        first->id_slot = record.id_slot;
        first->repeated_stamp = record.sent_stamp;
    }
    ARRAY_RESERVE(sequence->records, sequence->count, sequence->capacity, 64);
    sequence->records[sequence->count++] = record;
    return (uint32_t)sequence->count;
}

void sequence_end(struct sequence *sequence,
                  uint32_t number,
                  enum sequence_outcome outcome,
                  struct bytes reply)
{
    Q_CHECK(number > 0 && number <= sequence->count);
    struct sequence_record *record = &sequence->records[number - 1];
    Q_CHECK(record->outcome == SEQUENCE_UNANSWERED);
    record->outcome = outcome;
    record->ended_stamp = ++sequence->stamp;
    if (outcome == SEQUENCE_ANSWERED) {
        record->reply_from = buf_size(&sequence->replies);
        record->reply_size = reply.size;
        buf_append(&sequence->replies, reply);
    }
}
