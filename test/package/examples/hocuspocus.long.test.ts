/** The example for Hocuspocus, with its servers on two replicas. Times are virtual. */
import { Hocuspocus, type Document } from '@hocuspocus/server'
import { join } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'
import { applyUpdate, Doc, encodeStateAsUpdate } from 'yjs'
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

describe('with a database', () => {
  /** Two servers with one row of a database. A read returns the row as it was at its start, after `readMs`. */
  async function serviceOf(group: TestEnsemble, readMs = 0) {
    let row = encodeStateAsUpdate(new Doc())
    const editors: unknown[] = []
    const serverOf = async (id: number) =>
      new Hocuspocus({
        extensions: [sharedDocuments(await join(group.peer(id), '/docs', { clock: group.clock }))],
        async onLoadDocument({ document }) {
          const found = row
          await group.clock.sleep(readMs)
          applyUpdate(document, found)
        },
        async onStoreDocument(payload) {
          editors.push(payload.lastContext)
          row = encodeStateAsUpdate(payload.document)
        },
      })
    const open = async (server: Hocuspocus, user: string) => {
      let isOpen = false
      const opening = server.openDirectConnection('notes', user).finally(() => (isOpen = true))
      await group.until(() => isOpen)
      return opening
    }
    const stored = (): string => {
      const document = new Doc()
      applyUpdate(document, row)
      return document.getText().toJSON()
    }
    return { one: await serverOf(1), other: await serverOf(2), open, stored, editors }
  }
  const isStoring = (server: Hocuspocus): boolean =>
    server.debouncer.isDebounced('onStoreDocument-notes')

  test('an edit is stored only by the replica of its user', async () => {
    await using group = await ensemble({ peers: 2 })
    const { one, other, open, stored, editors } = await serviceOf(group)
    const [ada, bob] = [await open(one, 'Ada'), await open(other, 'Bob')]
    await ada.transact((document) => document.getText().insert(0, 'hello'))
    await group.advance(100)

    expect([bob.document?.getText().toJSON(), isStoring(other)]).toEqual(['hello', false])
    await ada.disconnect()
    expect([stored(), new Set(editors)]).toEqual(['hello', new Set(['Ada'])])
  })

  test('a document that is opened during its last save has that edit', async () => {
    await using group = await ensemble({ peers: 2 })
    const { one, other, open } = await serviceOf(group, 300)
    const ada = await open(one, 'Ada')
    ada.document?.getText().insert(0, 'hello')
    const document = ada.document as Document
    const closing = group.clock
      .sleep(100)
      .then(() => ada.disconnect())
      .then(() => one.unloadDocument(document))
    const reloaded = await open(other, 'Ada')
    await closing

    expect(reloaded.document?.getText().toJSON()).toBe('hello')
  })

  test('edits that a partition has kept apart are stored together', async () => {
    await using group = await ensemble({ peers: 2 })
    const { one, other, open, stored } = await serviceOf(group)
    const users = [await open(one, 'Ada'), await open(other, 'Bob')]
    group.partition([1])
    await group.advance(10_000)
    for (const user of users) await user.transact((document) => document.getText().insert(0, 'a'))
    for (const server of [one, other]) await server.debouncer.executeNow('onStoreDocument-notes')
    expect(stored()).toBe('a')
    group.heal()
    await group.advance(10_000)
    for (const server of [one, other]) await server.debouncer.executeNow('onStoreDocument-notes')

    expect(stored()).toBe('aa')
  })
})
