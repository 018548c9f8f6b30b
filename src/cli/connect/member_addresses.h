/* Where this machine reaches the HTTP port of each member, for commands that visit all of them.
 *
 * What a node advertises may mean something else here: a loopback address of another host, or a
 * name in a container network. An address that the user gave for a node wins over it.
 */
#ifndef Q_CLI_CONNECT_MEMBER_ADDRESSES_H
#define Q_CLI_CONNECT_MEMBER_ADDRESSES_H

#include "cli/connect/cluster_client.h"

/* Corrects `addresses.http` of the nodes in `status`, which the client's node has sent. A node
 * that cannot be reached from here loses it, and gets the text that member_address_problem reads.
 * The client may fail over to the others, since it visits them anyway. */
void member_addresses_correct(const struct cluster_client *client, json_t *status);

/* Of one of those nodes. NULL: none. Borrowed. */
const char *member_address(const json_t *node);
const char *member_address_problem(const json_t *node);

#endif
