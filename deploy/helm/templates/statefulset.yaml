{{- $name := .Release.Name }}
{{- $domain := include "holdfast.domain" . }}
{{- if lt (int .Values.replicas) 3 }}{{ fail "replicas must be at least 3" }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "holdfast.labels" . }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # The nodes wait for each other, and create the cluster together.
  podManagementPolicy: Parallel
  updateStrategy: {type: {{ .Values.updateStrategy }}}
  minReadySeconds: 60
  selector:
    matchLabels: {{ include "holdfast.labels" . }}
  template:
    metadata:
      labels: {{ include "holdfast.labels" . }}
      annotations: {{ merge (dict "checksum/settings" (sha256sum .Values.settings)) .Values.podAnnotations | toJson }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      {{- if .Values.failureDomain }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ .Values.failureDomain }}
              labelSelector:
                matchLabels: {{ include "holdfast.labels" . }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        fsGroup: 7070
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: holdfast
          image: {{ required "image must name the image that you have pushed" .Values.image | quote }}
          command:
            - holdfast
            - start
            - --config=/etc/holdfast/settings/holdfast.toml
            {{- range until (int .Values.replicas) }}
            - --join={{ $name }}-{{ . }}.{{ $domain }}
            {{- end }}
            - --listen=all=off
            - --listen=node=0.0.0.0
            - --listen=http=0.0.0.0
            {{- range $protocol, $port := .Values.ports }}
            {{- if $port }}
            - --listen={{ $protocol }}=0.0.0.0:{{ $port }}
            {{- end }}
            {{- end }}
            - --advertise=all=$(POD_IP)
            # The node accepts requests for all of these names, and advertises the last one.
            - --advertise=all={{ $name }}
            - --advertise=all={{ $name }}.{{ .Release.Namespace }}
            - --advertise=all={{ $name }}.{{ .Release.Namespace }}.svc
            - --advertise=all={{ $name }}.{{ .Release.Namespace }}.svc.cluster.local
            - --advertise=all=$(POD_NAME).{{ $domain }}
            {{- if .Values.insecure }}
            - --insecure
            {{- else }}
            - --set=tls.certificate=/etc/holdfast/tls/tls.crt
            - --set=tls.key=/etc/holdfast/tls/tls.key
            {{- end }}
          envFrom:
            - secretRef: {name: {{ .Values.secret }}}
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- if not .Values.insecure }}
            - {name: HOLDFAST_CA, value: /etc/holdfast/tls/ca.crt}
            {{- end }}
          ports:
            - {name: http, containerPort: 7070}
          # There is no liveness probe, because a node does not answer while it joins or reads its log.
          readinessProbe:
            httpGet: {path: /ready, port: 7070, scheme: {{ ternary "HTTP" "HTTPS" .Values.insecure }}}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /var/lib/holdfast}
            - {name: settings, mountPath: /etc/holdfast/settings}
            {{- if not .Values.insecure }}
            - {name: tls, mountPath: /etc/holdfast/tls}
            {{- end }}
      volumes:
        - {name: settings, configMap: {name: {{ $name }}}}
        {{- if not .Values.insecure }}
        - {name: tls, secret: {secretName: {{ .Values.tlsSecret }}}}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
