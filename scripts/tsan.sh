#!/usr/bin/env bash
# Looks for data races: the rooms that have threads, under TSan.
#
# usage: scripts/tsan.sh
#
# Unit tests of net, server and store, then process tests of the code that starts threads: three
# nodes under load and kills, cells, the send thread, snapshots and archives. Any report fails.
set -euo pipefail
cd "$(dirname "$0")/.."

tests=()
for source in tests/unit/{net,server,store}/{,*/}*_test.c; do
    name=${source#tests/}
    name=${name%_test.c}
    tests+=("test_${name//\//_}")
done
scripts/build.sh tsan quorate "${tests[@]}"

# RocksDB is not compiled with TSan, which therefore cannot see how its threads agree.
suppressions=$PWD/build/tsan/suppressions
echo 'called_from_lib:librocksdb.so' >"$suppressions"
export TSAN_OPTIONS="suppressions=$suppressions ignore_noninstrumented_modules=1 exitcode=66"
for name in "${tests[@]}"; do
    "build/tsan/tests/$name"
done

process_test() { # NAME [WORD...]: the cases whose name contains a word, or all
    QUORATE_BIN=$PWD/build/tsan/quorate /usr/bin/python3 "tests/e2e/$1_test.py" "${@:2}"
}
process_test connections/front_door
process_test cluster/cells
process_test connections/send_thread
process_test cluster/snapshot "is compressed" /livez
process_test storage/background_jobs "steady writes"
process_test cluster/catch_up "a restarted Raft follower"
process_test archive/archive_follow "lists flushes" "retention on S3"
process_test archive/restore_at "all data types" "a signal removes"
