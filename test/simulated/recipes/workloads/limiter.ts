/**
 * Members take from one limiter. Safety: no window has more than the limit. Liveness: every `wait` ends, every member is
 * allowed, and the keys are swept.
 */
import { join } from 'conclave/recipes'
import { entropyOf, type Recipe } from '../recipe.ts'

const rate = { limit: 6, perMs: 1_900 }

interface Allowed {
  readonly key: string
  readonly cost: number
  /** It was allowed between these true times. */
  readonly fromMs: number
  readonly upToMs: number
}

export const recipe: Recipe = (run) => {
  const allowed: Allowed[] = []
  const onAllowed = (latest: Allowed): void => {
    allowed.push(latest)
    run.note(`${latest.cost} of ${latest.key}`)
    const sum = allowed
      .filter(({ key, fromMs }) => key === latest.key && fromMs >= latest.upToMs - rate.perMs)
      .reduce((all, { cost }) => all + cost, 0)
    run.require(sum <= rate.limit, `${sum} of ${latest.key} in one window is within the limit`)
  }
  return {
    work: async (member) => {
      const { clock, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      const limiter = app.limiter('l', rate)
      const call = async (method: 'take' | 'wait', key: string, cost: number): Promise<void> => {
        const fromMs = run.clock.now()
        const { isAllowed } = await limiter[method](key, { cost, timeoutMs: Infinity })
        if (isAllowed) onAllowed({ key, cost, fromMs, upToMs: run.clock.now() })
        run.require(isAllowed || method === 'take', 'a wait ends with its cost')
      }
      while (!member.quiet.aborted) {
        const keys = Array.from({ length: random.integer(1, 3) }, () =>
          random.pick(['a', 'a', 'b']),
        )
        const method = random.chance(0.1) ? 'wait' : 'take'
        await Promise.all(keys.map((key) => call(method, key, random.integer(1, 3))))
        // All wake at the same true time, so that they collide.
        await clock.sleep(300 - (run.clock.now() % 300))
      }
      await call('wait', 'a', rate.limit)
      await app.close()
    },
    check: async (session) => {
      const app = await join(() => Promise.resolve(session), '/app', { clock: run.clock })
      await app.limiter('l', rate).take('c')
      await run.clock.sleep(25_000)
      run.require((await app.stores())[0]?.keyCount === 0, 'all keys are swept')
    },
  }
}
