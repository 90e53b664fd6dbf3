/**
 * Three services run jobs whose attempts often fail, and are killed at random. Each scheduled time must end as done, or
 * with its attempts used up, and no two attempts may overlap.
 *
 * A fourth service runs the last release, joins through `zk://`, and shares the jobs.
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
const jobs = ['a', 'b', 'c', 'd', 'e']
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
  const [present, released] = [await installedProgram(entry), await releasedProgram(entry)]
  const ensemble = await Ensemble.create<'histories', { by: string; startCount: number }>({
    parent: process.env['ACCEPTANCE_DIR'],
    stateOf: () => ({ by: '', startCount: 0 }),
    launch({ id, options, clientPort, state }) {
      const isHost = id <= 3
      state.by = `${isHost ? `host-${id}` : 'released'}.${(state.startCount += 1)}`
      const source = isHost ? { ...options, zookeeper: { port: clientPort } } : `zk://${servers}`
      const all: JobServiceOptions = { by: state.by, file, jobs, everyMs, source, attempts }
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
      return new Set(later).size === jobs.length
    })
    const history = await ensemble.member(1).ask<readonly Attempt[]>('histories')
    const noted = lines()
    const within = noted.filter(
      (one): one is Attempt => 'job' in one && times.includes(one.plannedMs),
    )
    say(checkOrder(noted))
    say(checkEndings(times, history, within))
    say(checkVersions(within))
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
    if (last.state === 'running') cutCount += 1
    if (killed.has(last.by)) continue
    assert.notEqual(last.state, 'running', `${nameOf(line)} overlaps ${nameOf(last)}`)
    assert.ok(!isAgain || last.state === 'failed', `${nameOf(line)} follows a success`)
  }
  const failedCount = lines.filter(({ state }) => state === 'failed').length
  return `${begun.size} attempts: ${failedCount} threw, ${killed.size} kills cut ${cutCount} short; none overlapped or ran twice`
}

/** Throws unless the history and the file agree that each time has ended as done, or with its attempts used up. */
function checkEndings(
  times: readonly number[],
  history: readonly Attempt[],
  lines: readonly Attempt[],
): string {
  const kept = new Set(history.map(nameOf))
  const done = new Set(lines.filter(({ state }) => state === 'done').map(nameOf))
  const planned = jobs.flatMap((job) => times.map((plannedMs) => timeOf({ job, plannedMs })))
  for (const line of lines) {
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
function checkVersions(lines: readonly Attempt[]): string {
  const begun = lines.filter(({ state }) => state === 'running')
  const releasedCount = begun.filter(isReleased).length
  assert.ok(releasedCount > 0 && releasedCount < begun.length, 'only one version has run them')
  return `the last release began ${releasedCount} attempts, this version ${begun.length - releasedCount}`
}
