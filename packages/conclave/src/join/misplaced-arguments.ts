/** Refuses natural mistakes in the first argument of `join`, and names the right form. */
import { CoordinationError } from '@conclave/core'
import { badSecretOption } from '@conclave/runtime'

/** The names that a peer and an app both have an option for. */
const sharedKeys = ['id', 'tls', 'onWait', 'signal', 'timeoutMs']

/** Throws `BAD_OPTION` if the options of a peer have one of `appKeys`. */
export function refuseAppOptions(source: object, appKeys: readonly string[]): void {
  for (const [key, value] of Object.entries(source)) {
    if (value === undefined || !appKeys.includes(key) || sharedKeys.includes(key)) continue
    const advice = `it belongs in the third argument, as in join(options, path, { ${key} }), or in the option join of an adapter`
    throw badSecretOption(key, value, advice)
  }
}

/** Throws `BAD_OPTION` for a value of the option `ensemble`, or its unset variable. The message leaves out the URL, which can have a password. */
export function refuseBareEnsemble(source: unknown): void {
  const isEnsemble =
    typeof source === 'string' && /^\s*(standalone\s*$|(?!zk:|unix:)[a-z][\w+]*:\/\/)/i.test(source)
  if (!isEnsemble && source !== undefined) return
  const found = isEnsemble ? "no address of servers, such as 'zk://host:2181'" : 'undefined'
  const message = `the source of join() is ${found}: pass the URL of a database or bucket as an option, as in join({ ensemble: url, secret }, path)`
  throw new CoordinationError('BAD_OPTION', message)
}
