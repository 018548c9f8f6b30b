#include "sim/check/models/publications.h"

#include "base/check.h"

static void report(struct publications *publications, int64_t message, const char *text)
{
    violation_report(publications->violation, "publications", "message %lld %s", (long long)message,
                     text);
}

uint32_t publications_add(struct publications *publications, struct published published)
{
    Q_CHECK(publications->count < PUBLICATIONS_MAX);
    publications->all[publications->count] = published;
    return publications->count++;
}

void publications_refused(struct publications *publications, uint32_t message)
{
    publications->all[message].is_refused = true;
    if (publications->all[message].delivered_us != 0) {
        report(publications, message, "was refused after it was delivered");
    }
}

void publications_subscribed(struct publications *publications, uint32_t subscriber)
{
    for (uint32_t i = 0; i < publications->count; i++) {
        publications->all[i].is_received[subscriber] = false;
    }
}

void publications_delivered(struct publications *publications,
                            uint32_t subscriber,
                            int64_t message,
                            uint64_t now_us)
{
    if (message < 0 || message >= publications->count || publications->all[message].is_refused) {
        report(publications, message, "was delivered, but refused or never sent");
        return;
    }
    struct published *own = &publications->all[message];
    for (int64_t i = message; i < publications->count; i++) {
        const struct published *other = &publications->all[i];
        if (other->is_received[subscriber] && other->publisher == own->publisher &&
            other->connection == own->connection) {
            report(publications, message,
                   i == message ? "was delivered twice"
                                : "was delivered after a later one of its connection");
        }
    }
    own->is_received[subscriber] = true;
    own->delivered_us = own->delivered_us == 0 ? now_us : own->delivered_us;
}

bool publications_have_reached(const struct publications *publications,
                               uint32_t subscriber,
                               uint32_t publisher,
                               uint32_t first)
{
    for (uint32_t i = first; i < publications->count; i++) {
        const struct published *published = &publications->all[i];
        if (published->publisher == publisher && published->is_received[subscriber]) {
            return true;
        }
    }
    return false;
}

void publications_log_read(struct publications *publications,
                           uint32_t log,
                           uint64_t began_us,
                           struct bytes found)
{
    bool is_in_log[PUBLICATIONS_MAX] = {false};
    for (size_t at = 0, number = 0; at <= found.size && found.size > 0; at++) {
        if (at < found.size && found.data[at] != ',') {
            number = number * 10 + (size_t)(found.data[at] - '0');
            continue;
        }
        if (number >= publications->count || publications->all[number].is_refused) {
            report(publications, (int64_t)number, "was committed, but refused or never sent");
            return;
        }
        is_in_log[number] = true;
        number = 0;
    }
    for (uint32_t i = 0; i < publications->count; i++) {
        const struct published *published = &publications->all[i];
        if (published->log == log && published->is_logged && !is_in_log[i] &&
            published->delivered_us != 0 && published->delivered_us < began_us) {
            report(publications, i, "was delivered before its transaction was committed");
        }
    }
}
