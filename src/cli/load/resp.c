/* Encodes GET and SET in RESP for the load generator. Everything in a request but the key and the
 * value is formatted only once. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/connect/credentials.h"
#include "cli/connect/resp_connection.h"
#include "cli/load/protocol.h"
#include "wire/resp_reply.h"

struct state {
    struct buf before_get_key;
    struct buf before_set_key;
    struct buf before_value;
    struct buf due; /* A queue of the requests' due times; replies arrive in the same order. */
};

static struct state *new_state(const struct load_plan *plan)
{
    struct state *state = heap_alloc(sizeof *state);
    struct buf prefix = {0};
    int more = 0;
    if (plan->level[0] != '\0') {
        more = 3;
        buf_append_format(&prefix, "$6\r\nQ.WITH\r\n$5\r\nLEVEL\r\n$%zu\r\n%s\r\n",
                          strlen(plan->level), plan->level);
    }
    buf_append_format(&state->before_get_key, "*%d\r\n", 2 + more);
    buf_append(&state->before_get_key, buf_bytes(&prefix));
    buf_append_format(&state->before_get_key, "$3\r\nGET\r\n$%d\r\n", LOAD_KEY_SIZE);
    buf_append_format(&state->before_set_key, "*%d\r\n", 3 + more);
    buf_append(&state->before_set_key, buf_bytes(&prefix));
    buf_append_format(&state->before_set_key, "$3\r\nSET\r\n$%d\r\n", LOAD_KEY_SIZE);
    buf_append_format(&state->before_value, "\r\n$%zu\r\n", plan->value_size);
    buf_deinit(&prefix);
    return state;
}

static void free_state(void *memory)
{
    struct state *state = memory;
    buf_deinit(&state->before_get_key);
    buf_deinit(&state->before_set_key);
    buf_deinit(&state->before_value);
    buf_deinit(&state->due);
    heap_free(state);
}

static bool open_link(struct load_link *link,
                      const struct load_plan *plan,
                      char error[LOAD_ERROR_SIZE])
{
    struct resp_connection *connection = NULL;
    struct bytes login[3];
    const int err = strcmp(plan->keyspace, "0") == 0 && !credentials_command(login)
                        ? resp_connection_dial(link->address, plan->timeout_ms, &connection, error,
                                               LOAD_ERROR_SIZE)
                        : resp_connection_open(link->address, plan->keyspace, plan->timeout_ms,
                                               &connection, error, LOAD_ERROR_SIZE);
    if (err != Q_OK) {
        return false;
    }
    link->transport = connection->transport;
    link->state = new_state(plan);
    connection->transport = (struct transport){.fd = -1};
    resp_connection_free(connection);
    return true;
}

static void append(struct load_link *link, const struct load_request *request)
{
    struct state *state = link->state;
    buf_append(&link->out,
               buf_bytes(request->is_read ? &state->before_get_key : &state->before_set_key));
    buf_append(&link->out, bytes_of(request->key, LOAD_KEY_SIZE));
    if (!request->is_read) {
        buf_append(&link->out, buf_bytes(&state->before_value));
        buf_append(&link->out, request->value);
    }
    buf_append_text(&link->out, "\r\n");
    buf_append(&state->due, bytes_of(&request->due_us, sizeof request->due_us));
}

static int take(struct load_link *link, struct load_reply *out_reply)
{
    struct state *state = link->state;
    struct resp_reply_item item;
    size_t size = 0;
    const int err = resp_reply_item(buf_bytes(&link->in), &size, &item);
    if (err != Q_OK) {
        return err;
    }
    if (buf_size(&state->due) == 0 || item.type == RESP_TYPE_ARRAY) {
        return Q_EPROTO;
    }
    out_reply->outcome = item.type == RESP_TYPE_ERROR ? LOAD_ERROR
                         : item.type == RESP_TYPE_NIL ? LOAD_MISS
                                                      : LOAD_DONE;
    out_reply->error = item.bytes;
    memcpy(&out_reply->due_us, buf_bytes(&state->due).data, sizeof out_reply->due_us);
    buf_trim(&state->due, sizeof out_reply->due_us);
    buf_trim(&link->in, size);
    return Q_OK;
}

const struct load_protocol load_resp = {
    .open = open_link, .free_state = free_state, .append = append, .take = take};
