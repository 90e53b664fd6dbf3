/** A replica for run.ts, which bundles it with this version and with the last release. It sends a notice for each attempt and each report. */
import { open, type OpenOptions, type Peer } from 'conclave'
import { join, type App, type PlanRun } from 'conclave/recipes'
import { answerRequests, tell } from '../../../support/processes/ipc.ts'
import { sleep } from '../../../support/processes/waiting.ts'

/** `flaky` fails in its first attempt, and `deleting` calls `run.delete()`. */
export type Behaviour = 'plain' | 'flaky' | 'deleting'

export interface Schedule {
  readonly key: string
  readonly when: Date | { readonly everyMs: number }
  readonly data: Behaviour
}

export type Request =
  | { readonly type: 'open'; readonly options: OpenOptions }
  | { readonly type: 'set'; readonly entries: readonly Schedule[] }
  | { readonly type: 'work'; readonly concurrency: number }
  | { readonly type: 'close' }

export type Notice =
  | {
      readonly type: 'done' | 'failed'
      readonly key: string
      readonly plannedMs: number
      readonly attempt: number
    }
  | { readonly type: 'report'; readonly text: string }

const flakiness = new Error('the first attempt fails')
let peer: Peer
let app: App

async function perform(run: PlanRun<Behaviour>): Promise<void> {
  const { key, attempt, data } = run
  await sleep(50)
  const type = data === 'flaky' && attempt === 1 ? 'failed' : 'done'
  tell({ type, key, attempt, plannedMs: run.plannedAt.getTime() } satisfies Notice)
  if (type === 'failed') throw flakiness
  if (data === 'deleting') await run.delete()
}

function onError(error: unknown): void {
  if (error !== flakiness) tell({ type: 'report', text: String(error) } satisfies Notice)
}

answerRequests(async (request: Request): Promise<void> => {
  switch (request.type) {
    case 'open':
      peer = await open(request.options)
      app = await join(peer, '/shop', { onError })
      return
    case 'set':
      await Promise.all(
        request.entries.map(({ key, when, data }) => app.schedules('r').set(key, when, { data })),
      )
      return
    case 'work':
      app.schedules('r', perform, {
        concurrency: request.concurrency,
        missed: 'all',
        retry: { attempts: 2 },
      })
      return
    case 'close':
      await app.close({ graceMs: 30_000 })
      await peer.close()
  }
})
