/* What the lab of `quorate dev` tells its nodes: where it listens, and which of them are cut off.
 *
 * DESIGN
 *
 * The board is a page of shared memory that the nodes inherit from the supervisor and only read. So
 * a partition needs no root and no proxy, reaches paused and restarted nodes, and no client can
 * cause one through a node.
 */
#ifndef Q_SERVER_DEV_LAB_BOARD_H
#define Q_SERVER_DEV_LAB_BOARD_H

#include "base/address.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LAB_TOKEN_SIZE 33 /* 32 hex digits and a terminator. */

struct lab_board {
    struct address peers[NODES_MAX]; /* Each node's peer address; port 0 = no node. */
    uint16_t port;                   /* Of the lab. */
    char token[LAB_TOKEN_SIZE];
    _Atomic uint32_t isolated; /* Bit i: node i + 1 is on the far side of the partition. */
};

/* For the supervisor: a board with a new token, which the processes that it starts will inherit.
 * NULL with errno set when that fails. The caller owns the result: lab_board_close. */
struct lab_board *lab_board_create(uint16_t port);
/* For a node: the inherited board, read-only; NULL when no supervisor has started this process. */
struct lab_board *lab_board_open(void);
/* NULL is fine. */
void lab_board_close(struct lab_board *board);

/* The partition as it is now; 0 = there is none, or `board` is NULL. */
uint32_t lab_board_partition(const struct lab_board *board);
/* Whether the process that has this peer address, in any cell, is on the far side of `partition`.
 * A node that was added by hand is on the near side. */
bool lab_board_isolates(const struct lab_board *board,
                        uint32_t partition,
                        const struct address *peer,
                        size_t cell_count,
                        size_t cell_port_step);

#endif
