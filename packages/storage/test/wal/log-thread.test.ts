import * as fs from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { isMissing, isOpenError, type Files } from '../../src/files/files.ts'
import { pageCodec } from '../../src/codec/page-codec.ts'
import { History, Told } from '../suite/history.ts'
import { startLogThread } from '../../src/wal/log-thread.ts'
import { openWriteAheadLog } from '../../src/wal/write-ahead-log.ts'
import { ManualClock } from '../manual-clock.ts'
import { occupyPool } from '../occupied-pool.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

function startedThread(source?: string): { files: Files; missing: string[] } {
  const missing: string[] = []
  const files = startLogThread((reason) => missing.push(reason), source)
  onTestFinished(() => files.close())
  return { files, missing }
}

describe('log thread', () => {
  test('appends, new segments included, do not wait for libuv’s pool', async () => {
    const told = new Told()
    const log = await openWriteAheadLog({
      directory: join(temporaryDirectory(), 'log'),
      peerId: 1,
      codec: pageCodec,
      listener: told,
      clock: new ManualClock(),
      limits: { segmentBytes: 200 },
    })
    const releasePool = occupyPool()

    for (const [index, page] of new History(1).pages(5).entries()) {
      log.append(index, [{ type: 'page', page }])
      await told.until(index)
    }

    await releasePool()
    await log.close()
    expect(told.failures).toStrictEqual([])
  })

  test('errors keep the code, the call and the path', async () => {
    const { files } = startedThread()
    const path = join(temporaryDirectory(), 'one')
    const missing: unknown = await files.openLogFile(path).catch((error: unknown) => error)
    await (await files.createLogFile(path)).close()

    expect(isMissing(missing) && isOpenError(missing)).toBe(true)
    expect(missing).toMatchObject({
      path,
      message: `ENOENT: no such file or directory, open '${path}'`,
    })
    await expect(files.createLogFile(path)).rejects.toMatchObject({ code: 'EEXIST' })
  })

  test('a write larger than the shared memory is cut short', async () => {
    const { files } = startedThread()
    const path = join(temporaryDirectory(), 'one')
    const file = await files.createLogFile(path)
    const bytes = Buffer.alloc(20 << 20, 'long')

    const written = await file.write([bytes.subarray(0, 1_000), bytes.subarray(1_000)], 4)

    expect(written).toBeLessThan(bytes.length)
    expect(
      fs.readFileSync(path).equals(Buffer.concat([Buffer.alloc(4), bytes.subarray(0, written)])),
    ).toBe(true)
  })

  test('without a thread, the pool writes, and the reason is reported', async () => {
    const { files, missing } = startedThread('throw new Error("no threads here")')
    const path = join(temporaryDirectory(), 'one')

    const file = await files.createLogFile(path)
    await file.write([Buffer.from('record')], 0)
    await file.close()

    expect(fs.readFileSync(path, 'utf8')).toBe('record')
    expect(missing).toStrictEqual(['the thread that writes the log has ended: no threads here'])
  })

  test('Z12: when the thread ends, the current call and all later ones fail', async () => {
    const { files, missing } = startedThread(`
      const { parentPort, workerData: { signal } } = require('node:worker_threads')
      parentPort.postMessage(0)
      Atomics.wait(signal, 0, 0)`)
    const path = join(temporaryDirectory(), 'one')

    await expect(files.createLogFile(path)).rejects.toThrow(
      'the thread that writes the log has ended',
    )
    await expect(files.openLogFile(path)).rejects.toThrow(
      'the thread that writes the log has ended',
    )
    expect(missing).toStrictEqual([])
  })
})
