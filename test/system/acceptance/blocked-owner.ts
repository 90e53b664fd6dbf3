/**
 * An owner blocks its event loop for longer than its session lives, so others take over what it owns. All its later
 * callbacks must find that its signals have aborted.
 */
import { until } from '../../support/processes/waiting.ts'
import type { AfterBlock, Blocking } from './blocked-loop.ts'
import type { Program } from './programs.ts'
import type { OwnershipLine } from './recipes-process.ts'
import { startRecipeServices } from './recipe-services.ts'

/** Longer than the session timeout of the services, which is 3 s. */
const blockMs = 5_000
const kinds = ['leadership', 'lock', 'partition']

export const blockedOwner: Program = async ({ blockCount }, say) => {
  const services = await startRecipeServices()
  const ownersSince = (from: number): Map<string, OwnershipLine> => {
    const began = services
      .lines()
      .slice(from)
      .filter(({ type }) => type === 'began')
    return new Map(began.map((line) => [line.what, line]))
  }
  try {
    const [first, second] = services.hosts
    if (first === undefined || second === undefined) throw new Error('there are no services')
    await first.ask({ type: 'own' })
    await until('the first service owns all', () => ownersSince(0).size === kinds.length)
    await second.ask({ type: 'own' })
    let owner = first
    for (let count = 0; count < blockCount; count += 1) {
      const before = ownersSince(0)
      const from = services.lines().length
      const blocking: Blocking = { ms: blockMs, isSpinning: count % 2 === 1 }
      const after = await owner.ask<AfterBlock>({ type: 'block', ...blocking })
      await until('another service owns all', () => ownersSince(from).size === kinds.length)
      say(check(after, before, ownersSince(from)))
      owner = owner === first ? second : first
    }
  } finally {
    await services.end()
  }
}

type Owners = ReadonlyMap<string, OwnershipLine>

/** Throws unless the others took over during the block, and each callback after it noticed that. */
function check({ endedMs, owned, callbacks }: AfterBlock, before: Owners, next: Owners): string {
  if (owned.length !== kinds.length) throw new Error(`it only owned ${owned.join(', ')}`)
  for (const { name, stillOwned } of callbacks) {
    if (stillOwned.length > 0) throw new Error(`${name}: still owns ${stillOwned.join(', ')}`)
  }
  const leadsMs = kinds.map((kind) => {
    const [former, later] = [before.get(kind), next.get(kind)]
    if (former === undefined || later === undefined) throw new Error(`no owner of the ${kind}`)
    if (later.by === former.by) throw new Error(`nobody took over the ${kind}`)
    if (later.token <= former.token) throw new Error(`the token of the ${kind} did not rise`)
    return endedMs - later.atMs
  })
  const leastMs = Math.min(...leadsMs)
  if (leastMs <= 0) throw new Error('the block ended before another service took over')
  const order = callbacks.map(({ name }) => name).join(', ')
  return `others owned all ${leastMs.toFixed(0)} ms before the block ended; every callback saw it: ${order}`
}
