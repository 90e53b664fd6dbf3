/** Invokes the application's handlers, such as `onError`, so that a failing handler cannot break a recipe. */
import { warn } from '@conclave/runtime'
import { messageOf, textPropertyOf } from '@conclave/core/internal'

const minorErrors = new WeakSet<object>()

/** Marks an error as minor: a custom `onError` receives it, but the default handler emits no warning. */
export function asMinor<E extends Error>(error: E): E {
  minorErrors.add(error)
  return error
}

const notices = new WeakSet<object>()

/** Marks an error that no code has thrown, so that the default handler omits its stack. */
export function asNotice<E extends Error>(error: E): E {
  notices.add(error)
  return error
}

/** Emits a process warning for a background error. This is the default `onError`. */
export function warnOfError(error: unknown, work: string): void {
  if (minorErrors.has(error as object)) return
  const stack = notices.has(error as object) ? undefined : textPropertyOf(error, 'stack')
  const message = messageOf(error)
  const text = stack ?? message
  // The message can have a user's text, which must not pass for a frame.
  const messageEnd = text.includes(message) ? text.indexOf(message) + message.length : 0
  const [rest = '', ...frames] = text.slice(messageEnd).split(/\n(?= +at )/)
  warn('CONCLAVE_WORK_FAILED', `${work} failed: ${text.slice(0, messageEnd)}${rest}`, frames)
}

/**
 * Wraps `report` so that it never throws: an exception or rejection becomes a process warning. `name` is the handler's
 * option name, for that warning.
 */
export function safely<Args extends readonly unknown[]>(
  name: string,
  report: (...args: Args) => unknown,
): (...args: Args) => void {
  const call = async (args: Args): Promise<void> => {
    await report(...args)
  }
  return (...args) => {
    call(args).catch((error: unknown) => {
      warn('CONCLAVE_WORK_FAILED', `the function ${name} has failed: ${messageOf(error)}`)
    })
  }
}
