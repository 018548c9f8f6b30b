/* A user as the cluster map keeps it: what proves who it is, and its rules.
 *
 * Rules are texts here. What they allow is the business of the front (front/acl), so that applying
 * an entry never depends on which commands a version of the program knows.
 */
#ifndef Q_CORE_CLUSTER_USER_H
#define Q_CORE_CLUSTER_USER_H

#include "base/cursor.h"
#include "core/cluster/choices.h"

/* Users are applications and roles, not people; all of them travel with each change of one. */
#define CLUSTER_USERS_MAX 64
/* An old and a new one while clients change over, and as many to spare. */
#define USER_PASSWORDS_MAX 4
/* These two with their terminators. */
#define USER_NAME_SIZE  64
#define USER_RULES_SIZE 8192
/* The same before cluster version 4. */
#define USER_RULES_SIZE_3 512

struct password_salt {
    uint8_t bytes[16];
    uint32_t iterations; /* Of PBKDF2-HMAC-SHA256; 1 to INT32_MAX. */
    /* 1: the input of PBKDF2 is the password's SHA-256 in hex, which is all that Redis keeps of it.
     * A number, because salts are compared as bytes. Cluster version 3. */
    uint32_t is_prehashed;
};

struct password_hash {
    uint8_t bytes[32];
};

struct cluster_user {
    char name[USER_NAME_SIZE];
    bool is_enabled;
    bool takes_any_password;
    uint8_t password_count;
    enum cluster_level level; /* Of requests that name none; 0 = the keyspace's. */
    /* One for all its passwords, so that a login costs one hash however many it has. */
    struct password_salt salt;
    struct password_hash passwords[USER_PASSWORDS_MAX];
    char keys[USER_RULES_SIZE];     /* "~a:* ~b" */
    char commands[USER_RULES_SIZE]; /* "-@all +@read -keys" */
};

#define USER_NAME_RULE                                                                             \
    "the name of a user has 1 to 63 of A-Z a-z 0-9 . _ - @ + : and begins with neither . nor -"

bool cluster_user_name_is_valid(struct bytes name);
/* Its name has one of @ + :, which needs cluster version 3. */
bool cluster_user_has_extended_name(const struct cluster_user *user);
bool cluster_user_equal(const struct cluster_user *a, const struct cluster_user *b);

/* docs/formats/cluster-map.md. Readers set r->failed on anything malformed. */
void cluster_user_write(struct writer *w, const struct cluster_user *user);
void cluster_user_read(struct reader *r, struct cluster_user *out_user);
void cluster_user_write_name(struct writer *w, const struct cluster_user *user);
void cluster_user_read_name(struct reader *r, struct cluster_user *out_user);

#endif
