/** Cuts the error of an attempt down to the size that a job can store. */
import { Buffer } from 'node:buffer'
import { textPropertyOf } from '@conclave/core/internal'
import { recordedError, type RecordedError } from '../../support/recorded-error.ts'

/** An error is stored in its batch, which each claim and end of 31 other jobs writes again. */
const maxErrorBytes = 2_048
/** When a provider is down, every job of a backlog stores a stack trace, and that counts against `maxBytes`. */
const maxStackLength = 320
const ownFrame = /[( ]node:|\(<anonymous>\)$|node_modules[/\\]conclave[/\\]/

/** Returns what is stored of an error. The farthest causes go first, and then the end of the message. */
export function storedError(thrown: unknown): RecordedError {
  const stack = framesOf(textPropertyOf(thrown, 'stack') ?? '')
  let error: RecordedError = { ...recordedError(thrown), ...(stack !== '' && { stack }) }
  while (Buffer.byteLength(JSON.stringify(error)) > maxErrorBytes) {
    const { causes = [], ...own } = error
    if (causes.length > 1) error = { ...own, causes: causes.slice(0, -1) }
    else if (causes.length === 1) error = own
    else {
      const message = own.message.slice(0, own.message.length / 2)
      error = { ...own, name: own.name.slice(0, 100), message }
    }
  }
  return error
}

/** Returns the first frames of a stack trace that are neither Node's nor Conclave's. */
function framesOf(stack: string): string {
  let frames = ''
  for (const [, frame = ''] of stack.matchAll(/^ {4}(at .{1,1000})$/gm)) {
    if (ownFrame.test(frame)) continue
    const line = frame.replace(/(?<=^at (?:async )?|\()(?:file:|[A-Z]:)?[/\\].*/, shortPath)
    if (frames.length + line.length > maxStackLength) break
    frames += `${line}\n`
  }
  return frames.trimEnd()
}

/** Keeps the path within a package, and of any other file its folder and its name. */
function shortPath(path: string): string {
  const names = path.split(/[/\\]/)
  return names.slice(names.lastIndexOf('node_modules') + 1 || -2).join('/')
}
