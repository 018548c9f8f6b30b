/* Checks the successful replies of the mixed clients' commands on lists. */
#include "sim/workload/mixed/private.h"

void mixed_require(const struct mixed_client *client,
                   bool holds,
                   const char *checker,
                   const char *problem)
{
    if (!holds) {
        violation_report(&client->mixed->world->violation, checker,
                         "mixed client %u at node %u, command %u: %s; the last frame is \"%.200s\"",
                         client->number, client->connection.host,
                         client->talk.pending_count > 0 ? client->pending[0].number : 0, problem,
                         client->mixed->frame.text);
    }
}

/* Checks and records a list's length. A command must see everything that its connection saw before
 * it, and everything that any client had seen when the command was sent. */
static void note_length(struct mixed_client *client, uint32_t list, uint32_t length, uint32_t added)
{
    uint32_t *longest = &client->mixed->lengths[list];
    mixed_require(client,
                  length >= client->talk.lengths[list] + added &&
                      length >= client->pending[0].known_lengths[list] + added,
                  "replies", "the list is shorter than an earlier reply has shown");
    client->talk.lengths[list] = length;
    *longest = length > *longest ? length : *longest;
}

bool mixed_take_length(struct mixed_client *client, const char *text)
{
    struct mixed_model *model = &client->talk.model;
    const uint32_t list = client->pending[0].argument;
    uint32_t length = 0;
    if (!strict_frame_is(text, ":#", &length)) {
        return false;
    }
    note_length(client, list, length, 0);
    if (model->is_tracking && model->is_resp3 && list != EFFECT_SECRET) {
        model->cached |= 1U << list;
        model->cached_lengths[list] = length;
    }
    return true;
}

/* Consumes one element of a reply, and the space after it. */
static bool take_any(const char **text, const char *pattern, uint32_t *out_number)
{
    return strict_frame_take(text, pattern, out_number) &&
           (**text == '\0' || strict_frame_take(text, " ", NULL));
}

static bool take_exactly(const char **text, const char *pattern, uint32_t wanted)
{
    uint32_t number = 0;
    return take_any(text, pattern, &number) && number == wanted;
}

static bool take_tagged_array(const char **text, uint32_t tag, uint32_t count)
{
    return take_exactly(text, "*#", count + 1) && take_exactly(text, "$#", tag);
}

static bool parse_write(const struct mixed_write *write,
                        uint32_t number,
                        const char *text,
                        uint32_t *out_positions)
{
    const uint32_t list_count = (uint32_t)__builtin_popcount(write->lists);
    const bool has_other =
        write->stream_step != MIXED_NO_STREAM || (write->publishes && !write->is_script);
    bool fits = !write->is_transaction ||
                take_tagged_array(&text, number, write->is_script ? 1 : list_count + has_other);
    fits = fits && (!write->is_script || take_tagged_array(&text, number, list_count));
    for (uint32_t list = 0; fits && list < EFFECT_LISTS; list++) {
        fits = (write->lists >> list & 1) == 0 || take_any(&text, ":#", &out_positions[list]);
    }
    if (write->stream_step == MIXED_XADD || write->stream_step == MIXED_XADD_CAPPED) {
        fits = fits && take_exactly(&text, "$#-0", write->entry);
    } else if (has_other) {
        fits = fits && take_any(&text, ":#", NULL);
    }
    return fits && *text == '\0';
}

bool mixed_take_write(struct mixed_client *client, const char *text)
{
    struct mixed *mixed = client->mixed;
    const struct mixed_command *command = &client->pending[0];
    const struct mixed_write *write = &mixed->writes[command->argument];
    if (write->is_transaction && client->talk.model.is_watching && strcmp(text, "_") == 0) {
        effects_refused(&mixed->effects, command->argument);
        return true;
    }
    uint32_t positions[EFFECT_LISTS] = {0};
    if (write->id_ms == MIXED_EXPIRED_ID_MS ||
        !parse_write(write, command->argument, text, positions)) {
        return false;
    }
    effects_acknowledged(&mixed->effects, command->argument, positions);
    for (uint32_t list = 0; list < EFFECT_JOBS && !command->is_repeat; list++) {
        if ((write->lists >> list & 1) != 0) {
            note_length(client, list, positions[list], 1);
        }
    }
    if (write->entry == 1) {
        mixed_stream_added(mixed, write->stream);
    }
    return true;
}

bool mixed_take_pop(struct mixed_client *client, const char *text)
{
    uint32_t job = 0;
    if (strcmp(text, "_") != 0 && !strict_frame_is(text, "$#", &job)) {
        return false;
    }
    effects_popped(&client->mixed->effects, client->pending[0].argument, job);
    return true;
}

bool mixed_take_final_read(struct mixed_client *client, const char *text)
{
    struct mixed *mixed = client->mixed;
    uint32_t elements[EFFECT_WRITES_MAX];
    bool fits = take_exactly(&text, "*#", EFFECT_LISTS + EFFECT_BUCKETS);
    for (uint32_t list = 0; fits && list < EFFECT_LISTS + EFFECT_BUCKETS; list++) {
        uint32_t count = 0;
        fits = take_any(&text, "*#", &count) && count <= EFFECT_WRITES_MAX;
        for (uint32_t i = 0; fits && i < count; i++) {
            fits = take_any(&text, "$#", &elements[i]);
        }
        effects_read_final(&mixed->effects, list, elements, fits ? count : 0);
        if (fits && list < EFFECT_JOBS) {
            note_length(client, list, count, 0);
        }
    }
    if (fits) {
        effects_check(&mixed->effects);
        mixed->is_judged = true;
    }
    return fits;
}
