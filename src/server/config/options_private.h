/* Functions shared by the readers of settings (flags, environment and file). */
#ifndef Q_SERVER_CONFIG_OPTIONS_PRIVATE_H
#define Q_SERVER_CONFIG_OPTIONS_PRIVATE_H

#include "server/config/options.h"

/* Where an error text goes. */
struct option_error {
    char *text;
    size_t size;
};

/* The title of the group that begins at `spec`, or NULL. */
const char *options_heading(const struct option_table *table, const struct option_spec *spec);

/* NULL: there is no such setting. */
const struct option_spec *options_find(const struct option_table *table, const char *name);

/* Like options_find, but ignores case and accepts _ for -. */
const struct option_spec *options_find_loosely(const struct option_table *table, struct bytes name);

/* Checks `text`, and writes its canonical spelling: "true" for "Yes", "5000" for "5s". False:
 * `error` has the reason, without the setting's name. */
bool options_read_value(const struct options *options,
                        const struct option_spec *spec,
                        const char *text,
                        char out[OPTION_VALUE_SIZE_MAX],
                        struct option_error error);

/* Keeps old data directories working. Release 0.1.0 took quotes, a tilde or a comment as part of a
 * path, and may have put data there. `literal` is the path as that release read it. If it exists,
 * it replaces the path that was just set, with a warning. */
void options_keep_literal_path(struct options *options,
                               const struct option_spec *spec,
                               struct bytes literal);

/* True if the configuration file gives this setting's value literally, including any quotes and #.
 * That holds only for `token`: release 0.1.0 read it that way, and existing clients send those same
 * bytes. */
bool options_is_literal(const struct option_spec *spec);

/* Call it for a surplus operand. Returns true, and fills `error`, if the operand may have been
 * meant as the value of a switch. */
bool options_refuse_switch_value(const struct options *options, struct option_error error);

/* Validates and stores a value. `origin` is as in struct option_value. After false, `error` has the
 * reason. */
bool options_set(struct options *options,
                 const struct option_spec *spec,
                 const char *text,
                 const char *origin,
                 struct option_error error);

/* Like options_set, but appends to the setting's present value. */
bool options_append(struct options *options,
                    const struct option_spec *spec,
                    const char *text,
                    const char *origin,
                    struct option_error error);

/* True when the value still is the default. */
bool options_is_default(const struct options *options, const struct option_spec *spec);

/* Sets a new default that comes from `origin`, unless the setting has been given a value. An empty
 * text unsets it. */
bool options_offer(struct options *options,
                   const char *name,
                   const char *text,
                   const char *origin,
                   struct option_error error);

/* The value of an OPTION_ADDRESS or OPTION_ADDRESSES with default ports added and blanks removed.
 * False: `error` says why it is refused, without naming the setting. */
bool options_read_addresses(const struct option_spec *spec,
                            const char *text,
                            char out[OPTION_VALUE_SIZE_MAX],
                            struct option_error error);

/* Loads the file. It sets only those settings that still have their default. */
bool options_load_file(struct options *options, const char *path, struct option_error error);

#endif
