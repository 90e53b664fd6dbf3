/** Every record of the protocol: written and read, corrupt, and replaced by random bytes. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { JuteReader, JuteWriter, MalformedError } from '@conclave/zookeeper'
import { recordKinds, type RecordKind } from './arbitrary-records.ts'

function written({ write }: RecordKind, value: unknown): Buffer {
  const writer = new JuteWriter()
  writer.begin()
  write(writer, value)
  writer.end()
  return Buffer.from(writer.take().subarray(4))
}

/** Reads a record. Expects either a value or a `MalformedError`. */
function readOrRefuse({ read }: RecordKind, bytes: Buffer): unknown {
  const reader = new JuteReader()
  reader.reset(bytes)
  try {
    return read(reader)
  } catch (error) {
    expect(error).toBeInstanceOf(MalformedError)
    return error
  }
}

describe.each(recordKinds)('$name', (kind) => {
  test('reading returns the written value and uses every byte', async () => {
    await fc.assert(
      fc.property(kind.any, (value) => {
        const reader = new JuteReader()
        reader.reset(written(kind, value))

        expect(kind.read(reader)).toStrictEqual(value)
        expect(reader.remaining).toBe(0)
      }),
    )
  })

  test('a corrupt record is read or refused, and never read past its frame', async () => {
    const change = fc.record({ at: fc.nat(), byte: fc.nat(255) })
    await fc.assert(
      fc.property(
        kind.any,
        fc.array(change, { minLength: 1, maxLength: 4 }),
        fc.nat(),
        (value, changes, cut) => {
          const bytes = written(kind, value)
          for (const { at, byte } of changes) {
            if (bytes.length > 0) bytes[at % bytes.length] = byte
          }
          readOrRefuse(kind, bytes.subarray(0, cut % (bytes.length + 1)))
          readOrRefuse(kind, bytes)
        },
      ),
    )
  })

  test('random bytes are read or refused', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        readOrRefuse(kind, Buffer.from(bytes))
      }),
    )
  })
})
