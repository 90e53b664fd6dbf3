/**
 * Members write to a subtree, cache it, and loop slowly over the changes. Each transaction raises a number in the root.
 *
 * Safety: a cache never goes back, and a loop gets `created`, `changed` and `deleted` in a possible order.
 * Liveness: after the faults, each cache and each loop has exactly what the ensemble has.
 */
import type { Session } from 'conclave'
import { join, type Cache } from 'conclave/recipes'
import type { Member, Recipe, Run } from '../recipe.ts'

const root = '/routes'

async function write({ random }: Member, session: Session): Promise<void> {
  if ((await session.exists(root)) === undefined) await session.create(root)
  const path = `${root}/${random.integer(1, 6)}`
  const txn = session.txn().set(root, '')
  if ((await session.exists(path)) === undefined) txn.create(path).create(`${path}/below`)
  txn.set(path, 'first').set(path, 'second')
  if (random.chance(0.4)) txn.delete(`${path}/below`).delete(path)
  await txn.commit({ timeoutMs: 5_000 })
}

/** Keeps in `seen` what the loop has been told. */
async function loop(run: Run, member: Member, cache: Cache, seen: Map<string, string>) {
  for await (const { type, path, stat } of cache.changes()) {
    run.require(seen.has(path) === (type !== 'created'), `${path} is ${type} in its turn`)
    if (stat === undefined) seen.delete(path)
    else seen.set(path, `${stat.mzxid}.${stat.version}`)
    if (member.random.chance(0.1)) await member.clock.sleep(member.random.integer(1, 2_000))
  }
}

async function read(session: Session): Promise<string[]> {
  const lines: string[] = []
  for await (const { path, stat } of session.scan(root, {
    depth: 'subtree',
    read: 'linearizable',
  })) {
    lines.push(`${path},${stat.mzxid}.${stat.version}`)
  }
  return lines.sort()
}

export const recipe: Recipe = (run) => {
  let finishedCount = 0
  return {
    work: async (member) => {
      const { clock, entropy, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy, onError: () => {} })
      const cache = await app.cache(root)
      const seen = new Map<string, string>()
      const looping = loop(run, member, cache, seen)
      looping.catch(() => undefined)
      let version = -1
      while (!member.quiet.aborted || version < 0) {
        await write(member, await app.session()).catch(() => undefined)
        const now = cache.znodes.get(root)?.stat.version ?? -1
        run.require(now >= version, `the cache never goes back: ${now} came after ${version}`)
        version = now
        await clock.sleep(random.integer(1, 3_000))
      }
      finishedCount += 1
      const isComplete = async (): Promise<boolean> => {
        const wanted = (await read(await app.session()).catch(() => ['unknown'])).join()
        const cached = [...cache.znodes].map(([path, { stat }]) => [
          path,
          `${stat.mzxid}.${stat.version}`,
        ])
        return [cached, [...seen]].every((pairs) => pairs.map(String).sort().join() === wanted)
      }
      while (finishedCount < 3 || !cache.isLive || !(await isComplete())) await clock.sleep(1_000)
      await cache.close()
      await looping
      await app.close().catch(() => undefined)
    },
  }
}
