/** A callback of `lead` that returns after more than a second. */
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { memberOf } from '../members-of.ts'

const ignore = (): void => undefined

/** Two processes lead with a callback that takes `startMs`, and then calls `leave` with its signal. */
async function service(startMs: number, leave: (signal: AbortSignal) => unknown) {
  const group = await ensemble({ peers: 1 })
  onTestFinished(() => group.close())
  const members = [await memberOf(group), await memberOf(group)]
  const signals: AbortSignal[] = []
  const tasks = members.map(({ app }) =>
    app.lead('bot', async ({ signal }) => {
      await group.clock.sleep(startMs)
      signals.push(signal)
      leave(signal)
    }),
  )
  return {
    group,
    tasks,
    signals,
    errors: () => members.flatMap(({ errors }) => errors.map(String)),
  }
}

test('keeps leading while its work listens to the signal', async () => {
  const { group, signals, errors } = await service(1_500, (signal) =>
    signal.addEventListener('abort', ignore),
  )
  await group.advance(40_000)
  expect(signals.map(({ aborted }) => aborted)).toEqual([false])
  signals[0]?.removeEventListener('abort', ignore)
  await group.advance(3_000)

  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false])
  expect(errors()).toEqual([])
})

test('has its signal aborted when the task is stopped', async () => {
  const { group, tasks, signals } = await service(1_500, (signal) =>
    signal.addEventListener('abort', ignore),
  )
  await group.advance(2_000)
  await Promise.all(tasks.map((task) => task.stop()))

  expect(signals[0]?.aborted).toBe(true)
})

test.each([
  ['without a listener', 1_500, ignore],
  ['with only the listener of fetch', 1_500, (signal) => new Request('data:,', { signal })],
  ['after 30 s', 31_000, (signal) => signal.addEventListener('abort', ignore)],
] satisfies [string, number, (signal: AbortSignal) => unknown][])(
  'resigns if it returns %s, and each process reports that once',
  async (_, startMs, leave) => {
    const { group, signals, errors } = await service(startMs, leave)
    await group.until(() => signals.length === 4, { withinMs: 200_000 })

    expect(errors()).toEqual(Array(2).fill(expect.stringMatching(/lead bot has returned.*resigns/)))
  },
)
