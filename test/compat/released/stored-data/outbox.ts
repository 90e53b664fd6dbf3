/** A sample of jobs that were added in SQL transactions, and are still rows of the outbox. */
import assert from 'node:assert/strict'
import { Client } from 'pg'
import { inState } from './jobs.ts'
import { beyondJson, dayMs, eventually, json, sample } from './sample.ts'

async function rowCountAt(url: string | undefined): Promise<number> {
  const client = new Client({ connectionString: url })
  await client.connect()
  const { rows } = await client.query('SELECT FROM conclave.outbox').finally(() => client.end())
  return rows.length
}

export const outboxSamples = {
  'rows of the outbox': sample({
    since: '0.13.0',
    needsDatabase: true,
    async write({ joinUntilEnd, databaseUrl }) {
      const app = await joinUntilEnd('/checkout')
      const queue = app.queue('receipts')
      const tx = new Client({ connectionString: databaseUrl })
      await tx.connect()
      await tx.query('BEGIN')
      await queue.add('moved', { tx, id: 'moved' })
      await tx.query('COMMIT')
      await inState(queue, 'moved', 'waiting')
      await eventually(async () => (await rowCountAt(databaseUrl)) === 0 || undefined)

      await tx.query('BEGIN')
      const { id } = await queue.add(beyondJson, { tx, group: 'ada' })
      await queue.add(json, { tx, id: 'tomorrow', delayMs: dayMs })
      await queue.add('a duplicate', { tx, id: 'moved' })
      // No process is left that could move the rows.
      await app.close()
      await tx.query('COMMIT')
      await tx.end()
      return id
    },
    async check({ joinUntilEnd, databaseUrl }, id) {
      assert.equal(await rowCountAt(databaseUrl), 3)
      const queue = (await joinUntilEnd('/checkout')).queue('receipts')
      await eventually(async () => (await rowCountAt(databaseUrl)) === 0 || undefined)
      assert.partialDeepStrictEqual(await queue.counts(), { waiting: 2, delayed: 1 })
      assert.deepEqual((await inState(queue, 'tomorrow', 'delayed')).data, json)

      const ran = new Map<string, unknown>()
      queue.work(({ id: own, data, group }) => void ran.set(own, { data, group }))
      await eventually(() => ran.size === 2 || undefined)
      assert.deepEqual(Object.fromEntries(ran), {
        moved: { data: 'moved', group: undefined },
        [id]: { data: beyondJson, group: 'ada' },
      })
    },
  }),
}
