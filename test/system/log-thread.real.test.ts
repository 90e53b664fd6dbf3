/** Tests the log's thread in applications that are busy, bundled, or end early. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { build } from 'esbuild'
import { expect, test } from 'vitest'
import {
  ensembleOptions,
  openPeer,
  temporaryFolder,
} from '../../packages/conclave/test/workspace.ts'
import { occupyPool } from '../../packages/storage/test/occupied-pool.ts'

/**
 * Returns a bundled and minified program that starts a log thread, writes `path`, and reports
 * `written`.
 */
async function bundledProgram(path: string): Promise<string> {
  const { outputFiles } = await build({
    stdin: {
      contents: `
        import { parentPort } from 'node:worker_threads'
        import { startLogThread } from './log-thread.ts'
        const files = startLogThread((reason) => { throw reason })
        files.createLogFile(${JSON.stringify(path)}).then(async (file) => {
          await file.write([Buffer.from('one '), Buffer.from('record')], 0)
          if (parentPort === null) console.log('written')
          else parentPort.on('message', () => undefined).postMessage('written')
        })`,
      resolveDir: fileURLToPath(new URL('../../packages/storage/src/wal', import.meta.url)),
      loader: 'ts',
    },
    bundle: true,
    minify: true,
    keepNames: true,
    platform: 'node',
    format: 'cjs',
    target: 'node26',
    conditions: ['@conclave/source'],
    write: false,
  })
  return outputFiles[0]?.text ?? ''
}

/** Returns how many descriptors of this process are open on the file. */
function openCount(path: string): number {
  return fs.readdirSync('/proc/self/fd').filter((number) => {
    try {
      return fs.readlinkSync(`/proc/self/fd/${number}`) === path
    } catch {
      return false
    }
  }).length
}

test.each(['inline', 'worker'] as const)(
  'writes do not wait for libuv’s thread pool: %s peers',
  async (thread) => {
    const peers = await Promise.all((await ensembleOptions(3, { thread })).map(openPeer))
    await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
    const sessions = await Promise.all(peers.map((peer) => peer.session()))
    const releasePool = occupyPool()

    for (let count = 0; count < 20; count += 1) {
      await Promise.all(sessions.map((session) => session.create('/n-', '', { sequential: true })))
    }

    await releasePool()
    expect(peers.map((peer) => peer.status().epoch)).toEqual([1, 1, 1])
  },
)

test('the log thread works in a bundled program, and does not keep the process alive', async () => {
  const directory = await temporaryFolder()
  const program = join(directory, 'program.cjs')
  fs.writeFileSync(program, await bundledProgram(join(directory, 'one')))

  const { stdout, stderr, status } = spawnSync(process.execPath, [program], { encoding: 'utf8' })

  expect({ stdout, stderr, status }).toStrictEqual({ stdout: 'written\n', stderr: '', status: 0 })
  expect(fs.readFileSync(join(directory, 'one'), 'utf8')).toBe('one record')
})

test('terminating the worker that started the thread closes its files', async () => {
  const path = join(await temporaryFolder(), 'one')
  const worker = new Worker(await bundledProgram(path), { eval: true })
  await new Promise((resolve, reject) => worker.once('message', resolve).once('error', reject))
  const before = openCount(path)

  await worker.terminate()

  expect([before, openCount(path)]).toStrictEqual([1, 0])
})
