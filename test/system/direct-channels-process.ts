/** A replica or a client of direct-channels-replicas.ts. */
import type { SharedPeer } from 'conclave'
import { join, type ClientOptions, type DirectChannels } from 'conclave/recipes'
import { answerRequests, tell } from '../support/processes/ipc.ts'

const warnings: string[] = []
process.removeAllListeners('warning')
process.on('warning', (warning) => warnings.push(`${(warning as { code?: string }).code}`))
const options = JSON.parse(process.argv[2] ?? '') as ClientOptions
const app = await join(options, '/shop', { onError: () => undefined })
const users = (): DirectChannels => app.channels('users', { direct: true })
const heard = { count: 0, last: undefined as unknown, gaps: [] as string[] }
let lockSignal: AbortSignal | undefined

const answers = {
  status: () => (app.peer as SharedPeer).status().peer,
  warnings: () => warnings.splice(0),
  heard: () => heard,
  count: () => users().subscriberCount('ada'),
  publish: (message: unknown) => users().publish('ada', message),
  async listen() {
    const onMessage = (message: unknown): void => {
      heard.count += 1
      if (typeof message === 'string') heard.last = message
    }
    await users().subscribe('ada', onMessage, { onGap: (reason) => heard.gaps.push(reason) })
  },
  lock: () =>
    new Promise((resolve) => {
      void app.lock(String(process.pid), ({ signal }) => {
        lockSignal = signal
        resolve(undefined)
        return new Promise(() => undefined)
      })
    }),
  hasLock: () => lockSignal?.aborted === false,
  /** Publishes as fast as it can, small messages and large ones by turns. Returns the bytes. */
  async flood(ms: number) {
    const [channels, endMs] = [users(), performance.now() + ms]
    const [small, large] = [new Uint8Array(100), new Uint8Array(100_000)]
    let bytes = 0
    while (performance.now() < endMs) {
      for (let sent = 0; sent < 1_000; sent += 1) void channels.publish('ada', small)
      await channels.publish('ada', large)
      bytes += 2 * large.length
    }
    return bytes
  },
}

export type Request = readonly [name: keyof typeof answers, argument?: unknown]

answerRequests(([name, argument]: Request) => answers[name](argument as never))
tell('ready')
