/** Checks the arguments that logged and direct channels share. `name` is for errors, such as `channels users`. */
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
import { checkFunction } from '../support/option-checks.ts'

const listenerKeys = ['onGap', ...callKeys]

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
