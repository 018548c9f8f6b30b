# shellcheck shell=bash disable=SC2034,SC2154
# Functions that the hooks share. _hooks.tpl sets the variables, and puts this before each script.

# Kubernetes gives a hook's pod variables for each Service, which shows without DNS whether the
# chart is installed. quorate would take some of them for settings.
installed=${!SERVICE_LINK:-${INSTALLED_REPLICAS:-}}
for variable in "${!QUORATE_@}"; do
    case $variable in
    *_SERVICE_HOST | *_PORT | *_PORT_[0-9]* | *_SERVICE_PORT_*) unset "$variable" ;;
    esac
done

admin() {
    QUORATE_URL=$ADMIN_URL QUORATE_TLS_CA=$ADMIN_CA QUORATE_USER=admin \
        QUORATE_PASSWORD_FILE=/etc/quorate/admin/password quorate "$@"
}

# Succeeds if a member answers, and the cluster map has a majority. Sets `summary` either way.
has_majority() {
    summary=$(admin status -o plain 2>&1) || return 1
    summary=$(grep '^verdict' <<<"$summary" | cut -f 2)
    [[ $summary == [1-9]*/*nodes* && $summary != *"cluster map is below a majority"* ]]
}

# Succeeds if DNS knows a pod beyond the new size. The recorded size does not follow `kubectl scale`.
has_further_pod() {
    local number
    for ((number = REPLICAS; number < REPLICAS + 4; number++)); do
        if getent ahosts "$NAME-$number.$DOMAIN" >/dev/null; then return 0; fi
    done
    return 1
}

# Says what keeps an update of the first $1 pods from going on, if anything does. Pods that
# are held for maintenance start by themselves. kubectl 1.34 can wait for ever for the deletion of
# a pod that has been created again, so the advice turns that wait off.
diagnose() {
    local number pods=() silent=()
    for ((number = 0; number < $1; number++)); do
        if grep -qx "$NAME-$number" <<<"${HELD:-}"; then continue; fi
        pods+=("$NAME-$number")
        timeout 3 bash -c ": </dev/tcp/$NAME-$number.$DOMAIN/7481" 2>/dev/null ||
            silent+=("$NAME-$number")
    done
    if ((${#silent[@]} > 0)); then
        echo "These pods do not answer: ${silent[*]}. An update starts at the last pod and stops at"
        echo "one that is not ready, so it may never reach them. If they fail with earlier values,"
        echo "apply the right values and then run:"
        echo "  kubectl -n $NAMESPACE delete pod ${silent[*]} --wait=false"
    elif [[ -z ${HELD:-} ]] && ! has_majority; then
        echo "All pods answer, but no majority is known: $summary"
        echo "If the login failed, correct the secret of admin. If most volumes were lost, follow"
        echo "\"Recover\" in the Kubernetes guide. If a setting is the cause, apply the right values"
        echo "and then replace all pods, because an update stops at the first that is not ready:"
        echo "  kubectl -n $NAMESPACE delete pod ${pods[*]} --wait=false"
    fi
}
