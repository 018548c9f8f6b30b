/* Generates docs/reference/configuration.md from the tables of settings. */
#include "base/check.h"
#include "base/text/quantity.h"
#include "server/commands/command_table.h"
#include "server/commands/commands.h"
#include "server/config/config.h"
#include "server/config/options_private.h"

#include <string.h>

/* A flag that at least this many commands have in the same form is described only once. */
#define SHARED_USES_MIN 3
/* A section refers to the last one if they have at least this many other flags in common. */
#define REPEATED_FLAGS_MIN 3

/* Shared flags that commands take together. A command that has all of a set names only the set. */
struct flag_set {
    const char *name;
    const char *flags[10]; /* Ends with NULL. */
};

static const struct flag_set flag_sets[] = {
    {"connection", {"url", "tls", "tls-ca", "tls-cert", "tls-key"}},
    {"administration", {"http", "output", "timeout-ms"}},
    {"storage",
     {"encryption-key-file", "s3-endpoint", "s3-region", "s3-addressing", "s3-ca-file",
      "s3-credentials-file", "s3-profile", "s3-part-size", "s3-timeout-ms"}},
};
#define FLAG_SET_COUNT (sizeof flag_sets / sizeof flag_sets[0])

static const char *const introduction =
    "# Configuration\n"
    "\n"
    "Generated from `src/server/commands/command_table.c`; do not edit.\n"
    "\n"
    "A setting of `quorate serve` has one name everywhere: `--heartbeat-ms 50` or\n"
    "`--heartbeat-ms=50` on the command line, `QUORATE_HEARTBEAT_MS=50` in the environment,\n"
    "`heartbeat-ms = 50` in the file that `--config` names. A flag wins over the environment, and\n"
    "that over the file; `--print-config` shows every value and its origin.\n"
    "\n"
    "An unknown flag or key, a malformed value, one out of range, or a setting given twice in one\n"
    "place ends the program with exit code 2. An unknown `QUORATE_` variable is only a warning, "
    "and\n"
    "so is a setting without effect, such as `token` without the profile `replicas`.\n"
    "\n"
    "- The file has one `name = value` a line, of at most 4,094 bytes, and no sections. It may be\n"
    "  UTF-8 or UTF-16, with any line ends. A comment begins with `#` or `;`, at the start of a\n"
    "  line or after a blank. Put a value in quotes to keep ` #`, ` ;` or blanks at its ends.\n"
    "  `token` is the exception: quotes and `#` are part of it, and only ` ;` ends it.\n"
    "- The other commands read `QUORATE_TLS_CA`, `QUORATE_TLS_CERT` and `QUORATE_TLS_KEY` too, so\n"
    "  `serve` warns when one overrides the file, and `quorate dev` keeps them from its nodes.\n"
    "- A size is in bytes, or has a unit: `512M`, `512mb`, `512MiB`, `0.5G`. K, M, G and T are\n"
    "  powers of 1024 in every spelling.\n"
    "- A setting whose name ends in `-us`, `-ms` or `-s` takes a number of that unit, or a\n"
    "  duration: `5s`, `1h30m`, `90d`. The units are us, ms, s, m, h, d and w.\n"
    "- A switch, listed without values, is true, yes, on or 1, or else false, no, off or 0. As a\n"
    "  flag its name alone means true; write `--scripts=false` for the opposite. Switches,\n"
    "  units and words take any case.\n"
    "- In a path, `~/` is the home directory. If a path exists exactly as written, including a\n"
    "  tilde, quotes or a comment, that one is used, with a warning.\n"
    "- An address is HOST:PORT, with brackets around an IPv6 number; without HOST it is 0.0.0.0. "
    "An\n"
    "  address that others can reach needs TLS and a password, or `insecure`. Port 0 lets the\n"
    "  system choose for `listen` and `http`; the log line `serving` tells which.\n"
    "- An address without a port has the [default one](addresses.md).\n"
    "- `listener` is described under [Listeners](clients.md#listeners). It may be given several\n"
    "  times, and one value may hold several with blanks between.\n"
    "\n"
    "`election-min-ms` is at least twice `heartbeat-ms`, and below `election-max-ms`.\n"
    "`replace-after-ms` is 0 or at least `dead-after-ms`. All nodes should have the same times "
    "and\n"
    "`value-size-max`. [SIGHUP](../guide/operations.md#start-stop-and-rolling-restart) changes "
    "only\n"
    "the log settings and the TLS files.\n";

static void write_size(uint64_t value, FILE *out)
{
    char text[QUANTITY_TEXT_SIZE];
    (void)fputs(quantity_format_size(value, text), out);
}

static void write_kind(const struct option_spec *spec, FILE *out)
{
    switch (spec->kind) {
    case OPTION_TEXT: (void)fputs("text", out); break;
    case OPTION_TEXTS: (void)fputs("text, several times", out); break;
    case OPTION_PATH: (void)fputs("path", out); break;
    case OPTION_ADDRESS: (void)fputs("HOST:PORT", out); break;
    case OPTION_ADDRESSES: (void)fputs("HOST:PORT,...", out); break;
    case OPTION_URLS: (void)fputs("[URL,...](cli.md#naming-a-cluster)", out); break;
    case OPTION_LISTENERS: (void)fputs("listeners", out); break;
    case OPTION_SWITCH: break;
    case OPTION_CHOICE: (void)fputs(spec->choices, out); break;
    case OPTION_NUMBER:
        (void)fprintf(out, "%llu to %llu", (unsigned long long)spec->min,
                      (unsigned long long)spec->max);
        break;
    case OPTION_SIZE:
    case OPTION_MEMORY:
        write_size(spec->min, out);
        (void)fputs(" to ", out);
        write_size(spec->max, out);
        break;
    }
}

static void write_row(const struct option_spec *spec, bool is_setting, FILE *out)
{
    (void)fprintf(out, "- `--%s`", spec->name);
    if (spec->kind != OPTION_SWITCH) {
        (void)fputs(" (", out);
        write_kind(spec, out);
        if (spec->fallback[0] != '\0') {
            (void)fprintf(out, "; default `%s`", spec->fallback);
        }
        (void)fputc(')', out);
    } else if (strcmp(spec->fallback, "true") == 0) {
        (void)fputs(" (default `true`)", out);
    }
    (void)fprintf(out, ": %s%s\n", spec->help,
                  is_setting && spec->not_in_file ? "; not in the file" : "");
}

static bool is_same(const struct option_spec *a, const struct option_spec *b)
{
    return strcmp(a->name, b->name) == 0 && a->kind == b->kind && a->min == b->min &&
           a->max == b->max && strcmp(a->fallback, b->fallback) == 0 &&
           strcmp(a->help, b->help) == 0 &&
           (a->kind != OPTION_CHOICE || strcmp(a->choices, b->choices) == 0);
}

struct search {
    const struct option_spec *spec;
    size_t uses;
};

static void count_uses(void *context, const struct option_table *table)
{
    struct search *search = context;
    for (size_t i = 0; i < table->count; i++) {
        search->uses += is_same(search->spec, &table->specs[i]) ? 1 : 0;
    }
}

/* Among the definitions of flags with the searched name, finds the one that most commands share. */
static void find_usual_form(void *context, const struct option_table *table)
{
    struct search *best = context;
    for (size_t i = 0; i < table->count; i++) {
        struct search form = {.spec = &table->specs[i]};
        if (strcmp(form.spec->name, best->spec->name) == 0) {
            program_each_table(count_uses, &form);
            *best = form.uses > best->uses ? form : *best;
        }
    }
}

static bool is_shared(const struct option_spec *spec)
{
    struct search usual = {.spec = spec};
    program_each_table(find_usual_form, &usual);
    return usual.uses >= SHARED_USES_MIN && is_same(usual.spec, spec);
}

static bool set_has_flag(const struct flag_set *set, const char *name)
{
    for (size_t i = 0; set->flags[i] != NULL; i++) {
        if (strcmp(set->flags[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static bool table_has_set(const struct option_table *table, const struct flag_set *set)
{
    size_t found = 0;
    for (size_t i = 0; i < table->count; i++) {
        found += set_has_flag(set, table->specs[i].name) && is_shared(&table->specs[i]) ? 1 : 0;
    }
    return set->flags[found] == NULL;
}

static bool is_named_by_set(const struct option_table *table, const struct option_spec *spec)
{
    for (size_t i = 0; i < FLAG_SET_COUNT; i++) {
        if (set_has_flag(&flag_sets[i], spec->name) && table_has_set(table, &flag_sets[i])) {
            return true;
        }
    }
    return false;
}

static void write_shared_names(const struct option_table *table, FILE *out)
{
    static const char *const label = "\n[Shared](#shared-flags):";
    size_t count = 0;
    for (size_t i = 0; i < FLAG_SET_COUNT; i++) {
        if (table_has_set(table, &flag_sets[i])) {
            (void)fprintf(out, "%s %s", count++ == 0 ? label : ",", flag_sets[i].name);
        }
    }
    for (size_t i = 0; i < table->count; i++) {
        const struct option_spec *spec = &table->specs[i];
        if (is_shared(spec) && !is_named_by_set(table, spec)) {
            (void)fprintf(out, "%s `--%s`", count++ == 0 ? label : ",", spec->name);
        }
    }
    (void)fputs(count > 0 ? ".\n" : "", out);
}

struct page {
    FILE *out;
    const struct option_table
        *previous; /* The last section, which this one may refer to; or NULL. */
};

/* Whether the last section has the same flag, as `keyspace create` has those of `alter`. */
static bool is_repeated(const struct page *page, const struct option_spec *spec)
{
    if (page->previous == NULL || page->previous->has_settings || is_shared(spec)) {
        return false;
    }
    for (size_t i = 0; i < page->previous->count; i++) {
        if (is_same(spec, &page->previous->specs[i])) {
            return true;
        }
    }
    return false;
}

static size_t count_repeated(const struct page *page, const struct option_table *table)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++) {
        count += is_repeated(page, &table->specs[i]) ? 1 : 0;
    }
    return count;
}

static void write_repeated_names(const struct page *page, const struct option_table *table)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++) {
        if (is_repeated(page, &table->specs[i])) {
            (void)fprintf(page->out, "%s `--%s`", count++ == 0 ? "\nAs above:" : ",",
                          table->specs[i].name);
        }
    }
    (void)fputs(count > 0 ? ".\n" : "", page->out);
}

static void write_table(void *context, const struct option_table *table)
{
    struct page *page = context;
    FILE *out = page->out;
    if (table->count == 0) {
        return;
    }
    (void)fprintf(out, "\n## quorate %s\n\n%s\n", table->command, table->purpose);
    write_shared_names(table, out);
    if (count_repeated(page, table) < REPEATED_FLAGS_MIN) {
        page->previous = NULL;
    }
    write_repeated_names(page, table);
    size_t row_count = 0;
    for (size_t i = 0; i < table->count; i++) {
        const struct option_spec *spec = &table->specs[i];
        const char *heading = options_heading(table, spec);
        if (heading != NULL) {
            (void)fprintf(out, "\n### %c%s\n", heading[0] - 'a' + 'A', heading + 1);
            row_count = 0;
        }
        if (!is_shared(spec) && !is_repeated(page, spec)) {
            (void)fputs(row_count++ == 0 ? "\n" : "", out);
            write_row(spec, table->has_settings, out);
        }
    }
    page->previous = table;
}

static void write_flag_sets(FILE *out)
{
    (void)fputs("| set | flags |\n|---|---|\n", out);
    for (size_t i = 0; i < FLAG_SET_COUNT; i++) {
        (void)fprintf(out, "| %s |", flag_sets[i].name);
        for (size_t k = 0; flag_sets[i].flags[k] != NULL; k++) {
            (void)fprintf(out, "%s `--%s`", k == 0 ? "" : ",", flag_sets[i].flags[k]);
        }
        (void)fputs(" |\n", out);
    }
    (void)fputc('\n', out);
}

struct shared_rows {
    FILE *out;
    const char *written[64]; /* Names of the flags already written. */
    size_t count;
};

static void write_shared_rows(void *context, const struct option_table *table)
{
    struct shared_rows *rows = context;
    for (size_t i = 0; i < table->count; i++) {
        const struct option_spec *spec = &table->specs[i];
        size_t at = 0;
        while (at < rows->count && strcmp(rows->written[at], spec->name) != 0) {
            at++;
        }
        if (at == rows->count && is_shared(spec)) {
            Q_CHECK(at < sizeof rows->written / sizeof rows->written[0]);
            rows->written[rows->count++] = spec->name;
            write_row(spec, false, rows->out);
        }
    }
}

void options_write_reference(FILE *out)
{
    (void)fputs(introduction, out);
    program_each_table(write_table, &(struct page){.out = out});
    (void)fputs("\n## Shared flags\n\n", out);
    write_flag_sets(out);
    program_each_table(write_shared_rows, &(struct shared_rows){.out = out});
}
