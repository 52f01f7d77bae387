# Prometheus alert rules for Headgate. HeadgateDown assumes that the scrape job is named "headgate".
groups:
  - name: headgate
    rules:
      - alert: HeadgateDown
        # A pod that is pending or gone is not a target. Instances under another job name also count.
        expr: up{job="headgate"} == 0 or (absent(up{job="headgate"}) unless on () headgate_build_info)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Prometheus cannot scrape Headgate
          description: Check the process and its log. If the target reports status 401, give Prometheus admin.read.token. On Kubernetes, also check that the pods exist and are scheduled.

      - alert: HeadgateShardsUnavailable
        expr: headgate_shard_unavailable == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Shard {{ $labels.shard }} is not serving its groups
          description: Look for the shard's load error in the log.

      - alert: HeadgateLeaseLost
        expr: headgate_lease_held == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: An instance cannot confirm its membership and serves no shards
          description: Check the log, and the broker that coordinates the instance group.

      - alert: HeadgatePeerUnreachable
        expr: headgate_peers{state="unreachable"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: An instance cannot connect to another live instance
          description: Run "headgate instances" to see the reason, and check the peer port and secret.

      - alert: HeadgateInstanceExcluded
        expr: max without (instance) (headgate_instance_excluded) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The instance at {{ $labels.address }} gets no shards ({{ $labels.reason }})
          description: If it is unreachable, check its ha.peer.advertised.host and the firewall. If it is unproven, check its ha.peer.secret.

      - alert: HeadgateRelayFailing
        expr: rate(headgate_relay_requests_total{outcome="unavailable"}[2m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Group requests keep finding no reachable shard owner
          description: Run "headgate instances" to find the shards that are not active.

      - alert: HeadgateShardsFlapping
        expr: rate(headgate_shard_unloads_total[5m]) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: An instance keeps unloading shards
          description: Look for restarting instances, lost leases and failed writes in the logs.

      - alert: HeadgateUpstreamUnreachable
        expr: headgate_upstream_reachable == 0 unless headgate_upstream_login_failing == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No upstream broker responds
          description: Check the cluster and the network path to it.

      - alert: HeadgateLoginFailing
        expr: headgate_upstream_login_failing == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cluster rejects Headgate's own login
          description: Put the current credential in the file that the log names. No restart is needed.

      - alert: HeadgateLoginRotationUnfinished
        expr: |
          increase(headgate_upstream_login_failures_total[10m]) > 0
          unless headgate_upstream_login_failing == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Only Headgate's previous credential is accepted
          description: Finish the rotation, or correct the file. Until then, a restart would fail.

      - alert: HeadgateBrokerUnusable
        expr: headgate_upstream_broker_problem{reason!="unreachable"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Broker {{ $labels.node_id }} cannot be used through the gateway ({{ $labels.reason }})
          description: For no_port, free the port or list the broker in gateway.addresses. For unsupported, upgrade the broker.

      - alert: HeadgateUpstreamBrokerSuspect
        expr: |
          headgate_upstream_broker_problem{reason="unreachable"} == 1
          and ignoring (node_id, reason) headgate_upstream_reachable == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Broker {{ $labels.node_id }} is slow or unreachable
          description: Check the broker, its advertised address and its certificate.

      - alert: HeadgatePlaceholderNotJoined
        expr: sum without (state) (headgate_placeholders{state!="joined"}) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The gateway cannot hold an upstream group
          description: Find the group in the log. Check for missing ACLs, other consumers or a gateway with another store.

      - alert: HeadgateApplicationNotProcessing
        expr: |
          max by (job, group) (
            headgate_group_findings{kind=~"emptyGroup|stalledTask|neverCommitted|repeatedRejoin"}
            # An error, such as a missing topic, can leave the stalled tasks without an owner.
            or (headgate_group_findings{severity="error"} and on (job, group) headgate_group_stalled_tasks > 0)
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Group {{ $labels.group }} is not processing
          description: Run "headgate groups lag" to see the task or member, and what to check.

      - alert: HeadgateTopicLost
        # The group does not run again until an operator acts, whether or not it has members.
        expr: max by (job, group) (headgate_group_findings{kind="lostTopic"})
        labels:
          severity: critical
        annotations:
          summary: Group {{ $labels.group }} has lost a topic, and is stopped
          description: Keep the state directories. Run "headgate groups describe" to see the topic, and the command that resets the group or accepts the loss.

      - alert: HeadgateJoinRefused
        # The finding lasts for six minutes, or until the client joins, so "for" must be shorter than that.
        expr: max by (job, group) (headgate_group_findings{kind="joinRefused"})
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: An instance cannot join group {{ $labels.group }}
          description: Run "headgate groups describe" to see the reason and the way out. The log keeps them as "Join refused".

      - alert: HeadgateApplicationBlocked
        expr: max by (job, group) (headgate_group_findings{kind="blockedTask"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: An open transaction or a stuck restoration blocks group {{ $labels.group }}
          description: Run "headgate groups lag" to see the task and the cause. For a transaction, run "kafka-transactions.sh --bootstrap-server BROKER find-hanging --topic TOPIC --max-transaction-timeout 1" as a user who may describe all transactional ids.

      - alert: HeadgateApplicationRestoring
        # A task counts once its records have waited for 75 s. A stuck restoration counts as blocked instead.
        # A task that keeps moving counts as stalled for a minute after each move. That is too short for
        # HeadgateApplicationNotProcessing, so it must not reset this alert.
        expr: |
          max by (job, group) (headgate_group_restoring_tasks) > 0
          or (
            max by (job, group) (max_over_time(headgate_group_restoring_tasks[150s])) > 0
            and on (job, group) headgate_group_findings{kind="stalledTask"}
            unless on (job, group) ALERTS{alertname="HeadgateApplicationNotProcessing",alertstate="firing"}
          )
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Records of group {{ $labels.group }} wait for a restoration
          description: Run "headgate groups lag" to see the tasks and what remains, and "headgate groups why" to see why they moved. Let the restoration finish, because a restart can make it begin again.

      - alert: HeadgateRebalanceStorm
        expr: max by (job, group) (headgate_group_findings{kind="rebalanceStorm"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The classic group {{ $labels.group }} keeps rebalancing
          description: Run "headgate groups why" to see the member that causes it.

      - alert: HeadgateApplicationFallingBehind
        expr: max by (job, group, kind) (headgate_group_findings{kind="fallingBehind"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Group {{ $labels.group }} cannot keep up with its input
          description: Run "headgate groups lag" to find the tasks, and what to add.

      - alert: HeadgateApplicationFallingBehind
        # With batches or waves, the lag falls for much of the time, so this compares its low points in two
        # consecutive windows. The group must have been ten minutes behind in the first, and still be behind.
        # A single batch raises the low point for one window, so "for" must be longer than that.
        # More instances would not help a group that waits for a restoration.
        expr: |
          min by (job, group) (min_over_time(headgate_group_lag_records[20m]))
            > min by (job, group) (min_over_time(headgate_group_lag_records[20m] offset 20m))
          and max by (job, group) (max_over_time(headgate_group_lag_seconds[20m] offset 20m)) > 600
          and max by (job, group) (last_over_time(headgate_group_lag_seconds[5m])) > 75
          unless max by (job, group) (max_over_time(headgate_group_members[5m])) == 0
          unless on (job, group) ALERTS{alertname="HeadgateApplicationRestoring",alertstate="firing"}
        for: 25m
        labels:
          severity: warning
          kind: fallingBehind
          window: 20m
        annotations:
          summary: The backlog of group {{ $labels.group }} keeps growing
          description: Run "headgate groups lag" to find the tasks. If their threads run other tasks too, add instances or threads. Otherwise make the processing faster.

      - alert: HeadgateApplicationFallingBehind
        # The same rule for batches that are up to an hour apart.
        expr: |
          min by (job, group) (min_over_time(headgate_group_lag_records[2h]))
            > min by (job, group) (min_over_time(headgate_group_lag_records[2h] offset 2h))
          and max by (job, group) (max_over_time(headgate_group_lag_seconds[2h] offset 2h)) > 600
          and max by (job, group) (last_over_time(headgate_group_lag_seconds[5m])) > 75
          unless max by (job, group) (max_over_time(headgate_group_members[5m])) == 0
          unless on (job, group) ALERTS{alertname="HeadgateApplicationRestoring",alertstate="firing"}
        for: 150m
        labels:
          severity: warning
          kind: fallingBehind
          window: 2h
        annotations:
          summary: The backlog of group {{ $labels.group }} keeps growing
          description: Run "headgate groups lag" to find the tasks. If their threads run other tasks too, add instances or threads. Otherwise make the processing faster.

      - alert: HeadgateApplicationAtRisk
        # These findings report what has already happened, and a restart of Headgate can end them.
        expr: max by (job, group, kind) (headgate_group_findings{kind=~"deletedRecords|invalidOffset"})
        labels:
          severity: warning
          window: 0m
        annotations:
          summary: Group {{ $labels.group }} is at risk ({{ $labels.kind }})
          description: Run "headgate groups describe" to see the topic or tasks, and what to change.

      - alert: HeadgateApplicationAtRisk
        expr: max by (job, group, kind) (headgate_group_findings{kind=~"missingOutputTopic|unsafeChangelog|missingRight|expiringOffsets|standbyNotReady|tooFewProcesses|sharedProcessId|blockedMove|failingInstance|unmovableStore"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Group {{ $labels.group }} is at risk ({{ $labels.kind }})
          description: Run "headgate groups describe" to see the topic or tasks, and what to change.

      - alert: HeadgateLagUnknown
        expr: max by (job, group, kind) (headgate_group_findings{kind="lagUnknown"}) unless on (job, group) headgate_group_members == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The lag of group {{ $labels.group }} is unknown
          description: Run "headgate groups lag" to see the missing right, topic or broker.

      - alert: HeadgateGroupNotReady
        expr: headgate_group_state_max_seconds{state="NotReady"} > 300
        labels:
          severity: warning
        annotations:
          summary: A group has been NotReady for over 5 minutes
          description: Open the group in the console to see which topics are missing or misconfigured.

      - alert: HeadgateRebalanceStuck
        expr: headgate_group_rebalancing_max_seconds > 600
        labels:
          severity: warning
        annotations:
          summary: A group has been rebalancing for over 10 minutes
          description: Open the group in the console to see what it is waiting for.

      - alert: HeadgateMembersTimingOut
        expr: |
          sum without (reason) (
            increase(headgate_member_removals_total{reason=~"sessionTimeout|rebalanceTimeout|disconnected|silent"}[10m])
          ) > 0
        # An instance that closes without leaving times out too, so this must outlast a deployment.
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Members keep timing out
          description: Run "headgate groups why --steps" to find them, then look for crashes and long pauses.

      - alert: HeadgateWarmupsStalled
        expr: |
          sum without (status) (headgate_warmup_tasks) > 0
          unless increase(headgate_completed_task_moves_total[10m]) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Tasks are waiting for warm-ups and none has moved
          description: Check in the console that the lag of the warm-ups is falling.

      - alert: HeadgateAssignorFailing
        expr: increase(headgate_assignor_run_duration_seconds_count{outcome="failed"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: An assignor run failed
          description: Read the error in the log and replay the saved problem file.

      - alert: HeadgateAssignorFallback
        expr: |
          increase(headgate_assignor_fallbacks_total[10m]) > 0
          # The first fallback creates the series, which increase() does not see.
          or (headgate_assignor_fallbacks_total unless headgate_assignor_fallbacks_total offset 10m)
        labels:
          severity: warning
        annotations:
          summary: A built-in assignor replaced a custom assignor
          description: Read the custom assignor's error in the log.

      - alert: HeadgateMemoryBudgetLow
        expr: headgate_group_state_bytes > 0.8 * headgate_group_state_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Group state uses over 80% of its memory budget
          description: Raise the heap limit with --max-old-space-size, or delete the groups of retired applications, which discards their offsets.

      - alert: HeadgateMemoryBudgetExceeded
        expr: increase(headgate_group_state_refusals_total[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: The memory budget refused a request
          description: Find the largest groups in the log, and raise the heap limit. Delete a group only if its application is retired, because that discards its offsets.

      - alert: HeadgateNoMemoryForFailover
        expr: |
          sum by (job) (headgate_group_state_bytes)
            > sum by (job) (headgate_group_state_limit_bytes) - max by (job) (headgate_group_state_limit_bytes)
          and max by (job) (headgate_instances) > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The loss of one instance would exceed the memory budget of the others
          description: Add an instance, or raise the heap limit.

      - alert: HeadgateSlowCommits
        expr: histogram_quantile(0.99, rate(headgate_commit_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The 99th percentile of write latency is above 500 ms
          description: Check the CPU usage, and the disk of data.dir or the brokers of the Kafka store.

      - alert: HeadgateShardDamaged
        expr: headgate_store_shard_damaged == 1
        labels:
          severity: critical
        annotations:
          summary: Shard {{ $labels.shard }} has lost records
          description: Restore a backup, or run headgate store repair, which lists the damaged shards. With --accept-data-loss it deletes their groups, and keeps the committed offsets.

      - alert: HeadgateStoreTopicProblem
        expr: max without (instance) (headgate_store_topic_problem{problem!="replication"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The topic {{ $labels.topic }} has a problem ({{ $labels.problem }})
          description: Find the config and its required value in the log.

      - alert: HeadgateStoreTopicProblem
        expr: max without (instance) (headgate_store_topic_problem{problem="replication"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The topic {{ $labels.topic }} has a problem ({{ $labels.problem }})
          description: Give it three replicas and min.insync.replicas=2. Silence this alert if the cluster keeps all records in object storage.

      - alert: HeadgateDiskSpaceLow
        expr: headgate_store_available_bytes < clamp_min(headgate_store_size_bytes, 256 * 1024 * 1024)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Free disk space is below 256 MiB or the size of the store
          description: Enlarge the volume or lower journal.max.bytes.

      - alert: HeadgateConnectionsRejected
        expr: increase(headgate_connections_rejected_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Client connections were rejected
          description: Look for a client that leaks connections, or raise connections.max.

      - alert: HeadgateAuthenticationFailures
        expr: rate(headgate_authentication_failures_total[5m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Clients keep failing to authenticate
          description: Find the client and the cause under "Authentication failed" in the log.

      - alert: HeadgateAuthorizationDenials
        expr: rate(headgate_authorization_denials_total[5m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Requests keep being denied
          description: Find the principal and the missing right under "Authorization denied" in the log.

      - alert: HeadgateSecurityDiffers
        expr: headgate_peers_with_other_security > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Instances identify their clients to the cluster in different ways
          description: Finish the rolling restart, so that all instances have the same security settings.

      - alert: HeadgateCertificateExpiring
        expr: headgate_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.port }} certificate expires within 7 days
          description: Replace its files. No restart is needed.

      - alert: HeadgateSecurityFileStale
        expr: headgate_security_file_stale == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A security file cannot be reloaded ({{ $labels.file }})
          description: Fix the file that the log names. Until then, a restart would fail.
