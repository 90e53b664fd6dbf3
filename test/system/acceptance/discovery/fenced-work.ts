/**
 * The work of replicas that may lose their quorum (fenced-process.ts), with its database. Writes may be lost here, so ledger.ts
 * does not apply. Instead: the account never loses an update, a topic never repeats a message, and all work comes back.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { Pool } from 'pg'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import { startPostgres } from '../../../support/postgres/postgres-server.ts'
import type { FencedNotice } from './fenced-process.ts'
import { withReplicas, type Replica, type Replicas, type Setup, type Work } from './replicas.ts'

/** A write that the database has accepted. */
interface Booking {
  readonly by: number
  readonly balance: number
  readonly ensembleId: number | undefined
  readonly atMs: number
}

/** Like `withReplicas`, for replicas with `share()` and `volumes=false`. */
export async function withFencedReplicas(
  { query = '', ...setup }: Setup,
  steps: (replicas: Replicas, work: FencedWork) => Promise<void>,
): Promise<string> {
  const server = await startPostgres()
  const database = new Pool({ connectionString: server.address, max: 1 })
  try {
    const schema = new URL('../../../../examples/fencing.sql', import.meta.url)
    await database.query(readFileSync(schema, 'utf8'))
    await database.query("INSERT INTO accounts (id) VALUES ('shop')")
    const work = new FencedWork(server.address, database)
    const all = { ...setup, work, query: `?volumes=false${query}` }
    return await withReplicas(all, (replicas) => steps(replicas, work))
  } finally {
    await database.end()
    await server.close()
  }
}

export class FencedWork implements Work {
  readonly program = 'test/system/acceptance/discovery/fenced-process.ts'
  readonly bookings: Booking[] = []
  /** The replicas whose writes the database has refused, once for each write. */
  readonly refused: number[] = []
  /** The messages of `CONCLAVE_RESTARTED`. */
  readonly restarts: string[] = []
  /** Set if two ensembles may run at once. A scheduled time then runs in both. */
  maySplit = false
  readonly #address: string
  readonly #database: Pool
  readonly #planned: number[] = []
  /** The last message that one replica has got from another, by `subscriber publisher`. */
  readonly #heard = new Map<string, { readonly number: number; readonly atMs: number }>()
  readonly #faults: string[] = []
  #ranMs = 0
  #writingCount = 0

  constructor(address: string, database: Pool) {
    this.#address = address
    this.#database = database
  }

  settingsOf(self: number): object {
    return { self, database: this.#address }
  }

  note(by: number, notice: FencedNotice): void {
    const atMs = nowMs()
    if (notice.type === 'writing') this.#writingCount += 1
    else if (notice.type === 'booked') this.bookings.push({ ...notice, by, atMs })
    else if (notice.type === 'refused') this.refused.push(by)
    else if (notice.type === 'scheduled') {
      this.#planned.push(notice.plannedMs)
      this.#ranMs = atMs
    } else if (notice.type === 'heard') {
      const { from, number } = notice
      const last = this.#heard.get(`${by} ${from}`)?.number ?? 0
      if (number <= last) this.#faults.push(`${by} got message ${number} of ${from} after ${last}`)
      this.#heard.set(`${by} ${from}`, { number, atMs })
    } else if (notice.type === 'warned') {
      if (notice.code === 'CONCLAVE_RESTARTED') this.restarts.push(notice.message)
      if (notice.code === 'CONCLAVE_PEER_FAILED') this.#faults.push(`${by}: ${notice.message}`)
    }
  }

  /** Waits until the database accepts a write of one of these replicas. Returns the time that this took, in ms. */
  async written(replicas: readonly Replica[]): Promise<number> {
    const fromMs = nowMs()
    const isNew = ({ by, atMs }: Booking): boolean =>
      atMs > fromMs && replicas.some(({ id }) => id === by)
    await until('the database accepts a write', () => this.bookings.some(isNew), 120_000)
    return this.bookings.find(isNew)!.atMs - fromMs
  }

  /** Waits until the job runs, and each of these replicas writes and hears all of them. */
  async everythingWorks(replicas: readonly Replica[]): Promise<void> {
    const fromMs = nowMs()
    for (const replica of replicas) await this.written([replica])
    await until('the job runs', () => this.#ranMs > fromMs)
    for (const { id: by } of replicas) {
      for (const { id: from } of replicas) {
        const isHeard = (): boolean => (this.#heard.get(`${by} ${from}`)?.atMs ?? 0) > fromMs
        await until(`replica ${by} gets a message of replica ${from}`, isHeard)
      }
    }
  }

  async check(replicas: readonly Replica[]): Promise<string> {
    await this.everythingWorks(replicas)
    await Promise.all(replicas.map((replica) => replica.ask('finish')))
    assert.deepEqual(this.#faults, [])
    const { rows } = await this.#database.query<{ balance: number }>('SELECT balance FROM accounts')
    const balance = rows[0]!.balance
    const { length } = this.bookings
    const summary = `the balance is ${balance} after ${length} confirmed writes, and ${this.refused.length} were refused`
    // A write may have counted or not if its replica was killed, or lost its lock before the answer.
    assert(balance >= length && balance <= this.#writingCount, summary)
    const balances = new Set(this.bookings.map((one) => one.balance))
    assert(balances.size === length, `an update was lost: ${summary}`)
    const twiceCount = this.#planned.length - new Set(this.#planned).size
    assert(this.maySplit || twiceCount === 0, `${twiceCount} scheduled times ran twice`)
    return `${summary}; ${this.#planned.length} runs of the job`
  }
}
