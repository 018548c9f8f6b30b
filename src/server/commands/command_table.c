#include "server/commands/command_table.h"

#include "server/commands/commands.h"
#include "server/config/config.h"

#include <stdio.h>
#include <string.h>

static int version_main(int argc, char *const *argv, char *const *environment)
{
    (void)argc;
    (void)argv;
    (void)environment;
    (void)printf("quorate %s\n", QUORATE_VERSION);
    return EXIT_OK;
}

static const struct program_command commands[] = {
    {"serve", "run one node", .run = serve_main, .table = &serve_options},
    {"dev", "run a whole cluster on this machine", .run = dev_main, .table = &dev_options},
    {"status", "show the state of a cluster", .single = &status_command},
    {"top", "watch a cluster's load and latency", .single = &top_command},
    {"doctor", "find problems in a cluster, and suggest fixes", .single = &doctor_command},
    {"ready", "wait until nodes serve and have caught up", .single = &ready_command},
    {"probe", "check that the node in this container responds", .single = &probe_command},
    {"get", "print the value of a key", .single = &get_command},
    {"put", "set a key", .single = &put_command},
    {"append", "append to the value of a key", .single = &append_command},
    {"delete", "delete keys", .single = &delete_command},
    {"scan", "list keys by prefix", .single = &scan_command},
    {"watch", "print the changes to keys", .single = &watch_command},
    {"lock", "run a command while holding a lock", .single = &lock_command},
    {"shell", "run Redis commands interactively", .run = shell_main, .table = &shell_options},
    {"inspect", "compare the replicas of a key", .subcommands = &inspect_command,
     .run = inspect_main, .table = &inspect_ring_options},
    {"member", "add, drain, replace, remove and list nodes", .subcommands = &member_command},
    {"leader", "move the leaders of shards", .subcommands = &leader_command},
    {"keyspace", "create, alter, drop and list keyspaces", .subcommands = &keyspace_command},
    {"user", "set, delete and list users", .subcommands = &user_command},
    {"configure", "write the settings and certificates of hosts", .single = &configure_command},
    {"cert", "make and show certificates for TLS", .subcommands = &cert_command},
    {"reshard", "change the number of shards of a keyspace", .single = &reshard_command},
    {"upgrade", "show and finalize a rolling upgrade", .subcommands = &upgrade_command},
    {"backup", "copy keyspaces while the cluster serves", .single = &backup_command},
    {"restore", "fill a new cluster from a backup", .single = &restore_command},
    {"import", "copy keys from Redis, Valkey or etcd", .subcommands = &import_command},
    {"export", "write keys for Redis or Valkey", .subcommands = &export_command},
    {"recover", "rebuild a cluster that has permanently lost its majority",
     .subcommands = &recover_command, .run = recover_main},
    {"split-brain", "choose between two clusters with the same nodes",
     .subcommands = &split_brain_command},
    {"bench", "measure throughput and latency", .subcommands = &bench_command, .run = bench_main,
     .table = &bench_options},
    {"completion", "print a shell completion script", .single = &completion_command},
    {"manual", "print the manual page", .single = &manual_command},
    {"version", "print the version", .run = version_main},
};

const struct program_command *program_command_at(size_t place)
{
    return place < sizeof commands / sizeof commands[0] ? &commands[place] : NULL;
}

const struct program_command *program_command_find(const char *name)
{
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (strcmp(commands[i].name, name) == 0) {
            return &commands[i];
        }
    }
    return NULL;
}

int program_command_run(const struct program_command *command,
                        int argc,
                        char *const *argv,
                        char *const *environment)
{
    if (command->run != NULL) {
        return command->run(argc, argv, environment);
    }
    return command->single != NULL ? subcommand_run_one(command->single, argc, argv, environment)
                                   : subcommand_run(command->subcommands, argc, argv, environment);
}

void program_each_table(program_visit_fn visit, void *context)
{
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        const struct program_command *command = &commands[i];
        const struct option_table *table =
            command->single != NULL ? command->single->table : command->table;
        if (table != NULL) {
            visit(context, table);
        }
        for (size_t k = 0; command->subcommands != NULL && k < command->subcommands->count; k++) {
            visit(context, command->subcommands->subcommands[k].table);
        }
    }
}
