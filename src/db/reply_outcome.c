#include "db/reply_outcome.h"

#include "base/inline.h"
#include "db/reply.h"

static const struct {
    char prefix[16];
    size_t size;
    enum reply_outcome outcome;
} ERRORS[] = {[ERROR_NONE] = {.outcome = REPLY_OUTCOME_DONE},
              [ERROR_OTHER] = {.outcome = REPLY_OUTCOME_FAILED},
#define ERROR_ROW(prefix, outcome) {#prefix, sizeof #prefix - 1, REPLY_OUTCOME_##outcome},
              ERROR_CODES(ERROR_ROW)
#undef ERROR_ROW
};

Q_NOINLINE static enum error_code code_of_text(struct bytes text)
{
    for (size_t i = ERROR_OTHER + 1; i < sizeof ERRORS / sizeof ERRORS[0]; i++) {
        const size_t size = ERRORS[i].size;
        if (text.size > size && text.data[size] == ' ' &&
            memcmp(text.data, ERRORS[i].prefix, size) == 0) {
            return (enum error_code)i;
        }
    }
    return ERROR_OTHER;
}

enum error_code reply_error_code(struct bytes reply)
{
    const bool is_error = reply.size > 0 && reply.data[0] == REPLY_ERROR;
    return is_error ? code_of_text(reply_error_text(reply)) : ERROR_NONE;
}

const char *error_prefix(enum error_code error)
{
    return ERRORS[error].prefix;
}

enum reply_outcome error_outcome(enum error_code error)
{
    return ERRORS[error].outcome;
}

enum reply_outcome reply_outcome_of(struct bytes reply)
{
    return error_outcome(reply_error_code(reply));
}

enum reply_outcome reply_outcome_of_error(struct bytes text)
{
    return error_outcome(code_of_text(text));
}
