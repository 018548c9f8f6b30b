/* Profiles let a node accept the command line or environment of an older system, and speak that
 * system's client protocol (its dialect).
 *
 * DESIGN
 *
 * `--profile NAME` changes where settings come from, never what they mean. The older command line
 * or environment supplies the defaults of `cluster`, `peer` and so on. So a flag still wins,
 * --print-config shows every value, and code behind struct config is unaffected. The only addition
 * is one listener that speaks the dialect (front/http/dialect.h).
 *
 * The older systems had neither TLS nor passwords. So a profile implies --insecure, for the
 * dialect's port and the peer port only, and logs that at startup. Redis clients and the native
 * HTTP API have no port unless a flag gives them one.
 */
#ifndef Q_COMPAT_COMMON_SERVER_PROFILE_H
#define Q_COMPAT_COMMON_SERVER_PROFILE_H

#include "front/session/session.h"
#include "net/address.h"
#include "node/node_status.h"
#include "server/config/options.h"

/* The value of the setting `profile` when no profile is used. */
#define PROFILE_NONE "none"

/* What a profile reads from the command-line operands or the environment. */
struct profile_start {
    struct address own;               /* This node's address for clients of the dialect. */
    char self[NODE_ADDRESS_SIZE_MAX]; /* This node's peer address, as in `cluster`. */
    /* Peer addresses of all nodes. Empty: a new node waits to be made a member. */
    char cluster[OPTION_VALUE_SIZE_MAX];
    uint8_t partition_size;           /* Replicas per partition, for the profile `partitioned`. */
    struct own_keyspace own_keyspace; /* Holds the dialect's keys; its `places` index `cluster`. */
};

struct profile_setting {
    const char *name;
    const char *text;
};

struct profile {
    const char *name; /* One of the choices of the setting `profile`. */
    /* If not NULL, the process runs this function instead of a node, and `settings` applies to the
     * nodes that it starts. Returns the exit code. */
    int (*run)(struct options *options);
    enum session_kind kind;                 /* The clients' protocol. */
    const struct http_dialect *dialect;     /* The dialect, if that protocol is HTTP. */
    const struct profile_setting *settings; /* What differs from the defaults. */
    size_t setting_count;
    /* Returns whether the environment unambiguously belongs to this system, so that --profile can
     * be omitted. NULL = the profile must be named. */
    bool (*is_meant)(const struct options *options);
    /* Sets node options that have no setting; may be NULL. */
    void (*tune)(struct node_options *node);
    /* Parses the operands or the environment. Returns false with a message in `error`. */
    bool (*read)(const struct options *options,
                 struct profile_start *out_start,
                 char *error,
                 size_t error_size);
};

/* Each is defined in src/compat/NAME/server/NAME_profile.c. */
extern const struct profile raft_keys_profile;
extern const struct profile ring_profile;
extern const struct profile partitioned_profile;
extern const struct profile sharded_profile;

/* Derives a peer address from a client address: the same host, and a port 10,000 higher, or 10,000
 * lower if that would exceed 65,535. Returns false if `client` is not HOST:PORT. */
bool profile_peer_address(const char *client, char out[NODE_ADDRESS_SIZE_MAX]);

/* Appends a peer address to start->cluster. False: the list is too long, and `error` says so after
 * `source`, which names the profile and where the addresses come from. */
bool profile_list_peer(struct profile_start *start,
                       const char *peer,
                       const char *source,
                       char *error,
                       size_t error_size);

/* Defined in src/compat/replicas/server/replicas_profile.c. */
extern const struct profile replicas_profile;

/* Returns the profile that the options select, or NULL. */
const struct profile *profile_chosen(const struct options *options);

/* Applies the selected profile's values to all settings that were not set explicitly. Without a
 * profile, sets `out_profile` to NULL and changes nothing. Returns false with a message in
 * `error`. */
bool profile_apply(struct options *options,
                   const struct profile **out_profile,
                   struct profile_start *out_start,
                   char *error,
                   size_t error_size);

#endif
