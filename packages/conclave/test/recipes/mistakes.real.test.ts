/** What a mistaken call, or a hot reload, is told. */
import { join, type App, type JoinOptions } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

/** Returns a function that counts the warnings with this text. */
function countWarnings(text: string): () => Promise<number> {
  let count = 0
  const listener = ({ message }: Error): void => void (count += Number(message.includes(text)))
  process.on('warning', listener)
  onTestFinished(() => void process.off('warning', listener))
  return () => new Promise((resolve) => process.nextTick(() => resolve(count)))
}

test('a mistaken call names the right one', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [fn, users] = [vi.fn(), app.channels('users')]
  const topic = app.topic('t') as { subscribe(...args: unknown[]): Promise<unknown> }
  const untyped = app as unknown as Record<
    'counter' | 'lead' | 'partitions',
    (...args: unknown[]) => unknown
  >
  const mistakes = [
    [() => app.map('m').set('k', 1, { ttl: 5 } as never), 'BAD_OPTION', 'write ttlMs'],
    [async () => app.map('m', { ttl: 5 } as never), 'BAD_OPTION', 'write ttlMs'],
    [() => app.map('m').keys('user:*' as never), 'BAD_OPTION', 'write { prefix'],
    [() => app.tryLock(['a', 'b'] as never, fn), 'BAD_ARGUMENT', 'tryLockAll()'],
    [() => topic.subscribe(fn), 'BAD_OPTION', 'for await'],
    [() => topic.subscribe('ada', fn), 'BAD_OPTION', 'app.channels'],
    [() => topic.subscribe({}, fn), 'BAD_OPTION', 'never calls'],
    [() => app.map('m').delete('k', { durable: true } as never), 'BAD_OPTION', 'app.durable('],
    [async () => untyped.counter('c', { initial: 9 }), 'BAD_OPTION', 'option initial'],
    [async () => untyped.lead('l', fn, { retry: 3 }), 'BAD_OPTION', 'option retry'],
    [
      async () => untyped.partitions('p', { count: 1 }, fn, { weight: 2 }),
      'BAD_OPTION',
      'option weight',
    ],
    [
      () => users.subscribe({ prefix: 'a', onGap: fn } as never, fn),
      'BAD_OPTION',
      'after the listener',
    ],
    [async () => app.map('é'.repeat(1e6)), 'BAD_ARGUMENT', '…, with 1000000 characters'],
    [() => users.subscribe(/a/ as never, fn), 'BAD_ARGUMENT', '{ prefix }'],
    [() => users.subscribe('ada', undefined as never), 'BAD_ARGUMENT', 'expected a function'],
    [() => users.subscribe('ada', fn, { onGap: 1 as never }), 'BAD_OPTION', 'expected a function'],
    [() => users.publish(7 as never, 1), 'BAD_ARGUMENT', 'expected a string'],
    [async () => app.channels(''), 'BAD_ARGUMENT', 'at least one character'],
  ] as const
  for (const [call, code, text] of mistakes) {
    await expect(call()).rejects.toMatchObject({
      code,
      message: expect.stringContaining(text) as string,
    })
  }
})

test('a program that joins again stops its old tasks, and deliberate apps do not', async () => {
  const dir = await temporaryFolder()
  const warningCount = countWarnings('A newer app of this process runs schedule report')
  const onError = vi.fn()
  const open = async (path: string, options?: JoinOptions) => {
    const app = await join({ dir, ensemble: 'standalone', thread: 'inline' }, path, {
      onError,
      ...options,
    })
    onTestFinished(() => app.close())
    return app
  }
  const load = async (path: string, options?: JoinOptions, fn = () => 0) => {
    const app = await open(path, options)
    return { app, job: app.schedule('report', '0 0 1 1 *', fn) }
  }
  const counts = (...all: { app: App }[]): number[] =>
    all.map(({ app }) => app.health().works.length)
  await (await load('/shop')).job.stop()
  const late = { app: await open('/shop') }
  const old = await load('/shop')
  old.app.lead('removed', () => undefined)
  const same = (): number => 0
  const others = [
    await load('/shop', { id: 'second' }),
    await load('/other', {}, same),
    await load('/other', {}, same),
  ]
  expect([await warningCount(), counts(old, ...others)]).toEqual([0, [2, 1, 1, 1]])

  const reloaded = await load('/shop')
  await expect.poll(() => counts(old, reloaded, ...others)).toEqual([0, 1, 1, 1, 1])
  expect([await warningCount(), onError.mock.calls]).toEqual([1, []])
  expect(await old.app.lock('still open', () => 'yes')).toBe('yes')

  // The order of the joins decides, not that of the tasks.
  late.app.schedule('report', '0 0 1 1 *', () => 1)
  await expect.poll(() => counts(late, reloaded)).toEqual([0, 1])
})
