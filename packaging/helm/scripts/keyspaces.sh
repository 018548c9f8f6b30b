# shellcheck shell=bash
# Creates or alters keyspaces. "$@" has seven words for each: its name, number, quota and eviction
# policy, the number of shards that it gets if it is created, and its --rf and --span-zones. The last
# two may be empty, and are then left as they are.

existing=$(admin keyspace list -o plain)
while (($# > 0)); do
    flags=("--number=$2" "--quota=$3" "--eviction=$4" ${6:+"--rf=$6"} ${7:+"--span-zones=$7"})
    if cut -f 1 <<<"$existing" | grep -qxF -- "$1"; then
        admin keyspace alter "$1" "${flags[@]}"
    else
        admin keyspace create "$1" "${flags[@]}" "--shards=$5"
    fi
    shift 7
done
