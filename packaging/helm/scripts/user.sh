# shellcheck shell=bash
# Gives the user $1 the rules $2, and the passwords of its secret.

cd /etc/quorate/user || exit
grep -q . password

# Before release 0.8.0, rules without channels granted all. So a user who has all channels keeps
# them, unless the rules say otherwise. A selector's channels are not the user's.
users=$(quorate user list)
kept=()
while read -r name rules; do
    if [[ $name == "$1" && "${rules%% (*} " == *' &* '* ]]; then kept=(allchannels); fi
done <<<"$users"

grep -ahs . password old-password | quorate user set --password-stdin -- "$1" reset "${kept[@]}" "$2"
