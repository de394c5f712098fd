# The example application as a fleet in Kubernetes. It needs the Secret "app-drax". See
# docs/FLEETS.md.
apiVersion: v1
kind: Service
metadata: {name: app} # the name in the setting `peer`
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the instances must find each other before they can be ready
  selector: {app: app}
  ports: [{name: drax, port: 2380}]
---
apiVersion: v1
kind: Service
metadata: {name: app-http} # for users, so it has only the Pods that are ready
spec:
  selector: {app: app}
  ports: [{name: http, port: 80, targetPort: 8080}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: app}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: app}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  replicas: 3
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 900
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: app}}
      containers:
        - name: app
          image: app:1
          imagePullPolicy: IfNotPresent
          resources:
            requests: {cpu: 50m, memory: 256Mi}
            limits: {memory: 256Mi}
          # The program listens only once its node has the data. That can take minutes, so add a
          # startupProbe if you add a livenessProbe.
          readinessProbe: {httpGet: {path: /readyz, port: 8080}, periodSeconds: 2}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: work, mountPath: /srv}
            - {name: secret, mountPath: /srv/drax.key, subPath: drax.key}
      volumes:
        - {name: work, emptyDir: {}}
        - {name: secret, secret: {secretName: app-drax, defaultMode: 0440}}
