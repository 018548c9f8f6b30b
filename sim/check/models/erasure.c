#include "sim/check/models/erasure.h"

static bool is_by_quorum(const struct erasure_ask *ask)
{
    return ask->level >= CAUSAL_QUORUM;
}

void erasure_asks(struct erasure *erasure, struct erasure_ask *ask)
{
    const uint64_t own = erasure->known[ask->client];
    switch (ask->op) {
    case ERASURE_ADD: ask->elements = UINT64_C(1) << erasure->count++; return;
    case ERASURE_REMOVE:
        ask->covered = ask->elements & (own | (is_by_quorum(ask) ? erasure->added_on_many : 0));
        return;
    case ERASURE_READ: ask->covered = is_by_quorum(ask) ? erasure->removed_on_many : 0; return;
    }
}

void erasure_written(struct erasure *erasure, const struct erasure_ask *ask, uint32_t node)
{
    if (ask->op == ERASURE_ADD) {
        erasure->known[ask->client] |= ask->elements;
        erasure->added_on_many |= is_by_quorum(ask) ? ask->elements : 0;
        return;
    }
    const uint64_t news = ask->covered & ~erasure->removed[ask->client];
    for (uint32_t i = 0; i < erasure->count; i++) {
        if ((news >> i & 1) != 0) {
            erasure->removers[ask->client][i] = node;
        }
    }
    erasure->removed[ask->client] |= ask->covered;
    erasure->removed_on_many |= is_by_quorum(ask) ? ask->covered : 0;
}

/* Returns the elements that the client has removed through nodes that still have their disks. */
static uint64_t removed_by(const struct erasure *erasure,
                           uint32_t client,
                           const struct erasure_fate *fate)
{
    uint64_t removed = 0;
    for (uint32_t i = 0; i < erasure->count; i++) {
        if ((erasure->removed[client] >> i & 1) != 0 &&
            fate->survives(fate->context, erasure->removers[client][i])) {
            removed |= UINT64_C(1) << i;
        }
    }
    return removed;
}

void erasure_read(struct erasure *erasure,
                  const struct erasure_ask *ask,
                  uint64_t shown,
                  const struct erasure_fate *fate,
                  struct violation *violation)
{
    uint64_t gone = ask->covered;
    for (uint32_t client = 0; client < CAUSAL_CLIENTS_MAX; client++) {
        if (fate->is_final || (client == ask->client && ask->level != CAUSAL_ONE)) {
            gone |= removed_by(erasure, client, fate);
        }
    }
    if ((shown & gone) != 0) {
        violation_report(violation, "erasure",
                         "client %u is shown element %d, which an acknowledged removal covered",
                         ask->client, __builtin_ctzll(shown & gone));
    } else if (shown >> erasure->count != 0) {
        violation_report(violation, "erasure", "client %u is shown %llx; only %u were added",
                         ask->client, (unsigned long long)shown, erasure->count);
    }
    erasure->known[ask->client] |= shown;
}
