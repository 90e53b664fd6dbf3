/** `@Once()` for jobs of `@nestjs/schedule`. fires.ts decides which process runs a fire. */
import type { DiscoveryService, MetadataScanner, ModuleRef } from '@nestjs/core'
import type { SchedulerRegistry } from '@nestjs/schedule'
import { claimFire, CoordinationError, systemClock, type App } from './nest-parts.ts'
import { scheduledFire } from './scheduled-fire.ts'

type Method = (this: object, ...args: unknown[]) => unknown

/**
 * The metadata of a method with `@Once()`. It belongs to the class and the method's name, not to the function, which
 * another decorator can replace.
 */
const onceMetadata = Symbol('@Once()')
/** The jobs that the methods of an object belong to. */
const jobsOf = new WeakMap<object, OnceJobs>()

/** The metadata with the options of `@Cron()`. */
const cronMetadata = 'SCHEDULE_CRON_OPTIONS'
const timeoutMs = 4_000
/** For the differences of the clocks. */
const minKeepMs = 60_000

/**
 * Lets one process run each scheduled time of a job, at most once. Put it below `@Cron()`, which
 * needs a name: `@Cron('0 3 * * *', { name: 'report' })`. The module `ConclaveModule` must be imported.
 *
 * A direct call of the method also counts as a run of the last scheduled time.
 */
export function Once(): MethodDecorator {
  return (target, key, descriptor: PropertyDescriptor) => {
    const method = descriptor.value as Method
    const once: Method = async function (...args) {
      const jobs = jobsOf.get(this)
      if (jobs === undefined) {
        const message = `@Once() of ${String(key)} has no app: import ConclaveModule`
        throw new CoordinationError('BAD_OPTION', message)
      }
      return (await jobs.claim(nameOf(this, key))) ? method.apply(this, args) : undefined
    }
    // Decorators below this one have left it there.
    for (const name of Reflect.getMetadataKeys(method) as unknown[]) {
      Reflect.defineMetadata(name, Reflect.getMetadata(name, method), once)
    }
    Reflect.defineMetadata(onceMetadata, target, target, key)
    descriptor.value = once
  }
}

/** What `@Once()` needs of a NestJS application. */
export class OnceJobs {
  readonly #app: App
  readonly #discovery: DiscoveryService
  readonly #scanner: MetadataScanner
  readonly #moduleRef: ModuleRef
  #registry: SchedulerRegistry | undefined

  constructor(
    app: App,
    discovery: DiscoveryService,
    scanner: MetadataScanner,
    moduleRef: ModuleRef,
  ) {
    this.#app = app
    this.#discovery = discovery
    this.#scanner = scanner
    this.#moduleRef = moduleRef
  }

  /** Finds the methods with `@Once()`. Throws `BAD_OPTION` if one has no name, so that the start fails, not the job. */
  async onModuleInit(): Promise<void> {
    const found = [...this.#discovery.getProviders(), ...this.#discovery.getControllers()]
    for (const { instance } of found as { instance: unknown }[]) {
      if (typeof instance !== 'object' || instance === null) continue
      const keys = this.#onceMethodsOf(instance)
      if (keys.length === 0) continue
      for (const key of keys) nameOf(instance, key)
      jobsOf.set(instance, this)
      // Only now: applications without such jobs need not have the package.
      const { SchedulerRegistry } = await import('@nestjs/schedule')
      this.#registry ??= this.#moduleRef.get(SchedulerRegistry, { strict: false })
    }
  }

  /** Returns true if this process shall run the present fire of the job. */
  async claim(name: string): Promise<boolean> {
    // The first fire can come while the job is created, before the registry has it.
    await Promise.resolve()
    const job = this.#registry?.getCronJob(name)
    if (job === undefined) return false
    const { plannedMs, periodMs } = scheduledFire(
      job,
      job.lastDate()?.getTime() ?? systemClock.now(),
    )
    return claimFire(this.#app, {
      parent: `${this.#app.path}/fires`,
      key: `${name}:${new Date(plannedMs).toISOString()}`,
      // However late a process is, `scheduledFire` never returns a fire that is older than a period.
      keepMs: 2 * periodMs + minKeepMs,
      timeoutMs,
    })
  }

  /** Returns the names of the methods with `@Once()`, unless a subclass overrides them. */
  #onceMethodsOf(instance: object): readonly string[] {
    const prototype = Object.getPrototypeOf(instance) as object | null
    if (prototype === null) return []
    return this.#scanner.getAllMethodNames(prototype).filter((key) => {
      const decorated = Reflect.getMetadata(onceMetadata, prototype, key) as object | undefined
      return decorated !== undefined && Reflect.get(decorated, key) === Reflect.get(prototype, key)
    })
  }
}

/** Returns the name of the job. As NestJS does, it looks at the function that the outermost decorator has left. */
function nameOf(instance: object, key: string | symbol): string {
  const method = Reflect.get(instance, key) as object
  const options = Reflect.getMetadata(cronMetadata, method) as { name?: string } | undefined
  if (options?.name !== undefined) return options.name
  const advice =
    "give the job a name that all processes know: @Cron('0 3 * * *', { name: 'report' })"
  throw new CoordinationError(
    'BAD_OPTION',
    `the method ${String(key)} with @Once() has no @Cron() with a name: ${advice}`,
  )
}
