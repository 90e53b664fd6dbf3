/** The value that `set` and `create` write: an argument, stdin or a file. */
import { createReadStream } from 'node:fs'
import { readBounded } from '../../configuration/text-file.ts'
import { reasonOf, UsageError } from '../../configuration/usage.ts'
import type { Screen } from '../../frame/screen.ts'

export const fileFlag = { value: 'FILE', about: 'write the bytes of this file' } as const

/** Returns the value, or `undefined` if none was given. Throws a `UsageError`. */
export async function valueFrom(
  argument: string | undefined,
  file: string | undefined,
  screen: Screen,
): Promise<Uint8Array | undefined> {
  if (file !== undefined) {
    if (argument !== undefined) throw new UsageError('pass a value or --file, not both')
    return readBounded(createReadStream(file), file).catch((error: unknown) => {
      throw new UsageError(`--file: ${reasonOf(error)}`)
    })
  }
  if (argument === '-') return readBounded(screen.input, 'stdin')
  return argument === undefined ? undefined : Buffer.from(argument)
}
