/**
 * Members take many locks at once. Most names are new, and some are wanted by others or
 * twice by one member. Some calls are cancelled.
 *
 * Safety: each name has one owner at a time, with rising tokens, and its proof is a znode of that name.
 * Liveness: a call for a new name only fails with its session or by its own limit, and a session that lives leaves no znode behind.
 */
import type { Session } from 'conclave'
import { Lock, type HeldLock } from 'conclave/recipes'
import { eachSession, type Member, type Recipe } from '../recipe.ts'

export const recipe: Recipe = (run) => {
  const owners = new Map<string, HeldLock>()
  const tokens = new Map<string, bigint>()
  let nameCount = 0
  const own = async ({ clock, random }: Member, path: string, held: HeldLock): Promise<void> => {
    if (held.signal.aborted) return
    run.require(held.proof.path.startsWith(`${path}/`), `${held.proof.path} proves ${path}`)
    run.require(owners.get(path)?.signal.aborted !== false, `${path} has one owner`)
    run.require(held.token > (tokens.get(path) ?? 0n), `the tokens of ${path} rise`)
    owners.set(path, held)
    tokens.set(path, held.token)
    await clock.sleep(random.pick([0, 0, 30]))
  }
  const attempt = async (member: Member, session: Session, mayMeet: boolean): Promise<void> => {
    const { clock, entropy, random } = member
    const name = mayMeet && random.chance(0.3) ? random.pick(['a', 'b']) : `n${(nameCount += 1)}`
    const path = `/free/${name}`
    const timeoutMs = random.chance(0.15) ? random.integer(1, 5) : undefined
    const lock = new Lock(session, path, { clock, entropy, onError: () => undefined })
    await lock
      .run((held) => own(member, path, held), { timeoutMs })
      .catch((error: unknown) => {
        const { code = '' } = error as { code?: string }
        const isExpected =
          code === 'TIMEOUT' ? timeoutMs !== undefined : /^(SESSION|PEER)_/.test(code)
        run.require(isExpected || session.alive.aborted, `${path} fails with ${String(error)}`)
      })
  }
  return {
    work: (member) =>
      eachSession(member, async (session) => {
        const { clock, random } = member
        while (!member.quiet.aborted) {
          const mayMeet = random.chance(0.1)
          await Promise.all(Array.from({ length: 6 }, () => attempt(member, session, mayMeet)))
          session.alive.throwIfAborted()
          await clock.sleep(random.integer(1_000, 5_000))
        }
        // A znode that was left behind would block its name for ever.
        await clock.sleep(5_000)
        for (const name of await session.children('/free', { read: 'linearizable' })) {
          await new Lock(session, `/free/${name}`, { clock }).run(() => undefined)
        }
      }),
    check() {
      run.require(tokens.size > 0, 'somebody gets a lock')
      return Promise.resolve()
    },
  }
}
