/** Which process of a machine may try to open a shared peer. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { endTurn, isStandbyOld, replaceTurn, takeTurn } from '../../src/share/turn.ts'
import { temporaryFolder } from '../workspace.ts'

/** Describes the parent of this process, which runs as long as the test does. */
async function takenByParent(dir: string): Promise<string> {
  await takeTurn(dir)
  const file = join(dir, '.opening.json')
  const own = JSON.parse(await readFile(file, 'utf8')) as object
  return JSON.stringify({ ...own, pid: process.ppid, process: null })
}

test('a turn is taken while its process runs, and only that process ends it', async () => {
  const dir = await temporaryFolder()
  const taken = await takenByParent(dir)
  await writeFile(join(dir, '.opening.json'), taken)
  await endTurn(dir)
  const during = await takeTurn(dir)
  await rm(join(dir, '.opening.json'))

  expect([during, await takeTurn(dir), await takeTurn(dir)]).toEqual([false, true, true])
  await endTurn(dir)
  expect(await readdir(dir)).toEqual([])
})

test.runIf(process.platform === 'linux')('a young process can replace an old one', async () => {
  const dir = await temporaryFolder()
  const taken = JSON.parse(await takenByParent(dir)) as object
  const stat = readFileSync(`/proc/${String(process.ppid)}/stat`, 'utf8')
  const start = stat.split(') ').at(-1)?.split(' ')[19]
  await writeFile(join(dir, '.opening.json'), JSON.stringify({ ...taken, process: start }))

  expect([await isStandbyOld(dir, 60 * 60_000), await isStandbyOld(dir, 0)]).toEqual([false, true])
  const before = await takeTurn(dir)
  expect([before, await replaceTurn(dir), await takeTurn(dir)]).toEqual([false, true, true])
})

test('a turn of a process that has ended is free', async () => {
  const dir = await temporaryFolder()
  const taken = await takenByParent(dir)
  await writeFile(join(dir, '.opening.json'), taken.replace(/"pid":\d+/, '"pid":999999999'))

  expect(await takeTurn(dir)).toBe(true)
})

test('a turn is free after its process was killed, even if the parent does not notice', async () => {
  const dir = await temporaryFolder()
  const parent = spawn('sh', ['-c', 'true & echo $!; exec sleep 60'])
  onTestFinished(() => void parent.kill())
  const [pid] = (await once(parent.stdout, 'data')) as [Buffer]
  const taken = await takenByParent(dir)
  await writeFile(
    join(dir, '.opening.json'),
    taken.replace(/"pid":\d+/, `"pid":${String(Number(pid))}`),
  )

  await vi.waitFor(async () => expect(await takeTurn(dir)).toBe(true), { timeout: 60_000 })
})
