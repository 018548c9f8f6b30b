# Generated from the Helm chart by scripts/manifest.sh.
# Three nodes with TLS and a password. docs/guide/kubernetes.md creates their two secrets.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
---
# What pods read at run time: the size that hooks compare with, a comma and a full name for each pod
# after the third, the pods held for maintenance, and whether the last change was an installation
# that had to restore.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-state
  labels: {app.kubernetes.io/name: quorate-state}
data:
  replicas: "3"
  furtherPods: ""
  maintenance: ""
  restore: "false"
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: quorate-backups
  labels: {app.kubernetes.io/name: quorate-backup}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 80Gi}
---
# Gives each pod a name. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate-nodes
  labels: {app.kubernetes.io/name: quorate}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: redis, port: 7480}
    - {name: https, port: 7481}
    - {name: peer, port: 7482}
    - {name: "standalone", port: 7483}
    - {name: "redis-cluster", port: 7484}
---
# For clients: the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: redis, port: 7480}
    - {name: https, port: 7481}
    - {name: "standalone", port: 7483}
    - {name: "redis-cluster", port: 7484}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  serviceName: quorate-nodes
  # Further pods join by themselves. Pods must be drained before this is lowered.
  replicas: 3
  # No node is ready until a majority runs, so pods cannot start in order. Updates still replace
  # one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate
      annotations:
        kubectl.kubernetes.io/default-container: quorate
    spec:
      automountServiceAccountToken: false
      # Service links set QUORATE_PORT and others, which look like settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7480
        runAsGroup: 7480
        fsGroup: 7480
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 330
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: quorate}
      initContainers:
        # An init container has no probes, and its pod is not ready.
        - name: maintenance
          command:
            - bash
            - -euc
            - |
              # Holds a pod before its node starts, for as long as the value `maintenance` lists it.
              trap 'exit 1' TERM
              is_held() { grep -qsx "$$POD" /etc/quorate/state/maintenance; }
              if is_held; then
                  echo "$$POD is held for maintenance. Its node starts when the values no longer list it."
              fi
              while is_held; do sleep 1; done
            - maintenance
          image: "quorate:0.8.0"
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: FURTHER_PODS
              valueFrom: {configMapKeyRef: {name: quorate-state, key: furtherPods}}
            - name: QUORATE_AWAIT_RESTORE
              valueFrom: {configMapKeyRef: {name: quorate-state, key: restore}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: DOMAIN, value: quorate-nodes.$(NAMESPACE).svc}
            - name: QUORATE_CLUSTER
              value: quorate-0.$(DOMAIN),quorate-1.$(DOMAIN),quorate-2.$(DOMAIN)$(FURTHER_PODS)
            - {name: QUORATE_AUTO_JOIN, value: "true"}
            - {name: QUORATE_ADVERTISE, value: $(POD).$(DOMAIN)}
            - {name: QUORATE_URL, value: "https://$(POD).$(DOMAIN)"}
            - {name: QUORATE_LISTEN, value: "[::]:7480"}
            - name: QUORATE_LISTENER
              value: >-
                name=standalone,listen=[::]:7483,mode=standalone,hello=redis
                name=redis-cluster,listen=[::]:7484,mode=redis-cluster,hello=redis
            - {name: QUORATE_HTTP, value: "[::]:7481"}
            - {name: QUORATE_PEER, value: "[::]:7482"}
            - {name: QUORATE_TLS_CA, value: /etc/quorate/tls/ca.crt}
            - {name: QUORATE_TLS_CERT, value: /etc/quorate/tls/tls.crt}
            - {name: QUORATE_TLS_KEY, value: /etc/quorate/tls/tls.key}
            - {name: QUORATE_ADMIN_PASSWORD_FILE, value: /etc/quorate/admin/password}
            - {name: QUORATE_LOG_FORMAT, value: "json"}
            - {name: QUORATE_PROBE_SOCKET, value: "node"}
            - {name: QUORATE_TLS_PEER_NAMES, value: "*.$(DOMAIN)"}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: state, mountPath: /etc/quorate/state, readOnly: true}
            - {name: scratch, mountPath: /var/tmp}
            - {name: tls, mountPath: /etc/quorate/tls, readOnly: true}
            - {name: admin, mountPath: /etc/quorate/admin, readOnly: true}
      containers:
        - name: quorate
          args:
            - serve
          image: "quorate:0.8.0"
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: FURTHER_PODS
              valueFrom: {configMapKeyRef: {name: quorate-state, key: furtherPods}}
            - name: QUORATE_AWAIT_RESTORE
              valueFrom: {configMapKeyRef: {name: quorate-state, key: restore}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: DOMAIN, value: quorate-nodes.$(NAMESPACE).svc}
            - name: QUORATE_CLUSTER
              value: quorate-0.$(DOMAIN),quorate-1.$(DOMAIN),quorate-2.$(DOMAIN)$(FURTHER_PODS)
            - {name: QUORATE_AUTO_JOIN, value: "true"}
            - {name: QUORATE_ADVERTISE, value: $(POD).$(DOMAIN)}
            - {name: QUORATE_URL, value: "https://$(POD).$(DOMAIN)"}
            - {name: QUORATE_LISTEN, value: "[::]:7480"}
            - name: QUORATE_LISTENER
              value: >-
                name=standalone,listen=[::]:7483,mode=standalone,hello=redis
                name=redis-cluster,listen=[::]:7484,mode=redis-cluster,hello=redis
            - {name: QUORATE_HTTP, value: "[::]:7481"}
            - {name: QUORATE_PEER, value: "[::]:7482"}
            - {name: QUORATE_TLS_CA, value: /etc/quorate/tls/ca.crt}
            - {name: QUORATE_TLS_CERT, value: /etc/quorate/tls/tls.crt}
            - {name: QUORATE_TLS_KEY, value: /etc/quorate/tls/tls.key}
            - {name: QUORATE_ADMIN_PASSWORD_FILE, value: /etc/quorate/admin/password}
            - {name: QUORATE_LOG_FORMAT, value: "json"}
            - {name: QUORATE_PROBE_SOCKET, value: "node"}
            - {name: QUORATE_TLS_PEER_NAMES, value: "*.$(DOMAIN)"}
          resizePolicy:
            - {resourceName: memory, restartPolicy: RestartContainer}
          ports:
            - {name: redis, containerPort: 7480}
            - {name: https, containerPort: 7481}
            - {name: peer, containerPort: 7482}
            - {name: "standalone", containerPort: 7483}
            - {name: "redis-cluster", containerPort: 7484}
          lifecycle:
            preStop:
              exec:
                command: [quorate, probe, --may-stop, --wait-s=300]
          # Liveness must not depend on a majority: restarts would not bring one back.
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: tls, mountPath: /etc/quorate/tls, readOnly: true}
            - {name: admin, mountPath: /etc/quorate/admin, readOnly: true}
      volumes:
        - name: state
          configMap: {name: quorate-state, optional: true}
        - name: tls
          secret: {secretName: "quorate-tls", defaultMode: 0440}
        - name: admin
          secret: {secretName: "quorate-admin", defaultMode: 0440}
        - {name: scratch, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorate-backup
  labels: {app.kubernetes.io/name: quorate-backup}
  annotations:
    argocd.argoproj.io/sync-wave: "3"
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 43200
      template:
        metadata:
          labels:
            app.kubernetes.io/name: quorate-backup
        spec:
          automountServiceAccountToken: false
          # Service links set QUORATE_PORT and others, which look like settings.
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 7480
            runAsGroup: 7480
            fsGroup: 7480
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          restartPolicy: Never
          containers:
            - name: backup
              args: [backup, "/var/lib/quorate/backups", --keep, "7"]
              image: "quorate:0.8.0"
              resources:
                limits:
                  memory: 256Mi
                requests:
                  cpu: 100m
                  memory: 256Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              env:
                - name: NAMESPACE
                  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
                - {name: DOMAIN, value: quorate-nodes.$(NAMESPACE).svc}
                - {name: QUORATE_TLS_CA, value: "/etc/quorate/tls/ca.crt"}
                - name: QUORATE_URL
                  value: https://quorate-0.$(DOMAIN),quorate-1.$(DOMAIN),quorate-2.$(DOMAIN)
                - {name: QUORATE_USER, value: "admin"}
                - {name: QUORATE_PASSWORD_FILE, value: /etc/quorate/admin/password}
                - {name: TMPDIR, value: /var/tmp}
              volumeMounts:
                - {name: backups, mountPath: /var/lib/quorate}
                - {name: scratch, mountPath: /var/tmp}
                - {name: tls, mountPath: /etc/quorate/tls, readOnly: true}
                - {name: admin, mountPath: /etc/quorate/admin, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: "quorate-backups"}
            - {name: scratch, emptyDir: {}}
            - name: tls
              secret:
                secretName: "quorate-tls"
                defaultMode: 0440
                items: [{key: ca.crt, path: ca.crt}]
            - name: admin
              secret:
                secretName: "quorate-admin"
                defaultMode: 0440
