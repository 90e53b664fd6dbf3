# Alerting rules for Prometheus, for any number of replicas. The label `job` tells services apart.
# docs/production/monitoring.md#alerts says what to do about each.
groups:
  - name: conclave
    rules:
      - alert: ConclaveNoLeader
        expr: sum by (job) (conclave_peer_leader) == 0 or absent(conclave_peer_leader)
        for: 1m
        annotations:
          summary: No replica leads, so writes have stopped.
      - alert: ConclaveVoterMissing
        expr: max by (job) (conclave_missing_voters) > 0
        for: 5m
        annotations:
          summary: A voter has crashed or is cut off, and no replica has replaced it.
      - alert: ConclaveNoFailureTolerated
        expr: max by (job) (conclave_failures_tolerated) == 0 and count by (job) (count by (job, peer) (conclave_peer_ready)) >= 3
        for: 5m
        annotations:
          summary: Three or more replicas run, but the next failure stops writes.
      - alert: ConclaveCastingVoteFailing
        expr: max by (job) (conclave_casting_vote_failing and conclave_peer_ready == 1) == 1
        for: 5m
        annotations:
          summary: Two replicas vote, and writes stop if either fails.
      - alert: ConclaveSecondEnsemble
        expr: max by (job) (conclave_other_ensembles) > 0
        annotations:
          summary: Locks and jobs exist twice.
      - alert: ConclaveStartedEmpty
        expr: time() - max by (job) (max_over_time(conclave_bootstrap_time_seconds[1h])) < 3600
        annotations:
          summary: The service has begun without data. That is right only for its first deploy.
      - alert: ConclaveRecovered
        expr: time() - max by (job) (conclave_restart_time_seconds) < 3600
        annotations:
          summary: Writes may have been lost in a recovery, and jobs may run again.
      - alert: ConclaveBackupBehind
        expr: max by (job) (conclave_backup_age_seconds) > 60 or max by (job) (conclave_backup_failing) == 1
        for: 5m
        annotations:
          summary: The shared storage lacks recent writes.
      - alert: ConclaveDiscoveryFailing
        expr: max by (job) (conclave_discovery_failing) == 1
        for: 5m
        annotations:
          summary: New replicas may not find the service.
      - alert: ConclaveManyElections
        expr: increase(conclave_elections_total[1h]) > 5
        annotations:
          summary: The leader keeps changing.
      - alert: ConclaveSessionsLost
        expr: sum by (job) (increase(conclave_session_expirations_total[1h])) > 10
        annotations:
          summary: Processes are being killed, blocked or cut off.
      - alert: ConclaveMemoryLow
        expr: conclave_memory_size_bytes / (conclave_memory_limit_bytes > 0) > 0.7
        for: 10m
        annotations:
          summary: The container nears its memory limit.
      - alert: ConclaveMemoryFull
        expr: max by (job) (conclave_memory_full) == 1
        for: 1m
        annotations:
          summary: Writes that add data are refused.
      - alert: ConclaveHeapLow
        expr: conclave_heap_size_bytes / conclave_heap_limit_bytes > 0.7
        for: 10m
        annotations:
          summary: The heap of the peer nears its limit.
      - alert: ConclaveDiskLow
        expr: conclave_disk_free_bytes < 16 * 2^20 + conclave_data_size_bytes
        annotations:
          summary: One more copy of the data would not fit on the disk.
      - alert: ConclaveDiskSlow
        expr: histogram_quantile(0.99, rate(conclave_log_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        annotations:
          summary: The disk is slow to sync the log.
      - alert: ConclaveDiskHung
        expr: conclave_disk_hung == 1
        for: 1m
        annotations:
          summary: The disk confirms no write.
      - alert: ConclaveLogGrows
        expr: conclave_log_purge_failing == 1
        annotations:
          summary: Old log files cannot be deleted.
      - alert: ConclaveStoreCorrupt
        expr: conclave_store_damaged == 1
        for: 10m
        annotations:
          summary: A replica has corrupt files, and has not got a new copy.
      - alert: ConclaveJobOverdue
        expr: max by (job, group, name) (conclave_job_overdue) == 1
        for: 1m
        annotations:
          summary: A scheduled time has not started.
      - alert: ConclaveJobRunLost
        expr: time() - max by (job, group, name) (conclave_job_last_loss_timestamp_seconds) < 3600
        annotations:
          summary: A scheduled time was skipped, or its last attempt did not succeed.
      - alert: ConclaveJobNeverSucceeded
        expr: sum by (job, group, name) (conclave_job_failures_total) > 0 unless max by (job, group, name) (conclave_job_last_success_timestamp_seconds)
        for: 10m
        annotations:
          summary: Every run of the job has failed.
