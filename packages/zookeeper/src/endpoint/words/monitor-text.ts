/**
 * The answer to `mntr`: one line per metric with `zk_<key>`, a tab and the value. The keys are
 * ZooKeeper's, because monitoring tools know them. Metrics of ZooKeeper's own request processors are
 * left out.
 */
import { readdir, readFile } from 'node:fs/promises'
import { linesOf, meanText, type EndpointView } from './endpoint-view.ts'
import { versionText, wholeMs } from './server-texts.ts'

type Figure = readonly [key: string, value: string | number]

export async function monitorText(view: EndpointView): Promise<string> {
  const figures = await monitorFigures(view)
  return linesOf(figures.map(([key, value]) => `zk_${key}\t${String(value)}`))
}

/** Returns the metrics by ZooKeeper's names, in its order. */
export async function monitorFigures(view: EndpointView): Promise<readonly Figure[]> {
  const { host, statistics, connections } = view
  const { tree, sessions } = host.replica
  const { minMs, averageMs, maxMs } = statistics.latency.figures()
  const outstanding = connections.reduce(
    (sum, one) => sum + (one.session?.outstandingCount ?? 0),
    0,
  )
  return [
    ['version', versionText],
    ['server_state', view.mode],
    ...peerState(view),
    ['ephemerals_count', ephemeralCount(view)],
    ['num_alive_connections', connections.length],
    ['avg_latency', meanText(averageMs)],
    ['outstanding_requests', outstanding],
    ['znode_count', tree.size],
    ['global_sessions', sessions.size],
    [
      'local_sessions',
      connections.filter(({ session }) => session !== null && session.isReadOnly).length,
    ],
    ['last_client_response_size', statistics.lastReplyBytes],
    ['min_client_response_size', statistics.minReplyBytes],
    ['max_client_response_size', statistics.maxReplyBytes],
    ['packets_sent', statistics.sentCount],
    ['packets_received', statistics.receivedCount],
    ['bytes_received_count', statistics.receivedBytes],
    ['watch_count', host.watches.size],
    ['auth_failed_count', statistics.authFailureCount],
    ['connection_rejected', statistics.rejectedCount],
    ['min_latency', wholeMs(minMs)],
    ['max_latency', wholeMs(maxMs)],
    ['approximate_data_size', tree.bytes],
    ['uptime', wholeMs(host.clock.nowMs() - view.startedMs)],
    ...leaderFigures(view),
    ...(await fileFigures()),
  ]
}

function peerState({ host, settings }: EndpointView): readonly Figure[] {
  const { mode, phase } = host.status
  if (settings.member === null) return []
  const verb = { leader: 'leading', follower: 'following', observer: 'observing' }
  return mode === 'standalone' ? [] : [['peer_state', `${verb[mode]} - ${phase}`]]
}

function ephemeralCount({ host }: EndpointView): number {
  const { sessions } = host.replica
  let count = 0
  for (const { id } of sessions.sessions()) count += sessions.ephemeralsOf(id).size
  return count
}

function leaderFigures({ host }: EndpointView): readonly Figure[] {
  const led = host.leaderFigures()
  if (led === null) return []
  return [
    ['learners', led.followerCount + led.observerCount],
    ['synced_followers', led.followerCount],
    ['synced_observers', led.observerCount],
    ['quorum_size', led.voterCount],
  ]
}

/** Open file descriptors of this process, and their limit. Only Linux has these files. */
async function fileFigures(): Promise<readonly Figure[]> {
  try {
    const [open, limits] = await Promise.all([
      readdir('/proc/self/fd'),
      readFile('/proc/self/limits', 'utf8'),
    ])
    const most = /^Max open files\s+(\d+)/m.exec(limits)?.[1]
    return [
      ['open_file_descriptor_count', open.length],
      ...(most === undefined ? [] : [['max_file_descriptor_count', Number(most)] as const]),
    ]
  } catch {
    // ZooKeeper leaves them out on other systems, too.
    return []
  }
}
