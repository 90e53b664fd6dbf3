/** The errors that say how an attempt ends. */
import { messageOf } from '@conclave/core/internal'
import type { End } from './transitions.ts'

/** What `job.fatal` returns. */
export class Fatal extends Error {
  override readonly name = 'FatalJobError'

  constructor(cause: unknown) {
    super(messageOf(cause), { cause })
  }
}

/** Ends an attempt without a failure. It is not reported. */
export class Later extends Error {
  override readonly name = 'PostponedJob'
  /** The time until the job runs again, or the end that its steps have decided. */
  readonly until: number | End

  constructor(until: number | End) {
    const when = typeof until === 'number' ? `in ${until} ms` : 'later'
    super(`the job runs again ${when}, if its function throws this`)
    this.until = until
  }
}
