/* Makes a node of the replica manager demand the manager's token as the password of every login.
 *
 * The node has two users with that password, `default` and `admin`, and ignores those of the
 * cluster map. Nothing is stored. So a new token applies at once to an old directory, needs no
 * quorum, and leaves a directory that any release can open.
 */
#ifndef Q_COMPAT_REPLICAS_FRONT_NODE_TOKEN_H
#define Q_COMPAT_REPLICAS_FRONT_NODE_TOKEN_H

#include "front/acl/directory.h"

/* Gives the token to the nodes. It is not a setting, so it avoids the settings' prefix QUORATE_. */
#define NODE_TOKEN_VARIABLE "_QUORATE_MANAGED_TOKEN"

/* Replaces directory_new. The token has 1 to PASSWORD_SIZE_MAX bytes, and is copied. */
void node_token_open(struct front *front, const struct password_hasher *hasher, struct bytes token);
/* Replaces directory_turn. Returns false, and does nothing, unless node_token_open has made the
 * directory. */
bool node_token_turn(struct directory *directory);

#endif
