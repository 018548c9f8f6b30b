# shellcheck shell=bash disable=SC2154
# Drains the nodes that are not among the peer addresses in "$@", before their pods are stopped.

# DNS must work, and know no further pod.
is_size_confirmed() {
    ! has_further_pod && getent ahosts kubernetes.default.svc >/dev/null
}

# A change that stops no pod must be able to repair a cluster that is down, so it asks no node.
if [[ -z $installed ]]; then
    echo "The chart is not installed yet: there is nothing to drain."
    exit 0
elif [[ -n ${INSTALLED_REPLICAS:-} ]] && ((INSTALLED_REPLICAS <= REPLICAS)) && is_size_confirmed; then
    echo "No pod leaves: there is nothing to drain."
    exit 0
fi

admin member reconcile "$@" --drain-only --wait-s=86400 --unreachable-s="$PATIENCE_S" && exit 0

echo "The drain failed, so no pod was stopped."
if ((${INSTALLED_REPLICAS:-0} > REPLICAS)); then
    echo "Keep replicas=$INSTALLED_REPLICAS until the cause is repaired, and then lower it again."
else
    echo "The size of this installation is not certain. If it has at most $REPLICAS pods, repeat"
    echo "the change with skipJobs={drain}, and remove that value afterwards."
fi
diagnose "${INSTALLED_REPLICAS:-$REPLICAS}"
exit 1
