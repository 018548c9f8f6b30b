/* CLIENT PAUSE: holds the requests of all clients, or their writes, until a time. HTTP and Thrift
 * sessions wait for the same pause, and blocked commands take no element.
 *
 * No client's write takes effect between the command's OK and the end of the pause:
 *
 *   1. The command's node broadcasts the pause until no node has a write in flight.
 *   2. It locks all Raft shards for a moment. So it also waits for logged writes that no client
 *      awaits any more, because they have timed out or their connection has broken.
 *   3. It broadcasts the pause once more, so that the whole duration follows the reply.
 *
 * A pause is not stored. So paused nodes repeat it in *reminders*, which only a process takes that
 * neither a CLIENT PAUSE nor an UNPAUSE has reached. A reminder lasts briefly, since it may arrive
 * after the pause has ended.
 */
#ifndef Q_FRONT_RESP_COMMANDS_PAUSE_H
#define Q_FRONT_RESP_COMMANDS_PAUSE_H

#include "front/commands.h"

struct front;

/* Runs CLIENT PAUSE on all nodes. Returns NULL after printing an error. */
struct resp_task *start_pause(struct call *call, uint64_t duration_ms, bool holds_all);

/* Pauses this node, and returns how many of its clients still have writes in flight. As in Redis, a
 * pause that is in force is never made shorter or weaker. */
size_t pause_begin(struct front *front, uint64_t duration_ms, bool holds_all);
void pause_end(struct front *front);
/* Ends a pause whose time is up, sends reminders, and advances this node's commands. */
void pause_turn(struct front *front, uint64_t now_ms);
uint64_t pause_deadline(const struct front *front);

/* Returns whether a pause is in force that holds such a request, of any protocol. */
bool pause_applies(const struct front *front, bool is_write);
/* Call during a pause. Returns true if the command must wait; its session is woken when the pause
 * ends. */
bool pause_holds(const struct call *call);
/* Returns whether a pause of writes holds the command. EXEC is decided separately, by its queued
 * commands. */
bool pause_takes_for_write(const struct command *command);
/* The session no longer counts as paused. */
void pause_release(struct resp_session *resp);

#endif
