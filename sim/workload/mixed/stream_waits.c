/* The `stream_wait` checker: a blocked XREAD must get the first entry that is added while it waits,
 * even if the next command removes that entry. Only the leader keeps such an entry, so the
 * guarantee ends when the leader is replaced or cannot reach the reader's node. */
#include "front/resp/session.h"
#include "sim/workload/mixed/private.h"

uint64_t mixed_disturbances(const struct world *world)
{
    uint64_t count = world->fault_count + world->network.lost;
    for (group_id group = GROUP_FIRST; group < world->group_end; group++) {
        for (node_id id = 1; id <= world->options.node_count; id++) {
            count += world->oracles[group].mirrors[id].durable_term;
        }
    }
    return count;
}

static void check_wait(const struct mixed_client *reader)
{
    struct world *world = reader->mixed->world;
    const struct mixed_stream_wait *wait = &reader->wait;
    const bool is_promised =
        !world->options.network.reorder && wait->disturbances == mixed_disturbances(world);
    if (wait->is_owed && wait->is_answered && wait->first_entry != 1 && is_promised) {
        violation_report(
            &world->violation, "stream_wait",
            "mixed client %u, command %u: entry 1 was added while XREAD was blocked, but it %s",
            reader->number, wait->stream,
            wait->first_entry == 0 ? "has timed out" : "got only later entries");
    }
}

bool mixed_stream_has_blocked(struct mixed_client *client)
{
    const struct mixed_command *command = &client->pending[0];
    const struct session *session = client->connection.session;
    if (client->talk.pending_count == 0 || command->kind != MIXED_READ_STREAM ||
        command->number == client->wait.stream || session == NULL ||
        !session->resp->blocking.is_blocked) {
        return false;
    }
    /* Only 3/4 of the timeout is certain, because a node's clock may run fast. */
    client->wait = (struct mixed_stream_wait){
        .stream = command->number,
        .disturbances = command->disturbances,
        .safe_until_us = command->sent_us + command->argument * MILLISECOND * 3 / 4,
        .needs_writer = true};
    return true;
}

void mixed_stream_added(struct mixed *mixed, uint32_t stream)
{
    for (uint32_t i = 0; i < mixed->client_count; i++) {
        struct mixed_stream_wait *wait = &mixed->clients[i].wait;
        if (wait->stream == stream) {
            wait->is_owed = mixed->world->now_us < wait->safe_until_us;
            check_wait(&mixed->clients[i]);
        }
    }
}

/* Returns the id of the first entry, or 0 if the text is not a reply with this stream's entries. */
static uint32_t parse_entries(struct mixed_client *client, const char *text)
{
    struct mixed *mixed = client->mixed;
    uint32_t stream = 0;
    uint32_t first = 0;
    bool fits = strict_frame_take(&text, client->talk.model.is_resp3 ? "%1" : "*1 *2", NULL) &&
                strict_frame_take(&text, " $" MIXED_STREAM_PREFIX "#", &stream) &&
                stream == client->pending[0].number && strict_frame_take(&text, " *#", NULL);
    while (fits && *text != '\0') {
        uint32_t entry = 0;
        uint32_t write = 0;
        fits = strict_frame_take(&text, " *2 $#-0", &entry) &&
               strict_frame_take(&text, " *2 $write $#", &write) &&
               effects_observed(&mixed->effects, write) && mixed->writes[write].stream == stream &&
               mixed->writes[write].entry == entry;
        first = first == 0 ? entry : first;
    }
    return fits ? first : 0;
}

bool mixed_take_stream(struct mixed_client *client, const char *text)
{
    const uint32_t first = parse_entries(client, text);
    if (first == 0 && strcmp(text, "_") != 0) {
        return false;
    }
    /* Skip the check if the client has closed its side, which ends the wait early. */
    if (client->wait.stream == client->pending[0].number && !client->talk.has_ended) {
        client->wait.first_entry = first;
        client->wait.is_answered = true;
        client->wait.needs_writer = false;
        check_wait(client);
    }
    return true;
}
