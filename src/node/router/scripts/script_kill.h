/* The operand and the reply of OP_KILL_SCRIPTS, which the front end sends to each node for SCRIPT
 * KILL and FUNCTION KILL. */
#ifndef Q_NODE_ROUTER_SCRIPTS_SCRIPT_KILL_H
#define Q_NODE_ROUTER_SCRIPTS_SCRIPT_KILL_H

/* Flags in the field `a` of OP_KILL_SCRIPTS: what is to be ended. */
enum { KILL_SCRIPTS = 1, KILL_FUNCTIONS = 2 };

/* A node's integer reply to OP_KILL_SCRIPTS. Of several nodes' replies the highest counts. */
enum kill_result {
    KILL_FOUND_NONE,
    KILL_FOUND_OTHER_KIND,
    KILL_IN_DOUBT, /* A script was stopped, but its request may be tried again. */
    KILL_DONE
};

#endif
