#include "front/resp/resp_errand.h"

#include "front/resp/resp_session.h"

void resp_errand_yield(struct resp_errand *errand)
{
    struct resp_session *resp = errand->slot->resp;
    errand->has_yielded = true;
    resp->yielded_count++;
    session_wake(resp->session);
}

void resp_errands_resume(struct resp_session *resp)
{
    for (size_t i = 0; resp->yielded_count > 0 && i < resp->slot_capacity; i++) {
        const struct slot *slot = resp->slots[(resp->slot_first + i) % resp->slot_capacity];
        struct resp_errand *errand = slot != NULL ? slot->errand : NULL;
        if (errand != NULL && errand->has_yielded) {
            errand->has_yielded = false;
            resp->yielded_count--;
            errand->run(errand);
            session_wake(resp->session); /* For the others. */
            return;
        }
    }
}
