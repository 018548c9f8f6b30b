/* Timeouts of cli/connect/resp_connection on a slow link.
 *
 * The link's reader advances the clock for the bytes that it takes, so no test waits in real time.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/connect/resp_connection.h"
#include "harness/test.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define BATCH_SIZE ((size_t)4 * 1024 * 1024)
#define LINK_RATE  8192 /* Bytes a second: the batch takes 512 s. */

static atomic_size_t bytes_carried;

/* Replaces the C library's function in this program. */
int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    const int result = (int)syscall(SYS_clock_gettime, clock_id, tp);
    if (result == 0 && clock_id == CLOCK_BOOTTIME) {
        tp->tv_sec += (time_t)(bytes_carried / LINK_RATE);
    }
    return result;
}

static void *carry(void *context)
{
    const int *fd = context;
    for (;;) {
        char chunk[LINK_RATE];
        const ssize_t size = recv(*fd, chunk, sizeof chunk, 0);
        if (size <= 0) {
            return NULL;
        }
        bytes_carried += (size_t)size;
    }
}

/* Sends one batch through a small socket buffer, with or without a reader at the other end. */
static int send_batch(bool has_reader, int timeout_ms)
{
    int fds[2];
    const int buffer_size = LINK_RATE;
    REQUIRE(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) == 0);
    REQUIRE(setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &buffer_size, sizeof buffer_size) == 0);
    REQUIRE(fcntl(fds[0], F_SETFL, O_NONBLOCK) == 0);
    pthread_t reader = 0;
    REQUIRE(!has_reader || pthread_create(&reader, NULL, carry, &fds[1]) == 0);

    struct resp_connection *connection = heap_alloc(sizeof *connection);
    connection->transport = (struct transport){.fd = fds[0], .is_connected = true};
    uint8_t *batch = heap_alloc(BATCH_SIZE);
    const int result = resp_connection_send(connection, bytes_of(batch, BATCH_SIZE), timeout_ms);
    heap_free(batch);
    resp_connection_free(connection);
    REQUIRE(!has_reader || pthread_join(reader, NULL) == 0);
    (void)close(fds[1]);
    return result;
}

TEST(a_batch_may_outlast_the_timeout_while_the_link_carries_it)
{
    EXPECT(send_batch(true, 200 * 1000) == Q_OK);
    EXPECT(bytes_carried == BATCH_SIZE);
}

TEST(a_link_that_carries_nothing_times_out)
{
    EXPECT(send_batch(false, 20) == Q_EUNKNOWN);
}
