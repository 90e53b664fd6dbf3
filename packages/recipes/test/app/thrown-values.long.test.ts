/** Work continues, and reports, whatever its function throws or returns. */
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { hang, memberOf } from '../members-of.ts'

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

/** Returns a list that grows with the process's warnings, until the test ends. */
function collectWarnings(): string[] {
  const warnings: string[] = []
  const note = ({ message }: Error): unknown => warnings.push(message)
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  return warnings
}

function refuse(): never {
  throw new Error('unreadable')
}

const odd: readonly (readonly [string, () => unknown])[] = [
  ['undefined', () => undefined],
  ['null', () => null],
  ['a symbol', () => Symbol('no')],
  ['an object without a prototype', (): unknown => Object.create(null)],
  ['a revoked proxy', revoked],
  ['an error whose message is an object', () => Object.assign(new Error(), { message: {} })],
  ['an error whose name is a bigint', () => Object.assign(new Error(), { name: 1n })],
  ['an error with a huge name', () => Object.assign(new Error(), { name: 'x'.repeat(2_000_000) })],
  [
    'an error whose message throws',
    () => Object.defineProperty(new Error(), 'message', { get: refuse }),
  ],
]

test.each(odd)('all work continues and reports when its function throws %s', async (_, make) => {
  await using group = await ensemble({ peers: 1 })
  const thrown = make()
  const reports: string[] = []
  const onError = (error: unknown, work: string): void => {
    reports.push(error === thrown ? work : 'another error')
  }
  const { app } = await memberOf(group, { onError })
  const fail = (): never => {
    throw thrown
  }
  const job = app.schedule('a', { everyMs: 1_000 }, fail)
  app.lead('a', fail)
  app.partitions('a', { count: 1 }, fail)
  const isThrown = (error: unknown): boolean => error === thrown
  expect(await app.once('a', fail).catch(isThrown)).toBe(true)
  expect(await app.lock('a', fail).catch(isThrown)).toBe(true)
  await group.advance(2_500)

  const names = ['lead a', 'partition 0 of a', 'schedule a']
  expect([...new Set(reports)].sort()).toEqual(names)
  for (const name of names) expect(reports.filter((one) => one === name).length).toBeGreaterThan(1)
  const error = { name: expect.any(String) as string, message: expect.any(String) as string }
  expect(await job.lastRun()).toMatchObject({ state: 'failed', error })
  expect(await app.once('a', () => 'again')).toBe('again')
  expect(await app.tryLock('a', () => 'free')).toEqual({ result: 'free' })
})

test('the default onError names the work, even if its error cannot be read', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group, { onError: undefined })
  const warnings = collectWarnings()
  const thrown: unknown = revoked()
  app.lead('a', () => {
    throw thrown
  })
  await group.advance(400)

  expect(warnings).toContain('lead a failed: a value that cannot be shown as text')
})

test('the default onError has one line for the message, and one for each frame of its stack', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group, { onError: undefined })
  const warnings = collectWarnings()
  app.lead('a', () => {
    throw new Error('no user ada\n    at login')
  })
  await group.advance(400)

  const [first, ...frames] = warnings.find((one) => one.includes('ada'))?.split('\n') ?? []
  expect(first).toBe('lead a failed: Error: no user ada\\n    at login')
  expect(frames[0]).toMatch(/^ +at .*thrown-values\.long\.test\.ts/)
})

test('the default onError reports the times that a job has missed in one line', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group, { onError: undefined })
  const warnings = collectWarnings()
  const job = app.schedule('report', '*/5 * * * * *', () => undefined)
  await group.advance(6_000)
  await job.stop()
  await group.advance(90_000)
  app.schedule('report', '*/5 * * * * *', () => undefined)
  await group.advance(6_000)

  expect(warnings).toContainEqual(expect.stringMatching(/^schedule report .* did not run for .*$/))
})

test('a result that the ensemble refuses ends the run, and the function does not run again', async () => {
  await using group = await ensemble({ peers: 1, limits: { maxDataBytes: 1_024 } })
  const [first, second] = [await memberOf(group), await memberOf(group)]
  const refused = { code: 'LIMIT_EXCEEDED' }

  await expect(first.app.once('a', () => 'x'.repeat(2_000))).rejects.toMatchObject(refused)
  await expect(second.app.once('a', hang)).resolves.toBeUndefined()
})

test('a job continues if the ensemble refuses the record of its error', async () => {
  await using group = await ensemble({ peers: 1, limits: { maxDataBytes: 1_024 } })
  const { app, errors } = await memberOf(group)
  let runCount = 0
  app.schedule('a', { everyMs: 1_000 }, () => {
    if ((runCount += 1) === 1) throw new Error('x'.repeat(1_000))
  })
  await group.advance(5_000)

  expect(runCount).toBeGreaterThan(2)
  expect(errors).toMatchObject([{ name: 'Error' }, { code: 'LIMIT_EXCEEDED' }])
})
