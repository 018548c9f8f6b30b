# shellcheck shell=bash disable=SC2154
# Checks the secrets and the settings in "$@" before any pod is created or replaced.

refuse() {
    echo "$* Nothing was changed." >&2
    exit 1
}

if [[ $GENERATES == blindly && (-e $QUORATE_TLS_KEY || -e $QUORATE_ADMIN_PASSWORD_FILE) ]]; then
    refuse "The secrets exist, and a rendering without access to the cluster would replace them." \
        "Annotate both with argocd.argoproj.io/sync-options=Prune=false unless they have that," \
        "and then set secrets.generate=false."
fi

if [[ -z $installed && $SKIPS_RESTORE == true ]]; then
    refuse "The installation did not finish, and an upgrade would leave out the restore." \
        "Run helm uninstall, and install again."
fi

# Argo CD and --reuse-values keep skipJobs. It may skip a drain that cannot learn the size, but not
# one that is known to be needed.
if [[ -n $installed && $SKIPS_DRAIN == true ]] &&
    { ((${INSTALLED_REPLICAS:-0} > REPLICAS)) || { has_further_pod && has_majority; }; }; then
    refuse "With replicas=$REPLICAS, pods would stop without a drain. Remove drain from skipJobs."
fi

# The secrets may come with the installation itself, so stand-ins take the place of missing ones.
expect_new() {
    [[ -z $installed || -n $GENERATES ]] || refuse "The secret $1 does not exist, or lacks $2."
    [[ -n $GENERATES ]] || echo "The secret $1 has no $2 yet. The pods will wait for it."
}
if [[ ! -e $QUORATE_TLS_KEY ]]; then
    expect_new "$TLS_SECRET" tls.key
    quorate cert ca --dir "$TMPDIR" >/dev/null
    quorate cert node node "*.$DOMAIN" --dir "$TMPDIR" >/dev/null
    export QUORATE_TLS_CA=$TMPDIR/ca.crt QUORATE_TLS_CERT=$TMPDIR/node.crt
    export QUORATE_TLS_KEY=$TMPDIR/node.key
fi
if [[ ! -e $QUORATE_ADMIN_PASSWORD_FILE ]]; then
    expect_new "$ADMIN_SECRET" password
    export QUORATE_ADMIN_PASSWORD_FILE=$TMPDIR/password
    echo stand-in >"$QUORATE_ADMIN_PASSWORD_FILE"
fi

quorate serve "$@" --check-config || refuse "Correct the values or the secrets."

# `restore --once` records an odd restore_id when it has restored both keys and users.
if [[ $SKIPS_RESTORE == true && ${BEGAN_RESTORE:-} == true ]]; then
    keyspaces=$(admin keyspace list -o json) ||
        refuse "The cluster could not be asked whether its restore has finished." \
            "Correct the error above, and try again. If the restore has finished and the cluster" \
            "needs this upgrade in order to start, remove restore from the values."
    grep -Eq '"restore_id": [0-9]*[13579]\b' <<<"$keyspaces" ||
        refuse "The cluster shows no finished restore, and an upgrade would leave it out." \
            "If the Job $NAME-restore still runs, wait for it. Otherwise run helm uninstall," \
            "wait until the nodes' pods are gone, and install again." \
            "If the cluster needs no restore, remove restore from the values," \
            "and if clients get LOADING, run the command that this error names."
fi

if [[ -n $installed ]]; then
    # Only the pods that exist now and will stay.
    count=${INSTALLED_REPLICAS:-3}
    diagnose $((count < REPLICAS ? count : REPLICAS))
fi
