/**
 * `npm run bench -- binding [--pairs 3] [--turns 7] [locks] [routes]`: what it costs to bind a callback's writes to its session.
 * Two standalone replicas take turns. They run the same code, but one of them binds nothing.
 */
import { rmSync } from 'node:fs'
import { parseArgs } from 'node:util'
import type { Member } from '../test/support/processes/ensemble.ts'
import { startShop } from '../test/system/acceptance/stores/flows/shop.ts'
import { programOf } from '../test/system/acceptance/stores/flows/trial.ts'
import type { BindingRequest } from './binding-replica.ts'
import { byTurns, callFor } from './by-turns.ts'
import type { Calls } from './compare/recipes/callers.ts'
import { routeCallsAt } from './compare/recipes/route-calls.ts'
import { benchDirectory, chosenParts, environment, median } from './harness.ts'

type Replica = Member<BindingRequest>
/** Prepares a replica, and returns a turn. That resolves with the number of its calls. */
type Line = (replica: Replica) => Promise<() => Promise<number>>

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { pairs: { type: 'string', default: '3' }, turns: { type: 'string', default: '7' } },
})
const forMs = 500

function locks(callerCount: number, writes: boolean): Line {
  const request = { type: 'locks', callerCount, forMs, writes } as const
  return (replica) => Promise.resolve(() => replica.ask<number>(request))
}

/** The callers are in this process, so their promises are not slowed down with the server's. */
function route(name: keyof Calls): Line {
  return async (replica) => {
    const port = await replica.ask<number>({ type: 'serve' })
    const call = routeCallsAt(() => Promise.resolve(port))[name]
    return () => callFor(forMs, 32, async () => call?.('', 0))
  }
}

const parts: Record<string, Record<string, Line>> = {
  locks: {
    'a lock, 1 caller': locks(1, false),
    'a lock, 96 callers': locks(96, false),
    'a lock with a read and a write of a map, 1 caller': locks(1, true),
    'a lock with a read and a write of a map, 96 callers': locks(96, true),
  },
  routes: {
    'a plain route beside a leader': route('route-plain'),
    'a route with a limit and a session beside a leader': route('route-session'),
  },
}

/** Returns the figures of a new pair of processes, the unbound one first: CPU time per call in µs, and calls per second. */
async function measure(program: string, line: Line): Promise<{ us: number[]; rates: number[] }> {
  await using unbound = await startShop<BindingRequest>([program], 0, ['unbound'])
  await using bound = await startShop<BindingRequest>([program], 0, ['bound'])
  const rates: number[][] = [[], []]
  const columns = [unbound, bound].map(async ({ replicas }, at) => {
    const replica = replicas[0] as Replica
    const turn = await line(replica)
    return async (): Promise<number[]> => {
      const [fromUs, fromMs] = [await replica.ask<number>({ type: 'cpu' }), performance.now()]
      const count = await turn()
      rates[at]?.push((1_000 * count) / (performance.now() - fromMs))
      return [((await replica.ask<number>({ type: 'cpu' })) - fromUs) / count]
    }
  })
  const turnCount = Number(values.turns)
  const us = await byTurns(turnCount, await Promise.all(columns))
  return { us, rates: rates.map((all) => median(all.slice(-turnCount))) }
}

/** Prints the medians over the pairs, and the change within each pair. */
function describe(pairs: readonly number[][], unit: string): string {
  const changes = pairs.map(([without = NaN, bound = NaN]) => 100 * (bound / without - 1))
  const [without, bound] = [0, 1].map((at) => median(pairs.map((pair) => pair[at] ?? NaN)))
  const each = changes.map((one) => one.toFixed(1)).join(', ')
  return `${without?.toFixed(1)} → ${bound?.toFixed(1)} ${unit}, ${median(changes).toFixed(1)} % (${each})`
}

try {
  console.log(Object.values(environment()).join('; '))
  const program = await programOf('bench/binding-replica.ts', 'current')
  for (const lines of chosenParts(parts, positionals)) {
    for (const [title, line] of Object.entries(lines)) {
      const pairs: Awaited<ReturnType<typeof measure>>[] = []
      while (pairs.length < Number(values.pairs)) pairs.push(await measure(program, line))
      const [us, rates] = [pairs.map((one) => one.us), pairs.map((one) => one.rates)]
      console.log(`${title}: ${describe(us, 'µs of CPU time')}; ${describe(rates, 'a second')}`)
    }
  }
} finally {
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 })
}
