/**
 * Kills the members of scheduled jobs and starts them again. Each scheduled time must run once: never twice, and it may
 * only be missing if its owner died during the run.
 */
import { sleep, until } from '../../support/processes/waiting.ts'
import type { Program } from './programs.ts'
import type { LastRun, OwnershipLine } from './recipes-process.ts'
import { startRecipeServices, type RecipeServices } from './recipe-services.ts'

/** So long that many kills hit a run. */
const workMs = 250
const everyMs = 1_000

export const schedule: Program = async ({ plannedCount, jobCount }, say) => {
  const services = await startRecipeServices()
  const jobs = { type: 'schedule', jobCount, workMs } as const
  const started = (): string[] =>
    services.lines().flatMap(({ type, what }) => (type === 'began' ? [what] : []))
  try {
    for (const host of services.hosts) await host.ask(jobs)
    const names = Array.from({ length: jobCount }, (_, at) => `schedule ${at + 1}`)
    await until('each job runs', () => new Set(started().map(jobOf)).size === jobCount)
    const fromMs = Math.ceil(Date.now() / everyMs) * everyMs
    const upToMs = fromMs + (plannedCount - 1) * everyMs
    const cutShort = new Set<string>()
    let killCount = 0
    for (; Date.now() < upToMs; killCount += 1) {
      const runs = await killDuringRuns(services, killCount)
      for (const run of runs) cutShort.add(run)
      await services.hosts[killCount % 3]?.ask(jobs)
    }
    await until('each job has run after the last kill', () => {
      const later = started().filter((what) => timeOf(what) > upToMs)
      return new Set(later.map(jobOf)).size === jobCount
    })
    const times = Array.from({ length: plannedCount }, (_, at) => fromMs + at * everyMs)
    const planned = names.flatMap((name) => times.map((time) => `${name} ${time}`))
    say(`${killCount} kills cut ${cutShort.size} runs short`)
    say(check(planned, services.lines(), cutShort))
  } finally {
    await services.end()
  }
}

const jobOf = (what: string): string => what.slice(0, what.lastIndexOf(' '))
const timeOf = (what: string): number => Number(what.slice(what.lastIndexOf(' ')))

/** Kills one process after the other and starts it again. Returns the runs that it did not end. */
async function killDuringRuns({ hosts }: RecipeServices, killCount: number): Promise<string[]> {
  const [victim, witness] = [hosts[killCount % 3], hosts[(killCount + 1) % 3]]
  if (victim === undefined || witness === undefined) throw new Error('there are no services')
  const { name } = victim.state
  // Runs begin in the first 50 ms of a second.
  await sleep(everyMs - (Date.now() % everyMs) + 50 + (killCount % 4) * 75)
  await victim.kill()
  // The start of the next process ends the sessions of this one, and with them its runs.
  const runs = await witness.ask<readonly (LastRun | undefined)[]>({ type: 'last-runs' })
  await victim.start()
  return runs.flatMap((run) => (run?.state === 'running' && run.by === name ? [run.what] : []))
}

/** Throws if a scheduled time has run twice, or is missing without a reason. Returns a summary. */
function check(
  planned: readonly string[],
  lines: readonly OwnershipLine[],
  cutShort: ReadonlySet<string>,
): string {
  const began = lines.filter(({ type }) => type === 'began').map(({ what }) => what)
  const once = new Set(began)
  const twice = began.length - once.size
  const missed = planned.filter((what) => !once.has(what))
  const lost = missed.filter((what) => !cutShort.has(what))
  const summary =
    `${planned.length} scheduled times: ${twice} ran twice, ${missed.length} did not run, ` +
    `${lost.length} of them although no owner had died`
  if (twice > 0 || lost.length > 0) throw new Error(`${summary}: ${lost.join(', ')}`)
  return summary
}
