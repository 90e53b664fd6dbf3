/**
 * One of three processes that share the streams. It embeds a peer. Its launcher ends it by closing the channel between
 * them, and can make it stall.
 */
import { join } from 'conclave'
import { addUp, streamCount, type Settings, type Total } from './totals.ts'

export interface WorkerOptions {
  /** The number of the worker in the output. Conclave does not need it. */
  readonly id: number
  readonly dir: string
  /** Where the others are, and where this one listens. */
  readonly ensemble: { readonly discover: readonly string[]; readonly address: string }
  /** The share of the streams that this worker gets, relative to the others. */
  readonly weight: number
  readonly settings: Settings
}

// Control-C reaches all processes of the terminal. Only the launcher reacts to it.
process.on('SIGINT', () => undefined)
// Without its launcher this process must end, even if it cannot close its peer.
process.once('disconnect', () => void setTimeout(() => process.exit(), 5_000).unref())

const {
  id,
  dir,
  ensemble,
  weight,
  settings: initial,
} = JSON.parse(process.argv[2] ?? '') as WorkerOptions
const onWait = (line: string): unknown => process.send?.(line)
// A worker that is killed comes back with its directory.
const source = { dir, ensemble: { ...ensemble, volumes: true }, onWait }
// A short timeout, so that the others soon take over from a worker that stalls.
const app = await join(source, '/demo', {
  id: `worker ${id}`,
  sessionTimeoutMs: 3_000,
  closeOnSignals: false,
})
const settings = await app.value('settings', { initial })

app.partitions<number, Total>('streams', { count: streamCount, weight }, (owner) =>
  addUp(owner, id, () => settings.current),
)

process.on('message', (stallMs: number) => {
  // An endless loop or a large JSON.parse does the same.
  for (const untilMs = Date.now() + stallMs; Date.now() < untilMs;);
})
process.once('disconnect', () => void app.close().finally(() => process.exit()))

let { commitMs } = settings.current
for await (const now of settings.changes()) {
  if (now.commitMs === commitMs) continue
  commitMs = now.commitMs
  const tookMs = Date.now() - now.changedMs
  process.send?.(`commits every ${commitMs} ms, ${tookMs} ms after the change`)
}
