/* Keeps a process with damaged data waiting until it can heal (damage.h). */
#include "base/err.h"
#include "base/os/log.h"
#include "server/damage/damage.h"
#include "server/directory/data_directory.h"
#include "server/notify.h"
#include "server/standby.h"

/* Healing needs the peers to be running at this many consecutive checks. If one fault has hit all
 * nodes at once, the peers will soon stop too, and this node must keep its data. */
#define LOOKS_NEEDED 3
#define LOG_EVERY    30 /* In failed checks. */

/* Returns false after a stop signal. */
static bool wait_and_heal(struct standby *standby, const struct config *config)
{
    char why[DAMAGE_TEXT_SIZE] = "the damaged data are about to be set aside";
    unsigned good_looks = 0;
    for (unsigned bad_looks = 0; damage_is_marked(config);) {
        bool is_fine = damage_can_heal(config, why);
        good_looks = is_fine ? good_looks + 1 : 0;
        if (good_looks >= LOOKS_NEEDED) {
            is_fine = damage_set_aside(config, why);
            if (is_fine) {
                return true;
            }
        }
        if (!is_fine && bad_looks++ % LOG_EVERY == 0) {
            log_event(LOG_ERROR, "damaged", "reason=\"%s\"", why);
        }
        if (!standby_serve(standby, why)) {
            return false;
        }
    }
    return true;
}

int damage_heal(const struct config *config, char *error, size_t error_size)
{
    struct data_directory directory;
    const int result = data_directory_open(config->data_directory, &directory, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    struct standby *standby = standby_new(config, "this node's data are damaged");
    notify_send("STATUS=damaged data; see the log");
    const bool has_healed = wait_and_heal(standby, config);
    standby_free(standby);
    data_directory_close(&directory);
    return has_healed ? Q_OK : Q_EAGAIN;
}
