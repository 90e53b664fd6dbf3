/**
 * A data directory has one owner at a time, even if the next one uses another path, process or thread.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import {
  closeSync,
  cpSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { build } from 'esbuild'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Database } from '../../src/snapshot/database.ts'
import { openDirectory, type Directory } from '../../src/directory/directory.ts'
import { History } from '../suite/history.ts'
import { segmentName } from '../../src/wal/segment.ts'
import type { HoldingThread } from './hold-directory.ts'
import { ManualClock } from '../manual-clock.ts'
import { openTestStore } from '../open-store.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/**
 * `hold-directory.ts` in one file, which starts fast. The file is where its dependencies can be found.
 */
const cache = new URL(`../../../node_modules/.cache/one-owner-${process.pid}/`, import.meta.url)
const program = fileURLToPath(new URL('hold-directory.mjs', cache))

beforeAll(() =>
  build({
    entryPoints: [fileURLToPath(new URL('hold-directory.ts', import.meta.url))],
    outfile: program,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    conditions: ['@conclave/source'],
    external: ['level', 'msgpackr'],
    logLevel: 'silent',
  }),
)
afterAll(() => {
  rmSync(cache, { recursive: true, force: true })
})

function open(path: string): Promise<Directory> {
  return openDirectory({ path, peerId: 1, clock: new ManualClock() })
}

/** Opens the directory in this thread. Returns `held`, after closing it, or the error code. */
function outcome(path: string): Promise<string> {
  return open(path).then(
    async (directory) => {
      await directory.close()
      return 'held'
    },
    (error: unknown) => (error as { code: string }).code,
  )
}

/** Opens the directory in another process, once `start` has resolved. */
async function inProcess(
  path: string,
  start = Promise.resolve(),
): Promise<{ child: ChildProcess; said: string }> {
  const child = spawn(process.execPath, [program, path], { stdio: ['pipe', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  await start
  child.stdin.end()
  const [said] = (await once(child.stdout, 'data')) as [Buffer]
  return { child, said: said.toString().trim() }
}

function startThread(data: HoldingThread): Worker {
  const worker = new Worker(program, { workerData: data, execArgv: [] })
  onTestFinished(() => void worker.terminate())
  return worker
}

async function messageOf(worker: Worker): Promise<string> {
  const [said] = (await once(worker, 'message')) as [string]
  return said
}

/** Makes this process lose the lock of its open directory, as a backup that reads all files does. */
function loseLock(path: string): void {
  closeSync(openSync(join(path, 'lock', 'LOCK'), 'r'))
}

/** Returns several paths to the directory, with a second mount if the system allows one. */
function pathsTo(path: string): string[] {
  const beside = temporaryDirectory()
  const link = join(beside, 'link')
  symlinkSync(path, link, 'junction')
  const paths = [path, link, join(link, '..', 'link'), `${path}/../${basename(path)}`, `${path}/`]
  const mounted = join(beside, 'mounted')
  mkdirSync(mounted)
  try {
    execFileSync('mount', ['--bind', path, mounted], { stdio: 'ignore' })
  } catch {
    return paths
  }
  onTestFinished(() => void execFileSync('umount', [mounted]))
  return [...paths, mounted]
}

describe('an open directory', () => {
  test('cannot be opened by any path, and stays locked for other processes', async () => {
    const path = temporaryDirectory()
    const directory = await open(path)
    const paths = pathsTo(path)

    for (const other of paths) expect([other, await outcome(other)]).toEqual([other, 'DIR_LOCKED'])
    expect((await inProcess(path)).said).toBe('DIR_LOCKED')
    expect(directory.isInPlace()).toBe(true)

    await directory.close()
    for (const other of paths) expect([other, await outcome(other)]).toEqual([other, 'held'])
  })

  test('cannot be opened by a second peer of the process, whose error mentions close()', async () => {
    const path = temporaryDirectory()
    const directory = await open(path)

    await expect(open(path)).rejects.toThrow(
      /in use by another peer of this process.*wait until its close\(\) has resolved/,
    )
    await directory.close()
  })

  test('cannot be opened by a version that only uses the lock of LevelDB', async () => {
    const path = temporaryDirectory()
    expect((await inProcess(path)).said).toBe('held')

    await expect(Database.openLock(join(path, 'lock'))).rejects.toThrow('lock')
  })

  test('can be opened by a child process as soon as its owner has closed it', async () => {
    const path = temporaryDirectory()
    const directory = await open(path)

    // The child is started before that, and inherits the file that LevelDB has locked.
    const { said } = await inProcess(path, directory.close())

    expect(said).toBe('held')
  })

  test.runIf(process.platform === 'linux')(
    'cannot be opened by other processes even if its owner has lost the lock',
    async () => {
      const path = temporaryDirectory()
      const directory = await open(path)
      cpSync(path, join(temporaryDirectory(), 'copy'), { recursive: true })

      expect((await inProcess(path)).said).toBe('DIR_LOCKED')
      expect(directory.isInPlace()).toBe(true)
      await directory.close()
    },
  )

  test.runIf(process.platform === 'linux')(
    'can be opened after its owner has closed it, although a child has inherited LOCK',
    async () => {
      const path = temporaryDirectory()
      const directory = await open(path)
      const child = spawn(process.execPath, ['-e', 'process.stdin.pipe(process.stdout)'])
      onTestFinished(() => void child.kill('SIGKILL'))
      // Until it echoes, the child opens and closes files of its own.
      child.stdin.write('\n')
      await once(child.stdout, 'data')
      const descriptors = `/proc/${String(child.pid)}/fd`
      const links = readdirSync(descriptors).map((name) => readlinkSync(join(descriptors, name)))
      expect(links).toContain(join(path, 'lock', 'LOCK'))
      expect(links).not.toContain(join(path, 'lock'))
      await directory.close()
      // As if a thread of the child had opened the directory since, and was terminated.
      const left = { pid: child.pid, claim: 0 }
      writeFileSync(join(path, 'lock/holder'), JSON.stringify(left))

      expect(await outcome(path)).toBe('held')
    },
  )

  test.runIf(process.platform !== 'win32')(
    'Z12: is released by an owner that lost the lock to a process it cannot see',
    async () => {
      const path = temporaryDirectory()
      const { store, told, addPages } = await openTestStore(path)
      const history = new History()
      await addPages(...history.pages(2))
      const segment = join(path, 'log', segmentName(1))
      loseLock(path)
      // As in another container, where our process id means nothing.
      rmSync(join(path, 'lock/holder'))
      const other = await inProcess(path)
      expect(other.said).toBe('held')
      const before = readFileSync(segment)

      await expect(addPages(history.page())).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
      await store.close()

      expect(told.lastSynced).toBe(1)
      expect(readFileSync(segment).equals(before)).toBe(true)
      expect(readFileSync(join(path, 'lock/holder'), 'utf8')).toContain(String(other.child.pid))
    },
  )
})

describe('threads of one process', () => {
  test('cannot open a directory until the thread that has it is terminated', async () => {
    const path = temporaryDirectory()
    const owner = startThread({ path })
    expect(await messageOf(owner)).toBe('held')

    expect(await outcome(path)).toBe('DIR_LOCKED')
    expect(await messageOf(startThread({ path }))).toBe('DIR_LOCKED')
    expect((await inProcess(path)).said).toBe('DIR_LOCKED')
    await owner.terminate()

    expect(await outcome(path)).toBe('held')
  })

  test('get a directory only once if several open it at the same moment', async () => {
    const path = temporaryDirectory()
    for (let round = 0; round < 5; round += 1) {
      const gate = new Int32Array(new SharedArrayBuffer(4))
      const threads = [1, 2, 3].map(() => startThread({ path, gate }))
      await Promise.all(threads.map(messageOf))
      const outcomes = Promise.all(threads.map(messageOf))
      Atomics.store(gate, 0, 1)
      Atomics.notify(gate, 0)

      expect((await outcomes).sort()).toEqual(['DIR_LOCKED', 'DIR_LOCKED', 'held'])
      await Promise.all(threads.map((thread) => thread.terminate()))
    }
  })

  test('get a directory only once if one thread opens it several times at once', async () => {
    const path = temporaryDirectory()

    const opened = await Promise.allSettled([open(path), open(path), open(path)])

    const directories = opened.filter((one) => one.status === 'fulfilled')
    expect(directories).toHaveLength(1)
    await directories[0]?.value.close()
  })
})
