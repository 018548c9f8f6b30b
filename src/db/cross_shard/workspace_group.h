/* Several requests that run in order in one workspace, and commit together (docs/decisions/0127).
 *
 * Each member sees the writes of those before it, and has its own reply. A member that would fail
 * or delay the others is left out. A complete run has no effect of a member that was left out.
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
    /* In. */
    struct bytes request; /* Encoded; borrowed. */
    bool follows;         /* It is left out if the member before it is. */
    bool halts;           /* Its followers are also left out if it is refused. */
    bool is_withdrawn;    /* May be set at any time: later runs leave the member out. */

    /* Out. */
    enum member_state state;
    struct buf reply;
    hlc_time version; /* Of a write's first key. */
    group_id shard;   /* Of its first key. */

    /* Private: its range in the group's `ids`. */
    uint32_t first_id;
    uint32_t id_count;
};

struct workspace_group {
    struct workspace_member *members; /* In: owned. */
    size_t member_count;
    bool must_rerun; /* Out: the last run has expelled a member, and its result is void. */

    /* Private. */
    bool needs_checks; /* A member has a request id, or watches an absent key. */
    uint32_t run_count;
    const struct workspace_member *running;
    struct buf ids;     /* struct member_id. */
    struct buf streams; /* struct new_entries of the run, by the number of the key. */
};

/* A place where a shard may remember a member's request id. */
struct member_id;

void workspace_group_deinit(struct workspace_group *group);
/* Whether a well formed request may be a member. `spare` has REQUEST_ARGS_MAX. */
bool request_may_join_group(const struct request *request, struct bytes *spare);

/* The next LOOK_UP_IDS for the shard, from *at 0 on. It borrows from `arg` and `room`. Returns the
 * first id that it asks for; NULL = there are no more. */
struct member_id *workspace_ask_ids(const struct workspace *workspace,
                                    const struct workspace_shard *shard,
                                    size_t *at,
                                    struct request *out_request,
                                    struct bytes *arg,
                                    struct buf *room);
struct workspace_shard *member_id_shard(const struct member_id *id);
/* Takes the ANSWER_OK to that request. False: it is malformed. */
bool workspace_load_ids(struct member_id *first, struct bytes answer);

/* ---- for the other files of a workspace that has a group ---- */

/* Makes the next included member the workspace's `request`, from *at 0 on. False: there are no
 * more. Without a group it is true once. */
bool workspace_next_request(struct workspace *workspace, size_t *at);
/* Call it when the members' keys have been added. */
void workspace_group_begin(struct workspace *workspace);
/* Runs the members. Q_OK, or the error of the first one that failed. */
int workspace_group_execute(struct workspace *workspace, struct evaluation *evaluation);

/* Call it after each member, with what notify_begin returned before it. True if the member has
 * removed a stream entry that an earlier member added. */
bool member_hides_entries(struct workspace *workspace, struct machine *machine, size_t first_event);

void member_ids_add(struct workspace *workspace,
                    struct workspace_member *member,
                    const struct request *request);
void member_ids_clear(struct workspace_group *group);
/* Whether the id of the running member is within the window of its shards. */
bool member_ids_are_admitted(const struct workspace_group *group);
/* The stored row of that id in a hash slot; empty = there is none. */
struct bytes member_ids_row(const struct workspace_group *group, uint16_t slot);
/* Adds the rows of ids that the machine has written to the shards' write sets. */
void member_ids_collect(const struct workspace_group *group, const struct machine *machine);

#endif
