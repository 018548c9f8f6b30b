/* Admits a node by the password of the user `admin`.
 *
 * The node seals its password with the salted hash that the cluster stores, so only a member can
 * read it. The member then hashes it again: stored hashes are in backups, and must admit nobody.
 * Hashes take long, so each side fails until it has one, and the node then tries again.
 */
#ifndef Q_SERVER_GATE_PEER_LOGIN_H
#define Q_SERVER_GATE_PEER_LOGIN_H

#include "front/acl/directory.h"
#include "net/peer/greeting.h"

/* The hash of one password. */
struct login_hash {
    struct password_job job;
    bool is_running;
    bool is_new; /* It has ended since peer_login_has_news was called. */
    uint8_t password[PASSWORD_SIZE_MAX];
};

/* Zero-initialise, and set the first two fields. It must not move or end while a hash runs. */
struct peer_login {
    const struct directory *directory; /* Borrowed, like the next. */
    struct bytes password;             /* This node's; may be empty. */
    struct login_hash own;
    struct login_hash other;
    uint64_t check_at_ms;
    uint64_t log_at_ms;
};

/* Adds the salt of `admin`, if that user has a password, to a RESPONSE. It is kept in `memory`. */
void peer_login_add_salt(const struct peer_login *login,
                         uint8_t memory[GREETING_SALT_SIZE],
                         struct greeting_sender *sender);
/* Answers a RESPONSE with a LOGIN, if this node has a password and its hash for that salt. */
void peer_login_send(struct peer_login *login,
                     const struct greeting *greeting,
                     const struct greeting_message *response,
                     struct buf *out);
/* Whether the LOGIN has a current password of `admin`. */
bool peer_login_check(struct peer_login *login,
                      const struct greeting *greeting,
                      const struct greeting_message *message);
/* Whether a hash has ended since the last call, so that another attempt may succeed. */
bool peer_login_has_news(struct peer_login *login);

#endif
