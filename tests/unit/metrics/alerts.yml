# What promtool lets happen to three nodes, a sample a minute, and which alerts that gives.
rule_files: [rules.yml]
evaluation_interval: 1m

tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'up{job="webha", cluster="c", host="a", instance="10.0.0.1:9100"}', values: "1x60"}
      - {series: 'up{job="webha", cluster="c", host="b", instance="10.0.0.2:9100"}', values: "1x60"}
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="a"}', values: "0+60x60"}
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="b"}', values: "0+60x60"}
      - {series: 'webha_quorum{cluster="c", host="a"}', values: "1x60"}
      - {series: 'webha_quorum{cluster="c", host="b"}', values: "1x60"}
      - {series: 'webha_ready{cluster="c", host="a"}', values: "1x60"}
      - {series: 'webha_holds_virtual_ip{cluster="c", host="a"}', values: "1x60"}
      - {series: 'webha_holds_virtual_ip{cluster="c", host="b"}', values: "0x60"}
      - {series: 'webha_galera_size{cluster="c", host="a"}', values: "2x60"}
      - {series: 'webha_nodes{cluster="c", host="a"}', values: "2x60"}
      - {series: 'webha_bricks_up{cluster="c", host="a"}', values: "2x60"}
      - {series: 'webha_bricks{cluster="c", host="a"}', values: "2x60"}
      - {series: 'webha_files_to_heal{cluster="c", host="a"}', values: "0x60"}
      - {series: 'webha_restore_point_timestamp_seconds{cluster="c", host="a"}', values: "0x60"}
      - {series: 'webha_certificate_expires_timestamp_seconds{cluster="c", host="a"}', values: "8640000x60"}
      - {series: 'apache_workers{job="webha", cluster="c", host="a", state="idle"}', values: "5x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS) or vector(0)', eval_time: 59m, exp_samples: [{value: 0}]}

  - name: a node loses power for ten minutes, and its address moves
    interval: 1m
    input_series:
      - {series: 'up{job="webha", cluster="c", host="a", instance="10.0.0.1:9100"}', values: "1x4 0x9 1x20"}
      - {series: 'up{job="webha", cluster="c", host="a", instance="10.0.0.1:9104"}', values: "1x4 0x9 1x20"}
      - {series: 'up{job="webha", cluster="c", host="b", instance="10.0.0.2:9100"}', values: "1x40"}
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="a"}', values: "0+60x4 stale _x8 840+60x20"}
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="b"}', values: "0+60x40"}
      - {series: 'webha_holds_virtual_ip{cluster="c", host="a"}', values: "1x4 stale _x8 0x20"}
      - {series: 'webha_holds_virtual_ip{cluster="c", host="b"}', values: "0x5 1x35"}
    alert_rule_test:
      - eval_time: 8m
        alertname: WebhaNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, host: a}
            exp_annotations:
              summary: "a does not answer. The others go on without it."
              manual: docs/nodes.md#a-node-is-dead
      - {eval_time: 20m, alertname: WebhaNodeDown, exp_alerts: []}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: [{labels: '{alertname="WebhaNodeDown"}', value: 1}]
      - {expr: 'count(ALERTS{alertstate="firing"}) or vector(0)', eval_time: 30m, exp_samples: [{value: 0}]}

  - name: one exporter is down, and the state of the other node is old or not there
    interval: 1m
    input_series:
      - {series: 'up{job="webha", cluster="c", host="a", instance="10.0.0.1:9100"}', values: "1x60"}
      - {series: 'up{job="webha", cluster="c", host="a", instance="10.0.0.1:9104"}', values: "0x60"}
      - {series: 'up{job="webha", cluster="c", host="b", instance="10.0.0.2:9100"}', values: "1x60"}
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="a"}', values: "0x60"}
    promql_expr_test:
      - expr: 'count by (alertname, host) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="WebhaExporterDown", host="a"}', value: 1}
          - {labels: '{alertname="WebhaStateOld", host="a"}', value: 1}
          - {labels: '{alertname="WebhaStateOld", host="b"}', value: 1}

  - name: nobody serves
    interval: 1m
    input_series:
      - {series: 'webha_quorum{cluster="c", host="a"}', values: "0x60"}
      - {series: 'webha_problem{cluster="c", host="a", code="site-down", layer="vip", about=""}', values: "1x60"}
      - {series: 'webha_ready{cluster="c", host="a"}', values: "0x60"}
      - {series: 'webha_volume_mounted{cluster="c", host="a"}', values: "0x60"}
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="WebhaNoQuorum", severity="critical"}', value: 1}
          - {labels: '{alertname="WebhaSiteDown", severity="critical"}', value: 1}
          - {labels: '{alertname="WebhaNodeNotReady", severity="warning"}', value: 1}
          - {labels: '{alertname="WebhaVolumeNotMounted", severity="warning"}', value: 1}

  - name: a machine restarts in order, and the state of one that stands still is old
    interval: 1m
    input_series:
      - {series: 'up{job="webha", cluster="c", host="a", instance="10.0.0.1:9100"}', values: "1x4 0x4 1x20"}
      - {series: 'webha_problem{cluster="c", host="b", code="node-left", layer="cluster", about="a"}', values: "_x4 1x6 stale"}
      - {series: 'webha_holds_virtual_ip{cluster="c", host="b"}', values: "1x30"}
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="b"}', values: "0+60x30"}
      - {series: 'webha_holds_virtual_ip{cluster="c", host="c"}', values: "1x30"}
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="c"}', values: "0x30"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing", severity="critical"}) or vector(0)', eval_time: 8m, exp_samples: [{value: 0}]}

  - name: what needs a person
    interval: 1m
    input_series:
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="a"}', values: "0+60x60"}
      - {series: 'webha_state_timestamp_seconds{cluster="c", host="b"}', values: "0+60x60"}
      - {series: 'webha_holds_virtual_ip{cluster="c", host="a"}', values: "1x60"}
      - {series: 'webha_holds_virtual_ip{cluster="c", host="b"}', values: "1x60"}
      - {series: 'webha_problem{cluster="c", host="a", code="backup-failed", layer="backup", about=""}', values: "1x60"}
      - {series: 'webha_galera_size{cluster="c", host="a"}', values: "2x60"}
      - {series: 'webha_nodes{cluster="c", host="a"}', values: "3x60"}
      - {series: 'webha_bricks_up{cluster="c", host="a"}', values: "2x60"}
      - {series: 'webha_bricks{cluster="c", host="a"}', values: "3x60"}
      - {series: 'webha_files_to_heal{cluster="c", host="a"}', values: "7x60"}
      - {series: 'webha_disk_free_ratio{cluster="c", host="a", path="/"}', values: "0.05x60"}
      - {series: 'webha_restore_point_timestamp_seconds{cluster="c", host="a"}', values: "-180000x60"}
      - {series: 'webha_drill_timestamp_seconds{cluster="c", host="a"}', values: "-700000x60"}
      - {series: 'webha_certificate_expires_timestamp_seconds{cluster="c", host="a"}', values: "864000x60"}
      - {series: 'apache_workers{job="webha", cluster="c", host="a", state="idle"}', values: "0x60"}
      - {series: 'mysql_global_status_threads_connected{job="webha", cluster="c", host="a"}', values: "150x60"}
      - {series: 'mysql_global_variables_max_connections{job="webha", cluster="c", host="a"}', values: "151x60"}
      - {series: 'node_memory_MemAvailable_bytes{job="webha", cluster="c", host="a"}', values: "10x60"}
      - {series: 'node_memory_MemTotal_bytes{job="webha", cluster="c", host="a"}', values: "1000x60"}
      - {series: 'ha_cluster_pacemaker_resources{job="webha", cluster="c", host="a", node="b", resource="WebServer", status="failed"}', values: "1x60"}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="WebhaApacheBusy"}', value: 1}
          - {labels: '{alertname="WebhaBrickDown"}', value: 1}
          - {labels: '{alertname="WebhaCertificateEnds"}', value: 1}
          - {labels: '{alertname="WebhaDatabaseConnections"}', value: 1}
          - {labels: '{alertname="WebhaDatabaseNodeMissing"}', value: 1}
          - {labels: '{alertname="WebhaDiskFull"}', value: 1}
          - {labels: '{alertname="WebhaDrillOld"}', value: 1}
          - {labels: '{alertname="WebhaFilesToHeal"}', value: 1}
          - {labels: '{alertname="WebhaMemoryLow"}', value: 1}
          - {labels: '{alertname="WebhaProblem"}', value: 1}
          - {labels: '{alertname="WebhaResourceFailed"}', value: 1}
          - {labels: '{alertname="WebhaRestorePointOld"}', value: 1}
          - {labels: '{alertname="WebhaTwoVirtualIps"}', value: 1}

  - name: writes wait for a slow node
    interval: 1m
    input_series:
      - {series: 'mysql_global_status_wsrep_flow_control_paused_ns{job="webha", cluster="c", host="a"}', values: "0+30000000000x60"}
    alert_rule_test:
      - eval_time: 30m
        alertname: WebhaDatabaseWaits
        exp_alerts:
          - exp_labels: {severity: warning, job: webha, cluster: c, host: a}
            exp_annotations:
              summary: "a: writes wait for a slow node in 50% of the time."
              manual: docs/site-slow.md

  - name: the exporters cannot query MariaDB and Apache
    interval: 1m
    input_series:
      - {series: 'mysql_up{job="webha", cluster="c", host="a", instance="10.0.0.1:9104"}', values: "0x60"}
      - {series: 'apache_up{job="webha", cluster="c", host="a", instance="10.0.0.1:9117"}', values: "0x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="WebhaExporterBlind", alertstate="firing"})', eval_time: 10m, exp_samples: [{value: 2}]}

  - name: servers of another job are in trouble
    interval: 1m
    input_series:
      - {series: 'up{job="other"}', values: "0x60"}
      - {series: 'mysql_up{job="other"}', values: "0x60"}
      - {series: 'apache_up{job="other"}', values: "0x60"}
      - {series: 'apache_workers{job="other", state="idle"}', values: "0x60"}
      - {series: 'mysql_global_status_threads_connected{job="other"}', values: "150x60"}
      - {series: 'mysql_global_variables_max_connections{job="other"}', values: "151x60"}
      - {series: 'mysql_global_status_wsrep_flow_control_paused_ns{job="other"}', values: "0+30000000000x60"}
      - {series: 'ha_cluster_pacemaker_resources{job="other", status="failed"}', values: "1x60"}
      - {series: 'node_memory_MemAvailable_bytes{job="other"}', values: "10x60"}
      - {series: 'node_memory_MemTotal_bytes{job="other"}', values: "1000x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS) or vector(0)', eval_time: 59m, exp_samples: [{value: 0}]}
