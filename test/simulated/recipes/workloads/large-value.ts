/**
 * Members add entries to a list that needs several chunks. Some give up in the middle of an upload.
 *
 * Safety: nobody sees a mix, a missing chunk or an older list, and each entry is there once.
 * Liveness: after the faults every member gets the last list, and only its chunks are left.
 */
import { createHash } from 'node:crypto'
import { join, Value, type ValueOptions } from 'conclave/recipes'
import type { Member, Recipe, Run } from '../recipe.ts'

interface List {
  readonly entries: readonly string[]
  /** Follows from the entries, and cannot be compressed much. */
  readonly filling: string
}

const path = '/app/values/list'

function listOf(entries: readonly string[]): List {
  // Each fourth list fits into the znode itself, at first.
  const outputLength = 700 * (entries.length % 4)
  const filling = createHash('shake256', { outputLength }).update(entries.join()).digest('hex')
  return { entries, filling }
}

function optionsOf(run: Run): ValueOptions<List> {
  const onInvalid = (error: Error): void => run.require(false, `all is readable: ${error.message}`)
  return { initial: listOf([]), large: true, chunkBytes: 1_024, onInvalid }
}

export const recipe: Recipe = (run) => {
  const added: string[] = []
  const refused: string[] = []
  let finishedCount = 0
  const add = async (member: Member, list: Value<List>, entry: string): Promise<void> => {
    const timeoutMs = member.random.pick([3, 8, 15, undefined, undefined])
    try {
      await list.update(({ entries }) => listOf([...entries, entry]), { timeoutMs })
    } catch (error) {
      const { code, outcome } = error as { code?: string; outcome?: string }
      run.require(code === 'TIMEOUT', `an update only fails by its timeout: ${String(error)}`)
      if (outcome === 'not-applied') refused.push(entry)
      return
    }
    added.push(entry)
    run.note(`member ${member.id} added ${entry}`)
    if (timeoutMs !== undefined) return
    run.require(list.current.entries.includes(entry), 'a member sees its own update at once')
  }
  return {
    work: async (member) => {
      const { clock, random, entropy } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy, onError: () => {} })
      const list = await app.value('list', optionsOf(run))
      let seenCount = 0
      for (let number = 0; !member.quiet.aborted; number += 1) {
        // All begin in the same moments, so that their uploads overlap.
        const waitMs = 6_000 - (run.clock.now() % 6_000) + random.integer(0, 20)
        await clock.sleep(waitMs)
        await add(member, list, `${member.id}.${number}`)
        const { entries, filling } = list.current
        run.require(filling === listOf(entries).filling, 'a value is no mix')
        run.require(entries.length >= seenCount, 'the value never goes back')
        seenCount = entries.length
      }
      finishedCount += 1
      while (finishedCount < 3) await clock.sleep(500)
      const hasAll = (): boolean => added.every((entry) => list.current.entries.includes(entry))
      const isSwept = async (): Promise<boolean> => {
        const names = await (await app.session()).children(path).catch(() => undefined)
        return names !== undefined && names.filter((name) => name !== 'writers').length <= 1
      }
      while (!hasAll() || !(await isSwept())) await clock.sleep(500)
      await app.close().catch(() => undefined)
    },
    check: async (session) => {
      const list = new Value(session, path, { ...optionsOf(run), clock: run.clock })
      await list.ready()
      const { entries } = list.current
      run.require(added.length > 0, 'somebody adds an entry')
      run.require(new Set(entries).size === entries.length, 'no entry is there twice')
      run.require(
        added.every((one) => entries.includes(one)) &&
          !refused.some((one) => entries.includes(one)),
        'the entries are those whose updates have taken effect',
      )
      await list.close()
    },
  }
}
