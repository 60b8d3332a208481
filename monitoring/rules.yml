# Alerts for Prometheus. "critical": visitors notice, or would with the next failure. "manual": the page that helps.
groups:
  - name: webha
    rules:
      - alert: WebhaNodeDown
        expr: >-
          max by (cluster, host) (up{job="webha"}) == 0
          unless on (cluster, host) label_replace(webha_problem{code="node-left"}, "host", "$1", "about", "(.+)")
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.host }} does not answer. The others go on without it."
          manual: docs/nodes.md#a-node-is-dead

      - alert: WebhaExporterDown
        expr: up{job="webha"} == 0 and on (cluster, host) max by (cluster, host) (up{job="webha"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }}: the exporter at {{ $labels.instance }} does not answer, so some alerts cannot fire."
          manual: docs/prometheus.md#an-exporter-does-not-answer

      - alert: WebhaExporterBlind
        expr: mysql_up{job="webha"} == 0 or apache_up{job="webha"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }}: the exporter at {{ $labels.instance }} cannot query MariaDB or Apache."
          manual: docs/site-down.md#look-closer

      - alert: WebhaStateOld
        expr: >-
          time() - webha_state_timestamp_seconds > 300
          or up{job="webha", instance=~".+:9100"} == 1 unless on (cluster, host) webha_state_timestamp_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} does not report its state any more, so most alerts about it cannot fire."
          manual: docs/prometheus.md#an-exporter-does-not-answer

      - alert: WebhaNoQuorum
        expr: max by (cluster) (webha_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} has lost most of its nodes, so nobody serves the site."
          manual: docs/site-down.md

      - alert: WebhaSiteDown
        expr: max by (cluster) (webha_problem{code="site-down"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.cluster }} has the virtual IP and serves, so visitors get no page."
          manual: docs/site-down.md

      - alert: WebhaTwoVirtualIps
        expr: sum by (cluster) (webha_holds_virtual_ip and on (cluster, host) time() - webha_state_timestamp_seconds < 60) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.cluster }} have the virtual IP at once."
          manual: docs/failover.md#without-fencing

      - alert: WebhaNodeNotReady
        expr: webha_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} could not serve the site: its volume, database, Apache or disk is not well."
          manual: docs/site-down.md#look-closer

      - alert: WebhaDatabaseNodeMissing
        expr: min by (cluster) (webha_galera_size < webha_nodes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The database of {{ $labels.cluster }} runs on {{ $value }} nodes only."
          manual: docs/site-down.md#look-closer

      - alert: WebhaDatabaseWaits
        expr: rate(mysql_global_status_wsrep_flow_control_paused_ns{job="webha"}[5m]) / 1e9 > 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }}: writes wait for a slow node in {{ $value | humanizePercentage }} of the time."
          manual: docs/site-slow.md

      - alert: WebhaDatabaseConnections
        expr: mysql_global_status_threads_connected{job="webha"} / mysql_global_variables_max_connections{job="webha"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }}: {{ $value | humanizePercentage }} of MariaDB's connections are in use."
          manual: docs/site-slow.md

      - alert: WebhaApacheBusy
        expr: apache_workers{job="webha", state="idle"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }}: all of Apache's workers are busy, so visitors wait."
          manual: docs/site-slow.md

      - alert: WebhaResourceFailed
        expr: max by (cluster, resource) (ha_cluster_pacemaker_resources{job="webha", status=~"failed|blocked"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Pacemaker could not start or stop {{ $labels.resource }} on a node of {{ $labels.cluster }}."
          manual: docs/site-down.md#pacemaker-gave-up-on-a-resource

      - alert: WebhaVolumeNotMounted
        expr: webha_volume_mounted == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} has no docroot: the volume is not mounted."
          manual: docs/site-down.md#look-closer

      - alert: WebhaBrickDown
        expr: webha_bricks_up < webha_bricks
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} reaches {{ $value }} copies of the site's files only."
          manual: docs/repair-files.md#files-need-healing

      - alert: WebhaFilesToHeal
        expr: webha_files_to_heal > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }}: {{ $value }} files have waited for half an hour to be copied to another node."
          manual: docs/repair-files.md#files-need-healing

      - alert: WebhaDiskFull
        expr: webha_disk_free_ratio < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }}: {{ $value | humanizePercentage }} of the disk at {{ $labels.path }} are free."
          manual: docs/site-down.md#a-disk-is-full-or-read-only

      - alert: WebhaMemoryLow
        expr: node_memory_MemAvailable_bytes{job="webha"} / node_memory_MemTotal_bytes{job="webha"} < 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }}: {{ $value | humanizePercentage }} of the memory are left. When none is, the kernel ends a process."
          manual: docs/site-slow.md

      - alert: WebhaRestorePointOld # backup_max_age, as group_data/all.py has it by default
        expr: time() - max by (cluster) (webha_restore_point_timestamp_seconds) > 48 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The newest restore point of {{ $labels.cluster }} is {{ $value | humanizeDuration }} old."
          manual: docs/backup.md

      - alert: WebhaDrillOld
        expr: time() - max by (cluster) (webha_drill_timestamp_seconds) > 8 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No restore point of {{ $labels.cluster }} was tried for {{ $value | humanizeDuration }}."
          manual: docs/backup.md

      - alert: WebhaCertificateEnds
        expr: min by (cluster) (webha_certificate_expires_timestamp_seconds) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.cluster }}'s site ends in {{ $value | humanizeDuration }}."
          manual: docs/https.md

      - alert: WebhaProblem # what the nodes see and no alert above is about
        expr: max by (cluster, code, about) (webha_problem{code=~"unit-failed|backup-failed|backup-none|drill-failed|node-silent|address-restless|address-shared|upgrades-wait|overload|site-failing|front-page|site-errors|cron-failing"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.code }} {{ $labels.about }}. tasks/status.py says more."
          manual: docs/status.md
