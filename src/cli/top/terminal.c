#include "cli/top/terminal.h"

#include "base/os/buf.h"
#include "base/os/clock.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define WIDTH_DEFAULT  80
#define HEIGHT_DEFAULT 24
#define CTRL_C         3

/* Switch to the alternate screen and hide the cursor; SCREEN_END undoes both. */
#define SCREEN_BEGIN "\x1b[?1049h\x1b[?25l\x1b[2J"
#define SCREEN_END   "\x1b[?25h\x1b[?1049l"
#define HOME         "\x1b[H"
#define LINE_REST    "\x1b[K"
#define SCREEN_REST  "\x1b[J"

static void put(const char *text, size_t size)
{
    size_t done = 0;
    while (done < size) {
        const ssize_t count = write(STDOUT_FILENO, text + done, size - done);
        if (count < 0 && errno != EINTR) {
            return; /* The terminal is gone; the next wait reports that. */
        }
        done += count > 0 ? (size_t)count : 0;
    }
}

bool top_terminal_open(struct top_terminal *terminal)
{
    sigset_t signals;
    if (isatty(STDIN_FILENO) == 0 || isatty(STDOUT_FILENO) == 0 ||
        tcgetattr(STDIN_FILENO, &terminal->before) != 0) {
        return false;
    }
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGINT);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGHUP);
    (void)sigaddset(&signals, SIGQUIT);
    (void)sigaddset(&signals, SIGWINCH);
    terminal->signals = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (terminal->signals < 0 || sigprocmask(SIG_BLOCK, &signals, NULL) != 0) {
        return false;
    }
    struct termios raw = terminal->before;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO | ISIG);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    put(SCREEN_BEGIN, sizeof SCREEN_BEGIN - 1);
    return true;
}

void top_terminal_close(struct top_terminal *terminal)
{
    put(SCREEN_END, sizeof SCREEN_END - 1);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &terminal->before);
    (void)close(terminal->signals);
}

void top_terminal_size(size_t *out_width, size_t *out_height)
{
    struct winsize size = {0};
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    *out_width = size.ws_col > 0 ? size.ws_col : WIDTH_DEFAULT;
    *out_height = size.ws_row > 0 ? size.ws_row : HEIGHT_DEFAULT;
}

void top_terminal_show(struct bytes text)
{
    struct buf out = {0};
    size_t at = 0;
    buf_append_text(&out, HOME);
    while (at < text.size) {
        const uint8_t *line = text.data + at;
        const uint8_t *end = memchr(line, '\n', text.size - at);
        const size_t size = end != NULL ? (size_t)(end - line) : text.size - at;
        buf_append(&out, bytes_of(line, size));
        at += size + 1;
        /* A newline after the last line would scroll the screen. */
        buf_append_text(&out, at < text.size ? LINE_REST "\r\n" : LINE_REST SCREEN_REST);
    }
    put((const char *)buf_bytes(&out).data, buf_size(&out));
    buf_deinit(&out);
}

/* Reads a pending signal, if any, and returns its event. */
static enum top_event take_signal(const struct top_terminal *terminal)
{
    struct signalfd_siginfo signal;
    if (read(terminal->signals, &signal, sizeof signal) != (ssize_t)sizeof signal) {
        return TOP_NOTHING;
    }
    return signal.ssi_signo == SIGWINCH ? TOP_RESIZED : TOP_ENDS;
}

enum top_event top_terminal_wait(const struct top_terminal *terminal,
                                 int fd,
                                 uint64_t until_ms,
                                 char *out_key)
{
    struct pollfd watched[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                               {.fd = terminal->signals, .events = POLLIN},
                               {.fd = fd, .events = POLLIN}};
    const uint64_t now_ms = clock_monotonic_ms();
    if (poll(watched, 3, until_ms > now_ms ? (int)(until_ms - now_ms) : 0) <= 0) {
        return TOP_NOTHING;
    }
    if (watched[1].revents != 0) {
        return take_signal(terminal);
    }
    if (watched[0].revents != 0) {
        const ssize_t count = read(STDIN_FILENO, out_key, 1);
        return count != 1 || *out_key == CTRL_C ? TOP_ENDS : TOP_KEY;
    }
    return TOP_NOTHING;
}
