/** The example for Hocuspocus, with its servers on two replicas. Times are virtual. */
import { Hocuspocus, type Document } from '@hocuspocus/server'
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { sharedDocuments } from '../../../examples/libraries/hocuspocus.ts'

test('a document of 5 MB is the same on both replicas, also after a partition', async () => {
  await using group = await ensemble({ peers: 2 })
  const open = async (id: number) => {
    const app = await join(group.peer(id), '/docs', { clock: group.clock })
    const server = new Hocuspocus({ extensions: [sharedDocuments(app)] })
    let isOpen = false
    const opening = server.openDirectConnection('notes').finally(() => (isOpen = true))
    await group.until(() => isOpen)
    const connection = await opening
    const document = connection.document as Document
    return { app, server, connection, document, text: document.getText() }
  }
  const one = await open(1)
  one.text.insert(0, 'a'.repeat(5_000_000))
  one.document.awareness.setLocalState({ name: 'Ada' })
  await group.advance(1_000)

  const other = await open(2)
  expect(other.text.length).toBe(5_000_000)
  expect([...other.document.awareness.getStates().values()]).toEqual([{ name: 'Ada' }])
  other.text.insert(0, 'b'.repeat(1_300_000))
  one.document.awareness.setLocalState(null)
  await group.advance(1_000)
  expect([one.text.length, other.document.awareness.getStates().size]).toEqual([6_300_000, 0])

  group.partition([1])
  await group.advance(10_000)
  one.text.delete(0, 1_300_000)
  other.text.insert(other.text.length, 'end')
  await group.advance(1_000)
  group.heal()
  await group.advance(10_000)
  const expected = `${'a'.repeat(5_000_000)}end`
  expect([one, other].map(({ text }) => text.toJSON() === expected)).toEqual([true, true])

  // The edits of another replica must not keep a document open that has lost its last user.
  other.document.removeDirectConnection()
  await other.server.debouncer.executeNow('onStoreDocument-notes')
  one.text.insert(0, 'c')
  await group.advance(1_000)
  await other.server.unloadDocument(other.document)
  await group.advance(1_000)
  const channels = one.app.channels('hocuspocus', { direct: true })
  expect([other.server.getDocumentsCount(), await channels.subscriberCount('notes')]).toEqual([
    0, 1,
  ])
  await one.connection.disconnect()
})
