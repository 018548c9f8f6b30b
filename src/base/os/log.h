/* Logging on stderr: one event a line, `time level event key=value...` (logfmt) or JSON.
 *
 * Only node, net, server and front/acl log. Event names are stable: they are documented in
 * docs/reference/logs.
 */
#ifndef Q_BASE_OS_LOG_H
#define Q_BASE_OS_LOG_H

#include <stdbool.h>

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR, LOG_OFF };

/* Process-wide; defaults: LOG_INFO, logfmt. The simulator switches it off. */
void log_configure(enum log_level lowest, bool json);

/* Prefixes the calling thread's events with cell=NUMBER, which identifies one of the nodes of a
 * process with --cells. 0 = no prefix. */
void log_set_cell(unsigned number);

/* `format` gives the key=value part; quote values that may hold spaces: reason="%s". Quotes
 * and backslashes that arguments bring into such a value are escaped. */
void log_event(enum log_level level, const char *event, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
