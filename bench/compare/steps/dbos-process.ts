/** A service whose jobs are workflows of DBOS, with three steps. */
import { serveQueue, type BenchJob, type Payload } from '../queue/queue-process.ts'
import { threeSteps } from '../queue/three-steps.ts'
import { DBOS, launchDbos, pollingIntervalMs } from './dbos.ts'

type Perform = (data: Payload) => Promise<void>

/** DBOS starts a workflow as soon as it is enqueued. So the first ones wait here, until the backlog is complete. */
let gate = Promise.withResolvers<Perform>()

const workflow = DBOS.registerWorkflow(
  async (data: Payload) =>
    threeSteps((name, fn) => DBOS.runStep(fn, { name }), data, await gate.promise),
  { name: 'three-steps' },
)

serveQueue(async (systemDatabaseUrl: string) => {
  await launchDbos(systemDatabaseUrl)
  return (queueName, { slots }) => {
    gate = Promise.withResolvers()
    const options = { workerConcurrency: slots, minPollingIntervalMs: pollingIntervalMs }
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
