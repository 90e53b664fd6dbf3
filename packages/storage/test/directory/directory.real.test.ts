import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { CoordinationError } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { openDirectory, type Directory } from '../../src/directory/directory.ts'
import { ManualClock } from '../manual-clock.ts'
import { openTestStore } from '../open-store.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

function open(path: string, peerId = 1, ensembleId = 0): Promise<Directory> {
  return openDirectory({ path, peerId, ensembleId, clock: new ManualClock() })
}

async function refusal(result: Promise<unknown>): Promise<CoordinationError> {
  const error = await result.then(
    () => undefined,
    (reason: unknown) => reason,
  )
  expect(error).toBeInstanceOf(CoordinationError)
  return error as CoordinationError
}

const withoutDiscovery = {
  directoryId: null,
  hasSeenData: false,
  isSuperseded: false,
  switchingFrom: null,
  switchingTo: null,
  setAside: null,
  restart: null,
}

describe('directory', () => {
  test('is created with its parents, and stores its identity', async () => {
    const path = join(temporaryDirectory(), 'a', 'b')
    const directory = await open(path)

    expect(directory.identity).toEqual({
      formatVersion: 1,
      peerId: 1,
      ensembleId: 0,
      unhealed: false,
      settingAside: null,
      ...withoutDiscovery,
    })
    expect(JSON.parse(readFileSync(join(path, 'conclave.json'), 'utf8'))).toEqual({
      formatVersion: 1,
      peerId: 1,
    })
    await directory.close()
    expect(readdirSync(path).sort()).toEqual(['.gitignore', 'conclave.json', 'lock'])
  })

  test('keeps changes of its identity', async () => {
    const path = temporaryDirectory()
    const directory = await open(path)
    const settingAside = { reason: 'a flipped bit', to: 'damaged-x' }
    const damage = { unhealed: true, settingAside }
    await Promise.all([directory.change({ ensembleId: 5 }), directory.change(damage)])
    await directory.close()

    const again = await open(path, 1, 5)
    expect(again.identity).toEqual({
      formatVersion: 1,
      peerId: 1,
      ensembleId: 5,
      ...damage,
      ...withoutDiscovery,
    })
    await again.close()
  })

  test('DIR_LOCKED: opened twice in one process; the error names the holder', async () => {
    const path = temporaryDirectory()
    const directory = await open(path)

    const error = await refusal(open(path))

    expect(error.code).toBe('DIR_LOCKED')
    expect(error.message).toContain(path)
    expect(error.message).toContain(`process ${process.pid} on ${hostname()}`)
    expect(error.message).toContain('since 2026-01-02T03:04:05.000Z')
    await directory.close()
    await (await open(path)).close()
  })

  test('DIR_LOCKED: opened by another process, until that process is killed', async () => {
    const path = temporaryDirectory()
    const script = fileURLToPath(new URL('hold-directory.ts', import.meta.url))
    const child = spawn(process.execPath, ['--conditions=@conclave/source', script, path], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    await once(child.stdout, 'data')
    const holder = JSON.parse(readFileSync(join(path, 'lock/holder'), 'utf8')) as { pid: number }

    const error = await refusal(openTestStore(path))
    process.kill(holder.pid, 'SIGKILL')
    await once(child, 'exit')

    expect(error.code).toBe('DIR_LOCKED')
    expect(error.message).toContain(`process ${holder.pid} `)
    expect(holder.pid).not.toBe(process.pid)
    const next = await open(path)
    expect(next.followsCrash).toBe(true)
    await next.close()
  })

  test('followsCrash is true only if the earlier process has certainly ended', async () => {
    const path = temporaryDirectory()
    const first = await open(path)
    const left = JSON.parse(readFileSync(join(path, 'lock/holder'), 'utf8')) as object
    await first.close()
    const follows = async (holder: object | null): Promise<boolean> => {
      if (holder !== null) writeFileSync(join(path, 'lock/holder'), JSON.stringify(holder))
      const directory = await open(path)
      await directory.close()
      return directory.followsCrash
    }

    expect(first.followsCrash).toBe(false)
    expect(await follows(null), 'closed').toBe(false)
    // As after the end of a thread whose process continues.
    expect(await follows(left), 'the same process').toBe(false)
    expect(await follows({ ...left, host: 'another' }), 'another host').toBe(false)
    // As a pod that replaces one on an unreachable machine, with the same name and network share.
    const elsewhere = { ...left, process: '1', boot: 'another' }
    expect(await follows(elsewhere), 'another machine').toBe(false)
    const { pid } = left as { pid: number }
    expect(await follows({ pid, claim: 0, host: hostname() }), 'no start time').toBe(false)
    const isLinux = process.platform === 'linux'
    // As in a container that was started again.
    expect(await follows({ ...left, process: '1' }), 'the same id').toBe(isLinux)
    expect(await follows({ ...left, pid: 2 ** 22 + 1 }), 'no such process').toBe(true)
  })

  test('a holder.json that 0.1.0 has left is no foreign file, and a start writes no other JSON file', async () => {
    const path = temporaryDirectory()
    writeFileSync(join(path, 'holder.json'), JSON.stringify({ pid: process.pid }))
    const directory = await open(path)
    const files = readdirSync(path).filter((name) => name.endsWith('.json'))
    await directory.close()

    expect(files.sort()).toEqual(['conclave.json', 'holder.json'])
  })

  test('followsCrash is false for a while if the process before the last one may still live', async () => {
    const path = temporaryDirectory()
    const holder = join(path, 'lock/holder')
    const first = await open(path)
    const left = JSON.parse(readFileSync(holder, 'utf8')) as object
    await first.close()
    writeFileSync(holder, JSON.stringify({ ...left, host: 'another' }))
    const second = await open(path)
    const killed = JSON.parse(readFileSync(holder, 'utf8')) as { startedAt: string }
    await second.close()
    const follows = async (startedAt: string): Promise<boolean> => {
      writeFileSync(holder, JSON.stringify({ ...killed, pid: 2 ** 22 + 1, startedAt }))
      const directory = await open(path)
      await directory.close()
      return directory.followsCrash
    }

    expect(await follows(killed.startedAt)).toBe(false)
    expect(await follows(new Date(Date.parse(killed.startedAt) - 3_600_000).toISOString())).toBe(
      true,
    )
  })

  test('DIR_FOREIGN: the directory of another peer or another ensemble', async () => {
    const path = temporaryDirectory()
    const directory = await open(path)
    await directory.change({ ensembleId: 5 })
    await directory.close()

    const peer = await refusal(open(path, 2))
    const ensemble = await refusal(open(path, 1, 6))

    expect(peer.code).toBe('DIR_FOREIGN')
    expect(peer.message).toMatch(/peer 1.*peer 2/)
    expect(ensemble.code).toBe('DIR_FOREIGN')
    expect(ensemble.message).toMatch(/ensemble 5.* 6/)
    await (await open(path, 1, 5)).close()
  })

  test('DIR_FOREIGN: a directory with other files is not changed', async () => {
    const path = temporaryDirectory()
    mkdirSync(join(path, 'log'))

    const error = await refusal(open(path))

    expect(error.code).toBe('DIR_FOREIGN')
    expect(error.message).toContain('it contains log')
    expect(readdirSync(path)).toEqual(['log'])
  })

  test('STORAGE_FAILED: the path is a file, or is below a file', async () => {
    const file = join(temporaryDirectory(), 'file')
    writeFileSync(file, 'a letter')
    for (const path of [file, join(file, 'below')]) {
      const error = await refusal(open(path))
      expect(error).toMatchObject({ code: 'STORAGE_FAILED', path })
      expect(error.message).toContain('use an empty or a new directory')
    }
    expect(readFileSync(file, 'utf8')).toBe('a letter')
  })

  test.runIf(process.platform === 'linux')(
    'a path that the system never creates is rejected, not tried forever',
    async () => {
      await expect(open('/proc/conclave/peer')).rejects.toMatchObject({ code: 'ENOENT' })
    },
  )

  test('DIR_FORMAT: a newer format; the error names both versions', async () => {
    const path = temporaryDirectory()
    await (await open(path)).close()
    writeFileSync(join(path, 'conclave.json'), '{"formatVersion":9,"peerId":1,"new":true}')

    const error = await refusal(open(path))

    expect(error.code).toBe('DIR_FORMAT')
    expect(error.message).toMatch(/format 9.*reads 1/)
  })

  test('DIR_FORMAT: an identity that cannot be read is rejected', async () => {
    const path = temporaryDirectory()
    await (await open(path)).close()
    for (const text of ['', '{', '[]', '{"formatVersion":1}', '{"formatVersion":1,"peerId":"1"}']) {
      writeFileSync(join(path, 'conclave.json'), text)
      const error = await refusal(open(path))
      expect(error.code).toBe('DIR_FORMAT')
      expect(error.message).toContain('conclave.json cannot be read')
    }
  })

  test('close releases the lock even if it cannot remove lock/holder', async () => {
    const path = temporaryDirectory()
    const directory = await open(path)
    rmSync(join(path, 'lock/holder'))
    mkdirSync(join(path, 'lock/holder'))

    await directory.close()

    rmSync(join(path, 'lock/holder'), { recursive: true })
    await (await open(path)).close()
  })

  test('a lock that a crash left incomplete is created again', async () => {
    const path = temporaryDirectory()
    await (await open(path)).close()
    writeFileSync(join(path, 'lock', 'CURRENT'), 'rubbish')
    await (await open(path)).close()

    rmSync(join(path, 'lock'), { recursive: true })
    await (await open(path)).close()
  })
})
