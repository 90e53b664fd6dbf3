/** A replica of lone.ts. It uses only calls that the last release has too. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ReplicaOptions } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { answerRequests } from '../test/support/processes/ipc.ts'

export type LoneCall = keyof ReturnType<typeof callsOf>

export type Request =
  | { readonly type: 'join'; readonly options: ReplicaOptions }
  /** Begins a call every `everyMs`, but never before the last one has ended. */
  | {
      readonly type: 'call'
      readonly call: LoneCall
      readonly count: number
      readonly everyMs: number
    }

const text = 'x'.repeat(100)
let calls: ReturnType<typeof callsOf>
let number = 0

function callsOf(app: App) {
  const [map, queue] = [app.map('keys'), app.queue('jobs')]
  queue.work(() => undefined)
  return {
    write: () => map.set(`key-${number % 100}`, text),
    lock: () => app.lock(`lock-${number}`, () => undefined),
    job: () => queue.add(text),
  }
}

answerRequests(async (request: Request): Promise<void> => {
  if (request.type === 'join') {
    calls = callsOf(await join(request.options, '/bench'))
    return
  }
  const beganMs = performance.now()
  for (let made = 1; made <= request.count; made += 1, number += 1) {
    await calls[request.call]()
    const restMs = beganMs + made * request.everyMs - performance.now()
    if (restMs > 0) await sleep(restMs)
  }
})
