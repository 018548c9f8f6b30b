/* Command lines run on a bench, without a node or a connection: parse, execute, print. */
#ifndef Q_TESTS_UNIT_DB_LINE_H
#define Q_TESTS_UNIT_DB_LINE_H

#include "db/parse.h"
#include "front/resp/print.h"
#include "unit/db/bench.h"

#define LINE_WORDS_MAX 32

struct line {
    struct bytes words[LINE_WORDS_MAX];
    struct request request;
    reply_adapter_fn adapt;
};

/* Words are separated by one space, and borrowed. False: the error is in bench->reply. */
static inline bool line_parse(struct bench *bench, const char *text, struct line *out_line)
{
    *out_line = (struct line){0};
    size_t count = 0;
    while (*text != '\0') {
        const size_t size = strcspn(text, " ");
        REQUIRE(count < LINE_WORDS_MAX);
        out_line->words[count++] = bytes_of(text, size);
        text += size + (text[size] == ' ' ? 1 : 0);
    }
    buf_clear(&bench->reply);
    static const struct cluster_keyspace keyspace = {.shard_count = 1};
    struct parse parse = {.command = commands_find_line(out_line->words, count),
                          .args = out_line->words,
                          .arg_count = count,
                          .seed = 2 * bench->ms,
                          .request = &out_line->request,
                          .error = &bench->reply,
                          .keyspace = &keyspace,
                          .cluster_version = bench->cluster_version,
                          .bitmap_size_max = bench->bitmap_size_max,
                          .may_read_any_key = true};
    const bool is_good = command_parse(&parse);
    out_line->adapt = parse.adapt;
    return is_good;
}

/* Leaves the reply in bench->reply, and returns its adapter. bench->ms is also the random seed. */
static inline reply_adapter_fn line_run(struct bench *bench, const char *text)
{
    struct line line = {0};
    if (line_parse(bench, text, &line)) {
        (void)(op_writes(line.request.op) ? write_one : read_one)(bench, line.request);
    }
    return line.adapt;
}

/* Whether bench->reply prints as `wanted`, in which a space stands for each line end. */
static inline bool reply_prints(struct bench *bench,
                                int protocol,
                                reply_adapter_fn adapt,
                                const char *wanted)
{
    struct buf printed = {0};
    struct buf flat = {0};
    resp_print_reply(&printed, protocol, adapt, buf_bytes(&bench->reply));
    const struct bytes all = buf_bytes(&printed);
    for (size_t i = 0; i + 2 < all.size; i++) {
        const uint8_t c = all.data[i];
        if (c != '\r') {
            buf_append_uint(&flat, c == '\n' ? ' ' : c, 1);
        }
    }
    const bool is_same = bytes_equal(buf_bytes(&flat), bytes_of_text(wanted));
    if (!is_same) {
        print_message("printed: %.*s\n", (int)buf_size(&flat), (const char *)buf_bytes(&flat).data);
    }
    buf_deinit(&printed);
    buf_deinit(&flat);
    return is_same;
}

static inline bool line_says(struct bench *bench,
                             int protocol,
                             const char *text,
                             const char *wanted)
{
    return reply_prints(bench, protocol, line_run(bench, text), wanted);
}

/* Refused with that ERR before it becomes a request. */
static inline bool line_is_refused(struct bench *bench, const char *text, const char *error)
{
    struct line line;
    return !line_parse(bench, text, &line) && reply_prints(bench, RESP2, NULL, error);
}

#endif
