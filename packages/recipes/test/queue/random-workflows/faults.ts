/** Inflicts the faults of a plan on its workers. */
import type { Fault } from './plan.ts'
import type { Process } from './process.ts'
import type { Tasks } from './tasks.ts'
import type { Ledger } from './ledger.ts'

/** `startWorker` replaces a worker. */
export async function inflict(
  faults: readonly Fault[],
  workers: Process[],
  startWorker: () => Promise<Process>,
  { ledger, tasks }: { readonly ledger: Ledger; readonly tasks: Tasks },
): Promise<void> {
  for (const { type, atMs, worker: at, graceMs = 0 } of faults) {
    await tasks.sleep(atMs - ledger.nowMs)
    const worker = workers[at]!
    ledger.note(undefined, `${type} of ${worker.name}`)
    switch (type) {
      case 'expiry':
        tasks.begin(() => worker.loseSession())
        continue
      case 'deploy':
        tasks.begin(() => worker.close(graceMs))
        break
      case 'crash':
        worker.crash()
        break
      case 'crash at a write':
        await worker.crashAtWrite()
    }
    workers[at] = await startWorker()
  }
}
