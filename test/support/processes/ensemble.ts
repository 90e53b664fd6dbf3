/**
 * Launches an ensemble of processes for a test or a bench. Each member has a directory, free ports, and one process after
 * the other. A `Plan` says what the processes run, so they need not be peers of Conclave.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from './free-ports.ts'
import { ServiceProcess, type Launch } from './service-process.ts'
import { until } from './waiting.ts'

export interface Address {
  readonly id: number
  readonly host: string
  readonly port: number
}

export interface Plan<Request, State> {
  /** The number of founders. Default: 3. */
  readonly count?: number
  /** Where the directory of the ensemble is made. Default: the system's temporary directory. */
  readonly parent?: string | undefined
  /** Returns the host or the port of a member. Default: 127.0.0.1, and a free port. */
  readonly addressOf?: (id: number) => Partial<Address>
  /** Returns the first value of `member.state`. */
  readonly stateOf?: (member: Member<Request, State>) => State
  /** Returns the next process of a member. Called for each start. */
  readonly launch: (member: Member<Request, State>) => Launch | Promise<Launch>
  /** `start` waits for this after it has made the process. */
  readonly started?: (member: Member<Request, State>) => unknown
  /** Tells the process to end by itself. Default: SIGTERM. */
  readonly close?: (member: Member<Request, State>) => Promise<unknown>
  /** Returns whether a running member is the leader. Only `leader` needs it. */
  readonly leads?: (member: Member<Request, State>) => boolean | Promise<boolean>
}

interface Place {
  readonly address: Address
  readonly clientPort: number
  readonly dir: string
}

export class Member<Request = never, State = undefined> {
  /** Counts from 1. */
  readonly id: number
  /** Does not exist before a process makes it. */
  readonly dir: string
  readonly address: Address
  /** A second free port. */
  readonly clientPort: number
  /** The options of `open` for this member. `ensemble` has the members from the time when it was added. */
  readonly options: { id: number; dir: string; ensemble: readonly Address[] }
  /** What the plan keeps about this member over all its processes. */
  readonly state: State
  readonly #plan: Plan<Request, State>
  #process: ServiceProcess<Request> | undefined

  constructor(plan: Plan<Request, State>, place: Place, ensemble: readonly Address[]) {
    this.id = place.address.id
    this.dir = place.dir
    this.address = place.address
    this.clientPort = place.clientPort
    this.options = { id: this.id, dir: this.dir, ensemble }
    this.#plan = plan
    this.state = plan.stateOf?.(this) as State
  }

  get isUp(): boolean {
    return this.#process?.isUp === true
  }

  /** The latest process. */
  get process(): ServiceProcess<Request> {
    if (this.#process === undefined) throw new Error(`member ${this.id} was never started`)
    return this.#process
  }

  ask<Answer>(request: Request, deadlineMs?: number): Promise<Answer> {
    return this.process.ask<Answer>(request, deadlineMs)
  }

  /** Starts a process on the member's directory: the first one, or one after `kill` or `close`. */
  async start(): Promise<void> {
    if (this.isUp) throw new Error(`member ${this.id} is up`)
    this.#process = new ServiceProcess(await this.#plan.launch(this))
    await this.#plan.started?.(this)
  }

  /** Sends SIGKILL before it returns. Resolves when the process has ended. */
  async kill(): Promise<void> {
    await this.#process?.kill()
  }

  /** Lets the process end by itself. Resolves with its exit code or signal. */
  async close(): Promise<number | string> {
    if (this.#plan.close === undefined) this.process.signal('SIGTERM')
    else await this.#plan.close(this)
    return this.process.ended
  }

  async restart(): Promise<void> {
    await this.close()
    await this.start()
  }
}

export class Ensemble<Request = never, State = undefined> {
  readonly directory: string
  readonly #plan: Plan<Request, State>
  #members: readonly Member<Request, State>[] = []
  #lastId = 0

  /** Use `create` or `start`. */
  constructor(plan: Plan<Request, State>) {
    this.directory = mkdtempSync(join(plan.parent ?? tmpdir(), 'conclave-'))
    this.#plan = plan
  }

  /** Makes the directory and the founders, but starts no process. */
  static async create<Request = never, State = undefined>(
    plan: Plan<Request, State>,
  ): Promise<Ensemble<Request, State>> {
    const ensemble = new Ensemble(plan)
    await ensemble.add(plan.count ?? 3)
    return ensemble
  }

  /** Starts the founders together. If one fails, ends the others and rejects. */
  static async start<Request = never, State = undefined>(
    plan: Plan<Request, State>,
  ): Promise<Ensemble<Request, State>> {
    const ensemble = await Ensemble.create(plan)
    const starts = await Promise.allSettled(ensemble.members.map((member) => member.start()))
    const failed = starts.find((start) => start.status === 'rejected')
    if (failed === undefined) return ensemble
    await ensemble.end()
    throw failed.reason
  }

  /** In the order of their ids. */
  get members(): readonly Member<Request, State>[] {
    return this.#members
  }

  get up(): readonly Member<Request, State>[] {
    return this.#members.filter(({ isUp }) => isUp)
  }

  /** The connection string for clients: `host:port,host:port,…`. */
  get servers(): string {
    return this.#members.map(({ address, clientPort }) => `${address.host}:${clientPort}`).join()
  }

  member(id: number): Member<Request, State> {
    const member = this.#members.find((one) => one.id === id)
    if (member === undefined) throw new Error(`there is no member ${id}`)
    return member
  }

  /** Adds members with the next ids, and returns them. They are not started. */
  async add(count = 1): Promise<readonly Member<Request, State>[]> {
    const ports = await freePorts(2 * count)
    const places = ports.splice(count).map((clientPort, index): Place => {
      const id = ++this.#lastId
      const address = { id, host: '127.0.0.1', port: ports[index]!, ...this.#plan.addressOf?.(id) }
      return { address, clientPort, dir: join(this.directory, String(id)) }
    })
    const addresses = [...this.#members, ...places].map(({ address }) => address)
    const added = places.map((place) => new Member(this.#plan, place, addresses))
    this.#members = [...this.#members, ...added]
    return added
  }

  /** Closes a member and forgets it. */
  async remove(id: number): Promise<void> {
    await this.member(id).close()
    this.#members = this.#members.filter((one) => one.id !== id)
  }

  /** Waits until one of these members leads, and returns it. */
  async leader(among = this.up, deadlineMs?: number): Promise<Member<Request, State>> {
    const { leads } = this.#plan
    if (leads === undefined) throw new Error('the plan has no `leads`')
    let index = -1
    const hasLeader = async (): Promise<boolean> => {
      index = (await Promise.all(among.map(async (member) => leads(member)))).indexOf(true)
      return index >= 0
    }
    await until('there is a leader', hasLeader, deadlineMs)
    return among[index]!
  }

  /** Kills all processes and deletes the directory. */
  async end(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.kill()))
    rmSync(this.directory, { recursive: true, force: true })
  }
}
