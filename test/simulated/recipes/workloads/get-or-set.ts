/**
 * Members cache the versions of some rows, and write or delete a key after its row has changed. Safety: no call returns a
 * version from before such a write that had ended when the call began. Liveness: every call ends, and reservations are swept.
 */
import { join, type SharedMap } from 'conclave/recipes'
import { entropyOf, type Member, type Recipe, type Run } from '../recipe.ts'

const patient = { timeoutMs: Infinity }
const planned = new Error('a planned failure of a load')

interface Row {
  readonly key: string
  version: number
  /** The latest version whose write to the map has ended. */
  announced: number
  /** A row has one writer at a time, or its `set` could be late itself. */
  isBusy: boolean
}

async function read(
  run: Run,
  map: SharedMap<number>,
  row: Row,
  { clock, random }: Member,
): Promise<void> {
  const { key, announced } = row
  const load = async (): Promise<number> => {
    const { version } = row
    await clock.sleep(random.integer(0, random.chance(0.05) ? 8_000 : 400))
    if (random.chance(0.1)) throw planned
    return version
  }
  try {
    const version = await map.getOrSet(key, load)
    run.require(version >= announced, `${key} is not ${version} after the write of ${announced}`)
  } catch (error) {
    if (error !== planned) throw error
  }
}

async function change(map: SharedMap<number>, row: Row, { random }: Member): Promise<void> {
  if (row.isBusy) return
  row.isBusy = true
  row.version += 1
  if (random.chance(0.2)) await map.set(row.key, row.version, patient)
  else if (random.chance(0.2)) await map.clear({ prefix: row.key, ...patient })
  else await map.delete(row.key, patient)
  row.announced = row.version
  row.isBusy = false
}

export const recipe: Recipe = (run) => {
  const rows = ['a', 'b', 'c/d'].map((key): Row => ({
    key,
    version: 0,
    announced: 0,
    isBusy: false,
  }))
  return {
    work: async (member) => {
      const { clock, random, quiet } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      const map = app.map<number>('m', { ttlMs: 1_500, maxKeys: 2, evict: true })
      const repeat = async (call: (row: Row) => Promise<void>): Promise<void> => {
        while (!quiet.aborted) {
          await call(rows[random.integer(0, rows.length - 1)] as Row)
          await clock.sleep(random.integer(1, 600))
        }
      }
      const reading = (row: Row): Promise<void> => read(run, map, row, member)
      await Promise.all([
        repeat(reading),
        repeat(reading),
        repeat((row) => change(map, row, member)),
      ])
      await app.close()
    },
    check: async (session) => {
      const app = await join(() => Promise.resolve(session), '/app', { clock: run.clock })
      const map = app.map<number>('m', { ttlMs: 1_500 })
      for (const { key, version } of rows)
        run.require(version === (await map.getOrSet(key, () => version)), `${key} is current`)
      await run.clock.sleep(150_000)
      const keyCount = (await app.stores())[0]?.keyCount
      run.require(keyCount === 0, `${keyCount} keys are left after the sweep`)
    },
  }
}
