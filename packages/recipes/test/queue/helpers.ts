import { join, type App } from 'conclave/recipes'
import type { TestEnsemble } from '@conclave/testing'
import { onTestFinished } from 'vitest'
import { bucketsOf, QueueLayout } from '../../src/queue/format/layout.ts'
import type { Member } from '../members-of.ts'

export const layout = new QueueLayout('/shop/queues/q')
export const none = { waiting: 0, delayed: 0, running: 0, failed: 0, done: 0 }

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at)
}

/** Jobs whose data are their numbers. */
export function numbered(count: number): { data: number }[] {
  return range(count).map((data) => ({ data }))
}

/** Like `memberOf`, on any peer. */
export async function memberOn(group: TestEnsemble, peer: number): Promise<Member> {
  const errors: unknown[] = []
  const onError = (error: unknown): unknown => errors.push(error)
  return { app: await join(group.peer(peer), '/shop', { clock: group.clock, onError }), errors }
}

/** Collects the messages of the warnings with a code, until the test ends. The returned function reads them. */
export function warningsOf(code: string): () => Promise<string[]> {
  const messages: string[] = []
  const listener = (warning: Error & { code?: string }): void => {
    if (warning.code === code) messages.push(warning.message)
  }
  process.on('warning', listener)
  onTestFinished(() => void process.off('warning', listener))
  return () => new Promise((resolve) => setImmediate(resolve, messages))
}

/** Creates the queue `q` in format 1, which has all buckets. */
export async function createInFormat1(app: App): Promise<void> {
  const session = await app.session()
  await session.create(layout.root, '{"format":1,"maxBytes":67108864,"isPaused":false}', {
    parents: true,
  })
  const txn = session.txn()
  for (const path of [...layout.skeleton(), ...layout.folders.flatMap(bucketsOf)]) txn.create(path)
  await txn.commit()
}

/** Returns the paths of the entries of all step logs of the queue `q`. */
export async function entriesOf(app: App): Promise<string[]> {
  const znodes = await Array.fromAsync(
    (await app.session()).scan(layout.root, { depth: 'subtree' }),
  )
  return znodes.map(({ path }) => path).filter((path) => /\.\d+$/.test(path))
}

/** Returns the paths of all homes, families and outcomes of the app. */
export async function familiesOf(app: App): Promise<string[]> {
  const znodes = await Array.fromAsync((await app.session()).scan('/shop', { depth: 'subtree' }))
  return znodes.map(({ path }) => path).filter((path) => layout.familyAt(path) !== undefined)
}

export function codeOf(error: unknown): unknown {
  return (error as { code?: unknown }).code
}

export function fail(message: string, fields?: object): never {
  throw Object.assign(new Error(message), fields)
}
