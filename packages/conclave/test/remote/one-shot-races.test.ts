/** One-shot watches while writes, requests and answers overtake each other, in an order that a seed or a script decides. */
import { Random } from '@conclave/sim'
import type { Change } from 'conclave'
import { expect, test } from 'vitest'
import { follow } from './watched.ts'
import { OlderServer } from './older-server.ts'
import { ScriptedWorld, settle } from './scripted-world.ts'

const paths = ['/r', '/r/a', '/r/b', '/r/a/a', '/r/a/b', '/r/a/a/a']
const seeds = [...Array(10).keys()]
const stepCount = 300

/** Returns what went wrong with this seed. */
async function faultsOf(seed: number): Promise<readonly string[]> {
  const random = new Random(seed, 'step')
  const anyPath = (): string => paths[random.integer(0, paths.length - 1)] as string
  const world = new ScriptedWorld()
  const server = new OlderServer(world)
  const changes: Change[] = []
  const faults: string[] = []
  const watch = world.session.watch('/r', { depth: 'subtree', initial: true })
  const taken = (async () => {
    for await (const change of watch) changes.push(change)
  })()
  world.refuseWatches()
  await server.drain()

  const read = async (path: string): Promise<void> => {
    const from = changes.length
    const mzxid = (await world.session.exists(path))?.mzxid
    // Changes that were reported before the answer are taken one after the other.
    for (let count = -1; count < changes.length;) {
      count = changes.length
      await settle()
    }
    const last = changes.findLast((change) => change.type !== 'gap' && change.path === path)
    const hasGap = changes.slice(from).some(({ type }) => type === 'gap')
    const isTold = hasGap || (last?.type !== 'gap' && (last?.zxid ?? 0) >= (mzxid ?? 0))
    if (mzxid !== undefined && !isTold) faults.push(`${path} was read at ${String(mzxid)}`)
  }
  let reading: Promise<void> | undefined
  // Some seeds have a slow client, others a slow writer.
  const writeShare = random.integer(1, 8)
  for (let step = 0; step < stepCount; step += 1) {
    reading ??= read(anyPath()).finally(() => (reading = undefined))
    const kind = random.integer(0, 7 + writeShare)
    if (kind < 4) server.serve()
    else if (kind < 8) server.deliver()
    else if (random.integer(0, 3) > 0) server.write(anyPath())
    else server.delete(anyPath())
    await settle()
  }
  await server.drain()
  await reading
  await watch.return()
  await taken

  const tree = new Map<string, number>()
  for (const change of changes) {
    if (change.type === 'deleted') tree.delete(change.path)
    else if (change.type !== 'gap') tree.set(change.path, change.zxid)
  }
  const wrong = paths.filter((path) => tree.get(path) !== server.znodes.get(path)?.mzxid)
  return [...faults, ...wrong.map((path) => `${path} differs at the end`)]
}

test('W4: one-shot watches report a change, or a gap, before an answer shows it, and end with the tree', async () => {
  const faults: string[] = []
  for (const seed of seeds) {
    faults.push(...(await faultsOf(seed)).map((fault) => `seed ${String(seed)}: ${fault}`))
  }

  expect(faults).toEqual([])
})

test('W4: a znode below a child that is replaced between its listing and its read causes a gap', async () => {
  const world = new ScriptedWorld()
  const server = new OlderServer(world)
  const told: string[] = []
  server.write('/r')
  follow(world.session.watch('/r', { depth: 'subtree', initial: true }), told)
  world.refuseWatches()
  await server.drain()

  server.write('/r/a')
  server.write('/r/a/a')
  server.deliver()
  const read = world.session.exists('/r/a/a').then(() => told.push('read'))
  // The list of children names the first /r/a, and the answer shows its child.
  while (server.serve());
  server.delete('/r/a')
  server.write('/r/a')
  await server.drain()
  await read

  expect(told.slice(1, 4)).toEqual(['created /r/a  @6', 'gap overflow', 'read'])
})

/** `answer` serves all requests that have been sent. The other steps are methods of the server, or `read` of the session. */
type Step = 'serve' | 'answer' | 'deliver' | 'drain' | `${'write' | 'delete' | 'read'} /${string}`

/** In each script, the read finds a znode that is deleted before the watch can list it. */
const scripts: Record<string, readonly Step[]> = {
  'the root is absent again': [
    'write /r',
    'drain',
    'delete /r',
    'write /r',
    'write /r/a',
    'read /r/a',
    'answer',
    'delete /r',
  ],
  'a known root is replaced': [
    'write /r',
    'drain',
    'write /r/a',
    'read /r/a',
    'serve',
    'delete /r',
    'write /r',
  ],
  'a replaced root is deleted before its listing': [
    'write /r',
    'drain',
    'delete /r',
    'write /r',
    'write /r/a',
    'read /r/a',
    'deliver',
    'serve',
    'serve',
    'serve',
    'delete /r',
  ],
  'a child is absent at its read, and back at its listing': [
    'write /r',
    'drain',
    'write /r/a',
    'write /r/a/a',
    'read /r/a/a',
    'deliver',
    'answer',
    'delete /r/a',
    'deliver',
    'deliver',
    'deliver',
    'deliver',
    'serve',
    'write /r/a',
  ],
  'the root is replaced between its read and its listing': [
    'write /r',
    'write /r/a',
    'read /r/a',
    'deliver',
    'serve',
    'serve',
    'serve',
    'delete /r',
    'write /r',
  ],
  'the reads for a later event are in flight': [
    'write /r',
    'write /r/a',
    'read /r/a',
    'deliver',
    'serve',
    'serve',
    'delete /r',
  ],
}

test.each(Object.entries(scripts))(
  'W4: an answer that shows an unseen znode comes with a gap, if %s',
  async (_, steps) => {
    const world = new ScriptedWorld()
    const server = new OlderServer(world)
    const told: string[] = []
    follow(world.session.watch('/r', { depth: 'subtree', initial: true }), told)
    world.refuseWatches()
    await server.drain()

    let read: Promise<unknown> | undefined
    for (const step of steps) {
      const [verb, path = ''] = step.split(' ')
      if (verb === 'read') {
        // The watch's changes are taken one after the other, so they need some turns.
        read = world.session.exists(path).then(async (stat) => {
          await settle()
          return stat && [...told]
        })
      } else if (verb === 'write' || verb === 'delete') server[verb](path)
      else if (verb === 'serve' || verb === 'deliver' || verb === 'drain') await server[verb]()
      else while (server.serve());
      await settle()
    }
    await server.drain()

    expect(await read).toContain('gap overflow')
  },
)
