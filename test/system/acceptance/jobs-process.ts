/** A service of job-retries.ts, of this version or of the last release. It appends each beginning and end of an attempt to a shared file. */
import { appendFileSync } from 'node:fs'
import { open, type OpenOptions } from 'conclave'
import { join, type JobRecord, type JobRun } from 'conclave/recipes'
import { answerRequests, tell } from '../../support/processes/ipc.ts'
import { sleep } from '../../support/processes/waiting.ts'

/** How the service is started. */
export interface JobServiceOptions {
  /** Each start has another name. */
  readonly by: string
  readonly file: string
  /** The options of its peer, or the address of the others'. */
  readonly source: OpenOptions | string
  readonly jobs: readonly string[]
  readonly everyMs: number
  readonly attempts: number
}

/** An attempt in the shared file, or in the history of its job. */
export interface Attempt {
  readonly state: JobRecord['state']
  readonly job: string
  readonly plannedMs: number
  readonly attempt: number
  readonly by: string
}

const workMs = 300
const failureRate = 0.3
const given = JSON.parse(process.argv[2] ?? '{}') as JobServiceOptions
const { by, file, source, everyMs, attempts } = given
const host = typeof source === 'string' ? source : await open(source)
const app = await join(host, '/acceptance', {
  id: by,
  sessionTimeoutMs: 6_000,
  onError: () => undefined,
})

async function work(job: string, run: JobRun): Promise<void> {
  const { attempt } = run
  const note = (state: Attempt['state']): void => {
    const line: Attempt = { state, job, plannedMs: run.plannedAt.getTime(), attempt, by }
    appendFileSync(file, `${JSON.stringify(line)}\n`)
  }
  note('running')
  await sleep(workMs)
  const fails = Math.random() < failureRate
  note(fails ? 'failed' : 'done')
  if (fails) throw new Error('this attempt fails')
}

const options = { missed: 'all', retry: { attempts, backoffMs: 100 }, historySize: 100 } as const
const jobs = given.jobs.map((job) => ({
  job,
  handle: app.schedule(job, { everyMs }, (run) => work(job, run), options),
}))

// The only request asks for the histories, the oldest attempt first.
answerRequests(async (): Promise<readonly Attempt[]> => {
  const all: Attempt[] = []
  for (const { job, handle } of jobs) {
    const history = await handle.history({ read: 'linearizable' })
    for (const { state, plannedAt, attempt, by } of history.toReversed()) {
      all.push({ state, job, plannedMs: plannedAt.getTime(), attempt, by })
    }
  }
  return all
})
tell('ready')
