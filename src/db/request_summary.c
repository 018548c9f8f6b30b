#include "db/request_summary.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/command.h"
#include "db/script/effects.h"
#include "db/transaction.h"
#include "db/types/key/sort.h"

#include <stdio.h>

/* Larger requests are not decoded, which bounds the work for a page of entries. */
#define DECODED_SIZE_MAX ((size_t)64 * 1024)

static void append_word(struct request_summary *summary, const char *separator, struct bytes word)
{
    const struct bytes parts[] = {bytes_of_text(summary->text_size > 0 ? separator : ""), word};
    for (size_t i = 0; i < 2; i++) {
        const size_t room = SUMMARY_TEXT_MAX - summary->text_size;
        const size_t size = parts[i].size < room ? parts[i].size : room;
        if (size > 0) {
            memcpy(summary->text + summary->text_size, parts[i].data, size);
        }
        summary->text_size += size;
        summary->is_cut = summary->is_cut || size < parts[i].size;
    }
}

static void append_number(struct request_summary *summary, const char *separator, int64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%lld", (long long)number);
    append_word(summary, separator, bytes_of_text(text));
}

static bool add_key(void *context, struct bytes key)
{
    struct request_summary *summary = context;
    struct writer w =
        writer_of(summary->keys + summary->keys_size, SUMMARY_KEYS_SIZE_MAX - summary->keys_size);
    write_u32(&w, (uint32_t)key.size);
    write_bytes(&w, key);
    summary->has_more_keys = summary->has_more_keys || w.failed;
    summary->keys_size += w.failed ? 0 : writer_size(&w);
    return !w.failed;
}

/* The operations of db/ops.def keep numbers and options outside their arguments. */
static void append_operands(struct request_summary *summary, const struct request *command)
{
    static const struct {
        uint32_t flag;
        const char *name;
    } options[] = {{REQUEST_NX, "NX"},
                   {REQUEST_XX, "XX"},
                   {REQUEST_GT, "GT"},
                   {REQUEST_LT, "LT"},
                   {REQUEST_KEEP_TTL, "KEEPTTL"},
                   {REQUEST_PERSIST, "PERSIST"}};
    const enum op op = command->op;
    const bool pops = op == OP_LPOP || op == OP_RPOP || op == OP_SPOP;
    if (op == OP_INCRBY || op == OP_HINCRBY || op == OP_LTRIM || (pops && command->a >= 0)) {
        append_number(summary, " ", command->a);
    }
    if (op == OP_LTRIM) {
        append_number(summary, " ", command->b);
    }
    if (op == OP_EXPIRE || (command->flags & REQUEST_EXPIRES) != 0) {
        append_number(summary, (command->flags & REQUEST_ABSOLUTE) != 0 ? " PXAT " : " PX ",
                      command->a);
    }
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if ((command->flags & options[i].flag) != 0) {
            append_word(summary, " ", bytes_of_text(options[i].name));
        }
    }
}

static bool add_command(void *context, const struct request *command)
{
    struct request_summary *summary = context;
    const enum op op = command->op;
    const struct op_info *info = &op_infos[op];
    append_word(summary, "; ", bytes_of_text(info->name));
    if (!op_writes(op) || !key_spec_has_keys(&info->keys) || op_has(op, COMMAND_MAY_HAVE_SCRIPT)) {
        return !summary->is_cut;
    }
    (void)key_spec_each(&info->keys, command->args, command->arg_count, add_key, summary);
    summary->has_more_keys |= op == command_rows[CMD_SORT].op && sort_has_patterns(command);
    static const char *const conditions[] = {" IFEQ ", " IFNE ", " IFDEQ ", " IFDNE "};
    const char *condition = conditions[command->b & (CONDITION_NOT | CONDITION_DIGEST)];
    for (size_t i = 0; i < command->arg_count; i++) {
        const bool is_expected = (op == OP_SET && i == 2) || (op == OP_DELETE_IF && i == 1);
        append_word(summary, is_expected ? condition : " ",
                    command->args[i].size > 0 ? command->args[i] : bytes_of_text("\"\""));
        if (i == 0 && (op == OP_LSET || op == OP_SETRANGE)) {
            append_number(summary, " ", command->a);
        }
    }
    append_operands(summary, command);
    return !summary->is_cut;
}

/* Shows a script's writes, but not its reply, which may come from other keys. */
static void add_effects(struct request_summary *summary,
                        struct bytes writes,
                        struct bytes *spare,
                        size_t spare_count)
{
    struct reader r = reader_of(writes);
    struct request write;
    (void)read_u64(&r); /* Skips the digest. */
    while (!summary->is_cut && reader_left(&r) > 0 &&
           request_decode_inner(read_sized(&r), &write, spare, spare_count) == Q_OK) {
        (void)add_command(summary, &write);
    }
}

void request_summarize(struct bytes encoded, struct request_summary *out_summary)
{
    *out_summary = (struct request_summary){0};
    /* Decoding stores no more arguments than the input has: each takes at least 4 bytes. */
    const size_t room = encoded.size <= DECODED_SIZE_MAX ? encoded.size / 4 + 2 : 1;
    struct bytes *args = heap_alloc_raw(room * sizeof *args);
    struct request request;
    if (encoded.size > DECODED_SIZE_MAX || request_decode(encoded, &request, args) != Q_OK) {
        out_summary->is_cut = true;
    } else if (request.op == OP_EFFECTS) {
        add_effects(out_summary, request.args[EFFECTS_WRITES], args, room);
    } else {
        (void)request_all_commands(&request, args + request.arg_count, room - request.arg_count,
                                   add_command, out_summary);
    }
    heap_free(args);
    const size_t op = request_peek_op(encoded);
    if (out_summary->text_size == 0 && op < OP_LIMIT && op_infos[op].name != NULL) {
        append_word(out_summary, "", bytes_of_text(op_infos[op].name));
    }
}

bool request_summary_all_keys(const struct request_summary *summary,
                              key_visit_fn holds,
                              void *context)
{
    struct reader r = reader_of(bytes_of(summary->keys, summary->keys_size));
    while (reader_left(&r) > 0) {
        if (!holds(context, read_sized(&r))) {
            return false;
        }
    }
    return true;
}
