{{- /* The registry, Connect, SQL, the console and the bridge. All that they must remember is in Kafka. */ -}}
{{- $commands := dict "registry" "registry" "connect" "connect, worker" "sql" "sql, server" "console" "console" "bridge" "bridge" }}
{{- range $role, $port := include "barnabas.services" . | fromYaml }}
{{- $own := index $.Values $role }}
{{- $name := printf "%s-%s" (include "barnabas.name" $) $role }}
{{- $labels := include "barnabas.labels" (list $ $role) }}
{{- $selector := include "barnabas.selector" (list $ $role) }}
{{- $properties := include "barnabas.serviceProperties" (list $ $role) }}
{{- $users := required "set usersSecret to a Secret whose key `users` says who may log in to the services" $.Values.usersSecret }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
data:
  {{ $role }}.properties: |
    {{- $properties | trim | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $selector | nindent 4 }}
  ports:
    - {name: api, port: {{ $port }}}
    - {name: http, port: 9292}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- $selector | nindent 6 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: {{ dig "replicas" 1 $own }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: {{ dig "maxUnavailable" 0 $own }}}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      annotations:
        checksum/settings: {{ $properties | sha256sum }}
        {{- with $own.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      # If this were left out, Kubernetes would keep an earlier account.
      serviceAccountName: {{ $own.serviceAccountName | default "default" | quote }}
      automountServiceAccountToken: false
      # A Service called barnabas-sql would give each pod BARNABAS_SQL_PORT, which looks like a setting.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
      {{- with $own.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $own.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: {{ $role }}
          image: {{ $own.image | default (printf "%s:%s" $.Values.image.repository $.Values.image.tag) | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          command: [/opt/barnabas/bin/barnabas, {{ index $commands $role }}, --config, /etc/barnabas/{{ $role }}.properties]
          {{- if eq $role "sql" }}
          # Other servers could not look up this pod's name.
          args: [--override, "ksql.advertised.listener=$(POD_IP):8089"]
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          {{- end }}
          {{- with $own.envFromSecrets }}
          envFrom:
            {{- range . }}
            - secretRef: {name: {{ . | quote }}}
            {{- end }}
          {{- end }}
          ports:
            - {name: api, containerPort: {{ $port }}}
            {{- if eq $role "sql" }}
            - {name: peers, containerPort: 8089}
            {{- end }}
            - {name: http, containerPort: 9292}
          # While a service waits for the brokers, it is live but not ready.
          startupProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          # Requests still arrive until every host has learnt that the pod is leaving its Service.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          resources: {{- toYaml ($own.resources | default dict) | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: settings, mountPath: /etc/barnabas, readOnly: true}
            - {name: users, mountPath: /etc/kafka/secrets, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: data, mountPath: /var/lib/kafka/data}
      volumes:
        - name: settings
          configMap: {name: {{ $name }}}
        - name: users
          secret: {secretName: {{ $users | quote }}}
        - name: tmp
          emptyDir: {}
        - name: data
          emptyDir: {}
---
{{- end }}
