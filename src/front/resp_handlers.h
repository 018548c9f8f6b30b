/* What the rows of the command table point at: one function per command or family.
 *
 * `answer_*` print a reply at once. `prepare_*` turn arguments into a request for the node and
 * return false after printing an error. The table has checked the number of arguments.
 */
#ifndef Q_FRONT_RESP_HANDLERS_H
#define Q_FRONT_RESP_HANDLERS_H

#include "front/commands.h"

/* acl/resp_acl.c */
void answer_acl_cat(struct call *call);
void answer_acl_getuser(struct call *call);
void answer_acl_list(struct call *call);
void answer_acl_users(struct call *call);
void answer_acl_whoami(struct call *call);
struct resp_errand *start_acl_deluser(struct call *call);
struct resp_errand *start_acl_setuser(struct call *call);

/* resp_connection.c */
void answer_auth(struct call *call);
void answer_echo(struct call *call);
void answer_hello(struct call *call);
void answer_ping(struct call *call);
void answer_quit(struct call *call);
void answer_reset(struct call *call);
void answer_select(struct call *call);

/* resp_client.c */
void answer_client_getname(struct call *call);
void answer_client_id(struct call *call);
void answer_client_info(struct call *call);
void answer_client_kill(struct call *call);
void answer_client_level(struct call *call);
void answer_client_list(struct call *call);
void answer_q_after(struct call *call);
void answer_q_token(struct call *call);
void answer_q_explain(struct call *call); /* resp_explain.c */
void answer_client_no_effect(struct call *call);
void answer_client_reply(struct call *call);
void answer_client_setinfo(struct call *call);
void answer_client_setname(struct call *call);
void answer_client_on_error(struct call *call);
void answer_client_tracking(struct call *call);

/* resp_options.c */
void answer_client_trailing_options(struct call *call);
void answer_q_with(struct call *call);

/* resp_server.c */
void answer_config_get(struct call *call);
void answer_config_resetstat(struct call *call);
void answer_config_set(struct call *call);
void answer_info(struct call *call);
void answer_role(struct call *call);
void answer_time(struct call *call);

/* resp_command.c */
void answer_command(struct call *call);
void answer_command_count(struct call *call);
void answer_command_docs(struct call *call);
void answer_command_getkeys(struct call *call);
void answer_command_info(struct call *call);
void answer_command_list(struct call *call);

/* resp_cluster.c */
void answer_asking(struct call *call);
void answer_cluster_help(struct call *call);
void answer_cluster_info(struct call *call);
void answer_cluster_keyslot(struct call *call);
void answer_cluster_links(struct call *call);
void answer_cluster_myid(struct call *call);
void answer_cluster_nodes(struct call *call);
void answer_cluster_replicas(struct call *call);
void answer_cluster_shards(struct call *call);
void answer_cluster_slots(struct call *call);
void answer_readonly(struct call *call);
void answer_readwrite(struct call *call);
bool prepare_cluster_countkeysinslot(struct call *call);
bool prepare_cluster_getkeysinslot(struct call *call);

/* resp_all_keys.c */
struct resp_errand *start_keys(struct call *call);
struct resp_errand *start_randomkey(struct call *call);

/* resp_watch.c */
struct resp_errand *start_q_watch(struct call *call);

/* resp_subscribe.c */
void answer_psubscribe(struct call *call);
void answer_punsubscribe(struct call *call);
void answer_subscribe(struct call *call);
void answer_unsubscribe(struct call *call);

/* resp_slow.c */
void answer_latency_histogram(struct call *call);
void answer_slowlog_get(struct call *call);
void answer_slowlog_len(struct call *call);
void answer_slowlog_reset(struct call *call);

/* resp_wait.c */
struct resp_errand *start_wait(struct call *call);
struct resp_errand *start_waitaof(struct call *call);

/* resp_keys.c */
bool prepare_plain(struct call *call); /* The arguments behind the name, as they are. */
bool prepare_scan(struct call *call);
bool prepare_q_outcome(struct call *call);
bool prepare_q_replace(struct call *call);
bool prepare_q_restore(struct call *call);
bool prepare_memory_usage(struct call *call);
bool prepare_object_encoding(struct call *call);
bool prepare_object_refcount(struct call *call);
bool prepare_rename(struct call *call);
bool prepare_renamenx(struct call *call);

/* resp_string.c */
bool prepare_delex(struct call *call);
bool prepare_decr(struct call *call);
bool prepare_decrby(struct call *call);
bool prepare_getrange(struct call *call);
bool prepare_getset(struct call *call);
bool prepare_incr(struct call *call);
bool prepare_incrby(struct call *call);
bool prepare_mset(struct call *call);
bool prepare_msetnx(struct call *call);
bool prepare_set(struct call *call);
bool prepare_setnx(struct call *call);
bool prepare_setrange(struct call *call);

/* resp_expiry.c */
bool prepare_expire(struct call *call);
bool prepare_expireat(struct call *call);
bool prepare_expiretime(struct call *call);
bool prepare_getex(struct call *call);
bool prepare_pexpire(struct call *call);
bool prepare_pexpireat(struct call *call);
bool prepare_pexpiretime(struct call *call);
bool prepare_psetex(struct call *call);
bool prepare_pttl(struct call *call);
bool prepare_setex(struct call *call);
bool prepare_ttl(struct call *call);

struct expiry_option;
/* What SET or GETEX says about expiry; all zero at first. */
struct call_expiry {
    const struct expiry_option *option;
    struct bytes time;
};
/* Takes the option at args[*at] and moves *at behind it. False, nothing printed: it is no such
 * option, or not one that may stand here. */
bool call_expiry_option(struct call *call, size_t *at, struct call_expiry *expiry);
/* Puts what was taken into the request; false after printing an error. */
bool call_expiry_finish(struct call *call, const struct call_expiry *expiry);

/* resp_fields.c */
bool prepare_float(struct call *call); /* The last argument is a decimal number. */
bool prepare_hget(struct call *call);
bool prepare_hgetall(struct call *call);
bool prepare_hincrby(struct call *call);
bool prepare_hkeys(struct call *call);
bool prepare_hmset(struct call *call);
bool prepare_hset(struct call *call);
bool prepare_hsetnx(struct call *call);
bool prepare_hvals(struct call *call);
bool prepare_scan_fields(struct call *call);
bool prepare_smembers(struct call *call);
bool prepare_spop(struct call *call);
bool prepare_srandmember(struct call *call);

/* resp_list.c */
bool prepare_lindex(struct call *call);
bool prepare_lrange(struct call *call);
bool prepare_lset(struct call *call);
bool prepare_push_there(struct call *call);
bool prepare_pop(struct call *call);

/* resp_transaction.c */
void answer_discard(struct call *call);
void answer_multi(struct call *call);
void answer_unwatch(struct call *call);
bool prepare_exec(struct call *call);
bool prepare_watch(struct call *call);

/* Helpers of the families (resp_keys.c). They print the error themselves and return false. */
bool call_integer(struct call *call, struct bytes text, int64_t *out_value);
bool call_syntax_error(struct call *call);
/* Whether a value may be so large in this keyspace, over this node (resp_session.c). */
bool call_value_fits(struct call *call, uint64_t size);
/* A cursor, and the options of SCAN behind it: a pattern takes the place of the cursor. */
bool call_scan(struct call *call, struct bytes *words, size_t count);
/* All keys of the command in one hash slot, else CROSSSLOT (resp_transaction.c). */
bool call_one_slot(struct call *call);

#endif
