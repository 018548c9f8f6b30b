#include "front/acl/login.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "front/acl/directory.h"

enum attempt_state { ATTEMPT_WAITING, ATTEMPT_HASHING, ATTEMPT_DONE };

struct login_attempt {
    struct list link; /* In the directory's list for `state`. */
    enum attempt_state state;
    bool is_put_off; /* Throttled: ended without checking the password. */
    struct directory *directory;
    struct session *session;      /* NULL if the client left during hashing. */
    char peer[SESSION_PEER_SIZE]; /* The client's address. */
    char host[SESSION_PEER_SIZE]; /* That address without its port. */
    enum session_kind kind;
    char name[USER_NAME_SIZE]; /* Empty for all names that cannot log in; they share one queue. */
    struct password_hash fingerprint;
    struct password_job job;
    uint8_t password[PASSWORD_SIZE_MAX];
};

static struct login_attempt *attempt_at(struct list *link)
{
    return LIST_ITEM(link, struct login_attempt, link);
}

static const struct user *user_of(const struct login_attempt *attempt)
{
    return directory_find(attempt->directory, bytes_of_text(attempt->name));
}

static void log_failure(struct directory *directory,
                        struct bytes name,
                        const char *peer,
                        enum session_kind kind,
                        const char *reason)
{
    /* An unknown name is not logged: it may be a password typed into the wrong field. */
    const struct user *user = directory_find(directory, name);
    struct buf line = {0};
    buf_append_format(&line, "user=%s client=%s protocol=%s reason=%s",
                      user != NULL ? user->record.name : "-", peer,
                      kind == SESSION_HTTP ? "http" : "resp", reason);
    audit_write(directory, AUDIT_LOGIN_FAILED, &line);
}

/* Returns false if the user was recreated meanwhile, which makes the hash useless. */
static bool has_current_salt(const struct login_attempt *attempt)
{
    const struct user *user = user_of(attempt);
    return user == NULL ||
           memcmp(&user->record.salt, &attempt->job.salt, sizeof attempt->job.salt) == 0;
}

/* ---- the password cache ---- */

static bool is_known(const struct login_attempt *attempt, struct password_hash *out_hash)
{
    const struct user *user = user_of(attempt);
    return user != NULL && known_passwords_find(&attempt->directory->known, &user->record,
                                                &attempt->fingerprint, out_hash);
}

static bool recognise(struct login_attempt *attempt)
{
    struct directory *directory = attempt->directory;
    if (is_known(attempt, &attempt->job.hash)) {
        return true;
    }
    for (size_t i = 0; i < WRONG_PASSWORDS_MAX; i++) {
        struct wrong_password *wrong = &directory->wrong[i];
        if (wrong->last_use != 0 &&
            password_hash_equal(&wrong->fingerprint, &attempt->fingerprint)) {
            wrong->last_use = ++directory->wrong_uses;
            attempt->job.hash = wrong->hash;
            return true;
        }
    }
    return false;
}

/* Caches a wrong password in place of the least recently used one. */
static void remember_wrong(const struct login_attempt *attempt)
{
    struct directory *directory = attempt->directory;
    struct wrong_password *oldest = &directory->wrong[0];
    for (size_t i = 1; i < WRONG_PASSWORDS_MAX; i++) {
        oldest = directory->wrong[i].last_use < oldest->last_use ? &directory->wrong[i] : oldest;
    }
    *oldest = (struct wrong_password){.fingerprint = attempt->fingerprint,
                                      .hash = attempt->job.hash,
                                      .last_use = ++directory->wrong_uses};
    memcpy(oldest->user, attempt->name, sizeof oldest->user);
}

void login_forget_wrong_passwords(struct directory *directory, const char *user)
{
    for (size_t i = 0; i < WRONG_PASSWORDS_MAX; i++) {
        if (strcmp(directory->wrong[i].user, user) == 0) {
            directory->wrong[i] = (struct wrong_password){0};
        }
    }
}

/* ---- serializing the attempts for one user ---- */

static bool is_turn_taken(const struct login_attempt *attempt)
{
    struct list *hashing = &attempt->directory->attempts_hashing;
    for (struct list *link = hashing->next; link != hashing; link = link->next) {
        if (strcmp(attempt_at(link)->name, attempt->name) == 0) {
            return true;
        }
    }
    return false;
}

static void finish_attempt(struct login_attempt *attempt)
{
    struct session *session = attempt->session;
    attempt->state = ATTEMPT_DONE;
    if (session->login.is_waiting) {
        session->login.is_waiting = false;
        session_wake(session);
    }
}

static void take_turn(struct login_attempt *attempt)
{
    struct directory *directory = attempt->directory;
    list_remove(&attempt->link);
    if (recognise(attempt)) {
        finish_attempt(attempt);
        return;
    }
    attempt->state = ATTEMPT_HASHING;
    list_append(&directory->attempts_hashing, &attempt->link);
    directory->hasher.start(directory->hasher.context, &attempt->job);
}

/* After a wrong password, rejects the waiting attempts for the same user from the same host.
 * Otherwise a thousand quick connections could keep that user's other clients waiting for
 * minutes. */
static void throttle_host(const struct login_attempt *wrong)
{
    struct list *waiting = &wrong->directory->attempts_waiting;
    for (struct list *link = waiting->next; link != waiting;) {
        struct login_attempt *next = attempt_at(link);
        link = link->next;
        if (strcmp(next->name, wrong->name) == 0 && strcmp(next->host, wrong->host) == 0) {
            list_remove(&next->link);
            next->is_put_off = true;
            finish_attempt(next);
        }
    }
}

/* Starts the attempts that wait behind `last`, until one of them needs a hash. */
static void pass_turn(const struct login_attempt *last)
{
    struct list *waiting = &last->directory->attempts_waiting;
    struct list *link = waiting->next;
    while (link != waiting && !is_turn_taken(last)) {
        struct login_attempt *next = attempt_at(link);
        link = link->next;
        if (strcmp(next->name, last->name) == 0) {
            take_turn(next);
        }
    }
}

static void on_hashed(struct password_job *job)
{
    struct login_attempt *attempt = LIST_ITEM(job, struct login_attempt, job);
    const struct user *user = user_of(attempt);
    list_remove(&attempt->link);
    if (user != NULL && user_accepts(user, &job->hash)) {
        known_passwords_add(attempt->directory, &job->hash, &attempt->fingerprint);
    } else if (has_current_salt(attempt)) {
        remember_wrong(attempt);
        throttle_host(attempt);
    }
    pass_turn(attempt);
    if (attempt->session != NULL) {
        finish_attempt(attempt);
        return;
    }
    if (user == NULL || !user_accepts(user, &job->hash)) {
        log_failure(attempt->directory, bytes_of_text(attempt->name), attempt->peer, attempt->kind,
                    "abandoned");
    }
    heap_free(attempt);
}

void login_use_known_passwords(struct directory *directory)
{
    const struct password_hasher *hasher = &directory->hasher;
    const struct list *hashing = &directory->attempts_hashing;
    for (struct list *link = hashing->next; link != hashing;) {
        struct login_attempt *attempt = attempt_at(link);
        link = link->next;
        struct password_hash hash;
        if (is_known(attempt, &hash) && hasher->withdraw(hasher->context, &attempt->job)) {
            attempt->job.hash = hash;
            on_hashed(&attempt->job);
        }
    }
}

/* Derives a fixed salt for a name that cannot log in. Otherwise the response time to a repeated
 * password would reveal which users exist. */
static struct password_salt salt_of_name(const struct password_hasher *hasher, struct bytes name)
{
    struct password_salt salt = hasher->new_salt(hasher->context);
    const struct password_hash hash =
        hasher->fingerprint(hasher->context, &(struct password_job){.password = name});
    memcpy(salt.bytes, hash.bytes, sizeof salt.bytes);
    return salt;
}

/* `user` is NULL if the name cannot log in. Such an attempt takes as long as a wrong password. */
static struct login_attempt *attempt_new(struct session *session,
                                         const struct user *user,
                                         struct bytes name,
                                         struct bytes password)
{
    struct directory *directory = session->front->directory;
    const struct password_hasher *hasher = &directory->hasher;
    struct login_attempt *attempt = heap_alloc(sizeof *attempt);
    const char *colon = strrchr(session->peer, ':');
    list_init(&attempt->link);
    attempt->directory = directory;
    attempt->session = session;
    attempt->kind = session->kind;
    memcpy(attempt->peer, session->peer, sizeof attempt->peer);
    memcpy(attempt->host, session->peer, colon != NULL ? (size_t)(colon - session->peer) : 0);
    if (user != NULL) {
        memcpy(attempt->name, user->record.name, sizeof attempt->name);
    }
    memcpy(attempt->password, password.data, password.size);
    attempt->job =
        (struct password_job){.salt = user != NULL ? user->record.salt : salt_of_name(hasher, name),
                              .password = bytes_of(attempt->password, password.size),
                              .done = on_hashed};
    attempt->fingerprint = hasher->fingerprint(hasher->context, &attempt->job);
    return attempt;
}

bool login_prepare(struct session *session, struct bytes name, struct bytes password)
{
    struct login *login = &session->login;
    if (login->attempt != NULL && !has_current_salt(login->attempt)) {
        login_cancel(session);
    }
    if (login->attempt != NULL) {
        return login->attempt->state == ATTEMPT_DONE;
    }
    login->lacks_password = password.size == 0;
    const struct user *user = directory_find(session->front->directory, name);
    user = user != NULL && user->record.is_enabled ? user : NULL;
    if ((user != NULL && user->record.takes_any_password) || password.size == 0 ||
        password.size > PASSWORD_SIZE_MAX) {
        return true; /* No hash would change the answer. */
    }
    struct login_attempt *attempt = attempt_new(session, user, name, password);
    login->attempt = attempt;
    if (password_hash_equal(&attempt->fingerprint, &login->fingerprint)) {
        attempt->job.hash = login->proof; /* The session has already proved this password. */
        finish_attempt(attempt);
    } else if (is_turn_taken(attempt)) {
        list_append(&attempt->directory->attempts_waiting, &attempt->link);
    } else {
        take_turn(attempt);
    }
    login->is_waiting = attempt->state != ATTEMPT_DONE;
    return !login->is_waiting;
}

int login_finish(struct session *session, struct bytes name)
{
    static const struct password_hash none = {{0}};
    struct login *login = &session->login;
    const struct login_attempt *attempt = login->attempt;
    if (attempt != NULL && attempt->is_put_off) {
        login_cancel(session);
        log_failure(session->front->directory, name, session->peer, session->kind, "throttled");
        return Q_EBUSY;
    }
    const bool has_proof = attempt != NULL && attempt->state == ATTEMPT_DONE;
    const struct password_hash *proof = has_proof ? &attempt->job.hash : &none;
    const struct user *user = directory_find(session->front->directory, name);
    const bool is_barred = user != NULL && session->front->directory->initial != NULL &&
                           user_is_anybody(&user->record);
    const bool is_certified = user != NULL && user == login->certified && login->lacks_password &&
                              !login->ignores_certificate;
    const bool is_accepted = is_certified || (user != NULL && !is_barred &&
                                              (has_proof || user->record.takes_any_password) &&
                                              user_accepts(user, proof));
    if (is_accepted) {
        login->user = user;
        login->is_by_certificate = is_certified;
        login->proof = *proof;
        login->fingerprint = has_proof ? attempt->fingerprint : none;
    } else {
        const char *reason = user == NULL                            ? "unknown_user"
                             : !user->record.is_enabled || is_barred ? "disabled"
                                                                     : "wrong_password";
        log_failure(session->front->directory, name, session->peer, session->kind, reason);
        acl_log_add(session, user != NULL ? user->record.name : "-", ACL_REASON_AUTH,
                    bytes_of_text("AUTH"));
    }
    login_cancel(session);
    return is_accepted ? Q_OK : Q_ENOTFOUND;
}

void login_cancel(struct session *session)
{
    struct login_attempt *attempt = session->login.attempt;
    if (attempt == NULL) {
        return;
    }
    session->login.attempt = NULL;
    session->login.is_waiting = false;
    if (attempt->state == ATTEMPT_HASHING) {
        attempt->session = NULL;
        return;
    }
    list_remove(&attempt->link);
    heap_free(attempt);
}
