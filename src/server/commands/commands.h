/* Entry points and flag tables of the program's commands. command_table.c lists all commands. */
#ifndef Q_SERVER_COMMANDS_COMMANDS_H
#define Q_SERVER_COMMANDS_COMMANDS_H

#include "server/commands/subcommand.h"
#include "server/config/options.h"

/* `argv` omits the program and the command. Each returns the exit code. */
int serve_main(int argc, char *const *argv, char *const *environment);
int dev_main(int argc, char *const *argv, char *const *environment);
int status_main(int argc, char *const *argv, char *const *environment);
int probe_main(int argc, char *const *argv, char *const *environment);
int top_main(int argc, char *const *argv, char *const *environment);
int member_main(int argc, char *const *argv, char *const *environment);
int keyspace_main(int argc, char *const *argv, char *const *environment);
int cert_main(int argc, char *const *argv, char *const *environment);
int user_main(int argc, char *const *argv, char *const *environment);
int reshard_main(int argc, char *const *argv, char *const *environment);
int leader_main(int argc, char *const *argv, char *const *environment);
int split_brain_main(int argc, char *const *argv, char *const *environment);
int upgrade_main(int argc, char *const *argv, char *const *environment);
int doctor_main(int argc, char *const *argv, char *const *environment);
int get_main(int argc, char *const *argv, char *const *environment);
int put_main(int argc, char *const *argv, char *const *environment);
int append_main(int argc, char *const *argv, char *const *environment);
int delete_main(int argc, char *const *argv, char *const *environment);
int scan_main(int argc, char *const *argv, char *const *environment);
int inspect_main(int argc, char *const *argv, char *const *environment);
int backup_main(int argc, char *const *argv, char *const *environment);
int restore_main(int argc, char *const *argv, char *const *environment);
int import_main(int argc, char *const *argv, char *const *environment);
int recover_main(int argc, char *const *argv, char *const *environment);
int shell_main(int argc, char *const *argv, char *const *environment);
int completion_main(int argc, char *const *argv, char *const *environment);
int manual_main(int argc, char *const *argv, char *const *environment);
int bench_main(int argc, char *const *argv, char *const *environment);
int bench_replicas_main(int argc, char *const *argv, char *const *environment);
/* `quorate bench` in any protocol. */
struct load_protocol;
int bench_load_main(const struct load_protocol *protocol,
                    int argc,
                    char *const *argv,
                    char *const *environment);

/* The commands' flags. Those of `serve` are in server/config/config.h. */
extern const struct option_table dev_options;
extern const struct option_table status_options;
extern const struct option_table probe_options;
extern const struct option_table top_options;
extern const struct option_table doctor_options;
extern const struct option_table backup_options;
extern const struct option_table restore_options;
extern const struct subcommands member_command;
extern const struct subcommands keyspace_command;
extern const struct subcommands cert_command;
extern const struct subcommands user_command;
extern const struct option_table reshard_options;
extern const struct subcommands leader_command;
extern const struct subcommands split_brain_command;
extern const struct subcommands upgrade_command;
extern const struct subcommands inspect_command;
extern const struct option_table inspect_ring_options;
extern const struct subcommands import_command;
extern const struct subcommands recover_command;
extern const struct option_table get_options;
extern const struct option_table put_options;
extern const struct option_table append_options;
extern const struct option_table delete_options;
extern const struct option_table scan_options;
extern const struct option_table completion_options;
extern const struct option_table manual_options;
extern const struct option_table shell_options;
extern const struct option_table bench_options;
extern const struct subcommands bench_command;

/* Writes docs/reference/configuration.md. */
void options_write_reference(FILE *out);

#endif
