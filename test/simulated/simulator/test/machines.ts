/** Machines for tests: the real core, and ones with planted bugs. */
import type { RecoveredState } from '@conclave/core/internal'
import { realMachine, type Machine, type SimulatedCore } from '../src/kernel/machine.ts'
import { tinyCodec } from './tiny-codec.ts'

/** The unchanged core. */
export const sound = realMachine(tinyCodec)

/** Returns a machine whose cores are wrapped by `wrap`, and start from the result of `recover`. */
export function machineWith(
  wrap: (core: SimulatedCore, id: number) => SimulatedCore,
  recover: (recovered: RecoveredState) => RecoveredState = (recovered) => recovered,
): Machine {
  const createCore: Machine['createCore'] = (options, recovered) =>
    wrap(sound.createCore(options, recover(recovered)), options.id)
  return { ...sound, createCore }
}

/** Returns the core with another `step`. */
export function stepping(core: SimulatedCore, step: SimulatedCore['step']): SimulatedCore {
  return {
    step,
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
}
