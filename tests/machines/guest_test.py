#!/usr/bin/python3
# time limit: 1200 s
"""One guest: that it is the machine which the other tests assume, and runs the package."""
from guest import LIMIT_S, Guest
from harness import case, contains, equal, main, wait_until


@case("the package serves in its sandbox on Debian's kernel, and again after a reboot")
def serves():
    with Guest(memory_mib=512) as guest:
        contains(guest.sh("uname -v"), "Debian")
        equal(guest.sh("cat /proc/1/comm; stat -f -c %T /sys/fs/cgroup"), "systemd\ncgroup2fs")
        equal(guest.sh("ip route show default"), "", "the way out")
        guest.install()
        guest.sh("systemctl enable --now quorate")
        wait_until(lambda: guest.run("quorate put greeting hello")[0] == 0, LIMIT_S, "it serves")
        status = guest.sh("cat /proc/$(systemctl show --property MainPID --value quorate)/status")
        contains(status, "Seccomp:\t2")
        guest.reboot()
        wait_until(lambda: "hello" in guest.run("quorate get greeting")[1], LIMIT_S, "it is kept")
        equal(guest.sh("systemctl --failed --no-legend"), "", "failed units")


if __name__ == "__main__":
    main()
