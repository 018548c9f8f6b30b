# shellcheck shell=bash
# Creates or alters keyspaces. "$@" has five words for each: its name, number, quota and eviction
# policy, and the number of shards that it gets if it is created.

existing=$(admin keyspace list -o plain)
while (($# > 0)); do
    flags=("--number=$2" "--quota=$3" "--eviction=$4")
    if cut -f 1 <<<"$existing" | grep -qxF -- "$1"; then
        admin keyspace alter "$1" "${flags[@]}"
    else
        admin keyspace create "$1" "${flags[@]}" "--shards=$5"
    fi
    shift 5
done
