# Idle pods that mount the volumes of statefulset.yml while it is scaled to 0, so that you can run
# commands on them with kubectl exec, for example to restore a backup. They change nothing by
# themselves. See docs/reference/CONTAINERS.md.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Pod
    metadata: {name: drax-maintenance-0, labels: {app: drax-maintenance}}
    spec:
      <<: &pod
        enableServiceLinks: false
        automountServiceAccountToken: false
        terminationGracePeriodSeconds: 1
        securityContext:
          runAsNonRoot: true
          runAsUser: 900
          runAsGroup: 900
          fsGroup: 900
          fsGroupChangePolicy: OnRootMismatch
          seccompProfile: {type: RuntimeDefault}
      containers: &containers
        - name: drax
          image: drax:0.11.0
          imagePullPolicy: IfNotPresent
          # The image has no sleep, so this waits for input that never comes.
          command: [drax-cli, shell]
          stdin: true
          securityContext: &confined
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/drax}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-drax-0}}
        - {name: tmp, emptyDir: {}}
  - apiVersion: v1
    kind: Pod
    metadata: {name: drax-maintenance-1, labels: {app: drax-maintenance}}
    spec:
      <<: *pod
      containers: *containers
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-drax-1}}
        - {name: tmp, emptyDir: {}}
  - apiVersion: v1
    kind: Pod
    metadata: {name: drax-maintenance-2, labels: {app: drax-maintenance}}
    spec:
      <<: *pod
      containers: *containers
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-drax-2}}
        - {name: tmp, emptyDir: {}}
  # Has ls and cat for the volume of backup.yml. Without that volume, this pod stays pending.
  - apiVersion: v1
    kind: Pod
    metadata: {name: drax-backups}
    spec:
      <<: *pod
      containers:
        - name: busybox
          image: busybox:1.37
          command: [sleep, 365d]
          workingDir: /var/backups/drax
          securityContext: *confined
          volumeMounts:
            - {name: backups, mountPath: /var/backups/drax, readOnly: true}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: drax-backups}}
