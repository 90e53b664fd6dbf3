/** The order of one client's requests, while it waits for none of them. */
import {
  addWatchModes,
  opcodes,
  readGetDataResponse,
  watcherTypes,
  wireErrors,
  writeAddWatchRequest,
  writeRemoveWatchesRequest,
} from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { WireClient, type Reply } from './wire-client.ts'
import { create, exists, get, remove, served, set, textOf } from './wire-requests.ts'

const textIn = ({ error, body }: Reply): string | null =>
  error === wireErrors.ok ? textOf(readGetDataResponse(body).data) : `error ${String(error)}`

test('each read sees every write before it, and none after it', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const { client: other } = await WireClient.open(port)
  await create(client, '/a')
  await create(other, '/b')
  const rounds = Array.from({ length: 1_000 }, (_, round) => String(round))
  const read = await Promise.all(
    rounds.flatMap((round) => {
      void set(other, '/b', round)
      void set(client, '/a', round)
      return [get(client, '/a'), get(client, '/a')]
    }),
  )
  expect(read.map(textIn)).toEqual(rounds.flatMap((round) => [round, round]))
})

test('a read between a delete and a create finds no znode', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const replies = client.inOnePiece(() => [
    create(client, '/a'),
    get(client, '/a'),
    remove(client, '/a'),
    get(client, '/a'),
    exists(client, '/a'),
    create(client, '/a'),
    get(client, '/a'),
    remove(client, '/a'),
    create(client, '/a'),
  ])
  const { ok, noNode } = wireErrors
  const answers = await Promise.all(replies)
  expect(answers.map(({ error }) => error)).toEqual([ok, ok, ok, noNode, noNode, ok, ok, ok, ok])
  const zxids = answers.map(({ zxid }) => zxid)
  expect(zxids).toEqual([...zxids].sort((a, b) => a - b))
  expect(client.log.map((line) => parseInt(line))).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9])
})

test('a watch between writes sees exactly the writes between its two requests', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const watch = (): Promise<Reply> =>
    client.ask(opcodes.addWatch, (writer) =>
      writeAddWatchRequest(writer, { path: '/a', mode: addWatchModes.persistent }),
    )
  const unwatch = (): Promise<Reply> =>
    client.ask(opcodes.removeWatches, (writer) =>
      writeRemoveWatchesRequest(writer, { path: '/a', watcherType: watcherTypes.any }),
    )
  const write = (): Promise<Reply> => set(client, '/a', '')
  const asks = [
    () => create(client, '/a'),
    watch,
    write,
    unwatch,
    unwatch,
    write,
    watch,
    unwatch,
    watch,
    write,
    unwatch,
  ]
  const answers = await Promise.all(client.inOnePiece(() => asks.map((ask) => ask())))
  await write()

  expect(
    answers.flatMap(({ error }, at) => (error === wireErrors.ok ? [] : [[at, error]])),
  ).toEqual([[4, wireErrors.noWatcher]])
  expect(client.log.map((line) => parseInt(line) || 'event')).toEqual([
    1,
    2,
    'event',
    3,
    4,
    5,
    6,
    7,
    8,
    9,
    'event',
    10,
    11,
    12,
  ])
  const zxids = answers.map(({ zxid }) => zxid)
  expect(zxids).toEqual(zxids.toSorted((a, b) => a - b))
})
