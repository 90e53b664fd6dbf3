/** A replica of topic-flood.ts: it publishes with 500 callers, gets all messages, and takes a lock meanwhile. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { share } from 'conclave'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../support/processes/waiting.ts'

export type Request = { readonly publish: number } | 'figures' | 'expire'

/** How long each lock took, and each message of one caller. */
export interface Latencies {
  readonly lockMs: number[]
  readonly publishMs: number[]
}

export interface Figures {
  readonly receivedCount: number
  /** Gaps, and messages that were not the next of their sender. */
  readonly faultCount: number
  readonly session: string
  readonly epoch: number | undefined
  readonly znodeCount: number
  /** The heap and the buffers of the application's thread. */
  readonly liveBytes: number
  /** With the peer. */
  readonly residentBytes: number
}

const [dir = '', ensemble = ''] = process.argv.slice(2)
const peer = await share({ dir, ensemble })
const app = await join(peer, '/shop')
const topic = app.topic<[sender: number, number: number, text: string]>('flood')
const events = await topic.subscribe()
const text = 'x'.repeat(100)
let [sentCount, receivedCount, faultCount] = [0, 0, 0]
setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

async function publish(count: number): Promise<Latencies> {
  const end = sentCount + count
  const { lockMs, publishMs }: Latencies = { lockMs: [], publishMs: [] }
  const caller = async (_: unknown, index: number): Promise<void> => {
    while (sentCount < end) {
      const beganMs = nowMs()
      await topic.publish([process.pid, (sentCount += 1), text])
      if (index === 0) publishMs.push(nowMs() - beganMs)
    }
  }
  const locker = async (): Promise<void> => {
    do {
      const beganMs = nowMs()
      await app.lock(`stock/${process.pid}`, () => undefined)
      lockMs.push(nowMs() - beganMs)
      await sleep(20)
    } while (sentCount < end)
  }
  await Promise.all([...Array.from({ length: 500 }, caller), locker()])
  return { lockMs, publishMs }
}

async function figures(): Promise<Figures> {
  const session = await app.session()
  const znodeCount = await session.countDescendants(topic.path)
  collectGarbage()
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage()
  const memory = { liveBytes: heapUsed + arrayBuffers, residentBytes: rss }
  const { epoch } = peer.status().peer ?? {}
  return { receivedCount, faultCount, session: session.id, epoch, znodeCount, ...memory }
}

answerRequests(async (request: Request) => {
  if (request === 'figures') return figures()
  if (request !== 'expire') return publish(request.publish)
  return (await app.topic('flood', { maxAgeMs: 1_000 }).subscribe()).return()
})
tell('ready')

const last = new Map<number, number>()
for await (const event of events) {
  if (event.type === 'gap') faultCount += 1
  else {
    const [sender, number] = event.message
    if (number !== (last.get(sender) ?? 0) + 1) faultCount += 1
    last.set(sender, number)
    receivedCount += 1
  }
}
