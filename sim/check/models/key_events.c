#include "sim/check/models/key_events.h"

enum {
    EVENT_SET = 1,
    EVENT_EXPIRE = 2,
    EVENT_APPEND = 4,
    EVENT_DEL = 8,
    EVENT_EXPIRED = 16,
    EVENTS_OF_REMOVAL = EVENT_DEL | EVENT_EXPIRED,
    EVENTS_OF_WRITE = EVENT_SET | EVENT_EXPIRE | EVENT_APPEND
};

/* Returns 0 for an event that no write causes. */
static uint8_t event_of(struct bytes name)
{
    static const struct {
        const char *name;
        uint8_t event;
    } EVENTS[] = {{"set", EVENT_SET},
                  {"expire", EVENT_EXPIRE},
                  {"append", EVENT_APPEND},
                  {"del", EVENT_DEL},
                  {"expired", EVENT_EXPIRED}};
    for (size_t i = 0; i < sizeof EVENTS / sizeof *EVENTS; i++) {
        if (bytes_equal(name, bytes_of_text(EVENTS[i].name))) {
            return EVENTS[i].event;
        }
    }
    return 0;
}

/* Returns a write up to `last` that lacks an event which the writes up to `last` have caused; 0 =
 * there is none. */
static uint32_t find_missing(const struct key_events *events, uint32_t subscriber, uint32_t last)
{
    const struct received_events *received = &events->received[subscriber];
    bool is_removed = false;
    for (uint32_t write = last; received->owed_from > 0 && write >= received->owed_from; write--) {
        if (events->outcomes[write] != KEY_WRITE_ACKNOWLEDGED) {
            continue;
        }
        const uint8_t has = received->of_write[write];
        if ((has & EVENTS_OF_WRITE) != EVENTS_OF_WRITE ||
            (is_removed && (has & EVENTS_OF_REMOVAL) == 0)) {
            return write;
        }
        is_removed = true; /* This write has deleted the key of the one before. */
    }
    return 0;
}

static void check_refused(const struct key_events *events, uint32_t write)
{
    for (uint32_t i = 0; i < KEY_EVENTS_SUBSCRIBERS; i++) {
        if (events->outcomes[write] == KEY_WRITE_REFUSED &&
            events->received[i].of_write[write] != 0) {
            violation_report(events->violation, "events",
                             "subscriber %u has an event of write %u, which was refused", i, write);
        }
    }
}

void key_events_answered(struct key_events *events, enum key_write_outcome outcome)
{
    events->outcomes[events->write_count] = outcome;
    if (outcome == KEY_WRITE_ACKNOWLEDGED) {
        events->last_acknowledged = events->write_count;
    }
    check_refused(events, events->write_count);
}

void key_events_subscribed(struct key_events *events, uint32_t subscriber)
{
    events->received[subscriber].owed_from = events->write_count + 1;
}

void key_events_delivered(struct key_events *events,
                          uint32_t subscriber,
                          uint32_t write,
                          struct bytes name,
                          bool is_ordered)
{
    struct received_events *received = &events->received[subscriber];
    const uint8_t event = event_of(name);
    const bool is_possible = event != 0 && write >= 1 && write <= events->write_count;
    /* A key is removed only once. */
    const uint8_t excluded = (event & EVENTS_OF_REMOVAL) != 0 ? EVENTS_OF_REMOVAL : event;
    if (!is_possible || (received->of_write[write] & excluded) != 0) {
        violation_report(events->violation, "events", "subscriber %u gets `%.*s` for write %u, %s",
                         subscriber, (int)name.size, (const char *)name.data, write,
                         is_possible ? "whose change it has heard of" : "which has no such event");
        return;
    }
    received->of_write[write] |= event;
    check_refused(events, write);
    const uint32_t missing = is_ordered ? find_missing(events, subscriber, write - 1) : 0;
    if (missing != 0) {
        violation_report(events->violation, "events",
                         "subscriber %u gets an event of write %u, but lacks one of write %u",
                         subscriber, write, missing);
    }
}

bool key_events_are_owed(const struct key_events *events, uint32_t subscriber)
{
    const uint32_t owed_from = events->received[subscriber].owed_from;
    return owed_from > 0 && events->last_acknowledged >= owed_from;
}

bool key_events_are_missing(const struct key_events *events, uint32_t subscriber)
{
    return find_missing(events, subscriber, events->write_count) != 0;
}
