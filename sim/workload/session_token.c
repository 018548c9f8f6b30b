#include "sim/workload/session_token.h"

#include "front/resp/resp_session.h"
#include "front/session_private.h"

const struct token *session_token_of(const struct session *session)
{
    return session != NULL ? session->resp->token : NULL;
}
