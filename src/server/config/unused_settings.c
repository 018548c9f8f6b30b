#include "server/config/unused_settings.h"

#include "server/config/options_private.h"

#include <string.h>

/* True if the user, not a profile, has set a value other than the default. A default value is
 * ignored because sample files and --print-config list the defaults. */
static bool is_changed(const struct options *options, const char *name)
{
    const struct option_spec *spec = options_find(options->table, name);
    return !options_is_default(options, spec) &&
           strncmp(options_origin(options, name), "profile ", strlen("profile ")) != 0 &&
           strcmp(options_text(options, name), spec->fallback) != 0;
}

void unused_settings_warn(struct options *options)
{
    const char *profile = options_text(options, "profile");
    const bool has_profile =
        strcmp(profile, options_find(options->table, "profile")->fallback) != 0;
    const bool joins = options_is_set(options, "join") || options_switch(options, "await-invite");
    const bool never_founds = strcmp(options_text(options, "bootstrap"), "never") == 0;
    const bool has_scripts = options_switch(options, "scripts");
    /* The container image sets QUORATE_BIND, whatever it is started as. */
    const bool is_bind_of_image = strcmp(options_origin(options, "bind"), "QUORATE_BIND") == 0;
    const struct {
        const char *name;
        bool is_unused;
        const char *reason;
    } rules[] = {
        {"token", strcmp(profile, "replicas") != 0,
         "without --profile replicas, and protects nothing; see quorate user --help"},
        {"bind", !has_profile && !is_bind_of_image,
         "without a --profile; use listen, http and peer"},
        {"linger-ms", has_profile, "with a --profile"},
        {"bootstrap", !has_profile && !options_is_set(options, "cluster") && !never_founds,
         "without cluster"},
        {"shards", !has_profile && joins, "on a node that joins a cluster; see quorate reshard"},
        {"replication", !has_profile && joins,
         "on a node that joins a cluster; see quorate keyspace alter"},
        {"cell-port-step", options_number(options, "cells") == 1, "with one cell"},
        {"send-thread", has_profile, "with a profile"},
        {"script-time-ms", !has_scripts, "while scripts is false"},
        {"script-memory-max", !has_scripts, "while scripts is false"},
    };
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (rules[i].is_unused && is_changed(options, rules[i].name)) {
            options_warn(options, "%s has no effect %s", rules[i].name, rules[i].reason);
        }
    }
}
