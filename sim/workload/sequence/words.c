/* Turns the sequencers' steps into Redis commands, and listed keys into results of steps. */
#include "sim/workload/sequence/private.h"

/* Words are separated by spaces, so the script uses tabs. ARGV has commands, each after its number
 * of words. */
static const char SCRIPT[] = "local\tr,i={},1\twhile\ti<#ARGV\tdo\t"
                             "r[#r+1]=redis.call(unpack(ARGV,i+1,i+ARGV[i]))\ti=i+ARGV[i]+1\tend\t"
                             "return\tr";

static unsigned database_number(uint32_t key)
{
    return key < SEQUENCE_NAMES ? 0 : SEQUENCER_DATABASE;
}

void sequencer_append_key(struct buf *out, uint32_t key, uint32_t member)
{
    const uint32_t name = key % SEQUENCE_NAMES;
    if (name == SEQUENCE_WIDE) {
        buf_append_format(out, SEQUENCER_PREFIX "w%u", member);
    } else {
        buf_append_format(out, SEQUENCER_PREFIX "%c%u", sequence_is_list(key) ? 'l' : 's', name);
    }
}

static void append_key_word(struct buf *out, uint32_t key, uint32_t member)
{
    buf_append_text(out, " ");
    sequencer_append_key(out, key, member);
}

/* Appends the step's key and its token, if it has one. For the wide key that is each member. */
static void append_keys(struct buf *out, const struct sequence_step *step, uint32_t width)
{
    for (uint32_t i = 0; i < (step->key % SEQUENCE_NAMES == SEQUENCE_WIDE ? width : 1); i++) {
        append_key_word(out, step->key, i);
        if (step->token != 0) {
            buf_append_format(out, " " SEQUENCE_TOKEN_FORMAT, step->token);
        }
    }
}

static const char *command_name(const struct sequence_step *step)
{
    const bool is_list = sequence_is_list(step->key);
    switch (step->verb) {
    case STEP_READ: return is_list ? "LRANGE" : "GET";
    case STEP_LENGTH: return is_list ? "LLEN" : "STRLEN";
    case STEP_KEYS: return "KEYS " SEQUENCER_PREFIX "*";
    case STEP_SIZE: return "DBSIZE";
    case STEP_SET: return "SET";
    case STEP_SWAP: return "GETSET";
    case STEP_APPEND: return is_list ? "RPUSH" : "APPEND";
    case STEP_TAKE: return "GETDEL";
    case STEP_POP: return "LPOP";
    case STEP_SHIFT: return "LMOVE";
    case STEP_DELETE: return "DEL";
    case STEP_MOVE: return "MOVE";
    case STEP_COPY: return "COPY";
    case STEP_FLUSH: break;
    }
    return "FLUSHDB";
}

static void append_arguments(struct buf *out, const struct sequence_step *step, uint32_t width)
{
    if (step->verb == STEP_KEYS || step->verb == STEP_SIZE || step->verb == STEP_FLUSH) {
        return;
    }
    append_keys(out, step, width);
    if (step->verb == STEP_MOVE) {
        buf_append_format(out, " %u", database_number(step->other));
    } else if (step->other != step->key || step->verb == STEP_SHIFT) {
        append_key_word(out, step->other, 0);
    }
    if (step->verb == STEP_READ && sequence_is_list(step->key)) {
        buf_append_text(out, " 0 -1");
    } else if (step->verb == STEP_SHIFT) {
        buf_append_text(out, " LEFT RIGHT");
    } else if (step->verb == STEP_COPY) {
        buf_append_format(out, " DB %u REPLACE", database_number(step->other));
    }
}

void sequencer_append_step(struct buf *out, const struct sequence_step *step, uint32_t width)
{
    buf_append_text(out, command_name(step));
    append_arguments(out, step, width);
}

/* Reads of the wide key are spread over its members. */
static void append_several(struct buf *out, const struct sequence_command *command, uint32_t width)
{
    const enum step_verb verb = command->steps[0].verb;
    buf_append_text(out, verb == STEP_READ ? "MGET" : verb == STEP_SET ? "MSET" : "FLUSHALL");
    for (uint32_t i = 0; i < command->step_count; i++) {
        if (verb == STEP_READ) {
            append_key_word(out, command->steps[i].key,
                            (i + 1) * (width - 1) / command->step_count);
        } else if (verb == STEP_SET) {
            append_keys(out, &command->steps[i], width);
        }
    }
}

/* A script declares the key of every other step. */
static void append_script(struct buf *out, const struct sequence_command *command, uint32_t width)
{
    buf_append_format(out, "%s %s %u", sequence_command_writes(command) ? "EVAL" : "EVAL_RO",
                      SCRIPT, (command->step_count + 1) / 2);
    for (uint32_t i = 0; i < command->step_count; i += 2) {
        append_key_word(out, command->steps[i].key, 0);
    }
    struct buf words = {0};
    for (uint32_t i = 0; i < command->step_count; i++) {
        buf_clear(&words);
        sequencer_append_step(&words, &command->steps[i], width);
        unsigned count = 1;
        const struct bytes text = buf_bytes(&words);
        for (size_t at = 0; at < text.size; at++) {
            count += text.data[at] == ' ';
        }
        buf_append_format(out, " %u ", count);
        buf_append(out, buf_bytes(&words));
    }
    buf_deinit(&words);
}

void sequencer_append_call(struct buf *out, const struct sequence_call *call, uint32_t width)
{
    const struct sequence_command *command = &call->command;
    const struct sequence_step *first = &command->steps[0];
    switch (call->form) {
    case CALL_PLAIN: sequencer_append_step(out, first, width); return;
    case CALL_BLOCKING:
        buf_append_text(out, "B");
        sequencer_append_step(out, first, width);
        buf_append_text(out, first->key % 2 == 0 ? " 0.01" : " 0.08");
        return;
    case CALL_SEVERAL: append_several(out, command, width); return;
    case CALL_SCRIPT: append_script(out, command, width); return;
    case CALL_SNAPSHOT: buf_append_text(out, "snapshot"); return;
    case CALL_MULTI: break;
    }
    for (uint32_t i = 0; i < command->step_count; i++) {
        buf_append_text(out, i > 0 ? ", " : "");
        sequencer_append_step(out, &command->steps[i], width);
    }
}

void sequencer_append_key_counts(struct buf *out, struct bytes names)
{
    const size_t prefix_size = strlen(SEQUENCER_PREFIX);
    unsigned counts[SEQUENCE_NAMES] = {0};
    for (size_t at = 0; at + prefix_size + 1 < names.size; at++) {
        if (at > 0 && names.data[at - 1] != ',') {
            continue;
        }
        const uint8_t *name = names.data + at + prefix_size;
        const bool is_narrow = name[0] != 'w' && name[1] >= '0' && name[1] < '0' + SEQUENCE_WIDE;
        counts[is_narrow ? name[1] - '0' : SEQUENCE_WIDE]++;
    }
    for (size_t i = 0; i < SEQUENCE_NAMES; i++) {
        buf_append_format(out, "%s%u", i > 0 ? "," : "", counts[i]);
    }
}
