/** Runs that node-cron ends without `onComplete`. Another process must get the task's later times, but not during a run. */
import { writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join as joinPath } from 'node:path'
import { runCoordinator } from '@conclave/adapters/node-cron'
import { Lock } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import * as imported from 'node-cron'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryFolder } from '../../conclave/test/workspace.ts'

type TaskOptions = NonNullable<Parameters<typeof imported.createTask>[2]>

const required = createRequire(import.meta.url)('node-cron') as typeof imported
const ignore = (): void => undefined
const logger = { info: ignore, warn: ignore, error: ignore, debug: ignore }

/** Starts a task for each second. Resolves when it has been granted a time. `isFree` tries its lock, as another process would. */
async function started(
  work: string | (() => unknown),
  options: TaskOptions = {},
  cron = imported,
  answered: Promise<unknown> = Promise.resolve(),
) {
  const group = await ensemble({ peers: 1, realTime: true })
  onTestFinished(() => group[Symbol.asyncDispose]())
  const own = runCoordinator(await group.peer(1).session())
  const granted: PromiseWithResolvers<void> = Promise.withResolvers()
  let isAsked = false
  const coordinator: typeof own = {
    ...own,
    async shouldRun(key, ttlMs) {
      // Later fires would take the lock again.
      if (isAsked) return false
      isAsked = true
      const isGranted = await own.shouldRun(key, ttlMs)
      if (isGranted) granted.resolve()
      return answered.then(() => isGranted)
    },
  }
  const file = joinPath(await temporaryFolder(), 'task.mjs')
  if (typeof work === 'string') await writeFile(file, `export const task = () => ${work}`)
  const task = cron.createTask('* * * * * *', typeof work === 'string' ? file : work, {
    // A task whose child has crashed stays in node-cron's registry, where the tests of other files would find it by its name.
    name: 'abandoned',
    distributed: true,
    noOverlap: true,
    startTimeout: 60_000,
    runCoordinator: coordinator,
    logger,
    ...options,
  })
  onTestFinished(() => void Promise.resolve(task.destroy()).catch(ignore))
  await task.start()
  await granted.promise
  const lock = new Lock(await group.peer(1).session(), '/fires-running/abandoned')
  const isFree = async (): Promise<boolean> => {
    const held = await lock.tryAcquire()
    await held?.release()
    return held !== undefined
  }
  return { task, isFree }
}

test.each([
  ['is killed', imported, "process.kill(process.pid, 'SIGKILL')"],
  ['exits with 0, in a program that uses require', required, 'process.exit(0)'],
])('a background task is free again when its child %s', async (_, cron, work) => {
  const { isFree } = await started(work, {}, cron)

  await expect.poll(isFree).toBe(true)
})

test('a background task is free again when its child has stopped waiting for the answer', async () => {
  const { isFree } = await started('undefined', {}, imported, new Promise(ignore))

  expect(await isFree()).toBe(false)
  await expect.poll(isFree).toBe(true)
})

test('an inline task is free again when a stop cancels its random delay', async () => {
  vi.spyOn(Math, 'random').mockReturnValue(0.5)
  onTestFinished(() => void vi.restoreAllMocks())
  const { task, isFree } = await started(ignore, { maxRandomDelay: 3_600_000 })
  expect(await isFree()).toBe(false)
  await task.stop()

  await expect.poll(isFree).toBe(true)
})

test('a run with noOverlap keeps the task through later times and a stop, until it ends', async () => {
  const run: PromiseWithResolvers<void> = Promise.withResolvers()
  const { task, isFree } = await started(() => run.promise)
  await new Promise((resolve) => task.once('execution:overlap', resolve))
  await task.stop()
  for (let count = 0; count < 20; count += 1) expect(await isFree()).toBe(false)
  run.resolve()

  await expect.poll(isFree).toBe(true)
})
