/* CLIENT PAUSE on one node: holds the commands of RESP clients until a time. HTTP requests on keys
 * wait for the same pause (front/http/native.c). */
#ifndef Q_FRONT_RESP_COMMANDS_PAUSE_H
#define Q_FRONT_RESP_COMMANDS_PAUSE_H

#include "front/commands.h"

struct front;

/* As in Redis, a pause that is in force is never made shorter or weaker. */
void pause_begin(struct front *front, uint64_t duration_ms, bool holds_all);
void pause_end(struct front *front);
/* Ends a pause whose time is up. */
void pause_turn(struct front *front, uint64_t now_ms);

/* Call during a pause. Returns true if the command must wait; its session is woken when the pause
 * ends. */
bool pause_holds(const struct call *call);
/* Returns whether a pause of writes holds the command. EXEC is decided separately, by its queued
 * commands. */
bool pause_takes_for_write(const struct command *command);
/* The session no longer counts as paused. */
void pause_release(struct resp_session *resp);

#endif
