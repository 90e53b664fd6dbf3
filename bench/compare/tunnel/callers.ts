/** A pair on one route whose replicas call the recipes. */
import type { Member } from '../../../test/support/processes/ensemble.ts'
import { benchLaunch } from '../../processes.ts'
import type { Turn } from '../load/requests.ts'
import type { CallersRequest } from '../recipes/callers.ts'
import type { ConclaveRequest } from '../recipes/conclave-callers.ts'
import { startPairOn, type Place } from '../systems/pair.ts'

export type Endings = (() => Promise<unknown>)[]
export type Callers = readonly Member<ConclaveRequest>[]
export type Load = Pick<CallersRequest & { type: 'run' }, 'operation' | 'seconds' | 'perSecond'>

/** In each replica. A load with a pace has one. */
export const callerCount = 32

export async function withEndings<T>(work: (endings: Endings) => Promise<T>): Promise<T> {
  const endings: Endings = []
  try {
    return await work(endings)
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}

export async function startCallers(place: Place, endings: Endings): Promise<Callers> {
  const launch = await benchLaunch('compare/recipes/conclave-callers.ts')
  return startPairOn<ConclaveRequest>(
    place,
    launch,
    (options) => ({ type: 'join', options }),
    endings,
  )
}

/** Returns the calls a second of both replicas. */
export async function rateOfCalls(pair: Callers, load: Load): Promise<number> {
  const outstanding = load.perSecond === undefined ? callerCount : 1
  const turns = await Promise.all(
    pair.map((one) => one.ask<Turn>({ type: 'run', outstanding, ...load })),
  )
  return turns.reduce((sum, { perSecond }) => sum + perSecond, 0)
}
