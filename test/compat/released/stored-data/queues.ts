/** Samples of queues, with jobs in every state. */
import assert from 'node:assert/strict'
import { propagation, trace } from '@opentelemetry/api'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { TracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace'
import { sleep } from '../../../support/processes/waiting.ts'
import { assertSameJobs, inState, jobsOf } from './jobs.ts'
import { beyondJson, dayMs, eventually, json, sample } from './sample.ts'

const limits = { maxRunning: 3, rate: { limit: 1_000, windowMs: 60_000 }, maxBytes: 2 ** 20 }
/** Larger than what jobs that are stored together may have. */
const large = 'x'.repeat(200_000)

/** Turns tracing on for the whole process. Returns a function that awaits the span of a name. */
function startTracing(): (name: string) => Promise<ReadableSpan> {
  const ended = new Map<string, ReadableSpan>()
  const processor = {
    onStart: () => undefined,
    onEnd: (span: ReadableSpan) => void ended.set(span.name, span),
    forceFlush: () => Promise.resolve(),
    shutdown: () => Promise.resolve(),
  }
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }))
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  return (name) => eventually(() => ended.get(name))
}

export const queueSamples = {
  'waiting and delayed jobs of a paused queue': sample({
    since: '0.12.0',
    async write({ join }) {
      const queue = (await join()).queue('waiting', limits)
      await queue.pause()
      await queue.addAll([1, 2, 3].map((data) => ({ data, key: 'ada' })))
      await queue.add('replaced', { id: 'receipt' })
      await queue.add(beyondJson, { id: 'receipt', replace: true })
      await queue.add(large)
      await queue.add('urgent', { priority: -1 })
      await queue.add('removed', { id: 'removed' })
      await queue.remove('removed')
      await queue.add(json, { id: 'tomorrow', delayMs: dayMs })
      return jobsOf(queue)
    },
    async check({ join }, jobs) {
      const queue = (await join()).queue('waiting')
      const counts = { waiting: 6, delayed: 1, isPaused: true, maxBytes: limits.maxBytes }
      assert.partialDeepStrictEqual(await queue.counts(), counts)
      assertSameJobs(await jobsOf(queue), jobs)
      assert.equal((await queue.add('again', { id: 'receipt' })).isNew, false)

      const ran: unknown[] = []
      queue.work(({ data }) => void ran.push(data), { concurrency: 1 })
      await queue.resume()
      await eventually(() => ran[5])
      const ofKey = ran.filter((data) => typeof data === 'number')
      const others = ran.filter((data) => typeof data !== 'number')
      assert.deepEqual(
        { ofKey, others },
        { ofKey: [1, 2, 3], others: ['urgent', beyondJson, large] },
      )
      assert.deepEqual((await inState(queue, 'tomorrow', 'delayed')).data, json)
    },
  }),

  'done and failed jobs, and those that wait for a retry': sample({
    since: '0.12.0',
    async write({ join }) {
      const queue = (await join()).queue('ended')
      const worker = queue.work(async ({ id, fatal, later, update }) => {
        if (id === 'done') return beyondJson
        await update('updated')
        if (id === 'postponed') throw later(dayMs)
        const error = new RangeError('too far')
        throw id === 'failed' ? fatal(error) : error
      })
      const retry = { attempts: 2, backoffMs: dayMs, maxBackoffMs: dayMs }
      const states = {
        done: 'done',
        failed: 'failed',
        retried: 'delayed',
        postponed: 'delayed',
      } as const
      for (const [id, state] of Object.entries(states)) {
        await queue.add(json, { id, retry, keepMs: dayMs })
        await inState(queue, id, state)
      }
      await worker.stop()
      return jobsOf(queue)
    },
    async check({ join }, jobs) {
      const queue = (await join()).queue('ended')
      assertSameJobs(await jobsOf(queue), jobs)
      assert.partialDeepStrictEqual(await queue.counts(), { done: 1, failed: 1, delayed: 2 })
      assert.deepEqual((await queue.get('done'))?.result, beyondJson)
      for (const id of ['failed', 'retried'])
        assert.equal((await queue.get(id))?.error?.message, 'too far')

      queue.work(({ data }) => data)
      assert.equal(await queue.retry('failed'), true)
      assert.equal((await inState(queue, 'failed', 'done')).result, 'updated')
    },
  }),

  'a job that was running, and the next of its key': sample({
    since: '0.12.0',
    async write({ joinUntilEnd }) {
      const queue = (await joinUntilEnd('/mailer')).queue('running')
      await queue.addAll(['first', 'next'].map((id) => ({ id, data: id, key: 'ada' })))
      queue.work(async ({ progress, update }) => {
        await update('half of the first')
        progress(0.5)
        await new Promise(() => undefined)
      })
      await eventually(async () => (await queue.get('first'))?.progress)
    },
    async check({ joinUntilEnd }) {
      const queue = (await joinUntilEnd('/mailer')).queue('running')
      const ran: unknown[] = []
      const worker = queue.work(({ data, attempt }) => void ran.push([data, attempt]))
      await eventually(() => ran[1])
      await worker.stop()
      assert.deepEqual(ran, [
        ['half of the first', 1],
        ['next', 1],
      ])
    },
  }),

  'groups, and their limits': sample({
    since: '0.13.0',
    async write({ join }) {
      const queue = (await join()).queue('tenants', { perGroup: { maxRunning: 1 } })
      await queue.addAll([1, 2, 3].map((data) => ({ data, group: 'ada' })))
      await queue.add(4, { group: 'bob' })
      return jobsOf(queue)
    },
    async check({ join }, jobs) {
      const queue = (await join()).queue('tenants')
      assertSameJobs(await jobsOf(queue), jobs)
      assert.partialDeepStrictEqual(await queue.counts(), { waitingGroups: 2, largestGroup: 3 })

      const events: string[] = []
      queue.work(
        async ({ data, group }) => {
          events.push(`${group} begins ${String(data)}`)
          await sleep(100)
          events.push(`${group} ends ${String(data)}`)
        },
        { concurrency: 4 },
      )
      await eventually(() => events[7])
      assert.deepEqual(
        events.filter((event) => event.startsWith('ada')),
        [1, 2, 3].flatMap((data) => [`ada begins ${data}`, `ada ends ${data}`]),
      )
      assert.ok(events.indexOf('bob begins 4') < events.indexOf('ada begins 3'), 'bob has his turn')
    },
  }),

  'the trace of a job': sample({
    since: '0.13.0',
    async write({ join }) {
      const spanOf = startTracing()
      await (await join()).queue('traced').add(1)
      const { traceId, spanId } = (await spanOf('send traced')).spanContext()
      return { traceId, spanId }
    },
    async check({ join }, sender) {
      const spanOf = startTracing()
      const queue = (await join()).queue('traced')
      queue.work(() => undefined)
      assert.partialDeepStrictEqual((await spanOf('process traced')).parentSpanContext, sender)
    },
  }),
}
