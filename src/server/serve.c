/* `quorate serve`: reads the settings, runs the node's cells, and returns the exit code. */
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "cli/connect/cli_tls.h"
#include "compat/common/server/profile.h"
#include "db/script/lua/sandbox.h"
#include "server/commands/commands.h"
#include "server/config/cell_config.h"
#include "server/config/unused_settings.h"
#include "server/damage/damage.h"
#include "server/directory/data_directory.h"
#include "server/directory/removed_data.h"
#include "server/directory/spare_files.h"
#include "server/memory/allocator.h"
#include "server/notify.h"
#include "server/old_data/wait.h"
#include "server/process.h"
#include "server/program.h"
#include "server/recover/cells.h"
#include "server/standby.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define SPACE_LOG_EVERY 10 /* Seconds. */

/* The command line and environment, kept for reloads and restarts. */
struct invocation {
    int argc;
    char *const *argv;
    char *const *environment;
    bool rejoins; /* --auto-join: join again after a removal. */
};

static bool load(const struct invocation *invocation,
                 struct options *options,
                 char *error,
                 size_t error_size)
{
    char directory[512];
    config_default_data_directory(directory, sizeof directory);
    options_set_default(options, "data-dir", directory);
    return options_load(options, invocation->argc, invocation->argv, invocation->environment, error,
                        error_size);
}

/* Handles SIGHUP. Only the log settings can change at run time. Each cell reloads its own
 * certificates. */
static void reload(void *context)
{
    struct options options;
    char error[800];
    options_init(&options, &serve_options);
    if (load(context, &options, error, sizeof error)) {
        log_configure((enum log_level)config_log_level(options_text(&options, "log-level")),
                      options_text(&options, "log-format")[0] == 'j');
        log_event(LOG_INFO, "reloaded", "log_level=%s note=\"other settings need a restart\"",
                  options_text(&options, "log-level"));
    } else {
        log_event(LOG_ERROR, "reload_failed", "reason=\"%s\"", error);
    }
    options_deinit(&options);
}

/* Replaces this process with a new one of the same command. After a failure, the state in memory
 * may differ from that on disk and must not be used. The new process starts from the disk. */
static void start_again(void *context)
{
    const struct invocation *invocation = context;
    const size_t count = (size_t)invocation->argc;
    char program[] = "quorate";
    char command[] = "serve";
    char **argv = heap_alloc((count + 3) * sizeof *argv); /* Ends with NULL. */
    argv[0] = program;
    argv[1] = command;
    for (size_t i = 0; i < count; i++) {
        argv[2 + i] = invocation->argv[i];
    }
    (void)execve(program_path(), argv, invocation->environment);
    log_event(LOG_ERROR, "start_again_failed", "reason=\"%s\"", strerror(errno));
}

/* Restarts a removed node on an empty directory. The old one is kept: a node that was removed while
 * it was down may hold leaderless writes that no other node has. Returns only on failure. */
static void rejoin(struct invocation *invocation, const struct config *config)
{
    char aside[PATH_MAX + 32];
    char error[1024];
    if (removed_data_replace(config->data_directory, &config->node, aside, sizeof aside, error,
                             sizeof error) != Q_OK) {
        log_event(LOG_ERROR, "start_over_failed", "data=\"%s\" reason=\"%s\"",
                  config->data_directory, error);
        return;
    }
    log_event(LOG_WARN, "starting_over", "data=\"%s\" reason=\"%s\"", aside,
              "this node was removed and joins anew; delete its old data unless status reports "
              "that data");
    start_again(invocation);
}

/* Waits at least a second, until the disk has space. `waited_s` accumulates across calls. Returns
 * false after a stop signal. */
static bool wait_for_space(const struct config *config, const char *reason, unsigned *waited_s)
{
    struct standby *standby = standby_new(config, "this node waits for space on its disk");
    notify_send("STATUS=waiting for space on the disk");
    bool goes_on = true;
    do {
        if ((*waited_s)++ % SPACE_LOG_EVERY == 0) {
            log_event(LOG_ERROR, "waiting_for_space", "data=\"%s\" reason=\"%s\"",
                      config->data_directory, reason);
        }
        goes_on = standby_serve(standby, reason);
    } while (goes_on && !data_directory_has_space(config->data_directory));
    standby_free(standby);
    return goes_on;
}

/* Opens the process, first healing damaged data if that is configured. Returns Q_EAGAIN if a stop
 * signal arrived while it waited with old or damaged data. */
static int open_healing(const struct config *config,
                        struct process **out_process,
                        char *error,
                        size_t error_size)
{
    int result = old_data_wait(config, error, error_size);
    result = result == Q_OK ? recover_cells_align(config, error, error_size) : result;
    if (result == Q_OK &&
        (config->node.starts_over || removed_data_rejoins(config->data_directory))) {
        result = removed_data_clear(config->data_directory, error, error_size);
    }
    if (result != Q_OK) {
        return result;
    }
    struct config *own = heap_alloc(sizeof *own);
    do {
        if (config->heals_damage && damage_is_marked(config)) {
            result = damage_heal(config, error, error_size);
            if (result != Q_OK) {
                break;
            }
        }
        *own = *config;
        damage_choose_contacts(own);
        result = process_new(own, out_process, error, error_size);
    } while (result == Q_ECORRUPT && config->heals_damage && damage_is_marked(config));
    heap_free(own);
    return result;
}

/* Opens the process, and waits while the disk is full, so that an operator who frees space need not
 * also restart the node. */
static int open_process(const struct config *config,
                        struct process **out_process,
                        char *error,
                        size_t error_size)
{
    const int finished = removed_data_finish_replace(config->data_directory, error, error_size);
    if (finished != Q_OK) {
        return finished;
    }
    for (size_t cell = 0; cell < config->cell_count; cell++) {
        char directory[sizeof config->data_directory];
        if (cell_config_directory(config, cell, directory, sizeof directory) &&
            !data_directory_has_space(directory)) {
            spare_files_delete(directory);
        }
    }
    for (unsigned waited_s = 0;;) {
        int result = Q_ENOSPC;
        if (data_directory_has_space(config->data_directory)) {
            result = open_healing(config, out_process, error, error_size);
        } else {
            (void)snprintf(error, error_size, "less than %llu MiB are free there",
                           (unsigned long long)data_directory_space_min(config->data_directory) >>
                               20);
        }
        if (result != Q_ENOSPC) {
            return result;
        }
        if (!wait_for_space(config, error, &waited_s)) {
            return Q_EAGAIN;
        }
    }
}

static void warn_of_profile(const struct config *config)
{
    const struct http_listener_config *own = &config->http[config->http_count - 1];
    if (config->tls.is_on && config->tls.cert[0] != '\0' && !config->tls.allows_plain) {
        if (config->admin_password[0] == '\0' && !config->tls.checks_clients) {
            (void)fprintf(stderr,
                          "quorate serve: warning: profile %s has no passwords: whoever reaches "
                          "%s:%u can read and change everything\n",
                          config->profile, own->listen.host, (unsigned)own->listen.port);
        }
        return;
    }
    if (config->admin_password[0] != '\0') {
        (void)fprintf(stderr,
                      "quorate serve: warning: profile %s has no TLS: whoever can intercept the "
                      "traffic of the peer port %s:%u can read and change everything\n",
                      config->profile, config->peer.host, (unsigned)config->peer.port);
        return;
    }
    (void)fprintf(stderr,
                  "quorate serve: warning: profile %s has neither TLS nor passwords: whoever "
                  "reaches %s:%u or %s:%u can read and change everything\n",
                  config->profile, own->listen.host, (unsigned)own->listen.port, config->peer.host,
                  (unsigned)config->peer.port);
}

static void log_memory(const struct config *config)
{
    const struct memory_budget *memory = &config->memory;
    if (memory->size == 0) {
        return;
    }
    log_event(LOG_INFO, "memory_budget",
              "bytes=%llu source=%s table=%zu block_cache=%zu log=%zu log_keep=%llu clients=%zu "
              "requests=%zu log_pending=%zu peer_queue=%zu changes=%zu value_size_max=%llu "
              "clients_max=%zu read_cache=%zu",
              (unsigned long long)memory->size, memory->source, config->table_memory,
              memory->block_cache, memory->log, (unsigned long long)config->node.log_keep_bytes,
              config->client_memory_max, memory->requests, memory->log_pending, memory->peer_queue,
              memory->changes, (unsigned long long)config->node.value_size_max,
              config->connections_max, memory->rows - config->table_memory);
    const uint64_t parts = (uint64_t)config->table_memory + memory->block_cache + memory->log +
                           config->client_memory_max + memory->requests + memory->log_pending;
    if (parts > memory->size) {
        log_event(LOG_WARN, "memory_overcommitted", "bytes=%llu parts=%llu reason=\"%s\"",
                  (unsigned long long)memory->size, (unsigned long long)parts,
                  "table-memory, log-keep-bytes or client-memory-max is too large for the budget");
    }
}

/* After start_again the kernel names the process after /proc/self/exe. */
static void restore_process_name(void)
{
    char name[16] = "";
    if (prctl(PR_GET_NAME, name) == 0 && strcmp(name, "exe") == 0) {
        (void)prctl(PR_SET_NAME, "quorate"); /* Only affects ps and top. */
    }
}

static int run(struct invocation *invocation, const struct config *config)
{
    const char *mismatch = sandbox_lua_mismatch();
    if (mismatch != NULL) {
        (void)fprintf(stderr,
                      "quorate serve: the linked Lua lays out its %s differently from Lua 5.1.5; "
                      "build Quorate with an unmodified Lua 5.1.5\n",
                      mismatch);
        return EXIT_ERROR;
    }
    /* These signals must not end the process before the node handles them, or while it waits for
     * space. */
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGUSR1, SIG_IGN);
    restore_process_name();
    log_configure((enum log_level)config->log_level, config->log_json);
    log_memory(config);
    if (config->is_insecure) {
        log_event(LOG_WARN, "insecure", "reason=\"%s\"",
                  "--insecure: ports may be reachable without TLS or without a password");
    }
    allocator_configure(config->memory.size);
    struct process *process = NULL;
    char error[1024];
    const int result = open_process(config, &process, error, sizeof error);
    if (result == Q_EAGAIN) {
        return EXIT_OK;
    }
    if (result == Q_EGONE && !data_directory_is_abandoned(config->data_directory)) {
        if (config->node.starts_over && removed_data_is_pending(config->data_directory)) {
            start_again(invocation);
        } else if (invocation->rejoins) {
            rejoin(invocation, config);
        }
    }
    if (result != Q_OK) {
        (void)fprintf(stderr, "quorate serve: %s\n", error);
        return result == Q_ELOCKED ? EXIT_LOCKED : EXIT_ERROR;
    }
    const struct server_hooks hooks = {
        .context = invocation, .reload = reload, .start_again = start_again};
    process_run(process, &hooks);
    process_free(process);
    log_event(LOG_INFO, "stopped", "data=\"%s\"", config->data_directory);
    return EXIT_OK;
}

int serve_main(int argc, char *const *argv, char *const *environment)
{
    struct invocation invocation = {argc, argv, environment, false};
    struct options options;
    struct config config;
    char error[800];
    program_expect_stop();
    (void)umask(077); /* RocksDB would make its files readable by all. */
    options_init(&options, &serve_options);
    int code = EXIT_USAGE;
    if (!load(&invocation, &options, error, sizeof error)) {
        (void)fprintf(stderr, "quorate serve: %s\n", error);
        goto out;
    }
    if (options.wants_help) {
        options_print_help(&serve_options, stdout);
        code = EXIT_OK;
        goto out;
    }
    options_print_warnings(&options);
    if (profile_chosen(&options) != NULL && options_number(&options, "cells") > 1) {
        (void)fprintf(stderr, "quorate serve: cells: to the clients of a profile a process is one "
                              "node; leave --cells out\n");
        goto out;
    }
    if (profile_chosen(&options) != NULL && profile_chosen(&options)->dialect == NULL &&
        options_is_set(&options, "tls-cert")) {
        (void)fprintf(stderr, "quorate serve: tls-cert: the clients of this profile have no TLS\n");
        goto out;
    }
    if (profile_chosen(&options) != NULL && profile_chosen(&options)->run != NULL) {
        unused_settings_warn(&options);
        options_print_warnings(&options);
        cli_tls_turn_off(); /* It connects only to its own nodes. */
        code = profile_chosen(&options)->run(&options);
        goto out;
    }
    if (!config_from_options(&options, &config, error, sizeof error)) {
        (void)fprintf(stderr, "quorate serve: %s\n", error);
        const bool only_checks =
            options_switch(&options, "check-config") || options_switch(&options, "print-config");
        code = config.failure_may_pass && !only_checks ? EXIT_TRY_AGAIN : EXIT_USAGE;
        goto out;
    }
    unused_settings_warn(&options);
    options_print_warnings(&options);
    if (options_switch(&options, "print-config")) {
        options_print(&options, stdout);
        code = EXIT_OK;
    } else if (options_switch(&options, "check-config")) {
        (void)puts("the configuration is sound");
        code = EXIT_OK;
    } else {
        invocation.rejoins = options_switch(&options, "auto-join") &&
                             (config.node.contact_count > 0 || config.node.joins_formed);
        if (config.profile != NULL) {
            warn_of_profile(&config);
        }
        code = run(&invocation, &config);
    }
out:
    options_deinit(&options);
    return code;
}
