/** What the process of the lines `channels` and `prefix` measures, whichever system it uses. */
import assert from 'node:assert/strict'
import { answerRequests } from '../../../test/support/processes/ipc.ts'

export const manyCount = 50_000
const messageCount = 50_000
const inFlightCount = 1_000
const text = 'x'.repeat(100)

export interface Client {
  /** Returns the function that unsubscribes. */
  subscribe(channel: string, listener: () => void): Promise<() => unknown>
  publish(channel: string, message: string): Promise<unknown>
  set(key: string, value: string): Promise<unknown>
  clear(prefix: string): Promise<unknown>
  keyCount(): Promise<number>
}

export type ScaleRequest<Options = never> =
  | { readonly type: 'connect'; readonly options: Options }
  /** Sends to `usedCount` of the channels in turn. Answers with the µs per message. */
  | { readonly type: 'send'; readonly channelCount: number; readonly usedCount: number }
  /** Answers with the ms of one deletion. With the separator `/`, Conclave stores the keys under digests. */
  | { readonly type: 'delete'; readonly separator: ':' | '/'; readonly isCold: boolean }

export function serveScale(connect: (options: never) => Promise<Client>): void {
  let client: Client
  let filledWith: string | undefined
  answerRequests(async (request: ScaleRequest): Promise<unknown> => {
    if (request.type === 'connect') {
      client = await connect(request.options)
      return 'ready'
    }
    if (request.type === 'send') return send(client, request.channelCount, request.usedCount)
    const { separator, isCold } = request
    const fill = (prefix: string, count: number): Promise<unknown> =>
      times(count, (at) => client.set(`${prefix}${separator}${at}`, text))
    if (filledWith !== separator) {
      await client.clear('')
      await fill('page', manyCount - 5)
      filledWith = separator
    }
    await fill('user', 5)
    if (isCold) {
      // A process caches the names in a bucket until one is added or removed.
      await fill('churn', 2_000)
      await client.clear('churn')
    }
    const startMs = performance.now()
    await client.clear(`user${separator}`)
    const ms = performance.now() - startMs
    assert.equal(await client.keyCount(), manyCount - 5)
    return ms
  })
}

async function send(client: Client, channelCount: number, usedCount: number): Promise<number> {
  const nameOf = (at: number): string => `user:${100_000 + at}`
  let leftCount = 0
  let onDone: () => void
  const stops: (() => unknown)[] = []
  await times(channelCount, async (at) =>
    stops.push(await client.subscribe(nameOf(at), () => (leftCount -= 1) === 0 && onDone())),
  )
  const deliver = async (count: number): Promise<number> => {
    leftCount = count
    const done = new Promise<void>((resolve) => (onDone = resolve))
    const startMs = performance.now()
    await times(count, (at) => client.publish(nameOf(at % usedCount), text))
    await done
    return ((performance.now() - startMs) * 1_000) / count
  }
  // The first messages would pay for the garbage of subscribing.
  await deliver(messageCount / 4)
  const micros = await deliver(messageCount)
  await times(channelCount, (at) => stops[at]?.())
  return micros
}

function times(count: number, call: (at: number) => unknown): Promise<unknown> {
  let next = 0
  const callRest = async (): Promise<void> => {
    while (next < count) await call(next++)
  }
  return Promise.all(Array.from({ length: inFlightCount }, callRest))
}
