#include "compat/ring/cli/ring_shell.h"

#include "base/err.h"
#include "cli/text/terminal.h"
#include "cli/text/text_file.h"

#define WORDS_MAX 5 /* One more than any command has. */

/* Error messages for invalid input lines. */
static const char bad_request[] = "Bad request format";
static const char bad_key[] = "Keys are out of range [0, 255]";
static const char bad_level[] = "ConstLevel should be either \"ONE\" or \"QUORUM\"";

static size_t split_words(struct bytes line, struct bytes *words)
{
    size_t count = 0;
    size_t at = 0;
    while (at < line.size && count < WORDS_MAX) {
        while (at < line.size && line.data[at] <= ' ') {
            at++;
        }
        const size_t begin = at;
        while (at < line.size && line.data[at] > ' ') {
            at++;
        }
        if (at > begin) {
            words[count++] = bytes_of(line.data + begin, at - begin);
        }
    }
    return count;
}

/* Parses a command into `call`. Returns NULL, or an error message. */
static const char *read_command(const struct bytes *words, size_t count, struct thrift_call *call)
{
    const bool is_put = count == 4 && bytes_equal_word(words[0], "PUT");
    const bool is_get = count == 3 && bytes_equal_word(words[0], "GET");
    int64_t key = 0;
    if ((!is_put && !is_get) || !bytes_to_int64(words[1], &key)) {
        return bad_request;
    }
    if (key < 0 || key >= RING_CLIENT_KEYS) {
        return bad_key;
    }
    const struct bytes level = words[count - 1];
    const bool is_one = bytes_equal_word(level, "ONE");
    if (!is_one && !bytes_equal_word(level, "QUORUM")) {
        return bad_level;
    }
    *call = (struct thrift_call){.method = is_put ? THRIFT_CLIENT_PUT : THRIFT_CLIENT_GET,
                                 .level = bytes_of_text(is_one ? "ONE" : "QUORUM"),
                                 .kv = {.key = (int32_t)key, .has_key = true}};
    if (is_put) {
        call->kv.value = words[2];
        call->kv.has_value = true;
    }
    return NULL;
}

static void print_reply(const struct thrift_reply *reply, FILE *out)
{
    struct buf text = {0};
    if (reply->kind == THRIFT_RESPONSE) {
        buf_append_text(&text, "ServerResponse(status=");
        ring_print_text(&text, reply->text);
        buf_append_text(&text, ", kv=");
        if (reply->has_kv) {
            ring_print_kv(&text, &reply->kv);
        } else {
            buf_append_text(&text, "None");
        }
        buf_append_text(&text, ")");
    } else {
        buf_append(&text, reply->text);
    }
    terminal_write(out, buf_bytes(&text), TERMINAL_MESSAGE);
    (void)fputc('\n', out);
    buf_deinit(&text);
}

struct console {
    const char *const *addresses;
    size_t address_count;
    size_t current;
    struct ring_client client;
};

/* Finds a server that answers, beginning with the current one. It asks with `hello`, because a put
 * that got no answer may have taken effect, and must not be repeated elsewhere. */
static void choose_server(struct console *console)
{
    const struct thrift_call hello = {.method = THRIFT_HELLO};
    struct thrift_reply reply;
    char error[400];
    for (size_t i = 0; i < console->address_count && console->address_count > 1; i++) {
        if (ring_client_call(&console->client, &hello, &reply, error, sizeof error) == Q_OK) {
            return;
        }
        console->current = (console->current + 1) % console->address_count;
        console->client.address = console->addresses[console->current];
    }
}

static void run_line(struct console *console, const struct bytes *words, size_t count, FILE *out)
{
    struct thrift_call call;
    struct thrift_reply reply;
    char error[400];
    const char *problem = read_command(words, count, &call);
    if (problem != NULL) {
        (void)fprintf(out, "%s\n", problem);
        return;
    }
    choose_server(console);
    if (ring_client_call(&console->client, &call, &reply, error, sizeof error) == Q_OK) {
        print_reply(&reply, out);
    } else {
        (void)fprintf(out, "%s\n", error);
    }
}

enum cli_exit ring_shell(const char *const *addresses,
                         size_t address_count,
                         int timeout_ms,
                         bool prompts,
                         FILE *in,
                         FILE *out)
{
    struct console console = {.addresses = addresses,
                              .address_count = address_count,
                              .client = {.address = addresses[0], .timeout_ms = timeout_ms}};
    struct text_reader reader = {.file = in};
    struct buf line = {0};
    bool goes_on = true;
    while (goes_on) {
        (void)fputs(prompts ? "> " : "", out);
        (void)fflush(out);
        const bool is_read = text_reader_line(&reader, SIZE_MAX, &line);
        struct bytes words[WORDS_MAX];
        const size_t count = is_read ? split_words(buf_bytes(&line), words) : 0;
        goes_on = is_read && !(count == 1 && bytes_equal_word(words[0], "EXIT"));
        if (goes_on && count > 0) {
            run_line(&console, words, count, out);
        }
    }
    buf_deinit(&line);
    if (reader.problem != NULL) {
        (void)fprintf(out, "%s\n", reader.problem);
    }
    ring_client_close(&console.client);
    return ferror(out) != 0 || reader.problem != NULL ? CLI_ERROR : CLI_OK;
}
