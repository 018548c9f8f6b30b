/* What all commands that ask a node have in common: forms of output, and exit codes. */
#ifndef Q_CLI_TEXT_OUTPUT_H
#define Q_CLI_TEXT_OUTPUT_H

#include <stdio.h>

enum cli_output {
    CLI_TABLE, /* For people. */
    CLI_JSON,  /* As the node said it, or one object. */
    CLI_PLAIN  /* One thing a line, tabs between: for awk and cut. */
};

/* docs/reference/cli.md */
enum cli_exit {
    CLI_OK = 0,
    CLI_ERROR = 1,
    CLI_USAGE = 2,
    CLI_LOCKED = 3,
    CLI_KEY_NOT_FOUND = 4,
    CLI_OUTCOME_UNKNOWN = 5,
    CLI_CONDITION_FAILED = 6 /* Does not hold, and nothing was done. */
};

#endif
