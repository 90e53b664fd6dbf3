/**
 * The commands of ZooKeeper's AdminServer, with its names and fields: monitoring tools read them over HTTP. They report
 * the same data as the four-letter words.
 *
 * Omitted on purpose:
 * - commands for features that a peer lacks, such as `set_trace_mask`;
 * - the per-address fields of `zabstate`;
 * - `snapshot` and `restore`, because Conclave has its own backups.
 */
import { counterOf, epochOf } from '@conclave/core/internal'
import type { ConnectionView, EndpointView } from './endpoint-view.ts'
import { opcodes } from '../../messages/headers.ts'
import { monitorFigures } from './monitor-text.ts'
import { environment, versionText } from './server-texts.ts'
import { interestOf, operationTexts, watchedPaths } from './session-texts.ts'

/** The members of the ensemble, as the peer knows them. */
export interface EnsembleView {
  readonly id: number
  readonly leader: number | undefined
  readonly members: readonly {
    readonly id: number
    readonly role: 'voter' | 'observer'
    readonly host: string | undefined
    readonly port: number | undefined
    readonly clientAddress: { readonly host: string; readonly port: number } | undefined
  }[]
}

type Fields = Readonly<Record<string, unknown>>

interface Command {
  readonly otherNames: readonly string[]
  /** True if it resets statistics. */
  readonly isWriting?: boolean
  readonly run: (view: EndpointView, ensemble: EnsembleView) => Fields | Promise<Fields>
}

/** All commands, by the names that ZooKeeper lists. */
const commands: Readonly<Record<string, Command>> = {
  configuration: { otherNames: ['conf', 'config'], run: configuration },
  connection_stat_reset: {
    otherNames: ['crst'],
    isWriting: true,
    run(view) {
      for (const { statistics } of view.connections) statistics.reset()
      return {}
    },
  },
  connections: { otherNames: ['cons'], run: connections },
  dirs: {
    otherNames: [],
    async run({ host }) {
      const { snapshotBytes, logBytes } = await host.diskUse()
      return { datadir_size: snapshotBytes, logdir_size: logBytes }
    },
  },
  dump: { otherNames: [], run: sessions },
  environment: { otherNames: ['env', 'envi'], run: () => Object.fromEntries(environment()) },
  is_read_only: { otherNames: ['isro'], run: ({ mode }) => ({ read_only: mode === 'read-only' }) },
  leader: { otherNames: ['lead'], run: leader },
  monitor: { otherNames: ['mntr'], run: monitor },
  ruok: { otherNames: [], run: () => ({}) },
  server_stats: { otherNames: ['srvr'], run: serverStatistics },
  stat_reset: {
    otherNames: ['srst'],
    isWriting: true,
    run(view) {
      view.statistics.reset()
      return {}
    },
  },
  stats: {
    otherNames: ['stat'],
    run: async (view) => ({ ...(await serverStatistics(view)), ...connections(view) }),
  },
  voting_view: { otherNames: [], run: votingView },
  watch_summary: { otherNames: ['wchs'], run: watchSummary },
  watches: {
    otherNames: ['wchc'],
    run: (view) => ({ session_id_to_watched_paths: Object.fromEntries(watchedPaths(view)) }),
  },
  watches_by_path: {
    otherNames: ['wchp'],
    run: ({ host }) => ({
      path_to_session_ids: Object.fromEntries(
        Array.from(host.watches.watchers(), ([path, watchers]) => [path, [...watchers]]),
      ),
    }),
  },
  zabstate: { otherNames: [], run: agreement },
}

/** The names of all commands. */
export const adminCommands: readonly string[] = Object.keys(commands)

/** Returns whether a command resets statistics. `name` may be one of its other names. */
export function isWritingCommand(name: string): boolean {
  return find(name)?.[1].isWriting === true
}

/** Returns the JSON object that answers a command. `view` is missing if the peer has no endpoint for clients. */
export async function answerCommand(
  name: string,
  view: EndpointView | undefined,
  ensemble: EnsembleView,
): Promise<Fields> {
  const found = find(name)
  if (found === undefined) return { command: name, error: `Unknown command: ${name}` }
  if (view === undefined || view.mode === 'not-serving') {
    const error = 'This ZooKeeper instance is not currently serving requests'
    return { command: name, error }
  }
  const [command, { run }] = found
  return { command, error: null, ...(await run(view, ensemble)) }
}

function find(name: string): readonly [string, Command] | undefined {
  return Object.entries(commands).find(
    ([first, { otherNames }]) => first === name || otherNames.includes(name),
  )
}

function configuration({ port, securePort, host, settings, ...view }: EndpointView): Fields {
  return {
    client_port: port ?? -1,
    ...(securePort === null ? {} : { secure_client_port: securePort }),
    data_dir: settings.snapshotFolder,
    data_log_dir: settings.logFolder,
    tick_time: settings.tickTimeMs,
    max_client_cnxns: settings.maxClientCnxns,
    min_session_timeout: view.minSessionTimeoutMs,
    max_session_timeout: view.maxSessionTimeoutMs,
    server_id: host.status.id,
    client_port_listen_backlog: -1,
  }
}

function connections(view: EndpointView): Fields {
  const ofKind = (isSecure: boolean): readonly Fields[] =>
    view.connections.filter((one) => one.isSecure === isSecure).map(connection)
  return { connections: ofKind(false), secure_connections: ofKind(true) }
}

function connection(one: ConnectionView): Fields {
  const { session, statistics, address, port } = one
  const { lastOpcode, lastXid, latency } = statistics
  const { minMs, averageMs, maxMs } = latency.figures()
  return {
    remote_socket_address: `${address}:${String(port)}`,
    interest_ops: interestOf(one),
    outstanding_requests: session?.outstandingCount ?? 0,
    packets_received: statistics.receivedCount,
    packets_sent: statistics.sentCount,
    ...(session !== null && {
      session_id: session.wireId,
      last_operation: operationTexts.get(lastOpcode ?? opcodes.createSession) ?? 'NA',
      established: Math.round(one.openedWallMs),
      session_timeout: session.timeoutMs,
      last_cxid: lastXid,
      last_zxid: one.lastZxid,
      last_response_time: Math.round(statistics.lastAnsweredMs),
      last_latency: Math.round(statistics.lastLatencyMs),
      min_latency: Math.round(minMs),
      avg_latency: Math.round(averageMs),
      max_latency: Math.round(maxMs),
    }),
  }
}

/** Lists ephemeral znodes by session. Expiry times are empty, as on a ZooKeeper follower. */
function sessions({ host }: EndpointView): Fields {
  const all = host.replica.sessions
  const owners = [...all.sessions()].map(({ id }) => [id, [...all.ephemeralsOf(id)]] as const)
  return {
    expiry_time_to_session_ids: {},
    session_id_to_ephemeral_paths: Object.fromEntries(
      owners.filter(([, paths]) => paths.length > 0),
    ),
  }
}

function leader(_view: EndpointView, { id, leader: leads, members }: EnsembleView): Fields {
  const host = members.find((member) => member.id === leads)?.host
  if (leads === undefined || host === undefined) return { error: 'server is not initialized' }
  return { is_leader: leads === id, leader_id: leads, leader_ip: host }
}

async function monitor(view: EndpointView): Promise<Fields> {
  const figures = await monitorFigures(view)
  const isText = /^(version|server_state|peer_state)$/
  return Object.fromEntries(
    figures.map(([key, value]) => [key, isText.test(key) ? value : Number(value)]),
  )
}

async function serverStatistics(view: EndpointView): Promise<Fields> {
  const { statistics, host } = view
  const figures = await monitor(view)
  const { snapshotBytes, logBytes } = await host.diskUse()
  const response = {
    last_buffer_size: statistics.lastReplyBytes,
    min_buffer_size: statistics.minReplyBytes,
    max_buffer_size: statistics.maxReplyBytes,
  }
  return {
    version: versionText,
    read_only: view.mode === 'read-only',
    server_stats: {
      packets_sent: statistics.sentCount,
      packets_received: statistics.receivedCount,
      client_response_stats: response,
      data_dir_size: snapshotBytes,
      log_dir_size: logBytes,
      last_processed_zxid: host.replica.lastApplied,
      outstanding_requests: figures['outstanding_requests'],
      server_state: view.mode,
      avg_latency: figures['avg_latency'],
      max_latency: figures['max_latency'],
      min_latency: figures['min_latency'],
      num_alive_client_connections: view.connections.length,
      uptime: figures['uptime'],
      auth_failed_count: statistics.authFailureCount,
    },
    client_response: response,
    node_count: host.replica.tree.size,
  }
}

function votingView(_view: EndpointView, { members }: EnsembleView): Fields {
  const voters = members.filter(({ role, host }) => role === 'voter' && host !== undefined)
  const shown = voters.map(({ id, host, port, clientAddress }) => {
    // A peer uses the same port for replication and elections.
    const addresses = [`${String(host)}:${String(port)}`]
    const view = {
      server_addresses: addresses,
      election_addresses: addresses,
      client_address:
        clientAddress === undefined ? '' : `${clientAddress.host}:${String(clientAddress.port)}`,
      learner_type: 'participant',
    }
    return [id, view] as const
  })
  return { current_config: Object.fromEntries(shown) }
}

function watchSummary(view: EndpointView): Fields {
  const watched = [...watchedPaths(view).values()]
  return {
    num_connections: watched.length,
    num_paths: new Set(watched.flat()).size,
    num_total_watches: watched.reduce((sum, paths) => sum + paths.length, 0),
  }
}

function agreement({ host }: EndpointView, { id, leader: leads, members }: EnsembleView): Fields {
  const { lastApplied } = host.replica
  return {
    myid: id,
    is_leader: leads === id,
    voting: members.some((member) => member.id === id && member.role === 'voter'),
    last_zxid: `0x${lastApplied.toString(16)}`,
    zab_epoch: epochOf(lastApplied),
    zab_counter: counterOf(lastApplied),
    zabstate: host.status.phase,
  }
}
