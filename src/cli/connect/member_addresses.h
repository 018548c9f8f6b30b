/* Determines the address at which this machine reaches each member's HTTP port, for commands that
 * contact all members.
 *
 * An advertised address may mean something else here: a loopback address of another host, or a name
 * in a container network. An address that the user gave for a node takes precedence.
 */
#ifndef Q_CLI_CONNECT_MEMBER_ADDRESSES_H
#define Q_CLI_CONNECT_MEMBER_ADDRESSES_H

#include "cli/connect/cluster_client.h"

/* Corrects `addresses.http` of the nodes in `status`, the /status document of the client's node. A
 * node that cannot be reached from here loses that address, and gets a text for
 * member_address_problem instead. The other nodes become failover candidates of the client, since
 * it contacts them anyway. */
void member_addresses_correct(const struct cluster_client *client, json_t *status);

/* Return a node's HTTP address, and the reason why it has none. Each result is borrowed, or
 * NULL. */
const char *member_address(const json_t *node);
const char *member_address_problem(const json_t *node);

#endif
