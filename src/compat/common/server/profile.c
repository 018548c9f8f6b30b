#include "compat/common/server/profile.h"

#include "base/check.h"
#include "compat/common/front/view.h"
#include "server/config/options_private.h"

#include <stdio.h>
#include <string.h>

static const struct profile *const profiles[] = {
    &raft_keys_profile, &ring_profile, &partitioned_profile, &sharded_profile, &replicas_profile};

const struct profile *profile_chosen(const struct options *options)
{
    const char *name = options_text(options, "profile");
    for (size_t i = 0; i < sizeof profiles / sizeof profiles[0]; i++) {
        if (strcmp(profiles[i]->name, name) == 0) {
            return profiles[i];
        }
    }
    return NULL;
}

/* Returns the profile that the environment implies, or NULL. None is implied if a setting for
 * Quorate's own addresses or cluster membership was given. */
static const struct profile *find_meant(const struct options *options)
{
    static const char *const OWN_WORDS[] = {"listen", "peer", "cluster", "join", "await-invite"};
    for (size_t i = 0; i < sizeof OWN_WORDS / sizeof OWN_WORDS[0]; i++) {
        if (options_is_given(options, OWN_WORDS[i])) {
            return NULL;
        }
    }
    for (size_t i = 0; i < sizeof profiles / sizeof profiles[0]; i++) {
        if (profiles[i]->is_meant != NULL && profiles[i]->is_meant(options)) {
            return profiles[i];
        }
    }
    return NULL;
}

/* Refuses arguments that only a profile understands, so that they are not silently ignored.
 * QUORATE_BIND in the environment is allowed without a profile. */
static bool refuse_without_profile(const struct options *options, char *error, size_t error_size)
{
    if (options_refuse_switch_value(options, (struct option_error){error, error_size})) {
        return false;
    }
    if (options->operand_count > 0) {
        (void)snprintf(error, error_size,
                       "unexpected '%.100s': only a --profile takes it, and a file of settings "
                       "follows --config; see quorate serve --help",
                       options->operands[0]);
        return false;
    }
    if (strcmp(options_origin(options, "bind"), "flag") == 0) {
        (void)snprintf(error, error_size,
                       "--bind is for the ports of a --profile; others have --listen, --http and "
                       "--peer");
        return false;
    }
    return true;
}

static bool offer_profile_settings(struct options *options,
                                   const struct profile *profile,
                                   const struct profile_setting *settings,
                                   size_t count,
                                   struct option_error error)
{
    char origin[64];
    (void)snprintf(origin, sizeof origin, "profile %s", profile->name);
    for (size_t i = 0; i < count; i++) {
        if (!options_offer(options, settings[i].name, settings[i].text, origin, error)) {
            return false;
        }
    }
    return true;
}

/* Offers the defaults that follow from the addresses. The data directory is a subdirectory named
 * after the peer address, so that nodes on one machine do not collide. */
static bool offer_start(struct options *options,
                        const struct profile *profile,
                        const struct profile_start *start,
                        struct option_error error)
{
    struct address peer;
    const bool is_sound = address_parse(start->self, &peer);
    Q_CHECK(is_sound);
    const char *host = options_is_set(options, "bind") ? options_text(options, "bind") : peer.host;
    const bool is_v6 = strchr(host, ':') != NULL;
    char listens[OPTION_VALUE_SIZE_MAX + 16];
    char directory[2 * OPTION_VALUE_SIZE_MAX];
    (void)snprintf(listens, sizeof listens, "%s%s%s:%u", is_v6 ? "[" : "", host, is_v6 ? "]" : "",
                   (unsigned)peer.port);
    (void)snprintf(directory, sizeof directory, "%s/%s-%s", options_text(options, "data-dir"),
                   profile->name, start->self);
    /* After `quorate recover` the list names a cluster that is gone; new nodes need --join. */
    const bool joins = options_is_set(options, "join");
    const struct profile_setting settings[] = {
        {"data-dir", directory},
        {"peer", listens},
        {"advertise", start->self},
        {"cluster", joins ? "" : start->cluster},
        {"listen", ""},
        {"http", ""},
        {"await-invite", start->cluster[0] == '\0' && !joins ? "true" : "false"},
    };
    return offer_profile_settings(options, profile, settings, sizeof settings / sizeof settings[0],
                                  error);
}

bool profile_peer_address(const char *client, char out[NODE_ADDRESS_SIZE_MAX])
{
    struct address address;
    return address_parse(client, &address) && view_peer_address(bytes_of_text(client), out);
}

bool profile_list_peer(struct profile_start *start,
                       const char *peer,
                       const char *source,
                       char *error,
                       size_t error_size)
{
    const size_t used = strlen(start->cluster);
    const size_t room = sizeof start->cluster - used;
    if ((size_t)snprintf(start->cluster + used, room, "%s%s", used > 0 ? "," : "", peer) < room) {
        return true;
    }
    (void)snprintf(error, error_size, "profile %s: its peer addresses are longer than %zu bytes",
                   source, sizeof start->cluster - 1);
    return false;
}

bool profile_apply(struct options *options,
                   const struct profile **out_profile,
                   struct profile_start *out_start,
                   char *error,
                   size_t error_size)
{
    *out_profile = NULL;
    const struct option_error where = {error, error_size};
    /* An implied profile is only a default: any explicit --profile, even `none`, wins. */
    const struct profile *meant = find_meant(options);
    if (meant != NULL && !options_offer(options, "profile", meant->name, "environment", where)) {
        return false;
    }
    if (strcmp(options_text(options, "profile"), PROFILE_NONE) == 0) {
        return refuse_without_profile(options, error, error_size);
    }
    const struct profile *profile = profile_chosen(options);
    Q_CHECK(profile != NULL); /* The setting `profile` allows only known names. */
    Q_CHECK(profile->run == NULL);
    if (!profile->read(options, out_start, error, error_size)) {
        return false;
    }
    *out_profile = profile;
    return offer_profile_settings(options, profile, profile->settings, profile->setting_count,
                                  where) &&
           offer_start(options, profile, out_start, where);
}
