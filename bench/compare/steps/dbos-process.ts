/**
 * A service whose jobs are workflows of DBOS, with three steps. It polls its queue every 10 ms, because the default of a
 * second would leave its slots empty.
 */
import { createRequire } from 'node:module'
import type * as Sdk from '@dbos-inc/dbos-sdk'
import { serveQueue, type BenchJob, type Payload } from '../queue/queue-process.ts'
import { threeSteps } from '../queue/three-steps.ts'

type Perform = (data: Payload) => Promise<void>

// It cannot be bundled, because it requires optional packages that are not installed.
const { DBOS } = createRequire(import.meta.url)('@dbos-inc/dbos-sdk') as typeof Sdk

/** DBOS starts a workflow as soon as it is enqueued. So the first ones wait here, until the backlog is complete. */
let gate = Promise.withResolvers<Perform>()

const workflow = DBOS.registerWorkflow(
  async (data: Payload) =>
    threeSteps((name, fn) => DBOS.runStep(fn, { name }), data, await gate.promise),
  { name: 'three-steps' },
)

serveQueue(async (systemDatabaseUrl: string) => {
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl,
    systemDatabasePoolSize: 32,
    executorID: String(process.pid),
    logLevel: 'error',
  })
  await DBOS.launch()
  return (queueName, { slots }) => {
    gate = Promise.withResolvers()
    const options = { workerConcurrency: slots, minPollingIntervalMs: 10 }
    const registered = DBOS.registerQueue(queueName, options)
    const add = async ({ data }: BenchJob): Promise<unknown> => {
      await registered
      return DBOS.startWorkflow(workflow, { queueName })(data)
    }
    return {
      add,
      addAll: (jobs) => Promise.all(jobs.map(add)),
      work: (fn) => gate.resolve(fn),
      counts: () => DBOS.listWorkflows({ queueName }),
      list: () => DBOS.listWorkflows({ queueName, limit: 100 }),
      close: () => DBOS.deleteQueue(queueName),
    }
  }
})
