/* Entry points and flag tables of the program's commands. command_table.c lists all commands. */
#ifndef Q_SERVER_COMMANDS_COMMANDS_H
#define Q_SERVER_COMMANDS_COMMANDS_H

#include "server/commands/subcommand.h"
#include "server/config/options.h"

/* The commands that have their own entry point. `argv` omits the program and the command. Each
 * returns the exit code. */
int serve_main(int argc, char *const *argv, char *const *environment);
int dev_main(int argc, char *const *argv, char *const *environment);
int inspect_main(int argc, char *const *argv, char *const *environment);
int recover_main(int argc, char *const *argv, char *const *environment);
int shell_main(int argc, char *const *argv, char *const *environment);
int bench_main(int argc, char *const *argv, char *const *environment);
/* `quorate bench` in any protocol. */
struct load_protocol;
int bench_load_main(const struct load_protocol *protocol,
                    int argc,
                    char *const *argv,
                    char *const *environment);

/* The flags of those commands. The flags of `serve` are in server/config/config.h. */
extern const struct option_table dev_options;
extern const struct option_table inspect_ring_options;
extern const struct option_table shell_options;
extern const struct option_table bench_options;

/* Commands of one word. */
extern const struct subcommand status_command;
extern const struct subcommand top_command;
extern const struct subcommand doctor_command;
extern const struct subcommand get_command;
extern const struct subcommand put_command;
extern const struct subcommand append_command;
extern const struct subcommand delete_command;
extern const struct subcommand scan_command;
extern const struct subcommand watch_command;
extern const struct subcommand lock_command;
extern const struct subcommand reshard_command;
extern const struct subcommand backup_command;
extern const struct subcommand restore_command;
extern const struct subcommand configure_command;
extern const struct subcommand ready_command;
extern const struct subcommand completion_command;
extern const struct subcommand manual_command;
extern const struct subcommand probe_command;

/* Commands of two words. */
extern const struct subcommands inspect_command;
extern const struct subcommands member_command;
extern const struct subcommands leader_command;
extern const struct subcommands keyspace_command;
extern const struct subcommands user_command;
extern const struct subcommands cert_command;
extern const struct subcommands upgrade_command;
extern const struct subcommands import_command;
extern const struct subcommands export_command;
extern const struct subcommands recover_command;
extern const struct subcommands split_brain_command;
extern const struct subcommands bench_command;

/* The subcommands of `import` that have files of their own. */
extern const struct option_table import_rdb_options;
extern const struct option_table import_users_options;
enum cli_exit import_rdb_command(const struct options *options,
                                 const struct cluster_client *client);
enum cli_exit import_users_command(const struct options *options,
                                   const struct cluster_client *client);
extern const struct import_preview import_preview;

/* Writes docs/reference/configuration.md. */
void options_write_reference(FILE *out);

#endif
