/* A server that answers clients as a test wants it to, right or wrong, in the test's own thread.
 *
 * Whoever tests a client takes turns: the client's, then fake_server_serve. Nothing is allocated,
 * so that allocations of the client can be made to fail. */
#ifndef Q_TESTS_HARNESS_FAKE_SERVER_H
#define Q_TESTS_HARNESS_FAKE_SERVER_H

#include "base/bytes.h"
#include "wire/resp.h"

#define FAKE_CLIENTS_MAX 16
#define FAKE_WORDS_MAX   64
#define FAKE_INPUT_SIZE  ((size_t)64 * 1024)
#define FAKE_ANSWER_SIZE ((size_t)4096)
/* Instead of the size of an answer: the connection is closed. */
#define FAKE_CLOSE SIZE_MAX

struct fake_server;

/* Writes the answer to a command; returns its size, 0 for none. The options of a Q.WITH prefix
 * are at the end of `words`. */
typedef size_t (*fake_answer_fn)(struct fake_server *node,
                                 const struct bytes *words,
                                 size_t count,
                                 char out[FAKE_ANSWER_SIZE]);

struct fake_client {
    int fd; /* -1: none. */
    size_t size;
    struct resp_parser parser;
    uint8_t input[FAKE_INPUT_SIZE];
};

struct fake_server {
    int listener;
    int port;
    fake_answer_fn answer;
    void *context;      /* Of the test. */
    const char *engine; /* What fake_server_usual says of the keyspace, */
    int leader_port;    /* ... and of who leads it; 0: this one. */
    struct fake_client clients[FAKE_CLIENTS_MAX];
};

/* Listens on a free port of 127.0.0.1. */
void fake_server_init(struct fake_server *node, fake_answer_fn answer, void *context);
void fake_server_deinit(struct fake_server *node);
/* Takes and answers what has come. */
void fake_server_serve(struct fake_server *node);

/* What a node of a small cluster would say, also to SET (OK), GET (the key) and INCRBY (1). */
size_t fake_server_usual(struct fake_server *node,
                         const struct bytes *words,
                         size_t count,
                         char out[FAKE_ANSWER_SIZE]);

#endif
