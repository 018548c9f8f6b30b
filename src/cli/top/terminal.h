/* Full-screen terminal output for `quorate top`, using only control sequences that all terminals
 * support.
 *
 * Signals are delivered as events, so that the terminal is restored however the program ends,
 * except by SIGKILL.
 */
#ifndef Q_CLI_TOP_TERMINAL_H
#define Q_CLI_TOP_TERMINAL_H

#include "base/bytes.h"

#include <termios.h>

struct top_terminal {
    struct termios before;
    int signals; /* signalfd; readable when a signal has arrived. */
};

enum top_event {
    TOP_NOTHING, /* Timeout, or the caller's `fd` is readable. */
    TOP_KEY,
    TOP_RESIZED,
    TOP_ENDS /* Ctrl-C, a signal, or the terminal was closed. */
};

/* Enters full-screen mode. Returns false if stdin or stdout is not a terminal. */
bool top_terminal_open(struct top_terminal *terminal);
void top_terminal_close(struct top_terminal *terminal);
void top_terminal_size(size_t *out_width, size_t *out_height);
/* Replaces the screen's contents with the lines of `text`. */
void top_terminal_show(struct bytes text);
/* Waits for a key, a signal, input on `fd` (-1 = none) or the time `until_ms`. */
enum top_event top_terminal_wait(const struct top_terminal *terminal,
                                 int fd,
                                 uint64_t until_ms,
                                 char *out_key);

#endif
