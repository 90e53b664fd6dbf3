/** During a run of the simulator, clocks, random numbers and timers throw. */
import { randomBytes } from 'node:crypto'
import { pageCodec } from '@conclave/storage'
import { describe, expect, test } from 'vitest'
import { drawScenario, realMachine, simulate, type Machine } from '../simulator/src/index.ts'
import { wires, withoutNondeterminism } from './tripwire.ts'

const sound = realMachine(pageCodec)

describe('while a simulation runs', () => {
  test.each(wires.map(([place, name]) => [name, place] as const))(
    '%s throws during a run, and works afterwards',
    (name, place) => {
      const before = Reflect.get(place, name) as unknown

      const call = (): unknown => (Reflect.get(place, name) as () => unknown)()
      expect(() => withoutNondeterminism(call)).toThrow(`used ${name}`)
      expect(Reflect.get(place, name)).toBe(before)
    },
  )

  test('new Date() and functions imported by name throw too; a Date of a given time does not', () => {
    expect(() => withoutNondeterminism(() => new Date())).toThrow('used new Date')
    expect(() => withoutNondeterminism(() => randomBytes(4))).toThrow('used randomBytes')
    expect(withoutNondeterminism(() => new Date(0).getTime())).toBe(0)
    expect(randomBytes(4)).toHaveLength(4)
  })
})

test('M50: a core that reads a clock is detected', () => {
  const curious: Machine = {
    ...sound,
    createCore: (options, recovered) => {
      const core = sound.createCore(options, recovered)
      return {
        step: (events) => (Date.now() > 0 ? core.step(events) : []),
        inspect: () => core.inspect(),
        reads: core.reads,
        sessionDeadlineMs: (session) => core.sessionDeadlineMs(session),
        get replica() {
          return core.replica
        },
        get recent() {
          return core.recent
        },
      }
    },
  }
  const run = (machine: Machine): string | undefined =>
    withoutNondeterminism(() => simulate(drawScenario(1, 1), { machine })).failure?.detail

  expect(run(curious)).toMatch(/used now/)
  expect(run(sound)).toBeUndefined()
})
