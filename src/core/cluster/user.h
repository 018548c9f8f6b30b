/* A user as the cluster map stores it: credentials and access rules.
 *
 * The rules are stored as text and interpreted only by the front end (front/acl), so that applying
 * a log entry never depends on which commands a release knows.
 */
#ifndef Q_CORE_CLUSTER_USER_H
#define Q_CORE_CLUSTER_USER_H

#include "base/cursor.h"
#include "core/cluster/choices.h"

/* Users are applications and roles, not people: a change to one sends all to the other nodes. */
#define CLUSTER_USERS_MAX 1024
/* The limit before cluster version 8. */
#define CLUSTER_USERS_MAX_7 64
/* Room for an old and a new password during a rotation, and two spares. */
#define USER_PASSWORDS_MAX 4
/* Both sizes include the terminator. */
#define USER_NAME_SIZE  64
#define USER_RULES_SIZE 8192
/* The largest encoding of one user, and of all together: about 1 MiB. */
#define USER_RECORD_SIZE_MAX   ((size_t)16602)
#define CLUSTER_USERS_SIZE_MAX (CLUSTER_USERS_MAX_7 * USER_RECORD_SIZE_MAX)

struct cluster_map;

struct password_salt {
    uint8_t bytes[16];
    uint32_t iterations; /* PBKDF2-HMAC-SHA256 iterations; 1 to INT32_MAX. */
    /* 1 if the input of PBKDF2 is the password's SHA-256 in hex, which is all that Redis stores.
     * Not a bool, because salts are compared with memcmp. */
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
    enum cluster_level level; /* Default for the user's requests; 0 = the keyspace's default. */
    /* Shared by all the user's passwords, so that a login costs only one hash. */
    struct password_salt salt;
    struct password_hash passwords[USER_PASSWORDS_MAX];
    char keys[USER_RULES_SIZE];     /* "~a:* ~b" */
    char commands[USER_RULES_SIZE]; /* "-@all +@read -keys" */
};

/* The users of a map, in the order of their names. They are kept encoded, because a typical one
 * then takes a hundredth of its struct. */
struct cluster_users {
    uint32_t ends[CLUSTER_USERS_MAX]; /* Offsets in `records`. */
    uint8_t records[CLUSTER_USERS_SIZE_MAX];
};

#define USER_NAME_RULE                                                                             \
    "the name of a user has 1 to 63 of A-Z a-z 0-9 . _ - @ + : and begins with neither . nor -"

bool cluster_user_name_is_valid(struct bytes name);
bool cluster_user_equal(const struct cluster_user *a, const struct cluster_user *b);

/* docs/formats/cluster-map.md. Readers set r->failed on anything malformed. */
void cluster_user_write(struct writer *w, const struct cluster_user *user);
void cluster_user_read(struct reader *r, struct cluster_user *out_user);
void cluster_user_write_name(struct writer *w, const struct cluster_user *user);
void cluster_user_read_name(struct reader *r, struct cluster_user *out_user);

/* The encodings of the map's users from index `first` up to, but not including, `end`. */
struct bytes cluster_map_user_records(const struct cluster_map *map, size_t first, size_t end);
struct bytes cluster_map_user_name(const struct cluster_map *map, size_t index);
void cluster_map_user(const struct cluster_map *map, size_t index, struct cluster_user *out_user);
/* Returns whether the user exists. Either way, `out_index` is its place in the order of names. */
bool cluster_map_find_user(const struct cluster_map *map, const char *name, size_t *out_index);
/* Replaces the users from `first` up to `end` by one encoded user, or by none if `record` is empty.
 * Returns false, and changes nothing, if the users would exceed their number or size. */
bool cluster_map_splice_users(struct cluster_map *map,
                              size_t first,
                              size_t end,
                              struct bytes record);

#endif
