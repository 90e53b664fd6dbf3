/**
 * Members lock two or three names in any order, and enter some of them again.
 *
 * Safety: each name has one owner at a time, with rising tokens; a lock is entered again only with its own token; nobody
 * is reported to wait for itself.
 * Liveness: calls without a timeout end, so there is no deadlock, and only a timeout or a lost lock makes one fail.
 */
import { join, type App, type HeldLocks } from 'conclave/recipes'
import { workAsOwner, type Member, type Recipe } from '../recipe.ts'

const choices = ['ab', 'ba', 'bc', 'cb', 'ca', 'cba', 'aba']

export const recipe: Recipe = (run) => {
  const owners = new Map<HeldLocks, readonly string[]>()
  const tokens = new Map<string, bigint>()
  const requireOneEach = (): void => {
    const owned = [...owners].flatMap(([{ signal }, names]) => (signal.aborted ? [] : names))
    run.require(new Set(owned).size === owned.length, `one owner each, but ${owned.join()}`)
  }
  const own = async (member: Member, names: readonly string[], held: HeldLocks): Promise<void> => {
    if (held.signal.aborted) return
    run.note(`member ${member.id} has ${names.join()}`)
    owners.set(held, [...new Set(names)])
    requireOneEach()
    for (const name of new Set(names)) {
      const { token } = held.owner(name)
      run.require(token > (tokens.get(name) ?? 0n), `the tokens of ${name} rise`)
      tokens.set(name, token)
    }
    await workAsOwner(member, held.signal, 500)
    requireOneEach()
    owners.delete(held)
  }
  const attempt = (member: Member, app: App): Promise<void> => {
    const { random } = member
    const names = random.pick(choices).split('')
    const reentrant = random.chance(0.5)
    const fn = async (held: HeldLocks): Promise<void> => {
      await own(member, names, held)
      if (!reentrant) return
      const name = random.pick(names)
      const token = await app
        .lock(name, (inner) => inner.token, { reentrant })
        .catch(() => undefined)
      const isSame = token === held.owner(name).token
      run.require(
        isSame || (token === undefined && held.signal.aborted),
        `${name} is entered again`,
      )
    }
    const timeoutMs = random.pick([50, 2_000, undefined])
    return app.lock(names, fn, { timeoutMs, reentrant }).catch((error: unknown) => {
      const { code } = error as { code?: string }
      const isExpected = code === 'TIMEOUT' || code === 'LOCK_LOST'
      run.require(isExpected, `only a timeout or a loss fails a call, not ${String(error)}`)
    })
  }
  return {
    work: async (member) => {
      const { clock, entropy } = member
      const onError = (error: unknown): void =>
        run.require(
          !String(error).includes('waits for it again'),
          `no false report: ${String(error)}`,
        )
      const app = await join(() => member.connect(), '/app', { clock, entropy, onError })
      const repeat = async (): Promise<void> => {
        while (!member.quiet.aborted) {
          await attempt(member, app)
          await clock.sleep(member.random.integer(1, 3_000))
        }
      }
      await Promise.all([repeat(), repeat()])
      await app.lock(['c', 'b', 'a'], (held) => own(member, ['a', 'b', 'c'], held))
      await app.close().catch(() => undefined)
    },
  }
}
