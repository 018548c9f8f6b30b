/* Lines at a terminal: libedit, by the interface it shares with readline, which has one state for
 * the whole process. */
#include "base/os/heap.h"
#include "cli/shell.h"

#include <editline/readline.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define HISTORY_LINES 1000

static const char *const *completed; /* Borrowed; the last one is NULL. */
static char history_path[4096];

/* The next name that begins so; libedit asks until there is none, and frees each: its heap is ours.
 */
static char *next_name(const char *text, int state)
{
    static size_t at;
    at = state == 0 ? 0 : at;
    while (completed != NULL && completed[at] != NULL) {
        const char *name = completed[at++];
        if (strncasecmp(name, text, strlen(text)) == 0) {
            const size_t size = strlen(name) + 1;
            return memcpy(heap_alloc_raw(size), name, size);
        }
    }
    return NULL;
}

void shell_line_begin(const char *const *names)
{
    const char *home = getenv("HOME");
    completed = names;
    (void)setlocale(LC_CTYPE, ""); /* Else libedit drops all that is not ASCII. */
    (void)rl_initialize();
    rl_completion_entry_function = next_name;
    stifle_history(HISTORY_LINES);
    if (home != NULL) {
        (void)snprintf(history_path, sizeof history_path, "%s/.quorate_history", home);
        (void)read_history(history_path); /* There may be none yet. */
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
    if (history_path[0] != '\0') {
        const mode_t before = umask(077); /* Values are nobody else's business. */
        (void)write_history(history_path);
        (void)umask(before);
    }
}
