/* bin/quorate of the binary archive. An ELF file names its dynamic loader by a fixed path, so this
 * static program finds the bundled loader, and replaces itself with it.
 *
 * Build: cc -D_GNU_SOURCE -O2 -static-pie -o quorate launcher.c */
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#define EXIT_CANNOT_RUN 127

static _Noreturn void fail(const char *path)
{
    (void)fprintf(stderr,
                  "quorate: cannot run %s: %s\n"
                  "Keep the unpacked archive together: link to bin/quorate, and do not copy it.\n",
                  path, strerror(errno));
    exit(EXIT_CANNOT_RUN);
}

static char *bundled(const char *root, const char *name)
{
    char *path = NULL;
    if (asprintf(&path, "%s/lib/quorate/%s", root, name) < 0) {
        fail(name);
    }
    return path;
}

/* The bundled OpenSSL and libcurl know only the path of the system that built them. */
static void find_ca_certificates(void)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt",
        "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
        "/etc/ssl/ca-bundle.pem",
        "/etc/ssl/cert.pem",
    };
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (access(files[i], R_OK) == 0) {
            (void)setenv("SSL_CERT_FILE", files[i], 0);
            return;
        }
    }
}

int main(int argc, char **argv)
{
    char self[PATH_MAX];
    char copy[PATH_MAX];
    if (realpath("/proc/self/exe", self) == NULL &&
        realpath((const char *)getauxval(AT_EXECFN), self) == NULL) {
        fail("bin/quorate");
    }
    const char *root = dirname(dirname(memcpy(copy, self, sizeof copy)));

    find_ca_certificates();
    /* The system's configuration may load providers that were made for another OpenSSL. */
    (void)setenv("OPENSSL_CONF", "", 0);
    /* The shell's line editor drops non-ASCII input without a locale. The command that `lock` runs
     * keeps the user's. */
    if (argc < 2 || strcmp(argv[1], "lock") != 0) {
        (void)setenv("LOCPATH", bundled(root, "locale"), 1);
        (void)setenv("LC_ALL", "C.utf8", 1);
    }

    /* Unlike the directory's name, $ORIGIN is not split at colons. */
    char *const first[] = {"quorate", "--library-path",        "$ORIGIN", "--argv0",
                           self,      bundled(root, "program")};
    const size_t first_count = sizeof first / sizeof *first;
    char **words = calloc(first_count + (size_t)argc + 1, sizeof *words);
    if (words == NULL) {
        fail(self);
    }
    memcpy(words, first, sizeof first);
    memcpy(words + first_count, argv + 1, (size_t)argc * sizeof *words);
    /* The loader has this name because the kernel names the process after it. */
    const char *loader = bundled(root, "quorate");
    (void)execv(loader, words);
    fail(loader);
}
