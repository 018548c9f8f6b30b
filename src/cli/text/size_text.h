/* Formats a number of bytes for people, as in "3.8 MiB". */
#ifndef Q_CLI_TEXT_SIZE_TEXT_H
#define Q_CLI_TEXT_SIZE_TEXT_H

#include <stdint.h>

#define SIZE_TEXT_SIZE 24

/* Returns `out`. */
const char *size_text(int64_t bytes, char out[SIZE_TEXT_SIZE]);

#endif
