/* Sends systemd notifications (the sd_notify protocol) without its library, one datagram per
 * message. This is best effort: nothing happens if NOTIFY_SOCKET is unset or the send fails. */
#ifndef Q_SERVER_NOTIFY_H
#define Q_SERVER_NOTIFY_H

#include <stdint.h>

/* `text` as sd_notify takes it: "READY=1", "STATUS=...", "WATCHDOG=1", "STOPPING=1". */
void notify_send(const char *text);

/* Returns the interval for WATCHDOG=1 (half of systemd's timeout), or 0 if this process has no
 * watchdog. */
uint64_t notify_watchdog_ms(void);

#endif
