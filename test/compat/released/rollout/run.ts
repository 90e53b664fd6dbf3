/**
 * Rolls three replicas from the last release to this version and back while 10,000 stored schedules run. Exits with 1 if a
 * scheduled time is lost or repeated. The replicas differ in `concurrency`, so that they claim each other's runs.
 */
import assert from 'node:assert/strict'
import { Ensemble } from '../../../support/processes/ensemble.ts'
import { asOneFile } from '../../../support/processes/one-file.ts'
import { nodeCommand } from '../../../support/processes/service-process.ts'
import { until } from '../../../support/processes/waiting.ts'
import { releasedProgram } from '../../../system/acceptance/released-program.ts'
import type { Behaviour, Notice, Schedule, Request } from './schedules-service.ts'

const scheduleCount = 10_000
const repeatingCount = 100
const everyMs = 10_000
const deadlineMs = 600_000
const script = 'test/compat/released/rollout/schedules-service.ts'
const current = await asOneFile(script)
const released = await releasedProgram(script)

const attempts: string[] = []
const doneTimes = new Map<string, number[]>()

function onNotice(notice: Notice): void {
  if (notice.type === 'report') return console.log(`reported: ${notice.text}`)
  const { type, key, plannedMs, attempt } = notice
  attempts.push(`${key} ${plannedMs} ${attempt}`)
  if (type === 'done') doneTimes.set(key, [...(doneTimes.get(key) ?? []), plannedMs])
}

/** The dates are in the future, one after the other, so that retries and repeating schedules mix with them. */
function scheduleOf(at: number, startMs: number): Schedule {
  const data: Behaviour = at % 10 === 0 ? 'flaky' : 'plain'
  if (at < repeatingCount) return { key: `every-${at}`, when: { everyMs }, data }
  return {
    key: `date-${at}`,
    when: new Date(startMs + at * 10),
    data: at % 2 === 1 ? 'deleting' : data,
  }
}

async function rollOut(): Promise<void> {
  let program = released
  const replicas = await Ensemble.start<Request>({
    launch: () => ({ command: nodeCommand(program), onNotice, deadlineMs }),
    started: (member) => member.ask({ type: 'open', options: member.options }),
  })
  const work = (id: number): Promise<void> =>
    replicas.member(id).ask({ type: 'work', concurrency: id === 1 ? 3 : 20 })
  try {
    const startMs = Date.now() + 5_000
    for (let from = 0; from < scheduleCount; from += 500) {
      const entries = Array.from({ length: 500 }, (_, at) => scheduleOf(from + at, startMs))
      await replicas.member(1).ask({ type: 'set', entries })
    }
    await Promise.all(replicas.members.map(({ id }) => work(id)))
    for (const [step, member] of [...replicas.members, ...replicas.members].entries()) {
      await until(
        'the runs make progress',
        () => doneTimes.size >= ((step + 1) * scheduleCount) / 8,
        deadlineMs,
      )
      program = step < 3 ? current : released
      const version = program === current ? 'this version' : 'the last release'
      await member.ask({ type: 'close' })
      await member.kill()
      await member.start()
      await work(member.id)
      console.log(`replica ${member.id} runs ${version}, ${doneTimes.size} schedules have run`)
    }
    const endMs = Date.now()
    const hasCaughtUp = (): boolean =>
      doneTimes.size === scheduleCount &&
      [...doneTimes].every(([key, times]) => key.startsWith('date') || Math.max(...times) > endMs)
    await until('every schedule has run', hasCaughtUp, deadlineMs)
  } finally {
    await replicas.end()
  }
}

function checkRuns(): void {
  assert.equal(new Set(attempts).size, attempts.length, 'no attempt runs twice')
  for (const [key, times] of doneTimes) {
    const wanted = times.map((_, at) => Math.min(...times) + at * everyMs)
    assert.deepEqual(
      times.toSorted((a, b) => a - b),
      wanted,
      `each time of ${key} succeeds once`,
    )
  }
  const timeCount = [...doneTimes.values()].flat().length
  console.log(
    `${scheduleCount} schedules, ${timeCount} times, ${attempts.length} attempts: none lost, none repeated`,
  )
}

await rollOut()
checkRuns()
