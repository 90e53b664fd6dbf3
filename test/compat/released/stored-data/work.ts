/** Samples of the recipes that run work: tokens, `once`, jobs, stored schedules and checkpoints. */
import assert from 'node:assert/strict'
import type { App, Clock, JobRecord, When } from 'conclave/recipes'
import { isAtLeast, type Version } from '../../../support/releases.ts'
import { beyondJson, dayMs, eventually, json, sample } from './sample.ts'

const yearly = '0 0 1 1 *'
const never = (): unknown => assert.fail('the function has run again')

/** Returns the fencing token of each kind of owner. */
async function tokensOf(app: App): Promise<bigint[]> {
  return [
    await app.lock('invoice/7', ({ token }) => token),
    await app.readLock('invoice/7', ({ token }) => token),
    await app.semaphore('exports', 2, ({ token }) => token),
    await new Promise<bigint>((resolve) => app.lead('boss', ({ token }) => resolve(token))),
  ]
}

function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve()))
}

/** Each way to name this time that a release has accepted. Later ones refuse some for new schedules. */
function spellingsOf(due: Date): Record<string, readonly [When | Date, string?]> {
  const [date = '', time = ''] = due.toISOString().split(/[T.]/)
  const [year, month, day] = date.split('-')
  const [second, minute, hour] = [due.getUTCSeconds(), due.getUTCMinutes(), due.getUTCHours()]
  return {
    date: [due],
    iso: [due.toISOString()],
    'iso with a space': [`${date} ${time}`],
    http: [due.toUTCString()],
    'name of the month': [due.toUTCString().slice(5, -4)],
    slashes: [`${year}/${month}/${day} ${time}`],
    'month first': [`${month}.${day}.${year} ${time}`],
    cron: [`${second} ${minute} ${hour} * * *`],
    'question mark': [`${second} ${minute} * * ? *`],
    'empty zone': [`${second} ${minute} ${hour} * * *`, ''],
    'IANA zone': [`${second} ${minute} ${(hour + 9) % 24} * * *`, 'Asia/Tokyo'],
    // ICU takes this for Bangladesh.
    'abbreviated zone': [`${second} ${minute} ${(hour + 6) % 24} * * *`, 'BST'],
  }
}

/** The first release that refuses a spelling for a new schedule. */
const refusedSince: Readonly<Record<string, Version>> = {
  'month first': '0.3.0',
  http: '0.11.0',
  'name of the month': '0.11.0',
  slashes: '0.11.0',
  'question mark': '0.11.0',
  'empty zone': '0.11.0',
  'abbreviated zone': '0.11.0',
}

/** A clock that shows this time now. */
async function clockAt(ms: number): Promise<Clock> {
  const { systemClock } = await import('conclave/recipes')
  const aheadMs = ms - Date.now()
  return { ...systemClock, now: () => Date.now() + aheadMs }
}

/** The part of a record that every release has. */
function summaryOf({ state, by, plannedAt, startedAt, error }: JobRecord): object {
  return { state, by, plannedAt, startedAt, error }
}

export const workSamples = {
  tokens: sample({
    since: '0.1.0',
    write: async ({ join }) => tokensOf(await join()),
    async check({ join }, before) {
      const highest = before.reduce((one, other) => (one > other ? one : other))
      for (const token of await tokensOf(await join()))
        assert.ok(token > highest, `the token ${token} follows ${highest}`)
    },
  }),

  once: sample({
    since: '0.1.0',
    async write({ join, version }) {
      const app = await join()
      await app.once('migration/1', () => json)
      await app.once('no result', () => undefined)
      await assert.rejects(app.once('failed', () => Promise.reject(new RangeError('too far'))))
      if (isAtLeast(version, '0.2.0')) await app.once('invoice 7', () => 7, { keepMs: dayMs })
    },
    async check({ join, version }) {
      const app = await join()
      assert.deepEqual(await app.once('migration/1', never), json)
      await app.once('no result', never)
      await assert.rejects(app.once('failed', never, { failed: 'keep' }), /too far/)
      assert.equal(await app.once('failed', () => 'again'), 'again')
      if (isAtLeast(version, '0.2.0')) assert.equal(await app.once('invoice 7', never), 7)
    },
  }),

  jobs: sample({
    since: '0.1.0',
    async write({ join }) {
      const job = (await join()).schedule('tick', { everyMs: 1_000 }, () => undefined)
      await eventually(async () => (await job.lastRun())?.state === 'done' || undefined)
      await job.stop()
      return (await job.lastRun())!.plannedAt.getTime()
    },
    async check({ join }, lastMs) {
      // With a clock that is behind, only the stored record keeps a time from running twice.
      const app = await join(await clockAt(lastMs - 500))
      const times: number[] = []
      app.schedule('tick', { everyMs: 1_000 }, ({ plannedAt }) => times.push(plannedAt.getTime()))
      assert.ok((await eventually(() => times[0])) > lastMs, 'a time has run twice')
    },
  }),

  'histories, causes and pauses of jobs': sample({
    since: '0.2.0',
    async write({ join }) {
      const cause = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
      const errors = [new TypeError('no report', { cause })]
      const job = (await join()).schedule('report', yearly, () => {
        const error = errors.pop()
        if (error !== undefined) throw error
      })
      for (const state of ['failed', 'done']) {
        await job.runNow()
        await eventually(async () => (await job.lastRun())?.state === state || undefined)
      }
      await job.pause()
      return (await job.history()).map(summaryOf)
    },
    async check({ join, version }, history) {
      const job = (await join()).schedule('report', yearly, never)
      const records = await job.history()
      assert.deepEqual(records.map(summaryOf), history)
      assert.equal(records[1]?.error?.message, 'no report')
      if (isAtLeast(version, '0.8.0'))
        assert.equal(records[1].error.causes?.[0]?.code, 'ECONNREFUSED')
      assert.equal(await job.nextRun(), undefined)
      await job.resume()
      assert.ok((await job.nextRun()) instanceof Date)
    },
  }),

  'stored schedules': sample({
    since: '0.2.0',
    async write({ join, version }) {
      // A member runs nothing if its clock is wrong by more than 30 minutes.
      const due = new Date(Math.ceil(Date.now() / 1_000) * 1_000 + 20 * 60_000)
      const plans = (await join()).schedules('reminders')
      const keys: string[] = []
      for (const [key, [when, timeZone]] of Object.entries(spellingsOf(due))) {
        const refusing = refusedSince[key]
        if (refusing !== undefined && isAtLeast(version, refusing)) continue
        await plans.set(key, when, { timeZone, data: json })
        keys.push(key)
      }
      await plans.set('interval', { everyMs: 20 * dayMs })
      if (isAtLeast(version, '0.3.0')) await plans.pause('interval')
      return { due, keys }
    },
    async check({ join, version }, { due, keys }) {
      const app = await join(await clockAt(due.getTime() - 500))
      const runs = new Map<string, unknown>()
      const plans = app.schedules('reminders', ({ key, plannedAt, data }) =>
        runs.set(key, { plannedAt, data }),
      )
      const interval = await plans.get('interval')
      assert.deepEqual(interval?.when, { everyMs: 20 * dayMs })
      assert.equal(interval.isPaused, isAtLeast(version, '0.3.0'))
      assert.equal((await plans.list()).plans.length, keys.length + 1)
      for (const key of keys)
        assert.deepEqual(await eventually(() => runs.get(key)), { plannedAt: due, data: json }, key)
    },
  }),

  checkpoints: sample({
    since: '0.2.0',
    async write({ join }) {
      const app = await join()
      const tokens: bigint[] = []
      app.partitions('streams', { count: 2 }, async ({ partition, commit, token, signal }) => {
        await commit({ partition, json })
        tokens.push(token)
        await untilAborted(signal)
      })
      await eventually(() => tokens[1])
      return tokens
    },
    async check({ join }, tokens) {
      const app = await join()
      const found: unknown[] = []
      app.partitions('streams', { count: 2 }, async ({ partition, checkpoint, token, signal }) => {
        found[partition] = { checkpoint, hasRisen: tokens.every((old) => token > old) }
        await untilAborted(signal)
      })
      for (const partition of [0, 1]) {
        const expected = { checkpoint: { partition, json }, hasRisen: true }
        assert.deepEqual(await eventually(() => found[partition]), expected)
      }
    },
  }),

  // These recipes store JSON, and an exact copy beside it.
  'values beyond JSON in once, schedules and checkpoints': sample({
    since: '0.11.0',
    async write({ join }) {
      const app = await join()
      await app.once('exact', () => beyondJson)
      await app.schedules('exact').set('rare', { everyMs: 3_000 * dayMs }, { data: beyondJson })
      await new Promise<void>((resolve, reject) => {
        app.partitions('exact', { count: 1 }, async ({ commit, signal }) => {
          await commit(beyondJson).then(resolve, reject)
          await untilAborted(signal)
        })
      })
    },
    async check({ join }) {
      const app = await join()
      assert.deepEqual(await app.once('exact', never), beyondJson)
      const { when, data } = (await app.schedules('exact').get('rare'))!
      assert.deepEqual({ when, data }, { when: { everyMs: 3_000 * dayMs }, data: beyondJson })
      const found = await new Promise((resolve) => {
        app.partitions('exact', { count: 1 }, async ({ checkpoint, signal }) => {
          resolve(checkpoint)
          await untilAborted(signal)
        })
      })
      assert.deepEqual(found, beyondJson)
    },
  }),
}
