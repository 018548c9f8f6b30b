#include "server/commands/command_table.h"

#include "server/commands/commands.h"
#include "server/commands/export.h"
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
    {"serve", "run one node", serve_main, &serve_options, NULL},
    {"dev", "run a whole cluster on this machine", dev_main, &dev_options, NULL},
    {"status", "show the state of a cluster", status_main, &status_options, NULL},
    {"top", "watch a cluster's load and latency", top_main, &top_options, NULL},
    {"doctor", "find problems in a cluster, and suggest fixes", doctor_main, &doctor_options, NULL},
    {"probe", "check that the node in this container responds", probe_main, &probe_options, NULL},
    {"get", "print the value of a key", get_main, &get_options, NULL},
    {"put", "set a key", put_main, &put_options, NULL},
    {"append", "append to the value of a key", append_main, &append_options, NULL},
    {"delete", "delete keys", delete_main, &delete_options, NULL},
    {"scan", "list keys by prefix", scan_main, &scan_options, NULL},
    {"shell", "run Redis commands interactively", shell_main, &shell_options, NULL},
    {"inspect", "compare the replicas of a key", inspect_main, &inspect_ring_options,
     &inspect_command},
    {"member", "add, drain, replace, remove and list nodes", member_main, NULL, &member_command},
    {"leader", "move the leaders of shards", leader_main, NULL, &leader_command},
    {"keyspace", "create, alter, drop and list keyspaces", keyspace_main, NULL, &keyspace_command},
    {"user", "set, delete and list users", user_main, NULL, &user_command},
    {"cert", "make and show certificates for TLS", cert_main, NULL, &cert_command},
    {"reshard", "change the number of shards of a keyspace", reshard_main, &reshard_options, NULL},
    {"upgrade", "show and finalize a rolling upgrade", upgrade_main, NULL, &upgrade_command},
    {"backup", "copy keyspaces while the cluster serves", backup_main, &backup_options, NULL},
    {"restore", "fill a new cluster from a backup", restore_main, &restore_options, NULL},
    {"import", "copy keys from Redis, Valkey or etcd", import_main, NULL, &import_command},
    {"export", "write keys for Redis or Valkey", export_main, NULL, &export_command},
    {"recover", "rebuild a cluster that has permanently lost its majority", recover_main, NULL,
     &recover_command},
    {"split-brain", "choose between two clusters with the same nodes", split_brain_main, NULL,
     &split_brain_command},
    {"bench", "measure throughput and latency", bench_main, &bench_options, &bench_command},
    {"completion", "print a shell completion script", completion_main, &completion_options, NULL},
    {"manual", "print the manual page", manual_main, &manual_options, NULL},
    {"version", "print the version", version_main, NULL, NULL},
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

void program_each_table(program_visit_fn visit, void *context)
{
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        const struct program_command *command = &commands[i];
        if (command->table != NULL) {
            visit(context, command->table);
        }
        for (size_t k = 0; command->subcommands != NULL && k < command->subcommands->count; k++) {
            visit(context, command->subcommands->subcommands[k].table);
        }
    }
}
