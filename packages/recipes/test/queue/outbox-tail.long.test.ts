/** Committed jobs that do not fit into their queue continue into its tail. Both tables are in memory. */
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { MemoryOutbox } from '../../../../test/support/postgres/memory-outbox.ts'
import { MemoryTail } from '../../../../test/support/postgres/memory-tail.ts'
import type { Queue } from '../../src/app/queues.ts'
import type { NewJob } from '../../src/queue/types.ts'
import { numbered, range } from './helpers.ts'
import { collect, commit, processOn, refuse } from './outbox-helpers.ts'

const maxBytes = 200_000

async function serviceOn(group: TestEnsemble) {
  const [table, tails] = [new MemoryOutbox(50), new MemoryTail()]
  const commitAll = async (queue: Queue, jobs: readonly NewJob[]): Promise<void> => {
    const transaction = table.begin()
    await queue.addAll(jobs, { tx: transaction.tx })
    transaction.commit()
  }
  return { table, commitAll, ...(await processOn(group, table, { tails })) }
}

describe('the committed jobs of a full queue', () => {
  test("let another group's job start at once, while maxBytes still refuses a plain add", async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, table, commitAll, errors } = await serviceOn(group)
    const queue = app.queue('mails', {
      maxBytes,
      perGroup: { rate: { limit: 1, windowMs: 1_000 } },
    })
    const seen = collect(queue)
    await commitAll(
      queue,
      numbered(500).map((job) => ({ ...job, group: 'big' })),
    )
    await commit(table, queue, 'reset', { group: 'small' })
    await group.advance(3_000)

    expect(seen).toContain('reset')
    expect([table.rows, errors]).toEqual([[], []])
    expect(await queue.counts()).toMatchObject({ waiting: 501 - seen.length })
    const adding = queue.add('plain', { group: 'big' })
    await expect(adding).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  })

  test('keep their ids and the order of their key, although replies of the outbox are lost', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, table, commitAll, after } = await serviceOn(group)
    const queue = app.queue('mails', { maxBytes })
    let takeCount = 0
    after.take = async () => (takeCount += 1) % 3 === 0 && refuse()
    await commitAll(
      queue,
      numbered(500).map((job) => ({ ...job, id: String(job.data), key: 'k' })),
    )
    await commit(table, queue, 'dropped', { id: '499' })
    await group.advance(10_000)
    delete after.take
    expect([table.rows, await queue.get('499')]).toMatchObject([[], { data: 499 }])

    const seen = collect(queue)
    await group.advance(60_000)
    expect(seen).toEqual(range(500))
  })
})
