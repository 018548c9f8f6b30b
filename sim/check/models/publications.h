/* The checker `publications`: numbered messages, and the subscribers that get them.
 *
 *   - A subscriber's connection gets a message at most once, and those of one publisher's
 *     connection in the order sent.
 *   - A message that was refused or discarded is never delivered.
 *   - A transaction or script adds its message to one of the logs, which are sets. A read of it
 *     that begins after a delivery finds the message: so it was committed by then.
 */
#ifndef Q_SIM_CHECK_MODELS_PUBLICATIONS_H
#define Q_SIM_CHECK_MODELS_PUBLICATIONS_H

#include "base/bytes.h"
#include "sim/check/violation.h"

#define PUBLICATIONS_MAX 2048
#define PUBLICATION_LOGS 2
#define SUBSCRIBERS      2

struct published {
    uint64_t connection;   /* Of its publisher. */
    uint64_t delivered_us; /* For the first time; 0 = never. */
    uint32_t publisher;
    uint32_t log;
    bool is_logged;
    bool is_refused;
    bool is_received[SUBSCRIBERS]; /* On their present connections. */
};

struct publications {
    struct violation *violation;
    struct published all[PUBLICATIONS_MAX];
    uint32_t count;
};

/* Returns its number. There must be room. */
uint32_t publications_add(struct publications *publications, struct published published);
void publications_refused(struct publications *publications, uint32_t message);
/* The subscriber has a new connection. */
void publications_subscribed(struct publications *publications, uint32_t subscriber);
void publications_delivered(struct publications *publications,
                            uint32_t subscriber,
                            int64_t message,
                            uint64_t now_us);
/* Whether the subscriber has got a message of that publisher, numbered `first` or higher. */
bool publications_have_reached(const struct publications *publications,
                               uint32_t subscriber,
                               uint32_t publisher,
                               uint32_t first);
/* A read of that log began at `began_us`, and found these numbers, joined by ','. */
void publications_log_read(struct publications *publications,
                           uint32_t log,
                           uint64_t began_us,
                           struct bytes found);

#endif
