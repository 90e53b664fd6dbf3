/** Keeps the table of transitions true: it takes jobs through it in every order, and compares what happens with each row. */
import { expect, test } from 'vitest'
import type { Job } from '../../src/queue/format/job-batch.ts'
import type { End } from '../../src/queue/life/attempts.ts'
import { phaseOf } from '../../src/queue/life/phase.ts'
import { transitions, type Transition } from '../../src/queue/life/transitions.ts'

type Name = keyof typeof transitions

const error = { name: 'Error', message: 'no' }
const log = { name: 'log', count: 1, bytes: 1 }
const ends: End[] = [
  { type: 'done' },
  { type: 'done', keepMs: 1_000 },
  { type: 'failed', error },
  { type: 'failed', error, retryMs: 1 },
  { type: 'interrupted', error, isLast: false },
  { type: 'postponed', dueMs: 1 },
  {
    type: 'suspended',
    dueMs: 1,
    step: { type: 'waitFor', name: 'a' },
    eventCount: 0,
    isAsleep: false,
  },
  { type: 'restarted' },
  { type: 'released' },
]
const names = Object.keys(transitions) as Name[]
const moves = names.flatMap((name) =>
  (name === 'end' ? ends : [ends[0]!]).flatMap((end) =>
    [true, false].map((flag) => ({ name, end, flag })),
  ),
)

function argumentsOf(name: Name, claim: Job, end: End, flag: boolean): unknown[] {
  const now = { nowMs: 0, hasHook: flag }
  const given: { [One in Name]: Parameters<(typeof transitions)[One]['next']> } = {
    claim: [claim, 'worker', { attempts: flag ? 1 : 3, backoffMs: 1, maxBackoffMs: 1 }, 0],
    end: [claim, claim, end, now],
    crash: [claim, now],
    failLate: [claim, { error, ...now }],
    noteGone: [claim, 'worker', Number(flag)],
    report: [claim, 'AA=='],
    update: [claim, 1],
    saveLog: [claim, log],
    showStep: [claim, { type: 'step', name: 'a' }],
    signal: [claim, log, 0],
    restart: [claim, log, 1],
    cancel: [claim, log, 0],
    notify: [claim, log, 0],
    loseLog: [claim],
    loseData: [claim],
    runNow: [claim, 0],
    setAwaited: [claim, flag],
    watch: [claim],
    loseId: [claim],
    discard: [claim, flag ? 'removed' : 'replaced'],
    compact: [claim, 1],
    evict: [claim, 0],
    delete: [claim],
  }
  return given[name].slice(1)
}

test('each transition leads to a phase that its row names, and to each of those', () => {
  const reached = new Set<string>()
  const first: Job = { at: 0, size: 1, id: 'a' }
  // The loop also visits what it adds.
  const states = new Map([['', { job: first, claim: first }]])
  for (const { job, claim } of states.values()) {
    for (const { name, end, flag } of moves) {
      const { from, to, next } = transitions[name] as Transition<unknown[]>
      const before = phaseOf(job)
      // Only the worker of the last claim writes for a job, and a hook has no steps.
      const isStranger = ['end', 'saveLog'].includes(name) && job.worker === undefined
      if (!from.includes(before) || isStranger || (end.type === 'suspended' && claim.hook)) continue
      const changed = next(job, ...argumentsOf(name, claim, end, flag))
      const after = changed === undefined ? 'gone' : phaseOf(changed)
      const result = after === before && !to.includes(after) ? 'same' : after
      if (!to.includes(result)) expect.fail(`${name} leads from ${before} to ${after}`)
      reached.add(`${name} ${result}`)
      if (changed === undefined) continue
      const state = { job: changed, claim: name === 'claim' ? changed : claim }
      const { worker, isLast, step, id } = changed
      const traits = [after, worker, isLast, step?.type, id, state.claim.hook, state.claim.isLast]
      states.getOrInsert(traits.join(), state)
    }
  }
  const listed = names.flatMap((name) => transitions[name].to.map((phase) => `${name} ${phase}`))
  expect(listed.filter((one) => !reached.has(one))).toEqual([])
})
