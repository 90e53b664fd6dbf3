/** The usual workload: it campaigns for a leadership, and raises a counter under a lock. */
import type { App } from 'conclave/recipes'
import { sleep } from '../../../../support/processes/waiting.ts'
import { keepCalling, reportCount, reportError, reportOwned, type Owned } from './calls.ts'

export function owners(app: App) {
  const raise = async (held: Owned): Promise<void> => {
    reportOwned('lock', held)
    // An owner that is cut off waits in this call until its signal aborts.
    const reporting = setInterval(reportOwned, 100, 'lock', held)
    const add = () => app.counter('count').add(1, { signal: held.signal })
    await reportCount(add).finally(() => clearInterval(reporting))
    reportOwned('lock', held)
  }
  app.lead('leader', async (leadership) => {
    while (reportOwned('leadership', leadership)) await sleep(100)
  })
  keepCalling(() => app.lock('count', raise))

  return {
    /** Begins to wait for the long lock, and then keeps it until it is lost. */
    hold(): void {
      const holding = app.lock('long', async (held) => {
        while (reportOwned('long-lock', held)) await sleep(100)
      })
      holding.catch((error: unknown) => {
        if ((error as { code?: string }).code !== 'LOCK_LOST') reportError('failure', error)
      })
    },
  }
}
