/** Checks the arguments that logged and direct channels share. `name` is for errors, such as `channels users`. */
import { Buffer } from 'node:buffer'
import { CoordinationError } from '@conclave/core'
import { showType } from '@conclave/core/internal'
import {
  badOption,
  badSecretOption,
  callKeys,
  checkCallOptions,
  isRecord,
  type Route,
} from '@conclave/runtime'
import { encodeName } from '../support/encoding/names.ts'
import { checkFunction } from '../support/option-checks.ts'
import { maxNameBytes } from '../topic/limits.ts'

const listenerKeys = ['onGap', ...callKeys]

/** Returns the name of the topic that logged channels share. Throws `BAD_ARGUMENT` if theirs is too long for it. */
export function topicNameOf(name: string): string {
  const prefix = 'channels/'
  const bytesOf = (text: string): number => Buffer.byteLength(encodeName(text, 'the channels'))
  const [bytes, maxBytes] = [bytesOf(name), maxNameBytes - bytesOf(prefix)]
  if (bytes <= maxBytes) return prefix + name
  const message = `the name of the channels has ${String(bytes)} bytes, and the limit is ${String(maxBytes)}; use a shorter one`
  throw new CoordinationError('BAD_ARGUMENT', message)
}

export function checkChannel(name: string, channel: unknown): void {
  if (typeof channel !== 'string') throw badChannel(name, channel, 'a string')
}

/** Checks the arguments of `subscribe`, and returns its route. */
export function checkSubscription(
  name: string,
  channel: unknown,
  listener: unknown,
  options: { readonly onGap?: unknown },
): Route {
  const route = routeOf(name, channel)
  checkFunction(listener, `subscribe to ${name}`)
  checkCallOptions(options, listenerKeys)
  const { onGap } = options
  if (onGap !== undefined && typeof onGap !== 'function') {
    throw badOption('onGap', onGap, 'expected a function')
  }
  return route
}

function routeOf(name: string, channel: unknown): Route {
  if (typeof channel === 'string') return channel
  const { prefix, ...others } = isRecord(channel) ? channel : {}
  if (typeof prefix !== 'string')
    throw badChannel(name, channel, 'a string, or { prefix } with a string')
  const [key] = Object.entries(others).find(([, value]) => value !== undefined) ?? []
  if (key === undefined) return { prefix }
  const advice = 'the first argument takes only prefix: pass options after the listener'
  throw badSecretOption(key, others[key], advice)
}

function badChannel(name: string, channel: unknown, expected: string): CoordinationError {
  const message = `the channel for ${name} is ${showType(channel)}: expected ${expected} as the first argument`
  return new CoordinationError('BAD_ARGUMENT', message)
}
