/**
 * The table "How work ends" of docs/recipes/endings.md: every row, for every recipe, over every kind of session. In one test
 * all recipes run together, each in an app of its own.
 */
import { JobControl, join, type App, type JobRecord, type TimeLimits } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'
import { sessionKinds, type SessionKind } from './run-seed.ts'
import { WireSessions } from './wire-sessions.ts'

type Fn = (owner: { readonly signal: AbortSignal }) => Promise<unknown>
type Options = TimeLimits & { readonly timeoutMs?: number }
/** `call`: a caller waits. `run`: of a job. `lasting`: a leader or a partition. */
type Sort = 'call' | 'run' | 'lasting'

/** Begins the function. Returns the call, or nothing if nobody waits for it. `at` is when a job is due. */
type Begin = (app: App, fn: Fn, options: Options, at: Date) => Promise<unknown> | undefined

const recipes: Readonly<Record<string, readonly [Sort, Begin]>> = {
  lock: ['call', (app, fn, options) => app.lock('a', fn, options)],
  several: ['call', (app, fn, options) => app.lock(['a', 'b'], fn, options)],
  reentrant: ['call', (app, fn, options) => app.lock('a', fn, { ...options, reentrant: true })],
  tryLock: ['call', async (app, fn, options) => (await app.tryLock('a', fn, options))?.result],
  readLock: ['call', (app, fn, options) => app.readLock('a', fn, options)],
  semaphore: ['call', (app, fn, options) => app.semaphore('a', 1, fn, options)],
  handle: [
    'call',
    async (app, fn, options) => {
      await using held = await app.acquire('a', options)
      return await fn(held)
    },
  ],
  once: ['call', (app, fn, options) => app.once('a', fn, options)],
  schedule: [
    'run',
    (app, fn, options, at) => void app.schedule('a', at.toISOString(), fn, options),
  ],
  schedules: ['run', (app, fn, options, at) => void app.schedules('a', fn, options).set('b', at)],
  lead: ['lasting', (app, fn) => void app.lead('a', fn)],
  partitions: [
    'lasting',
    (app, fn) =>
      void app.partitions('a', { count: 1 }, async (owner) => {
        await fn(owner)
      }),
  ],
}

/** What the reports say, by a part of their text. */
const phrases = [
  'was lost',
  'not repeated',
  'declined',
  'abandoned',
  'maxRunMs)',
  'has kept',
  'is stuck',
  'has freed',
  'no quorum',
  'did not run',
  'conclave rm',
  'resigns',
]

/** One recipe in one test. */
interface Trial {
  readonly name: string
  readonly app: App
  /** Another process of the service, on another peer. */
  readonly other: App
  readonly told: Set<string>
  /** How the call has ended, and how `close()` has. */
  result?: string
  closed?: string
  hasBegun: boolean
}

/** The ensemble of one test, with what can happen to it. */
interface Scene {
  readonly group: TestEnsemble
  readonly trials: readonly Trial[]
  /** Resolves when the test lets the functions end. */
  readonly mayEnd: Promise<void>
  readonly end: () => void
  readonly cutOff: () => void
  readonly heal: () => void
  readonly close: (graceMs?: number) => void
}

interface Row {
  readonly fn: (scene: Scene) => Fn
  readonly options?: Options
  /** The recipes that the row is about. Default: all. */
  readonly sorts?: readonly Sort[]
  /** Begins when all functions run. */
  readonly happens: (scene: Scene) => Promise<void>
  /** `result, close(); reports; problems in health()`, by recipe or by sort. */
  readonly expected: Readonly<Record<string, string>>
}

const hang = (): Fn => () => new Promise(() => undefined)
const returning =
  ({ mayEnd }: Scene): Fn =>
  () =>
    mayEnd.then(() => 'paid')
const declining =
  ({ mayEnd }: Scene): Fn =>
  () =>
    mayEnd.then(() => Promise.reject(new Error('declined')))

async function endAtOnce({ group, end }: Scene): Promise<void> {
  end()
  await group.advance(20_000)
}

async function endAfterClose({ group, close, end }: Scene): Promise<void> {
  close()
  await group.advance(100)
  end()
  await group.advance(1_000)
}

const rows: Readonly<Record<string, Row>> = {
  returns: {
    fn: returning,
    happens: endAtOnce,
    expected: {
      call: 'paid',
      run: 'done',
      lasting: '',
      lead: 'told: resigns',
    },
  },
  'returns after the ownership was lost': {
    fn:
      (scene) =>
      async ({ signal }) => {
        await whenAborted(signal)
        return scene.mayEnd.then(() => 'paid')
      },
    async happens({ group, cutOff, heal, end }) {
      cutOff()
      await group.advance(12_000)
      heal()
      end()
      await group.advance(15_000)
    },
    expected: {
      call: 'LOCK_LOST',
      handle: 'LOCK_LOST; told: was lost',
      // Its function may have stopped early, so it runs again.
      once: '',
      run: 'interrupted; told: not repeated; failing',
      lasting: '',
    },
  },
  'returns after close() has aborted its signal': {
    fn:
      () =>
      ({ signal }) =>
        whenAborted(signal).then(() => 'paid'),
    happens: endAfterClose,
    expected: {
      call: 'paid; closed',
      once: 'ABORTED; closed',
      run: 'interrupted; closed; told: not repeated',
      lasting: 'closed',
    },
  },
  'returns during close(), and has never read its signal': {
    fn: returning,
    happens: endAfterClose,
    expected: { call: 'paid; closed', run: 'done; closed', lasting: 'closed' },
  },
  'returns after maxRunMs': {
    fn:
      () =>
      ({ signal }) =>
        whenAborted(signal).then(() => 'paid'),
    options: { maxRunMs: 5_000 },
    sorts: ['call', 'run'],
    happens: ({ group }) => group.advance(6_000),
    expected: {
      call: 'paid; told: maxRunMs)',
      once: 'TIMEOUT; told: maxRunMs)',
      run: 'failed; told: maxRunMs); failing',
    },
  },
  throws: {
    fn: declining,
    happens: endAtOnce,
    expected: {
      call: 'declined',
      run: 'failed; told: declined; failing',
      lasting: 'told: declined; failing',
    },
  },
  'throws the reason of its signal': {
    fn:
      () =>
      ({ signal }) =>
        whenAborted(signal).then(() => signal.throwIfAborted()),
    happens: endAfterClose,
    expected: {
      call: 'SESSION_CLOSED; closed',
      once: 'ABORTED; closed',
      run: 'interrupted; closed',
      lasting: 'closed',
    },
  },
  'throws another error after an abort': {
    fn: declining,
    happens: endAfterClose,
    expected: {
      call: 'declined; closed',
      once: 'ABORTED; closed',
      run: 'interrupted; closed; told: declined',
      lasting: 'closed; told: declined',
    },
  },
  'lasts too long': {
    fn: hang,
    options: { maxRunMs: 5_000, abandonAfterMs: 1_000 },
    sorts: ['call', 'run'],
    async happens({ group, trials }) {
      await group.advance(7_000)
      for (const { other } of trials)
        expect(await other.tryLockAll(['a', 'b'], () => 1)).toBeDefined()
    },
    expected: {
      call: 'TIMEOUT; told: abandoned, maxRunMs)',
      // Its block continues without the lock.
      handle: 'told: abandoned, maxRunMs)',
      run: 'failed; told: abandoned, maxRunMs); failing',
    },
  },
  'keeps others waiting for a minute': {
    fn: hang,
    sorts: ['call', 'lasting'],
    async happens({ group, trials }) {
      for (const { name, other } of trials) {
        const [, begin] = recipes[['tryLock', 'readLock'].includes(name) ? 'lock' : name]!
        begin(other, hang(), {}, new Date())?.catch(() => undefined)
      }
      await group.advance(72_000)
    },
    expected: { call: 'told: has kept; stuck', lasting: '' },
  },
  'ignores close()': {
    fn: hang,
    async happens({ group, close }) {
      close()
      await group.advance(62_000)
    },
    expected: {
      call: 'close() names it; told: is stuck; stuck',
      handle: 'closed; told: has freed',
      run: 'running; close() names it; told: is stuck; stuck',
      lasting: 'close() names it; told: is stuck; stuck',
    },
  },
  'ends without a quorum': {
    fn:
      ({ mayEnd }) =>
      () =>
        mayEnd,
    sorts: ['call'],
    async happens({ group, cutOff, end }) {
      cutOff()
      end()
      await group.advance(10_000)
    },
    expected: { call: 'undefined' },
  },
  'ends without a quorum, and has a timeoutMs': {
    fn: returning,
    options: { timeoutMs: 1_000 },
    sorts: ['call'],
    async happens({ group, cutOff, end }) {
      cutOff()
      end()
      await group.advance(1_100)
    },
    expected: { call: 'paid' },
  },
  'ends within the grace of close()': {
    fn:
      (scene) =>
      async ({ signal }) => {
        await Promise.race([scene.mayEnd, whenAborted(signal)])
        if (signal.aborted) throw new Error('declined')
        return 'paid'
      },
    async happens({ group, close, end }) {
      close(20_000)
      await group.advance(15_000)
      end()
      await group.advance(1_000)
    },
    expected: { call: 'paid; closed', run: 'done; closed', lasting: 'closed; told: declined' },
  },
}

function whenAborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) =>
    signal.aborted ? resolve(0) : signal.addEventListener('abort', resolve),
  )
}

async function sceneOf(
  group: TestEnsemble,
  kind: SessionKind,
  sorts: Row['sorts'],
): Promise<Scene> {
  const wires = kind === 'embedded' ? undefined : new WireSessions(group, kind)
  // Virtual time passes only while something waits for the ensemble, which does not know these sessions.
  group.clock.sleep(200_000).catch(() => undefined)
  const trials: Trial[] = []
  for (const [name, [sort]] of Object.entries(recipes)) {
    if (sorts?.includes(sort) === false) continue
    const told = new Set<string>()
    const onError = (error: unknown): unknown =>
      told.add(phrases.find((one) => String(error).includes(one)) ?? String(error))
    const appOn = (id: number): Promise<App> =>
      join(() => wires?.connect(id, 10_000) ?? group.peer(id).session(), `/${name}`, {
        clock: group.clock,
        onError,
      })
    trials.push({ name, app: await appOn(1), other: await appOn(2), told, hasBegun: false })
  }
  let end = (): void => undefined
  const mayEnd = new Promise<void>((resolve) => (end = resolve))
  const close = (graceMs = 0): void => {
    for (const trial of trials) {
      trial.app.close({ graceMs }).then(
        () => (trial.closed = 'closed'),
        (error: unknown) =>
          (trial.closed = /\ba\b.* still runs/.test(String(error))
            ? 'close() names it'
            : String(error)),
      )
    }
  }
  const network = wires?.clocksOf(1).network
  const cutOff = (): void => (network === undefined ? group.partition([1]) : network.pause())
  const heal = (): void => (network === undefined ? group.heal() : network.resume())
  return { group, trials, mayEnd, end, cutOff, heal, close }
}

async function historyOf({ name, other }: Trial): Promise<readonly JobRecord[]> {
  if (name === 'schedules') return other.schedules('a').history('b', { read: 'linearizable' })
  const control = new JobControl(await other.session(), '/schedule/jobs/a')
  return control.history({ read: 'linearizable' })
}

/** Returns what has become of each recipe, in the form of `expected`. */
async function observed({ trials }: Scene): Promise<Record<string, string>> {
  const seen: Record<string, string> = {}
  for (const trial of trials) {
    const { name, app, other, told, closed } = trial
    const result =
      recipes[name]![0] === 'run' ? (await historyOf(trial)).at(-1)?.state : trial.result
    const problems = new Set(
      [app, other].flatMap((one) => one.health().works.flatMap(({ problem }) => problem ?? [])),
    )
    const reports = told.size > 0 && `told: ${[...told].sort().join(', ')}`
    seen[name] = [result, closed, reports, ...problems].filter(Boolean).join('; ')
  }
  return seen
}

describe.each(sessionKinds)('with %s sessions', (kind) => {
  test.each(Object.entries(rows))(
    'a function that %s',
    async (_, { fn, options = {}, sorts, happens, expected }) => {
      await using group = await ensemble({ seed: 1 })
      const scene = await sceneOf(group, kind, sorts)
      const at = new Date(group.clock.now() + 1_000)
      for (const trial of scene.trials) {
        const noted: Fn = (owner) => ((trial.hasBegun = true), fn(scene)(owner))
        recipes[trial.name]![1](trial.app, noted, options, at)?.then(
          (value) => (trial.result = String(value)),
          (error: unknown) =>
            (trial.result = (error as { code?: string }).code ?? (error as Error).message),
        )
      }
      await group.until(() => scene.trials.every(({ hasBegun }) => hasBegun))
      await happens(scene)

      const wanted = scene.trials.map(({ name }) => [
        name,
        expected[name] ?? expected[recipes[name]![0]],
      ])
      expect(await observed(scene)).toEqual(Object.fromEntries(wanted))
    },
  )

  test('a scheduled time at which nobody was there has a record and a report', async () => {
    await using group = await ensemble({ seed: 1 })
    const scene = await sceneOf(group, kind, ['run'])
    const at = new Date(group.clock.now() + 2_000)
    const begin = (app: App, name: string): unknown =>
      recipes[name]![1](app, hang(), { maxLateMs: 1_000 } as Options, at)
    for (const { name, app } of scene.trials) begin(app, name)
    await group.advance(500)
    scene.close()
    await group.advance(4_000)
    for (const { name, other } of scene.trials) begin(other, name)
    await group.advance(2_000)

    const wanted = 'failed; closed; told: did not run; overdue'
    expect(await observed(scene)).toEqual({ schedule: wanted, schedules: wanted })
    for (const trial of scene.trials) {
      expect(await historyOf(trial)).toMatchObject([{ attempt: 0, skipped: { count: 1 } }])
      expect(trial.other.jobStats()).toMatchObject([
        { skippedCount: 1, isOverdue: true, lastLossMs: expect.any(Number) as number },
      ])
    }
  })

  test('close() without a quorum resolves', async () => {
    await using group = await ensemble({ seed: 1 })
    const { trials, cutOff, close } = await sceneOf(group, kind, ['lasting'])
    await group.advance(100)
    cutOff()
    close()
    await group.advance(11_000)

    expect(trials.map(({ closed }) => closed)).toEqual(['closed', 'closed'])
  })
})
