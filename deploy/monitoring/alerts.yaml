# Prometheus alert rules for Milena. They apply to the jobs whose name contains "milena", and take each job, in each
# Kubernetes namespace, for one cluster. runbook_url is relative to the root of Milena's repository.
groups:
  # These two cover every problem that no rule below does, including those that a later release adds.
  - name: milena-problems
    rules:
      - alert: MilenaCriticalProblem
        expr: max by (namespace, job, problem) (milena_problems{job=~".*milena.*",alert="MilenaCriticalProblem"}) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.problem }}. Run: milena problems"
          runbook_url: docs/guides/alerts.md#problems-without-a-rule-of-their-own

      - alert: MilenaProblem
        expr: max by (namespace, job, problem) (milena_problems{job=~".*milena.*",alert="MilenaProblem"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.problem }}. Run: milena problems"
          runbook_url: docs/guides/alerts.md#problems-without-a-rule-of-their-own

  - name: milena-availability
    rules:
      - alert: MilenaNodeDown
        expr: up{job=~".*milena.*"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
          runbook_url: docs/guides/alerts.md#a-node-is-down

      - alert: MilenaNoMetrics
        expr: absent(milena_info{job=~".*milena.*"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No Milena node is being scraped, so no other alert can fire."
          runbook_url: docs/guides/alerts.md#a-node-is-down

      - alert: MilenaBrokerFenced
        expr: max by (namespace, job) (kafka_controller_kafkacontroller_fencedbrokercount{job=~".*milena.*"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} registered brokers that are down."
          runbook_url: docs/guides/alerts.md#a-node-is-down

      - alert: MilenaNodeCrashLoop
        expr: max_over_time(milena_problems{job=~".*milena.*",problem="broker_crash_loop"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps crashing."
          runbook_url: docs/guides/alerts.md#a-node-has-crashed

      - alert: MilenaNodeNotReady
        expr: milena_ready{job=~".*milena.*"} == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} runs, but is not ready for clients."
          runbook_url: docs/guides/alerts.md#a-node-is-not-ready

      - alert: MilenaBrokerUnhealthy
        expr: milena_broker_unhealthy{job=~".*milena.*"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot commit ({{ $labels.fault }})."
          runbook_url: docs/guides/alerts.md#a-node-is-not-ready

      - alert: MilenaNoSingleController
        expr: sum by (namespace, job) (kafka_controller_kafkacontroller_activecontrollercount{job=~".*milena.*"}) != 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} active controllers."
          runbook_url: docs/guides/alerts.md#there-is-no-controller

      - alert: MilenaVoterDown
        expr: min by (namespace, job, voter) (milena_voter_up{job=~".*milena.*"}) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Voter {{ $labels.voter }} is down, or a node cannot reach it."
          runbook_url: docs/guides/alerts.md#voters-are-failing

      - alert: MilenaPartitionsOffline
        expr: max by (namespace, job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=~".*milena.*"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} offline partitions. Run: milena cluster elect --unclean --dry-run"
          runbook_url: docs/guides/alerts.md#partitions-are-unavailable

      - alert: MilenaPartitionsWaiting
        expr: sum without (reason) (milena_recovery_waiting_partitions{job=~".*milena.*",reason!="copying"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} waits for other replicas. Run: milena cluster elect --unclean --dry-run"
          runbook_url: docs/guides/alerts.md#partitions-are-unavailable

      - alert: MilenaUncleanElection
        expr: time() - max_over_time(milena_last_unclean_election_timestamp_seconds{job=~".*milena.*"}[1h]) < 3600
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has won an unclean election, and may lack records. Run: milena set-aside list"
          runbook_url: docs/guides/alerts.md#records-may-be-lost

      - alert: MilenaRecordsSetAside
        expr: milena_set_aside_committed_offsets{job=~".*milena.*"} > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has cut committed records from its logs. Run: milena set-aside list"
          runbook_url: docs/guides/alerts.md#records-may-be-lost

      - alert: MilenaPartitionsBelowMinIsr
        expr: sum by (namespace, job) (kafka_server_replicamanager_underminisrpartitioncount{job=~".*milena.*"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} partitions that refuse acks=all."
          runbook_url: docs/guides/alerts.md#partitions-are-unavailable

      - alert: MilenaNoSpaceForReplicas
        expr: milena_replicas_without_space{job=~".*milena.*"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} lacks {{ $value }} replicas for which no node has the disk space."
          runbook_url: docs/guides/alerts.md#replicas-have-no-space

      - alert: MilenaPartitionsUnderReplicated
        expr: sum by (namespace, job) (kafka_server_replicamanager_underreplicatedpartitions{job=~".*milena.*"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} partitions with replicas out of sync."
          runbook_url: docs/guides/alerts.md#replicas-are-out-of-sync

      - alert: MilenaIsrUnstable
        expr: rate(kafka_server_replicamanager_isrshrinks_total{job=~".*milena.*"}[10m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Partitions led by {{ $labels.instance }} keep losing in-sync replicas."
          runbook_url: docs/guides/alerts.md#replicas-are-out-of-sync

      - alert: MilenaTombstonesHeldBack
        expr: milena_cleaner_held_back_partitions{job=~".*milena.*"} > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps the tombstones of {{ $value }} partitions for a replica that is away."
          runbook_url: docs/guides/alerts.md#replicas-are-out-of-sync

  - name: milena-storage
    rules:
      - alert: MilenaDiskAlmostFull
        expr: |
          milena_disk_free_bytes{job=~".*milena.*"}
            / milena_disk_size_bytes{job=~".*milena.*"} < 0.1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has less than 10 % free."
          runbook_url: docs/guides/alerts.md#a-disk-fills-up

      - alert: MilenaDiskFillingUp
        expr: |
          predict_linear(milena_disk_free_bytes{job=~".*milena.*"}[6h], 24 * 3600) < 0
            and milena_disk_free_bytes{job=~".*milena.*"} / milena_disk_size_bytes{job=~".*milena.*"} < 0.4
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} will be full within a day at this rate."
          runbook_url: docs/guides/alerts.md#a-disk-fills-up

      - alert: MilenaCopiesWithoutSpace
        expr: milena_log_copies_waiting_for_space{job=~".*milena.*"} > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} lacks the disk space to copy {{ $value }} logs."
          runbook_url: docs/guides/alerts.md#a-disk-fills-up

      - alert: MilenaLogDirectoryOffline
        expr: kafka_log_logmanager_logdirectoryoffline{job=~".*milena.*"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.logdirectory }} on {{ $labels.instance }} is offline."
          runbook_url: docs/guides/alerts.md#a-disk-has-failed

      - alert: MilenaLogDamaged
        expr: milena_log_damage_outstanding{job=~".*milena.*"} > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} damaged ranges of logs. See: milena topics drop-damage"
          runbook_url: docs/guides/alerts.md#a-log-is-damaged

      - alert: MilenaCompactionFailed
        expr: kafka_log_logcleanermanager_uncleanable_partitions_count{job=~".*milena.*"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot compact {{ $value }} partitions."
          runbook_url: docs/guides/alerts.md#a-log-is-damaged

      - alert: MilenaScrubBehind
        expr: milena_scrub_behind{job=~".*milena.*"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not check all its logs within the period of the scrub."
          runbook_url: docs/guides/alerts.md#a-log-is-damaged

      - alert: MilenaTieringFailing
        expr: milena_remote_failing{job=~".*milena.*"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot upload to the bucket, or cannot maintain it."
          runbook_url: docs/guides/alerts.md#tiered-storage-fails

      - alert: MilenaSnapshotOld
        expr: |
          max by (namespace, job) (milena_remote_snapshot_age_seconds{job=~".*milena.*"})
          > max by (namespace, job) (milena_remote_snapshot_age_limit_seconds{job=~".*milena.*"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The last complete restore point of {{ $labels.job }} is older than its settings allow."
          runbook_url: docs/guides/alerts.md#the-snapshot-is-old

      - alert: MilenaSnapshotsStopped
        expr: |
          max by (namespace, job) (milena_remote_snapshot_age_limit_seconds{job=~".*milena.*"})
          unless max by (namespace, job) (milena_remote_snapshot_age_seconds{job=~".*milena.*"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No node of {{ $labels.job }} takes restore points."
          runbook_url: docs/guides/alerts.md#the-snapshot-is-old

      - alert: MilenaRestoreUnconfirmed
        expr: max by (namespace, job) (milena_remote_restore_unconfirmed{job=~".*milena.*"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Retention is on hold in {{ $labels.job }} since its restore. See: milena backups confirm --dry-run"
          runbook_url: docs/guides/alerts.md#a-restore-is-not-confirmed

  - name: milena-nodes
    rules:
      - alert: MilenaCertificateExpiresSoon
        expr: milena_certificate_expiry_timestamp_seconds{job=~".*milena.*"} - time() < 30 * 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The certificate for {{ $labels.listener }} on {{ $labels.instance }} has less than 30 days left."
          runbook_url: docs/guides/alerts.md#a-certificate-expires

      - alert: MilenaCertificateAboutToExpire
        expr: milena_certificate_expiry_timestamp_seconds{job=~".*milena.*"} - time() < 7 * 86400
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "The certificate for {{ $labels.listener }} on {{ $labels.instance }} has less than 7 days left."
          runbook_url: docs/guides/alerts.md#a-certificate-expires

      - alert: MilenaLoginsFailing
        expr: rate(kafka_server_socket_server_metrics_failed_authentication_total{job=~".*milena.*"}[5m]) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "More than one login per second fails at {{ $labels.listener }} on {{ $labels.instance }}."
          runbook_url: docs/guides/alerts.md#logins-fail

      - alert: MilenaAuditRecordsDropped
        expr: increase(milena_audit_dropped_records_total{job=~".*milena.*"}[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has dropped audit records, because its spool file was full."
          runbook_url: docs/guides/alerts.md#audit-records-are-dropped

      - alert: MilenaClockWrong
        expr: milena_clock_alarm{job=~".*milena.*"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong, or needs milena cluster confirm-clock."
          runbook_url: docs/guides/alerts.md#a-clock-is-wrong

      - alert: MilenaMainThreadSaturated
        expr: rate(milena_event_loop_busy_seconds_total{job=~".*milena.*"}[5m]) > 0.8
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The main thread of {{ $labels.instance }} is busy more than 80 % of the time."
          runbook_url: docs/guides/alerts.md#a-node-is-overloaded

      - alert: MilenaMemoryBudgetExhausted
        expr: |
          milena_memory_used_bytes{job=~".*milena.*"}
            / milena_memory_limit_bytes{job=~".*milena.*"} > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used up its memory for {{ $labels.kind }}, and pauses clients."
          runbook_url: docs/guides/alerts.md#a-node-is-overloaded

  - name: milena-consumers
    rules:
      - alert: MilenaConsumerGroupStalled
        expr: |
          sum by (namespace, job, consumergroup, topic) (milena_consumergroup_stalled_partitions{job=~".*milena.*"}) > 0
            unless sum by (namespace, job, consumergroup, topic)
              (changes(kafka_consumergroup_current_offset_sum{job=~".*milena.*"}[5m])) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The group {{ $labels.consumergroup }} has records to read in {{ $labels.topic }}, and does not advance."
          runbook_url: docs/guides/alerts.md#a-group-falls-behind

      - alert: MilenaConsumerGroupHeldBack
        expr: |
          sum by (namespace, job, consumergroup, topic)
            (milena_consumergroup_held_back_partitions{job=~".*milena.*"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "An open transaction holds the group {{ $labels.consumergroup }} back in {{ $labels.topic }}."
          runbook_url: docs/guides/alerts.md#a-group-falls-behind

      - alert: MilenaConsumerLagGrowing
        expr: |
          sum by (namespace, job, consumergroup, topic) (kafka_consumergroup_lag_sum{job=~".*milena.*"}) > 10000
            and sum by (namespace, job, consumergroup, topic)
              (deriv(kafka_consumergroup_lag_sum{job=~".*milena.*"}[15m])) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The lag of the group {{ $labels.consumergroup }} in {{ $labels.topic }} keeps growing."
          runbook_url: docs/guides/alerts.md#a-group-falls-behind

      - alert: MilenaDeadLettersBlocked
        expr: milena_share_uncopied_records{job=~".*milena.*"} > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} records of {{ $labels.topic }} cannot be copied, and hold back its retention."
          runbook_url: docs/guides/alerts.md#dead-letters-cannot-be-written

      - alert: MilenaDeadLettersWaiting
        expr: milena_queue_available_dead_letters{job=~".*milena.*"} > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The queue {{ $labels.queue }} of {{ $labels.project }} has {{ $value }} dead letters."
          runbook_url: docs/guides/alerts.md#dead-letters-wait

  - name: milena-mirrors
    rules:
      - alert: MilenaMirrorFailed
        expr: sum by (namespace, job, mirror) (milena_mirror_failed_partitions{job=~".*milena.*"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The mirror {{ $labels.mirror }} has {{ $value }} failed partitions."
          runbook_url: docs/guides/alerts.md#a-mirror-does-not-copy

      - alert: MilenaMirrorStalled
        expr: sum by (namespace, job, mirror) (milena_mirror_stalled_partitions{job=~".*milena.*"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The mirror {{ $labels.mirror }} copies nothing in {{ $value }} partitions."
          runbook_url: docs/guides/alerts.md#a-mirror-does-not-copy

      - alert: MilenaMirrorSourceUnreachable
        expr: sum by (namespace, job, mirror) (milena_mirror_source_unreachable{job=~".*milena.*"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The mirror {{ $labels.mirror }} cannot read its source."
          runbook_url: docs/guides/alerts.md#a-mirror-does-not-copy

      - alert: MilenaMirrorIncomplete
        expr: sum by (namespace, job, mirror) (milena_mirror_errors{job=~".*milena.*"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The mirror {{ $labels.mirror }} leaves out topics, groups or ACLs."
          runbook_url: docs/guides/alerts.md#a-mirror-does-not-copy

      - alert: MilenaMirrorRecordsLost
        expr: |
          sum by (namespace, job, mirror) (milena_mirror_lost_offsets{job=~".*milena.*"}) > 0
            unless sum by (namespace, job, mirror) (milena_mirror_lost_offsets{job=~".*milena.*"})
              <= sum by (namespace, job, mirror) (milena_mirror_lost_offsets{job=~".*milena.*"} offset 1h)
        labels: { severity: warning }
        annotations:
          summary: "The source of the mirror {{ $labels.mirror }} has deleted records before they were copied."
          runbook_url: docs/guides/alerts.md#a-mirror-has-missed-records

      - alert: MilenaMirrorTombstonesMissed
        expr: sum by (namespace, job, mirror) (milena_mirror_missed_tombstones_partitions{job=~".*milena.*"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "The copy of the mirror {{ $labels.mirror }} may hold keys that its source has deleted."
          runbook_url: docs/guides/alerts.md#a-mirror-has-missed-records

      - alert: MilenaMirrorLateRecords
        expr: sum by (namespace, job, mirror) (milena_mirror_late_offsets{job=~".*milena.*"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "The source of the mirror {{ $labels.mirror }} has records that its promoted topics lack."
          runbook_url: docs/guides/alerts.md#a-producer-still-writes-to-the-source
