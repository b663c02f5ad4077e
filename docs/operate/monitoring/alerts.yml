# Alerts for Prometheus; docs/operate/monitoring.md says how to use them. The job that scrapes the nodes and the
# standalone proxies is called redraft here.
groups:
  - name: redraft
    rules:
      - alert: RedraftNoLeader
        expr: max by (job) (redraft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No node knows a leader, so clients are not served
          description: Start the nodes that are down. A quorum of nodes must be able to reach each other.
      - alert: RedraftShardNoLeader
        expr: min by (job, shard) (redraft_shard_report_age_seconds) > 30
        labels: {severity: critical}
        annotations:
          summary: Shard {{ $labels.shard }} has no leader, so its slots are not served
          description: Start its nodes that are down. redraft-admin status says which.
      - alert: RedraftShardCutOff
        expr: >-
          max by (job, shard) (redraft_shard_report_age_seconds and on (job, instance) redraft_is_leader == 1) > 30
          and min by (job, shard) (redraft_shard_report_age_seconds) < 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The leader of shard {{ $labels.shard }} cannot reach all other leaders
          description: Commands across those shards fail. redraft-admin status names the shards.
      - alert: RedraftIdentityMismatch
        expr: redraft_identity_mismatches > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} finds a node of another cluster or shard at a member's address"
          description: Data directories were emptied or addresses were mixed up. redraft-admin status names the address.
      - alert: RedraftFenced
        expr: redraft_fenced == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stopped serving, because its place belongs to another group"
          description: It was replaced, or was made while its original still ran. Its server log says what to do.
      - alert: RedraftNodeDegraded
        expr: max_over_time(redraft_degraded[2m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is clearly slower than the other nodes: {{ $labels.cause }}"
          description: Its server log says what was measured. See docs/operate/troubleshooting.md.
      - alert: RedraftPathDegraded
        expr: redraft_peer_path_degraded == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The path from {{ $labels.instance }} to node {{ $labels.peer }} is slow or lossy
          description: redraft-admin status says what was measured. See docs/operate/troubleshooting.md.
      - alert: RedraftSlotsUnassigned
        expr: min by (job) (redraft_slots_unassigned) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No shard serves {{ $value }} slots
          description: Restore their shard, or assign them with redraft-admin shard rebalance. See docs/operate/shards.md.
      - alert: RedraftLockHeldTooLong
        expr: max by (job, shard) (redraft_shard_oldest_lock_seconds and redraft_shard_report_age_seconds < 10) > 10
        labels: {severity: critical}
        annotations:
          summary: Keys of shard {{ $labels.shard }} have been locked for {{ $value | humanizeDuration }}
          description: The shard that holds the lock has no leader or is cut off. redraft-admin status names it.
      - alert: RedraftSlotMoveStalled
        expr: min by (job, shard) (redraft_shard_slots_moving > 0 and changes(redraft_shard_slots_moving[5m]) == 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Shard {{ $labels.shard }} has {{ $value }} slots to move and makes no progress
          description: The target may have no leader. The server log of the shard's leader says what the move waits for.
      - alert: RedraftSlotMoveFailed
        expr: max by (job, shard) (redraft_shard_last_move_failed > min_over_time(redraft_shard_last_move_failed[1h]))
        labels: {severity: warning}
        annotations:
          summary: A move of slots from shard {{ $labels.shard }} has failed
          description: CLUSTER GETSLOTMIGRATIONS on that shard says why.
      - alert: RedraftCopiesDisputed
        expr: max by (job) (redraft_audit_disputed) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The nodes' data have diverged and no quorum agrees, so writes are refused
          description: Start the nodes that are down, so that a quorum can decide which copy is correct.
      - alert: RedraftNodeHalted
        expr: redraft_halted == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stopped applying the log at a command that crashes it"
          description: Its server log says what it waits for. See docs/operate/poison-commands.md.
      - alert: RedraftNodeCannotServe
        expr: redraft_ready_check{check!="writes"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} fails the readiness check {{ $labels.check }}"
          description: Its status page and /readyz say why.
      - alert: RedraftWritesRefused
        expr: redraft_writes_refused == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: {{ $labels.reason }}"
          description: Its status page says what to do.
      - alert: RedraftCertificateExpires
        expr: redraft_tls_certificate_expires_in_seconds < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within a week
          description: Install a new one. See docs/operate/tls.md.
      - alert: RedraftCertificateNotLoaded
        expr: redraft_tls_reload_failed == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The certificate files of {{ $labels.instance }} have changed and could not be loaded
          description: INFO tls says why.
      - alert: RedraftCommandSkipped
        expr: max by (job) (redraft_refused_commands) > 0 or max by (job) (increase(redraft_skipped_commands_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: The cluster has skipped a command that crashes nodes
          description: Report the bug, with the server log and the skipped-*.resp file in the data directory.
      - alert: RedraftNodeDown
        expr: up{job="redraft"} == 0 or redis_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Restart it. A node catches up automatically, and the others keep serving while they have quorum.
      - alert: RedraftNodeCutOff
        expr: redraft_peer_down_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not reached {{ $labels.address }} for {{ $value | humanizeDuration }}"
          description: That node is down, or the network between the two is.
      - alert: RedraftNodeBehind
        expr: max by (job, address) (redraft_peer_lag_entries) > 10000 and on (job, address) redraft_peer_up == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.address }} is {{ $value }} log entries behind and does not catch up"
          description: Its disk or its network is slower than the others'.
      - alert: RedraftLeaderChangesOften
        expr: max by (job) (increase(redraft_leader_changes_total[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader has changed {{ $value | printf "%.0f" }} times within an hour
          description: Check the server logs; often a machine stalls or the network drops packets.
      - alert: RedraftQuorumWasLost
        expr: increase(redraft_quorum_losses_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} was cut off from a quorum within the last hour"
          description: The recent events on its status page say when, and which nodes were unreachable.
      - alert: RedraftMembersChanged
        expr: max by (job) (increase(redraft_member_changes_total[15m])) > 0
        labels: {severity: info}
        annotations:
          summary: A member was added, removed, promoted or demoted
          description: If nobody planned that, the server log names the user and the client that did it.
      - alert: RedraftVersionsDiffer
        expr: count by (job) (count by (job, version, commit) (redraft_build_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: The nodes have run different builds for a day
          description: Finish the upgrade. redraft-admin upgrade status shows the release and commit of each node.
      - alert: RedraftSnapshotFailing
        expr: redis_aof_last_bgrewrite_status == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write a snapshot, so its Raft log keeps growing"
          description: The server log says why. redraft_snapshot_timestamp_seconds has the time of the last good one.
      - alert: RedraftMigrationStalled
        expr: redraft_source_link_up == 0 and changes(redraft_source_dump_left_bytes[10m]) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The replication link from {{ $labels.instance }} to the source Redis makes no progress
          description: master_link_trouble in INFO replication says why. See docs/operate/migrate.md.
      - alert: RedraftMigrationIncomplete
        expr: redraft_source_left_out > 0
        labels: {severity: critical}
        annotations:
          summary: The migration has left out {{ $value }} keys or commands of the source Redis
          description: Do not cut over. The leader's server log names them.
      - alert: RedraftWritesSlow
        expr: histogram_quantile(0.99, rate(redraft_commit_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The 99th percentile of commit latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}
          description: Check the fsync latency of all nodes, and the round-trip times between them.
      - alert: RedraftWritesFail
        expr: rate(redraft_proposals_failed_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Writes to {{ $labels.instance }} are refused or in doubt
          description: The node has repeatedly lost leadership.
      - alert: RedraftDiskSlow
        expr: histogram_quantile(0.99, rate(redraft_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The 99th percentile of fsync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}
          description: Every write waits for an fsync on a quorum of nodes. Check what else uses this disk.
      - alert: RedraftDiskFillsUp
        expr: redraft_disk_free_bytes < 0.5 * redraft_disk_used_bytes or predict_linear(redraft_disk_free_bytes[6h], 86400) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} has too little free space for a snapshot, or will be full in a day
          description: On a full disk writes are refused until space is freed.
      - alert: RedraftArchiveFailing
        expr: redraft_archive_failing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The archive of {{ $labels.instance }} cannot restore the newest state
          description: archive_trouble in INFO persistence says why. See docs/operate/backup.md.
      - alert: RedraftArchiveBehind
        expr: redraft_archive_lag_seconds > 300 + 2 * redraft_archive_interval_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The archive of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind
          description: The archive's volume is too slow for the write rate, or the node cannot reach the leader.
      - alert: RedraftArchiveGap
        expr: >-
          redraft_archive_gaps > min_over_time(redraft_archive_gaps[1h])
          or redraft_archive_timeline > (min_over_time(redraft_archive_timeline[1h]) > 0)
          or increase(redraft_archive_lost_files_total[1h]) > 0
          or increase(redraft_archive_lost_segments_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: The archive of {{ $labels.instance }} has a new gap or has lost files
          description: redraft-admin verify lists the time ranges that can be restored. See docs/operate/backup.md.
      - alert: RedraftMemoryFull
        expr: redis_memory_used_dataset_bytes > 0.9 * (redis_memory_max_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The data on {{ $labels.instance }} use more than 90 % of maxmemory
          description: At the limit, keys are evicted or writes are refused, depending on maxmemory-policy.
      - alert: RedraftDataMemoryFull
        expr: redis_memory_used_dataset_bytes > 0.9 * (redraft_data_memory_max_bytes > 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The data on {{ $labels.instance }} use more than 90 % of the memory that it has for them
          description: At the limit, writes get -OOM. Delete keys, or add memory or a shard.
      - alert: RedraftMachineMemoryFull
        expr: redis_memory_used_rss_bytes > 0.9 * (redraft_usable_memory_bytes or redis_total_system_memory_bytes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90 % of its machine's memory"
          description: The kernel kills the process when memory runs out. Set maxmemory, or move to a larger machine.
      - alert: RedraftSearchMemoryFull
        expr: >-
          redraft_search_memory_bytes > 0.9 * (redraft_search_memory_max_bytes > 0)
          or redraft_search_memory_bytes > 0.8 * (redraft_search_memory_available_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The search indexes on {{ $labels.instance }} are close to search-memory-max or to the machine's memory
          description: At the limit, writes to indexed keys are refused. Without memory, the largest index is freed.
      - alert: RedraftSearchIndexAbandoned
        expr: redraft_search_abandoned_indexes > 0
        labels: {severity: critical}
        annotations:
          summary: A search index did not fit into the memory of {{ $labels.instance }}, and its searches fail there
          description: Drop the index, or add memory and restart the node.
      - alert: RedraftCopyDiffered
        expr: increase(redraft_audit_differences_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: The consistency check found a diverged node, which has replaced its data with a peer's
          description: INFO raft names it. Look for memory errors in its machine's kernel log.
      - alert: RedraftGuaranteeWeakened
        expr: redraft_weak_setting == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The value of {{ $labels.setting }} on {{ $labels.instance }} weakens a guarantee
          description: redraft-admin status says how. If that is intended, exclude this setting from the rule.
      - alert: RedraftClientsRefused
        expr: increase(redis_rejected_connections_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses clients, because maxclients is reached"
          description: Raise maxclients, or look in CLIENT LIST for idle connections.
      - alert: RedraftProxyOutage
        expr: redraft_proxy_shards_in_outage > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The proxy {{ $labels.instance }} knows no leader or cannot reach it
          description: Its log says why. See docs/operate/troubleshooting.md.
      - alert: RedraftProxyCannotReachNode
        expr: redraft_proxy_unreachable_nodes > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The proxy {{ $labels.instance }} cannot reach a node, and needs a relay if that node leads
          description: redraft-admin status names the node and the cause.
      - alert: RedraftProxyDetour
        expr: redraft_proxy_detours > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The proxy {{ $labels.instance }} reaches a leader only through another node
          description: redraft-admin status names the path and what was measured. See docs/operate/troubleshooting.md.
      - alert: RedraftProxyErrors
        expr: increase(redraft_proxy_errors_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Clients of the proxy {{ $labels.instance }} have got errors: {{ $labels.reason }}"
          description: Its log has the outages.
      - alert: RedraftProxyClosesClients
        expr: increase(redraft_proxy_closed_clients_total{reason=~"maxclients|out_of_memory|stalled|internal_error"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The proxy {{ $labels.instance }} closes or refuses clients: {{ $labels.reason }}"
          description: Raise its maxclients or its memory. Its log names the clients.
      - alert: RedraftProxyMemoryFull
        expr: redraft_proxy_memory_bytes > 0.8 * redraft_proxy_memory_max_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The proxy {{ $labels.instance }} uses more than 80 % of its memory
          description: Give its container more memory, or raise its maxmemory.
      - alert: RedraftProxyCertificateExpires
        expr: redraft_proxy_certificate_expires_in_seconds < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.certificate }} certificate of the proxy {{ $labels.instance }} expires within a week
          description: Install a new one. See docs/operate/tls.md.
      - alert: RedraftProxyCertificateNotLoaded
        expr: redraft_proxy_tls_reload_failed == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The certificate files of the proxy {{ $labels.instance }} have changed and could not be loaded
          description: Its log says why.
