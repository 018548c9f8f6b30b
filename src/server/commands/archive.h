/* The flags of `quorate backup` that concern an archive. */
#ifndef Q_SERVER_COMMANDS_ARCHIVE_H
#define Q_SERVER_COMMANDS_ARCHIVE_H

#include "cli/connect/cluster_client.h"
#include "server/config/options.h"

#define ARCHIVE_SECONDS_MAX (UINT64_C(36500) * 24 * 3600)

/* clang-format off */
#define ARCHIVE_OPTIONS                                                                            \
    {"follow", OPTION_SWITCH, false, "false",                                                      \
     "keep an archive in DIR, for `restore --at`, until SIGTERM", 0, 0, NULL},                     \
    {"retain-s", OPTION_NUMBER, false, "",                                                         \
     "how far back --follow keeps every time restorable (default: as stored, or 7d)",              \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"confirm-retention", OPTION_SWITCH, false, "false",                                           \
     "let a shorter --retain-s delete history at once, instead of after a day", 0, 0, NULL},       \
    {"base-interval-s", OPTION_NUMBER, false, "",                                                  \
     "age at which --follow renews its base if anything has changed (default: --retain-s)",        \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"base-replay-s", OPTION_NUMBER, false, "",                                                    \
     "estimated time to replay the log at which --follow renews its base (default: 1m)",           \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"leaderless-interval-s", OPTION_NUMBER, false, "",                                            \
     "how often --follow backs up leaderless keyspaces (default: 1h)",                             \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"reread-interval-s", OPTION_NUMBER, false, "",                                                \
     "how often --follow rereads its newest base and the log after it (default: 1d)",              \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"reread-rate", OPTION_SIZE, false, "",                                                        \
     "bytes a second at which --follow rereads (default: 4M)", 1024, UINT64_C(1) << 40, NULL},     \
    {"health-file", OPTION_PATH, false, "",                                                        \
     "local file in which --follow notes its progress, for --health", 0, 0, NULL},                 \
    {"health", OPTION_SWITCH, false, "false",                                                      \
     "only check that the archiver with this --health-file makes progress", 0, 0, NULL},           \
    {"liveness", OPTION_SWITCH, false, "false",                                                    \
     "with --health, fail only if the archiver hangs or has stopped", 0, 0, NULL},                 \
    {"health-limit-s", OPTION_NUMBER, false, "",                                                   \
     "time without progress after which --health fails (default: 1m)",                             \
     1, ARCHIVE_SECONDS_MAX, NULL},                                                                \
    {"list", OPTION_SWITCH, false, "false",                                                        \
     "only show which times the archive in DIR can restore, and each flush and drop", 0, 0, NULL}, \
    {"rebuild-catalog", OPTION_SWITCH, false, "false",                                             \
     "only replace the damaged or missing catalog of the archive in DIR", 0, 0, NULL},             \
    {"retire", OPTION_SWITCH, false, "false",                                                      \
     "only tell the cluster that the archive in DIR will not be continued", 0, 0, NULL}
/* clang-format on */

/* Runs the command if its flags or its destination denote an archive. Otherwise returns false. */
bool archive_command_run(const struct options *options,
                         const struct cluster_client *client,
                         enum cli_exit *out_code);

#endif
