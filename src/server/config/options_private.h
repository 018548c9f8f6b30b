/* What the readers of settings (flags, environment, file) share. */
#ifndef Q_SERVER_CONFIG_OPTIONS_PRIVATE_H
#define Q_SERVER_CONFIG_OPTIONS_PRIVATE_H

#include "server/config/options.h"

/* Where an error text goes. */
struct option_error {
    char *text;
    size_t size;
};

/* Whether help, the reference, completions and suggestions offer it. */
static inline bool option_is_listed(const struct option_spec *spec)
{
    return spec->help[0] != '\0';
}

/* The title of the group that begins at `spec`, or NULL. */
const char *options_heading(const struct option_table *table, const struct option_spec *spec);

/* NULL: there is no such setting. */
const struct option_spec *options_find(const struct option_table *table, const char *name);

/* The same in any case, and with _ for -. */
const struct option_spec *options_find_loosely(const struct option_table *table, struct bytes name);

/* Checks `text`, and writes its canonical spelling: "true" for "Yes", "5000" for "5s". False:
 * `error` has the reason, without the setting's name. */
bool options_read_value(const struct options *options,
                        const struct option_spec *spec,
                        const char *text,
                        char out[OPTION_VALUE_SIZE_MAX],
                        struct option_error error);

/* Release 0.1.0 took quotes, a tilde or a comment as part of a path, and may have put data there.
 * If `literal` exists, it replaces the path that was just set, with a warning. */
void options_keep_literal_path(struct options *options,
                               const struct option_spec *spec,
                               struct bytes literal);

/* A file gives its value as in release 0.1.0, with quotes and # in it, because clients send the
 * same bytes. The other texts of that release were refused if they had such characters. */
bool options_is_literal(const struct option_spec *spec);

/* For an operand too many. True, with the error, if it may be the value of a switch. */
bool options_refuse_switch_value(const struct options *options, struct option_error error);

/* Checks and stores. `origin` as in struct option_value; `label` is how the error names the
 * setting. False: error filled. */
bool options_set(struct options *options,
                 const struct option_spec *spec,
                 const char *text,
                 const char *origin,
                 struct option_error error);

/* As options_set, but behind what the setting already has. */
bool options_append(struct options *options,
                    const struct option_spec *spec,
                    const char *text,
                    const char *origin,
                    struct option_error error);

/* True when the value still is the default. */
bool options_is_default(const struct options *options, const struct option_spec *spec);

/* Another default, from `origin`: stored unless somebody gave the setting a value. An empty text
 * unsets it. */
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

/* Adds what the file says to what is still at its default. */
bool options_load_file(struct options *options, const char *path, struct option_error error);

#endif
