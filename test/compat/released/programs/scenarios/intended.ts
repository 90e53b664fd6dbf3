/** The intended differences from a release in scenarios. `Intended` has the rules for an entry. */
import type { Difference, Intended, ProgramKind } from '../compare.ts'
import { programOf, type Scenario, type Standby } from './program.ts'

const isHandle = (holds: Standby['holds']): boolean => holds === 'acquire' || holds === 'tryAcquire'

/** Whether an earlier step has made these calls of the Keyv store, with no pause after them. */
function followsKeyvStep({ program, key }: Difference<Scenario>, pattern: RegExp): boolean {
  if (program.type !== 'stores' || program.store !== 'keyv') return false
  return program.steps
    .slice(0, Number(/^step (\d+)/.exec(key)?.[1] ?? 0))
    .some(({ calls, pauseMs }) => pauseMs === 0 && pattern.test(calls.join()))
}

const intended: readonly Intended<Scenario>[] = [
  {
    releases: ['108b8216'],
    why: 'due work and retries leave a process that is busy or broken',
    applies: ({ program, before }) =>
      program.type === 'schedules' &&
      (program.isOneBroken || program.exportMs !== undefined) &&
      before === 'missing',
  },
  {
    releases: ['e714c01c'],
    why: 'an idle process resumes its retries after an outage',
    applies: ({ program, before }) =>
      program.type === 'schedules' &&
      program.outageMs > 0 &&
      program.attempts > 1 &&
      before === 'missing',
  },
  {
    releases: ['108b8216'],
    why: 'a handle that has refused tries for a minute is stuck',
    applies: ({ program, key, after }) =>
      program.type === 'standby' &&
      isHandle(program.holds) &&
      key === 'second: health' &&
      after === 'true connected stuck',
  },
  {
    releases: ['e714c01c'],
    why: 'a callback is not stuck because others try',
    applies: ({ program, key, after }) =>
      program.type === 'standby' &&
      !isHandle(program.holds) &&
      program.asks !== 'lock' &&
      key === 'second: health' &&
      after === 'true connected',
  },
  {
    releases: ['108b8216'],
    why: "a read of the Keyv store does not wait for that store's clear(), so another process can overtake it",
    applies: (one) => followsKeyvStep(one, /^clear,(get|has|count)$/),
  },
  {
    releases: ['e714c01c'],
    why: "a write of the Keyv store waits for that store's clear(), so the next step finds the keys gone",
    applies: (one) =>
      one.aspect.endsWith('count') &&
      one.after === '0' &&
      followsKeyvStep(one, /^clear,(set|setBriefly|delete)$/),
  },
]

export const scenarios: ProgramKind<Scenario> = {
  folder: 'scenarios',
  programOf,
  // Earlier releases have no stores.
  oldestReleaseOf: () => '108b8216',
  intended,
}
