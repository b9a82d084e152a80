# Restores and checks the backup once a day: kubectl apply --filename deploy/backup-drill.yaml
# Put in the URL of -replicate, or mount the configuration file of -auto-backup and give its path. Alert on failed jobs (docs/backup.md).
# For an encrypted backup, mount a secret with the private key, and add -identity FILE before the URL.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quolite-backup-drill
spec:
  schedule: "17 4 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: 7200
      template:
        spec:
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: drill
              image: quolite
              command: [quolite, restore, -verify, "s3://backups/prod"]
              # AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, unless the pod has a role. Permission to list and read is enough.
              envFrom:
                - secretRef:
                    name: quolite-backup
                    optional: true
              resources:
                requests:
                  memory: 256Mi
                limits:
                  memory: 512Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: scratch
                  mountPath: /tmp
          volumes:
            # It has to hold the whole database.
            - name: scratch
              emptyDir:
                sizeLimit: 10Gi
