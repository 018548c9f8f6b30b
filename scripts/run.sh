#!/usr/bin/env bash
# Runs a local cluster of durable nodes in the foreground and says how to talk to it.
#
# usage: scripts/run.sh NODES BASE_PORT [PROFILE [PORT [FLAG OF DEV...]]]
#        An empty argument stands for the default.
set -euo pipefail
cd "$(dirname "$0")/.."

flags=(${1:+--nodes "$1"} ${2:+--base-port "$2"} ${3:+--profile "$3"} ${4:+--port "$4"} "${@:5}")
# A stored cluster keeps its size, so another NODES gets its own directory. Only `replicas` grows.
saved=quorate-dev/nodes/${3:-}.json
if [[ -n ${1:-} && ${3:-} != replicas && -f $saved && ! ${*:5} =~ --dir|--throw-away ]] &&
    ! grep -qF "\"founders\": $1," "$saved"; then
    echo "The cluster in quorate-dev has another size. This one uses --dir quorate-dev/$3-$1."
    flags+=(--dir "quorate-dev/$3-$1")
fi
# With a profile, the program prints the first requests itself.
[ -z "${3:-}" ] || exec build/release/quorate dev "${flags[@]}"

nodes=${1:-3}
port=${2:-7480}
cat <<HINT
Quorate: $nodes nodes on 127.0.0.1. Node i serves applications, as one Redis server, on port
$((port + 3)) + 10 (i - 1). The next port is for Redis Cluster libraries.
Once "ready" is printed, open the console at http://127.0.0.1:$((port + 1))/ or try elsewhere:

  redis-cli -p $((port + 3)) set greeting hello
  redis-cli -p $((port + 3 + 10 * (nodes - 1))) get greeting
  curl http://127.0.0.1:$((port + 1))/status
  build/release/quorate status --http 127.0.0.1:$((port + 1))

Data stay in ./quorate-dev. Ctrl-C stops all nodes.

HINT
exec build/release/quorate dev "${flags[@]}"
