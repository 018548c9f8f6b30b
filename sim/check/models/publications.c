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
    memcpy(published.owed_to, publications->connections, sizeof published.owed_to);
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

void publications_confirmed(struct publications *publications, uint32_t message)
{
    publications->all[message].confirmed_at = publications->count;
}

void publications_subscribed(struct publications *publications, uint32_t subscriber)
{
    publications->connections[subscriber]++;
}

void publications_overtaken(struct publications *publications)
{
    if (publications->overtaken_at == 0) {
        publications->overtaken_at = publications->count;
    }
}

static void check_disconnection(struct publications *publications)
{
    uint32_t settled = 0;
    while (settled < publications->overtaken_at && (publications->all[settled].confirmed_at != 0 ||
                                                    publications->all[settled].is_refused)) {
        settled++;
    }
    if (settled > 0 && settled == publications->overtaken_at) {
        report(publications, settled - 1,
               "or an earlier one was overtaken, though all were acknowledged");
    }
}

static bool is_received(const struct publications *publications,
                        const struct published *published,
                        uint32_t subscriber)
{
    const struct receipt receipt = published->receipts[subscriber];
    return receipt.number != 0 && receipt.connection == publications->connections[subscriber];
}

bool publications_lacks(const struct publications *publications,
                        uint32_t subscriber,
                        uint32_t message)
{
    const struct published *published = &publications->all[message];
    return published->is_guaranteed &&
           published->owed_to[subscriber] == publications->connections[subscriber] &&
           !is_received(publications, published, subscriber);
}

bool publications_is_held(const struct publications *publications, uint32_t message)
{
    bool is_held = false;
    for (uint32_t subscriber = 0; subscriber < SUBSCRIBERS; subscriber++) {
        is_held |= is_received(publications, &publications->all[message], subscriber);
    }
    return is_held;
}

/* The plain messages of one process take one path, so a later one shows that an earlier is lost. */
static void check_gap(struct publications *publications, uint32_t subscriber, uint32_t later)
{
    const struct published *own = &publications->all[later];
    for (uint32_t i = 0; own->logs == 0 && i < later; i++) {
        const struct published *earlier = &publications->all[i];
        if (earlier->is_acknowledged && earlier->publisher == own->publisher &&
            earlier->connection == own->connection &&
            publications_lacks(publications, subscriber, i)) {
            report(publications, i,
                   "was acknowledged, but a subscriber got a later one without it");
        }
    }
}

/* A subscriber has got `later` before `message`. */
static void check_overtaking(struct publications *publications, int64_t message, int64_t later)
{
    const struct published *own = &publications->all[message];
    const struct published *other = &publications->all[later];
    if (other->publisher == own->publisher && other->connection == own->connection) {
        report(publications, message, "was delivered after a later one of its connection");
    } else if (own->confirmed_at != 0 && later >= own->confirmed_at) {
        report(publications, message, "was delivered after one that was sent after its reply");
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
    if (is_received(publications, own, subscriber)) {
        report(publications, message, "was delivered twice");
    }
    for (int64_t i = message + 1; i < publications->count; i++) {
        if (is_received(publications, &publications->all[i], subscriber)) {
            check_overtaking(publications, message, i);
        }
    }
    check_gap(publications, subscriber, (uint32_t)message);
    own->receipts[subscriber] =
        (struct receipt){publications->connections[subscriber], ++publications->delivery_count};
    own->delivered_us = own->delivered_us == 0 ? now_us : own->delivered_us;
}

bool publications_have_reached(const struct publications *publications,
                               uint32_t subscriber,
                               uint32_t publisher,
                               uint32_t first)
{
    for (uint32_t i = first; i < publications->count; i++) {
        const struct published *published = &publications->all[i];
        if (published->publisher == publisher && is_received(publications, published, subscriber)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the subscriber's present connection lacks nothing. */
static bool check_commit_order(struct publications *publications,
                               uint32_t subscriber,
                               const uint32_t *log,
                               size_t count)
{
    bool is_complete = true;
    for (size_t i = 0; i < count; i++) {
        const struct published *own = &publications->all[log[i]];
        const struct receipt receipt = own->receipts[subscriber];
        const uint32_t owed_to = own->owed_to[subscriber];
        const bool is_missing = receipt.connection < owed_to;
        is_complete &= !is_missing || owed_to != publications->connections[subscriber];
        for (size_t j = i + 1; j < count; j++) {
            const struct receipt later = publications->all[log[j]].receipts[subscriber];
            if (is_missing && later.connection == owed_to) {
                report(publications, log[i],
                       "was committed, but a subscriber got a later one without it");
            } else if (later.connection == receipt.connection && later.number < receipt.number) {
                report(publications, log[i], "was delivered after one that was committed later");
            }
        }
    }
    return is_complete;
}

bool publications_log_read(struct publications *publications,
                           uint32_t log,
                           uint64_t began_us,
                           struct bytes found)
{
    check_disconnection(publications);
    bool is_in_log[PUBLICATIONS_MAX] = {false};
    uint32_t order[PUBLICATIONS_MAX];
    size_t count = 0;
    for (size_t at = 0, number = 0; at <= found.size && found.size > 0; at++) {
        if (at < found.size && found.data[at] != ',') {
            number = number * 10 + (size_t)(found.data[at] - '0');
            continue;
        }
        if (number >= publications->count || publications->all[number].is_refused) {
            report(publications, (int64_t)number, "was committed, but refused or never sent");
            return false;
        }
        if (is_in_log[number]) {
            report(publications, (int64_t)number, "was committed twice");
            return false;
        }
        order[count++] = (uint32_t)number;
        is_in_log[number] = true;
        number = 0;
    }
    for (uint32_t i = 0; i < publications->count; i++) {
        const struct published *published = &publications->all[i];
        if ((published->logs >> log & 1) != 0 && !is_in_log[i] && published->delivered_us != 0 &&
            published->delivered_us < began_us) {
            report(publications, i, "was delivered before its transaction was committed");
        }
    }
    bool is_complete = true;
    for (uint32_t subscriber = 0; subscriber < SUBSCRIBERS; subscriber++) {
        is_complete &= check_commit_order(publications, subscriber, order, count);
    }
    return is_complete;
}
