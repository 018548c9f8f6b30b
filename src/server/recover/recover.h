/* `quorate recover` (disaster recovery): collects a survey (a summary of the replicas and logs) of
 * each surviving data directory, directly or from reports, and derives a plan from them.
 *
 * A report is the JSON that `recover plan -o json` prints. Its fields are for people. The program
 * reads only "survey", the encoding of node/control/disaster/recover.h in hexadecimal, and
 * recomputes everything else. "plan" is the hash of the resulting plan; `recover apply` must arrive
 * at the same hash.
 */
#ifndef Q_SERVER_RECOVER_RECOVER_H
#define Q_SERVER_RECOVER_RECOVER_H

#include "cli/connect/cluster_client.h"
#include "node/control/disaster/recover.h"

#include <stdbool.h>

#define RECOVER_PATH_MAX 512

/* Where a node's survey was taken. */
struct recover_place {
    node_id node;
    char directory[RECOVER_PATH_MAX];
};

struct recover_case {
    const struct cluster_client *client;              /* Borrowed; for error messages. */
    struct recover_survey surveys[CLUSTER_NODES_MAX]; /* Owned. */
    struct recover_place places[CLUSTER_NODES_MAX];
    size_t count;
    struct recover_plan plan; /* Owned, once recover_decide has made it. */
    const char *reshard;      /* Borrowed: "finish", "cancel", or NULL if nothing is chosen. */
    uint64_t named_plan;      /* Plan hash of the last report read; 0 = none. */
};

/* The caller owns the result. */
struct recover_case *recover_case_new(const struct cluster_client *client);
void recover_case_free(struct recover_case *all);

/* Each returns CLI_OK, or prints an error and returns its exit code. */
enum cli_exit recover_add_directory(struct recover_case *all, const char *path);
enum cli_exit recover_add_report(struct recover_case *all, const char *path);
enum cli_exit recover_decide(struct recover_case *all);

/* Locks the data directory at `path`, and applies the plan to it. */
enum cli_exit recover_apply_to(const struct recover_case *all, const char *path);

/* True if there is nothing to recover: every group still has its majority. */
bool recover_is_needless(const struct recover_case *all);

/* Defined in plan_text.c. */
void recover_print_json(const struct recover_case *all, FILE *out);
void recover_print_table(const struct recover_case *all, FILE *out);
void recover_print_plain(const struct recover_case *all, FILE *out);

#endif
