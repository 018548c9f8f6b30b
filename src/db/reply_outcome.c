#include "db/reply_outcome.h"

#include "base/inline.h"
#include "db/reply.h"

static const struct {
    char prefix[16];
    enum reply_outcome outcome;
} PREFIXES[] = {
    {"REQIDEXPIRED ", REPLY_OUTCOME_ID_EXPIRED}, {"ELSEWHERE ", REPLY_OUTCOME_REDIRECT},
    {"OUTCOMEUNKNOWN ", REPLY_OUTCOME_IN_DOUBT}, {"CLUSTERDOWN ", REPLY_OUTCOME_NO_LEADER},
    {"TRYAGAIN ", REPLY_OUTCOME_TRY_AGAIN},      {"BUSY ", REPLY_OUTCOME_BUSY},
    {"NOREPLICAS ", REPLY_OUTCOME_REFUSED},      {"CAUSAL ", REPLY_OUTCOME_REFUSED},
    {"MOVED ", REPLY_OUTCOME_REFUSED},           {"HALTED ", REPLY_OUTCOME_REFUSED},
    {"NOSPACE ", REPLY_OUTCOME_NO_SPACE},
};

Q_NOINLINE enum reply_outcome reply_outcome_of_error(struct bytes text)
{
    for (size_t i = 0; i < sizeof PREFIXES / sizeof PREFIXES[0]; i++) {
        if (bytes_starts_with(text, PREFIXES[i].prefix)) {
            return PREFIXES[i].outcome;
        }
    }
    return REPLY_OUTCOME_FAILED;
}

enum reply_outcome reply_outcome_of(struct bytes reply)
{
    const bool is_error = reply.size > 0 && reply.data[0] == REPLY_ERROR;
    return is_error ? reply_outcome_of_error(reply_error_text(reply)) : REPLY_OUTCOME_DONE;
}
