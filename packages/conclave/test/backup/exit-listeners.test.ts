/** The order of the `exit` listeners. exit.long.test.ts has what they do. */
import { expect, onTestFinished, test } from 'vitest'

async function listenInCopy(name: string): Promise<() => void> {
  const path = `../../src/thread/app-side/process-exit.ts?${name}`
  const { saveAtExit } = (await import(path)) as { saveAtExit: (thread: object) => () => void }
  const undo = saveAtExit({})
  onTestFinished(undo)
  return undo
}

test("two copies of the library both surround the application's listener", async () => {
  const earlier = process.listeners('exit')
  const undoFirst = await listenInCopy('first')
  let addedCount = 0
  // No timeout can end an endless chain of microtasks.
  const endChain = (): void => {
    if ((addedCount += 1) === 1_000) undoFirst()
  }
  const application = (): void => undefined
  process.on('newListener', endChain)
  onTestFinished(() => void process.off('newListener', endChain).off('exit', application))

  await listenInCopy('second')
  process.on('exit', application)
  await new Promise((resolve) => setImmediate(resolve))

  const added = process.listeners('exit').filter((one) => !earlier.includes(one))
  const names = added.map(({ name }) => name)
  expect(addedCount).toBeLessThan(1_000)
  expect(names).toEqual(['beginExit', 'beginExit', 'application', 'finishExit', 'finishExit'])
})

test('the two listeners count as one towards the warning of a leak', async () => {
  const maximum = process.getMaxListeners()
  onTestFinished(() => void process.setMaxListeners(maximum))
  const application = (): void => undefined
  while (process.listenerCount('exit') < maximum - 1) {
    process.on('exit', application)
    onTestFinished(() => void process.off('exit', application))
  }
  await listenInCopy('crowded')

  expect([process.listenerCount('exit'), process.getMaxListeners()]).toEqual([
    maximum + 1,
    maximum + 1,
  ])
})
