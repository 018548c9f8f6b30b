/* quorate_set_tls: the only function of libquorate that makes a program depend on OpenSSL. */
#include "client/handle.h"

#include <stdio.h>

int quorate_set_tls(struct quorate *db,
                    const char *ca_file,
                    const char *cert_file,
                    const char *key_file)
{
    char error[ERROR_SIZE] = "TLS is switched on before the first request";
    const bool is_in_time =
        db->tls != NULL || (db->connection_count == 0 && db->request_count == 0);
    struct transport_tls *tls =
        is_in_time ? transport_tls_new(ca_file, cert_file, key_file, error, sizeof error) : NULL;
    if (tls == NULL) {
        /* Not handle_fail: in the static library this file is linked by itself. */
        (void)snprintf(db->error, sizeof db->error, "%s", error);
        db->lacks_tls = is_in_time && db->tls == NULL;
        return QUORATE_MISUSE;
    }
    if (db->tls == NULL) {
        db->tls = tls;
    } else { /* Connections point to db->tls, and keep their own reference to the old context. */
        struct tls_context *old = db->tls->context;
        db->tls->context = tls->context;
        tls->context = old;
        transport_tls_free(tls);
    }
    db->lacks_tls = false;
    return QUORATE_OK;
}
