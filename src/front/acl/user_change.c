#include "front/acl/user_change.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "front/acl/certificate_login.h"
#include "front/acl/closing.h"
#include "front/acl/revocation.h"
#include "front/acl/rules.h"
#include "front/acl/selectors.h"
#include "node/control/health/local_status.h"
#include "node/router/map/map_change.h"

#include <stdio.h>

/* Enough to replace all passwords one by one; logins wait while they are hashed. */
#define HASHES_MAX ((size_t)2 * USER_PASSWORDS_MAX)
/* Limit on retries after another change came first. */
#define TRIES_MAX 64
/* How long a change of an existing user waits for all nodes, before it asks the shards. */
#define SILENT_WAIT_MS 1000

enum stage {
    STAGE_DECIDING,
    STAGE_HASHING,
    STAGE_CLOSING, /* It would close the cluster, and waits for all members. */
    STAGE_PROPOSED,
    STAGE_STALE,    /* The proposal was stale; waits for the newer users. */
    STAGE_COMMITTED /* Waits until the nodes have the change. */
};

struct user_change {
    struct list link; /* In directory->changes. */
    struct directory *directory;
    struct session *session; /* NULL if the client left during hashing. */
    user_change_done_fn done;
    void *owner;
    enum stage stage;
    const char *refusal; /* An error found before the start; NULL = none. */

    bool deletes;
    bool adds;
    bool is_kept;
    struct cluster_user added;
    struct buf actor;         /* For the audit log: the change may log its own author out. */
    struct cluster_name name; /* Name of the user to be set. */
    struct buf memory;        /* Holds the bytes of `words`. */
    struct bytes words[USER_CHANGE_WORDS_MAX]; /* Rules, or the names to be deleted. */
    size_t word_count;
    size_t next_name;
    bool was_there; /* The user whose deletion is proposed existed. */
    size_t deleted_count;

    struct password_salt new_salt; /* For a new user, and for one that gets its first #hash. */
    struct password_job job;
    struct password_hash hashes[HASHES_MAX]; /* With job.salt, in the order of the rules. */
    struct password_hash fingerprints[HASHES_MAX];
    size_t hash_count;

    struct map_change proposal;
    bool was_proposed;
    bool may_revoke; /* An existing user is changed or deleted. */
    unsigned stale_count;
    uint64_t made_for;
    uint64_t until_ms;    /* Deadline of the wait for a map. */
    uint64_t asked_at_ms; /* When the other nodes were last asked for their maps' versions. */
    struct closing_check closing;
    struct revocation revocation;
};

static void decide_change(struct user_change *change);

static void release(struct user_change *change)
{
    revocation_cancel(&change->revocation, change->directory->front->node);
    list_remove(&change->link);
    buf_deinit(&change->memory);
    buf_deinit(&change->actor);
    heap_free(change);
}

/* Rules are logged only if all of them were valid: an invalid one may be a password. */
static void log_change(const struct user_change *change, const char *result)
{
    const bool shows_words = change->deletes || change->was_proposed;
    struct buf words = {0};
    for (size_t i = 0; shows_words && i < change->word_count; i++) {
        const struct bytes word = change->words[i];
        const bool is_secret = rule_has_password(word);
        buf_append_text(&words, i > 0 ? " " : "");
        buf_append(&words, is_secret ? bytes_of(word.data, 1) : word);
        buf_append_text(&words, is_secret ? "***" : "");
    }
    struct buf line = {0};
    buf_append(&line, buf_bytes(&change->actor));
    buf_append_format(&line, " action=%s result=%s",
                      change->deletes ? "delete"
                      : change->adds  ? "restore"
                                      : "set",
                      result);
    audit_append_text(&line, "target",
                      change->deletes ? buf_bytes(&words) : cluster_name_bytes(&change->name));
    if (!change->deletes && buf_size(&words) > 0) {
        audit_append_text(&line, "rules", buf_bytes(&words));
    }
    buf_deinit(&words);
    audit_write(change->directory, AUDIT_USER_CHANGED, &line);
}

static void end_change(struct user_change *change, int result, const char *text)
{
    char whole[CLUSTER_ANSWER_TEXT_MAX + 64];
    (void)snprintf(whole, sizeof whole, "%s%s",
                   change->deleted_count > 0 ? "the first users are deleted; of the next: " : "",
                   text);
    const struct user *user = directory_find(change->directory, cluster_name_bytes(&change->name));
    const struct user_change_outcome outcome = {.result = result,
                                                .text = whole,
                                                .deleted_count = change->deleted_count,
                                                .user = user,
                                                .is_kept = change->is_kept,
                                                .version = change->proposal.version};
    if (!change->is_kept) {
        log_change(change, result == Q_OK ? "ok" : result == Q_EUNKNOWN ? "unknown" : "refused");
    }
    change->session->login.change = NULL;
    change->done(change->owner, &outcome);
    release(change);
}

/* ---- proposing ---- */

static void on_proposed(struct map_change *proposal)
{
    struct user_change *change = proposal->owner;
    if (proposal->result != Q_OK && proposal->result != Q_ESTALE) {
        end_change(change, proposal->result, proposal->text);
        return;
    }
    change->stage = proposal->result == Q_OK ? STAGE_COMMITTED : STAGE_STALE;
    change->until_ms = directory_now_ms(change->directory) + MAP_CHANGE_MS_MAX;
}

/* Returns whether the change would leave no user who can change users. That would be permanent,
 * since users survive restarts. A user with limits does not count: its clients can use them up. */
static bool locks_out(const struct directory *directory, const struct cluster_user *record)
{
    struct user changed;
    user_init(&changed, record);
    const bool is_closed = directory->initial != NULL;
    bool is_any_left = user_can_change_users(&changed, is_closed) && !rules_have_maximum(record);
    for (size_t i = 0; i < directory->user_count && !is_any_left; i++) {
        const struct user *other = directory->users[i];
        is_any_left = strcmp(other->record.name, record->name) != 0 &&
                      user_can_change_users(other, is_closed) &&
                      !rules_have_maximum(&other->record);
    }
    return !is_any_left;
}

/* Returns false after ending the change, if the user cannot have its rules `cert=`. */
static bool may_have_certificates(struct user_change *change, const struct cluster_user *record)
{
    if (!node_has_version(change->directory->front->node->ctx, CLUSTER_VERSION_8)) {
        end_change(change, Q_EINVAL,
                   "the rule cert= needs cluster version 8: run quorate upgrade finalize");
        return false;
    }
    const struct cluster_user *rival = certificate_find_rival(change->directory, record);
    if (rival != NULL) {
        char text[CLUSTER_ANSWER_TEXT_MAX];
        (void)snprintf(text, sizeof text,
                       "the user %s is tied to the same name of a certificate; the rule resetcerts "
                       "unties it",
                       rival->name);
        end_change(change, Q_EINVAL, text);
    }
    return rival == NULL;
}

/* Returns false if the change would close the cluster while a member is down. It then waits, or has
 * ended. */
static bool may_close(struct user_change *change, const struct cluster_user *record)
{
    const struct directory *directory = change->directory;
    if (strcmp(record->name, USER_DEFAULT) != 0 ||
        (directory->initial != NULL && !directory->awaits_members)) {
        return true;
    }
    struct user changed;
    user_init(&changed, record);
    if (!closing_leaves_open(directory_find(directory, bytes_of_text(USER_DEFAULT))) ||
        closing_leaves_open(&changed)) {
        return true;
    }
    char why[CLOSING_WHY_SIZE];
    const int err = closing_check(&change->closing, directory, why);
    change->stage = STAGE_CLOSING;
    if (err == Q_EUNAVAILABLE) {
        end_change(change, Q_EINVAL, why);
    }
    return err == Q_OK;
}

static void propose(struct user_change *change, const struct cluster_user *record)
{
    struct node *node = change->directory->front->node;
    if (rules_have_maximum(record) && !node_has_version(node->ctx, CLUSTER_VERSION_8)) {
        end_change(change, Q_EINVAL,
                   "maxconnections and maxrate need cluster version 8: run `quorate upgrade "
                   "finalize`");
        return;
    }
    if (locks_out(change->directory, record)) {
        end_change(change, Q_EINVAL,
                   "nobody would be left who can log in and run ACL SETUSER: make such a user "
                   "first, without maxconnections and maxrate");
        return;
    }
    if (rules_have_certificates(record) && !may_have_certificates(change, record)) {
        return;
    }
    if (!node_sees_majority(node->control)) {
        node_ask_silent(node->control);
        end_change(change, Q_EUNAVAILABLE,
                   "a majority of the voters of the cluster map is not heard of; nothing was done");
        return;
    }
    if (!may_close(change, record)) {
        return;
    }
    const struct cluster_command command = {.kind = change->deletes ? CLUSTER_COMMAND_DELETE_USER
                                                                    : CLUSTER_COMMAND_SET_USER,
                                            .made_for = change->directory->version,
                                            .user = *record};
    change->may_revoke =
        change->deletes || directory_find(change->directory, bytes_of_text(record->name)) != NULL;
    change->was_proposed = true;
    change->made_for = command.made_for;
    change->stage = STAGE_PROPOSED;
    change->proposal.done = on_proposed;
    change->proposal.owner = change;
    router_change_map(node->router, &change->proposal, &command, 0);
}

/* ---- deciding ---- */

static void on_hashed(struct password_job *job)
{
    struct user_change *change = LIST_ITEM(job, struct user_change, job);
    if (change->session == NULL) {
        release(change);
        return;
    }
    const struct password_hasher *hasher = &change->directory->hasher;
    change->fingerprints[change->hash_count] = hasher->fingerprint(hasher->context, job);
    change->hashes[change->hash_count++] = job->hash;
    decide_change(change);
}

static void refuse_rule(struct user_change *change, struct bytes rule, const char *why)
{
    char text[CLUSTER_ANSWER_TEXT_MAX];
    const bool is_secret = rule_has_password(rule);
    const size_t shown = is_secret ? 1 : rule.size;
    (void)snprintf(text, sizeof text, "Error in ACL SETUSER modifier '%.*s%s': %s",
                   (int)(shown < 128 ? shown : 128), (const char *)rule.data,
                   is_secret ? "..." : "", why);
    end_change(change, Q_EINVAL, text);
}

static void hash_password(struct user_change *change, struct bytes rule)
{
    const struct password_hasher *hasher = &change->directory->hasher;
    struct password_hash unused;
    change->job.is_digest = rule.data[0] == '#' || rule.data[0] == '!';
    if (change->job.is_digest && !rule_read_hash(rule, &unused)) {
        refuse_rule(change, rule,
                    "The password hash must be exactly 64 characters and contain only lowercase "
                    "hexadecimal characters");
    } else if (rule.size == 1 || rule.size - 1 > PASSWORD_SIZE_MAX) {
        refuse_rule(change, rule, "A password has 1 to 512 bytes");
    } else if (change->hash_count == HASHES_MAX) {
        refuse_rule(change, rule, "At most 8 passwords can be added and removed at once");
    } else {
        change->stage = STAGE_HASHING;
        change->job.password = bytes_of(rule.data + 1, rule.size - 1);
        change->job.done = on_hashed;
        hasher->start(hasher->context, &change->job);
    }
}

/* Returns the user's stored hash that the rule quotes, in the form that ACL LIST shows, or NULL. */
static const struct password_hash *find_stored(const struct cluster_user *user, struct bytes rule)
{
    struct password_hash hash;
    for (size_t i = 0; rule_read_hash(rule, &hash) && i < user->password_count; i++) {
        if (password_hash_equal(&user->passwords[i], &hash)) {
            return &user->passwords[i];
        }
    }
    return NULL;
}

/* All passwords of a user share one salt and scheme. A #hash from Redis needs the scheme that first
 * hashes a password with SHA-256 (is_prehashed). */
static struct password_salt choose_salt(const struct user_change *change,
                                        const struct cluster_user *old)
{
    struct password_salt salt = change->new_salt;
    for (size_t i = 0; i < change->word_count; i++) {
        const struct bytes rule = change->words[i];
        salt.is_prehashed |= rule.size > 0 && rule.data[0] == '#' && find_stored(old, rule) == NULL;
    }
    const bool is_in_map = old->salt.iterations > 0;
    return is_in_map && old->salt.is_prehashed >= salt.is_prehashed ? old->salt : salt;
}

static bool share_a_password(const struct cluster_user *a, const struct cluster_user *b)
{
    for (size_t i = 0; i < a->password_count; i++) {
        for (size_t j = 0; j < b->password_count; j++) {
            if (password_hash_equal(&a->passwords[i], &b->passwords[j])) {
                return true;
            }
        }
    }
    return false;
}

/* Applies all rules from the first on each call, because the user may have changed while a password
 * was hashed. */
static void decide_set(struct user_change *change)
{
    const struct bytes name = cluster_name_bytes(&change->name);
    const struct user *user = directory_find(change->directory, name);
    const struct cluster_user old = user != NULL ? user->record : rules_new_user(name);
    struct cluster_user record = old;
    record.salt = choose_salt(change, &old);
    if (memcmp(&record.salt, &change->job.salt, sizeof record.salt) != 0) {
        change->job.salt = record.salt;
        change->hash_count = 0;
    }
    size_t used = 0;
    for (size_t i = 0; i < change->word_count; i++) {
        const struct bytes rule = change->words[i];
        const bool has_password = rule_has_password(rule);
        if (has_password && used == change->hash_count) {
            hash_password(change, rule);
            return;
        }
        const struct password_hash *made = has_password ? &change->hashes[used++] : NULL;
        const struct password_hash *stored = find_stored(&old, rule);
        const char *why = rule_apply(&record, rule, stored != NULL ? stored : made);
        if (why != NULL) {
            refuse_rule(change, rule, why);
            return;
        }
    }
    if (record.salt.is_prehashed != old.salt.is_prehashed && share_a_password(&old, &record)) {
        end_change(
            change, Q_EINVAL,
            "a #hash cannot be added to passwords that were set as text: begin with resetpass, "
            "and give them again");
        return;
    }
    propose(change, &record);
}

static void decide_add(struct user_change *change)
{
    const struct user *user = directory_find(change->directory, cluster_name_bytes(&change->name));
    change->is_kept = user != NULL && user->record.salt.iterations > 0;
    if (change->is_kept) {
        end_change(change, Q_OK, "");
    } else {
        propose(change, &change->added);
    }
}

/* Proposes the deletion even if the user is unknown here, because this node's map may be behind. */
static void decide_delete(struct user_change *change)
{
    const struct bytes name = change->words[change->next_name];
    struct cluster_user record = {.commands = "-@all"};
    memcpy(record.name, name.data, name.size);
    change->was_there = directory_find(change->directory, name) != NULL;
    propose(change, &record);
}

static void decide_change(struct user_change *change)
{
    /* Check the permission again: the newer map may have revoked it. */
    const struct user *asking = session_user(change->session);
    change->stage = STAGE_DECIDING;
    if (asking == NULL ||
        !selectors_may_run(asking, change->deletes ? "acl|deluser" : "acl|setuser")) {
        end_change(change, Q_EINVAL, "this user may not change users any more; nothing was done");
    } else if (change->deletes) {
        decide_delete(change);
    } else if (change->adds) {
        decide_add(change);
    } else {
        decide_set(change);
    }
}

/* ---- waiting for the map ---- */

static void advance_committed(struct user_change *change)
{
    for (size_t i = 0; i < change->hash_count; i++) {
        known_passwords_add(change->directory, &change->hashes[i], &change->fingerprints[i]);
    }
    change->deleted_count += change->was_there ? 1 : 0;
    if (change->deletes && ++change->next_name < change->word_count) {
        decide_change(change);
    } else {
        end_change(change, Q_OK, "");
    }
}

/* Whether no node can serve Raft writes or linearizable reads with the old rights. If one may, gets
 * the group that is waited for. */
static bool is_enforced(struct user_change *change, bool has_map, group_id *out_waiting)
{
    struct node *node = change->directory->front->node;
    if (!change->may_revoke || change->next_name + 1 < (change->deletes ? change->word_count : 0) ||
        node_ask_outdated(node->control, change->proposal.version, &change->asked_at_ms) ==
            NODE_NONE) {
        return true;
    }
    const uint64_t waited_ms =
        directory_now_ms(change->directory) + MAP_CHANGE_MS_MAX - change->until_ms;
    if (!has_map || waited_ms < SILENT_WAIT_MS) {
        return false;
    }
    return revocation_advance(&change->revocation, node, out_waiting);
}

static void end_unconfirmed(struct user_change *change, group_id waiting)
{
    char text[CLUSTER_ANSWER_TEXT_MAX];
    (void)snprintf(text, sizeof text,
                   "the change is stored, but shard %u has not confirmed it, and may still be "
                   "served with the old rights: start its nodes, and repeat the command",
                   waiting);
    end_change(change, Q_EUNKNOWN, text);
}

static void advance_change(struct user_change *change)
{
    const struct directory *directory = change->directory;
    const struct cluster_map *map = node_map(directory->front->node->ctx);
    const bool is_late = directory_now_ms(directory) >= change->until_ms;
    if (change->stage == STAGE_COMMITTED) {
        const bool has_map = map != NULL && map->version >= change->proposal.version;
        group_id waiting = 0;
        const bool is_safe = is_enforced(change, has_map, &waiting);
        if (is_safe && (has_map || (is_late && !change->may_revoke))) {
            advance_committed(change);
        } else if (is_late) {
            end_unconfirmed(change, waiting);
        }
    } else if (is_late || change->stale_count == TRIES_MAX) {
        end_change(change, Q_EUNAVAILABLE, change->proposal.text);
    } else if (directory->version != change->made_for) {
        change->stale_count++;
        decide_change(change);
    }
}

/* ---- creating, starting and cancelling ---- */

static struct user_change *change_new(struct session *session,
                                      const struct bytes *words,
                                      size_t count)
{
    struct user_change *change = heap_alloc(sizeof *change);
    list_init(&change->link);
    change->session = session;
    change->directory = session->front->directory;
    audit_append_actor(&change->actor, session);
    if (count > USER_CHANGE_WORDS_MAX) {
        change->refusal = "at most 1024 rules or users can be named at once";
        return change;
    }
    for (size_t i = 0; i < count; i++) {
        buf_append(&change->memory, words[i]);
        buf_append_text(&change->memory, " ");
    }
    const uint8_t *at = buf_bytes(&change->memory).data;
    for (size_t i = 0; i < count; i++) {
        change->words[i] = bytes_of(at, words[i].size);
        at += words[i].size + 1;
    }
    change->word_count = count;
    return change;
}

/* Joins the words of a selector, which lie in `memory` separated by spaces. An unclosed selector is
 * not joined, so that its error message cannot show a password that follows it. */
static void join_selectors(struct user_change *change)
{
    struct bytes *words = change->words;
    size_t count = 0;
    for (size_t i = 0; i < change->word_count; i++) {
        const struct bytes first = words[i];
        const bool opens = first.size > 0 && first.data[0] == '(';
        for (size_t k = i; opens && k < change->word_count && !rule_has_password(words[k]); k++) {
            if (words[k].size > 0 && words[k].data[words[k].size - 1] == ')') {
                i = k;
                break;
            }
        }
        words[count++] = bytes_of(first.data, (size_t)(words[i].data - first.data) + words[i].size);
    }
    change->word_count = count;
}

static void check_name(struct user_change *change, struct bytes name)
{
    if (name.size > 0 &&
        (memchr(name.data, ' ', name.size) != NULL || memchr(name.data, 0, name.size) != NULL)) {
        change->refusal = "Usernames can't contain spaces or null characters: " USER_NAME_RULE;
    } else if (!cluster_user_name_is_valid(name)) {
        change->refusal = USER_NAME_RULE;
    }
}

struct user_change *user_change_new_set(struct session *session,
                                        struct bytes name,
                                        const struct bytes *rules,
                                        size_t count)
{
    struct user_change *change = change_new(session, rules, count);
    const struct password_hasher *hasher = &change->directory->hasher;
    join_selectors(change);
    check_name(change, name);
    if (change->refusal == NULL) {
        memcpy(change->name.text, name.data, name.size);
    }
    change->new_salt = hasher->new_salt(hasher->context);
    return change;
}

struct user_change *user_change_new_add(struct session *session, const struct cluster_user *record)
{
    struct user_change *change = change_new(session, NULL, 0);
    change->adds = true;
    change->added = *record;
    memcpy(change->name.text, record->name, sizeof record->name);
    return change;
}

struct user_change *user_change_new_delete(struct session *session,
                                           const struct bytes *names,
                                           size_t count)
{
    struct user_change *change = change_new(session, names, count);
    change->deletes = true;
    for (size_t i = 0; i < change->word_count; i++) {
        check_name(change, names[i]);
        if (bytes_equal(names[i], bytes_of_text(USER_DEFAULT))) {
            change->refusal = "The 'default' user cannot be removed";
        }
    }
    return change;
}

void user_change_start(struct user_change *change, user_change_done_fn done, void *owner)
{
    change->done = done;
    change->owner = owner;
    if (change->directory->has_token) {
        change->refusal = "this node has no users to change: its password is its manager's token";
    }
    if (change->refusal != NULL) {
        end_change(change, Q_EINVAL, change->refusal);
        return;
    }
    list_append(&change->directory->changes, &change->link);
    /* The session's later commands must wait for the change, even if it creates the first user. */
    change->session->login.change = change;
    change->session->front->checks_access = true;
    decide_change(change);
}

void user_change_cancel(struct user_change *change)
{
    if (change->was_proposed) {
        log_change(change, change->stage == STAGE_COMMITTED ? "ok" : "unknown");
    }
    change->session->login.change = NULL;
    change->session = NULL;
    if (change->stage != STAGE_HASHING) {
        router_change_map_cancel(change->directory->front->node->router, &change->proposal);
        release(change);
    }
}

void user_changes_turn(struct directory *directory)
{
    struct list *link = directory->changes.next;
    while (link != &directory->changes) {
        struct user_change *change = LIST_ITEM(link, struct user_change, link);
        link = link->next;
        if (change->stage == STAGE_STALE || change->stage == STAGE_COMMITTED) {
            advance_change(change);
        } else if (change->stage == STAGE_CLOSING) {
            decide_change(change);
        }
    }
}
