/** The metrics of a peer: their names and units, and how the peer's thread reads them. */
import { getHeapStatistics } from 'node:v8'
import type { Driver } from '../driver/driver.ts'
import type { HistogramReading } from '../driver/histogram.ts'
import type { Status } from '../api/peer.ts'

/** A value of a metric. `undefined` if this peer has none, for example without a port for clients. */
type Value = number | HistogramReading | undefined

interface Source {
  readonly status: Status
  readonly driver: Driver
  readonly diskBytes: { readonly logBytes: number; readonly snapshotBytes: number } | undefined
}

/** The metadata that exporters need. */
export interface MetricDefinition {
  /** The name in the form of OpenTelemetry. */
  readonly name: string
  readonly kind: 'gauge' | 'counter' | 'histogram'
  /** `s`, `By`, or the counted thing in braces, such as `{voter}`. Empty for booleans, epochs, versions and zxids. */
  readonly unit: string
  readonly description: string
}

interface ReadMetric extends MetricDefinition {
  read(source: Source): Value
}

function gauge(
  name: string,
  unit: string,
  description: string,
  read: (source: Source) => number | undefined,
): ReadMetric {
  return { name, kind: 'gauge', unit, description, read }
}

function counter(
  name: string,
  unit: string,
  description: string,
  read: (source: Source) => number | undefined,
): ReadMetric {
  return { name, kind: 'counter', unit, description, read }
}

function histogram(
  name: string,
  description: string,
  read: (source: Source) => HistogramReading,
): ReadMetric {
  return { name, kind: 'histogram', unit: 's', description, read }
}

const ofEnsemble: readonly ReadMetric[] = [
  gauge('conclave.peer.ready', '', '1 if the peer is synced with a leader.', ({ status }) =>
    Number(status.ready),
  ),
  gauge('conclave.peer.leader', '', '1 if the peer leads the ensemble.', ({ status }) =>
    Number(status.role === 'leader'),
  ),
  gauge('conclave.epoch', '', 'Epoch of the current leader.', ({ status }) => status.epoch),
  counter(
    'conclave.elections',
    '{election}',
    'Leaders that this peer was synced with since its start, itself included.',
    ({ driver }) => driver.measured.electionCount,
  ),
  gauge('conclave.voters', '{voter}', 'Voters of the ensemble.', ({ status }) => {
    return status.members.filter(({ role }) => role === 'voter').length
  }),
  gauge('conclave.observers', '{observer}', 'Observers of the ensemble.', ({ status }) => {
    return status.members.filter(({ role }) => role === 'observer').length
  }),
  gauge('conclave.peer.voter', '', '1 if the peer is a voter.', ({ status }) =>
    Number(status.membership === 'voter'),
  ),
  gauge(
    'conclave.failures_tolerated',
    '{voter}',
    'Voters that may fail now without stopping writes.',
    ({ status }) => status.failuresTolerated,
  ),
  gauge(
    'conclave.casting_vote.failing',
    '',
    '1 while this voter of a pair could not get the casting vote. Missing unless two voters are a pair.',
    ({ status: { pair } }) => pair && Number(pair.failure !== undefined),
  ),
  gauge(
    'conclave.configuration.version',
    '',
    'Version of the members. It grows with each change.',
    ({ status }) => status.configurationVersion,
  ),
  gauge(
    'conclave.other_ensembles',
    '{ensemble}',
    'Other ensembles with a leader among the discovered replicas.',
    ({ status }) => status.otherEnsembles.filter(({ hasLeader }) => hasLeader).length,
  ),
  gauge(
    'conclave.restart.time',
    's',
    'When this replica last continued without the quorum of its ensemble, since 1970; 0 if never. Writes may have been lost.',
    ({ status }) => (status.lastRestart?.atMs ?? 0) / 1_000,
  ),
  gauge(
    'conclave.bootstrap.time',
    's',
    'When this replica helped to begin an ensemble without data, since 1970; 0 if not since its start.',
    ({ driver }) => (driver.core.inspect().formation?.bootstrappedAtMs ?? 0) / 1_000,
  ),
  gauge(
    'conclave.backup.age',
    's',
    'How long ago the shared storage last had all answered writes. Only the leader has it.',
    ({ status: { backup } }) => (backup?.ageMs === undefined ? undefined : backup.ageMs / 1_000),
  ),
  gauge(
    'conclave.backup.failing',
    '',
    '1 while writes wait for the shared storage or are not backed up there, or a voter lacks the option backup. Missing without shared storage.',
    ({ status: { backup } }) =>
      backup && Number(backup.failure !== undefined || backup.votersWithout.length > 0),
  ),
  gauge(
    'conclave.discovery.failing',
    '',
    '1 while the lookup of the replicas fails.',
    ({ status }) => Number(status.discoveryFailure !== undefined),
  ),
  gauge('conclave.disk.hung', '', '1 while the disk confirms no write of the log.', ({ status }) =>
    Number(status.diskFailure !== undefined),
  ),
  gauge(
    'conclave.silent_voters',
    '{voter}',
    'Voters that this peer has no link to.',
    ({ status }) => status.silentVoters.length,
  ),
  gauge(
    'conclave.missing_voters',
    '{voter}',
    'Voters that this peer has no link to, except those that have left in order. Also those that have lost their vote for that.',
    ({ status }) => status.missingVoters?.length ?? 0,
  ),
  gauge(
    'conclave.indirect_links',
    '{link}',
    'Links of this peer that pass through the database.',
    ({ status }) => status.peers.filter(({ route }) => route === 'database').length,
  ),
  gauge(
    'conclave.zxid.applied',
    '',
    'Position of the last applied txn. In one epoch, the difference between peers is the number of txns.',
    ({ status }) => status.lastApplied,
  ),
  gauge(
    'conclave.behind',
    '{txn}',
    'Txns that the leader has proposed and this peer has not applied. Missing without a leader.',
    ({ status }) => status.peers.find(({ id }) => id === status.id)?.behind,
  ),
]

const ofData: readonly ReadMetric[] = [
  gauge('conclave.znodes', '{znode}', 'Znodes of the tree.', ({ driver }) => {
    return driver.replica.tree.size
  }),
  gauge('conclave.data.size', 'By', 'Paths and data of all znodes.', ({ driver }) => {
    return driver.replica.tree.bytes
  }),
  gauge('conclave.sessions', '{session}', 'Sessions of the ensemble.', ({ driver }) => {
    return driver.replica.sessions.size
  }),
  counter(
    'conclave.session.expirations',
    '{expiration}',
    'Sessions that expired while this peer led. The sum over all peers is that of the ensemble.',
    ({ driver }) => driver.core.expirationCount,
  ),
  gauge(
    'conclave.exceeded_quotas',
    '{quota}',
    'Paths whose soft quota is exceeded.',
    ({ status }) => status.exceededQuotas.length,
  ),
  gauge(
    'conclave.log.size',
    'By',
    'Size of the log on disk.',
    (source) => source.diskBytes?.logBytes,
  ),
  gauge('conclave.snapshot.size', 'By', 'Size of the snapshot on disk.', ({ diskBytes }) => {
    return diskBytes?.snapshotBytes
  }),
  gauge(
    'conclave.disk.free',
    'By',
    'Free space on the disk of the directory.',
    ({ driver }) => driver.measured.diskFreeBytes,
  ),
  gauge(
    'conclave.log.purge.failing',
    '',
    '1 while old log files cannot be deleted, so that the disk fills up.',
    ({ status }) => Number(status.purgeFailure !== undefined),
  ),
  gauge(
    'conclave.store.damaged',
    '',
    '1 while corrupt data is quarantined and not replaced by the leader yet.',
    ({ status }) => Number(status.damaged !== undefined),
  ),
]

const ofTime: readonly ReadMetric[] = [
  histogram(
    'conclave.commit.duration',
    'Sampled: from writing a page of txns to this peer’s log until it is committed and applied here.',
    ({ driver }) => driver.measured.commit.read(),
  ),
  histogram(
    'conclave.log.sync.duration',
    'Sampled: from an append to the log until it is on disk.',
    ({ driver }) => driver.measured.logSync.read(),
  ),
  histogram(
    'conclave.durable.wait.duration',
    'Sampled: from a request of durable work on this peer until the shared storage has its writes.',
    ({ driver }) => driver.saves.durations.read(),
  ),
  gauge(
    'conclave.durable.waiting',
    's',
    'How long such a request has been waiting for the shared storage; 0 if none is.',
    ({ driver }) => driver.saves.waitingMs / 1_000,
  ),
  histogram(
    'conclave.eventloop.delay',
    'How late the timers of the peer’s event loop are.',
    ({ driver }) => driver.measured.loopDelay.read(),
  ),
  gauge('conclave.heap.size', 'By', 'Used heap of the thread that runs the peer.', () => {
    return getHeapStatistics().used_heap_size
  }),
  gauge('conclave.heap.limit', 'By', 'Largest possible heap of that thread.', () => {
    return getHeapStatistics().heap_size_limit
  }),
  gauge(
    'conclave.memory.size',
    'By',
    'Memory of the container, without the page cache. Without a limit, that of the process.',
    ({ driver }) => driver.measured.memory?.usedBytes ?? process.memoryUsage.rss(),
  ),
  gauge(
    'conclave.memory.limit',
    'By',
    'Memory limit of the container; 0 without one.',
    ({ driver }) => driver.measured.memory?.limitBytes ?? 0,
  ),
  gauge(
    'conclave.memory.full',
    '',
    '1 while writes that add data are refused for lack of memory.',
    ({ driver }) => Number(driver.measured.memory?.isFull === true),
  ),
]

const ofClients: readonly ReadMetric[] = [
  gauge(
    'conclave.client.connections',
    '{connection}',
    'Connections of ZooKeeper clients to this peer.',
    ({ driver }) => driver.clients.view?.().connections.length,
  ),
  gauge(
    'conclave.client.watches',
    '{watch}',
    'Watches of ZooKeeper clients on this peer.',
    ({ driver }) => driver.clients.view?.().host.watches.size,
  ),
  counter(
    'conclave.client.requests',
    '{request}',
    'Requests of ZooKeeper clients to this peer.',
    ({ driver }) => driver.clients.view?.().statistics.allReceivedCount,
  ),
  counter(
    'conclave.client.rejections',
    '{connection}',
    'Connections of ZooKeeper clients that exceeded a limit.',
    ({ driver }) => driver.clients.view?.().statistics.rejectedCount,
  ),
]

const ofDirectChannels: readonly ReadMetric[] = [
  counter(
    'conclave.direct.published.messages',
    '{message}',
    'Messages of direct channels that were published through this peer.',
    ({ driver }) => driver.measured.relay?.counts.published.messages,
  ),
  counter(
    'conclave.direct.published',
    'By',
    'Size of those messages, with their channels.',
    ({ driver }) => driver.measured.relay?.counts.published.bytes,
  ),
  counter(
    'conclave.direct.received.messages',
    '{message}',
    'Messages of direct channels from other peers.',
    ({ driver }) => driver.measured.relay?.counts.received.messages,
  ),
  counter(
    'conclave.direct.received',
    'By',
    'Size of those messages, with their channels.',
    ({ driver }) => driver.measured.relay?.counts.received.bytes,
  ),
  counter(
    'conclave.direct.gaps',
    '{gap}',
    'Gaps that this peer has reported to apps that listen to direct channels.',
    ({ driver }) => driver.measured.relay?.counts.gaps,
  ),
  gauge(
    'conclave.direct.peers',
    '{peer}',
    'Other peers that this one exchanges such messages with. 0 until direct channels are used.',
    ({ driver }) => driver.measured.relay?.connectedCount,
  ),
]

const metrics = [...ofEnsemble, ...ofData, ...ofTime, ...ofClients, ...ofDirectChannels]

/** The application's thread reads this metric and the next one: see lock-waits.ts. */
export const lockWaits: MetricDefinition = {
  name: 'conclave.lock.wait.duration',
  kind: 'histogram',
  unit: 's',
  description: 'How long the locks and semaphores that this process got had to be waited for.',
}

export const lockTimeouts: MetricDefinition = {
  name: 'conclave.lock.timeouts',
  kind: 'counter',
  unit: '{call}',
  description: 'Waits of this process for a lock or a semaphore that have timed out.',
}

/** All metrics, without their values. */
export const metricDefinitions: readonly MetricDefinition[] = [...metrics, lockWaits, lockTimeouts]

/** The values of a peer's metrics, by their names. */
export interface Metrics {
  readonly id: number
  readonly values: ReadonlyMap<string, number | HistogramReading>
}

/** Reads all metrics. Must run in the peer's thread. */
export async function readMetrics(status: Status, driver: Driver): Promise<Metrics> {
  const diskBytes = await driver.clients.view?.().host.diskUse()
  const values = new Map<string, number | HistogramReading>()
  for (const metric of metrics) {
    const value = metric.read({ status, driver, diskBytes })
    if (value !== undefined) values.set(metric.name, value)
  }
  return { id: status.id, values }
}
