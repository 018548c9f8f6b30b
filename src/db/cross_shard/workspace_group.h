/* Runs a transaction group across shards: several requests (*members*) run in order in one
 * workspace, and commit together (docs/decisions/0110).
 *
 * Each member sees the writes of those before it, and has its own reply. A member that would fail
 * or delay the others is left out. The result of a complete run contains no effect of a member that
 * was left out.
 */
#ifndef Q_DB_CROSS_SHARD_WORKSPACE_GROUP_H
#define Q_DB_CROSS_SHARD_WORKSPACE_GROUP_H

#include "db/cross_shard/workspace.h"

enum member_state {
    MEMBER_INCLUDED,
    MEMBER_DEFERRED, /* Left out; a later group may take it. */
    MEMBER_EXPELLED  /* Left out; it must run by itself. */
};

struct workspace_member {
    /* Inputs. */
    struct bytes request; /* Encoded; borrowed. */
    bool follows;         /* Leave this member out if the member before it is left out. */
    bool halts;           /* If this member is refused, also leave out those that follow it. */
    bool shows_version;   /* Its client may see the version of its write. */
    bool is_withdrawn;    /* May be set at any time: later runs leave the member out. */

    /* Outputs. */
    enum member_state state;
    struct buf reply;
    hlc_time version; /* The version that a write gives its first key. */
    group_id shard;   /* The shard of the member's first key. */

    /* Private: the member's range in the group's `ids`. */
    uint32_t first_id;
    uint32_t id_count;
};

struct workspace_group {
    struct workspace_member *members; /* Input; owned. */
    size_t member_count;
    bool sends_commands; /* Input: see shard_commands.h. */
    bool must_rerun;     /* Output: the last run has expelled a member, so its result is void. */

    /* Private. */
    bool needs_checks; /* A member has a request id, or watches an absent key. */
    uint32_t run_count;
    const struct workspace_member *running;
    struct buf ids;     /* struct member_id. */
    struct buf streams; /* struct new_entries of the run, by the number of the key. */
};

/* A shard and hash slot in which a member's request id may be remembered. */
struct member_id;

void workspace_group_deinit(struct workspace_group *group);
/* Whether a well-formed request may be a member. `spare` has room for REQUEST_ARGS_MAX
 * arguments. */
bool request_may_join_group(const struct request *request, struct bytes *spare);
/* Whether neither the reply nor the row of its request id shows the request's version. */
bool request_hides_version(const struct request *request, struct bytes *spare, size_t spare_count);

/* Builds the next LOOK_UP_IDS for the shard; start with *at = 0. The request borrows from `arg` and
 * `room`. Returns the first id that it asks for; NULL = there are no more. */
struct member_id *workspace_ask_ids(const struct workspace *workspace,
                                    const struct workspace_shard *shard,
                                    size_t *at,
                                    struct request *out_request,
                                    struct bytes *arg,
                                    struct buf *room);
struct workspace_shard *member_id_shard(const struct member_id *id);
/* Loads the ANSWER_OK to a request of workspace_ask_ids, which returned `first`. Returns false if
 * it is malformed. */
bool workspace_load_ids(struct member_id *first, struct bytes answer);

/* ---- for the other files of a workspace that has a group ---- */

/* Makes the next included member the workspace's `request`; start with *at = 0. Returns false when
 * there are no more. Without a group it returns true once. */
bool workspace_next_request(struct workspace *workspace, size_t *at);
/* Call this once the members' keys have been added. */
void workspace_group_begin(struct workspace *workspace);
/* Runs the members. Q_OK, or the error of the first one that failed. */
int workspace_group_execute(struct workspace *workspace, struct evaluation *evaluation);

/* Call this after each member, passing what notify_begin returned before that member ran. Returns
 * true if the member has removed a stream entry that an earlier member added. */
bool member_hides_entries(struct workspace *workspace, struct machine *machine, size_t first_event);

void member_ids_add(struct workspace *workspace,
                    struct workspace_member *member,
                    const struct request *request);
void member_ids_clear(struct workspace_group *group);
/* Whether the running member's request id is within the time window for which its shards remember
 * ids. */
bool member_ids_are_admitted(const struct workspace_group *group);
/* Returns the stored row of the running member's request id in a hash slot; empty = there is
 * none. */
struct bytes member_ids_row(const struct workspace_group *group, uint16_t slot);
/* Adds the rows of ids that the machine has written to the shards' write sets. */
void member_ids_collect(const struct workspace_group *group, const struct machine *machine);

#endif
