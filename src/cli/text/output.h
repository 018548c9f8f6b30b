/* The output formats and exit codes that all CLI commands share. */
#ifndef Q_CLI_TEXT_OUTPUT_H
#define Q_CLI_TEXT_OUTPUT_H

#include <stdio.h>

enum cli_output {
    CLI_TABLE, /* For people. */
    CLI_JSON,  /* The node's own answer, or one object. */
    CLI_PLAIN  /* One tab-separated record per line, for awk and cut. */
};

/* The exit codes are documented in docs/reference/cli.md. */
enum cli_exit {
    CLI_OK = 0,
    CLI_ERROR = 1,
    CLI_USAGE = 2,
    CLI_LOCKED = 3,
    CLI_KEY_NOT_FOUND = 4,
    CLI_OUTCOME_UNKNOWN = 5,
    CLI_CONDITION_FAILED = 6 /* A condition does not hold, and nothing was done. */
};

#endif
