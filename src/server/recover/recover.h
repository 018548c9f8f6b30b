/* `quorate recover`: what data directories and reports hold, as one case that can be decided.
 *
 * A report is the JSON that `recover plan -o json` prints. People read its fields; the program
 * reads only "survey", the bytes of node/control/disaster/recover.h in hexadecimal, and makes
 * everything else anew from them. "plan" is the hash of what came out: whoever applies it must come
 * to the same.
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
    const struct cluster_client *client;              /* Borrowed: where complaints go. */
    struct recover_survey surveys[CLUSTER_NODES_MAX]; /* Owned. */
    struct recover_place places[CLUSTER_NODES_MAX];
    size_t count;
    struct recover_plan plan; /* Owned, once recover_decide has made it. */
    uint64_t named_plan;      /* Of the last report read; 0 = none. */
};

/* The caller owns it. */
struct recover_case *recover_case_new(const struct cluster_client *client);
void recover_case_free(struct recover_case *all);

/* Each returns CLI_OK, or says what is wrong. */
enum cli_exit recover_add_directory(struct recover_case *all, const char *path);
enum cli_exit recover_add_report(struct recover_case *all, const char *path);
enum cli_exit recover_decide(struct recover_case *all);

/* A data directory that this process holds, for writing. */
enum cli_exit recover_apply_to(const struct recover_case *all, const char *path);

/* True when no group needs what `apply` does. */
bool recover_is_needless(const struct recover_case *all);

/* plan_text.c */
void recover_print_json(const struct recover_case *all, FILE *out);
void recover_print_table(const struct recover_case *all, FILE *out);
void recover_print_plain(const struct recover_case *all, FILE *out);

#endif
