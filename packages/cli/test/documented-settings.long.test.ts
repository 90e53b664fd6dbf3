/**
 * The settings in ZooKeeper's Administrator's Guide: each one changes the peer, or is reported as ignored. Those that
 * authenticate clients have their own tests. `initLimit` needs neither: a sync may take any time while it makes progress.
 */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readZooCfg } from '../src/configuration/zoo-cfg.ts'
import { folderWith } from './temporary-folder.ts'

const words = (text: string): readonly string[] => text.trim().split(/\s+/)
const ofTls = (text: string): readonly string[] =>
  words(text).flatMap((key) => [`ssl.${key}`, `ssl.quorum.${key}`])

/** With values that are not the default. zoo-cfg.test.ts has the ports, stores and groups that need several lines. */
const honoured = words(`
  clientPort=2182 clientPortAddress=127.0.0.1 dataDir=other tickTime=1000 syncLimit=1 maxClientCnxns=7
  minSessionTimeout=9000 maxSessionTimeout=15000 reconfigEnabled=true readonlymode.enabled=true quorumListenOnAllIPs=true
  4lw.commands.whitelist=ruok server.4=d:2888:3888 DigestAuthenticationProvider.superDigest=super:x
  admin.enableServer=false admin.serverPort=9090 admin.serverAddress=127.0.0.2 admin.commandURL=/other
`)

/** A key alone gets the value 1. */
const ignored = [
  // Files
  ...words(`
    dataLogDir preAllocSize snapCount snapSizeLimitInKb txnLogSizeLimitInKb commitLogCount fsync.warningthresholdms
    autopurge.snapRetainCount autopurge.purgeInterval syncEnabled=false forceSync=no flushDelay maxWriteQueuePollTime
    maxBatchSize snapshot.trust.empty snapshot.compression.method digest.enabled serializeLastProcessedZxid.enabled
    datadir.autocreate db.autocreate`),
  // Clients and their requests
  ...words(`
    globalOutstandingLimit maxCnxns clientPortListenBacklog serverCnxnFactory clientTcpKeepAlive client.portUnification=true
    client.certReload=true maxResponseCacheSize maxGetChildrenResponseCacheSize connectionMaxTokens connectionTokenFillTime
    connectionTokenFillCount connectionFreezeTime connectionDropIncrease connectionDropDecrease connectionDecreaseRatio
    connection_throttle_weight_enabled connection_throttle_global_session_weight connection_throttle_local_session_weight
    connection_throttle_renew_session_weight requestThrottleLimit requestThrottleStallTime requestThrottleDropStale
    requestStaleLatencyCheck requestStaleConnectionCheck request_throttler.shutdownTimeout throttledOpWaitTime
    advancedFlowControlEnabled largeRequestMaxBytes largeRequestThreshold outstandingHandshake.limit
    netty.server.earlyDropSecureConnectionHandshakes jute.maxbuffer jute.maxbuffer.extrasize intBufferStartingSizeBytes
    localSessionsEnabled=true localSessionsUpgradingEnabled=true nio.numSelectorThreads nio.numWorkerThreads
    commitProcessor.numWorkerThreads commitProcessor.maxReadBatchSize commitProcessor.maxCommitBatchSize`),
  // Znodes and watches
  ...words(`
    extendedTypesEnabled=false emulate353TTLNodes enforceQuota=false skipACL=yes enableEagerACLCheck watchManagerName
    watcherCleanThreadsNum watcherCleanThreshold watcherCleanIntervalInSeconds maxInProcessingDeadWatchers bitHashCacheSize
    znode.container.checkIntervalMs znode.container.maxPerMinute znode.container.maxNeverUsedIntervalMs`),
  // The ensemble
  ...words(`
    electionAlg=1 peerType=observer leaderServes=no observerMasterPort observer.reconnectDelayMs observer.election.DelayMs
    fastleader.minNotificationInterval fastleader.maxNotificationInterval maxTimeToWaitForEpoch connectToLearnerMasterLimit
    cnxTimeout quorumCnxnTimeoutMs tcpKeepAlive electionPortBindRetry maxConcurrentSnapSyncs maxConcurrentDiffSyncs
    learner.closeSocketAsync leader.closeSocketAsync learner.asyncSending forward_learner_requests_to_commit_processor_disabled
    follower.skipLearnerRequestToNextProcessor multiAddress.enabled=true multiAddress.reachabilityCheckTimeoutMs
    multiAddress.reachabilityCheckEnabled portUnification=true sslQuorumReloadCertFiles=true`),
  ...ofTls(
    `protocol enabledProtocols ciphersuites context.supplier.class crl=true ocsp=true handshakeDetectionTimeoutMillis`,
  ),
  // Monitoring
  ...words(`
    audit.enable=true audit.impl.class messageTracker.BufferSize messageTracker.Enabled admin.idleTimeout admin.portUnification
    admin.forceHttps admin.needClientAuth admin.rateLimiterIntervalInMS admin.snapshot.enabled admin.restore.enabled
    metricsProvider.className metricsProvider.httpHost metricsProvider.httpPort metricsProvider.exportJvmInfo
    metricsProvider.numWorkerThreads metricsProvider.maxQueueSize metricsProvider.workerShutdownTimeoutMs fips-mode`),
]

const usual = words(`
  dataDir=data clientPort=2181 minSessionTimeout=12000 admin.serverPort=8080
  server.1=a:2888:3888 server.2=b:2888:3888 server.3=c:2888:3888
`)

/** Reads the usual file with more lines, which replace its own. `peer` is all that the peer does with it. */
async function read(lines: readonly string[]): Promise<{ peer: string; notes: readonly string[] }> {
  const cfg = [...usual, ...lines].join('\n')
  const folder = await folderWith({ 'zoo.cfg': cfg, 'data/myid': '1', 'other/myid': '1' })
  const { options, http, notes } = await readZooCfg(join(folder, 'zoo.cfg'))
  // These only show in the answer to `conf`.
  const zookeeper = { ...options.zookeeper, settings: undefined }
  return { peer: JSON.stringify({ ...options, zookeeper, http }).replace(folder, ''), notes }
}

test('each honoured setting changes the peer, without a warning', async () => {
  const { peer } = await read([])

  for (const line of honoured) {
    const changed = await read([line])
    expect(changed.peer, line).not.toBe(peer)
    expect(changed.notes, line).toEqual([])
  }
})

test('each other setting changes nothing, and is reported once', async () => {
  const { peer, notes } = await read(
    ignored.map((line) => (line.includes('=') ? line : `${line}=1`)),
  )

  expect(peer).toBe((await read([])).peer)
  const reported = notes.map((note) => / (\S+) is ignored: /.exec(note)?.[1])
  expect(reported.sort()).toEqual(ignored.map((line) => line.split('=')[0]).sort())
})

test('a value that describes what a peer does anyway is not reported', async () => {
  const lines = words('extendedTypesEnabled=true electionAlg=3 peerType=participant forceSync=yes')

  expect((await read(lines)).notes).toEqual([])
})
