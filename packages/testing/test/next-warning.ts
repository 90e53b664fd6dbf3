import { once } from 'node:events'

/** Waits for a warning of a test ensemble. Other warnings can come from earlier tests of this process. */
export async function nextTestWarning(): Promise<Error> {
  for (;;) {
    const [warning] = (await once(process, 'warning')) as [Error]
    if (warning.name === 'ConclaveTestWarning') return warning
  }
}
