import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { InvariantError, makeZxid } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { TransferError } from '../../src/snapshot/snapshot-transfer.ts'
import type { MapReplica } from '../suite/replica.ts'
import { open, written } from './written-snapshot.ts'

describe('a received snapshot', () => {
  async function transferred(): Promise<{ chunks: Uint8Array[]; replica: MapReplica }> {
    const { directory, replica } = await written(6_000)
    const snapshot = await open(directory)
    const reader = await snapshot.openReader()
    const chunks: Uint8Array[] = []
    for (;;) {
      const { bytes, last } = await reader.read()
      chunks.push(bytes)
      if (last) break
    }
    await reader.close()
    await snapshot.close()
    return { chunks, replica }
  }

  test('is used only after it was sealed and switched to', async () => {
    const { chunks, replica } = await transferred()
    const { directory } = await written(5)
    const snapshot = await open(directory)
    const before = (await snapshot.load())?.summary
    const installer = await snapshot.beginInstall()
    for (const chunk of chunks) await installer.write(chunk)
    const received = await installer.finish()

    expect(received.summary).toStrictEqual(replica.summary)
    expect((await snapshot.load())?.summary).toStrictEqual(before)
    expect(() => snapshot.sealInstalled({ last: makeZxid(9, 9), crc: 1 })).toThrow(InvariantError)
    const installed = snapshot.sealInstalled(replica.end)
    await installer.discard()
    snapshot.switchToInstalled()
    expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
    await snapshot.close()

    expect(installed).toEqual({ directory: '2', configuration: null })
    expect(readdirSync(directory)).toEqual(['2'])
    const again = await open(directory, '2')
    expect((await again.load())?.summary).toStrictEqual(replica.summary)
    await again.close()
  })

  test('survives the end of its store only if it is sealed', async () => {
    const { chunks, replica } = await transferred()
    const { directory } = await written(5)
    for (const isSealed of [false, true]) {
      const snapshot = await open(directory)
      const installer = await snapshot.beginInstall()
      for (const chunk of chunks) await installer.write(chunk)
      await installer.finish()
      if (isSealed) snapshot.sealInstalled(replica.end)
      await snapshot.close()
      expect(existsSync(join(directory, '2'))).toBe(isSealed)
    }
  })

  test('is rejected if a chunk is corrupt or missing', async () => {
    const { chunks } = await transferred()
    expect(chunks.length).toBeGreaterThan(1)
    const { directory } = await written(5)
    const snapshot = await open(directory)
    const flipped = new Uint8Array(chunks[0] as Uint8Array)
    flipped[5000] = 1
    for (const wrong of [[flipped], chunks.slice(1), chunks.slice(0, -1)]) {
      const installer = await snapshot.beginInstall()
      const receive = async (): Promise<unknown> => {
        for (const chunk of wrong) await installer.write(chunk)
        return installer.finish()
      }
      await expect(receive()).rejects.toThrow(TransferError)
      await installer.discard()
      await installer.discard()
    }
    expect(readdirSync(directory)).toEqual(['1'])
    await snapshot.close()
  })

  test('cannot be received twice at the same time', async () => {
    const { directory } = await written(5)
    const snapshot = await open(directory)
    const installer = await snapshot.beginInstall()

    await expect(snapshot.beginInstall()).rejects.toThrow(InvariantError)
    await installer.discard()
    await (await snapshot.beginInstall()).discard()
    await snapshot.close()
  })
})
