# Alerts for a cluster of confman: name this file in Prometheus's rule_files. One job is one cluster.
# docs/operate/monitoring.md says what they mean; `promtool test rules alerts_test.yml` tests them.
groups:
  - name: confman
    rules:
      # A map can end while its host still answers scrapes. A partition host that hears most hosts, but
      # not the leader, has a broken link. It still serves partitions, and ConfmanHostDown reports the link.
      - alert: ConfmanUnavailable
        expr: |
          confman_running == 0
            or (confman_has_leader == 0 unless (confman_cut_off == 0 and on (job) confman_is_leader == 1))
            or (confman_member_up == 0 unless on (job) confman_member_up == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has ended or knows no leader: its log says why"

      # The sum keeps the alert pending while the member alternates between these states.
      - alert: ConfmanMachineDoesNotVote
        expr: sum without (kind) (confman_member_state{kind=~"joining|retrying|damaged|suspended"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} should vote and does not: its log says why"

      # `confman metrics` supplies the series of this rule and the next. Scrape it with honor_labels.
      - alert: ConfmanMemberDown
        expr: confman_member_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer: confman check says more"

      - alert: ConfmanProcessesCutOff
        expr: max by (job) (confman_cut_off_processes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} processes of {{ $labels.job }} are lost: confman fleet names them"

      - alert: ConfmanReaderStale
        expr: confman_reader_is_current == 0 or confman_reader_age_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} receives no changes: its log says why"

      - alert: ConfmanWritesFail
        expr: |
          sum by (job) (rate(confman_writes_total{outcome=~"busy|no_leader|unknown"}[5m]))
            / sum by (job) (rate(confman_writes_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the writes to {{ $labels.job }} fail"

      # Clusters of one or two voters never have a spare one. While members are down or behind, there is one
      # alert for each of them, so the wait begins anew at each step of a rolling restart.
      - alert: ConfmanNoSpareMember
        expr: |
          (max by (job) (confman_failure_tolerance) < 1) * on (job) group_right () group by (job, peer) (
              confman_host_up == 0 or confman_host_replicas_behind > 0
                or (confman_peer_healthy == 0 unless on (job) confman_health_known))
            or on (job) max by (job) (confman_failure_tolerance) < 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} stops if one more voter fails"

      - alert: ConfmanMemberLags
        expr: max by (job, peer) (confman_peer_lag_seconds or confman_host_lag_seconds) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.peer }} of {{ $labels.job }} is {{ $value | humanizeDuration }} behind"

      - alert: ConfmanSlowDisk
        expr: histogram_quantile(0.99, rate(confman_disk_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "more than 1% of the syncs of {{ $labels.instance }} take over 0.1 s"

      - alert: ConfmanDiskNearlyFull
        expr: confman_disk_is_low == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the data volume of {{ $labels.instance }} is nearly full"

      - alert: ConfmanDiskDamaged
        expr: confman_disk_is_damaged == 1 or increase(confman_damaged_files_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a damaged file: check its disk"

      - alert: ConfmanMapNearlyFull
        expr: max by (job) (confman_queue_used_ratio{queue="state"}) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} will refuse puts soon: erase keys, or raise max_state_bytes"

      # A short-lived certificate is usually renewed when a third of its lifetime remains.
      - alert: ConfmanCertificateEnds
        expr: |
          confman_certificate_expiry_timestamp_seconds - time() < 14 * 24 * 3600
            unless confman_certificate_expiry_timestamp_seconds - time() > (
              confman_certificate_expiry_timestamp_seconds - confman_certificate_issue_timestamp_seconds) / 4
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} ends within 14 days"

      # The second metric also works in programs that do not name themselves in options.process.
      - alert: ConfmanValueRefused
        expr: max by (job) (confman_refusing_processes > 0 or confman_refused_settings > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "processes of {{ $labels.job }} refuse a value: confman check names the key"

      - alert: ConfmanFleetSplit
        expr: max by (job) (confman_split_keys) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "processes of {{ $labels.job }} use different values: confman check names the key"

      - alert: ConfmanRolloutHolds
        expr: max by (job) (confman_rollouts{kind="holding"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a rollout of {{ $labels.job }} waits for processes that do not answer"

      - alert: ConfmanRolledBack
        expr: max by (job) (increase(confman_rollouts_rolled_back_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "a rollout of {{ $labels.job }} was rolled back: confman rollout says why"

  # These rules are for the hosts of a partitioned_map, to which the rules above apply too. Every host reports
  # on the whole cluster, except for one that is cut off.
  - name: confman-partitions
    rules:
      - alert: ConfmanHostDown
        expr: min by (job, peer) (confman_host_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "host {{ $labels.peer }} of {{ $labels.job }} is down, hangs or is unreachable"

      - alert: ConfmanHostCutOff
        expr: confman_cut_off == 1 or confman_health_known == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not see most of its cluster: check its network and its log"

      # A host sees no leader in the partitions of a host that it does not hear, so all hosts must agree.
      - alert: ConfmanPartitionsUnavailable
        expr: min by (job) (sum without (kind) (confman_partitions{kind=~"no_leader|no_majority"})) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader or no majority"

      # Like ConfmanNoSpareMember, this waits separately for each host that is down or behind.
      - alert: ConfmanPartitionsUnderReplicated
        expr: |
          (max by (job) (confman_partitions{kind="under_replicated"}) > 0) * on (job) group_right ()
              group by (job, peer) (confman_host_up == 0 or confman_host_replicas_behind > 0)
            or on (job) max by (job) (confman_partitions{kind="under_replicated"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have too few working replicas"

      # Partitions are unknown while a host of release 0.2.0 leads them.
      - alert: ConfmanPartitionsUnknown
        expr: max by (job) (confman_partitions{kind="unknown"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "the leaders of {{ $value }} partitions of {{ $labels.job }} send no health reports"

      # One broken link can hide a move, or its progress, from a host, so the majority of the hosts decides.
      - alert: ConfmanMoveStalled
        expr: |
          max by (job) (confman_moves{kind="stalled"})
            and avg by (job) (confman_moves{kind="stalled"} > bool 0) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partition moves of {{ $labels.job }} make no progress"
