/** The examples of "Durable work" in docs/deployments/volumes.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('durable calls return the results of their functions', async () => {
  await using group = await ensemble({ discovery: true, backup: true })
  await using app = await join(group.peers[0]!, '/shop', { clock: group.clock })
  const token = 'token'
  const [sendInvoices, remind, sendWelcome] = [() => 0, () => 0, () => 'sent']
  await app.map('links').set(token, 'ada')

  const number = await app.durable(() => app.counter('invoices').add(1))
  const user = await app.durable(() => app.map('links').take(token), { timeoutMs: 5_000 })

  app.schedule('invoices', '0 3 * * *', sendInvoices, { durable: true })
  app.schedules('reminder', remind, { durable: true })
  await app.once('welcome/ada', sendWelcome, { durable: true })

  expect([number, user, (await app.onceRecord('welcome/ada'))?.result]).toEqual([1, 'ada', 'sent'])
})

test('replaceAll() keeps only the durable write', async () => {
  const group = await ensemble({ discovery: true, backup: true })
  const app = await join(() => group.peers[0]!.session(), '/shop', { clock: group.clock })
  const invoices = app.counter('invoices')

  await app.durable(() => invoices.add(1)) // 1
  await invoices.add(1) // 2
  for (const { id } of group.peers) group.crash(id)
  await group.replaceAll()
  const next = await invoices.add(1) // 2 again: only the durable write was kept
  await app.close()
  await group.close()

  expect(next).toBe(2)
})
