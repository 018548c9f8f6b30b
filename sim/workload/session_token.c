#include "sim/workload/session_token.h"

#include "front/resp/session.h"
#include "front/session/session_private.h"

const struct token *session_token_of(const struct session *session)
{
    return session != NULL ? session->resp->token : NULL;
}
