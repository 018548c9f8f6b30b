/* Keeps a process that cannot start its node yet alive for supervisors, while reporting that it is
 * not ready.
 *
 * It answers the probe socket, systemd's watchdog and /livez. Every other HTTP request gets 503
 * with the reason. TERM and INT end the wait.
 */
#ifndef Q_SERVER_STANDBY_H
#define Q_SERVER_STANDBY_H

#include "server/config/config.h"

struct loop;
struct standby;
struct standby_thread;

/* `message` is static, and says what is wrong. The caller owns the result. Never fails: if the HTTP
 * port cannot be opened, the reason is still in the log. */
struct standby *standby_new(const struct config *config, const char *message);
/* Serves for a second, with `detail` in its answers. False: a signal says to stop. */
bool standby_serve(struct standby *standby, const char *detail);
/* Likewise for `ms`. */
bool standby_serve_for(struct standby *standby, const char *detail, uint32_t ms);
/* The loop that serving runs, for more handles. Close them before standby_free. */
struct loop *standby_loop(const struct standby *standby);
void standby_free(struct standby *standby);

/* Runs a standby in a new thread while the calling thread loads the data. The standby opens its
 * ports only after a second, so that a quick start opens them only once. It handles neither signals
 * nor systemd. `config` is borrowed. The caller owns the result. */
struct standby_thread *standby_thread_new(const struct config *config);
/* The ports are free when this returns. */
void standby_thread_free(struct standby_thread *thread);

#endif
