/** The service that every program of this suite runs, and how it is measured. */
import { loadavg } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { pairingMs, patienceMs, type Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'

export interface Extent {
  readonly rolloutCount: number
  readonly maxKillCount: number
  readonly outageMs: number
  readonly flapCount: number
  readonly scalingCount: number
}

export type Route = 'direct' | 'database'

/** Each process's pause between two locks, and between two invoices. */
const pauseMs = 500

/** Starts the replicas and a client as on Heroku, which takes no option. Returns the client. */
export async function begin(fleet: Fleet, count = 2, route: Route = 'database'): Promise<number> {
  fleet.variables = { ...fleet.variables, DYNO: 'web.1' }
  fleet.workloads = ['owners', 'invoices', 'ballast']
  fleet.pauseMs = pauseMs
  await fleet.start(count)
  const client = fleet.startClient().id
  await recovered(fleet, client, [route])
  return client
}

/** Waits until all processes work, the replicas have settled, and their links take exactly these routes. */
export async function recovered(
  fleet: Fleet,
  client: number,
  routes: readonly Route[] = ['database'],
): Promise<void> {
  await fleet.written([...fleet.ids, client])
  await fleet.working()
  await fleet.settled(pairingMs)
  const haveRoutes = async (): Promise<boolean> => {
    await sleep(250)
    const all = await Promise.all(fleet.ids.map((id) => fleet.statusOf(id)))
    const taken = all.flatMap((one) => one?.peers.flatMap(({ route }) => route ?? []) ?? [])
    return isDeepStrictEqual(new Set(taken), new Set(all.length > 1 ? routes : []))
  }
  await until(`the routes are [${routes.join(', ')}]`, haveRoutes, patienceMs)
}

export function describeSince({ history }: Fleet, begunMs: number): string {
  const writeCount = history.of('count', begunMs).length + invoiceCount(history, begunMs)
  const pause = seconds(history.longestPauseMs(begunMs, 'result'))
  const lockPause = seconds(history.longestPauseMs(begunMs))
  return (
    `${writeCount} writes in ${seconds(nowMs() - begunMs)}, and ${history.of('failure', begunMs).length} calls fail; ` +
    `writes pause for ${pause}, and those under a lock for ${lockPause}; the load is ${loadavg()[0]!.toFixed(1)}`
  )
}

function invoiceCount(history: Fleet['history'], sinceMs: number): number {
  return history.of('result', sinceMs).filter(({ kind }) => kind === 'invoice').length
}
