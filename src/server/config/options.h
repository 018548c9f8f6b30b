/* Parses the settings of a command. One table describes them; parsing, help and the reference all
 * derive from it.
 *
 * A setting has one name everywhere: `--heartbeat-ms 50` on the command line,
 * QUORATE_HEARTBEAT_MS=50 in the environment, `heartbeat-ms = 50` in the file. A flag overrides the
 * environment, the environment the file, and the file the default. --print-config shows each value
 * and its origin. An unknown, malformed or out-of-range setting is an error that names the setting
 * and its origin; no value is silently ignored or clamped.
 */
#ifndef Q_SERVER_CONFIG_OPTIONS_H
#define Q_SERVER_CONFIG_OPTIONS_H

#include "base/os/buf.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

enum option_kind {
    OPTION_TEXT,
    OPTION_TEXTS,     /* May be given several times; options_texts tells them apart. */
    OPTION_PATH,      /* Of a file or directory; ~/ is the home directory. */
    OPTION_ADDRESS,   /* host:port; `min` is the default port, 0 = none. */
    OPTION_ADDRESSES, /* A comma-separated list of OPTION_ADDRESS. */
    OPTION_URLS,      /* Read by commands/cluster_options.h, which keeps passwords out of errors. */
    OPTION_LISTENERS, /* Entries key=value,key=value..., blanks between; the setting may be given
                       * several times in one place (listener_config.h). */
    OPTION_NUMBER,    /* Decimal, min..max; a duration if the name ends in -us, -ms or -s. */
    OPTION_SIZE,      /* Bytes, min..max, with or without a unit (base/text/quantity.h). */
    OPTION_MEMORY,    /* A SIZE, or a share of the memory from 1% to 100%: see options_percent. */
    OPTION_SWITCH,    /* true or false; the bare flag means true. */
    OPTION_CHOICE     /* One of `choices`, in any case. */
};

/* A default for a SIZE that means "the program chooses the value". The user may give this word
 * too. */
#define OPTION_AUTO "auto"

struct option_spec {
    const char *name; /* The flag's name, and the key in the file. */
    enum option_kind kind;
    bool not_in_file;     /* Allowed only as a flag or in the environment. */
    const char *fallback; /* The default, in the form a user would write it; empty = not set. */
    const char *help;     /* Without a final period. */
    uint64_t min;         /* NUMBER and SIZE. */
    uint64_t max;
    const char *choices; /* CHOICE: "a|b|c". */
};

/* A heading in the help and the reference. Its settings run from `first` to the next group's
 * `first`. */
struct option_group {
    const char *title; /* Begins with a lower-case letter. */
    const char *first; /* The name of a listed setting. */
};

struct option_table {
    const char *command;  /* "serve" */
    const char *purpose;  /* One sentence. */
    const char *examples; /* Lines, each with its newline. */
    const struct option_spec *specs;
    size_t count;
    const struct option_group *groups; /* NULL = one list without headings. */
    size_t group_count;
    bool has_settings;    /* Besides flags, it reads the environment and a file. */
    const char *operands; /* As the usage line has them: "N HOST:PORT", "[stop]"; NULL = none. */
    size_t operands_min;
    size_t operands_max; /* At most OPTION_OPERANDS_MAX. */
    const char *rest;    /* What may follow "--", or NULL. */
    /* Says what replaces the setting `name` of Redis, or returns NULL. May be NULL. */
    const char *(*redis_advice)(struct bytes name);
};

#define OPTION_OPERANDS_MAX    128  /* `recover plan` takes a report of each node. */
#define OPTION_VALUE_SIZE_MAX  4096 /* 128 IPv4 addresses with ports and commas fit. */
#define OPTION_ORIGIN_SIZE_MAX 300

struct option_value {
    char text[OPTION_VALUE_SIZE_MAX];
    char origin[OPTION_ORIGIN_SIZE_MAX]; /* "default", "flag", "QUORATE_X", "file.conf:12". */
};

struct options {
    const struct option_table *table;
    struct option_value *values;               /* Owned. One per spec. */
    const char *operands[OPTION_OPERANDS_MAX]; /* Borrowed from argv; unused entries are NULL. */
    size_t operand_count;
    char *const *rest; /* Borrowed from argv: what follows "--". */
    size_t rest_count;
    char *const *environment; /* Borrowed: what options_load was given; NULL before. */
    bool wants_help;
    /* The name of a switch that was followed by a boolean word, as in `--insecure true`, or NULL.
     * Such a word is not the switch's value; this is kept to explain the error. */
    const char *switch_before_boolean;
    const char *boolean;
    struct buf warnings; /* Owned. Lines that are not printed yet. */
};

/* Sets every setting to its default. */
void options_init(struct options *options, const struct option_table *table);
void options_deinit(struct options *options);

/* Reads flags (argv without program and command), then environment (NULL-terminated), then the file
 * that the setting "config" names. False: `error` says what is wrong and where. With --help,
 * wants_help is set and nothing else is looked at. */
bool options_load(struct options *options,
                  int argc,
                  char *const *argv,
                  char *const *environment,
                  char *error,
                  size_t error_size);

/* Calls options_init and options_load. Returns false if the command must exit with *out_code
 * because its help or an error was printed. The caller calls options_deinit in any case. */
bool options_begin(struct options *options,
                   const struct option_table *table,
                   int argc,
                   char *const *argv,
                   char *const *environment,
                   int *out_code);

/* The setting must be in the table. Borrowed until the options change. */
const char *options_text(const struct options *options, const char *name);
const char *options_origin(const struct options *options, const char *name);
/* True if the value is not empty, whether given or default. Check this before options_number if the
 * setting has no default. */
bool options_is_set(const struct options *options, const char *name);
/* True if the value has another origin than the default, even if it is empty or equal to that. */
bool options_is_given(const struct options *options, const char *name);
/* Like options_text, but NULL for an empty value. */
const char *options_text_or_null(const struct options *options, const char *name);
uint64_t options_number(const struct options *options, const char *name);
/* Returns the percentage of an OPTION_MEMORY, or 0 if the value is a size. */
uint64_t options_percent(const struct options *options, const char *name);
/* Gets the text with index `at` of an OPTION_TEXTS, without a terminator. Returns false past the
 * last one. */
bool options_texts(const struct options *options,
                   const char *name,
                   size_t at,
                   const char **out_text,
                   size_t *out_size);
bool options_switch(const struct options *options, const char *name);
/* Returns the borrowed value of any environment variable, or NULL if it is unset or empty. */
const char *options_variable(const struct options *options, const char *name);
/* Sets a default that is known only at run time. */
void options_set_default(struct options *options, const char *name, const char *text);

/* Notes something that is accepted, but may not be what the user meant. options_begin prints the
 * warnings of loading; others wait for options_print_warnings, which writes them to stderr. */
void options_warn(struct options *options, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void options_print_warnings(struct options *options);

/* `name = value  ; origin`, one a line: itself a valid file. */
void options_print(const struct options *options, FILE *out);
void options_print_help(const struct option_table *table, FILE *out);
/* One row of a list in help: `name`, and beside it `text`, wrapped. */
void options_print_help_row(const char *name, const char *text, FILE *out);

#endif
