/** What the test does beside the workers: faults, signals, cancels and retries. */
import type { Clock } from 'conclave/recipes'
import { hang } from '../../members-of.ts'
import type { Ledger } from './ledger.ts'

export class Tasks {
  /** The number of those that have not ended. */
  count = 0
  readonly #clock: Clock
  readonly #ledger: Ledger

  constructor(clock: Clock, ledger: Ledger) {
    this.#clock = clock
    this.#ledger = ledger
  }

  begin(task: () => Promise<unknown>): void {
    this.count += 1
    void task()
      .catch((error: unknown) =>
        this.#ledger.violate(
          undefined,
          'no call of the test fails',
          String((error as Error).stack),
        ),
      )
      .finally(() => (this.count -= 1))
  }

  /** Never returns if the round ends meanwhile. */
  async sleep(ms: number): Promise<void> {
    if (ms > 0) await this.#clock.sleep(ms).catch(hang)
  }
}
