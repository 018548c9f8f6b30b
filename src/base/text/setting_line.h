/* The syntax of one line of the configuration file: `name = value`, quotes and comments. */
#ifndef Q_BASE_TEXT_SETTING_LINE_H
#define Q_BASE_TEXT_SETTING_LINE_H

#include "base/bytes.h"

enum setting_line_kind {
    SETTING_LINE_EMPTY,     /* Blanks or a comment. */
    SETTING_LINE_SECTION,   /* [name] */
    SETTING_LINE_VALUE,     /* name = value, or name: value */
    SETTING_LINE_NO_EQUALS, /* name value */
    SETTING_LINE_BAD_QUOTE, /* The value opens a quote, and does not end by closing it. */
    SETTING_LINE_MALFORMED
};

/* All parts borrow from the line. */
struct setting_line {
    enum setting_line_kind kind;
    struct bytes name;
    struct bytes value;
    /* The value as release 0.1.0 read it: with quotes, no-break spaces and a # comment. */
    struct bytes literal;
};

struct setting_line setting_line_parse(struct bytes line);

/* `text` without blanks at its ends and a comment after it. */
struct bytes setting_strip_comment(struct bytes text);
/* `text` without blanks at its ends, and without the quotes around it if it has them. */
struct bytes setting_unquote(struct bytes text);
/* The quote that a file needs around `value` to read it back, or "" if it needs none. */
const char *setting_quote_for(struct bytes value);

#endif
