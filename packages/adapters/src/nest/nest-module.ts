/** The NestJS module. hosted-app.ts opens and closes its app, and once-jobs.ts and queue-workers.ts implement its decorators. */
import { Inject, Module, type DynamicModule, type FactoryProvider } from '@nestjs/common'
import {
  DiscoveryModule,
  DiscoveryService,
  MetadataScanner,
  ModuleRef,
  ModulesContainer,
} from '@nestjs/core'
import { DecoratedMethods } from './decorated-methods.ts'
import { CoordinationError } from '@conclave/core'
import { App, type Job } from '@conclave/recipes'
import { checkHostVersion } from 'conclave/internal-host'
import { HostedApp, startApp, type AdapterOptions } from '../support/hosted-app.ts'
import { OnceJobs } from './once-jobs.ts'
import { QueueWorkers } from './queue-workers.ts'

/** How `forRootAsync` gets the options: as the factory of a provider. */
export interface ConclaveModuleAsyncOptions extends Pick<DynamicModule, 'imports'> {
  /** What the factory gets as arguments. Default: none. */
  readonly inject?: FactoryProvider['inject']
  /** Returns the options of `forRoot`. */
  // The arguments are those of `inject`, which no type can express. NestJS has the same type.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly useFactory: (...args: any[]) => AdapterOptions | Promise<AdapterOptions>
}

/** What a health check says about the `App`, in the form of `@nestjs/terminus`. */
export interface ConclaveHealthResult {
  /** `degraded` without a confirmed session, or after a task has failed. `down` once the app is closed. */
  readonly status: 'up' | 'degraded' | 'down'
  /** The state of the session. */
  readonly state: string
  /**
   * The task that has failed or has a problem, or else that there is no session, with the code of Conclave's error. A problem
   * leaves the status `up`. The route usually has no login, so the error itself is only in `app.health()`.
   */
  readonly message?: string
}

/** The health indicator: `health.check([() => conclaveHealth.check()])`. */
export class ConclaveHealth {
  readonly #app: App

  /** NestJS creates it. */
  constructor(app: App) {
    this.#app = app
  }

  /**
   * Returns the state of the `App` under this key. A lost quorum is `degraded`, not `down`: it affects all processes,
   * so restarting them or withdrawing their traffic would not help.
   */
  check(key = 'conclave'): Record<string, ConclaveHealthResult> {
    const { ok, state, error, works } = this.#app.health()
    const status = ok ? 'up' : state === 'closed' ? 'down' : 'degraded'
    const work =
      works.find((one) => one.state === 'failed') ??
      (error === undefined ? works.find((one) => one.problem !== undefined) : undefined)
    if (work === undefined && error === undefined) return { [key]: { status, state } }
    // The name of a stuck lock or `once` is a key of the application.
    const what =
      work === undefined
        ? 'no session can be opened'
        : `${work.problem === 'stuck' ? 'a call or task' : work.name} is ${work.problem ?? 'failing'}`
    const cause = work === undefined ? error : work.error
    const message = cause instanceof CoordinationError ? `${what} (${cause.code})` : what
    return { [key]: { status, state, message } }
  }
}

/** The jobs of the methods whose `@Once()` has options: `jobs.get('report').runNow()`. */
export class ConclaveJobs {
  readonly #get: (name: string) => Job

  /** NestJS creates it. */
  constructor(get: (name: string) => Job) {
    this.#get = get
  }

  /**
   * Returns the job whose `@Cron()` has this name. Throws `BAD_ARGUMENT` if there is no such job, or if the application
   * has not started yet.
   */
  get(name: string): Job {
    return this.#get(name)
  }
}

const optionsToken = Symbol('options of ConclaveModule')

/**
 * Finishes the jobs before other modules close their databases. Since version 11, NestJS stops modules in the order of
 * their distance from the root, and global ones last. So this one claims to be the nearest.
 */
class JobsFirst {
  readonly #hosted: HostedApp

  constructor(hosted: HostedApp, modules: ModulesContainer) {
    this.#hosted = hosted
    for (const one of modules.values()) if (one.metatype === JobsFirst) one.distance = -1
  }

  onModuleDestroy(): Promise<void> {
    return this.#hosted.finishRuns()
  }
}

Inject(HostedApp)(JobsFirst, undefined, 0)
Inject(ModulesContainer)(JobsFirst, undefined, 1)
Module({})(JobsFirst)

/**
 * A global module: joins the other processes, and provides the `App`, `ConclaveHealth` and `ConclaveJobs` to all
 * modules.
 *
 * At the shutdown, running jobs finish in `onModuleDestroy`. The app closes in `onApplicationShutdown`, after all
 * requests.
 */
// NestJS needs a class.
// oxlint-disable-next-line typescript/no-extraneous-class
export class ConclaveModule {
  /** Joins with these options. */
  static forRoot(options: AdapterOptions): DynamicModule {
    return ConclaveModule.forRootAsync({ useFactory: () => options })
  }

  /** Joins with the options that a factory returns, for example from a `ConfigService`. */
  static forRootAsync({
    imports = [],
    inject = [],
    useFactory,
  }: ConclaveModuleAsyncOptions): DynamicModule {
    checkHostVersion('@nestjs/common')
    checkHostVersion('@nestjs/core')
    checkHostVersion('@nestjs/schedule')
    return {
      module: ConclaveModule,
      global: true,
      imports: [...imports, DiscoveryModule, JobsFirst],
      providers: [
        { provide: optionsToken, useFactory, inject },
        { provide: HostedApp, useFactory: startApp, inject: [optionsToken] },
        { provide: App, useFactory: (hosted: HostedApp) => hosted.app, inject: [HostedApp] },
        {
          provide: ConclaveHealth,
          useFactory: (app: App) => new ConclaveHealth(app),
          inject: [App],
        },
        {
          provide: DecoratedMethods,
          useFactory: (discovery: DiscoveryService, scanner: MetadataScanner) =>
            new DecoratedMethods(discovery, scanner),
          inject: [DiscoveryService, MetadataScanner],
        },
        {
          provide: QueueWorkers,
          useFactory: (app: App, methods: DecoratedMethods) => new QueueWorkers(app, methods),
          inject: [App, DecoratedMethods],
        },
        {
          provide: OnceJobs,
          useFactory: (...given: ConstructorParameters<typeof OnceJobs>) => new OnceJobs(...given),
          inject: [App, DecoratedMethods, ModuleRef],
        },
        {
          provide: ConclaveJobs,
          useFactory: (jobs: OnceJobs) => new ConclaveJobs((name) => jobs.get(name)),
          inject: [OnceJobs],
        },
      ],
      exports: [App, ConclaveHealth, ConclaveJobs, HostedApp],
    }
  }
}

Module({})(ConclaveModule)
