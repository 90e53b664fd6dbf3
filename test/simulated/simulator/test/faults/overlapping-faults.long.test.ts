/** If faults of one kind overlap, each ends on its own: the first to end does not end the others. */
import { millisecondUs, secondUs } from '@conclave/sim'
import { describe, expect, test } from 'vitest'
import type { Fault } from '../../src/faults/faults.ts'
import { drawScenario } from '../../src/scenarios/scenario.ts'
import { simulate } from '../../src/runner/simulator.ts'
import { sound } from '../machines.ts'

const target = { peer: 1 }
/** Not at a tick, where a peer would notice a pause at once. */
const at = 3 * secondUs + 10 * millisecondUs
const later = at + 100 * millisecondUs

interface Line {
  readonly seconds: number
  readonly text: string
}

/** Returns the trace of peer 1 in a run with only these faults. */
function linesWith(...faults: readonly Fault[]): readonly Line[] {
  const lines: string[] = []
  const scenario = { ...drawScenario(3, 8), faults }
  const print = (line: string): number => lines.push(line)
  const { failure } = simulate(scenario, { machine: sound, print })
  expect(failure?.detail ?? 'none').toBe('none')
  return lines.flatMap((line) => {
    const [seconds, peer, ...rest] = line.split(' ')
    return peer === '1' ? [{ seconds: Number(seconds), text: rest.join(' ') }] : []
  })
}

describe('overlapping faults', () => {
  test('a crash of a stopped peer does not end its downtime', () => {
    const crash = { type: 'crash', target, parting: 'reset' } as const
    const lines = linesWith(
      { at, ...crash, downUs: 4 * secondUs },
      { at: later, ...crash, downUs: 1 },
    )

    // A downtime takes at least half of `downUs`.
    const restart = lines.find(({ text }) => text === '! start 2')
    expect(restart?.seconds).toBeGreaterThanOrEqual(5)
  })

  test('a short pause does not end a longer one', () => {
    const pause = { type: 'pause', target } as const
    const lines = linesWith(
      { at, ...pause, forUs: 3 * secondUs },
      { at: at + 1, ...pause, forUs: millisecondUs },
    )

    const during = lines.filter(({ seconds }) => seconds > 3.012 && seconds < 6)
    expect(during).toEqual([])
  })

  test('an application that is stalled twice gives no sign of life in between', () => {
    const stall = { type: 'stall-app', target, everyone: false } as const
    const lines = linesWith(
      { at, ...stall, forUs: secondUs },
      { at: later, ...stall, forUs: 3 * secondUs },
    )

    const signs = lines
      .filter(({ seconds, text }) => seconds > 3 && seconds < 6.1 && text.startsWith('> tick'))
      .map(({ text }) => /appAliveMs=(\S+)/.exec(text)?.[1])
    expect(signs.length).toBeGreaterThan(10)
    expect(new Set(signs).size).toBe(1)
  })

  test('a crash that is armed stays armed after the time of an earlier one', () => {
    const crash = { type: 'crash-at', target, parting: 'reset', everyone: false } as const
    const lines = linesWith(
      { at, ...crash, point: 'append-truncate', withinUs: later - at + 1, downUs: 1 },
      { at: later, ...crash, point: 'send-ack', withinUs: 4 * secondUs, downUs: 1 },
    )

    expect(lines.some(({ text }) => text === '! start 2')).toBe(true)
  })
})
