#!/usr/bin/env bash
# Runs a local cluster of durable nodes in the foreground and says how to talk to it.
#
# usage: scripts/run.sh NODES BASE_PORT
set -euo pipefail
cd "$(dirname "$0")/.."

nodes=$1
port=$2
cat <<HINT
Quorate: $nodes nodes on 127.0.0.1. Node i serves applications, as one Redis server, on port
$((port + 3)) + 10 (i - 1). The three ports below are for Redis Cluster clients, HTTP and peers.
Once "ready" is printed, open the console at http://127.0.0.1:$((port + 1))/ or try elsewhere:

  redis-cli -p $((port + 3)) set greeting hello
  redis-cli -p $((port + 3 + 10 * (nodes - 1))) get greeting
  curl http://127.0.0.1:$((port + 1))/status
  build/release/quorate status --http 127.0.0.1:$((port + 1))

Data stay in ./quorate-dev. Ctrl-C stops all nodes.

HINT
exec build/release/quorate dev --nodes "$nodes" --base-port "$port"
