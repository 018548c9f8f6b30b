/* A process that cannot start its node yet: alive for supervisors, and ready for nobody.
 *
 * It answers the probe socket, systemd's watchdog and /livez. Every other HTTP request gets 503
 * with the reason. TERM and INT end the wait.
 */
#ifndef Q_SERVER_STANDBY_H
#define Q_SERVER_STANDBY_H

#include "server/config/config.h"

struct standby;
struct standby_thread;

/* `message` is static, and says what is wrong. The caller owns the result. Cannot fail: without its
 * port the log still says everything. */
struct standby *standby_new(const struct config *config, const char *message);
/* Serves for a second, with `detail` in its answers. False: a signal says to stop. */
bool standby_serve(struct standby *standby, const char *detail);
void standby_free(struct standby *standby);

/* Answers like a standby, from a thread, while this one loads the data. It begins after a second,
 * so a quick start opens its ports only once. It leaves signals and systemd alone. `config` is
 * borrowed. The caller owns the result. */
struct standby_thread *standby_thread_new(const struct config *config);
/* The ports are free when this returns. */
void standby_thread_free(struct standby_thread *thread);

#endif
