/**
 * During a run of the simulator, makes all functions throw that would make its result depend on
 * more than its scenario: clocks, random numbers, timers, and everything that runs later. A run is
 * synchronous, so no other code needs these functions meanwhile. The stack of the error shows the
 * caller.
 */
import nodeCrypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'

/** An object, and the name of its function. */
type Wire = readonly [place: object, name: string]

export const wires: readonly Wire[] = [
  [Date, 'now'],
  [performance, 'now'],
  [Math, 'random'],
  [globalThis, 'setTimeout'],
  [globalThis, 'setInterval'],
  [globalThis, 'setImmediate'],
  [globalThis, 'queueMicrotask'],
  [process, 'nextTick'],
  [process, 'hrtime'],
  [globalThis.crypto, 'getRandomValues'],
  [globalThis.crypto, 'randomUUID'],
  [nodeCrypto, 'randomBytes'],
  [nodeCrypto, 'randomUUID'],
  [nodeCrypto, 'randomInt'],
  [nodeCrypto, 'randomFillSync'],
]

/** Runs `run` while all these functions throw, and restores them. */
export function withoutNondeterminism<T>(run: () => T): T {
  const restore = [...wires.map(([place, name]) => trip(place, name)), tripDate()]
  syncBuiltinESMExports()
  try {
    return run()
  } finally {
    for (const back of restore.reverse()) back()
    syncBuiltinESMExports()
  }
}

function trip(place: object, name: string): () => void {
  const own = Object.getOwnPropertyDescriptor(place, name)
  Object.defineProperty(place, name, {
    configurable: true,
    writable: true,
    value: () => refuse(name),
  })
  return () => {
    if (own === undefined) Reflect.deleteProperty(place, name)
    else Object.defineProperty(place, name, own)
  }
}

/** A `Date` of a given time is allowed; one of the current time is not. */
function tripDate(): () => void {
  const real = globalThis.Date
  globalThis.Date = new Proxy(real, {
    apply: () => refuse('Date'),
    construct(target, args: unknown[]) {
      if (args.length === 0) refuse('new Date')
      return Reflect.construct(target, args) as object
    },
  })
  return () => {
    globalThis.Date = real
  }
}

function refuse(name: string): never {
  throw new Error(`a simulation used ${name}: its result would not depend on its scenario alone`)
}
