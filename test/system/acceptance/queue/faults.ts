/** Rollouts, kills, freezes, outages of the database and the loss of all replicas, each while two replicas work on jobs that a client adds. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { QueueCounts } from 'conclave/recipes'
import { sleep, until } from '../../../support/processes/waiting.ts'
import { patienceMs, withBuiltPackage, type Fleet } from '../harness/fleet.ts'
import type { StepsOf } from '../harness/program.ts'
import { Journal, type Verdict } from './journal.ts'

export interface Extent {
  readonly jobCount: number
  readonly roundCount: number
}

/** A job that was running at two kills waits for five minutes. */
const drainMs = 420_000
const faultsPerRound = 8
/** Long enough for a session to end, and for another worker to take its jobs. */
const freezeMs = 40_000

class Trial {
  readonly #fleet: Fleet
  readonly #journal: Journal
  readonly #producer: number
  #leftCount: number
  #faultsLeft: number

  constructor(
    fleet: Fleet,
    journal: Journal,
    producer: number,
    jobCount: number,
    faultCount: number,
  ) {
    this.#fleet = fleet
    this.#journal = journal
    this.#producer = producer
    this.#leftCount = jobCount
    this.#faultsLeft = faultCount
  }

  /** Starts the processes. Each fault will get an equal share of the jobs. */
  static async begin(fleet: Fleet, jobCount: number, faultCount: number): Promise<Trial> {
    const journal = new Journal(join(fleet.folder, 'journal'), 'test')
    fleet.program = withBuiltPackage('test/system/acceptance/queue/working-replica.ts')
    fleet.variables = { ...fleet.variables, JOURNAL: journal.path }
    await fleet.start(2)
    const producer = fleet.startClient().id
    await fleet.written([producer])
    return new Trial(fleet, journal, producer, jobCount, faultCount)
  }

  async roll(): Promise<void> {
    const fleet = this.#fleet
    for (const id of fleet.ids) {
      await fleet.start()
      await this.#underLoad(() => fleet.stop([id]))
    }
  }

  async round(): Promise<void> {
    const fleet = this.#fleet
    await this.roll()
    for (const role of [0, 1]) {
      await this.#underLoad(async (ids) => {
        await this.#kill([ids[role]!], 'kill')
        await fleet.start()
      })
    }
    await this.#underLoad((ids) => sleep(freezeMs).finally(fleet.freeze(ids[1]!)))
    await this.#underLoad(() => sleep(5_000).finally(fleet.server.freeze()))
    await this.#underLoad(async () => {
      await fleet.server.postgres.stop('SIGQUIT')
      await sleep(30_000)
      await fleet.server.postgres.start()
    })
    await this.#underLoad(async (ids) => {
      await this.#kill(ids, 'lose')
      await fleet.start(2)
    })
  }

  /** Waits until the queue is empty, and judges the journal. Throws if a job has failed. */
  async judge(): Promise<Verdict> {
    const isEmpty = async (): Promise<boolean> => {
      await sleep(1_000)
      const { waiting, delayed, running, failed } = await this.#fleet.ask<QueueCounts>(
        this.#producer,
        'counts',
        patienceMs,
      )
      assert.equal(failed, 0, 'jobs have failed')
      return waiting + delayed + running === 0
    }
    await until('the queue is empty', isEmpty, drainMs)
    return this.#journal.judge()
  }

  /** Adds a share of the jobs, and begins the fault once a tenth of them have started. It gets the replicas, the leader first. */
  async #underLoad(fault: (ids: readonly number[]) => Promise<void>): Promise<void> {
    const fleet = this.#fleet
    const ids = await fleet.settled()
    const add = Math.round(this.#leftCount / this.#faultsLeft)
    this.#leftCount -= add
    this.#faultsLeft -= 1
    const begun = async (): Promise<number> =>
      (await this.#askAll<number>(ids, 'progress')).reduce((sum, count) => sum + count)
    const enough = (await begun()) + add / 10
    const inTime = async (): Promise<void> => {
      await until('the jobs start', async () => (await begun()) >= enough, patienceMs)
      this.#journal.note({ type: 'fault' })
      await fault(ids)
    }
    await Promise.all([fleet.ask(this.#producer, { add }, 2 * patienceMs), inTime()])
    await fleet.written()
  }

  async #kill(ids: readonly number[], how: 'kill' | 'lose'): Promise<void> {
    const names = await this.#askAll<string>(ids, 'name')
    await this.#fleet[how](ids)
    for (const victim of names) this.#journal.note({ type: 'killed', victim })
  }

  #askAll<Answer>(ids: readonly number[], request: 'progress' | 'name'): Promise<Answer[]> {
    return Promise.all(ids.map((id) => this.#fleet.ask<Answer>(id, request, patienceMs)))
  }
}

/** A rollout alone repeats no job. */
export const inRollout: StepsOf<Extent> = async (fleet, say, { jobCount }) => {
  const trial = await Trial.begin(fleet, jobCount / 4, 2)
  await trial.roll()
  say((await trial.judge()).summary)
}

export const underFaults: StepsOf<Extent> = async (fleet, say, { jobCount, roundCount }) => {
  const trial = await Trial.begin(fleet, jobCount, roundCount * faultsPerRound)
  for (let round = 1; round <= roundCount; round += 1) {
    await trial.round()
    say(`round ${round}: a rollout, two kills, a freeze, two outages and the loss of all replicas`)
  }
  const { repeatCount, expiryCount, summary } = await trial.judge()
  say(summary)
  assert(repeatCount > 0 && expiryCount > 0, 'the faults have not met claimed jobs')
}
