/**
 * A service that coordinates with others by `conclave/recipes`: with a peer of its own, or as a client of the others'.
 * Its parent process says what it takes part in. It appends each beginning and end of an ownership to a file that all
 * services share.
 */
import { appendFileSync } from 'node:fs'
import { open, type OpenOptions, type Session } from 'conclave'
import { join, type App, type Job, type JobRecord, type JobRun, type Owner } from 'conclave/recipes'
import { answerRequests, tell } from '../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../support/processes/waiting.ts'
import { blockLoop } from './blocked-loop.ts'

/** How the service is started. */
export interface RecipeServiceOptions {
  /** Its name in the file and for the others. */
  readonly name: string
  /** The shared file. */
  readonly file: string
  /** The options of its peer, or the address of the others'. */
  readonly source: OpenOptions | string
}

/** The requests of the parent process. */
export type RecipeRequest =
  /** Runs jobs that are planned for each second, and last this long. */
  | { readonly type: 'schedule'; readonly jobCount: number; readonly workMs: number }
  | { readonly type: 'last-runs' }
  /** Joins with several members, which distribute partitions. */
  | { readonly type: 'assign'; readonly memberCount: number; readonly partitionCount: number }
  /** Closes one of these members. */
  | { readonly type: 'leave' }
  /** Reports each session of a member that ends. */
  | { readonly type: 'watch-members' }
  /** Takes a lock, a leadership and a partition as soon as they are free. */
  | { readonly type: 'own' }
  | { readonly type: 'block'; readonly ms: number; readonly isSpinning: boolean }

/** The events that the service reports without a request. */
export type RecipeNotice =
  | { readonly type: 'ready' }
  | { readonly type: 'member-left'; readonly atMs: number }

/** A line of the shared file. */
export interface OwnershipLine {
  readonly type: 'began' | 'ended'
  /** What is owned, such as a partition or a scheduled time. */
  readonly what: string
  readonly by: string
  readonly token: number
  readonly atMs: number
}

const path = '/acceptance'
const sessionTimeoutMs = 3_000
const { name, file, source } = JSON.parse(process.argv[2] ?? '{}') as RecipeServiceOptions
const say = (notice: RecipeNotice): void => tell(notice)

const host = typeof source === 'string' ? source : await open(source)
const first = await joinAs(name)
const jobs: Job[] = []
const members: App[] = []
/** What the service owns, or has owned. */
const owners = new Map<string, Owner>()
answerRequests(answer)
say({ type: 'ready' })

function joinAs(id: string): Promise<App> {
  return join(host, path, { id, sessionTimeoutMs })
}

async function answer(request: RecipeRequest): Promise<unknown> {
  switch (request.type) {
    case 'schedule':
      schedule(request.jobCount, request.workMs)
      return 'scheduled'
    case 'last-runs':
      // This write is applied after everything that a killed process has sent.
      await first.counter('requests').add()
      return Promise.all(jobs.map(lastRun))
    case 'assign':
      return assign(request.memberCount, request.partitionCount)
    case 'leave':
      await members.pop()?.close()
      return 'left'
    case 'watch-members':
      first.eachSession('watch members', watchMembers)
      return 'watches'
    case 'own':
      own()
      return 'contends'
    case 'block':
      return blockLoop(request, owners)
  }
}

function note(type: OwnershipLine['type'], what: string, by: string, { token }: Owner): void {
  const line: OwnershipLine = { type, what, by, token: Number(token), atMs: nowMs() }
  appendFileSync(file, `${JSON.stringify(line)}\n`)
}

/** Owns something until the signal aborts. */
async function keep(what: string, by: string, owner: Owner): Promise<void> {
  note('began', what, by, owner)
  owners.set(what, owner)
  if (!owner.signal.aborted) {
    await new Promise((resolve) => owner.signal.addEventListener('abort', resolve))
  }
  note('ended', what, by, owner)
}

function schedule(jobCount: number, workMs: number): void {
  for (let number = 1; number <= jobCount; number += 1) {
    const work = async (run: JobRun): Promise<void> => {
      const what = whatOf(job.name, run)
      note('began', what, name, run)
      await sleep(workMs)
      note('ended', what, name, run)
    }
    const job = first.schedule(String(number), { everyMs: 1_000 }, work, { missed: 'all' })
    jobs.push(job)
  }
}

/** Returns the name of a run in the shared file. */
function whatOf(job: string, { plannedAt }: Pick<JobRun, 'plannedAt'>): string {
  return `${job} ${plannedAt.getTime()}`
}

/** A run as the parent process receives it. */
export interface LastRun extends Pick<JobRecord, 'state' | 'by'> {
  readonly what: string
}

async function lastRun(job: Job): Promise<LastRun | undefined> {
  const run = await job.lastRun()
  return run && { what: whatOf(job.name, run), state: run.state, by: run.by }
}

async function assign(memberCount: number, partitionCount: number): Promise<string> {
  for (let number = 1; number <= memberCount; number += 1) {
    const id = `${name}-${number}`
    const member = await joinAs(id)
    member.partitions('shards', { count: partitionCount }, (owner) =>
      keep(String(owner.partition), id, owner),
    )
    members.push(member)
  }
  return 'takes part'
}

async function watchMembers(session: Session, signal: AbortSignal): Promise<void> {
  const watch = session.watch(`${path}/partitions/shards/members`, { depth: 'children', signal })
  for await (const { type } of watch) {
    if (type === 'deleted') say({ type: 'member-left', atMs: nowMs() })
  }
}

function own(): void {
  first.lead('leadership', (leadership) => keep('leadership', name, leadership))
  first.partitions('one', { count: 1 }, (owner) => keep('partition', name, owner))
  void (async () => {
    for (;;) {
      await first
        .lock('lock', (held) => keep('lock', name, held))
        .catch((error: unknown) => {
          if ((error as { code?: string }).code !== 'LOCK_LOST') throw error
        })
    }
  })()
}
