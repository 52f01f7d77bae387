# Run with: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a failed scrape is tolerated, an outage is not
    interval: 1m
    input_series:
      - series: up{job="headgate"}
        values: 1 0 1 0x5
    promql_expr_test:
      - expr: &all count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: *all
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HeadgateDown"}', value: 1 }]

  - name: every pod has gone
    interval: 1m
    input_series:
      - series: up{job="headgate"}
        values: 1 1 stale
    promql_expr_test:
      - expr: *all
        eval_time: 3m
        exp_samples: []
      - expr: *all
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="HeadgateDown"}', value: 1 }]

  - name: an instance under another job name is not down
    interval: 1m
    input_series:
      - series: headgate_build_info{job="pods"}
        values: 1x5
    promql_expr_test:
      - expr: *all
        eval_time: 5m
        exp_samples: []

  - name: a handover is tolerated, a shard that does not load is named
    interval: 1m
    input_series:
      - series: headgate_shard_unavailable{shard="3"}
        values: 1 stale
      - series: headgate_shard_unavailable{shard="7"}
        values: _ 1x6
    promql_expr_test:
      # The remaining tests have no scrape target.
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing", alertname!="HeadgateDown"})
        eval_time: 5m
        exp_samples: []
    alert_rule_test:
      - alertname: HeadgateShardsUnavailable
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, shard: '7' }
            exp_annotations:
              summary: Shard 7 is not serving its groups
              description: Look for the shard's load error in the log.

  - name: an instance loses its lease
    interval: 1m
    input_series:
      - series: headgate_lease_held
        values: 1 0 1 0x3
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="HeadgateLeaseLost"}', value: 1 }]

  - name: a peer stays unreachable
    interval: 1m
    input_series:
      - series: headgate_peers{state="unreachable"}
        values: 0 1 0 1x3
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="HeadgatePeerUnreachable"}', value: 1 }]

  - name: one failover is tolerated, a lasting lack of owners is not
    interval: 1m
    input_series:
      - series: headgate_relay_requests_total{outcome="unavailable"}
        values: 0 50x9 60+10x10
    promql_expr_test:
      - expr: *firing
        eval_time: 7m
        exp_samples: []
      - expr: *firing
        eval_time: 17m
        exp_samples: [{ labels: '{alertname="HeadgateRelayFailing"}', value: 1 }]

  - name: one handover is tolerated, continual unloading is not
    interval: 1m
    input_series:
      - series: headgate_shard_unloads_total
        values: 0 8x19 9+1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 45m
        exp_samples: []
      - expr: *firing
        eval_time: 55m
        exp_samples: [{ labels: '{alertname="HeadgateShardsFlapping"}', value: 1 }]

  - name: the cluster stops responding
    interval: 1m
    input_series:
      - series: headgate_upstream_reachable
        values: 1 1 0x3
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="HeadgateUpstreamUnreachable"}', value: 1 }]

  - name: one broker stops responding
    interval: 1m
    input_series:
      - series: headgate_upstream_reachable
        values: 1x15
      - series: headgate_upstream_broker_problem{node_id="2",reason="unreachable"}
        values: _ 1x15
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="HeadgateUpstreamBrokerSuspect"}', value: 1 }]

  - name: a placeholder is fenced
    interval: 1m
    input_series:
      - series: headgate_placeholders{state="joined"}
        values: 3x9
      - series: headgate_placeholders{state="fenced"}
        values: 0 1x9
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="HeadgatePlaceholderNotJoined"}', value: 1 }]

  - name: a group stays NotReady
    interval: 1m
    input_series:
      - series: headgate_group_state_max_seconds{state="NotReady"}
        values: 0+60x9
      - series: headgate_group_state_max_seconds{state="Stable"}
        values: 9000+60x9
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="HeadgateGroupNotReady"}', value: 1 }]

  - name: consecutive rebalances are tolerated, one long rebalance is not
    interval: 1m
    input_series:
      - series: headgate_group_rebalancing_max_seconds
        values: 60x19 0+60x15
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples: []
      - expr: *firing
        eval_time: 31m
        exp_samples: [{ labels: '{alertname="HeadgateRebalanceStuck"}', value: 1 }]

  - name: one crash is tolerated, repeated timeouts are not
    interval: 1m
    input_series:
      - series: headgate_member_removals_total{reason="sessionTimeout"}
        values: 0 8x28 9+1x65
      - series: headgate_member_removals_total{reason="left"}
        values: 0+5x95
    promql_expr_test:
      - expr: *firing
        eval_time: 16m
        exp_samples: []
      - expr: *firing
        eval_time: 90m
        exp_samples: [{ labels: '{alertname="HeadgateMembersTimingOut"}', value: 1 }]

  - name: repeated crashes count even if standbys take over early
    interval: 1m
    input_series:
      - series: headgate_member_removals_total{reason="disconnected"}
        values: 0+1x70
    promql_expr_test:
      - expr: *firing
        eval_time: 65m
        exp_samples: [{ labels: '{alertname="HeadgateMembersTimingOut"}', value: 1 }]

  - name: long warm-ups are tolerated while tasks keep moving
    interval: 1m
    input_series:
      - series: headgate_warmup_tasks{status="warmup"}
        values: 2x160
      - series: headgate_completed_task_moves_total
        values: 0+1x80 80x80
    promql_expr_test:
      - expr: *firing
        eval_time: 140m
        exp_samples: []
      - expr: *firing
        eval_time: 155m
        exp_samples: [{ labels: '{alertname="HeadgateWarmupsStalled"}', value: 1 }]

  - name: an assignor run fails
    interval: 1m
    input_series:
      - series: headgate_assignor_run_duration_seconds_count{outcome="failed"}
        values: 0 0 0 1
      - series: headgate_assignor_run_duration_seconds_count{outcome="assigned"}
        values: 0+1x3
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="HeadgateAssignorFailing"}', value: 1 }]

  - name: the first fallback alerts, and the alert ends
    interval: 1m
    input_series:
      - series: headgate_assignor_fallbacks_total{assignor="mine",reason="timeout"}
        values: _ _ 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="HeadgateAssignorFallback"}', value: 1 }]
      - expr: *firing
        eval_time: 15m
        exp_samples: []

  - name: writes become slow
    interval: 1m
    input_series:
      - series: headgate_commit_duration_seconds_bucket{le="0.5"}
        values: 0+100x20 2000x20
      - series: headgate_commit_duration_seconds_bucket{le="1"}
        values: 0+100x41
      - series: headgate_commit_duration_seconds_bucket{le="+Inf"}
        values: 0+100x41
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples: []
      - expr: *firing
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="HeadgateSlowCommits"}', value: 1 }]

  - name: the disk fills up
    interval: 1m
    input_series:
      - series: headgate_store_available_bytes
        values: 9e9x9 1e8x9
      - series: headgate_store_size_bytes
        values: 1e6x20
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="HeadgateDiskSpaceLow"}', value: 1 }]

  - name: a restart is not taken for a rejected connection
    interval: 1m
    input_series:
      - series: headgate_connections_rejected_total
        values: 4 4 0 0 1
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="HeadgateConnectionsRejected"}', value: 1 }]

  - name: clients keep failing to authenticate
    interval: 1m
    input_series:
      - series: headgate_authentication_failures_total
        values: 0+1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: []
      - expr: *firing
        eval_time: 16m
        exp_samples: [{ labels: '{alertname="HeadgateAuthenticationFailures"}', value: 1 }]

  - name: requests keep being denied
    interval: 1m
    input_series:
      - series: headgate_authorization_denials_total
        values: 0+1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: []
      - expr: *firing
        eval_time: 16m
        exp_samples: [{ labels: '{alertname="HeadgateAuthorizationDenials"}', value: 1 }]

  - name: a TLS certificate expires within 7 days
    interval: 1m
    input_series:
      - series: headgate_certificate_expiry_timestamp_seconds
        values: 605100x10
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="HeadgateCertificateExpiring"}', value: 1 }]

  - name: a certificate, users or ACL file cannot be reloaded
    interval: 1m
    input_series:
      - series: headgate_security_file_stale
        values: 0 1x10
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="HeadgateSecurityFileStale"}', value: 1 }]

  - name: group state approaches its budget
    interval: 1m
    input_series:
      - series: headgate_group_state_bytes
        values: 80x2 81x6
      - series: headgate_group_state_limit_bytes
        values: 100x9
    promql_expr_test:
      - expr: *firing
        eval_time: 7m
        exp_samples: []
      - expr: *firing
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="HeadgateMemoryBudgetLow"}', value: 1 }]

  - name: the memory budget refuses a join
    interval: 1m
    input_series:
      - series: headgate_group_state_refusals_total
        values: 0 0 0 1 1
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="HeadgateMemoryBudgetExceeded"}', value: 1 }]

  - name: two instances each use over half of their budget
    interval: 1m
    input_series:
      - series: headgate_group_state_bytes{instance="a"}
        values: 50x2 60x20
      - series: headgate_group_state_bytes{instance="b"}
        values: 50x23
      - series: headgate_group_state_limit_bytes{instance="a"}
        values: 100x23
      - series: headgate_group_state_limit_bytes{instance="b"}
        values: 100x23
      - series: headgate_instances{instance="a"}
        values: 2x23
    promql_expr_test:
      - expr: *firing
        eval_time: 17m
        exp_samples: []
      - expr: *firing
        eval_time: 18m
        exp_samples: [{ labels: '{alertname="HeadgateNoMemoryForFailover"}', value: 1 }]

  - name: a new broker has no port
    interval: 1m
    input_series:
      - series: headgate_upstream_broker_problem{node_id="1000",reason="no_port"}
        values: _ _ 1x3
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="HeadgateBrokerUnusable"}', value: 1 }]

  - name: a rolling restart to SASL is left unfinished
    interval: 1m
    input_series:
      - series: headgate_peers_with_other_security
        values: 0 1x35
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples: []
      - expr: *firing
        eval_time: 31m
        exp_samples: [{ labels: '{alertname="HeadgateSecurityDiffers"}', value: 1 }]

  - name: two instances report that a third is unreachable
    interval: 1m
    input_series:
      - series: headgate_instance_excluded{instance="a",address="c:9091",reason="unreachable"}
        values: _ _ 1x3
      - series: headgate_instance_excluded{instance="b",address="c:9091",reason="unreachable"}
        values: _ _ 1x3
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="HeadgateInstanceExcluded"}', value: 1 }]

  - name: a rejected login is not reported as an unreachable cluster
    interval: 1m
    input_series:
      - series: headgate_upstream_login_failing
        values: 0 0 1x5
      - series: headgate_upstream_reachable
        values: 1 1 0x5
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="HeadgateLoginFailing"}', value: 1 }]

  - name: the new password is never set on the cluster
    interval: 1m
    input_series:
      - series: headgate_upstream_login_failures_total
        values: 0+1x20
      - series: headgate_upstream_login_failing
        values: 0x20
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: []
      - expr: *firing
        eval_time: 16m
        exp_samples: [{ labels: '{alertname="HeadgateLoginRotationUnfinished"}', value: 1 }]

  - name: a shard has lost records
    interval: 1m
    input_series:
      - series: headgate_store_shard_damaged{shard="4"}
        values: _ _ 1 1
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="HeadgateShardDamaged"}', value: 1 }]

  - name: the state topic loses its cleanup policy
    interval: 1m
    input_series:
      - series: headgate_store_topic_problem{instance="a",topic="headgate-state",problem="cleanup.policy"}
        values: 0 0 1x3
      - series: headgate_store_topic_problem{instance="b",topic="headgate-state",problem="cleanup.policy"}
        values: 0 0 1x3
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="HeadgateStoreTopicProblem"}', value: 1 }]

  - name: too few replicas are a warning, and other problems of a topic are critical
    interval: 1m
    input_series:
      - series: headgate_store_topic_problem{topic="headgate-state",problem="replication"}
        values: 1x3
      - series: headgate_store_topic_problem{topic="headgate-journal",problem="deleted"}
        values: 1x3
    promql_expr_test:
      - expr: count by (problem, severity) (ALERTS{alertname="HeadgateStoreTopicProblem",alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - { labels: '{problem="replication",severity="warning"}', value: 1 }
          - { labels: '{problem="deleted",severity="critical"}', value: 1 }

  - name: a brief stalledTask finding is tolerated, a lasting one names its group
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="brief",kind="stalledTask",severity="warning"}
        values: 1x1 stale
      - series: headgate_group_findings{group="orders",kind="stalledTask",severity="warning"}
        values: 1x2 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="HeadgateApplicationNotProcessing"}', value: 1 }]
      - expr: *firing
        eval_time: 3m
        exp_samples: []
    alert_rule_test:
      - alertname: HeadgateApplicationNotProcessing
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, group: orders }
            exp_annotations:
              summary: Group orders is not processing
              description: Run "headgate groups lag" to see the task or member, and what to check.

  - name: an outage is one alert, although its findings change and its group moves
    interval: 1m
    input_series:
      - series: headgate_group_findings{instance="a",group="orders",kind="stalledTask",severity="warning"}
        values: 1 stale _ 1
      - series: headgate_group_findings{instance="b",group="orders",kind="emptyGroup",severity="warning"}
        values: _ 1 1 1
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="HeadgateApplicationNotProcessing"}', value: 1 }]

  - name: a stopped application is reported for as long as its records wait
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="orders",kind="emptyGroup",severity="warning"}
        values: 1x120 stale
      - series: headgate_group_members{group="orders"}
        values: 0x121
    promql_expr_test:
      - expr: *firing
        eval_time: 120m
        exp_samples: [{ labels: '{alertname="HeadgateApplicationNotProcessing"}', value: 1 }]
      - expr: *firing
        eval_time: 121m
        exp_samples: []

  - name: an application that restarts without one of its topics is not processing, unless no records wait
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="orders",kind="missingTopics",severity="error"}
        values: 1 stale 1
      - series: headgate_group_findings{group="orders",kind="emptyGroup",severity="warning"}
        values: _ 1 stale
      - series: headgate_group_stalled_tasks{group="orders"}
        values: 2x2
      - series: headgate_group_findings{group="idle",kind="missingTopics",severity="error"}
        values: 1x2
      - series: headgate_group_stalled_tasks{group="idle"}
        values: 0x2
      - series: headgate_group_findings{group="retired",kind="missingTopics",severity="error"}
        values: 1x2
    alert_rule_test:
      - alertname: HeadgateApplicationNotProcessing
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, group: orders }
            exp_annotations:
              summary: Group orders is not processing
              description: Run "headgate groups lag" to see the task or member, and what to check.

  - name: an application that never commits is not processing
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="orders",kind="neverCommitted",severity="warning"}
        values: 1x2
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="HeadgateApplicationNotProcessing"}', value: 1 }]

  - name: a lasting transaction names the group that it blocks
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="brief",kind="blockedTask",severity="warning"}
        values: 1 stale
      - series: headgate_group_findings{group="orders",kind="blockedTask",severity="warning"}
        values: 1x2
    alert_rule_test:
      - alertname: HeadgateApplicationBlocked
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, group: orders }
            exp_annotations:
              summary: An open transaction or a stuck restoration blocks group orders
              description: Run "headgate groups lag" to see the task and the cause. For a transaction, run "kafka-transactions.sh --bootstrap-server BROKER find-hanging --topic TOPIC --max-transaction-timeout 1" as a user who may describe all transactional ids.

  - name: records must wait for a restoration for three minutes, on whichever instance
    interval: 1m
    input_series:
      - series: headgate_group_restoring_tasks{group="brief"}
        values: 1 1 1 0
      - series: headgate_group_restoring_tasks{group="orders",instance="a"}
        values: 4 3 stale
      - series: headgate_group_restoring_tasks{group="orders",instance="b"}
        values: _ _ 2 1
    alert_rule_test:
      - alertname: HeadgateApplicationRestoring
        eval_time: 2m
        exp_alerts: []
      - alertname: HeadgateApplicationRestoring
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: critical, group: orders }
            exp_annotations:
              summary: Records of group orders wait for a restoration
              description: Run "headgate groups lag" to see the tasks and what remains, and "headgate groups why" to see why they moved. Let the restoration finish, because a restart can make it begin again.

  - name: a rebalance storm must last for five minutes
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="orders",kind="rebalanceStorm",severity="warning"}
        values: 1x5
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HeadgateRebalanceStorm"}', value: 1 }]

  - name: an unknown lag is reported for a classic group whose members are unknown too
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="orders",kind="lagUnknown",severity="info"}
        values: 1x15
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="HeadgateLagUnknown"}', value: 1 }]

  - name: a brief fallingBehind finding is tolerated, a lasting one names its group
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="brief",kind="fallingBehind",severity="warning"}
        values: 1x9 stale
      - series: headgate_group_findings{group="orders",kind="fallingBehind",severity="warning"}
        values: 1x10 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HeadgateApplicationFallingBehind"}', value: 1 }]
      - expr: *firing
        eval_time: 11m
        exp_samples: []
    alert_rule_test:
      - alertname: HeadgateApplicationFallingBehind
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, group: orders, kind: fallingBehind }
            exp_annotations:
              summary: Group orders cannot keep up with its input
              description: Run "headgate groups lag" to find the tasks, and what to add.

  - name: a brief unsafeChangelog finding is tolerated, a lasting one names its group
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="brief",kind="unsafeChangelog",severity="warning"}
        values: 1x9 stale
      - series: headgate_group_findings{group="orders",kind="unsafeChangelog",severity="warning"}
        values: 1x10 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HeadgateApplicationAtRisk"}', value: 1 }]
      - expr: *firing
        eval_time: 11m
        exp_samples: []
    alert_rule_test:
      - alertname: HeadgateApplicationAtRisk
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, group: orders, kind: unsafeChangelog }
            exp_annotations:
              summary: Group orders is at risk (unsafeChangelog)
              description: Run "headgate groups describe" to see the topic or tasks, and what to change.

  - name: a lost topic is critical at once, also in an empty group without waiting records
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="running",kind="lostTopic",severity="error"}
        values: 1x30 stale
      - series: headgate_group_members{group="running"}
        values: 2x40
      - series: headgate_group_findings{group="empty",kind="lostTopic",severity="error"}
        values: 1x30 stale
      - series: headgate_group_members{group="empty"}
        values: 0x40
    promql_expr_test:
      - expr: *firing
        eval_time: 31m
        exp_samples: []
    alert_rule_test:
      - alertname: HeadgateTopicLost
        eval_time: 0m
        exp_alerts:
          - exp_labels: { severity: critical, group: running }
            exp_annotations:
              summary: Group running has lost a topic, and is stopped
              description: &lost Keep the state directories. Run "headgate groups describe" to see the topic, and the command that resets the group or accepts the loss.
          - exp_labels: { severity: critical, group: empty }
            exp_annotations:
              summary: Group empty has lost a topic, and is stopped
              description: *lost

  - name: a single refused join warns, also in an empty group, unless the client soon joins
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="brief",kind="joinRefused",severity="warning"}
        values: 1 1 stale
      - series: headgate_group_findings{group="running",kind="joinRefused",severity="warning"}
        values: 1x5 stale
      - series: headgate_group_members{group="running"}
        values: 2x10
      - series: headgate_group_findings{group="empty",kind="joinRefused",severity="warning"}
        values: 1x5 stale
      - series: headgate_group_members{group="empty"}
        values: 0x10
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples: []
    alert_rule_test:
      - alertname: HeadgateJoinRefused
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: warning, group: running }
            exp_annotations:
              summary: An instance cannot join group running
              description: &refused Run "headgate groups describe" to see the reason and the way out. The log keeps them as "Join refused".
          - exp_labels: { severity: warning, group: empty }
            exp_annotations:
              summary: An instance cannot join group empty
              description: *refused

  - name: a move that an open transaction keeps blocking names its group
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="brief",kind="blockedMove",severity="warning"}
        values: 1x9 stale
      - series: headgate_group_findings{group="orders",kind="blockedMove",severity="warning"}
        values: 1x10 stale
    alert_rule_test:
      - alertname: HeadgateApplicationAtRisk
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, group: orders, kind: blockedMove }
            exp_annotations:
              summary: Group orders is at risk (blockedMove)
              description: Run "headgate groups describe" to see the topic or tasks, and what to change.

  - name: a custom store that turns off standbys names its group
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="orders",kind="unmovableStore",severity="warning"}
        values: 1x10
    alert_rule_test:
      - alertname: HeadgateApplicationAtRisk
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, group: orders, kind: unmovableStore }
            exp_annotations:
              summary: Group orders is at risk (unmovableStore)
              description: Run "headgate groups describe" to see the topic or tasks, and what to change.

  - name: deleted input, expiring offsets, a failing instance and a missing right warn, and are not critical
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="orders",kind="deletedRecords",severity="warning"}
        values: 1x60 stale
      - series: headgate_group_findings{group="orders",kind="expiringOffsets",severity="warning"}
        values: 1x60 stale
      - series: headgate_group_findings{group="orders",kind="missingRight",severity="warning"}
        values: 1x60 stale
      - series: headgate_group_findings{group="orders",kind="failingInstance",severity="warning"}
        values: 1x60 stale
    promql_expr_test:
      - expr: ALERTS{severity="critical",group="orders"}
        eval_time: 30m
        exp_samples: []
      - expr: *firing
        eval_time: 61m
        exp_samples: []
    alert_rule_test:
      - alertname: HeadgateApplicationAtRisk
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, group: orders, kind: deletedRecords, window: 0m }
            exp_annotations:
              summary: Group orders is at risk (deletedRecords)
              description: Run "headgate groups describe" to see the topic or tasks, and what to change.
          - exp_labels: { severity: warning, group: orders, kind: expiringOffsets }
            exp_annotations:
              summary: Group orders is at risk (expiringOffsets)
              description: Run "headgate groups describe" to see the topic or tasks, and what to change.
          - exp_labels: { severity: warning, group: orders, kind: missingRight }
            exp_annotations:
              summary: Group orders is at risk (missingRight)
              description: Run "headgate groups describe" to see the topic or tasks, and what to change.
          - exp_labels: { severity: warning, group: orders, kind: failingInstance }
            exp_annotations:
              summary: Group orders is at risk (failingInstance)
              description: Run "headgate groups describe" to see the topic or tasks, and what to change.

  - name: a lasting lagUnknown finding names its group, unless the group has no members
    interval: 1m
    input_series:
      - series: headgate_group_findings{group="brief",kind="lagUnknown",severity="info"}
        values: 1x14 stale
      - series: headgate_group_findings{group="orders",kind="lagUnknown",severity="info"}
        values: 1x15 stale
      - series: headgate_group_findings{group="retired",kind="lagUnknown",severity="info"}
        values: 1x16
      - series: headgate_group_members{group="brief"}
        values: 1x16
      - series: headgate_group_members{group="orders"}
        values: 1x16
      - series: headgate_group_members{group="retired"}
        values: 0x16
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="HeadgateLagUnknown"}', value: 1 }]
      - expr: *firing
        eval_time: 16m
        exp_samples: []
    alert_rule_test:
      - alertname: HeadgateLagUnknown
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, group: orders, kind: lagUnknown }
            exp_annotations:
              summary: The lag of group orders is unknown
              description: Run "headgate groups lag" to see the missing right, topic or broker.
