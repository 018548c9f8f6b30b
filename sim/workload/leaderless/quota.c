#include "sim/workload/leaderless/quota.h"

#include "base/hash.h"
#include "sim/world/world.h"

#include <stdio.h>

#define TTL_MS 300

void quota_init(struct quota *quota, const struct world *world, uint32_t client)
{
    *quota = (struct quota){.client = client};
    prng_init(&quota->prng,
              hash_bytes_seeded(bytes_of_text("quota"), world->options.seed) ^ client);
}

bool quota_is_due(struct quota *quota, const struct world *world)
{
    switch (quota->next) {
    case QUOTA_SET: return prng_chance(&quota->prng, 1, 16);
    case QUOTA_DECREMENT: return true;
    case QUOTA_READ: break;
    }
    return world->now_us >= quota->read_at_us;
}

/* Prints a SET or a Q.RESTORE. Q.RESTORE takes an absolute expiry time. */
static void print_set(struct quota *quota, const struct world *world, const char *key, char out[96])
{
    if (prng_chance(&quota->prng, 1, 2)) {
        (void)snprintf(out, 96, "SET %s 100 PX %d", key, TTL_MS);
        return;
    }
    const uint64_t expires_ms = SIM_WALL_BASE_MS + world->now_us / MILLISECOND + TTL_MS;
    (void)snprintf(out, 96, "Q.RESTORE %s STRING 1 %llu 100", key, (unsigned long long)expires_ms);
}

void quota_ask(struct quota *quota, struct world *world, struct buf *out)
{
    char key[32];
    char command[96];
    quota->asked = quota->next;
    quota->next = QUOTA_SET;
    quota->number += quota->asked == QUOTA_SET;
    (void)snprintf(key, sizeof key, "quota%u.%u", quota->client, quota->number);
    if (quota->asked == QUOTA_SET) {
        print_set(quota, world, key, command);
    } else {
        (void)snprintf(command, sizeof command, "%s %s",
                       quota->asked == QUOTA_DECREMENT ? "DECR" : "GET", key);
    }
    buf_append_format(out, "Q.WITH LEVEL quorum %s\r\n", command);
    world_trace(world, "rover %u: %s", quota->client, command);
}

void quota_answered(struct quota *quota, struct world *world, const struct resp_reply *reply)
{
    if (quota->asked == QUOTA_SET && reply->kind == RESP_STATUS) {
        quota->next = QUOTA_DECREMENT;
    } else if (quota->asked == QUOTA_DECREMENT && reply->kind == RESP_INTEGER &&
               reply->integer == 99) {
        quota->next = QUOTA_READ;
        quota->read_at_us = world->now_us + (uint64_t)2 * TTL_MS * MILLISECOND;
    } else if (quota->asked == QUOTA_READ && reply->kind == RESP_BULK &&
               bytes_equal(reply->text, bytes_of_text("-1"))) {
        violation_report(&world->violation, "merged",
                         "quota%u.%u is -1: a decrement has outlived the value it was made on",
                         quota->client, quota->number);
    }
}
