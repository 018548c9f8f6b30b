/* Line editing, history and completion for `quorate shell` at a terminal. Uses libedit through its
 * readline interface, whose state is process-wide. */
#include "base/os/heap.h"
#include "cli/shell/shell.h"

#include <editline/readline.h>
#include <locale.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define HISTORY_LINES 1000

static shell_choices_fn find_choices;
static void *choices_context;
static struct buf choices_left; /* Owned: the completions not returned yet. */
static char history_path[4096];

/* Returns the word before the one at the cursor, of which `typed_size` bytes have been typed. */
static struct bytes word_before(size_t typed_size)
{
    size_t end = (size_t)rl_point > typed_size ? (size_t)rl_point - typed_size : 0;
    while (end > 0 && rl_line_buffer[end - 1] == ' ') {
        end--;
    }
    size_t begin = end;
    while (begin > 0 && rl_line_buffer[begin - 1] != ' ') {
        begin--;
    }
    return bytes_of(rl_line_buffer + begin, end - begin);
}

/* Returns the next completion that begins with `text`. libedit calls this until it returns NULL,
 * and frees each result, which works because it shares this program's allocator. */
static char *next_name(const char *text, int state)
{
    if (state == 0) {
        buf_clear(&choices_left);
        find_choices(choices_context, word_before(strlen(text)), &choices_left);
    }
    char *found = NULL;
    while (found == NULL && buf_size(&choices_left) > 0) {
        const char *name = (const char *)buf_bytes(&choices_left).data;
        const size_t size = strlen(name) + 1;
        if (strncasecmp(name, text, strlen(text)) == 0) {
            found = memcpy(heap_alloc_raw(size), name, size);
        }
        buf_trim(&choices_left, size);
    }
    return found;
}

/* Runs before each prompt. libedit leaves the terminal in canonical mode between lines, where the
 * kernel queues Ctrl-D as a NUL byte; libedit would insert that byte, which hides the rest of the
 * line. So enter raw mode before the prompt appears, and treat NUL as Ctrl-D if input was typed
 * ahead. libedit resets this binding for every line. */
static int prepare_input(void)
{
    rl_prep_terminal(1);
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    const bool has_typed_ahead = poll(&input, 1, 0) > 0;
    return rl_parse_and_bind(has_typed_ahead ? "bind ^@ em-delete-or-list" : "bind ^@ ed-ignore");
}

void shell_line_begin(shell_choices_fn choices, void *context)
{
    const char *home = getenv("HOME");
    find_choices = choices;
    choices_context = context;
    (void)setlocale(LC_CTYPE, ""); /* Otherwise libedit drops non-ASCII input. */
    (void)rl_initialize();
    rl_completion_entry_function = next_name;
    rl_pre_input_hook = prepare_input;
    stifle_history(HISTORY_LINES);
    if (home != NULL) {
        (void)snprintf(history_path, sizeof history_path, "%s/.quorate_history", home);
        (void)read_history(history_path); /* The file may not exist yet. */
    }
}

char *shell_line_read(const char *prompt)
{
    return readline(prompt);
}

void shell_line_remember(struct bytes lines)
{
    struct buf text = {0};
    buf_append(&text, lines);
    buf_append(&text, bytes_of("", 1));
    char *rest = (char *)text.data;
    while (rest != NULL) {
        const char *line = strsep(&rest, "\n");
        if (line[0] != '\0') {
            (void)add_history(line);
        }
    }
    buf_deinit(&text);
}

void shell_line_end(void)
{
    buf_deinit(&choices_left);
    if (history_path[0] != '\0') {
        const mode_t before = umask(077); /* The history may contain private data. */
        (void)write_history(history_path);
        (void)umask(before);
    }
}
