/** The replicas of one service, from the built package, and their MinIO or database. Each replica gets a new machine and an empty directory. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import { ServiceProcess, type Launch } from '../../../support/processes/service-process.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { root } from '../../../support/source-files.ts'
import { readRecordings, type Recorded } from '../../faults/recorder.ts'
import { Relay } from './storage/relay.ts'
import { Server, type Cloud } from './storage/server.ts'
import { bucketName } from './storage/vendor.ts'
import type { Version } from '../../../support/releases.ts'
import { releasedProgram } from '../released-program.ts'
import { exitCodes, type Crash } from './replica/bug.ts'
import { History, seconds } from './history.ts'
import type { Notice } from './replica/calls.ts'
import type { Requests, Workload } from './replica/replica.ts'
import { Subnet, type Layout } from './subnet.ts'

type Answer<Name extends keyof Requests> = Awaited<ReturnType<Requests[Name]>>

/** Outlasts the locks of several lost replicas, which stay for about 90 s. */
export const patienceMs = 150_000
/** A replica that is often silent waits up to two minutes for its next vote. */
export const pairingMs = 180_000
const script = 'test/system/acceptance/harness/replica/replica.ts'

/** Bundles a replica's program, and returns its path. That is below node_modules, so that it finds the built package. */
export function withBuiltPackage(entry: string): string {
  const outfile = join(root, `node_modules/.cache/fleet-${basename(entry, '.ts')}.mjs`)
  // Other suites may be starting the program, so it is replaced in one step.
  const draft = `${outfile}-${randomUUID()}`
  buildSync({
    entryPoints: [join(root, entry)],
    outfile: draft,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
  })
  renameSync(draft, outfile)
  return outfile
}

const currentReplica = withBuiltPackage(script)

export class Fleet {
  readonly history = new History()
  readonly folder: string
  readonly server: Server
  readonly relay: Relay
  readonly subnet: Subnet
  /** The variables of the next replicas, beside the secret and the credentials. */
  variables: { readonly ENSEMBLE: string; readonly [name: string]: string } = { ENSEMBLE: '' }
  secret = 'a'.repeat(64)
  /** The variables with which they log in to the storage. */
  readonly credentials: Record<string, string>
  program = currentReplica
  /** What they do, and so what the judge checks. */
  workloads: readonly Workload[] = ['owners']
  /** Their pause between two calls. */
  pauseMs = 1_000
  /** Called before a replica starts, and after it has stopped. */
  onChange: ((id: number, isUp: boolean) => Promise<void>) | undefined
  /** The time whose writes an operator has discarded. */
  mayLose: readonly [fromMs: number, toMs: number] = [0, 0]
  /** So many recorded calls of a map must succeed. Of a cache, only hits count. */
  minAnswerCount = 1
  readonly #replicas = new Map<number, ServiceProcess<unknown>>()
  readonly #launches = new Map<number, Launch>()
  readonly #shells: ServiceProcess[] = []
  readonly #stopped = new Set<number>()
  readonly #endings: (() => unknown)[] = []
  #lastId = 0

  constructor(folder: string, server: Server, layout: Layout) {
    this.folder = folder
    this.server = server
    this.relay = new Relay(server.endpoint)
    this.subnet = new Subnet(layout)
    this.credentials = { ...server.credentials }
  }

  /** Runs `work` with an empty bucket, and ends all processes afterwards. An error gets the replicas' last words. */
  static async run<T>(
    layout: Layout,
    work: (fleet: Fleet) => Promise<T>,
    kind?: Cloud,
  ): Promise<T> {
    const folder = mkdtempSync(join(tmpdir(), 'conclave-fleet-'))
    const fleet = new Fleet(folder, await Server.start(folder, kind), layout)
    fleet.atEnd(() => fleet.server.stop())
    return fleet.#run('shop', work)
  }

  /** The same for another service on this fleet's server. */
  runBeside<T>(prefix: string, work: (fleet: Fleet) => Promise<T>): Promise<T> {
    const folder = mkdtempSync(join(this.folder, 'service-'))
    return new Fleet(folder, this.server, 'ipv4').#run(prefix, work)
  }

  /** The replicas that should be running, the oldest first. */
  get ids(): number[] {
    return [...this.#replicas.keys()].filter((id) => !this.#stopped.has(id))
  }

  /** Calls `end` after the replicas have ended. */
  atEnd(end: () => unknown): void {
    this.#endings.push(end)
  }

  /** Starts a further server, whose credentials the next replicas get too. Returns it with its URL for them. */
  async addServer(kind: Cloud): Promise<{ readonly server: Server; readonly url: string }> {
    const server = await Server.start(mkdtempSync(join(this.folder, 'server-')), kind)
    this.atEnd(() => server.stop())
    Object.assign(this.credentials, server.credentials)
    const endpoint = await new Relay(server.endpoint).listen(this.subnet.gateway)
    return { server, url: server.urlOf('shop', bucketName, endpoint) }
  }

  /** Lets the next replicas run a release, or the built package. */
  async use(version: Version | 'current'): Promise<void> {
    this.program =
      version === 'current' ? currentReplica : fileURLToPath(await releasedProgram(script, version))
  }

  /** Starts replicas at the same time, and waits until each has written. */
  async start(count = 1): Promise<void> {
    await this.written(await this.launch(count), 0)
  }

  /** The same without the wait. Returns their ids. */
  async launch(count = 1): Promise<number[]> {
    const ids = Array.from({ length: count }, () => (this.#lastId += 1))
    for (const id of ids) await this.onChange?.(id, true)
    for (const id of ids) this.#spawn(id)
    return ids
  }

  async stop(ids: readonly number[]): Promise<void> {
    const replicas = ids.map((id) => this.#retire(id))
    await Promise.all(replicas.map((one) => one.ask('drain')))
    for (const one of replicas) one.signal('SIGTERM')
    await until('the replicas end', () => replicas.every(({ isUp }) => !isUp))
    for (const one of replicas) assert.equal(await one.ended, 0)
    for (const id of ids) await this.onChange?.(id, false)
  }

  /** Ends the machines as a power cut does: no connection is closed or refused. */
  async lose(ids: readonly number[]): Promise<void> {
    for (const id of ids) this.subnet.unplug(id)
    await this.kill(ids)
  }

  /** Sends SIGKILL before it returns. The machines stay, so they close and refuse connections. */
  async kill(ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.#retire(id).kill()))
  }

  /** Starts a killed replica again, on its machine and its directory, and waits until it has written. */
  async restart(id: number): Promise<void> {
    this.#replicas.set(id, new ServiceProcess(this.#launches.get(id)!))
    this.#stopped.delete(id)
    await this.written([id])
  }

  /** Stops all threads of a replica, until the returned function is called. */
  freeze(id: number): () => void {
    const replica = this.#replicas.get(id)!
    replica.signal('SIGSTOP')
    return () => replica.signal('SIGCONT')
  }

  /** Makes the replicas crash at the same time, and checks their exit codes. */
  async crash(ids: readonly number[], how: Crash): Promise<void> {
    const replicas = ids.map((id) => this.#retire(id))
    await Promise.all(replicas.map((one) => one.ask(['crash', how])))
    await until('the replicas end', () => replicas.every(({ isUp }) => !isUp))
    for (const one of replicas) assert.equal(await one.ended, exitCodes[how])
  }

  /** Replaces the replicas one at a time. An old one stops when a new one has written. */
  async roll(): Promise<void> {
    for (const id of this.ids) {
      await this.start()
      await this.stop([id])
    }
    await this.written()
  }

  /** Waits until each of the replicas has written since that time. Returns the time of the first such write. */
  async written(ids = this.ids, sinceMs = nowMs()): Promise<number> {
    const writes = () => this.history.of('count', sinceMs).filter(({ id }) => ids.includes(id))
    const haveAll = (): boolean => new Set(writes().map(({ id }) => id)).size === ids.length
    await until(`replicas ${ids.join(', ')} write`, haveAll, patienceMs)
    return writes()[0]!.atMs
  }

  /** Waits until each kind of run of the invoices has started again, and then until the next result or start. */
  async working(next: 'result' | 'run' = 'result'): Promise<void> {
    const [{ history }, begunMs] = [this, nowMs()]
    for (const wanted of ['mail', 'reminder', 'job']) {
      const hasRun = (): boolean => history.of('run', begunMs).some(({ kind }) => kind === wanted)
      await until(`a ${wanted} runs`, hasRun, patienceMs)
    }
    const sinceMs = nowMs()
    await until(`the next ${next}`, () => history.of(next, sinceMs).length > 0)
  }

  /**
   * Waits until the replicas are one ensemble with all the voters that their number allows, and a pair is ready for a failure.
   * Returns them, the leader first.
   */
  async settled(deadlineMs = patienceMs): Promise<number[]> {
    const { ids } = this
    let leader = 0
    const isSettled = async (): Promise<boolean> => {
      await sleep(250)
      const all = await Promise.all(ids.map((id) => this.statusOf(id)))
      const having = (wanted: string): number[] => ids.filter((_, at) => all[at]?.role === wanted)
      const areReady = all.every((one) => one?.ready && one.ensembleId === all[0]?.ensembleId)
      leader = having('leader')[0] ?? 0
      if (!areReady || leader === 0) return false
      if (ids.length > 2) return having('follower').length === 2
      return !this.#isPair(ids) || all.every((one) => one?.failuresTolerated === 1)
    }
    await until('the ensemble settles', isSettled, deadlineMs)
    return [leader, ...ids.filter((id) => id !== leader)]
  }

  statusOf(id: number): Promise<Answer<'status'>> {
    return this.#replicas.get(id)!.ask('status', 20_000)
  }

  /** Sends a request that one of the replica's workloads answers. */
  call<Name extends keyof Requests>(
    id: number,
    name: Name,
    ...args: Parameters<Requests[Name]>
  ): Promise<Answer<Name>> {
    return this.ask(id, [name, ...args], patienceMs)
  }

  /** The same for a replica with another `program`. */
  ask<Result>(id: number, request: unknown, deadlineMs: number): Promise<Result> {
    return this.#replicas.get(id)!.ask(request, deadlineMs)
  }

  /** Reads the calls that the replicas have recorded in files. */
  recordings(): Recorded {
    const files = readdirSync(this.folder).filter((name) => name.endsWith('.calls'))
    return readRecordings(files.map((name) => join(this.folder, name)))
  }

  /** Runs an operator's commands on a new machine, with the replicas' variables. `folder` is their project. */
  shell(commands: string, env: NodeJS.ProcessEnv = {}): ServiceProcess {
    const cwd = this.folder
    if (this.#shells.length === 0)
      symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'))
    const conclave = `conclave() { node "${join(root, 'packages/cli/dist/main.js')}" "$@"; }`
    const shell = new ServiceProcess({
      command: [...this.subnet.add((this.#lastId += 1)), 'sh', '-ec', `${conclave}\n${commands}`],
      channel: 'text',
      cwd,
      env: { ...this.#environment(cwd), ...env },
      isGroup: true,
    })
    this.#shells.push(shell)
    return shell
  }

  /** Starts `program` with the variable `CLIENT` on a new machine. It is none of the `ids`. `wrapper` goes before the command. */
  startClient(
    env: NodeJS.ProcessEnv = {},
    wrapper: readonly string[] = [],
  ): { readonly id: number; readonly process: ServiceProcess<unknown> } {
    const id = (this.#lastId += 1)
    this.#spawn(id, { CLIENT: 'true', ...env }, wrapper)
    return { id, process: this.#retire(id) }
  }

  async #run<T>(prefix: string, work: (fleet: Fleet) => Promise<T>): Promise<T> {
    try {
      const endpoint = await this.relay.listen(this.subnet.gateway)
      this.variables = { ENSEMBLE: this.server.urlOf(prefix, bucketName, endpoint) }
      return await work(this)
    } catch (cause) {
      throw new Error(`${String(cause)}\n${await this.#describe()}`, { cause })
    } finally {
      await Promise.all([...this.#replicas.values(), ...this.#shells].map((one) => one.kill()))
      for (const end of this.#endings) await end()
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
    }
  }

  #environment(HOME: string): NodeJS.ProcessEnv {
    const { PATH } = process.env
    return { PATH, HOME, ...this.credentials, ...this.variables, SECRET: this.secret }
  }

  #isPair(ids: readonly number[]): boolean {
    const formsPairs = (id: number): boolean => {
      const { env } = this.#launches.get(id)!
      return env?.['BACKUP'] === undefined && !env?.['ENSEMBLE']?.includes('voters=1')
    }
    return ids.length === 2 && ids.every(formsPairs)
  }

  #retire(id: number): ServiceProcess<unknown> {
    this.#stopped.add(id)
    return this.#replicas.get(id)!
  }

  #spawn(id: number, env: NodeJS.ProcessEnv = {}, wrapper: readonly string[] = []): void {
    const cwd = mkdtempSync(join(this.folder, 'replica-'))
    const launch: Launch = {
      command: [
        ...this.subnet.add(id),
        ...wrapper,
        process.execPath,
        this.program,
        String(this.pauseMs),
      ],
      cwd,
      env: {
        ...this.#environment(cwd),
        NODE_NO_WARNINGS: '1',
        WORKLOADS: this.workloads.join(),
        ...env,
      },
      isGroup: true,
      onNotice: (notice: Notice) => this.history.add(id, notice),
    }
    this.#launches.set(id, launch)
    this.#replicas.set(id, new ServiceProcess(launch))
  }

  async #describe(): Promise<string> {
    const notices = [
      ...this.history.of('warning').slice(-20),
      ...this.history.of('failure').slice(-10),
    ]
    const lines = notices.map(
      ({ id, atMs, code, message }) =>
        `${id}, ${seconds(nowMs() - atMs)} ago: ${String(code)}: ${message}`,
    )
    const statuses = this.ids.map(
      async (id) => `${id}: ${JSON.stringify(await this.statusOf(id).catch(String))}`,
    )
    const printed = this.#shells.map(({ text }) => text)
    return [...lines, ...(await Promise.all(statuses)), ...printed].join('\n')
  }
}
