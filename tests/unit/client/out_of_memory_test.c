/* libquorate when memory runs out: whichever allocation fails, the program goes on, each request
 * ends once, and what may have been written is not called undone. */
#include "harness/failing_heap.h"
#include "harness/fake_server.h"

#include <quorate/quorate.h>

static struct fake_server node;

struct seen {
    int begun;
    int ended;
    int done;
};

static void on_answer(struct quorate *db,
                      int result,
                      const struct quorate_reply *reply,
                      void *context)
{
    struct seen *seen = context;
    (void)db;
    REQUIRE((result == QUORATE_OK) == (reply != NULL));
    seen->ended++;
    seen->done += result == QUORATE_OK ? 1 : 0;
}

/* A handle's life with a few requests. */
static struct seen live(void)
{
    struct seen seen = {0};
    struct quorate *db = NULL;
    char address[32];
    (void)snprintf(address, sizeof address, "127.0.0.1:%d", node.port);
    const int opened = quorate_open(address, &db);
    REQUIRE(opened == QUORATE_OK || opened == QUORATE_NO_MEMORY);
    if (opened != QUORATE_OK) {
        return seen;
    }
    REQUIRE(quorate_set_level(db, QUORATE_CAUSAL, 0) == QUORATE_OK); /* So that there are tokens. */
    for (int i = 0; i < 6; i++) {
        const struct quorate_bytes words[] = {quorate_text(i % 2 == 0 ? "INCRBY" : "GET"),
                                              quorate_text(i % 3 == 0 ? "a" : "b"),
                                              quorate_text("1")};
        const int sent = quorate_send(db, words, i % 2 == 0 ? 3 : 2, NULL, on_answer, &seen);
        REQUIRE(sent == QUORATE_OK || sent == QUORATE_NO_MEMORY);
        seen.begun += sent == QUORATE_OK ? 1 : 0;
    }
    for (int i = 0; i < 5000 && quorate_poll(db, 1) > 0; i++) {
        fake_server_serve(&node);
    }
    quorate_close(db);
    return seen;
}

TEST(any_allocation_may_fail)
{
    fake_server_init(&node, fake_server_usual, NULL);
    failing_heap_arm(0);
    struct seen seen = live();
    EXPECT(seen.begun == 6 && seen.ended == 6 && seen.done == 6);
    const uint64_t count = failing_heap.count;
    EXPECT(count > 20);
    for (uint64_t i = 1; i <= count; i++) {
        failing_heap_arm(i);
        seen = live();
        failing_heap_arm(0);
        EXPECT(seen.ended == seen.begun);
        EXPECT(seen.done == seen.begun); /* One failure is got over. */
        for (int turn = 0; turn < 3; turn++) {
            fake_server_serve(&node); /* Old clients leave. */
        }
    }
    fake_server_deinit(&node);
}
