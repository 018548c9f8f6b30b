/* Groups of commands: a group whose members are writes of one shard each sends the shards its
 * commands, and fetches no rows (docs/decisions/0040-pipeline-order.md).
 *
 * The commands run in DECIDE_COMMANDS and COMMIT, under the group's locks. Those entries can be
 * neither refused nor undone, so they take only commands whose replies are short. The home needs no
 * lock, because its commands run at the moment of the decision. So the shard of the busiest key is
 * the home.
 */
#ifndef Q_DB_CROSS_SHARD_SHARD_COMMANDS_H
#define Q_DB_CROSS_SHARD_SHARD_COMMANDS_H

#include "db/cross_shard/workspace.h"

/* Whether the request is a write whose reply is short, and whose work is small, whatever its keys
 * hold. */
bool request_has_short_reply(const struct request *request);

/* ---- in a shard: `commands` are those of a validated write set ---- */

/* Whether the shard has all their keys, and none is locked. */
bool shard_commands_are_admitted(struct machine *machine, struct bytes commands);
/* Runs them, and answers with their replies. Returns Q_OK or the engine's error. */
int shard_commands_apply(struct machine *machine, struct bytes commands, struct buf *reply);
/* Whether the request is a DECIDE_COMMANDS or a COMMIT that has commands, and of which attempt. */
bool request_has_commands(const struct request *request, struct attempt_id *out_attempt);
/* Whether the reply to such a request has their replies. That to a repetition has not. */
bool answer_has_replies(struct bytes reply);

/* ---- at the coordinator ---- */

/* Takes the place of workspace_init: adds the members' keys, and chooses the home. */
void workspace_init_commands(struct workspace *workspace, bool locks_home);
/* Takes the place of a run: fills in the shards' write sets. */
enum run_result workspace_deal_commands(struct workspace *workspace);
/* Gives the shard's members their replies, from the bytes after an ANSWER_OK. */
void workspace_take_replies(const struct workspace *workspace,
                            const struct workspace_shard *shard,
                            struct bytes answer);

#endif
