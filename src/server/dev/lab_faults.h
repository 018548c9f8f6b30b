/* The faults that the lab (lab.h) injects, named by the paths of its routes, and their record.
 *
 * A fault lasts until it is undone, unless it was caused under the *lease*. An experiment of the
 * console takes the lease and keeps renewing it. When the lease is returned or expires, the lab
 * undoes that experiment's faults and keeps all others, so a browser that dies leaves none behind.
 */
#ifndef Q_SERVER_DEV_LAB_FAULTS_H
#define Q_SERVER_DEV_LAB_FAULTS_H

#include "base/bytes.h"
#include "server/dev/lab_board.h"
#include "server/dev/layout.h"

#include <jansson.h>

/* What the board tells the nodes; lab_board.h explains the fields. */
struct lab_conditions {
    uint64_t partition;
    uint64_t holds_until_ms;
    bool skips_pre_vote;
};

struct lab_faults {
    struct lab_board *board;   /* Borrowed. */
    struct dev_layout *layout; /* Borrowed. */
    json_t *record;            /* Owned: the latest actions, for replays. */
    struct lab_conditions present;
    struct lab_conditions unleased; /* As they would be without the actions under the lease. */
    uint64_t leased_stops;          /* Bit i: node i + 1 was paused or ended under the lease. */
    uint32_t lease;                 /* The number of the latest lease. */
    uint64_t lease_until_ms;        /* 0 = nobody holds the lease. */
};

enum lab_result { LAB_DONE, LAB_UNKNOWN_PATH, LAB_NOT_RECORDING, LAB_LEASE_TAKEN, LAB_NEEDS_LEASE };

void lab_faults_init(struct lab_faults *faults, struct lab_board *board, struct dev_layout *layout);
/* Resumes paused nodes and heals the partition. A zeroed struct is fine. */
void lab_faults_deinit(struct lab_faults *faults);
/* Carries out the action of a POST. `is_leased`: lab_faults_renew has accepted the request. */
enum lab_result lab_faults_apply(struct lab_faults *faults, struct bytes path, bool is_leased);
/* Extends the lease with this number. Returns false if it has ended. */
bool lab_faults_renew(struct lab_faults *faults, uint32_t lease);
/* Ends the lease if it has not been renewed in time. Call it regularly. */
void lab_faults_expire(struct lab_faults *faults);
/* Adds the links, timers, pre-vote, lease and record to an answer of the lab. */
void lab_faults_describe(const struct lab_faults *faults, json_t *state);
/* Returns "running", "paused", "killed", "restarting" or "exited". */
const char *lab_faults_state_of(const struct dev_child *child);

#endif
