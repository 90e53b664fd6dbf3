/** `doctor`, for a running and a stopped peer, an empty directory, and from afar. The limits are tested apart. */
import { mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { open } from 'conclave'
import { expect, onTestFinished, test, vi } from 'vitest'
import { atLeast, atMost, findingCells, findingJson } from '../src/commands/doctor/finding.ts'
import * as clock from '../src/frame/clock.ts'
import { run, type Output } from './captured-screen.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { folderWith } from './temporary-folder.ts'

interface Check {
  readonly check: string
  readonly value: number | string | null
  readonly remedy?: string
}

const checksOf = ({ out }: Output): readonly Check[] =>
  (JSON.parse(out) as { readonly checks: readonly Check[] }).checks
const namesOf = (output: Output): readonly string[] => checksOf(output).map(({ check }) => check)

const ofMachine = [
  'Node.js',
  'open files',
  'event loop delay, 99 % within',
  'fsync, 90 % within',
  'free disk space',
]
const ofWrites = ['write, 50 % within', 'difference from the leader’s clock']

test('doctor measures a running peer, its members, and a stopped one', async () => {
  const dir = join(await folderWith({}), 'data')
  const [port = 0, missing = 0] = await freePorts(2)
  const host = '127.0.0.1'
  const ensemble = [{ id: 1, host, port }]
  const secret = 'the secret of this test'
  const peer = await open({ id: 1, dir, ensemble, secret, zookeeper: { port: 0 } })
  onTestFinished(() => peer.close({ timeoutMs: 1 }))
  await peer.ready()
  const running = await run(['doctor', '--json', '--dir', dir])
  const to = `${host}:${String(peer.status().zookeeper?.port)}`
  const distant = await run(['doctor', '--json', '--to', to])
  const half = await run(['doctor', '--to', `${to},${host}:${String(missing)}`, '--timeout', '1'])
  const session = await peer.session()
  const left = await session.children('/')
  await peer.close()
  const stopped = await run(['doctor', '--json', '--dir', dir])

  expect(namesOf(running)).toEqual([...ofMachine, ...ofWrites])
  expect(namesOf(distant)).toEqual([`round trip to ${to}`, ...ofWrites])
  expect(namesOf(stopped)).toEqual(ofMachine)
  expect(left).toEqual(['zookeeper'])
  expect((await readdir(dir)).filter((name) => name.startsWith('doctor'))).toEqual([])
  expect(half.code).toBe(1)
  expect(half.out).toMatch(
    new RegExp(
      `^FAIL  round trip to ${host}:${String(missing)} +no answer +at most 100 ms\n {6}start`,
      'm',
    ),
  )
})

test('doctor runs all checks on a server whose round trip is above the limit', async () => {
  const dir = join(await folderWith({}), 'data')
  const peer = await open({ dir, ensemble: 'standalone', zookeeper: { port: 0 } })
  onTestFinished(() => peer.close())
  await peer.ready()
  const to = `127.0.0.1:${String(peer.status().zookeeper?.port)}`
  // Everything that the command times then takes 150 ms.
  let nowMs = 0
  const slowClock = vi.spyOn(clock, 'nowMs').mockImplementation(() => (nowMs += 150))
  onTestFinished(() => slowClock.mockRestore())
  const output = await run(['doctor', '--json', '--to', to])

  expect(checksOf(output)[0]).toMatchObject({ ok: false, value: 150 })
  expect(namesOf(output)).toEqual([`round trip to ${to}`, ...ofWrites])
})

test('doctor measures a directory before its peer is started, and needs one that exists', async () => {
  const folder = await folderWith({})
  await mkdir(join(folder, 'new'))
  const missing = await run(['doctor', '--dir', join(folder, 'missing')])

  expect(namesOf(await run(['doctor', '--json', '--dir', join(folder, 'new')]))).toEqual(ofMachine)
  expect([missing.code, missing.notes]).toEqual([2, expect.stringContaining('create it')])
})

test('a value beyond its limit fails, and comes with a remedy', () => {
  const remedy = 'wait less'
  const slow = atMost(20, { check: 'fsync', value: 20.1, unit: 'ms', remedy })
  const old = atLeast(26_000_000, { check: 'Node.js', value: 24_023_000, unit: 'version', remedy })

  expect(findingJson(slow)).toEqual({
    check: 'fsync',
    ok: false,
    value: 20.1,
    unit: 'ms',
    max: 20,
    remedy,
  })
  expect(findingJson(old)).toMatchObject({ ok: false, value: '24.23.0', min: '26.0.0' })
  expect(findingCells(old)).toEqual(['Node.js', '24.23.0', 'at least 26.0.0'])
  expect(atMost(20, { ...slow, value: 20 }).ok).toBe(true)
  expect(atMost(20, { ...slow, value: null }).ok).toBe(false)
})
