#include "front/acl/certificate_login.h"

#include "base/os/heap_array.h"
#include "front/acl/directory.h"
#include "front/acl/rules.h"

#include <stdlib.h>

struct certificate_tie {
    struct bytes name; /* In the user's record. */
    const struct user *user;
};

struct match {
    const struct user *user; /* NULL = none. */
    bool is_ambiguous;
};

static int compare_ties(const void *a, const void *b)
{
    return bytes_compare(((const struct certificate_tie *)a)->name,
                         ((const struct certificate_tie *)b)->name);
}

/* Returns a user that is tied to the name, other than the one called `except`; NULL = none. */
static const struct user *find_tied(const struct directory *directory,
                                    struct bytes name,
                                    const char *except)
{
    const struct certificate_tie *ties = directory->ties;
    size_t at = LOWER_BOUND(i, directory->tie_count, bytes_compare(ties[i].name, name) < 0);
    for (; at < directory->tie_count && bytes_equal(ties[at].name, name); at++) {
        if (strcmp(ties[at].user->record.name, except) != 0) {
            return ties[at].user;
        }
    }
    return NULL;
}

static bool may_log_in(const struct session *session)
{
    const struct directory *directory = session->front->directory;
    return session->login.certificate != NULL && directory != NULL && directory->has_map &&
           directory->tie_count > 0 && !directory->is_open_to_all;
}

/* Disabled users count too, so that disabling one never gives its clients the rights of another. */
static struct match find_users(const struct session *session)
{
    const struct directory *directory = session->front->directory;
    const char *rest = may_log_in(session) ? session->login.certificate : "";
    struct match match = {0};
    struct bytes name;
    while (rules_take(&rest, &name)) {
        match.user = match.user != NULL ? match.user : find_tied(directory, name, "");
        match.is_ambiguous |=
            match.user != NULL && find_tied(directory, name, match.user->record.name) != NULL;
    }
    return match;
}

static const struct user *find_user(const struct session *session)
{
    const struct match match = find_users(session);
    return match.user != NULL && !match.is_ambiguous && match.user->record.is_enabled ? match.user
                                                                                      : NULL;
}

static void keep_names(struct login *login, const char *names)
{
    login->certificate = heap_alloc(strlen(names) + 1);
    memcpy(login->certificate, names, strlen(names) + 1);
}

void certificate_login_begin(struct session *session, const char *names, const char *fault)
{
    keep_names(&session->login, names);
    session->login.certificate_fault = fault;
    session->login.certified = find_user(session);
    certificate_login_resume(session);
}

void certificate_login_inherit(struct session *session, const struct session *from)
{
    if (from->login.is_by_certificate) {
        keep_names(&session->login, from->login.certificate);
        session->login.certified = from->login.certified;
        certificate_login_resume(session);
    }
}

void certificate_login_resume(struct session *session)
{
    struct login *login = &session->login;
    login->user = login->ignores_certificate ? NULL : login->certified;
    login->is_by_certificate = login->user != NULL;
}

bool certificate_login_recheck(struct session *session)
{
    struct login *login = &session->login;
    login->certified = find_user(session);
    const bool has_ended = login->is_by_certificate &&
                           (login->certified == NULL ||
                            strcmp(login->certified->record.name, login->user->record.name) != 0);
    if (has_ended) {
        login->user = NULL;
        login->is_by_certificate = false;
    } else if (login->is_by_certificate || (login->user == NULL && session->kind == SESSION_RESP)) {
        certificate_login_resume(session); /* An HTTP session does so with its next request. */
    }
    return has_ended;
}

void certificate_login_explain(const struct session *session, struct buf *out)
{
    const struct login *login = &session->login;
    if (!may_log_in(session)) {
        return;
    }
    buf_append_text(out, " The client's certificate ");
    if (login->certificate_fault != NULL) {
        buf_append_format(out, "is refused: %s.", login->certificate_fault);
    } else if (login->certified != NULL) {
        buf_append_text(out, "does not count for a request with an Origin.");
    } else if (find_users(session).is_ambiguous) {
        buf_append_text(out, "has the names of several users.");
    } else {
        buf_append_format(out, "has no name that an enabled user is tied to: %.200s",
                          login->certificate);
    }
}

const struct cluster_user *certificate_find_rival(const struct directory *directory,
                                                  const struct cluster_user *user)
{
    const char *rest = user->keys;
    struct bytes name;
    while (rules_take_certificate(&rest, &name)) {
        const struct user *rival = find_tied(directory, name, user->name);
        if (rival != NULL) {
            return &rival->record;
        }
    }
    return NULL;
}

static void index_user(struct directory *directory, const struct user *user)
{
    const char *rest = user->has_certificates ? user->record.keys : "";
    struct bytes name;
    while (rules_take_certificate(&rest, &name)) {
        ARRAY_RESERVE(directory->ties, directory->tie_count, directory->tie_capacity, 16);
        directory->ties[directory->tie_count++] = (struct certificate_tie){name, user};
    }
}

void certificate_index_users(struct directory *directory)
{
    directory->tie_count = 0;
    for (size_t i = 0; i < directory->user_count; i++) {
        index_user(directory, directory->users[i]);
    }
    if (directory->tie_count > 0) {
        qsort(directory->ties, directory->tie_count, sizeof *directory->ties, compare_ties);
    }
}
