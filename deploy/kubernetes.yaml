# Three nodes that find each other through DNS: kubectl apply --filename deploy/kubernetes.yaml
# Create their key first: quolite key > cluster.key && kubectl create secret generic quolite --from-file cluster.key
# Clients use http://quolite:4001, which leads to all ready nodes, and need a token (docs/deploying.md).
apiVersion: v1
kind: Service
metadata:
  name: quolite
spec:
  selector:
    app: quolite
  ports:
    - name: http
      port: 4001
---
# Names of the single nodes, which they need before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: quolite-internal
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: quolite
  ports:
    - name: http
      port: 4001
    - name: raft
      port: 4002
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quolite
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: quolite
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quolite
spec:
  serviceName: quolite-internal
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: quolite
  template:
    metadata:
      labels:
        app: quolite
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      # Two pods on one machine or in one zone would lose the quorum together.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: quolite
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: quolite
      # Time to finish requests and, with -replicate, to upload the last changes (-replicate-stop-timeout).
      terminationGracePeriodSeconds: 40
      containers:
        - name: quolite
          image: quolite
          # To add nodes later, change `replicas` only.
          args:
            - -disco-mode=dns
            - -disco-config={"name":"quolite-internal"}
            - -bootstrap-expect=3
            - -cluster-key=/secrets/cluster.key
          # Keeps the listed nodes stopped for maintenance (docs/troubleshooting.md).
          env:
            - name: HOLD_NODES
              valueFrom:
                configMapKeyRef:
                  name: quolite-hold
                  key: nodes
                  optional: true
          ports:
            - name: http
              containerPort: 4001
            - name: raft
              containerPort: 4002
          # In an upgrade, the next pod restarts only when this one has all data again.
          startupProbe:
            httpGet:
              path: /readyz?sync
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              path: /readyz?noleader
              port: http
            timeoutSeconds: 5
            failureThreshold: 6
          # Time for the services to forget the pod.
          lifecycle:
            preStop:
              exec:
                command: [sleep, "2"]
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
            - name: data
              mountPath: /rqlite/file
            - name: key
              mountPath: /secrets
              readOnly: true
      volumes:
        - name: key
          secret:
            secretName: quolite
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
