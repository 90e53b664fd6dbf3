/** `@QueueWorker()`, in virtual time. */
import { ConclaveModule, QueueWorker } from '@conclave/adapters/nest'
import { App, join, type QueueJob } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import {
  Injectable,
  Module,
  Scope,
  type INestApplicationContext,
  type Provider,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { expect, test } from 'vitest'

function startNest(group: TestEnsemble, providers: Provider[]): Promise<INestApplicationContext> {
  const join = { clock: group.clock, onError: () => undefined }
  const conclave = ConclaveModule.forRoot({ path: '/shop', source: group.peer(1), join })
  @Module({ imports: [conclave], providers })
  class Root {}
  return NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
}

test('the method runs the jobs of its queue, only after the modules are initialized', async () => {
  await using group = await ensemble({ peers: 1 })
  await using producer = await join(group.peer(1), '/shop', { clock: group.clock })
  const mails = producer.queue<string, string>('mails')
  await mails.add('ada', { id: 'early', keepMs: 60_000 })
  class Mailer {
    #greeting = 'not initialized'

    async onModuleInit(): Promise<void> {
      await group.advance(1_000)
      this.#greeting = 'hello'
    }

    @QueueWorker('mails')
    send({ data }: QueueJob<string>): string {
      return `${this.#greeting} ${data}`
    }
  }
  const nest = await startNest(group, [Mailer, { provide: 'alias', useExisting: Mailer }])

  expect(await mails.run('bob')).toBe('hello bob')
  expect((await mails.get('early'))?.result).toBe('hello ada')
  await nest.close()
  expect((await mails.counts()).workers).toBe(0)
})

test('the options of the worker and of the queue apply, and so does an outer decorator', async () => {
  await using group = await ensemble({ peers: 1 })
  const steps: string[] = []
  const Traced: MethodDecorator = (_target, _key, descriptor: PropertyDescriptor) => {
    const method = descriptor.value as (job: QueueJob) => unknown
    descriptor.value = function (this: object, job: QueueJob): unknown {
      steps.push('traced')
      return method.call(this, job)
    }
  }
  class Mailer {
    @Traced
    @QueueWorker('mails', { retry: { attempts: 2 }, maxBytes: 1_000_000 })
    send({ attempt }: QueueJob): never {
      steps.push(`attempt ${attempt}`)
      throw new Error('no such mailbox')
    }
  }
  const nest = await startNest(group, [Mailer])
  const mails = nest.get(App).queue('mails')

  await mails.add('ada')
  await group.advance(60_000)

  expect(steps).toEqual(['traced', 'attempt 1', 'traced', 'attempt 2'])
  expect(await mails.counts()).toMatchObject({ failed: 1, maxBytes: 1_000_000 })
  await nest.close()
})

test('a method has steps, and gets its signal', async () => {
  await using group = await ensemble({ peers: 1 })
  const seen: unknown[] = []
  class Orders {
    @QueueWorker('orders')
    async fulfil(job: QueueJob): Promise<void> {
      await job.step('charge', () => seen.push('charge'))
      seen.push(await job.waitFor('paid', { timeoutMs: 60_000 }))
    }
  }
  const nest = await startNest(group, [Orders])
  const orders = nest.get(App).queue('orders')

  const { id } = await orders.add(1)
  await group.advance(500)
  await orders.signal(id, 'paid', 'card')
  await group.advance(500)

  expect(seen).toEqual(['charge', { timedOut: false, value: 'card' }])
  await nest.close()
})

test('a method runs children, and compensates for their errors and for a cancellation', async () => {
  await using group = await ensemble({ peers: 1 })
  const seen: string[] = []
  class Orders {
    @QueueWorker('orders')
    async fulfil({ id, step, sleep, waitFor, run }: QueueJob): Promise<void> {
      try {
        await Promise.race([waitFor('approved', { timeoutMs: 60_000 }), sleep('cool-off', 5_000)])
        await run('ship', nest.get(App).queue('shipments'), id)
      } catch (error) {
        await step('refund', () => seen.push(`refund ${id}: ${(error as Error).message}`))
        throw error
      }
    }

    @QueueWorker('shipments')
    ship({ data, fatal }: QueueJob<string>): void {
      if (data === 'b') throw fatal(new Error('sold out'))
      seen.push(`ship ${data}`)
    }
  }
  const nest = await startNest(group, [Orders])
  const orders = nest.get(App).queue('orders')

  await orders.addAll(['a', 'b', 'c'].map((id) => ({ data: 1, id })))
  await orders.signal('a', 'approved')
  await group.advance(1_000)
  await orders.cancel('c')
  await group.advance(10_000)

  expect(seen).toEqual(['ship a', 'refund c: the job was cancelled', 'refund b: sold out'])
  await nest.close()
})

test('perGroup applies, and the method gets the group of its job', async () => {
  await using group = await ensemble({ peers: 1 })
  const started: unknown[] = []
  class Syncer {
    @QueueWorker('sync', { perGroup: { maxRunning: 1 } })
    sync(job: QueueJob): Promise<void> {
      started.push(job.group)
      return group.clock.sleep(1_000, job.signal)
    }
  }
  const nest = await startNest(group, [Syncer])

  await nest
    .get(App)
    .queue('sync')
    .addAll(['a', 'a', 'b'].map((one) => ({ data: 1, group: one })))
  await group.advance(500)

  expect(started.toSorted()).toEqual(['a', 'b'])
  await group.advance(2_000)
  await nest.close()
})

test.each([
  [15_000, 'finished'],
  [60_000, 'aborted'],
])(
  'at the shutdown, a job of %i ms is %s before the database closes, and no other starts',
  async (runMs, outcome) => {
    await using group = await ensemble({ peers: 1 })
    const steps: string[] = []
    class Mailer {
      @QueueWorker('mails', { concurrency: 1 })
      async send({ signal }: QueueJob): Promise<void> {
        steps.push('begun')
        await group.clock
          .sleep(runMs, signal)
          .finally(() => steps.push(signal.aborted ? 'aborted' : 'finished'))
      }

      onModuleDestroy(): void {
        steps.push('the database closes')
      }
    }
    const nest = await startNest(group, [Mailer])
    await nest
      .get(App)
      .queue('mails')
      .addAll([{ data: 'ada' }, { data: 'bob' }])
    await group.until(() => steps.length > 0)

    await nest.close()

    expect(steps).toEqual(['begun', outcome, 'the database closes'])
  },
)

test('a worker that could not run fails the start', async () => {
  await using group = await ensemble({ peers: 1 })
  const mailer = (options: object = {}): new () => object => {
    class Mailer {
      @QueueWorker('mails', options)
      send(): void {}
    }
    return Mailer
  }
  const scoped = mailer()
  Injectable({ scope: Scope.REQUEST })(scoped)

  await expect(startNest(group, [scoped])).rejects.toThrow(
    /send with @QueueWorker\(\) would never run/,
  )
  await expect(startNest(group, [mailer({ concurency: 2 })])).rejects.toThrow(/concurency/)
  await expect(startNest(group, [mailer(), mailer()])).rejects.toThrow(/mails/)
})

test('the decorator refuses a class, a static method, and a second queue for one method', () => {
  class Mailer {
    @QueueWorker('mails')
    send(): void {}
  }
  const decorate = QueueWorker('letters') as (target: object, key?: string) => void

  expect(() => decorate(Mailer)).toThrow(/on a class or a static method/)
  expect(() => decorate(Mailer, 'send')).toThrow(/on a class or a static method/)
  expect(() => decorate(Mailer.prototype, 'send')).toThrow(/twice/)
})
