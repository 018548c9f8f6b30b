/* Obtains temporary S3 credentials from AWS STS in exchange for a web identity token
 * (AssumeRoleWithWebIdentity).
 *
 * All stores that were made from one another share one identity, also across threads. Credentials
 * are renewed after half of their lifetime, which is measured by the server's clock alone.
 */
#ifndef Q_CLI_BACKUP_STORE_S3_IDENTITY_H
#define Q_CLI_BACKUP_STORE_S3_IDENTITY_H

#include "cli/backup/store/s3_http.h"

struct s3_identity;

/* Each result is a counted reference, which s3_identity_drop releases. Both other functions accept
 * NULL. */
struct s3_identity *s3_identity_new(void);
struct s3_identity *s3_identity_share(struct s3_identity *identity);
void s3_identity_drop(struct s3_identity *identity);

/* Puts valid credentials into the store's configuration, first renewing them at STS if that is due.
 * While the old ones are valid, a failed renewal is not an error. Returns Q_OK, Q_EUNAVAILABLE, or
 * Q_EINVAL if STS refuses. */
int s3_identity_log_in(struct object_store *store);
/* Discards the credentials that the store has just used, because S3 says that they have expired. */
void s3_identity_expire(struct object_store *store);

#endif
