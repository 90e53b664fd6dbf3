/** Opens a peer's endpoint for ZooKeeper clients, and adapts the peer to the `EndpointHost` interface. */
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import {
  CoordinationError,
  formatZxid,
  votersOf,
  type Member,
  type PeerCore,
  type CoreStatus,
} from '@conclave/core/internal'
import {
  openEndpoint,
  type DiskUse,
  type Endpoint,
  type EndpointHost,
  type EndpointSettings,
  type HostStatus,
  type LeaderFigures,
} from '@conclave/zookeeper'
import { peerChannel } from '../../platform/diagnostics.ts'
import type { Entropy } from '../../platform/entropy.ts'
import { clientPassword } from '../../platform/session-passwords.ts'
import { refuseExposure } from '../../options/network-options.ts'
import type { PeerOptions } from '../../options/options.ts'
import { clientLimitsOf } from '../../options/raised-limits.ts'
import type { Status } from '../api/peer.ts'
import type { StartedPeer } from '../start-peer.ts'
import { withoutPorts, type ZooKeeperPort } from '../../options/zookeeper-options.ts'

/**
 * Opens the endpoint with its ports, if the peer has the option `zookeeper`. It closes with the peer. Rejects with
 * `LISTEN_FAILED`.
 */
export async function openZooKeeperPort(
  started: StartedPeer,
  entropy: Entropy,
  options: PeerOptions,
): Promise<Endpoint> {
  const zookeeper = options.zookeeper ?? withoutPorts(options.timing)
  const { plain, secure, words, maxClientCnxns, maxConnectionsPerSecond } = zookeeper
  const endpoint = await openEndpoint(hostOf(started, entropy, options, zookeeper), {
    plain,
    secure,
    words,
    limits: {
      ...clientLimitsOf(options.limits),
      maxAddressConnections: maxClientCnxns,
      maxConnectionsPerSecond,
    },
    minSessionTimeoutMs: zookeeper.minSessionTimeoutMs,
    maxSessionTimeoutMs: zookeeper.maxSessionTimeoutMs,
    leaderlessMs: options.timing.silentPeerMs,
    readOnlyMode: zookeeper.readOnlyMode,
    settings: settingsOf(options, zookeeper),
  })
  const { clients } = started.driver
  clients.view = () => endpoint.view()
  if (options.zookeeper !== null) {
    const { port, securePort } = endpoint
    const { exposure } = zookeeper
    clients.ports = {
      port: port ?? undefined,
      securePort: securePort ?? undefined,
      ...(exposure === undefined ? {} : { exposure }),
    }
  }
  if (secure !== null) clients.renew = (credentials) => endpoint.renew(credentials)
  clients.whenGone(() => void endpoint.close())
  return endpoint
}

function settingsOf(
  options: PeerOptions,
  { settings, maxClientCnxns }: ZooKeeperPort,
): EndpointSettings {
  const { timing, dir, network, members, id } = options
  const tickTimeMs = Number(settings['tickTime'] ?? timing.heartbeatMs)
  const limit = Math.ceil(timing.silentPeerMs / tickTimeMs)
  const isObserver = members.some((member) => member.id === id && member.role === 'observer')
  return {
    snapshotFolder: join(dir, 'snapshot'),
    logFolder: join(dir, 'log'),
    tickTimeMs,
    maxClientCnxns,
    member:
      network === null
        ? null
        : {
            initLimit: settings['initLimit'] ?? limit,
            syncLimit: settings['syncLimit'] ?? limit,
            electionAlg: 3,
            electionPort: settings['electionPort'] ?? network.listen.port ?? 0,
            quorumPort: settings['quorumPort'] ?? network.listen.port ?? 0,
            peerType: isObserver ? 1 : 0,
          },
  }
}

function hostOf(
  { peer, backend, driver, core }: StartedPeer,
  entropy: Entropy,
  { network, dir }: PeerOptions,
  { access, reconfigEnabled }: ZooKeeperPort,
): EndpointHost {
  return {
    limits: driver.limits,
    clock: driver.clock,
    access,
    reconfiguration: reconfigEnabled ? { accepts: (members) => isAllowed(network, members) } : null,
    get replica() {
      return driver.replica
    },
    get status() {
      const status = backend.coreStatus
      return {
        id: peer.id,
        isServing: status?.ready === true,
        isLeftBehind: backend.isLeftBehind,
        mode: network === null ? 'standalone' : modeOf(status),
        epoch: status?.epoch ?? 0,
        phase: status?.phase ?? 'election',
      }
    },
    get watches() {
      return core.wireWatches
    },
    hasWatchCapacity: (session) => core.hasWatchCapacity(session, driver.events.watches),
    deadlineMs: (session) => driver.deadlineMs(session),
    get commonVersion() {
      return driver.commonVersion
    },
    get storageTrouble() {
      return driver.storageTrouble
    },
    ensembleText: (needsAuth) => (needsAuth ? alarmsText : ensembleText)(peer.status()),
    save: (request) => driver.save(request),
    isCurrent: (path) => driver.isCurrent(path),
    diskUse: () => diskUse(dir),
    leaderFigures: () => {
      const isLeader = network !== null && backend.coreStatus?.role === 'leader'
      return isLeader ? leaderFigures(core) : null
    },
    nextCall: () => driver.nextCall(),
    submit: (event) => driver.submit(event),
    openReadOnlySession: (open) => driver.clients.openReadOnly(open),
    requestSession: (timeoutMs, password, asker) => driver.clients.ask(timeoutMs, password, asker),
    moveSession: (session, replaces, asker) => driver.clients.move(session, replaces, asker),
    onClientRefused: (address, reason) => {
      if (peerChannel.hasSubscribers) {
        peerChannel.publish({ type: 'client-refused', id: peer.id, address, reason })
      }
    },
    fail: (cause) => driver.fail(cause),
    password: () => clientPassword(entropy),
  }
}

/**
 * Returns the status for unauthenticated probes, without addresses. ZooKeeper's four-letter commands cannot use SASL.
 */
function alarmsText({ directoryId, discoveryFailure, otherEnsembles }: Status): string {
  const alarms = {
    usesDiscovery: directoryId !== undefined,
    isDiscoveryFailing: discoveryFailure !== undefined,
    otherEnsembles: otherEnsembles.map(({ ensembleId, hasLeader }) => ({ ensembleId, hasLeader })),
  }
  return `${JSON.stringify(alarms)}\n`
}

/** Returns the ensemble's status as JSON. No ACL protects it, so it names no znode or session. */
function ensembleText(status: Status): string {
  const { id, ready, members, ensembleId, failuresTolerated, waitsFor } = status
  const { directoryId, discoveryFailure, changes, otherEnsembles } = status
  const configurationZxid = formatZxid(status.configurationZxid)
  const known = { id, ready, members, configurationZxid, ensembleId, failuresTolerated, waitsFor }
  const more = {
    directoryId,
    discoveryFailure,
    changes,
    otherEnsembles,
    missingVoters: status.missingVoters,
    pair: status.pair,
    failoverFailure: status.failoverFailure,
    zookeeper: status.zookeeper,
  }
  return `${JSON.stringify({ ...known, ...more })}\n`
}

/** Returns false if these members would need a secret, TLS, or the option `insecure`. */
function isAllowed(network: PeerOptions['network'], members: readonly Member[]): boolean {
  try {
    if (network !== null) refuseExposure(network, members)
    return true
  } catch (error) {
    if (error instanceof CoordinationError) return false
    throw error
  }
}

function modeOf(status: CoreStatus | undefined): HostStatus['mode'] {
  if (status?.membership === 'observer') return 'observer'
  return status?.role === 'leader' ? 'leader' : 'follower'
}

function leaderFigures(core: PeerCore): LeaderFigures {
  const voters = votersOf(core.inspect().configuration?.members ?? [])
  const synced = core.syncedLearners
  const followerCount = synced.filter((peer) => voters.includes(peer)).length
  const observerCount = synced.length - followerCount
  return { followerCount, observerCount, voterCount: voters.length }
}

async function diskUse(dir: string): Promise<DiskUse> {
  const [snapshotBytes, logBytes] = await Promise.all([
    bytesIn(join(dir, 'snapshot')),
    bytesIn(join(dir, 'log')),
  ])
  return { snapshotBytes, logBytes }
}

/** Returns the size of all files in a folder. Files that are deleted in the meantime do not count. */
async function bytesIn(folder: string): Promise<number> {
  const entries = await readdir(folder, { withFileTypes: true, recursive: true }).catch(() => [])
  const sizes = entries.map(async (entry) => {
    if (!entry.isFile()) return 0
    return stat(join(entry.parentPath, entry.name)).then(
      // The last segment of the log is preallocated, so most of its size may take no blocks on disk.
      ({ size, blocks }) => Math.min(size, 512 * blocks),
      () => 0,
    )
  })
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0)
}
