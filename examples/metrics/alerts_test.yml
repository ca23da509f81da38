# promtool test rules alerts_test.yml
# In each test the job `bad` must fire, though not too early, and the job `good` must not.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'confman_running{job="bad",instance="ended"}', values: 1 0x5}
      - {series: 'confman_has_leader{job="bad",instance="ended"}', values: 1 0x5}
      - {series: 'confman_running{job="bad",instance="alone"}', values: 1x6}
      - {series: 'confman_has_leader{job="bad",instance="alone"}', values: 1 0x5}
      - {series: 'confman_running{job="good",instance="a"}', values: 1x6}
      - {series: 'confman_has_leader{job="good",instance="a"}', values: 1 1 0 1x3}
    alert_rule_test:
      - {eval_time: 1m, alertname: ConfmanUnavailable}
      - eval_time: 2m
        alertname: ConfmanUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: bad, instance: ended}
            exp_annotations: {summary: "ended has ended or knows no leader: its log says why"}
          - exp_labels: {severity: critical, job: bad, instance: alone}
            exp_annotations: {summary: "alone has ended or knows no leader: its log says why"}

  - interval: 1m
    input_series:
      - {series: 'confman_writes_total{job="bad",outcome="ok"}', values: 0+95x20}
      - {series: 'confman_writes_total{job="bad",outcome="busy"}', values: 0+2x20}
      - {series: 'confman_writes_total{job="bad",outcome="no_leader"}', values: 0+2x20}
      - {series: 'confman_writes_total{job="bad",outcome="unknown"}', values: 0+1x20}
      - {series: 'confman_writes_total{job="good",outcome="compare_failed"}', values: 0+500x20}
      - {series: 'confman_writes_total{job="good",outcome="busy"}', values: 0+1x20}
      - {series: 'confman_writes_total{job="idle",outcome="busy"}', values: 0x20}
    alert_rule_test:
      - {eval_time: 4m, alertname: ConfmanWritesFail}
      - eval_time: 10m
        alertname: ConfmanWritesFail
        exp_alerts:
          - exp_labels: {severity: critical, job: bad}
            exp_annotations: {summary: 5% of the writes to bad fail}

  # The member of `bad` alternates between two states. In `good`, one member joins, and one process waits.
  - interval: 1m
    input_series:
      - {series: 'confman_member_state{job="bad",instance="a",kind="retrying"}', values: 1 1 0 1 0 1 1}
      - {series: 'confman_member_state{job="bad",instance="a",kind="joining"}', values: 0 0 1 0 1 0 0}
      - {series: 'confman_member_state{job="good",instance="a",kind="joining"}', values: 1 1 0x4}
      - {series: 'confman_member_state{job="good",instance="a",kind="voting"}', values: 0 0 1x4}
      - {series: 'confman_member_state{job="good",instance="b",kind="standby"}', values: 1x6}
    alert_rule_test:
      - {eval_time: 4m, alertname: ConfmanMachineDoesNotVote}
      - eval_time: 5m
        alertname: ConfmanMachineDoesNotVote
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, instance: a}
            exp_annotations: {summary: "a should vote and does not: its log says why"}

  # The leader changes in the middle: the wait doesn't begin anew.
  - interval: 1m
    input_series:
      - {series: 'confman_failure_tolerance{job="bad",instance="a"}', values: 0x5 stale}
      - {series: 'confman_failure_tolerance{job="bad",instance="b"}', values: _x6 0x10}
      - {series: 'confman_failure_tolerance{job="good",instance="a"}', values: 0x3 1x15}
      - {series: 'confman_peer_lag_seconds{job="bad",instance="a",peer="3"}', values: 0+60x15}
      - {series: 'confman_peer_lag_seconds{job="good",instance="a",peer="2"}', values: 0 60 120 0x15}
    alert_rule_test:
      - {eval_time: 9m, alertname: ConfmanNoSpareMember}
      - eval_time: 10m
        alertname: ConfmanNoSpareMember
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: bad stops if one more voter fails}
      - {eval_time: 5m, alertname: ConfmanMemberLags}
      - eval_time: 6m
        alertname: ConfmanMemberLags
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, peer: "3"}
            exp_annotations: {summary: node 3 of bad is 6m 0s behind}

  - interval: 1m
    input_series:
      - {series: 'confman_disk_sync_duration_seconds_bucket{instance="bad",le="0.1"}', values: 0+950x20}
      - {series: 'confman_disk_sync_duration_seconds_bucket{instance="bad",le="0.25"}', values: 0+1000x20}
      - {series: 'confman_disk_sync_duration_seconds_bucket{instance="bad",le="+Inf"}', values: 0+1000x20}
      - {series: 'confman_disk_sync_duration_seconds_bucket{instance="good",le="0.1"}', values: 0+995x20}
      - {series: 'confman_disk_sync_duration_seconds_bucket{instance="good",le="0.25"}', values: 0+1000x20}
      - {series: 'confman_disk_sync_duration_seconds_bucket{instance="good",le="+Inf"}', values: 0+1000x20}
      - {series: 'confman_queue_used_ratio{job="bad",queue="state"}', values: 0.95x20}
      - {series: 'confman_queue_used_ratio{job="good",queue="state"}', values: 0.5x20}
      - {series: 'confman_queue_used_ratio{job="good",queue="writes"}', values: 1x20}
      - {series: 'confman_disk_is_low{instance="bad"}', values: 1x20}
      - {series: 'confman_disk_is_low{instance="good"}', values: 0x20}
      - {series: 'confman_damaged_files_total{instance="bad"}', values: 0x5 1x15}
      - {series: 'confman_damaged_files_total{instance="good"}', values: 0x20}
    alert_rule_test:
      - eval_time: 3m
        alertname: ConfmanDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations: {summary: the data volume of bad is nearly full}
      - {eval_time: 4m, alertname: ConfmanDiskDamaged}
      - eval_time: 10m
        alertname: ConfmanDiskDamaged
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations: {summary: "bad has found a damaged file: check its disk"}
      - {eval_time: 9m, alertname: ConfmanSlowDisk}
      - eval_time: 12m
        alertname: ConfmanSlowDisk
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad}
            exp_annotations: {summary: more than 1% of the syncs of bad take over 0.1 s}
      - {eval_time: 9m, alertname: ConfmanMapNearlyFull}
      - eval_time: 10m
        alertname: ConfmanMapNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: "bad will refuse puts soon: erase keys, or raise max_state_bytes"}

  # The test's time begins at 0: the first one ends after 14 days and 5 minutes.
  - interval: 1m
    input_series:
      - series: 'confman_certificate_expiry_timestamp_seconds{instance="bad",use="member"}'
        values: 1209900x10
      - series: 'confman_certificate_expiry_timestamp_seconds{instance="good",use="member"}'
        values: 9000000x10
    alert_rule_test:
      - {eval_time: 4m, alertname: ConfmanCertificateEnds}
      - eval_time: 6m
        alertname: ConfmanCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, use: member}
            exp_annotations: {summary: the member certificate of bad ends within 14 days}

  # The certificates last an hour. That of `good` is renewed after 40 minutes.
  - interval: 10m
    input_series:
      - {series: 'confman_certificate_issue_timestamp_seconds{instance="bad",use="member"}', values: 0x6}
      - {series: 'confman_certificate_expiry_timestamp_seconds{instance="bad",use="member"}', values: 3600x6}
      - {series: 'confman_certificate_issue_timestamp_seconds{instance="good"}', values: 0x4 2400x1}
      - {series: 'confman_certificate_expiry_timestamp_seconds{instance="good"}', values: 3600x4 6000x1}
    alert_rule_test:
      - {eval_time: 41m, alertname: ConfmanCertificateEnds}
      - eval_time: 51m
        alertname: ConfmanCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, instance: bad, use: member}
            exp_annotations: {summary: the member certificate of bad ends within 14 days}

  # These series come from `confman metrics`, which reaches no member of `worse` in the second minute.
  - interval: 1m
    input_series:
      - {series: 'confman_member_up{job="bad",instance="a"}', values: 0x6}
      - {series: 'confman_member_up{job="bad",instance="b"}', values: 1x6}
      - {series: 'confman_member_up{job="good",instance="a"}', values: 1 1 1 0 1x3}
      - {series: 'confman_member_up{job="worse",instance="a"}', values: 0 0 1x4}
      - {series: 'confman_cut_off_processes{job="bad"}', values: 2x6}
      - {series: 'confman_cut_off_processes{job="good"}', values: 1 1 0x4}
    alert_rule_test:
      - eval_time: 1m
        alertname: ConfmanUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: worse, instance: a}
            exp_annotations: {summary: "a has ended or knows no leader: its log says why"}
      - {eval_time: 4m, alertname: ConfmanMemberDown}
      - eval_time: 5m
        alertname: ConfmanMemberDown
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, instance: a}
            exp_annotations: {summary: "a does not answer: confman check says more"}
      - eval_time: 5m
        alertname: ConfmanProcessesCutOff
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: "2 processes of bad are lost: confman fleet names them"}

  - interval: 1m
    input_series:
      - {series: 'confman_refusing_processes{job="bad"}', values: 2x30}
      - {series: 'confman_refused_settings{job="bad"}', values: 0x30}
      - {series: 'confman_refusing_processes{job="old"}', values: 0x30}
      - {series: 'confman_refused_settings{job="old"}', values: 1x30}
      - {series: 'confman_refusing_processes{job="good"}', values: 1 1 0x28}
      - {series: 'confman_split_keys{job="bad"}', values: 1x30}
      - {series: 'confman_split_keys{job="good"}', values: 1 1 0x28}
      - {series: 'confman_rollouts{job="bad",kind="holding"}', values: 1x30}
      - {series: 'confman_rollouts{job="good",kind="running"}', values: 1x30}
      - {series: 'confman_rollouts_rolled_back_total{job="bad"}', values: 0 0 1x28}
      - {series: 'confman_rollouts_rolled_back_total{job="good"}', values: 3x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: ConfmanValueRefused}
      - eval_time: 5m
        alertname: ConfmanValueRefused
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: "processes of bad refuse a value: confman check names the key"}
          - exp_labels: {severity: warning, job: old}
            exp_annotations: {summary: "processes of old refuse a value: confman check names the key"}
      - {eval_time: 4m, alertname: ConfmanFleetSplit}
      - eval_time: 5m
        alertname: ConfmanFleetSplit
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: "processes of bad use different values: confman check names the key"}
      - {eval_time: 4m, alertname: ConfmanRolloutHolds}
      - eval_time: 5m
        alertname: ConfmanRolloutHolds
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: a rollout of bad waits for processes that do not answer}
      - eval_time: 3m
        alertname: ConfmanRolledBack
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: "a rollout of bad was rolled back: confman rollout says why"}
      - {eval_time: 20m, alertname: ConfmanRolledBack}

  # A partitioned cluster. In `good`, a host restarts within two minutes.
  - interval: 1m
    input_series:
      - {series: 'confman_host_up{job="bad",instance="a",peer="3"}', values: 1 0x9}
      - {series: 'confman_host_up{job="bad",instance="b",peer="3"}', values: 1x10}
      - {series: 'confman_host_up{job="good",instance="a",peer="3"}', values: 1 0 0 1x7}
      - {series: 'confman_cut_off{job="bad",instance="c"}', values: 0 1x9}
      - {series: 'confman_health_known{job="bad",instance="d"}', values: 1 0x9}
      - {series: 'confman_cut_off{job="good",instance="c"}', values: 0 1 0x8}
      - {series: 'confman_health_known{job="good",instance="c"}', values: 0 1x9}
      - {series: 'confman_host_lag_seconds{job="bad",instance="b",peer="1"}', values: 0+60x10}
      - {series: 'confman_host_lag_seconds{job="good",instance="a",peer="3"}', values: _ 60 120 stale}
    alert_rule_test:
      - {eval_time: 2m, alertname: ConfmanHostDown}
      - eval_time: 3m
        alertname: ConfmanHostDown
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, peer: "3"}
            exp_annotations: {summary: "host 3 of bad is down, hangs or is unreachable"}
      - {eval_time: 2m, alertname: ConfmanHostCutOff}
      - eval_time: 3m
        alertname: ConfmanHostCutOff
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, instance: c}
            exp_annotations: {summary: "c does not see most of its cluster: check its network and its log"}
          - exp_labels: {severity: warning, job: bad, instance: d}
            exp_annotations: {summary: "d does not see most of its cluster: check its network and its log"}
      - eval_time: 6m
        alertname: ConfmanMemberLags
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, peer: "1"}
            exp_annotations: {summary: node 1 of bad is 6m 0s behind}

  # Each host counts all partitions, so the rules must not add up the hosts.
  - interval: 1m
    input_series:
      - {series: 'confman_partitions{job="bad",instance="a",kind="no_leader"}', values: 0 1x39}
      - {series: 'confman_partitions{job="bad",instance="a",kind="no_majority"}', values: 0 2x39}
      - {series: 'confman_partitions{job="bad",instance="b",kind="no_majority"}', values: 0 3x39}
      - {series: 'confman_partitions{job="bad",instance="a",kind="under_replicated"}', values: 0 8x39}
      - {series: 'confman_partitions{job="bad",instance="b",kind="under_replicated"}', values: 0 8x39}
      - {series: 'confman_partitions{job="bad",instance="a",kind="unknown"}', values: 0 4x39}
      - {series: 'confman_moves{job="bad",instance="a",kind="stalled"}', values: 0 2x39}
      - {series: 'confman_partitions{job="good",instance="a",kind="healthy"}', values: 64x40}
      - {series: 'confman_partitions{job="good",instance="a",kind="no_leader"}', values: 0 21 0x38}
      - {series: 'confman_partitions{job="good",instance="a",kind="under_replicated"}', values: 0 64x5 0x33}
      - {series: 'confman_partitions{job="good",instance="a",kind="unknown"}', values: 0 21x20 0x18}
      - {series: 'confman_moves{job="good",instance="a",kind="moving"}', values: 9x40}
      - {series: 'confman_moves{job="good",instance="a",kind="stalled"}', values: 0 1 0x38}
    alert_rule_test:
      - {eval_time: 1m, alertname: ConfmanPartitionsUnavailable}
      - eval_time: 2m
        alertname: ConfmanPartitionsUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: bad}
            exp_annotations: {summary: 3 partitions of bad have no leader or no majority}
      - {eval_time: 10m, alertname: ConfmanPartitionsUnderReplicated}
      - eval_time: 11m
        alertname: ConfmanPartitionsUnderReplicated
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: 8 partitions of bad have too few working replicas}
      - {eval_time: 30m, alertname: ConfmanPartitionsUnknown}
      - eval_time: 31m
        alertname: ConfmanPartitionsUnknown
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: the leaders of 4 partitions of bad send no health reports}
      - {eval_time: 5m, alertname: ConfmanMoveStalled}
      - eval_time: 6m
        alertname: ConfmanMoveStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: 2 partition moves of bad make no progress}

  # In `good` only the link between two hosts is broken, and the third host sees every leader.
  - interval: 1m
    input_series:
      - {series: 'confman_partitions{job="good",instance="a",kind="no_leader"}', values: 21x10}
      - {series: 'confman_partitions{job="good",instance="b",kind="no_leader"}', values: 22x10}
      - {series: 'confman_partitions{job="good",instance="c",kind="no_leader"}', values: 0x10}
      - {series: 'confman_moves{job="good",instance="a",kind="stalled"}', values: 1x10}
      - {series: 'confman_moves{job="good",instance="c",kind="stalled"}', values: 0x10}
    alert_rule_test:
      - {eval_time: 10m, alertname: ConfmanPartitionsUnavailable}
      - {eval_time: 10m, alertname: ConfmanMoveStalled}

  # In `good` only the link between host b and the leader is broken. In `bad`, b is cut off. The directory
  # group of `worse` has no leader at all.
  - interval: 1m
    input_series:
      - {series: 'confman_is_leader{job="good",instance="a"}', values: 1x5}
      - {series: 'confman_has_leader{job="good",instance="b"}', values: 0x5}
      - {series: 'confman_cut_off{job="good",instance="b"}', values: 0x5}
      - {series: 'confman_is_leader{job="bad",instance="a"}', values: 1x5}
      - {series: 'confman_has_leader{job="bad",instance="b"}', values: 0x5}
      - {series: 'confman_cut_off{job="bad",instance="b"}', values: 1x5}
      - {series: 'confman_is_leader{job="worse",instance="b"}', values: 0x5}
      - {series: 'confman_has_leader{job="worse",instance="b"}', values: 0x5}
      - {series: 'confman_cut_off{job="worse",instance="b"}', values: 0x5}
    alert_rule_test:
      - eval_time: 5m
        alertname: ConfmanUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: bad, instance: b}
            exp_annotations: {summary: "b has ended or knows no leader: its log says why"}
          - exp_labels: {severity: critical, job: worse, instance: b}
            exp_annotations: {summary: "b has ended or knows no leader: its log says why"}

  # Host c does not hear the directory's leader, and so does not know of the move.
  - interval: 1m
    input_series:
      - {series: 'confman_moves{job="bad",instance="a",kind="stalled"}', values: 1x10}
      - {series: 'confman_moves{job="bad",instance="b",kind="stalled"}', values: 1x10}
      - {series: 'confman_moves{job="bad",instance="c",kind="stalled"}', values: 0x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: ConfmanMoveStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: bad}
            exp_annotations: {summary: 1 partition moves of bad make no progress}

  # The hosts of `good` and the members of `small` restart one after the other, without a pause. Host 3 of
  # `good` runs release 0.2.0 until its turn. In `bad`, host 2 returns but stays behind.
  - interval: 1m
    input_series:
      - {series: 'confman_failure_tolerance{job="good"}', values: 0x18}
      - {series: 'confman_health_known{job="good"}', values: 1x18}
      - {series: 'confman_partitions{job="good",kind="under_replicated"}', values: 8x18}
      - {series: 'confman_host_up{job="good",peer="1"}', values: 0 0 1x16}
      - {series: 'confman_host_up{job="good",peer="2"}', values: 1x5 0 0 1x10}
      - {series: 'confman_host_up{job="good",peer="3"}', values: 1x11 0 0 1x4}
      - {series: 'confman_host_replicas_behind{job="good",peer="1"}', values: 9x5 stale}
      - {series: 'confman_host_replicas_behind{job="good",peer="2"}', values: _x6 9x5 stale}
      - {series: 'confman_host_replicas_behind{job="good",peer="3"}', values: _x12 9x6}
      - {series: 'confman_peer_healthy{job="good",peer="3"}', values: 0x18}
      - {series: 'confman_failure_tolerance{job="small"}', values: 0x18}
      - {series: 'confman_peer_healthy{job="small",peer="2"}', values: 0x8 1x9}
      - {series: 'confman_peer_healthy{job="small",peer="3"}', values: 1x8 0x9}
      - {series: 'confman_failure_tolerance{job="bad"}', values: 0x18}
      - {series: 'confman_partitions{job="bad",kind="under_replicated"}', values: 8x18}
      - {series: 'confman_host_up{job="bad",peer="2"}', values: 0x4 1x13}
      - {series: 'confman_host_replicas_behind{job="bad",peer="2"}', values: _x5 9x13}
    alert_rule_test:
      - eval_time: 18m
        alertname: ConfmanNoSpareMember
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, peer: "2"}
            exp_annotations: {summary: bad stops if one more voter fails}
      - eval_time: 10m
        alertname: ConfmanPartitionsUnderReplicated
        exp_alerts:
          - exp_labels: {severity: warning, job: bad, peer: "2"}
            exp_annotations: {summary: 8 partitions of bad have too few working replicas}
