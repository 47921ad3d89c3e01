apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      terminationGracePeriodSeconds: 35 # preStop 5 s, shutdown 20 s, margin 10 s
      containers:
        - name: shop
          image: registry.example.com/shop:1
          args: ["run", "--admin", "0.0.0.0:9090"]
          env:
            # - {name: KAFKA_BROKERS, value: "kafka:9092"} # without it, the broker is PostgreSQL
            - {name: SHOP_ADDRESS, value: "0.0.0.0:8080"}
            - {name: GOMEMLIMIT, value: 110MiB} # for each of the two processes: the service and its plugin
          envFrom:
            - secretRef: {name: shop}
          ports:
            - {name: api, containerPort: 8080}
            - {name: admin, containerPort: 9090}
          startupProbe: {httpGet: {path: /livez, port: admin}, failureThreshold: 30}
          livenessProbe: {httpGet: {path: /livez, port: admin}, timeoutSeconds: 10}
          readinessProbe: {httpGet: {path: /readyz, port: admin}, timeoutSeconds: 10}
          lifecycle:
            preStop: {sleep: {seconds: 5}} # lets Kubernetes stop sending requests first
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 256Mi} # also the service's memory budget
          securityContext:
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: tmp, mountPath: /tmp} # for the plugin's Unix socket
      volumes:
        - {name: tmp, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports:
    - {name: api, port: 80, targetPort: api}
