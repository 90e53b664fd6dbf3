/**
 * The process that writes or checks all samples: `program.ts TASK`, where TASK is a `Task` as JSON. It is bundled with a
 * release to write, and with today's sources to check.
 */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { deserialize, serialize } from 'node:v8'
import { open, type OpenOptions, type ReplicaOptions } from 'conclave'
import type { App, Clock } from 'conclave/recipes'
import { isAtLeast, type Version } from '../../../support/releases.ts'
import { lockSamples } from './locks.ts'
import { outboxSamples } from './outbox.ts'
import { queueSamples } from './queues.ts'
import type { Context, Sample } from './sample.ts'
import { sharedDataSamples } from './shared-data.ts'
import { storeSamples } from './stores.ts'
import { temporalSamples } from './temporal.ts'
import { workSamples } from './work.ts'
import { workflowSamples } from './workflows.ts'
import { treeOf, znodeSamples } from './znodes.ts'

export interface Task {
  readonly role: 'write' | 'check'
  /** The release that writes. */
  readonly version: Version
  readonly options: OpenOptions | ReplicaOptions
  /** The file in which the writer tells the checker what to expect. */
  readonly factsFile: string
  /** Where the writer puts a backup. */
  readonly backupFile?: string
  /** Whether the writer dies instead of closing its peer. */
  readonly isKilled?: boolean
}

export interface Written {
  /** The zxid of the first of the writes that come right before the writer's end. */
  readonly lastWritesZxid: number
  readonly tree: readonly string[]
  readonly facts: Readonly<Record<string, unknown>>
}

const task = JSON.parse(process.argv[2] ?? '') as Task
const { version } = task
const all: Record<string, Sample> = {
  ...znodeSamples,
  ...sharedDataSamples,
  ...workSamples,
  ...lockSamples,
  ...queueSamples,
  ...workflowSamples,
  ...outboxSamples,
  ...temporalSamples,
  ...storeSamples,
}
const { ensemble } = task.options
const databaseUrl =
  typeof ensemble === 'string' && ensemble.startsWith('postgres') ? ensemble : undefined
const samples = Object.entries(all).filter(
  ([, { since, needsDatabase = false }]) =>
    isAtLeast(version, since) && (!needsDatabase || databaseUrl !== undefined),
)

/** Written last, so that after a kill only the tail of the shared storage has them. `treeOf` omits them, as they have no data. */
const lastWrites = '/last-writes'
const lastNames = ['a', 'b', 'c'] as const

const peer = await open(task.options)
await peer.ready({ timeoutMs: 120_000 })
const session = await peer.session({ sessionTimeoutMs: 40_000 })
await (task.role === 'write' ? write() : check())
await session.close()
if (task.isKilled === true) process.kill(process.pid, 'SIGKILL')
await peer.close()
// The apps of `joinUntilEnd` would keep the writer alive.
if (task.role === 'write') process.exit()

async function write(): Promise<void> {
  const facts = await forEachSample((one, context) => one.write(context))
  const tree = await treeOf(session)
  await session.create(lastWrites)
  for (const name of lastNames) await session.create(`${lastWrites}/${name}`)
  const lastWritesZxid = (await session.get(`${lastWrites}/${lastNames[0]}`)).stat.czxid
  const written: Written = { facts, tree, lastWritesZxid }
  if (task.backupFile !== undefined) await writeFile(task.backupFile, peer.backup())
  writeFileSync(task.factsFile, serialize(written))
}

async function check(): Promise<void> {
  const { facts, tree } = deserialize(readFileSync(task.factsFile)) as Written
  assert.deepEqual(await treeOf(session), tree)
  assert.deepEqual((await session.children(lastWrites)).toSorted(), lastNames)
  await forEachSample((one, context, name) => one.check(context, facts[name]))
  process.stdout.write(`${samples.length} samples, ${tree.length} znodes`)
}

/** Runs the samples side by side, since many wait for the clock. Returns their results by name. */
async function forEachSample(
  act: (one: Sample, context: Context, name: string) => Promise<unknown>,
): Promise<Record<string, unknown>> {
  const pending = new Set(samples.map(([name]) => name))
  setTimeout(() => assert.fail(`no end of ${[...pending].join(', ')}`), 120_000).unref()
  const results = samples.map(async ([name, one]) => {
    const apps: App[] = []
    const joinAt = async (path: string, clock?: Clock, isClosed = true): Promise<App> => {
      const recipes = await import('conclave/recipes')
      const app = await recipes.join(peer, path, { clock })
      if (isClosed) apps.push(app)
      return app
    }
    const context: Context = {
      version,
      session,
      databaseUrl,
      join: (clock) => joinAt('/shop', clock),
      joinUntilEnd: (path) => joinAt(path, undefined, task.role === 'check'),
    }
    const result = await act(one, context, name).catch((cause: unknown) => {
      throw new Error(`the sample "${name}" has failed`, { cause })
    })
    for (const app of apps) await app.close()
    pending.delete(name)
    return [name, result] as const
  })
  return Object.fromEntries(await Promise.all(results))
}
