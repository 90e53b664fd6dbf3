/** A replica for durable.ts. It is idle, except for the requests of its parent. */
import { randomBytes, randomUUID } from 'node:crypto'
import { PutObjectCommand } from '@aws-sdk/client-s3'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'
import { nowMs, sleep } from '../test/support/processes/waiting.ts'
import { s3ClientOf } from '../test/system/acceptance/bucket/s3-servers.ts'
import { bucketName as Bucket } from '../test/system/acceptance/bucket/vendor.ts'

export type Request =
  | 'status'
  | 'drain'
  | 'durable'
  | 'two-puts'
  | { readonly writesPerSecond: number }
  | { readonly mebibyte: number }
  | { readonly callerCount: number; readonly untilMs: number }

export type Span = readonly [fromMs: number, toMs: number]

const { ENSEMBLE = '', SECRET } = process.env
const app = await join({ dir: '.conclave', ensemble: ENSEMBLE, secret: SECRET }, '/shop', {
  closeOnSignals: true,
})
// It does not connect before its first request.
const client = s3ClientOf(new URL(ENSEMBLE).searchParams.get('endpoint') ?? '')
const [counter, ballast] = [app.counter('count'), app.map<Uint8Array>('ballast')]

const write = (): Promise<number> => counter.add(1)
const durable = (): Promise<number> => app.durable(write)

/** Like an upload: a new object, and then one that is replaced. */
async function twoPuts(): Promise<void> {
  for (const Key of [`bare/${randomUUID()}`, 'bare/head'])
    await client.send(new PutObjectCommand({ Bucket, Key, Body: randomBytes(512) }))
}

/** Reports each write, until the process ends. */
async function keepWriting(perSecond: number): Promise<never> {
  for (let dueMs = nowMs(); ; dueMs += 1_000 / perSecond) {
    await sleep(Math.max(0, dueMs - nowMs()))
    tell({ type: 'count', count: await write(), atMs: nowMs() })
  }
}

async function timed(work: () => Promise<unknown>): Promise<Span> {
  const fromMs = nowMs()
  await work()
  return [fromMs, nowMs()]
}

/** Writes or replaces 1 MiB that cannot be compressed. */
async function fill(mebibyte: number): Promise<void> {
  await Promise.all(
    Array.from({ length: 32 }, (_, at) => ballast.set(`${mebibyte}-${at}`, randomBytes(32 * 1024))),
  )
}

async function callUntil(callerCount: number, untilMs: number): Promise<Span[]> {
  const spans: Span[] = []
  const caller = async (): Promise<void> => {
    while (nowMs() < untilMs) spans.push(await timed(durable))
  }
  await Promise.all(Array.from({ length: callerCount }, caller))
  return spans
}

answerRequests((request: Request) => {
  if (typeof request === 'object' && 'writesPerSecond' in request)
    return void keepWriting(request.writesPerSecond)
  if (typeof request === 'object')
    return 'mebibyte' in request
      ? fill(request.mebibyte)
      : callUntil(request.callerCount, request.untilMs)
  if (request === 'status') return app.peer.status().peer
  if (request === 'drain') return undefined
  return timed({ durable, 'two-puts': twoPuts }[request])
})
tell({ type: 'count', count: await write(), atMs: nowMs() })
