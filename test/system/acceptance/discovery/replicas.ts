/**
 * Does what an orchestrator does: starts and stops replicas, each on a loopback address and a directory of its own, and
 * keeps their records in DNS. A record exists from before the start of a process until after its end.
 */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import type { OpenOptions, ReplicaOptions, Status } from 'conclave'
import { Ensemble, type Address, type Member } from '../../../support/processes/ensemble.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { bundled } from '../../../support/processes/one-file.ts'
import type { Launch } from '../../../support/processes/service-process.ts'
import { sleep, until } from '../../../support/processes/waiting.ts'
import { DnsServer, type Scheme } from './dns-server.ts'
import type { Extent } from './extent.ts'
import { jobEveryMs, Ledger } from './ledger.ts'
import type { Notice, ReplicaRequest } from './replica-process.ts'

export const replicaProgram = 'test/system/acceptance/discovery/replica-process.ts'
export const secret = 'the secret of the acceptance programs'
export const voterCount = 3
const expectedWarnings = ['WAITING', 'BOOTSTRAP', 'NO_HANDOVER', 'RESTARTED']

/** How the next process of a replica starts, and how far the present one is. */
interface ReplicaState {
  address: Address
  /** Replaces these options. */
  options: Partial<OpenOptions>
  /** The bundle of another version. */
  program: string | undefined
  isReady: boolean
}

export type Replica = Member<ReplicaRequest, ReplicaState>

export interface Setup extends Pick<Extent, 'checksTime'> {
  /** Default: `dns`. */
  readonly scheme?: Scheme
  /** Whether replicas call `close()` on SIGTERM. Default: true. */
  readonly closes?: boolean
  /** Whether replicas use `share()`. Default: false. */
  readonly shares?: boolean
  /** The settings at the end of the variable. Default: `?volumes=true`. */
  readonly query?: string
  /** Default: that of Conclave. */
  readonly replaceAfterMs?: number | undefined
}

export const statusOf = (replica: Replica): Promise<Status> => replica.ask<Status>('status')

/** Runs the steps, checks the calls of all replicas, and ends them. Returns the summary of the check. */
export async function withReplicas(
  setup: Setup,
  steps: (replicas: Replicas) => Promise<void>,
): Promise<string> {
  const [dnsPort = 0, peerPort = 0] = await freePorts(2)
  const replicas = new Replicas(setup, dnsPort, peerPort)
  try {
    await steps(replicas)
    return await replicas.check()
  } catch (error) {
    if (error instanceof Error) error.stack = `${error.stack}\n${await replicas.describe()}`
    throw error
  } finally {
    await replicas.end()
  }
}

export class Replicas {
  readonly ledger = new Ledger()
  readonly dns: DnsServer
  /** The option `discover` of the replicas. */
  readonly discover: string
  readonly #setup: Setup
  readonly #ensemble: Ensemble<ReplicaRequest, ReplicaState>

  /** Use `withReplicas`. */
  constructor(setup: Setup, dnsPort: number, peerPort: number) {
    const { scheme = 'dns' } = setup
    this.#setup = setup
    this.#ensemble = new Ensemble({
      parent: process.env['ACCEPTANCE_DIR'],
      addressOf: (id) => ({
        host: `127.0.${1 + Math.floor(id / 250)}.${1 + (id % 250)}`,
        ...(scheme === 'dns' ? { port: peerPort } : {}),
      }),
      stateOf: ({ address }) => ({ address, options: {}, program: undefined, isReady: false }),
      launch: (replica) => this.#launch(replica),
      started: (replica) => replica.process.nextNotice(),
      leads: async (replica) => (await statusOf(replica)).role === 'leader',
    })
    this.dns = new DnsServer(this.#ensemble.directory, dnsPort, scheme)
    this.discover = this.dns.discoverAt(peerPort)
  }

  /** The running replicas, the oldest first. */
  get up(): readonly Replica[] {
    return this.#ensemble.up
  }

  leader(): Promise<Replica> {
    return this.#ensemble.leader()
  }

  /** Returns new replicas with empty directories, which are not started. */
  create(count: number): Promise<readonly Replica[]> {
    return this.#ensemble.add(count)
  }

  /** Publishes the replicas, and starts them at once. Resolves when their peers are open. */
  async start(replicas: readonly Replica[]): Promise<readonly Replica[]> {
    await this.dns.publish(replicas.map(({ state }) => state.address))
    await Promise.all(replicas.map((replica) => replica.start()))
    return replicas
  }

  /** Starts new replicas at once. Resolves when all running ones are ready. */
  async add(count: number): Promise<readonly Replica[]> {
    const added = await this.start(await this.create(count))
    await this.ready()
    return added
  }

  ready(): Promise<void> {
    return until('all replicas are ready', () => {
      this.ledger.assertNoFailure()
      return this.up.every(({ state }) => state.isReady)
    })
  }

  /** Stops the replicas at once, and deletes their records and disks. */
  async remove(replicas: readonly Replica[], how: 'close' | 'kill' = 'close'): Promise<void> {
    const removeOne = async (replica: Replica): Promise<void> => {
      await replica[how]()
      rmSync(replica.dir, { recursive: true })
      await this.dns.withdraw(replica.id)
    }
    await Promise.all(replicas.map(removeOne))
  }

  /** Waits until a scheduled time from now on has run. */
  async nextRun(): Promise<void> {
    const fromMs = Date.now()
    await until('the job runs', () => this.ledger.lastPlannedMs >= fromMs)
  }

  /** Waits for a moment at which a kill hits no run. That would block the job until the run's session expires. */
  async betweenRuns(): Promise<void> {
    await this.nextRun()
    await sleep(jobEveryMs / 3)
  }

  /** Waits until all running replicas agree that they are the members of one ensemble, which tolerates a failure. */
  settled(): Promise<void> {
    return until('the running replicas are the members, and tolerate a failure', async () => {
      this.ledger.assertNoFailure()
      const all = await Promise.all(this.up.map(statusOf))
      const isSettled = ({ id, ensembleId, members, ready, failuresTolerated }: Status): boolean =>
        ready &&
        failuresTolerated === 1 &&
        ensembleId === all[0]?.ensembleId &&
        members.length === all.length &&
        members.some((member) => member.id === id) &&
        members.filter(({ role }) => role === 'voter').length === voterCount
      if (all.every(isSettled)) return true
      // Each status costs the peers some time.
      await sleep(80)
      return false
    })
  }

  /** Ends the calls, and throws if anything does not hold. Returns a summary. */
  async check(): Promise<string> {
    await this.settled()
    await this.nextRun()
    await Promise.all(this.up.map((replica) => replica.ask('finish')))
    const counts = await Promise.all(this.up.map((replica) => replica.ask<number>('count')))
    assert(new Set(counts).size === 1, `the replicas read the counts ${counts.join(', ')}`)
    const others = (await Promise.all(this.up.map(statusOf))).flatMap((one) => one.otherEnsembles)
    assert(!others.some(({ hasLeader }) => hasLeader), 'a second ensemble has a leader')
    const { size } = this.ledger.ensembleIds
    assert(size === 1, `replicas were ready in ${size} ensembles`)
    return this.ledger.check(counts[0]!)
  }

  /** Returns a line for each running replica, for the report of a failure. */
  async describe(): Promise<string> {
    const lines = this.up.map(async (replica) => {
      const status = await replica.ask<Status>('status', 2_000)
      const { id, ensembleId, role, members, waitsFor, reason } = status
      const listed = members.map((one) => `${one.role} ${one.id}`).join(', ')
      const place = `peer ${id} of ensemble ${ensembleId}, ${role}`
      return `    replica ${replica.id}: ${place}; ${waitsFor ?? reason}; members: ${listed}`
    })
    return (await Promise.all(lines.map((line) => line.catch(String)))).join('\n')
  }

  async end(): Promise<void> {
    await this.dns.end()
    await this.#ensemble.end()
  }

  async #launch({ id, dir, state }: Replica): Promise<Launch> {
    const {
      checksTime,
      closes = true,
      shares = false,
      query = '?volumes=true',
      replaceAfterMs,
    } = this.#setup
    const { host, port } = state.address
    const ensemble = { discover: this.discover + query, replaceAfterMs }
    const options: ReplicaOptions = { dir, ensemble, secret, listen: { host, port } }
    // A busy machine can delay a run beyond the next scheduled time. With `all`, that one still runs.
    const job = { everyMs: jobEveryMs, missed: checksTime ? 'skip' : 'all' }
    const settings = JSON.stringify({
      options: { ...options, ...state.options },
      job,
      closes,
      shares,
    })
    // Without source maps, which each of hundreds of processes would parse.
    const program = state.program ?? (await bundled(replicaProgram))
    // Only the first replica is asked for its memory.
    const flags = [
      ...expectedWarnings.map((code) => `--disable-warning=CONCLAVE_${code}`),
      ...(id === 1 ? ['--expose-gc'] : []),
    ]
    state.isReady = false
    return {
      command: [process.execPath, ...flags, program, settings],
      // With NODE_EXTRA_CA_CERTS, for example, each start would take a quarter longer.
      env: {},
      onNotice: (notice: Notice) => {
        state.isReady ||= notice.type === 'ready'
        this.ledger.note(id, notice)
      },
      onExit: (how, isKilled) => {
        if (how !== 0 && !isKilled) this.ledger.note(id, { type: 'failed', why: `exit: ${how}` })
      },
    }
  }
}
