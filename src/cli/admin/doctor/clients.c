/* The check of `quorate doctor` for clients that a node refuses. */
#include "cli/admin/doctor/checks.h"
#include "cli/connect/metrics_page.h"

void doctor_clients_check(struct doctor *doctor, int64_t node, const char *page)
{
    struct bytes rest = bytes_of_text(page);
    struct metrics_line line;
    struct bytes heaviest = bytes_of_text("");
    double most = 0;
    while (metrics_next(&rest, &line)) {
        if (bytes_equal(line.name, bytes_of_text("quorate_user_connections")) &&
            line.value > most) {
            heaviest = metrics_label(&line, "user");
            most = line.value;
        } else if (bytes_equal(line.name, bytes_of_text("quorate_user_refusing")) &&
                   line.value > 0) {
            const struct bytes user = metrics_label(&line, "user");
            doctor_find(doctor, node, "clients", DOCTOR_WRONG,
                        "it refuses new connections of user %.*s, which has reached its "
                        "maxconnections or has too many that wait for its maxrate: look for a leak "
                        "or a flood with CLIENT LIST, or raise the limit",
                        (int)user.size, (const char *)user.data);
        }
    }
    if (metrics_value(page, "quorate_clients_available", -1) != 0) {
        return;
    }
    /* The request for the page counts for its own user. */
    if (most > 1) {
        doctor_find(
            doctor, node, "clients", DOCTOR_WRONG,
            "it refuses new Redis clients, because clients-max is reached. User %.*s has "
            "the most connections, %.0f of %.0f: close them with CLIENT KILL USER, and give "
            "it maxconnections=N, or raise --clients-max",
            (int)heaviest.size, (const char *)heaviest.data, most,
            metrics_value(page, "quorate_clients", 0));
    } else {
        doctor_find(
            doctor, node, "clients", DOCTOR_WRONG,
            "it refuses new Redis clients, because clients-max is reached. No user has more "
            "than one connection, so most may have sent nothing: close those with "
            "--idle-timeout-ms, or raise --clients-max");
    }
}
