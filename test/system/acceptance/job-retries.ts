/**
 * Three services run jobs whose attempts often fail, and are killed at random. Each scheduled time must end as done, or
 * with its attempts used up, and no two attempts may overlap.
 *
 * A fourth service of 00a49da is in their group, and shares as many other jobs with them. It does not wait for their
 * further attempts, so those jobs only promise that nothing overlaps or runs twice.
 */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Ensemble } from '../../support/processes/ensemble.ts'
import { installedProgram } from '../../support/processes/installed-program.ts'
import { nodeCommand } from '../../support/processes/service-process.ts'
import { sleep, until } from '../../support/processes/waiting.ts'
import type { Attempt, JobServiceOptions } from './jobs-process.ts'
import type { Program } from './programs.ts'
import { releasedProgram } from './released-program.ts'

const entry = 'test/system/acceptance/jobs-process.ts'
const ownJobs = ['a', 'b', 'c', 'd', 'e']
const sharedJobs = ['v', 'w', 'x', 'y', 'z']
/** For each job. */
const plannedCount = 40
const everyMs = 2_000
const attempts = 3

/** The parent writes `killed` just before it kills a service. */
type Line = Attempt | { readonly state: 'killed'; readonly by: string }

const timeOf = ({ job, plannedMs }: Pick<Attempt, 'job' | 'plannedMs'>): string =>
  `${job} ${plannedMs}`
const nameOf = (one: Attempt): string => `${timeOf(one)} #${one.attempt}`
const isReleased = ({ by }: Attempt): boolean => by.startsWith('released')

export const jobRetries: Program = async (_, say) => {
  const [present, released] = [
    await installedProgram(entry),
    await releasedProgram(entry, '00a49da'),
  ]
  const ensemble = await Ensemble.create<'histories', { by: string; startCount: number }>({
    parent: process.env['ACCEPTANCE_DIR'],
    stateOf: () => ({ by: '', startCount: 0 }),
    launch({ id, options, clientPort, state }) {
      const isHost = id <= 3
      state.by = `${isHost ? `host-${id}` : 'released'}.${(state.startCount += 1)}`
      const own = isHost
        ? { source: { ...options, zookeeper: { port: clientPort } }, attempts }
        : { source: `zk://${servers}`, attempts: undefined }
      const jobs = isHost ? [...ownJobs, ...sharedJobs] : sharedJobs
      const all: JobServiceOptions = { by: state.by, file, jobs, everyMs, ...own }
      return { command: nodeCommand(isHost ? present : released, JSON.stringify(all)) }
    },
    started: (service) => service.process.nextNotice(),
  })
  const servers: string = ensemble.servers
  const file: string = join(ensemble.directory, 'attempts')
  const lines = (): Line[] =>
    readFileSync(file, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Line)
  try {
    writeFileSync(file, '')
    await ensemble.add()
    await Promise.all(ensemble.members.map((member) => member.start()))
    const fromMs = (Math.floor(Date.now() / everyMs) + 2) * everyMs
    const times = Array.from({ length: plannedCount }, (_, at) => fromMs + at * everyMs)
    const upToMs = fromMs + (plannedCount - 1) * everyMs
    while (Date.now() < upToMs) {
      // Attempts are in the first half of an interval.
      await sleep(everyMs - (Date.now() % everyMs) + randomInt(everyMs / 4))
      const victim = ensemble.member(randomInt(1, 5))
      appendFileSync(file, `${JSON.stringify({ state: 'killed', by: victim.state.by })}\n`)
      await victim.kill()
      await victim.start()
    }
    await until('each job has run after the last kill', () => {
      const later = lines().flatMap((one) =>
        'job' in one && one.plannedMs > upToMs ? one.job : [],
      )
      return new Set(later).size === ownJobs.length + sharedJobs.length
    })
    const history = await ensemble.member(1).ask<readonly Attempt[]>('histories')
    const noted = lines()
    const within = noted.filter(
      (one): one is Attempt => 'job' in one && times.includes(one.plannedMs),
    )
    say(checkOrder(noted))
    say(checkOwnJobs(times, history, within))
    say(checkSharedJobs(times, within))
  } finally {
    await ensemble.end()
  }
}

/** Throws if attempts of a job overlap, one runs twice, or one follows a success whose process has stayed alive. */
function checkOrder(lines: readonly Line[]): string {
  const killed = new Set<string>()
  const begun = new Set<string>()
  const lastOf = new Map<string, Attempt>()
  let cutCount = 0
  for (const line of lines) {
    if (line.state === 'killed') {
      killed.add(line.by)
      continue
    }
    const last = lastOf.get(line.job)
    lastOf.set(line.job, line)
    if (line.state !== 'running') continue
    assert.ok(!begun.has(nameOf(line)), `${nameOf(line)} runs twice`)
    begun.add(nameOf(line))
    if (last === undefined) continue
    assert.ok(last.plannedMs <= line.plannedMs, `${nameOf(line)} follows ${nameOf(last)}`)
    const isAgain = timeOf(last) === timeOf(line)
    assert.ok(!isAgain || !isReleased(last), `${nameOf(line)} repeats a run of 00a49da`)
    if (last.state === 'running') cutCount += 1
    if (killed.has(last.by)) continue
    assert.notEqual(last.state, 'running', `${nameOf(line)} overlaps ${nameOf(last)}`)
    assert.ok(!isAgain || last.state === 'failed', `${nameOf(line)} follows a success`)
  }
  const failedCount = lines.filter(({ state }) => state === 'failed').length
  return `${begun.size} attempts: ${failedCount} threw, ${killed.size} kills cut ${cutCount} short; none overlapped or ran twice`
}

/** Throws unless the history and the file agree that each time has ended as done, or with its attempts used up. */
function checkOwnJobs(
  times: readonly number[],
  history: readonly Attempt[],
  lines: readonly Attempt[],
): string {
  const kept = new Set(history.map(nameOf))
  const done = new Set(lines.filter(({ state }) => state === 'done').map(nameOf))
  const planned = ownJobs.flatMap((job) => times.map((plannedMs) => timeOf({ job, plannedMs })))
  for (const line of lines.filter(({ job }) => ownJobs.includes(job))) {
    assert.ok(kept.has(nameOf(line)), `${nameOf(line)} is not in the history`)
  }
  let doneCount = 0
  for (const time of planned) {
    const last = history.findLast((one) => timeOf(one) === time)
    assert.ok(last !== undefined, `${time} did not run`)
    const isOver = last.state === 'done' ? done.has(nameOf(last)) : last.attempt === attempts
    assert.ok(isOver, `${nameOf(last)} is the last attempt, and ${last.state}`)
    if (last.state === 'done') doneCount += 1
  }
  return `${planned.length} scheduled times: ${doneCount} done, ${planned.length - doneCount} with ${attempts} attempts used up`
}

/** Throws unless both versions have taken part. `checkOrder` has checked the rest. */
function checkSharedJobs(times: readonly number[], lines: readonly Attempt[]): string {
  const firsts = lines.filter(
    ({ job, state, attempt }) => sharedJobs.includes(job) && state === 'running' && attempt === 1,
  )
  const releasedCount = firsts.filter(isReleased).length
  assert.ok(releasedCount > 0 && releasedCount < firsts.length, 'only one version has run them')
  return `${times.length * sharedJobs.length} more times shared with 00a49da: it began ${releasedCount}, this version ${firsts.length - releasedCount}; none ran twice`
}
