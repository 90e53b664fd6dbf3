/**
 * `@Once()` for jobs of `@nestjs/schedule`. Without options, the timer of NestJS calls the method, and fires.ts decides
 * which process runs it. With options, the method becomes a job of `app.schedule`, because no NestJS timer would
 * trigger a retry after a crash. A *fire* is one scheduled time of a job.
 */
import type { ModuleRef } from '@nestjs/core'
import type { SchedulerRegistry } from '@nestjs/schedule'
import type { DecoratedMethods, MethodMetadata } from './decorated-methods.ts'
import { CoordinationError } from '@conclave/core'
import { systemClock, type App, type Job, type JobOptions, type JobRun } from '@conclave/recipes'
import { fireHostOf } from '../cron/fire-host.ts'
import { FireWaits } from '../cron/fire-waits.ts'
import { claimFire } from '../cron/fires.ts'
import { timerStartMs } from '../cron/timer-start.ts'
import { scheduledFire } from '../cron/scheduled-fire.ts'

type Timer = ReturnType<SchedulerRegistry['getCronJob']>
type Method = (this: object, ...args: unknown[]) => unknown

/** Options of `@Once()`: those of `app.schedule`. The time zone is that of `@Cron()`. */
export type OnceJobOptions = Omit<JobOptions, 'timeZone'>

/** The metadata that `@Once()` stores for a method. */
interface OnceMetadata extends MethodMetadata {
  readonly options: OnceJobOptions | undefined
}

/** The metadata that `@Cron()` stores for a method. */
interface CronMetadata {
  readonly name: string
  readonly cronTime: string | { valueOf(): number }
  readonly timeZone?: string
  readonly utcOffset?: number
  readonly disabled?: boolean
  readonly initialDelay?: number
  readonly waitForCompletion?: boolean
}

const onceMetadata = Symbol('@Once()')
/** Maps each provider or controller to the `OnceJobs` of its application. */
const jobsOf = new WeakMap<object, OnceJobs>()
/** Runs that `app.schedule` is passing to their method. This distinguishes its calls from those of the NestJS timer. */
const scheduledRuns = new WeakSet<object>()

/** The metadata with the options of `@Cron()`. */
const cronMetadata = 'SCHEDULE_CRON_OPTIONS'
const timeoutMs = 4_000
/** Extra time for which a claim is kept, to allow for clock skew. */
const minKeepMs = 60_000
/**
 * How long a job with options keeps its claim. Only NestJS timers compete for it, and they are at most seconds late.
 */
const scheduledKeepMs = 600_000

/**
 * Lets one process run each scheduled time of a job, at most once. Put it below `@Cron()`, which
 * needs a name: `@Cron('0 3 * * *', { name: 'report' })`. The module `ConclaveModule` must be imported.
 *
 * If no process has run the last scheduled time, the next one that starts runs it. A direct call of the method also counts as a
 * run of that time.
 *
 * With options, such as `{ retry: { attempts: 3 } }`, the method is a job of `app.schedule` under that name. It gets the
 * `JobRun` as its argument, and a direct call does nothing.
 */
export function Once(options?: OnceJobOptions): MethodDecorator {
  return (target, key, descriptor: PropertyDescriptor) => {
    const method = descriptor.value as Method
    const once: Method = async function (...args) {
      const jobs = jobsOf.get(this)
      if (jobs === undefined) {
        const message = `@Once() of ${String(key)} has no app: import ConclaveModule`
        throw new CoordinationError('BAD_OPTION', message)
      }
      if (options === undefined) return jobs.fire(cronOf(this, key), () => method.apply(this, args))
      return scheduledRuns.delete(args[0] as object) ? method.apply(this, args) : undefined
    }
    // Copy the metadata that inner decorators have attached to the original method.
    for (const name of Reflect.getMetadataKeys(method) as unknown[]) {
      Reflect.defineMetadata(name, Reflect.getMetadata(name, method), once)
    }
    Reflect.defineMetadata(onceMetadata, { target, options } satisfies OnceMetadata, target, key)
    descriptor.value = once
  }
}

/** Finds and runs the `@Once()` methods of one NestJS application. */
export class OnceJobs {
  readonly #app: App
  readonly #decorated: DecoratedMethods
  readonly #moduleRef: ModuleRef
  /** By the names of their jobs. */
  readonly #methods = new Map<string, readonly [instance: object, key: string]>()
  readonly #scheduled = new Map<string, Job>()
  #registry: SchedulerRegistry | undefined
  #waits: FireWaits | undefined

  constructor(app: App, decorated: DecoratedMethods, moduleRef: ModuleRef) {
    this.#app = app
    this.#decorated = decorated
    this.#moduleRef = moduleRef
  }

  /** Finds the methods with `@Once()`. Throws `BAD_OPTION` if one could never run, so that the start fails, not the job. */
  async onModuleInit(): Promise<void> {
    for (const [instance, key] of this.#decorated.find(onceMetadata)) {
      this.#methods.set(cronOf(instance, key).name, [instance, key])
      jobsOf.set(instance, this)
    }
    if (this.#methods.size === 0) return
    // Import lazily: applications without such jobs need not install the package.
    const { SchedulerRegistry } = await import('@nestjs/schedule')
    const registry: SchedulerRegistry = this.#moduleRef.get(SchedulerRegistry, { strict: false })
    this.#registry = registry
    // No event tells when NestJS starts a timer, and with `cronJobs: false` it starts none.
    const addCronJob = registry.addCronJob.bind(registry)
    registry.addCronJob = (name, timer) => {
      addCronJob(name, timer)
      this.#onTimer(name, timer)
    }
  }

  /** Returns the job of a method whose `@Once()` has options, by the name in its `@Cron()`. Throws `BAD_ARGUMENT` if there is none. */
  get(name: string): Job {
    const job = this.#scheduled.get(name)
    if (job !== undefined) return job
    const message = `there is no job ${JSON.stringify(name)}: it needs @Cron() with that name and @Once() with options, and the application must have started`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }

  /** Calls the method if this process wins the job's current fire. The grace period of a shutdown covers the call. */
  fire({ name, waitForCompletion }: CronMetadata, method: () => unknown): Promise<unknown> {
    return this.#app.duringGrace(`job ${name}`, async () => {
      if (!(await this.#claimCurrentFire(name))) return undefined
      if (waitForCompletion !== true) return method()
      return (await this.#app.tryLock(`job ${name}`, () => method()))?.result
    })
  }

  /** Begins a job when NestJS has made its timer. Throws `BAD_OPTION`, which fails the start. */
  #onTimer(name: string, timer: Timer): void {
    const [instance, key] = this.#methods.get(name) ?? []
    if (instance === undefined || key === undefined) return
    this.#methods.delete(name)
    const { options } = Reflect.getMetadata(onceMetadata, instance, key) as OnceMetadata
    const cron = cronOf(instance, key)
    if (options === undefined) return void this.#makeUpMissed(cron, timer)
    if (cron.disabled === true) return
    const job = this.#app.schedule(
      name,
      whenOf(key, cron, timer),
      (run) => this.#runScheduled(instance, key, run),
      {
        ...options,
        // As in NestJS.
        timeZone:
          cron.timeZone === undefined || cron.timeZone === ''
            ? new Intl.DateTimeFormat().resolvedOptions().timeZone
            : cron.timeZone,
      },
    )
    this.#scheduled.set(name, job)
  }

  /** Fires a job's timer for its last scheduled time. That does nothing if a process has claimed the time. */
  async #makeUpMissed(cron: CronMetadata, timer: Timer): Promise<void> {
    const { name, cronTime, timeZone, utcOffset, disabled = false } = cron
    // The claim of a single date expires, although no later time follows.
    if (typeof cronTime !== 'string') return
    try {
      const timing = JSON.stringify([cronTime, timeZone, utcOffset, disabled])
      const startMs = await timerStartMs(this.#app, name, timing)
      // `cron` has renamed `running` to `isActive`.
      const { isActive, running } = timer as { isActive?: boolean; running?: boolean }
      if ((isActive ?? running) !== true || timer.lastDate()) return
      if (scheduledFire(timer, systemClock.now()).plannedMs > startMs) await timer.fireOnTick()
    } catch (error) {
      if (this.#app.health().state !== 'closed') this.#app.reportError(error, `schedule ${name}`)
    }
  }

  async #claimCurrentFire(name: string): Promise<boolean> {
    // The first fire can come while the job is created, before the registry has it.
    await Promise.resolve()
    const job = this.#registry?.getCronJob(name)
    if (job === undefined) return false
    const { plannedMs, periodMs } = scheduledFire(
      job,
      job.lastDate()?.getTime() ?? systemClock.now(),
    )
    // However late a process is, `scheduledFire` never returns a fire that is older than a period.
    return this.#claimFire(name, new Date(plannedMs), 2 * periodMs + minKeepMs)
  }

  async #claimFire(name: string, plannedAt: Date, keepMs: number): Promise<boolean> {
    const host = fireHostOf(this.#app)
    const fire = { parent: `${this.#app.path}/fires`, key: `${name}:${plannedAt.toISOString()}` }
    this.#waits ??= new FireWaits(host, timeoutMs)
    const claim = this.#waits.during(name, (wait) => claimFire(host, { ...fire, keepMs, wait }))
    return (await claim) === true
  }

  /** Runs a method whose `@Once()` has options, for one run of `app.schedule`. */
  async #runScheduled(instance: object, key: string, run: JobRun): Promise<void> {
    const { name } = cronOf(instance, key)
    // Claim the fire too: during the deploy that adds the options, old processes still run the job from their timers.
    const hasTimer = run.attempt === 1 && !run.isManual
    if (hasTimer && !(await this.#claimFire(name, run.plannedAt, scheduledKeepMs))) {
      // A claim also fails if the app closes.
      run.signal.throwIfAborted()
      return
    }
    scheduledRuns.add(run)
    // Call through the instance, so that outer decorators run too.
    await (Reflect.get(instance, key) as Method).call(instance, run)
    if (!scheduledRuns.has(run)) return
    const message = `the method ${key} did not run: a decorator above @Once() must call it with its arguments, and await it`
    throw new CoordinationError('BAD_OPTION', message)
  }
}

/** Returns the times of a job for `app.schedule`. Throws `BAD_OPTION` for an option of `@Cron()` that it cannot honour. */
function whenOf(
  key: string,
  { cronTime, utcOffset, initialDelay = 0 }: CronMetadata,
  timer: Timer,
): string {
  const refuse = (option: string, advice: string): CoordinationError =>
    new CoordinationError(
      'BAD_OPTION',
      `@Cron() of ${key} has ${option}, and @Once() has options: ${advice}`,
    )
  if (utcOffset !== undefined)
    throw refuse(`utcOffset ${String(utcOffset)}`, 'use timeZone instead')
  if (initialDelay > 0)
    throw refuse(
      `initialDelay ${String(initialDelay)}`,
      'remove it, and let the method wait for what it needs',
    )
  if (typeof cronTime !== 'string') return new Date(cronTime.valueOf()).toISOString()
  // The parsers differ in presets and in the fields for days, so those are taken as NestJS has read them. For it, `0-6` is `*`.
  const parsed = timer.cronTime.toJSON()
  const timeFields = cronTime.trim().split(/\s+/).slice(0, -3)
  return [...(timeFields.length > 0 ? timeFields : parsed.slice(0, 3)), ...parsed.slice(3)].join(
    ' ',
  )
}

/** Returns the `@Cron()` metadata of a method. Like NestJS, reads it from the outermost decorator's function. */
function cronOf(instance: object, key: string | symbol): CronMetadata {
  const method = Reflect.get(instance, key) as object
  const options = Reflect.getMetadata(cronMetadata, method) as Partial<CronMetadata> | undefined
  if (options?.name !== undefined) return options as CronMetadata
  const advice =
    "give the job a name that all processes know: @Cron('0 3 * * *', { name: 'report' })"
  throw new CoordinationError(
    'BAD_OPTION',
    `the method ${String(key)} with @Once() has no @Cron() with a name: ${advice}`,
  )
}
