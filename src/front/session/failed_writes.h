/* Keeps a write that fails for a passing reason from leaving a gap in its pipeline.
 *
 * Such a failure, as in an election, has no counterpart on one Redis server. If the writes behind
 * it ran, a worker could pop a job whose SET has failed. So they are refused too: those in flight,
 * and those in the input and the socket, until these have run dry. What arrives then may be the
 * client's answer to the error, and runs. With CLIENT ON-ERROR the pipeline halts instead, until
 * the client resumes it.
 */
#ifndef Q_FRONT_SESSION_FAILED_WRITES_H
#define Q_FRONT_SESSION_FAILED_WRITES_H

#include "front/session/session_private.h"

struct slot;

/* Call it when a client's write to the keyspace has ended with `error`, and no later one is in
 * flight. Returns whether later writes must get session->write_error. */
bool failed_writes_note(struct session *session, keyspace_id keyspace, enum error_code error);
/* The same for the request of a slot, behind which others may be in flight. */
void failed_writes_note_slot(const struct slot *failed);
/* Call it while session->write_error is set, before `size` bytes of input are added. */
void failed_writes_note_input(struct session *session, size_t size);
/* Lets the requests of `to` follow those of `from`, which has none in flight. */
void failed_writes_pass_on(struct session *from, struct session *to);

#endif
