# Three nodes in Kubernetes, using the image built from the Containerfile:
#
#   drax-cli key new drax.key && kubectl create secret generic drax --from-file drax.key
#   kubectl apply -f statefulset.yml
#   kubectl exec drax-0 -- drax-cli doctor
apiVersion: v1
kind: Service
metadata: {name: drax}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the nodes must find each other before they can be ready
  selector: {app: drax}
  ports:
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
      securityContext: {runAsNonRoot: true, fsGroup: 900, fsGroupChangePolicy: OnRootMismatch}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: drax}}
      initContainers:
        - name: key # copies the secret, because only the node's user may be able to read it
          image: drax
          imagePullPolicy: IfNotPresent
          command: [install, -m, "0600", /secret/drax.key, /key/drax.key]
          volumeMounts:
            - {name: secret, mountPath: /secret}
            - {name: key, mountPath: /key}
      containers:
        - name: drax
          image: drax
          imagePullPolicy: IfNotPresent
          args: # host names, because a pod gets a new IP address each time it starts
            - --key=/key/drax.key
            - --addr=0.0.0.0:2380
            - --advertise=$(POD).drax:2380
            - --peer=drax-0.drax:2380,drax-1.drax:2380,drax-2.drax:2380
            - --http=0.0.0.0:2382
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi} # the node sizes its caches and queues to fit
          livenessProbe: {httpGet: {path: /livez, port: 2382}, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: 2382}, periodSeconds: 2}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/drax}
            - {name: key, mountPath: /key, readOnly: true}
      volumes:
        - {name: secret, secret: {secretName: drax}}
        - {name: key, emptyDir: {medium: Memory}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 8Gi}}
