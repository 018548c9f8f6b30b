/* What the readers of settings (flags, environment, file) share. */
#ifndef Q_SERVER_CONFIG_OPTIONS_PRIVATE_H
#define Q_SERVER_CONFIG_OPTIONS_PRIVATE_H

#include "server/config/options.h"

/* Where an error text goes. */
struct option_error {
    char *text;
    size_t size;
};

/* NULL: there is no such setting. */
const struct option_spec *options_find(const struct option_table *table, const char *name);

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
