import { describe, expect, test } from 'vitest'
import type { Fault } from '../../src/faults/faults.ts'
import { drawScenario, type Scenario } from '../../src/scenarios/scenario.ts'
import { simulate } from '../../src/runner/simulator.ts'
import { machineWith, sound, stepping } from '../machines.ts'

describe('a run', () => {
  test('of the real core has no violation, and commits txns', () => {
    const outcome = simulate(drawScenario(3, 10), { machine: sound })

    expect(outcome.failure?.detail ?? 'none').toBe('none')
    expect(outcome.marks['epoch-established']).toBeGreaterThan(0)
    expect(outcome.committedTxns).toBeGreaterThan(10)
  })

  test('has the same events every time', () => {
    const lines: string[][] = [[], []]
    const hashes = lines.map((into) => {
      const print = (line: string): number => into.push(line)
      const { failure, hash } = simulate(drawScenario(5, 5), { machine: sound, print })
      expect(failure).toBeNull()
      return hash
    })

    expect(lines[0]).not.toEqual([])
    expect(lines[0]).toEqual(lines[1])
    expect(hashes[0]).toBe(hashes[1])
  })

  test('depends only on its scenario, even after a round trip through JSON', () => {
    const scenario = drawScenario(8, 5)
    const copy = JSON.parse(JSON.stringify(scenario)) as Scenario
    const { failure, hash } = simulate(scenario, { machine: sound })

    expect(failure).toBeNull()
    expect(simulate(copy, { machine: sound }).hash).toBe(hash)
  })

  test('keeps its workload if its faults are removed, because streams are independent', () => {
    const passwords = (scenario: Scenario): string[] => {
      const seen: string[] = []
      const watching = machineWith((core) =>
        stepping(core, (events) => {
          for (const event of events) {
            if (event.type === 'session-requested') seen.push(event.password.join())
          }
          return core.step(events)
        }),
      )
      expect(simulate(scenario, { machine: watching }).failure).toBeNull()
      expect(seen.length).toBeGreaterThanOrEqual(2)
      return seen
    }
    const scenario = drawScenario(9, 5)
    const [faulty, faultless] = [scenario, { ...scenario, faults: [] }].map(passwords)

    expect(faultless!.slice(0, 2)).toEqual(faulty!.slice(0, 2))
  })

  test('a failure contains the invariant, the trace and the command to repeat it', () => {
    const silent = machineWith((core) => stepping(core, () => []))
    const { failure } = simulate(drawScenario(2, 3), { machine: silent })

    expect(failure).toMatchObject({
      invariant: 'V1',
      replay: 'npm run suite -- sim --seed 2 --seconds 3',
    })
    expect(failure?.lines.at(-1)).toBe('3.000000 - ! heal')
  })
})

test('M04: a driver that ignores refused writes is detected', () => {
  const faults = [1, 2, 3].map((peer): Fault => {
    const target = { peer }
    return { at: 3_000_000 + peer, type: 'fail-disk', target, use: 'append', after: 'lying' }
  })
  const found = [1, 2, 3, 4, 5, 6, 7, 8].map((seed) => {
    const scenario = { ...drawScenario(seed, 15), faults }
    return simulate(scenario, { machine: { ...sound, ignoresStorageFailures: true } }).failure
  })

  const names = found.flatMap((failure) => failure?.invariant ?? [])
  expect(names.length).toBeGreaterThan(0)
  expect(names.filter((name) => !/^(Z12|Z17|Z9|Z10|D2)$/.test(name))).toEqual([])
})
