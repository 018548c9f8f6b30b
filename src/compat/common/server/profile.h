/* Profiles: a node that is started as an older system was, and answers as that did.
 *
 * DESIGN
 *
 * `--profile NAME` changes where the settings come from, never what a setting means: what the old
 * command line says (or its environment) becomes the defaults of `cluster`, `peer` and so on, so a
 * flag still wins, --print-config shows all of it, and everything behind struct config is as ever.
 * What is new is one door, where the profile's dialect is spoken (front/http/dialect.h).
 *
 * An older system had neither TLS nor passwords, and its clients have none to give. So a profile
 * counts as --insecure, for its own port and the peer port alone, and says so at the start. Redis
 * clients and the native HTTP pages have no port unless a flag gives them one.
 */
#ifndef Q_COMPAT_COMMON_SERVER_PROFILE_H
#define Q_COMPAT_COMMON_SERVER_PROFILE_H

#include "front/session/session.h"
#include "net/address.h"
#include "node/node_status.h"
#include "server/config/options.h"

/* The setting `profile` of a node that has none. */
#define PROFILE_NONE "none"

/* What a profile reads off its operands, or the environment. */
struct profile_start {
    struct address own;               /* Where its clients find this node. */
    char self[NODE_ADDRESS_SIZE_MAX]; /* Own peer address, as it stands in the list. */
    /* Peer addresses of all nodes. Empty: a new node waits to be made a member. */
    char cluster[OPTION_VALUE_SIZE_MAX];
    uint8_t partition_size; /* Of `partitioned`: see struct front. */
    struct own_keyspace
        own_keyspace; /* That the dialect's keys are in; places are those in `cluster`. */
};

struct profile_setting {
    const char *name;
    const char *text;
};

struct profile {
    const char *name; /* One of the choices of the setting `profile`. */
    /* Not NULL: this process is no node, and runs this instead; of the rest it has only the
     * settings of its nodes. Returns the exit code. */
    int (*run)(struct options *options);
    enum session_kind kind;                 /* What its clients speak, and ... */
    const struct http_dialect *dialect;     /* ... of HTTP which. */
    const struct profile_setting *settings; /* What differs from the defaults. */
    size_t setting_count;
    /* The environment is that of such a system, and of no other program: then nobody has to name
     * the profile. NULL = it is always named. */
    bool (*is_meant)(const struct options *options);
    /* What no setting says; NULL = nothing. */
    void (*tune)(struct node_options *node);
    /* False: `error` says what is wrong. */
    bool (*read)(const struct options *options,
                 struct profile_start *out_start,
                 char *error,
                 size_t error_size);
};

/* raft_keys_profile.c, ring_profile.c, partitioned_profile.c, sharded_profile.c */
extern const struct profile raft_keys_profile;
extern const struct profile ring_profile;
extern const struct profile partitioned_profile;
extern const struct profile sharded_profile;

/* Where a node is one address for clients, the others find it on the same host, 10,000 ports up (or
 * down, where there are none). False: `client` is no address HOST:PORT. */
bool profile_peer_address(const char *client, char out[NODE_ADDRESS_SIZE_MAX]);

/* Appends a peer address to start->cluster. False: the list is too long, and `error` says so after
 * `source`, which names the profile and where the addresses come from. */
bool profile_list_peer(struct profile_start *start,
                       const char *peer,
                       const char *source,
                       char *error,
                       size_t error_size);

/* replicas_profile.c */
extern const struct profile replicas_profile;

/* The one that the options choose; NULL = none. */
const struct profile *profile_chosen(const struct options *options);

/* Puts what the chosen profile has where nobody has said anything. `out_profile` is NULL, and
 * nothing else happens, when none is chosen. False: `error` says what is wrong. */
bool profile_apply(struct options *options,
                   const struct profile **out_profile,
                   struct profile_start *out_start,
                   char *error,
                   size_t error_size);

#endif
