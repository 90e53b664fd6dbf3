/** `@QueueWorker()`: makes a method of a NestJS provider the worker of a queue. */
import type { DecoratedMethods, MethodMetadata } from './decorated-methods.ts'
import { CoordinationError } from '@conclave/core'
import type { App, QueueJob, QueueLimits, WorkerOptions } from '@conclave/recipes'

/** Options of `@QueueWorker()`: those of `work`, and those of `app.queue`. */
export type QueueWorkerOptions<Data = unknown> = WorkerOptions<Data> & QueueLimits

interface WorkerMetadata extends MethodMetadata {
  readonly queue: string
  readonly options: QueueWorkerOptions
}

const workerMetadata = Symbol('@QueueWorker()')

/**
 * Calls a method for each job of a queue, like `app.queue(queue).work()`. The method gets the `QueueJob`, and returns
 * its result. The worker starts after the `onModuleInit` hooks of all modules. The module `ConclaveModule` must be imported.
 */
export function QueueWorker<Data = unknown>(
  queue: string,
  options: QueueWorkerOptions<Data> = {},
): MethodDecorator {
  return (target, key) => {
    // Otherwise the queue would have no worker, and nobody would be told.
    if (typeof key !== 'string' || typeof target === 'function') {
      const message = `@QueueWorker() of queue ${queue} is on a class or a static method: put it on the method that runs a job`
      throw new CoordinationError('BAD_OPTION', message)
    }
    if (Reflect.hasOwnMetadata(workerMetadata, target, key)) {
      const message = `the method ${key} has @QueueWorker() twice: write a method for each queue`
      throw new CoordinationError('BAD_OPTION', message)
    }
    const metadata: WorkerMetadata = { target, queue, options: options as QueueWorkerOptions }
    Reflect.defineMetadata(workerMetadata, metadata, target, key)
  }
}

/** Starts the workers of one NestJS application. They end with its app. */
export class QueueWorkers {
  readonly #app: App
  readonly #methods: DecoratedMethods

  constructor(app: App, methods: DecoratedMethods) {
    this.#app = app
    this.#methods = methods
  }

  /** Throws for a wrong option, and for a second worker of a queue, which fails the start. */
  onApplicationBootstrap(): void {
    for (const [instance, key] of this.#methods.find(workerMetadata)) {
      const { queue, options } = Reflect.getMetadata(
        workerMetadata,
        instance,
        key,
      ) as WorkerMetadata
      const { maxBytes, maxRunning, rate, perGroup, keep, ...workerOptions } = options
      // Call through the instance, so that other decorators run too.
      const run = (job: QueueJob): unknown =>
        (Reflect.get(instance, key) as (job: QueueJob) => unknown).call(instance, job)
      this.#app
        .queue(queue, { maxBytes, maxRunning, rate, perGroup, keep })
        .work(run, workerOptions)
    }
  }
}
