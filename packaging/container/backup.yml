# A daily backup of the cluster in statefulset.yml. It needs the Secret "drax-backup". See
# docs/reference/CONTAINERS.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: drax-backups}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 16Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: drax-backup}
spec:
  # The first run of each day (UTC) saves the backup. Running hourly retries a failed backup.
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 3000
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            fsGroup: 900
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: drax:0.11.0
              imagePullPolicy: IfNotPresent
              command: [drax-cli, --timeout, 1m, backup, /var/backups/drax, --keep, "14"]
              env:
                - name: DRAX_CREDENTIALS
                  valueFrom: {secretKeyRef: {name: drax-backup, key: credentials}}
              securityContext:
                readOnlyRootFilesystem: true
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /var/backups/drax}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: drax-backups}}
