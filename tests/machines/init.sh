#!/busybox sh
# shellcheck shell=sh
# The first process of a guest. It mounts the root, gives it a name and addresses, and starts
# systemd. The agent is only in /run, so the cached root does not depend on it.
set -e
/busybox mkdir -p /bin /dev /root
/busybox --install -s /bin
mount -t devtmpfs dev /dev
for module in /*.ko*; do
    insmod "$module"
done
mount -t ext4 -o noatime /dev/vda /root
mount -t tmpfs -o mode=755 run /root/run
cp -a /files/. /root
# shellcheck source=/dev/null
. /network.sh
exec switch_root /root /lib/systemd/systemd
