#include "cli/resp_batch.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/credentials.h"
#include "cli/locator.h"
#include "cli/resp_connection.h"
#include "cli/resp_info.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#define PAUSE_MS   50
#define REPLY_SIZE 600

/* ---- batches ---- */

void resp_batch_deinit(struct resp_batch *batch)
{
    buf_deinit(&batch->bytes);
    heap_free(batch->ends);
    *batch = (struct resp_batch){0};
}

static void end_command(struct resp_batch *batch)
{
    if (batch->count == batch->room) {
        batch->room = batch->room == 0 ? 16 : batch->room * 2;
        batch->ends = heap_realloc(batch->ends, batch->room * sizeof *batch->ends);
    }
    batch->ends[batch->count++] = buf_size(&batch->bytes);
}

void resp_word(struct buf *out, struct bytes word)
{
    uint8_t *head = buf_reserve(out, 23);
    const size_t digits = bytes_from_int64((int64_t)word.size, head + 1);
    head[0] = '$';
    head[digits + 1] = '\r';
    head[digits + 2] = '\n';
    buf_added(out, digits + 3);
    buf_append(out, word);
    buf_append_text(out, "\r\n");
}

void resp_command(struct buf *out, const struct bytes *words, size_t count)
{
    buf_append_format(out, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++) {
        resp_word(out, words[i]);
    }
}

bool resp_is_like_option(struct bytes word)
{
    return bytes_equal_word(word, "LEVEL") || bytes_equal_word(word, "REQID") ||
           bytes_equal_word(word, "AFTER") || bytes_equal_word(word, "MAXSTALE") ||
           bytes_equal_word(word, "WITHMETA");
}

struct bytes resp_word_of(struct bytes command, size_t place)
{
    size_t at = 0;
    int64_t size = -2; /* The first line has the count of words, and nothing follows it. */
    for (size_t i = 0; i < place + 2; i++) {
        at += (size_t)(size + 2);
        const uint8_t *line = command.data + at;
        const uint8_t *end = memchr(line, '\r', command.size - at);
        Q_CHECK(end != NULL && bytes_to_int64(bytes_of(line + 1, (size_t)(end - line) - 1), &size));
        at += (size_t)(end - line) + 2;
        size = i == 0 ? -2 : size;
    }
    return bytes_of(command.data + at, (size_t)size);
}

void resp_batch_add(struct resp_batch *batch, const struct bytes *words, size_t count)
{
    resp_command(&batch->bytes, words, count);
    end_command(batch);
}

void resp_batch_add_pieces(struct resp_batch *batch, const struct resp_pieces *pieces)
{
    buf_append_format(&batch->bytes, "*%zu\r\n",
                      pieces->first_count + pieces->middle_count + pieces->last_count);
    for (size_t i = 0; i < pieces->first_count; i++) {
        resp_word(&batch->bytes, pieces->first[i]);
    }
    buf_append(&batch->bytes, pieces->middle);
    for (size_t i = 0; i < pieces->last_count; i++) {
        resp_word(&batch->bytes, pieces->last[i]);
    }
    end_command(batch);
}

void resp_batch_add_written(struct resp_batch *batch, struct bytes command)
{
    buf_append(&batch->bytes, command);
    end_command(batch);
}

struct bytes resp_batch_at(const struct resp_batch *batch, size_t place)
{
    const size_t start = place == 0 ? 0 : batch->ends[place - 1];
    return bytes_of(buf_bytes(&batch->bytes).data + start, batch->ends[place] - start);
}

/* ---- the connection ---- */

void resp_target_deinit(struct resp_target *target)
{
    resp_connection_free(target->connection);
    target->connection = NULL;
}

void resp_target_select(struct resp_target *target, uint16_t keyspace)
{
    resp_target_deinit(target);
    target->keyspace = keyspace;
}

static int ms_until(uint64_t until_ms)
{
    const uint64_t now_ms = clock_monotonic_ms();
    return until_ms > now_ms ? (int)(until_ms - now_ms) : 0;
}

static bool send_all(struct resp_target *target, struct bytes commands, uint64_t until_ms)
{
    return resp_connection_send(target->connection, commands, ms_until(until_ms)) == Q_OK;
}

/* The next reply's first line, with its type; false when the connection has failed. */
static bool read_line(struct resp_target *target, uint64_t until_ms, char out[REPLY_SIZE])
{
    if (resp_connection_next(target->connection, ms_until(until_ms)) != Q_OK) {
        return false;
    }
    struct bytes reply = buf_bytes(&target->connection->in);
    const struct bytes line = resp_info_take(&reply, '\r');
    (void)snprintf(out, REPLY_SIZE, "%.*s", (int)line.size, (const char *)line.data);
    return true;
}

/* Hangs up after the error `reply` to what a connection says first. As connect_again. */
static int give_up(struct resp_target *target, const char *reply, char error[REPLY_SIZE])
{
    const bool is_about_user = strncmp(reply, "-WRONGPASS ", 11) == 0 ||
                               strncmp(reply, "-NOAUTH ", 8) == 0 ||
                               strncmp(reply, "-NOPERM ", 8) == 0;
    (void)snprintf(error, REPLY_SIZE, "%.*s%s", (int)(REPLY_SIZE - sizeof CREDENTIALS_HINT), reply,
                   is_about_user ? CREDENTIALS_HINT : "");
    resp_target_deinit(target);
    return is_about_user ? Q_EINVAL : Q_EUNAVAILABLE;
}

/* As connect_again. */
static int log_in(struct resp_target *target, uint64_t until_ms, char error[REPLY_SIZE])
{
    struct bytes words[3];
    if (!credentials_command(words)) {
        return Q_OK;
    }
    struct buf command = {0};
    char reply[REPLY_SIZE] = "AUTH was not answered";
    resp_command(&command, words, 3);
    const bool is_in = send_all(target, buf_bytes(&command), until_ms) &&
                       read_line(target, until_ms, reply) && reply[0] == '+';
    buf_deinit(&command);
    return is_in ? Q_OK : give_up(target, reply, error);
}

/* Sends an inline command and reads the first line of its reply. */
static bool ask(struct resp_target *target,
                const char *command,
                uint64_t until_ms,
                char out[REPLY_SIZE])
{
    char line[80];
    (void)snprintf(line, sizeof line, "%s\r\n", command);
    return send_all(target, bytes_of_text(line), until_ms) && read_line(target, until_ms, out);
}

/* Another cluster may have taken over the address since the last connection. As connect_again. */
static int check_cluster(struct resp_target *target, uint64_t until_ms, char error[REPLY_SIZE])
{
    char line[REPLY_SIZE] = "INFO was not answered";
    char id[CLUSTER_ID_TEXT_SIZE] = "";
    const bool is_up = ask(target, "INFO quorate", until_ms, line) && line[0] == '$';
    if (is_up) {
        (void)resp_info_cluster_id(target->connection->items[0].bytes, id);
    }
    if (is_up && strcmp(id, target->cluster_id) == 0) {
        return Q_OK;
    }
    if (is_up) { /* A node that is starting has no id yet, so this is tried again, too. */
        (void)snprintf(line, sizeof line, "it is no longer a node of cluster %s",
                       target->cluster_id);
    }
    return give_up(target, line, error);
}

/* As connect_again. */
static int turn_options_off(struct resp_target *target, uint64_t until_ms, char error[REPLY_SIZE])
{
    char reply[REPLY_SIZE] = "CLIENT TRAILING-OPTIONS was not answered";
    const bool is_off =
        ask(target, "CLIENT TRAILING-OPTIONS OFF", until_ms, reply) && reply[0] == '+';
    return is_off ? Q_OK : give_up(target, reply, error);
}

/* Q_OK, Q_EUNAVAILABLE, or Q_EINVAL when that node will never do. */
static int connect_again(struct resp_target *target, uint64_t until_ms, char error[REPLY_SIZE])
{
    int result = resp_connection_dial(target->address, ms_until(until_ms), &target->connection,
                                      error, REPLY_SIZE);
    if (result != Q_OK) {
        (void)locator_fail_over(target->locator);
        return result;
    }
    result = log_in(target, until_ms, error);
    if (result == Q_OK && target->cluster_id != NULL) {
        result = check_cluster(target, until_ms, error);
    }
    if (result == Q_OK && target->has_option_prefix) {
        result = turn_options_off(target, until_ms, error);
    }
    if (result != Q_OK) {
        return result;
    }
    char text[160];
    char number[8];
    char reply[REPLY_SIZE];
    char level[REPLY_SIZE] = "+";
    const bool has_level = target->level != NULL;
    (void)snprintf(number, sizeof number, "%u", target->keyspace);
    (void)snprintf(text, sizeof text, "SELECT %.63s\r\n%s%s%s",
                   target->keyspace_name != NULL ? target->keyspace_name : number,
                   has_level ? "CLIENT LEVEL " : "", has_level ? target->level : "",
                   has_level ? "\r\n" : "");
    if (!send_all(target, bytes_of_text(text), until_ms) || !read_line(target, until_ms, reply) ||
        (has_level && !read_line(target, until_ms, level))) {
        (void)snprintf(error, REPLY_SIZE, "%s closed the connection", target->address);
        resp_target_deinit(target);
        return Q_EUNAVAILABLE;
    }
    if (reply[0] != '+' || level[0] != '+') {
        /* The keyspace may just have been made: the node has yet to hear of it. */
        return give_up(target, reply[0] != '+' ? reply : level, error);
    }
    return Q_OK;
}

/* ---- running ---- */

/* Sends all and reads what comes back; commands that are not done are moved to `again`. Q_OK, or
 * Q_EINVAL with the reply that is final. */
static int exchange(struct resp_batch *batch,
                    struct resp_target *target,
                    struct resp_batch *again,
                    char error[REPLY_SIZE])
{
    const uint64_t timeout_ms = (uint64_t)target->timeout_ms;
    bool is_up = send_all(target, buf_bytes(&batch->bytes), clock_monotonic_ms() + timeout_ms);
    for (size_t i = 0; i < batch->count; i++) {
        char reply[REPLY_SIZE] = "";
        is_up = is_up && read_line(target, clock_monotonic_ms() + timeout_ms, reply);
        if (is_up && reply[0] != '-') {
            continue;
        }
        (void)snprintf(error, REPLY_SIZE, "%s", is_up ? reply + 1 : "the connection broke");
        if (is_up && !resp_connection_may_retry(target->connection)) {
            if (target->refused == NULL ||
                !target->refused(target->refused_context, resp_batch_at(batch, i), reply + 1)) {
                return Q_EINVAL;
            }
            continue;
        }
        resp_batch_add_written(again, resp_batch_at(batch, i));
    }
    if (!is_up) {
        resp_target_deinit(target);
    }
    return Q_OK;
}

int resp_batch_run(struct resp_batch *batch,
                   struct resp_target *target,
                   char *error,
                   size_t error_size)
{
    char text[REPLY_SIZE] = "";
    uint64_t until_ms = clock_monotonic_ms() + (uint64_t)target->timeout_ms;
    int result = Q_OK;
    while (batch->count > 0 && result == Q_OK) {
        const size_t count = batch->count;
        const int connected =
            target->connection != NULL ? Q_OK : connect_again(target, until_ms, text);
        if (connected == Q_OK) {
            struct resp_batch again = {0};
            result = exchange(batch, target, &again, text);
            resp_batch_deinit(batch);
            *batch = again;
        } else if (connected == Q_EINVAL) {
            result = Q_EINVAL;
        }
        if (batch->count < count) {
            until_ms = clock_monotonic_ms() + (uint64_t)target->timeout_ms;
        } else if (result == Q_OK && clock_monotonic_ms() >= until_ms) {
            result = Q_EUNAVAILABLE;
        }
        if (batch->count > 0 && result == Q_OK) {
            (void)poll(NULL, 0, PAUSE_MS);
        }
    }
    if (result != Q_OK) {
        (void)snprintf(error, error_size, "%s", text);
    }
    return result;
}

int resp_ask_number(struct resp_target *target,
                    const char *command,
                    int64_t *out_number,
                    char *error,
                    size_t error_size)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)target->timeout_ms;
    char text[REPLY_SIZE] = "";
    while (clock_monotonic_ms() < until_ms) {
        const int connected =
            target->connection != NULL ? Q_OK : connect_again(target, until_ms, text);
        char reply[REPLY_SIZE];
        if (connected == Q_OK && ask(target, command, until_ms, reply)) {
            if (reply[0] == ':' && bytes_to_int64(bytes_of_text(reply + 1), out_number)) {
                return Q_OK;
            }
            (void)snprintf(text, sizeof text, "%s", reply);
        } else if (connected == Q_EINVAL) {
            break;
        } else {
            resp_target_deinit(target);
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
    (void)snprintf(error, error_size, "%s", text);
    return Q_EUNAVAILABLE;
}
