# Three Drax nodes in Kubernetes. They need the Secrets "drax" and "drax-tls". See
# docs/reference/CONTAINERS.md.
apiVersion: v1
kind: Service
metadata: {name: drax}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the nodes must find each other before they can be ready
  selector: {app: drax}
  ports:
    - {name: etcd, port: 2379}
    - {name: clients, port: 2380}
    - {name: raft, port: 2381}
    - {name: http, port: 2382}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: drax}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: drax}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: drax}
spec:
  serviceName: drax
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: drax}}
  template:
    metadata: {labels: {app: drax}}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 900
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: drax}}
      containers:
        - name: drax
          image: drax:0.11.0
          imagePullPolicy: IfNotPresent
          # Host names, because a pod gets a new IP address each time it starts. They include the
          # namespace, because credentials files pass them on to clients in other namespaces.
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: DOMAIN, value: "drax.$(NAMESPACE).svc"}
            - {name: DRAX_ADVERTISE, value: "$(POD).$(DOMAIN):2380"}
            - name: DRAX_PEER
              value: drax-0.$(DOMAIN):2380,drax-1.$(DOMAIN):2380,drax-2.$(DOMAIN):2380
            - {name: DRAX_KEY, value: /etc/drax/drax.key}
            # With DRAX_VOTERS, a stopping voter need not wait for a replacement, because its volume
            # outlives the pod.
            - {name: DRAX_STOP_WAIT, value: "0"}
            - {name: DRAX_ETCD, value: "0.0.0.0:2379"}
            - {name: DRAX_ETCD_CERT, value: /etc/drax-tls/tls.crt}
            - {name: DRAX_ETCD_KEY, value: /etc/drax-tls/tls.key}
            - {name: DRAX_ETCD_CA, value: /etc/drax-tls/ca.crt}
            - {name: DRAX_HTTP, value: "0.0.0.0:2382"}
          ports:
            - {name: etcd, containerPort: 2379}
            - {name: clients, containerPort: 2380}
            - {name: raft, containerPort: 2381}
            - {name: http, containerPort: 2382}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi} # the node sizes its caches and queues to fit
          livenessProbe: {httpGet: {path: /livez, port: http}, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/drax}
            - {name: secret, mountPath: /etc/drax, readOnly: true}
            - {name: tls, mountPath: /etc/drax-tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: secret, secret: {secretName: drax, defaultMode: 0440}}
        - {name: tls, secret: {secretName: drax-tls, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}} # for `drax-cli snapshot save -`
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        # For 2.5 GiB of data, by "Hardware requirements" in DRAXD.md.
        resources: {requests: {storage: 8Gi}}
