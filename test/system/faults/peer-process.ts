/** One peer of a run: a directory, and one process after the other that uses it. */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Member } from '../../support/processes/ensemble.ts'
import { nodeCommand, type Launch } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import { LogKeeper } from './log-keeper.ts'
import type { ZnodeRead } from './read-all.ts'
import type { Notice, Request, ServiceOptions } from './service.ts'
import type { Shim } from './shim.ts'

/** The parts of a peer's status that the faults need. */
export interface PeerStatus {
  readonly role: string
  readonly leader: number | undefined
  readonly epoch: number
  readonly ready: boolean
  readonly reason: string
  readonly lastApplied: number
  readonly digest: string
  readonly damaged: string | undefined
  readonly refusals: readonly string[]
}

export interface PeerProcessOptions {
  readonly member: Member<Request, PeerProcess>
  readonly dir: string
  readonly service: URL
  /** Returns the options of its n-th process; the first has number 0. */
  readonly optionsOf: (start: number) => ServiceOptions
  readonly command: readonly string[]
  readonly shim: Shim | undefined
  /** The directory for copies of its logs. */
  readonly keepIn: string
  /** Receives errors that no fault excuses. */
  readonly onViolation: (what: string) => void
}

/** Long, because the machine may be busy. */
const openDeadlineMs = 90_000

export class PeerProcess {
  readonly member: Member<Request, PeerProcess>
  readonly id: number
  readonly dir: string
  readonly shim: Shim | undefined
  /** The files in which its processes have recorded the calls of their clients. */
  readonly recordings: string[] = []
  /** Copies of its log from the end of each process, and every segment that it removed. */
  readonly keptLogs: string[] = []
  /** The reports of the current process. */
  damaged: string | undefined
  failure: (Notice & { readonly type: 'failed' }) | undefined
  refusal: (Notice & { readonly type: 'refused' }) | undefined
  /** Whether the peer may stop itself because of a fault. */
  mayFail = false
  readonly #options: PeerProcessOptions
  readonly #keeper: LogKeeper
  #isOpened = false
  #mayEnd = false

  constructor(options: PeerProcessOptions) {
    this.member = options.member
    this.id = options.member.id
    this.dir = options.dir
    this.shim = options.shim
    this.#options = options
    this.#keeper = new LogKeeper(this.#log, (name, bytes) => {
      const directory = this.#newPlace()
      mkdirSync(directory)
      writeFileSync(join(directory, name), bytes)
    })
  }

  get #log(): string {
    return join(this.dir, 'log')
  }

  get isUp(): boolean {
    return this.member.isUp
  }

  get pid(): number {
    return this.member.process.pid
  }

  /** Forgets the reports of the last process, and returns the next one. */
  launch(): Launch {
    const options = this.#options.optionsOf(this.recordings.length)
    this.recordings.push(options.recording)
    this.damaged = this.failure = this.refusal = undefined
    this.#isOpened = this.#mayEnd = this.mayFail = false
    return {
      command: [
        ...this.#options.command,
        ...nodeCommand(this.#options.service, JSON.stringify(options)),
      ],
      env: { ...process.env, ...this.shim?.env },
      onNotice: (notice: Notice) => this.#onNotice(notice),
      onExit: (how) => {
        this.#keeper.stop()
        if (!this.#mayEnd) this.#options.onViolation(`peer ${this.id}: its process ended: ${how}`)
      },
    }
  }

  /** Starts a process. Resolves once the peer is open or has reported why it is not. */
  async start(): Promise<void> {
    await this.member.start()
    this.#keeper.start()
    await until(
      `peer ${this.id} opens`,
      () => this.#isOpened || this.refusal !== undefined || !this.isUp,
      openDeadlineMs,
    )
  }

  signal(signal: NodeJS.Signals): void {
    this.member.process.signal(signal)
  }

  async kill(): Promise<void> {
    this.#mayEnd = true
    if (!this.isUp) return
    await this.member.kill()
    this.#keepLog()
  }

  /** Closes the peer as an application would, and waits until the process has ended. */
  async close(): Promise<void> {
    this.#mayEnd = true
    await this.member.ask({ type: 'close' })
    await until(`the process of peer ${this.id} ends`, () => !this.isUp, 10_000)
    this.#keepLog()
  }

  /**
   * Limits the descriptors of the process, so that it can open no more files and sockets; a high
   * limit ends this.
   */
  limitFiles(count: number): void {
    execFileSync('prlimit', ['--pid', String(this.pid), `--nofile=${count}:`], { timeout: 10_000 })
  }

  get openFileCount(): number {
    return readdirSync(`/proc/${this.pid}/fd`).length
  }

  /** Reads the wall clock of the process. */
  wallMs(): Promise<number> {
    return this.member.ask<number>({ type: 'wall-clock' })
  }

  status(deadlineMs?: number): Promise<PeerStatus> {
    return this.member.ask<PeerStatus>({ type: 'status' }, deadlineMs)
  }

  prepare(): Promise<void> {
    return this.member.ask({ type: 'prepare' })
  }

  begin(): Promise<void> {
    return this.member.ask({ type: 'begin' })
  }

  end(): Promise<void> {
    return this.member.ask({ type: 'end' })
  }

  count(): Promise<number> {
    return this.member.ask<number>({ type: 'count' })
  }

  memory(): Promise<number> {
    return this.member.ask<number>({ type: 'memory' })
  }

  stall(ms: number): Promise<void> {
    return this.member.ask({ type: 'stall', ms })
  }

  readAll(): Promise<readonly ZnodeRead[]> {
    return this.member.ask<readonly ZnodeRead[]>({ type: 'read-all' })
  }

  #keepLog(): void {
    if (existsSync(this.#log)) cpSync(this.#log, this.#newPlace(), { recursive: true })
  }

  /** Returns a new directory for the next part of its log. */
  #newPlace(): string {
    const directory = join(this.#options.keepIn, `log-${this.id}-${this.keptLogs.length}`)
    this.keptLogs.push(directory)
    return directory
  }

  #onNotice(notice: Notice): void {
    switch (notice.type) {
      case 'opened':
        this.damaged = notice.damaged
        this.#isOpened = true
        return
      case 'refused':
        this.refusal = notice
        return
      case 'failed':
        this.failure = notice
        if (!this.mayFail) {
          const why = `${notice.code}: ${notice.message}`
          this.#options.onViolation(`peer ${this.id} has stopped itself: ${why}`)
        }
        return
      case 'uncaught':
        this.#options.onViolation(`peer ${this.id}: uncaught error in its host: ${notice.message}`)
    }
  }
}
