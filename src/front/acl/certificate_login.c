#include "front/acl/certificate_login.h"

#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/acl/rules.h"

struct match {
    const struct user *user; /* The last one found. */
    size_t count;
    bool has_ties; /* Any user is tied to a name. */
};

static bool is_tied(const struct cluster_user *user, const char *names)
{
    const char *rest = user->keys;
    struct bytes name;
    while (rules_take_certificate(&rest, &name)) {
        if (rules_have(names, name)) {
            return true;
        }
    }
    return false;
}

/* Disabled users count too, so that disabling one never gives its clients the rights of another. */
static struct match find_users(const struct session *session)
{
    const struct directory *directory = session->front->directory;
    const char *names = session->login.certificate;
    struct match match = {0};
    if (names == NULL || directory == NULL || !directory->has_map || directory->is_open_to_all) {
        return match;
    }
    for (size_t i = 0; i < directory->user_count; i++) {
        const struct user *user = directory->users[i];
        match.has_ties |= user->has_certificates;
        if (user->has_certificates && is_tied(&user->record, names)) {
            match.user = user;
            match.count++;
        }
    }
    return match;
}

static const struct user *find_user(const struct session *session)
{
    const struct match match = find_users(session);
    return match.count == 1 && match.user->record.is_enabled ? match.user : NULL;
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
    login->user = login->certified;
    login->is_by_certificate = login->certified != NULL;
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
    const struct match match = find_users(session);
    if (!match.has_ties) {
        return;
    }
    buf_append_text(out, " The client's certificate ");
    if (login->certificate_fault != NULL) {
        buf_append_format(out, "is refused: %s.", login->certificate_fault);
    } else if (login->certified != NULL) {
        buf_append_text(out, "does not count for a request with an Origin.");
    } else if (match.count > 1) {
        buf_append_text(out, "has the names of several users.");
    } else {
        buf_append_format(out, "has no name that an enabled user is tied to: %.200s",
                          login->certificate);
    }
}

const struct cluster_user *certificate_find_rival(const struct directory *directory,
                                                  const struct cluster_user *user)
{
    struct buf names = {0};
    const char *rest = user->keys;
    struct bytes name;
    while (rules_take_certificate(&rest, &name)) {
        buf_append(&names, name);
        buf_append_text(&names, " ");
    }
    buf_append(&names, bytes_of("", 1));
    const struct cluster_user *rival = NULL;
    for (size_t i = 0; i < directory->user_count && rival == NULL; i++) {
        const struct user *other = directory->users[i];
        if (other->has_certificates && strcmp(other->record.name, user->name) != 0 &&
            is_tied(&other->record, (const char *)buf_bytes(&names).data)) {
            rival = &other->record;
        }
    }
    buf_deinit(&names);
    return rival;
}
