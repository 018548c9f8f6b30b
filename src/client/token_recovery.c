/* Rebuilds a complete causal token after a connection broke before its token was fetched.
 *
 * A causal token records what a connection has read and written. A handle at the linearizable level
 * fetches no tokens until the program asks for one, so if a connection broke before that, nothing
 * records the requests that it carried. But the token of a linearizable read covers all earlier
 * writes to its shard. So this module reads one arbitrary key in each slot range, and those tokens
 * together cover the lost one. If that cannot be done, the program gets an error.
 */
#include "client/handle.h"

#include <stdio.h>

/* Limit on the keys tried to find one in each slot range. A range of a single slot takes about
 * 16,384 tries. */
#define TRIES_MAX 400000

static void on_read(struct quorate *db,
                    int result,
                    const struct quorate_reply *reply,
                    void *context)
{
    (void)reply;
    (void)context;
    db->cover_failed = db->cover_failed || result != QUORATE_OK;
    if (--db->cover_left == 0 && !db->cover_failed) {
        db->lost_token = false;
    }
}

/* Starts a linearizable read of `key`, which stands for its whole slot range. */
static void read_run(struct quorate *db, const char *key)
{
    const struct quorate_bytes words[] = {quorate_text("EXISTS"), quorate_text(key)};
    const struct caller caller = {.callback = on_read};
    struct quorate_options options = QUORATE_OPTIONS_INIT;
    options.level = QUORATE_LINEARIZABLE;
    const struct command_line line = {.words = words, .count = 2};
    if (request_begin(db, &line, &options, &caller) == QUORATE_OK) {
        db->cover_left++;
    } else {
        db->cover_failed = true;
    }
}

bool token_recovery_begin(struct quorate *db)
{
    if (db->cover_left > 0) {
        return true;
    }
    if (db->cover_failed || db->keyspace.is_leaderless || !db->keyspace.has_slots) {
        db->cover_failed = false;
        return false;
    }
    uint8_t seen[SLOT_COUNT / 8] = {0};
    size_t left = db->routes.run_count;
    for (int i = 0; i < TRIES_MAX && left > 0; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%d", i);
        const uint16_t run = db->routes.runs[routes_slot(bytes_of_text(key))];
        if ((seen[run / 8] & 1U << run % 8) == 0) {
            seen[run / 8] = (uint8_t)(seen[run / 8] | 1U << run % 8);
            left--;
            read_run(db, key);
        }
    }
    db->cover_failed = db->cover_failed || left > 0;
    return db->cover_left > 0;
}
