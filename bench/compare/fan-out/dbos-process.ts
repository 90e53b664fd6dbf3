/** A service whose parents are workflows of DBOS, which enqueue child workflows. */
import { DBOS, launchDbos, pollingIntervalMs } from '../steps/dbos.ts'
import { childrenOf, sumOf, type Child } from './children.ts'
import { serveFanOuts } from './fan-out-process.ts'

const child = DBOS.registerWorkflow(({ number }: Child) => Promise.resolve(number), {
  name: 'child',
})

const parent = DBOS.registerWorkflow(
  async (queueName: string, count: number) => {
    const handles = await Promise.all(
      childrenOf(count).map((data) => DBOS.startWorkflow(child, { queueName })(data)),
    )
    // Each wait polls. So only one waits, until nearly all children are done.
    await handles.at(-1)?.getResult({ pollingIntervalMs })
    return sumOf(await Promise.all(handles.map((one) => one.getResult({ pollingIntervalMs }))))
  },
  { name: 'parent' },
)

serveFanOuts(async (systemDatabaseUrl: string) => {
  await launchDbos(systemDatabaseUrl)
  return async (name, slots) => {
    await DBOS.registerQueue(name, {
      workerConcurrency: slots,
      minPollingIntervalMs: pollingIntervalMs,
    })
    return { run: (count) => parent(name, count), close: () => DBOS.deleteQueue(name) }
  }
})
