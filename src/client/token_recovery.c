/* A token for everything, after a connection has taken its own to the grave.
 *
 * Handles that are linearizable do not ask for tokens until somebody wants one. When a connection
 * has broken before, nobody can tell what was done over it. But whoever reads the newest of a shard
 * has seen all that was ever written there: one read in each shard, of any key, and the tokens of
 * these reads say enough. Where that cannot be done the user is told. */
#include "client/handle.h"

#include <stdio.h>

/* Runs of slots are found by trying keys: a run of a single slot takes some 16,384 tries. */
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

/* Any key of the run will do. */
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
