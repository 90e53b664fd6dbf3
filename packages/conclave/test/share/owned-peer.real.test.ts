/** `join` with the options of a peer: what the app owns, in which order that closes, and what a signal does. */
import { open, share, type Peer } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../../test/support/processes/service-process.ts'
import { atTerminal } from '../../../../test/support/processes/terminal.ts'
import { sleep, until } from '../../../../test/support/processes/waiting.ts'
import { ensembleOptions, freePorts, openPeer, temporaryFolder, timing } from '../workspace.ts'

const program = await bundled('packages/conclave/test/share/signalled-program.ts')
const onError = (): undefined => undefined

test('an app closes the peer that it has opened, and so does a join that fails', async () => {
  const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
  await expect(join(options, '/shop', { acl: [] })).rejects.toMatchObject({ code: 'BAD_ARGUMENT' })
  const app = await join(options, '/shop')
  expect([app.peer.status().place, await app.counter('a').add()]).toEqual(['here', 1])
  await Promise.all([app.close(), app.close()])

  const given = await openPeer(options)
  const other = await join(given, '/shop')
  expect([other.peer, await other.counter('a').add()]).toEqual([given, 2])
  await other.close()
  await given.ready()
  await expect(join(given, '/shop', { closeOnSignals: true })).rejects.toThrow(
    /the options of share/,
  )
})

test('an app that was closed by hand leaves no listener of a signal', async () => {
  const countBefore = process.listenerCount('SIGINT')
  const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
  const app = await join(options, '/shop', { closeOnSignals: true })
  expect(process.listenerCount('SIGINT')).toBe(countBefore + 1)
  await app.close()

  expect(process.listenerCount('SIGINT')).toBe(countBefore)
})

describe('under one deadline', () => {
  /** Closes an app whose function ignores its signal. Returns the seconds after which the peer closes, and how the call ends. */
  async function closing(group: TestEnsemble, functionMs: number, graceMs?: number) {
    const { clock } = group
    const app = await join(group.peer(1), '/shop', { clock, onError })
    app.lock('a', () => clock.sleep(functionMs)).catch(onError)
    await group.advance(100)
    const beganMs = clock.now()
    const seconds = (): number => Math.round((clock.now() - beganMs) / 1_000)
    const seen: Record<string, unknown> = {}
    const close = ({ timeoutMs }: { readonly timeoutMs: number }): Promise<void> => {
      Object.assign(seen, { peerAt: seconds(), left: Math.round(timeoutMs / 1_000) })
      return group.peer(1).close()
    }
    seen['ending'] = await app
      .closeWith({ workMs: 7_000, close }, { graceMs })
      .then(() => 'closed', String)
    return seen
  }

  test.each([
    [2_000, undefined, { peerAt: 2, left: 26, ending: 'closed' }],
    [9_000, undefined, { peerAt: 7, left: 21, ending: 'closed' }],
    [9_000, 20_000, { peerAt: 9, left: 19, ending: 'closed' }],
    [
      99_000,
      undefined,
      { peerAt: 7, left: 21, ending: expect.stringContaining('lock a still runs') as string },
    ],
    [
      99_000,
      20_000,
      { peerAt: 24, left: 4, ending: expect.stringContaining('lock a still runs') as string },
    ],
  ])('a function of %i ms with graceMs %s gives %o', async (functionMs, graceMs, expected) => {
    await using group = await ensemble()

    expect(await closing(group, functionMs, graceMs)).toEqual(expected)
  })
})

describe('the close of a peer', () => {
  type Own = (app: App, fn: (owner: { readonly signal: AbortSignal }) => Promise<void>) => unknown
  const owners: [string, Own][] = [
    ['a lock', (app, fn) => app.lock('a', fn).catch(onError)],
    ['once', (app, fn) => app.once('a', fn).catch(onError)],
    ['a leadership', (app, fn) => app.lead('a', fn)],
    ['a partition', (app, fn) => app.partitions('a', { count: 1 }, fn)],
    ['a run', (app, fn) => app.schedule('a', { everyMs: 1_000 }, fn)],
  ]

  /** Returns the time from the close of the first owner's peer until a second function begins. */
  async function takeoverMs(own: Own, discovery: boolean, isDeaf: boolean): Promise<number> {
    await using group = await ensemble({ discovery })
    const { clock } = group
    const peers = discovery ? [...group.peers, await group.add()] : group.peers
    const began: number[] = []
    const fn = async ({ signal }: { readonly signal: AbortSignal }): Promise<void> => {
      began.push(clock.now())
      await clock.sleep(60_000, isDeaf ? undefined : signal)
    }
    for (const peer of peers.slice(0, 2)) {
      own(await join(peer, '/shop', { clock, onError }), fn)
      await group.until(() => began.length > 0)
    }
    const closedMs = clock.now()
    await peers[0]?.close()
    await group.until(() => began.length > 1)
    return (began[1] ?? 0) - closedMs
  }

  test.each(owners)(
    'leaves %s to a function that runs, until its session expires',
    async (_, own) => {
      expect(await takeoverMs(own, false, true)).toBeGreaterThan(7_000)
      expect(await takeoverMs(own, true, true)).toBeGreaterThan(7_000)
    },
  )

  test.each(owners)('frees %s at once if its function ends with its signal', async (_, own) => {
    expect(await takeoverMs(own, false, false)).toBeLessThan(2_000)
  })

  test.each([
    ['share()', share],
    ['open()', open],
  ])('of %s leaves a lock to a function that runs', async (_, start) => {
    const [first, ...others] = await ensembleOptions(3, { timing })
    const [peer, staying] = await Promise.all([start(first!), ...others.map(openPeer)])
    const session = await (staying as Peer).session()
    const app = await join(peer, '/shop', { onError, sessionTimeoutMs: 60_000 })
    let end = (): void => undefined
    onTestFinished(() => end())
    let signal: AbortSignal | undefined
    app
      .lock('a', (held) => new Promise<void>((resolve) => ([end, signal] = [resolve, held.signal])))
      .catch(onError)
    await vi.waitUntil(() => signal, 60_000)
    await expect(app.close({ timeoutMs: 10 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await peer.close()

    expect(await session.children('/shop/locks/a', { read: 'linearizable' })).toHaveLength(1)
  })
})

describe('with closeOnSignals, a process', () => {
  async function started(
    kind: string,
    line: string,
    discovery = 'standalone',
  ): Promise<ServiceProcess> {
    const command = [
      process.execPath,
      '--disable-warning=CONCLAVE_STOPPING',
      program,
      await temporaryFolder(),
      discovery,
      kind,
    ]
    const service = new ServiceProcess({ command: [...atTerminal, ...command], channel: 'text' })
    onTestFinished(() => service.kill())
    await until(`it prints ${line}`, () => service.text.includes(line))
    return service
  }

  test.each([
    ['SIGTERM', 'joining'],
    ['SIGINT', 'locked'],
  ] as const)('ends without an error on %s after it has printed "%s"', async (signal, line) => {
    const service = await started('plain', line)
    service.signal(signal)

    expect(await service.ended, service.text).toBe(signal)
    expect(service.text).not.toContain('Error')
  })

  test('ends while it waits for a quorum', async () => {
    const discovery = `${(await freePorts(3)).map((port) => `127.0.0.1:${port}`).join()}?volumes=true`
    const service = await started('plain', 'joining', discovery)
    await sleep(1_500)
    service.signal('SIGTERM')

    expect(await service.ended, service.text).toBe('SIGTERM')
  })

  test('leaves its end to a listener of its own', async () => {
    const service = await started('own listener', 'locked')
    service.signal('SIGTERM')

    expect([await service.ended, service.text]).toEqual([0, 'joining\nlocked\ndrained\n'])
  })

  test('warns if a listener of its own exits before the close has ended', async () => {
    const service = await started('hasty listener', 'locked')
    service.signal('SIGTERM')

    expect(await service.ended).toBe(0)
    expect(service.text).toMatch(/CONCLAVE_CLOSE_FAILED.*await app.close\(\)/)
  })

  test('names a function that outlasts the deadline, and ends with 1', async () => {
    const service = await started('brief', 'locked')
    service.signal('SIGTERM')

    expect(await service.ended).toBe(1)
    expect(service.text).toMatch(/CONCLAVE_CLOSE_FAILED.*lock a still runs/)
  })

  test('ends at a second Ctrl-C', async () => {
    const service = await started('deaf', 'locked')
    const repeating = setInterval(() => service.signal('SIGINT'), 200)
    onTestFinished(() => clearInterval(repeating))

    expect(await service.ended).toBe('SIGINT')
  })
})
