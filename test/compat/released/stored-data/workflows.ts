/** Samples of jobs with steps, in every state. Each must continue to its result, and repeat no saved step. */
import assert from 'node:assert/strict'
import type { Queue, QueueJob } from 'conclave/recipes'
import { assertSameJobs, inState, jobsOf } from './jobs.ts'
import { beyondJson, dayMs, eventually, sample } from './sample.ts'

/** What a workflow does between its two steps, and how the second one fails in the release. */
interface Order {
  readonly sleepMs?: number
  readonly timeoutMs?: number
  readonly failure?: 'passing' | 'fatal'
}

/** Longer than the writer takes to stop its worker. The checker waits for its end. */
const briefMs = 10_000
const retry = { attempts: 2, backoffMs: dayMs, maxBackoffMs: dayMs }

/** Runs a workflow. `onStep` is called inside each step, and returns its result. */
async function fulfil(job: QueueJob, onStep: (name: string) => unknown): Promise<object> {
  const { sleepMs, timeoutMs } = job.data as Order
  const charge = await job.step('charge', () => onStep('charge'))
  if (sleepMs !== undefined) await job.sleep('cool-off', sleepMs)
  const answer = timeoutMs === undefined ? undefined : await job.waitFor('approved', { timeoutMs })
  const approval = answer?.timedOut === true ? 'timed out' : answer?.value
  return { charge, approval, ship: await job.step('ship', () => onStep('ship')) }
}

/** The work of the release. */
function begin(job: QueueJob): Promise<object> {
  return fulfil(job, (name) => {
    const { failure } = job.data as Order
    if (name === 'charge') return beyondJson
    if (failure === undefined) return 'by the release'
    const error = new RangeError('no stock')
    throw failure === 'fatal' ? job.fatal(error) : error
  })
}

/** Works with today's code. Throws unless the jobs end with these approvals, and only their second steps run, each once. */
async function finish(queue: Queue, approvals: Readonly<Record<string, unknown>>): Promise<void> {
  const ran: string[] = []
  const worker = queue.work((job) =>
    fulfil(job, (name) => {
      ran.push(`${name} ${job.id}`)
      return 'today'
    }),
  )
  for (const [id, approval] of Object.entries(approvals)) {
    const { result } = await inState(queue, id, 'done')
    assert.deepEqual(result, { charge: beyondJson, approval, ship: 'today' }, id)
  }
  await worker.stop()
  const expected = Object.keys(approvals).map((id) => `ship ${id}`)
  assert.deepEqual(ran.toSorted(), expected.toSorted())
}

export const workflowSamples = {
  'workflows that sleep, wait, retry, have failed or are done': sample({
    since: '0.13.0',
    async write({ join }) {
      const queue = (await join()).queue('workflows')
      const worker = queue.work(begin)
      const orders = [
        ['done', {}, 'done'],
        ['failed', { failure: 'fatal' }, 'failed'],
        ['retrying', { failure: 'passing' }, 'delayed'],
        ['sleeping', { sleepMs: dayMs }, 'delayed'],
        ['waiting', { timeoutMs: dayMs }, 'delayed'],
        ['waiting for years', { timeoutMs: 3_650 * dayMs }, 'delayed'],
        ['signalled early', { sleepMs: dayMs, timeoutMs: dayMs }, 'delayed'],
        ['woken', { timeoutMs: dayMs }, 'delayed'],
      ] as const
      for (const [id, order] of orders) await queue.add(order, { id, retry, keepMs: dayMs })
      for (const [id, , state] of orders) await inState(queue, id, state)
      await worker.stop()
      for (const id of ['signalled early', 'woken']) await queue.signal(id, 'approved', beyondJson)
      return jobsOf(queue)
    },
    async check({ join }, jobs) {
      const queue = (await join()).queue('workflows')
      assertSameJobs(await jobsOf(queue), jobs)
      const counts = { sleeping: 2, awaitingSignal: 2, retrying: 1, waiting: 1, failed: 1, done: 1 }
      assert.partialDeepStrictEqual(await queue.counts(), counts)
      assert.partialDeepStrictEqual((await queue.get('done'))?.result, { ship: 'by the release' })

      for (const id of ['failed', 'retrying', 'sleeping', 'signalled early'])
        assert.equal(await queue.retry(id), true, id)
      // Only the first signal of a name counts.
      for (const id of ['waiting', 'waiting for years', 'signalled early', 'woken'])
        assert.equal(await queue.signal(id, 'approved', 'late'), true, id)
      await finish(queue, {
        failed: undefined,
        retrying: undefined,
        sleeping: undefined,
        waiting: 'late',
        'waiting for years': 'late',
        'signalled early': beyondJson,
        woken: beyondJson,
      })
    },
  }),

  'a sleep and a wait that end by themselves': sample({
    since: '0.13.0',
    async write({ join }) {
      const queue = (await join()).queue('deadlines')
      const worker = queue.work(begin)
      const orders = { sleeping: { sleepMs: briefMs }, waiting: { timeoutMs: briefMs } }
      for (const [id, order] of Object.entries(orders))
        await queue.add(order, { id, keepMs: dayMs })
      for (const id of Object.keys(orders)) await inState(queue, id, 'delayed')
      await worker.stop()
    },
    async check({ join }) {
      await finish((await join()).queue('deadlines'), { sleeping: undefined, waiting: 'timed out' })
    },
  }),

  'a workflow that was in its second step': sample({
    since: '0.13.0',
    async write({ joinUntilEnd }) {
      const queue = (await joinUntilEnd('/warehouse')).queue('interrupted')
      await queue.add({}, { id: 'shipping', keepMs: dayMs })
      await new Promise((onShipping) => {
        queue.work((job) =>
          fulfil(job, (name) =>
            name === 'charge' ? beyondJson : new Promise(() => onShipping(name)),
          ),
        )
      })
    },
    async check({ joinUntilEnd }) {
      await finish((await joinUntilEnd('/warehouse')).queue('interrupted'), { shipping: undefined })
    },
  }),

  'a failed workflow whose onFailed is due': sample({
    since: '0.13.0',
    async write({ join }) {
      const queue = (await join()).queue('hooks')
      await queue.add({ failure: 'fatal' }, { id: 'failed', keepMs: dayMs })
      // The pause keeps the hook from starting.
      const worker = queue.work((job) => queue.pause().then(() => begin(job)), {
        onFailed: () => undefined,
      })
      assert.equal((await inState(queue, 'failed', 'failed')).onFailed, 'due')
      await worker.stop()
      return jobsOf(queue)
    },
    async check({ join }, jobs) {
      const queue = (await join()).queue('hooks')
      assertSameJobs(await jobsOf(queue), jobs)

      const calls: string[] = []
      const worker = queue.work(() => void calls.push('the job'), {
        onFailed: ({ id }, { message }) => calls.push(`${id}: ${message}`),
      })
      await queue.resume()
      await eventually(async () => (await queue.get('failed'))?.onFailed === 'done' || undefined)
      await worker.stop()
      assert.deepEqual(calls, ['failed: no stock'])

      assert.equal(await queue.retry('failed'), true)
      await finish(queue, { failed: undefined })
    },
  }),
}
