/* The fingerprints of the passwords that any node of the cluster has hashed, so that the logins
 * after a failover or a restart need no slow hash
 * (docs/decisions/0030-users-in-the-cluster-map.md).
 *
 * DESIGN
 *
 * An entry pairs a stored hash with the fast fingerprint of its password. Entries are in memory
 * only, and last while a user has that hash. A node broadcasts those that it computes. Whenever its
 * peers change it broadcasts a checksum of its entries, and nodes with another checksum answer with
 * all of theirs.
 *
 * A fingerprint would make guessing cheap, so messages hold it masked with a *key*: the secret of a
 * closed cluster, or zeros in an open one, which admits anybody as a peer anyway. For that reason,
 * what was received in an open cluster is dropped when it is closed.
 */
#ifndef Q_FRONT_ACL_KNOWN_PASSWORDS_H
#define Q_FRONT_ACL_KNOWN_PASSWORDS_H

#include "front/acl/password.h"
#include "node/links/broadcast.h"

/* The first byte of the broadcasts (docs/formats/peer-messages.md). */
#define KNOWN_PASSWORDS_TAG      'K'
#define KNOWN_PASSWORDS_KEY_SIZE 32

struct directory;

/* Zero-initialise. */
struct known_passwords {
    struct known_password *entries; /* Owned; sorted by hash. */
    size_t count;
    size_t capacity;
    uint64_t version;    /* Of the users with which the entries were last compared. */
    uint64_t peers_hash; /* At the last question; 0 = one is due. */
    uint64_t checked_at_ms;
    struct broadcast question;
    uint8_t key[KNOWN_PASSWORDS_KEY_SIZE];
    bool has_key;
    bool is_asking; /* `question` is under way. */
    bool has_news;  /* Entries were added since the last turn. */
};

void known_passwords_deinit(struct known_passwords *known);
/* Returns whether the fingerprint is that of one of the user's passwords, and gets its hash. */
bool known_passwords_find(const struct known_passwords *known,
                          const struct cluster_user *user,
                          const struct password_hash *fingerprint,
                          struct password_hash *out_hash);
/* Adds a password that this node has hashed. It is dropped unless a user has it now. */
void known_passwords_add(struct directory *directory,
                         const struct password_hash *hash,
                         const struct password_hash *fingerprint);

/* Call after each turn of the front end. `key` has KNOWN_PASSWORDS_KEY_SIZE bytes, or is NULL while
 * the cluster is closed but demands no secret; nothing is sent or taken then. */
void known_passwords_turn(struct directory *directory, const uint8_t *key);
/* Handles a broadcast. `directory` may be NULL, as for the next. */
void known_passwords_receive(struct directory *directory, struct bytes message, struct buf *answer);
/* Call before the node is freed. */
void known_passwords_stop(struct directory *directory);

#endif
