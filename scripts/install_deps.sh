#!/usr/bin/env bash
# Installs the packages that a set of targets needs with apt; does nothing if all are there.
#
# usage: scripts/install_deps.sh SET [--list]
#        SET: run build runtime deb dist cross sysroot test test-all test-long bench chart cover
#             test-machines guest guest-docker guest-kubelet
#
# This is the only place that knows package names: make, .ci/run and the Dockerfile call it. All
# output goes to stderr, so that the caller's stdout stays its own. --list prints the set instead.
set -euo pipefail

# Names differ between releases, so some are left to apt. "A|B" is the first that is installed or
# offered, and "A|" is optional. "@A" is the shared library that the development package A is for.
library_packages=(
    libc6-dev librocksdb-dev libuv1-dev libjansson-dev libxxhash-dev libjemalloc-dev
    libedit-dev libssl-dev libcurl4-openssl-dev libsodium-dev libexpat1-dev
    liblua5.1-0-dev lua-cjson-dev lua-bitop-dev libmd-dev liblzf-dev liblz4-dev
)
tool_packages=(gcc make cmake ninja-build pkg-config ccache nodejs npm)
build_packages=("${tool_packages[@]}" "${library_packages[@]}" 'libllhttp-dev|node-llhttp')
# These are names of Debian 13, whatever this system is.
sysroot_packages=("${library_packages[@]}" libllhttp-dev libc-bin base-files)
# The clients that the README uses.
run_packages=(redis-tools curl)
# What the built program needs, and no more: the image of containers has these.
runtime_packages=(
    '@librocksdb-dev' '@libuv1-dev' '@libssl-dev' '@libcurl4-openssl-dev' '@libllhttp-dev|'
    '@libsodium-dev' libjansson4 libjemalloc2 libedit2
    libmd0 liblzf1 liblz4-1 libexpat1 ca-certificates passwd
)
dist_packages=("${tool_packages[@]}" libc6-dev python3 binutils debian-archive-keyring)
case $(uname -m) in
    aarch64) cross_packages=(gcc-x86-64-linux-gnu libc6-dev-amd64-cross) ;;
    *) cross_packages=(gcc-aarch64-linux-gnu libc6-dev-arm64-cross) ;;
esac
deb_packages=(build-essential debhelper)
test_packages=(
    libcmocka-dev python3 python3-redis python3-thrift thrift-compiler
    redis-server redis-tools curl openssl iproute2 procps
)
test_all_packages=(
    "${test_packages[@]}" clang libclang-rt-dev clang-format clang-tidy binutils lld chromium
    flake8 mypy shellcheck git patch
    libhiredis-dev ruby-redis libredis-perl php-cli php-redis
    strace e2fsprogs util-linux mount python3-yaml systemd valgrind
    nginx haproxy python3-celery python3-rq ruby-sidekiq prometheus-redis-exporter
)
machine_packages=(
    python3 python3-redis git mmdebstrap debian-archive-keyring e2fsprogs cpio qemu-system-x86
    qemu-utils "${deb_packages[@]}"
    podman runc netavark iptables iproute2 python3-yaml chromium
)
# What every guest of tests/machines has, besides Debian's kernel.
guest_packages=(
    "${runtime_packages[@]}" "${run_packages[@]}" systemd systemd-sysv dbus kmod busybox-static
    procps iproute2 e2fsprogs openssh-server openssh-client sudo
)
guest_docker_packages=(docker.io apparmor)
guest_kubelet_packages=(containerd runc containernetworking-plugins iptables conntrack apparmor)
test_long_packages=(
    "${machine_packages[@]}"
    podman runc netavark aardvark-dns iptables mmdebstrap etcd-server etcd-client prometheus
    "${deb_packages[@]}" lintian systemd-container qemu-user-static "${cross_packages[@]}"
)
bench_packages=(
    redis-server redis-tools etcd-server etcd-client python3 procps ruby-sidekiq libcmocka-dev
    valgrind python3-matplotlib
)
chart_packages=(python3 python3-matplotlib)
cover_packages=(libcmocka-dev gcovr python3)

usage() {
    sed -n '2,9s/^# \{0,1\}//p' "$0" >&2
    exit 2
}

packages=("${build_packages[@]}")
case ${1:-} in
    build) ;;
    run) packages+=("${run_packages[@]}") ;;
    runtime) packages=("${runtime_packages[@]}") ;;
    sysroot) packages=("${sysroot_packages[@]}") ;;
    dist) packages=("${dist_packages[@]}") ;;
    cross) packages=("${dist_packages[@]}" "${cross_packages[@]}") ;;
    deb) packages+=("${deb_packages[@]}") ;;
    test) packages+=("${test_packages[@]}") ;;
    test-all) packages+=("${test_all_packages[@]}") ;;
    test-long) packages+=("${test_all_packages[@]}" "${test_long_packages[@]}") ;;
    test-machines) packages+=("${machine_packages[@]}") ;;
    guest) packages=("${guest_packages[@]}") ;;
    guest-docker) packages=("${guest_docker_packages[@]}") ;;
    guest-kubelet) packages=("${guest_kubelet_packages[@]}") ;;
    bench) packages+=("${bench_packages[@]}") ;;
    chart) packages+=("${chart_packages[@]}") ;;
    cover) packages+=("${cover_packages[@]}") ;;
    *) usage ;;
esac

# Prints the packages that are neither installed nor provided by something that is (a nodejs from
# elsewhere brings npm along and conflicts with Debian's).
missing_of() {
    dpkg-query -W -f '${db:Status-Abbrev}|${Package}|${Provides}\n' 2>/dev/null |
        awk -F '|' -v wanted="$*" '
            $1 ~ /^.i/ {
                have[$2] = 1
                count = split($3, names, /, */)
                for (i = 1; i <= count; i++) { sub(/ .*/, "", names[i]); have[names[i]] = 1 }
            }
            END {
                count = split(wanted, names, " ")
                for (i = 1; i <= count; i++) {
                    found = 0
                    for (j = split(names[i], choices, "|"); j > 0; j--) found += choices[j] in have
                    if (!found) print names[i]
                }
            }'
}

# Prints the package that apt offers for NAME or @NAME, if any.
offered() {
    if [[ $1 == @* ]]; then
        # A development package depends on the exact version of its library.
        apt-cache show --no-all-versions "${1#@}" 2>/dev/null |
            sed -nE 's/^Depends:(.*,)? (lib[^ ,]+) \(= .*/\2/p'
    else
        LC_ALL=C apt-cache policy "$1" 2>/dev/null | sed -n "s/^  Candidate: [0-9].*/$1/p"
    fi
}

# Prints the packages for these names. A name that apt cannot satisfy is printed as it is.
resolve() {
    local name choice choices package
    for name; do
        package=
        if [[ $name == *[@\|]* ]]; then
            IFS='|' read -ra choices <<<"$name"
            for choice in "${choices[@]}"; do
                [ -n "$package$(missing_of "$choice")" ] || package=$choice
            done
            for choice in "${choices[@]}"; do
                [ -n "$package" ] || package=$(offered "$choice") || true
            done
        fi
        [[ -z $package && $name == *\| ]] || echo "${package:-$name}"
    done
}

if [ "${2:-}" = --list ]; then
    resolve "${packages[@]}"
    exit 0
fi

# Installs a program that Debian 12 lacks into build/NAME. Without it, its tests are skipped.
# usage: install_peer NAME PACKAGE=VERSION [PROGRAM]
install_peer() {
    local prefix
    prefix=$(dirname "$0")/../build/$1
    if [ ! -x "$prefix/bin/${3:-${2%=*}}" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y -p "$prefix" -c conda-forge "$2" </dev/null >&2 ||
            printf 'quorate: %s could not be installed; tests that need it are skipped\n' "$2" >&2
    fi
}
if [[ $1 == test-all || $1 == test-long || $1 == bench ]]; then
    install_peer valkey valkey-server=9.1
fi
if [[ $1 == test-long || $1 == bench ]]; then
    install_peer kvrocks kvrocks=2.14
fi
if [[ $1 == test-all || $1 == test-long ]]; then
    install_peer redis74 redis-server=7.4.7
    install_peer redis8 redis-server=8.8
    install_peer minio minio-server=2025.01.20.14.49.07 minio
fi
if [[ $1 == test-all || $1 == test-long || $1 == test-machines ]]; then
    install_peer helm kubernetes-helm=4.2 helm
fi
if [[ $1 == test-long || $1 == test-machines ]]; then
    install_peer compose docker-compose=2.40
    install_peer kubernetes kubernetes-server=1.34 kube-apiserver
    install_peer kubectl kubernetes-client=1.34 kubectl
    install_peer etcd etcd=3.4
    install_peer coredns coredns=1.8
fi
if [ "$1" = test-long ]; then
    install_peer redis6 redis-server=6.2.6
    install_peer redis-py redis-py=7.4 python
fi

fail() {
    printf 'quorate: %s\n' "$1" >&2
    printf 'quorate: install these yourself, then try again:\n  %s\n' "${missing[*]}" >&2
    exit 1
}

if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    if [ "$(uname -s)" != Linux ]; then
        echo 'quorate: Quorate runs only on Linux; use the image (docs/guide/containers.md)' >&2
        exit 1
    fi
    echo 'quorate: this system has no apt, so no packages are installed for you.' >&2
    echo 'quorate: docs/guide/installing.md lists what is needed, and CMake what is missing.' >&2
    exit 0
fi
mapfile -t missing < <(missing_of "${packages[@]}")
[ ${#missing[@]} -gt 0 ] || exit 0

as_root=()
if [ "$(id -u)" != 0 ]; then
    command -v sudo >/dev/null || fail "packages are missing; run this as root or with sudo"
    as_root=(sudo)
    [ -t 0 ] || as_root=(sudo -n) # Nobody is there to type a password.
    "${as_root[@]}" true || fail "packages are missing and sudo was refused"
fi

# redis-server, etcd, nginx and haproxy start a daemon when they are installed, on ports that tests
# and users want.
# policy-rc.d is Debian's way to say no; one that is there already is left alone.
guard=/usr/sbin/policy-rc.d
guard_is_ours=
remove_guard() {
    [ -z "$guard_is_ours" ] || "${as_root[@]}" rm -f "$guard"
}
trap remove_guard EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP
if [ ! -e "$guard" ]; then
    guard_is_ours=yes
    printf '#!/bin/sh\nexit 101\n' | "${as_root[@]}" tee "$guard" >/dev/null
    "${as_root[@]}" chmod 755 "$guard"
fi

apt() {
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
        apt-get -q -y -o DPkg::Lock::Timeout=300 "$@" </dev/null >&2
}

apt update || printf 'quorate: apt-get update failed; trying with the lists at hand\n' >&2
mapfile -t missing < <(resolve "${missing[@]}")
for name in "${missing[@]}"; do
    [[ $name != *[@\|]* ]] || fail "apt offers no package for ${name//|/ or }"
done
printf 'quorate: installing %s packages: %s\n' "${#missing[@]}" "${missing[*]}" >&2
apt install --no-install-recommends "${missing[@]}" || fail "apt-get could not install everything"
