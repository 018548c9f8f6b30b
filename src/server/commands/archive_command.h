/* The flags of `quorate backup` that concern an archive. */
#ifndef Q_SERVER_COMMANDS_ARCHIVE_COMMAND_H
#define Q_SERVER_COMMANDS_ARCHIVE_COMMAND_H

#include "cli/cluster_client.h"
#include "server/config/options.h"

#define ARCHIVE_SECONDS_MAX (UINT64_C(36500) * 24 * 3600)

/* clang-format off */
#define ARCHIVE_OPTIONS                                                                            \
    {"follow", OPTION_SWITCH, false, "false",                                                      \
     "keep an archive in DIR, for `restore --at`, until SIGTERM", 0, 0, NULL},                     \
    {"retain-s", OPTION_NUMBER, false, "",                                                         \
     "how far back --follow keeps every time restorable (default: 7d)",                            \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"base-interval-s", OPTION_NUMBER, false, "",                                                  \
     "age at which --follow renews its base if anything has changed (default: --retain-s)",        \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"leaderless-interval-s", OPTION_NUMBER, false, "",                                            \
     "how often --follow backs up leaderless keyspaces (default: 1h)",                             \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"list", OPTION_SWITCH, false, "false",                                                        \
     "only show which times the archive in DIR can restore, and each flush and drop", 0, 0, NULL}, \
    {"rebuild-catalog", OPTION_SWITCH, false, "false",                                             \
     "only replace the damaged or missing catalog of the archive in DIR", 0, 0, NULL},             \
    {"retire", OPTION_SWITCH, false, "false",                                                      \
     "only tell the cluster that the archive in DIR will not be continued", 0, 0, NULL}
/* clang-format on */

/* Runs the command if its flags or its destination are those of an archive. Otherwise it returns
 * false. */
bool archive_command_run(const struct options *options,
                         const struct cluster_client *client,
                         enum cli_exit *out_code);

#endif
