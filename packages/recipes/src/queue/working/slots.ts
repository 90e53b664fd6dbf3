/** Counts the jobs that run in a worker. One whose step waits for memory *lends* its slot, and gets the next free one afterwards. */
import { TransientMap } from '@conclave/core/internal'

/** What a job waits for while it has no slot. */
interface Loan {
  waitCount: number
  /** Resolves when the job has a slot again, or has ended. */
  readonly repaid: PromiseWithResolvers<void>
}

export class Slots<Job> {
  readonly #count: number
  readonly #onChange: () => void
  readonly #loans = new TransientMap<Job, Loan>()
  #startedCount = 0

  /** `onChange` is called when a job has lent its slot, or has got one again. */
  constructor(count: number, onChange: () => void) {
    this.#count = count
    this.#onChange = onChange
  }

  get hasFree(): boolean {
    return this.#startedCount - this.#loans.size < this.#count
  }

  /** The number of jobs that have started, and need no slot now. */
  get lentCount(): number {
    if (this.#loans.size === 0) return 0
    return [...this.#loans].filter(([, { waitCount }]) => waitCount > 0).length
  }

  isLentBy(job: Job): boolean {
    return this.#loans.has(job)
  }

  take(): void {
    this.#startedCount += 1
  }

  free(job: Job): void {
    this.#startedCount -= 1
    if (this.#loans.size === 0) return
    this.#loans.get(job)?.repaid.resolve()
    this.#loans.delete(job)
    this.#repay()
  }

  /** Settles like `wait`, once the job has a slot again. The job must be running. */
  async lendDuring<Result>(job: Job, wait: () => Promise<Result>): Promise<Result> {
    const loan = this.#loans.get(job) ?? { waitCount: 0, repaid: Promise.withResolvers() }
    this.#loans.set(job, loan)
    try {
      this.#countWaits(loan, 1)
      return await wait()
    } finally {
      this.#countWaits(loan, -1)
      await loan.repaid.promise
    }
  }

  #countWaits(loan: Loan, change: number): void {
    loan.waitCount += change
    this.#repay()
    this.#onChange()
  }

  #repay(): void {
    for (const [job, { waitCount, repaid }] of [...this.#loans]) {
      if (waitCount > 0 || !this.hasFree) continue
      this.#loans.delete(job)
      repaid.resolve()
    }
  }
}
