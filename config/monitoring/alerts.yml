# Alert rules for Odradek. docs/operate/alerts.md has the remedy for each.
# They select the jobs whose names start with "odradek", and tell clusters apart by the label "cluster".
groups:
  - name: odradek-nodes
    rules:
      - alert: OdradekNodeDown
        expr: up{job=~"odradek.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes"
          runbook: docs/operate/alerts.md#odradeknodedown
      - alert: OdradekNodeNotReady
        expr: odradek_ready{job=~"odradek.*"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.component }} on {{ $labels.instance }} is not ready"
          runbook: docs/operate/alerts.md#odradeknodenotready
      - alert: OdradekMixedBuilds
        expr: count by (cluster) (count by (cluster, build) (odradek_build_info{job=~"odradek.*"})) > 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "The nodes run {{ $value }} different builds"
          runbook: docs/operate/alerts.md#odradekmixedbuilds
      - alert: OdradekEventLoopLag
        expr: avg_over_time(nodejs_eventloop_lag_p99_seconds{job=~"odradek.*"}[5m]) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The event loop of the {{ $labels.loop }} on {{ $labels.instance }} lags by {{ $value | humanizeDuration }}"
          runbook: docs/operate/alerts.md#odradekeventlooplag
      - alert: OdradekHeapHigh
        expr: odradek_heap_live_bytes{job=~"odradek.*"} / odradek_heap_limit_bytes{job=~"odradek.*"} > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its heap"
          runbook: docs/operate/alerts.md#odradekheaphigh
      - alert: OdradekClientStateHigh
        expr: odradek_state_bytes{job=~"odradek.*"} / odradek_state_limit_bytes{job=~"odradek.*"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory for {{ $labels.kind }}"
          runbook: docs/operate/alerts.md#odradekclientstatehigh
      - alert: OdradekOpenFilesHigh
        expr: |
          process_open_fds{job=~"odradek.*"}
          / process_max_fds{job=~"odradek.*"} > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its open-file limit"
          runbook: docs/operate/alerts.md#odradekopenfileshigh
      - alert: OdradekCertificateExpiring
        expr: odradek_certificate_expiry_timestamp_seconds{job=~"odradek.*"} - time() < 21 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A certificate for {{ $labels.use }} on {{ $labels.instance }} expires within 21 days"
          runbook: docs/operate/alerts.md#odradekcertificateexpiring
      - alert: OdradekCertificateAboutToExpire
        expr: odradek_certificate_expiry_timestamp_seconds{job=~"odradek.*"} - time() < 3 * 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A certificate for {{ $labels.use }} on {{ $labels.instance }} expires within 3 days, or has expired"
          runbook: docs/operate/alerts.md#odradekcertificateabouttoexpire
      - alert: OdradekLoginsFailing
        expr: rate(kafka_server_socket_server_metrics_failed_authentication_total{job=~"odradek.*"}[3m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Logins keep failing on the listener {{ $labels.listener }} of {{ $labels.instance }}"
          runbook: docs/operate/alerts.md#odradekloginsfailing
  - name: odradek-zookeeper
    rules:
      - alert: OdradekZooKeeperNoQuorum
        expr: sum by (cluster) (odradek_member_state{job=~"odradek.*", state=~"leader|follower|standalone"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No ZooKeeper member is part of a quorum"
          runbook: docs/operate/alerts.md#odradekzookeepernoquorum
      - alert: OdradekZooKeeperFollowerMissing
        expr: |
          synced_followers{job=~"odradek.*"}
          < quorum_size{job=~"odradek.*"} - 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The ZooKeeper leader {{ $labels.instance }} lacks a follower"
          runbook: docs/operate/alerts.md#odradekzookeeperfollowermissing
  - name: odradek-partitions
    rules:
      - alert: OdradekNoSingleController
        expr: sum by (cluster) (kafka_controller_kafkacontroller_activecontrollercount{job=~"odradek.*"}) != 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The cluster has {{ $value }} controllers"
          runbook: docs/operate/alerts.md#odradeknosinglecontroller
      - alert: OdradekPartitionsOffline
        expr: kafka_controller_kafkacontroller_offlinepartitionscount{job=~"odradek.*"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions have no leader"
          runbook: docs/operate/alerts.md#odradekpartitionsoffline
      - alert: OdradekPartitionsUnderMinIsr
        expr: kafka_server_replicamanager_underminisrpartitioncount{job=~"odradek.*"} > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have too few in-sync replicas, and refuse writes with acks=all"
          runbook: docs/operate/alerts.md#odradekpartitionsunderminisr
      - alert: OdradekPartitionsInOneRack
        expr: odradek_partitions_in_one_rack{job=~"odradek.*"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have all in-sync replicas in one rack"
          runbook: docs/operate/alerts.md#odradekpartitionsinonerack
      - alert: OdradekPartitionsUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions{job=~"odradek.*"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have a replica out of sync"
          runbook: docs/operate/alerts.md#odradekpartitionsunderreplicated
      - alert: OdradekTransactionHanging
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount{job=~"odradek.*"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} have a hanging transaction"
          runbook: docs/operate/alerts.md#odradektransactionhanging
  - name: odradek-storage
    rules:
      - alert: OdradekDiskFillingUp
        # Retention frees space in steps, so this compares the lowest points of two days, and needs ever new lows.
        expr: |
          min_over_time(odradek_disk_available_bytes{job=~"odradek.*"}[1d]) < 3 * (
            min_over_time(odradek_disk_available_bytes{job=~"odradek.*"}[1d] offset 1d)
            - min_over_time(odradek_disk_available_bytes{job=~"odradek.*"}[1d]))
          and min_over_time(odradek_disk_available_bytes{job=~"odradek.*"}[6h])
            < min_over_time(odradek_disk_available_bytes{job=~"odradek.*"}[8d] offset 6h)
        for: 7h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} will be full within 3 days at its present rate"
          runbook: docs/operate/alerts.md#odradekdiskfillingup
      - alert: OdradekDiskSpaceLow
        expr: |
          odradek_disk_available_bytes{job=~"odradek.*"}
          / odradek_disk_size_bytes{job=~"odradek.*"} < 0.15
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          runbook: docs/operate/alerts.md#odradekdiskspacelow
      - alert: OdradekDiskAlmostFull
        expr: |
          odradek_disk_available_bytes{job=~"odradek.*"}
          / odradek_disk_size_bytes{job=~"odradek.*"} < 0.05
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          runbook: docs/operate/alerts.md#odradekdiskalmostfull
      - alert: OdradekLogDirectoryFull
        expr: odradek_log_directory_full{job=~"odradek.*"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is full, and refuses produce requests"
          runbook: docs/operate/alerts.md#odradeklogdirectoryfull
      - alert: OdradekLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount{job=~"odradek.*"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A log directory on {{ $labels.instance }} is offline"
          runbook: docs/operate/alerts.md#odradeklogdirectoryoffline
      - alert: OdradekReplicaDamaged
        expr: odradek_damaged_replicas{job=~"odradek.*"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} wait for a repair"
          runbook: docs/operate/alerts.md#odradekreplicadamaged
      - alert: OdradekTransactionUndecided
        expr: odradek_undecided_replicas{job=~"odradek.*"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} have a transaction whose outcome is unknown"
          runbook: docs/operate/alerts.md#odradektransactionundecided
      - alert: OdradekRecordsLost
        expr: |
          increase(odradek_repair_losses_total{job=~"odradek.*"}[1d]) > 0
          or (odradek_repair_losses_total{job=~"odradek.*"} > 0
            unless last_over_time(odradek_repair_losses_total{job=~"odradek.*"}[1d] offset 1d))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has lost records that no other replica has"
          runbook: docs/operate/alerts.md#odradekrecordslost
      - alert: OdradekUncleanElection
        expr: |
          increase(kafka_controller_controllerstats_uncleanleaderelections_total{job=~"odradek.*"}[1d]) > 0
          or (kafka_controller_controllerstats_uncleanleaderelections_total{job=~"odradek.*"} > 0
            unless last_over_time(kafka_controller_controllerstats_uncleanleaderelections_total{job=~"odradek.*"}[1d] offset 1d))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has elected out-of-sync leaders, so acknowledged records may be lost"
          runbook: docs/operate/alerts.md#odradekuncleanelection
      - alert: OdradekRecordsSetAside
        expr: odradek_set_aside_logs{job=~"odradek.*"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has set aside {{ $value }} logs"
          runbook: docs/operate/alerts.md#odradekrecordssetaside
      - alert: OdradekScrubberFoundDamage
        expr: |
          increase(odradek_scrubber_damage_total{job=~"odradek.*"}[1d]) > 0
          or (odradek_scrubber_damage_total{job=~"odradek.*"} > 0
            unless last_over_time(odradek_scrubber_damage_total{job=~"odradek.*"}[1d] offset 1d))
        labels:
          severity: warning
        annotations:
          summary: "The scrubber on {{ $labels.instance }} found damaged segments"
          runbook: docs/operate/alerts.md#odradekscrubberfounddamage
      - alert: OdradekScrubberCannotRepair
        expr: odradek_scrubber_unrepaired_segments{job=~"odradek.*"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} segments on {{ $labels.instance }} cannot be read or repaired"
          runbook: docs/operate/alerts.md#odradekscrubbercannotrepair
      - alert: OdradekScrubberBehind
        expr: |
          odradek_scrubber_age_seconds{job=~"odradek.*"}
          > odradek_scrubber_period_seconds{job=~"odradek.*"}
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The scrubber on {{ $labels.instance }} has missed its period"
          runbook: docs/operate/alerts.md#odradekscrubberbehind
      - alert: OdradekCompactionFailed
        expr: kafka_log_logcleanermanager_uncleanable_partitions_count{job=~"odradek.*"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} logs on {{ $labels.instance }} cannot be compacted"
          runbook: docs/operate/alerts.md#odradekcompactionfailed
  - name: odradek-groups
    rules:
      # A compact scrape omits a small lag, so a missing earlier sample counts as a smaller one.
      - alert: OdradekGroupFallingBehind
        expr: |
          max without (instance) (
            kafka_consumergroup_lag_sum{job=~"odradek.*"}
            or odradek_group_lag_max{job=~"odradek.*"}
            and on (cluster, consumergroup) kafka_consumergroup_current_offset{job=~"odradek.*"}
          ) > 10000
          unless max without (instance) (kafka_consumergroup_lag_sum{job=~"odradek.*"} or odradek_group_lag_max{job=~"odradek.*"})
          <= max without (instance) (
            kafka_consumergroup_lag_sum{job=~"odradek.*"} offset 10m or odradek_group_lag_max{job=~"odradek.*"} offset 10m
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} is {{ $value | humanize }} records behind on {{ $labels.topic }}, and losing ground"
          runbook: docs/operate/alerts.md#odradekgroupfallingbehind
      - alert: OdradekGroupStalled
        expr: |
          kafka_consumergroup_lag{job=~"odradek.*"} > 100
          and changes(kafka_consumergroup_current_offset{job=~"odradek.*"}[5m]) == 0
          and on (cluster, consumergroup) kafka_consumergroup_members{job=~"odradek.*"} > 0
          unless on (cluster, consumergroup, topic) max_over_time(odradek_group_stuck_seconds{job=~"odradek.*"}[2m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} leaves records unread in {{ $labels.topic }}-{{ $labels.partition }}"
          runbook: docs/operate/alerts.md#odradekgroupstalled
      # The brokers decide both, by the rules of odradek doctor. A consumer that crashes is not a member at every scrape.
      - alert: OdradekGroupStuck
        expr: max without (instance, partition) (max_over_time(odradek_group_stuck_seconds{job=~"odradek.*"}[2m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} is stuck on {{ $labels.topic }}"
          runbook: docs/operate/alerts.md#odradekgroupstuck
      - alert: OdradekGroupRebalancing
        expr: odradek_group_unstable_rebalances{job=~"odradek.*"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} has rebalanced {{ $value }} times within 30 minutes"
          runbook: docs/operate/alerts.md#odradekgrouprebalancing
      - alert: OdradekGroupLagIncomplete
        expr: |
          odradek_group_lag_omitted_groups{job=~"odradek.*"}
          + odradek_group_lag_unknown_offsets{job=~"odradek.*"} > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not report the lag of all its groups"
          runbook: docs/operate/alerts.md#odradekgrouplagincomplete
      - alert: OdradekJobsDropped
        expr: |
          count without (partition) (
            max without (instance) (odradek_share_group_dropped_total{job=~"odradek.*"}) > 0
            unless max without (instance) (odradek_share_group_dropped_total{job=~"odradek.*"})
            == max without (instance) (last_over_time(odradek_share_group_dropped_total{job=~"odradek.*"}[30m] offset 1h))
          )
        labels:
          severity: warning
        annotations:
          summary: "Share group {{ $labels.consumergroup }} has dropped jobs of {{ $labels.topic }}"
          runbook: docs/operate/alerts.md#odradekjobsdropped
      - alert: OdradekDeadLettersFailed
        expr: |
          odradek_share_records_total{job=~"odradek.*", event="dead_letter_failed"} > 0
          unless odradek_share_records_total{job=~"odradek.*"}
          == last_over_time(odradek_share_records_total{job=~"odradek.*"}[30m] offset 1h)
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} holds jobs that it cannot write to their dead-letter topic"
          runbook: docs/operate/alerts.md#odradekdeadlettersfailed
  - name: odradek-backups
    rules:
      - alert: OdradekStandbyBehind
        expr: max by (cluster) (odradek_standby_overdue{job=~"odradek.*"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The standby is too far behind its source, or its follower is gone"
          description: >-
            {{ with printf "max(odradek_standby_lag_seconds{cluster='%s'})" $labels.cluster | query }}The standby's last complete cut is {{ . | first | value | humanizeDuration }} old.{{ end }}
            {{ with printf "max(odradek_standby_waiting_lag_seconds{cluster='%s'})" $labels.cluster | query }}The directory's newest cut is {{ . | first | value | humanizeDuration }} old, and may split transactions.{{ end }}
          runbook: docs/operate/alerts.md#odradekstandbybehind
      - alert: OdradekStandbyIncomplete
        expr: max by (cluster) (odradek_standby_problems{job=~"odradek.*"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The standby lacks a part of its source"
          runbook: docs/operate/alerts.md#odradekstandbyincomplete
      - alert: OdradekBackupOverdue
        expr: time() - max by (cluster) (odradek_backup_deadline_timestamp_seconds{job=~"odradek.*", copy="local"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The backup is overdue by {{ $value | humanizeDuration }}"
          runbook: docs/operate/alerts.md#odradekbackupoverdue
      - alert: OdradekRemoteBackupOverdue
        expr: time() - max by (cluster) (odradek_backup_deadline_timestamp_seconds{job=~"odradek.*", copy="remote"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The remote copy of the backup is overdue by {{ $value | humanizeDuration }}"
          runbook: docs/operate/alerts.md#odradekremotebackupoverdue
      - alert: OdradekBackupWholeCutOverdue
        expr: |
          time() - max by (cluster) (odradek_backup_whole_cut_deadline_timestamp_seconds{job=~"odradek.*"}) > 0
          unless time() - max by (cluster) (odradek_backup_deadline_timestamp_seconds{job=~"odradek.*", copy="local"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The backup's last cut with whole transactions is overdue by {{ $value | humanizeDuration }}"
          runbook: docs/operate/alerts.md#odradekbackupwholecutoverdue
      - alert: OdradekBackupRecordsHeld
        expr: max by (cluster) (odradek_backup_held_topics{job=~"odradek.*"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The backup keeps records of {{ $value }} topics that the cluster may have lost"
          runbook: docs/operate/alerts.md#odradekbackuprecordsheld
      - alert: OdradekBackupHasGaps
        expr: max by (cluster) (odradek_backup_gap_topics{job=~"odradek.*"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The backup lacks records of {{ $value }} topics, which were deleted before they were backed up"
          runbook: docs/operate/alerts.md#odradekbackuphasgaps
