#include "server/dev/lab_board.h"

#include "base/bytes.h"
#include "base/os/clock.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

/* The underscore keeps the variable from being taken for a QUORATE_ setting. */
#define FD_VARIABLE "_QUORATE_LAB_FD"
#define SEALS       (F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)

static struct lab_board *map_board(int fd, int protection)
{
    void *memory = mmap(NULL, sizeof(struct lab_board), protection, MAP_SHARED, fd, 0);
    return memory != MAP_FAILED ? memory : NULL;
}

struct lab_board *lab_board_create(uint16_t port)
{
    /* Not CLOEXEC, and never closed: every node that is started later needs it. */
    const int fd = memfd_create("quorate-lab", MFD_ALLOW_SEALING);
    if (fd < 0) {
        return NULL;
    }
    unsigned long long random[2];
    char number[16];
    (void)snprintf(number, sizeof number, "%d", fd);
    const bool is_made = getrandom(random, sizeof random, 0) == (ssize_t)sizeof random &&
                         ftruncate(fd, sizeof(struct lab_board)) == 0 &&
                         fcntl(fd, F_ADD_SEALS, SEALS) == 0 && setenv(FD_VARIABLE, number, 1) == 0;
    struct lab_board *board = is_made ? map_board(fd, PROT_READ | PROT_WRITE) : NULL;
    if (board == NULL) {
        (void)close(fd);
        return NULL;
    }
    board->port = port;
    (void)snprintf(board->token, sizeof board->token, "%016llx%016llx", random[0], random[1]);
    return board;
}

struct lab_board *lab_board_open(void)
{
    const char *number = getenv(FD_VARIABLE);
    int64_t fd = 0;
    struct stat file;
    const bool is_board = number != NULL && bytes_to_int64(bytes_of_text(number), &fd) && fd >= 0 &&
                          fd <= INT_MAX && fcntl((int)fd, F_GET_SEALS) == SEALS &&
                          fstat((int)fd, &file) == 0 && file.st_size == sizeof(struct lab_board);
    return is_board ? map_board((int)fd, PROT_READ) : NULL;
}

void lab_board_close(struct lab_board *board)
{
    if (board != NULL) {
        (void)munmap(board, sizeof *board);
    }
}

uint64_t lab_board_partition(const struct lab_board *board)
{
    return board != NULL ? board->partition : 0;
}

void lab_board_order_timeouts(struct lab_board *board, uint64_t places)
{
    uint64_t counts = 0;
    for (size_t place = 0; place < NODES_MAX; place++) {
        const uint8_t count =
            (uint8_t)(lab_board_timeout_count(board, place) + (places >> place & 1));
        counts |= (uint64_t)count << (8 * place);
    }
    board->timeout_counts = counts;
}

uint8_t lab_board_timeout_count(const struct lab_board *board, size_t place)
{
    return (uint8_t)(board->timeout_counts >> (8 * place));
}

bool lab_board_holds_timers(const struct lab_board *board)
{
    const uint64_t until_ms = board->holds_until_ms;
    return until_ms != 0 && clock_monotonic_ms() < until_ms;
}

size_t lab_board_place(const struct lab_board *board,
                       const struct address *peer,
                       size_t cell_count,
                       size_t cell_port_step)
{
    size_t found = NODES_MAX;
    for (size_t place = 0; place < NODES_MAX; place++) {
        for (size_t cell = 0; cell < cell_count; cell++) {
            /* The first cell has the process's own peer port (server/config/cell_config.c). */
            const size_t shift = cell == 0 ? 0 : (cell + 1) * cell_port_step;
            const struct address *own = &board->peers[place];
            /* Ports identify a node, except that servers of the profile ring may share a port. The
             * host then decides. */
            if (own->port != 0 && peer->port == own->port + shift &&
                (found == NODES_MAX || strcmp(peer->host, own->host) == 0)) {
                found = place;
            }
        }
    }
    return found;
}

_Static_assert(NODES_MAX < 8,
               "a partition has one byte for the sides, and one for each node's links");

uint64_t lab_link_bit(size_t a, size_t b)
{
    return UINT64_C(1) << (a < b ? 8 * (a + 1) + b : 8 * (b + 1) + a);
}

bool lab_separates(uint64_t partition, size_t a, size_t b)
{
    return (partition >> a & 1) != (partition >> b & 1) ||
           (a < NODES_MAX && b < NODES_MAX && (partition & lab_link_bit(a, b)) != 0);
}
