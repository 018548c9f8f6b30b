#include "harness/fake_server.h"

#include "base/err.h"
#include "harness/test.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

void fake_server_init(struct fake_server *node, fake_answer_fn answer, void *context)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    *node = (struct fake_server){.answer = answer, .context = context, .engine = "raft"};
    node->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    REQUIRE(bind(node->listener, (struct sockaddr *)&address, sizeof address) == 0);
    REQUIRE(listen(node->listener, FAKE_CLIENTS_MAX) == 0);
    REQUIRE(getsockname(node->listener, (struct sockaddr *)&address, &size) == 0);
    node->port = ntohs(address.sin_port);
    for (size_t i = 0; i < FAKE_CLIENTS_MAX; i++) {
        node->clients[i].fd = -1;
    }
}

static void hang_up(struct fake_client *client)
{
    if (client->fd >= 0) {
        (void)close(client->fd);
    }
    client->fd = -1;
}

void fake_server_deinit(struct fake_server *node)
{
    for (size_t i = 0; i < FAKE_CLIENTS_MAX; i++) {
        hang_up(&node->clients[i]);
    }
    (void)close(node->listener);
}

/* Turns `Q.WITH OPTIONS COMMAND` into `COMMAND OPTIONS`, and returns the new count. */
static size_t move_options_back(struct bytes words[FAKE_WORDS_MAX], size_t count)
{
    if (count == 0 || !bytes_equal_word(words[0], "Q.WITH")) {
        return count;
    }
    size_t name = 1;
    while (name + 2 < count &&
           (bytes_equal_word(words[name], "LEVEL") || bytes_equal_word(words[name], "MAXSTALE") ||
            bytes_equal_word(words[name], "REQID"))) {
        name += 2;
    }
    struct bytes options[FAKE_WORDS_MAX];
    memcpy(options, words + 1, (name - 1) * sizeof *words);
    memmove(words, words + name, (count - name) * sizeof *words);
    memcpy(words + count - name, options, (name - 1) * sizeof *words);
    return count - 1;
}

/* One command of the input. False: there is none, or no client any more. */
static bool answer_one(struct fake_server *node, struct fake_client *client)
{
    struct bytes words[FAKE_WORDS_MAX];
    char out[FAKE_ANSWER_SIZE];
    if (client->fd < 0 || client->size == 0 ||
        resp_parse_command(&client->parser, client->input, client->size, words, FAKE_WORDS_MAX) !=
            Q_OK) {
        return false;
    }
    const size_t count = move_options_back(words, client->parser.arg_count);
    const size_t size = node->answer(node, words, count, out);
    if (size == FAKE_CLOSE) {
        hang_up(client);
        return false;
    }
    REQUIRE(size <= sizeof out);
    (void)!send(client->fd, out, size, MSG_NOSIGNAL); /* The client may have gone. */
    const size_t used = client->parser.consumed;
    client->size -= used;
    memmove(client->input, client->input + used, client->size);
    return true;
}

static void serve_client(struct fake_server *node, struct fake_client *client)
{
    const ssize_t size = recv(client->fd, client->input + client->size,
                              FAKE_INPUT_SIZE - client->size, MSG_DONTWAIT);
    if (size == 0) {
        hang_up(client);
    }
    client->size += size > 0 ? (size_t)size : 0;
    while (answer_one(node, client)) {
    }
}

void fake_server_serve(struct fake_server *node)
{
    for (size_t i = 0; i < FAKE_CLIENTS_MAX; i++) {
        struct fake_client *client = &node->clients[i];
        if (client->fd < 0) {
            client->fd = accept(node->listener, NULL, NULL);
            client->size = 0;
            client->parser = (struct resp_parser){0};
        }
        if (client->fd >= 0) {
            serve_client(node, client);
        }
    }
}

/* ---- usual answers ---- */

static size_t say(char out[FAKE_ANSWER_SIZE], const char *text)
{
    const size_t size = strlen(text);
    memcpy(out, text, size);
    return size;
}

static size_t say_bulk(char out[FAKE_ANSWER_SIZE], struct bytes text)
{
    const int size = snprintf(out, FAKE_ANSWER_SIZE, "$%zu\r\n%.*s\r\n", text.size, (int)text.size,
                              (const char *)text.data);
    return (size_t)size;
}

size_t fake_server_usual(struct fake_server *node,
                         const struct bytes *words,
                         size_t count,
                         char out[FAKE_ANSWER_SIZE])
{
    char text[256];
    if (bytes_equal_word(words[0], "TIME")) {
        return say(out, "*2\r\n$10\r\n1700000000\r\n$1\r\n0\r\n");
    }
    if (bytes_equal_word(words[0], "INFO")) {
        (void)snprintf(text, sizeof text,
                       "# Keyspace\r\ndb0:name=default,engine=%s,placement=slots,shards=1,"
                       "replication=1,level=%s,floor=one,value_size_max=1\r\n",
                       node->engine, strcmp(node->engine, "raft") == 0 ? "linearizable" : "causal");
        return say_bulk(out, bytes_of_text(text));
    }
    if (bytes_equal_word(words[0], "CLUSTER")) {
        (void)snprintf(text, sizeof text,
                       "*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$9\r\n127.0.0.1\r\n:%d\r\n",
                       node->leader_port != 0 ? node->leader_port : node->port);
        return say(out, text);
    }
    if (bytes_equal_word(words[0], "Q.TOKEN")) {
        (void)snprintf(text, sizeof text, "token-of-%d", node->port);
        return say_bulk(out, bytes_of_text(text));
    }
    if (bytes_equal_word(words[0], "GET")) {
        return say_bulk(out, count > 1 ? words[1] : words[0]);
    }
    return say(out, bytes_equal_word(words[0], "INCRBY") ? ":1\r\n" : "+OK\r\n");
}
