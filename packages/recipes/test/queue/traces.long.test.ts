/** The traces of queues, as a real OpenTelemetry SDK records them. Times are virtual. */
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import {
  CompositePropagator,
  W3CBaggagePropagator,
  W3CTraceContextPropagator,
} from '@opentelemetry/core'
import { TracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace'
import type { App, QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { MemoryOutbox } from '../../../../test/support/postgres/memory-outbox.ts'
import { join } from '../../src/app/join.ts'
import { layout, memberOn } from './helpers.ts'

/** Registers an SDK until the test ends, and returns the list of the spans that have ended. */
function registerSdk(onSpan: () => void = () => undefined): ReadableSpan[] {
  const spans: ReadableSpan[] = []
  const processor = {
    onStart: onSpan,
    onEnd: (span: ReadableSpan) => void (onSpan(), spans.push(span)),
    forceFlush: () => Promise.resolve(),
    shutdown: () => Promise.resolve(),
  }
  const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()]
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }))
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(new CompositePropagator({ propagators }))
  onTestFinished(() => {
    for (const api of [trace, context, propagation]) api.disable()
  })
  return spans
}

function inSpan<T>(name: string, fn: () => T): Promise<Awaited<T>> {
  return trace.getTracer('test').startActiveSpan(name, async (span): Promise<Awaited<T>> => {
    try {
      return await fn()
    } finally {
      span.end()
    }
  })
}

/** Returns a line for each span, indented below its parent. */
function treeOf(spans: readonly ReadableSpan[], parent?: ReadableSpan): string[] {
  const children = spans.filter(
    ({ parentSpanContext }) => parentSpanContext?.spanId === parent?.spanContext().spanId,
  )
  return children.flatMap((span) => {
    const { 'conclave.job.outcome': outcome, 'error.type': type } = span.attributes
    const line = ([span.name, outcome, type].filter(Boolean) as string[]).join(', ')
    return [line, ...treeOf(spans, span).map((below) => `  ${below}`)]
  })
}

async function storedJobs(app: App): Promise<Record<string, unknown>[]> {
  const scan = (await app.session()).scan(layout.root, { depth: 'subtree' })
  const texts = (await Array.fromAsync(scan)).map(({ data }) => Buffer.from(data).toString())
  return texts
    .filter((text) => text.includes('"jobs":['))
    .flatMap((text) => (JSON.parse(text) as { jobs: Record<string, unknown>[] }).jobs)
}

test('one trace leads from a request through the attempts and steps of its job, in two processes', async () => {
  const spans = registerSdk()
  await using group = await ensemble({ peers: 2 })
  const [first, second] = [await memberOn(group, 1), await memberOn(group, 2)]
  const work = async ({ step, sleep, attempt }: QueueJob): Promise<void> => {
    await step('charge', () => {
      if (attempt === 1) throw new TypeError('declined')
      return inSpan('POST /charges', () => group.clock.sleep(5))
    })
    await sleep('a minute', 60_000)
    await step('remind', () => 'sent')
  }
  await inSpan('start', () => void first.app.queue('q').work(work))
  await inSpan('POST /orders', () => second.app.queue('q').add(7, { id: 'order-7' }))
  await group.advance(5_000)
  await first.app.close()
  second.app.queue('q').work(work)
  await group.advance(60_000)

  expect(treeOf(spans)).toEqual([
    'start',
    'POST /orders',
    '  send q',
    '    process q, retrying, TypeError',
    '      step charge, TypeError',
    '    process q, suspended',
    '      step charge',
    '        POST /charges',
    '    process q, done',
    '      step remind',
  ])
  expect(new Set(spans.slice(1).map((span) => span.spanContext().traceId)).size).toBe(1)
  const [send, failed] = ['send q', 'process q'].map((name) => spans.find((s) => s.name === name)!)
  const common = {
    'messaging.system': 'conclave',
    'messaging.destination.name': 'q',
    'messaging.message.id': 'order-7',
  }
  expect(send).toMatchObject({
    kind: SpanKind.PRODUCER,
    attributes: { ...common, 'messaging.operation.type': 'send' },
  })
  expect(failed).toMatchObject({
    kind: SpanKind.CONSUMER,
    attributes: { ...common, 'messaging.operation.type': 'process', 'conclave.job.attempt': 1 },
    status: { code: SpanStatusCode.ERROR, message: 'declined' },
    events: [{ name: 'exception' }],
    links: [{ context: { spanId: send!.spanContext().spanId } }],
  })
})

test('the trace continues through addAll, run, onFailed, and the retry of a failed job', async () => {
  const spans = registerSdk()
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOn(group, 1)).app.queue<string>('q')
  let isBroken = true
  const work = ({ data, fatal }: QueueJob<string>): void => {
    if (data === 'bad' && isBroken) throw fatal(new RangeError('bad'))
  }
  queue.work(work, { concurrency: 1, onFailed: () => undefined })
  await inSpan('batch', () => queue.addAll([{ data: 'good' }, { data: 'bad', id: 'bad' }]))
  await group.advance(1_000)
  isBroken = false
  await inSpan('operator', () => queue.retry('bad'))
  await inSpan('call', () => queue.run('good'))

  expect(treeOf(spans)).toEqual([
    'batch',
    '  send q',
    '    process q, done',
    '    process q, failed, RangeError',
    '    onFailed q, done',
    '    process q, done',
    'operator',
    'call',
    '  send q',
    '    process q, done',
  ])
  expect(spans[0]!.attributes).toMatchObject({ 'messaging.batch.message_count': 2 })
})

test('a job in a transaction keeps its trace and its runAt, whichever process moves it', async () => {
  const spans = registerSdk()
  await using group = await ensemble({ peers: 1 })
  const table = new MemoryOutbox()
  const host = { peer: undefined, database: table.connect(async (_, run) => run()) }
  const start = () => join(group.peer(1), '/shop', { clock: group.clock }, host)
  const [web, worker] = [await start(), await start()]
  const transaction = table.begin()
  const runAt = new Date(group.clock.now() + 30_000)
  await inSpan('POST /orders', () => web.queue('q').add(1, { tx: transaction.tx, runAt }))
  await web.close()
  transaction.commit()
  worker.queue('q').work(({ step }) => step('charge', () => 1))
  await group.advance(25_000)
  expect(spans).toHaveLength(2)
  await group.advance(6_000)

  expect(treeOf(spans)).toEqual([
    'POST /orders',
    '  send q',
    '    process q, done',
    '      step charge',
  ])
})

test('without an SDK a job stores no context, and it never joins the trace of work()', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOn(group, 1)
  await app.queue('q').add(1)
  expect(await storedJobs(app)).toEqual([{ at: 0, size: 1 }])

  const spans = registerSdk()
  await inSpan('start', () => void app.queue('q').work(() => inSpan('query', () => undefined)))
  await group.advance(1_000)
  expect(treeOf(spans)).toEqual(['start', 'process q, done', '  query'])
})

test('baggage reaches the job, unless it is too large to store', async () => {
  const spans = registerSdk()
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOn(group, 1)).app.queue('q')
  queue.work(() => propagation.getActiveBaggage()?.getEntry('tenant')?.value)
  const runWith = (value: string): Promise<unknown> => {
    const baggage = propagation.createBaggage({ tenant: { value } })
    return context.with(propagation.setBaggage(context.active(), baggage), () => queue.run(1))
  }

  expect([await runWith('acme'), await runWith('x'.repeat(600))]).toEqual(['acme', undefined])
  expect(treeOf(spans)).toEqual(['send q', '  process q, done', 'send q', '  process q, done'])
})

test('an add that is refused ends its span with the error', async () => {
  const spans = registerSdk()
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOn(group, 1)).app.queue('q', { maxBytes: 1_024 })

  await expect(queue.add('x'.repeat(2_000))).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  expect(treeOf(spans)).toEqual(['send q, LIMIT_EXCEEDED'])
})

test.each([0, 1])('a span processor that throws fails no job (%i)', async (remainder) => {
  let count = 0
  registerSdk(() => {
    if ((count += 1) % 2 === remainder) throw new Error('planned')
  })
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOn(group, 1)
  app.queue('q').work(({ step }) => step('one', () => 1))

  expect([await app.queue('q').run(0), errors]).toEqual([1, []])
})

test('a child continues the trace of its parent', async () => {
  const spans = registerSdk()
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOn(group, 1)
  app.queue('parts').work(() => 7)
  app.queue('q').work((job) => job.run('a', app.queue('parts'), 1))
  await inSpan('POST /orders', () => app.queue('q').run(1))
  expect(treeOf(spans).slice(1, 5)).toEqual([
    '  send q',
    expect.stringMatching(/^ {4}process q/),
    '      send parts',
    '        process parts, done',
  ])
})
