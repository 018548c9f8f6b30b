/* A terminal that is drawn on as a whole: by the few control sequences that all of them know.
 *
 * Signals come as events, so that whatever ends the program, short of SIGKILL, leaves the terminal
 * as it was found.
 */
#ifndef Q_CLI_TOP_TERMINAL_H
#define Q_CLI_TOP_TERMINAL_H

#include "base/bytes.h"

#include <termios.h>

struct top_terminal {
    struct termios before;
    int signals; /* A descriptor that can be read when one has come. */
};

enum top_event {
    TOP_NOTHING, /* The time is up, or the descriptor can be read. */
    TOP_KEY,
    TOP_RESIZED,
    TOP_ENDS /* Ctrl-C, a signal, or the terminal has gone. */
};

/* False when stdin or stdout is none. */
bool top_terminal_open(struct top_terminal *terminal);
void top_terminal_close(struct top_terminal *terminal);
void top_terminal_size(size_t *out_width, size_t *out_height);
/* Lines in the place of what was there. */
void top_terminal_show(struct bytes text);
/* Waits for the first thing to happen; `fd` may be -1. */
enum top_event top_terminal_wait(const struct top_terminal *terminal,
                                 int fd,
                                 uint64_t until_ms,
                                 char *out_key);

#endif
