/* Shared memory through which the lab, the fault injector of `quorate dev`, tells its nodes where
 * it listens, which links are cut, which Raft group to record, and what to do with that group's
 * timers and pre-vote.
 *
 * The nodes inherit this "board" from the supervisor and only read it. So a partition needs no root
 * rights and no proxy, reaches paused and restarted nodes, and cannot be caused by a client through
 * a node.
 */
#ifndef Q_SERVER_DEV_LAB_BOARD_H
#define Q_SERVER_DEV_LAB_BOARD_H

#include "base/limits.h"
#include "base/text/address.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LAB_TOKEN_SIZE 33 /* 32 hex digits and a terminator. */

struct lab_board {
    struct address peers[NODES_MAX]; /* Each node's peer address; port 0 = no node. */
    uint16_t port;                   /* The lab's HTTP port. */
    char token[LAB_TOKEN_SIZE];
    /* Bit i: node i + 1 is on the far side of the partition. Higher bits: lab_link_bit. */
    _Atomic uint64_t partition;
    _Atomic uint32_t recorded_group;
    _Atomic bool is_recording;
    /* Byte i counts the election timeouts ordered for node i + 1. They share a word, so that one
     * store orders timeouts on several nodes at once. */
    _Atomic uint64_t timeout_counts;
    _Atomic uint64_t holds_until_ms; /* Election timers stand still until this monotonic time. */
    _Atomic bool skips_pre_vote;
};

/* For the supervisor: a board with a new token, which the processes that it starts will inherit.
 * NULL with errno set when that fails. The caller owns the result: lab_board_close. */
struct lab_board *lab_board_create(uint16_t port);
/* For a node: the inherited board, read-only; NULL when no supervisor has started this process. */
struct lab_board *lab_board_open(void);
/* NULL is fine. */
void lab_board_close(struct lab_board *board);

/* The partition as it is now; 0 = there is none, or `board` is NULL. */
uint64_t lab_board_partition(const struct lab_board *board);
/* Orders an election timeout on each node whose index in `peers` (its "place") has its bit set in
 * `places`. */
void lab_board_order_timeouts(struct lab_board *board, uint64_t places);
/* The number of timeouts ordered for a place up to NODES_MAX, modulo 256. */
uint8_t lab_board_timeout_count(const struct lab_board *board, size_t place);
bool lab_board_holds_timers(const struct lab_board *board);
/* Returns the place (index in `peers`) of the process in which some cell has this peer address, or
 * NODES_MAX for a node that was added by hand. */
size_t lab_board_place(const struct lab_board *board,
                       const struct address *peer,
                       size_t cell_count,
                       size_t cell_port_step);
/* Returns the bit of a partition that cuts the link between two places below NODES_MAX. */
uint64_t lab_link_bit(size_t a, size_t b);
/* Whether the partition separates two places. The place NODES_MAX is on the side of the nodes whose
 * bit is clear. */
bool lab_separates(uint64_t partition, size_t a, size_t b);

#endif
